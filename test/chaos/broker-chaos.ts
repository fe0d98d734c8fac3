import { type Cluster, killOrder } from '../cluster/cluster.ts';
import { LocalCluster } from '../cluster/local-cluster.ts';
import { pause, until } from '../cluster/processes.ts';
import { Acknowledger, Publisher } from './clients.ts';

const namespace = 'persistent/public/default';
const types = ['Exclusive', 'Failover', 'Shared', 'Key_Shared'] as const;
const topicsCount = 5;
const producersPerTopic = 4;
const consumersPerSubscription = 2;
/** Numbers of different producers of a topic never meet. */
const numbersEach = 1_000_000_000;
const settledMs = 60_000;

export interface BrokerChaosOptions {
  seconds: number;
  faultEverySeconds: number;
  log(line: string): void;
  cluster?: Cluster & { start(): Promise<void> };
}

export interface BrokerChaosResult {
  problems: string[];
  acknowledged: number;
  killsCount: number;
  settledMs: number;
}

interface Topic {
  readonly name: string;
  readonly publishers: readonly Publisher[];
  readonly subscriptions: readonly Subscription[];
}

interface Subscription {
  readonly name: string;
  /** Connected now. */
  readonly consumers: Acknowledger[];
  /** Of those that have left. */
  readonly received: Set<number>;
  open(): Acknowledger;
}

/**
 * Twenty producers, and forty consumers of every subscription type that come and go, on a cluster of real processes whose members are killed in turn. At the end every
 * subscription has every acknowledged message, and no backlog is left, without anybody's help.
 */
export async function brokerChaos({
  seconds,
  faultEverySeconds,
  log,
  cluster = new LocalCluster({ log }),
}: BrokerChaosOptions): Promise<BrokerChaosResult> {
  try {
    await cluster.start();
    const topics: Topic[] = [];
    for (let number = 0; number < topicsCount; number++) topics.push(await openTopic(cluster, `chaos-${number}`));
    const endMs = performance.now() + seconds * 1_000;
    const killsCount = await goWrong(cluster, topics, { endMs, faultEverySeconds });
    for (const { publishers } of topics) for (const publisher of publishers) publisher.stop();
    const acknowledged = topics.flatMap(({ publishers }) => publishers).reduce((sum, { published }) => sum + published.length, 0);
    log(`${acknowledged} messages were acknowledged`);
    const beganMs = performance.now();
    const problems = await settle(cluster, topics);
    return { problems, acknowledged, killsCount, settledMs: Math.round(performance.now() - beganMs) };
  } finally {
    await cluster.end();
  }
}

async function openTopic(cluster: Cluster, name: string): Promise<Topic> {
  const subscriptions: Subscription[] = [];
  for (const type of types) {
    await cluster.call('PUT', `${namespace}/${name}/subscription/${type}`, '"earliest"');
    const open = () => new Acknowledger(cluster.socketUrls(`consumer/${namespace}/${name}/${type}?subscriptionType=${type}&receiverQueueSize=100`));
    const consumers = Array.from({ length: consumersPerSubscription }, open);
    subscriptions.push({ name: type, consumers, received: new Set(), open });
  }
  const publishers = Array.from(
    { length: producersPerTopic },
    (_, place) => new Publisher(cluster.socketUrls(`producer/${namespace}/${name}`), place * numbersEach, { unansweredMax: 4, pauseMs: 20 }),
  );
  return { name, publishers, subscriptions };
}

/** One member after another is killed and started again; meanwhile consumers leave, and others come. */
async function goWrong(
  cluster: Cluster,
  topics: readonly Topic[],
  { endMs, faultEverySeconds }: { endMs: number; faultEverySeconds: number },
): Promise<number> {
  const subscriptions = topics.flatMap((topic) => topic.subscriptions);
  let killsCount = 0;
  while (performance.now() < endMs) {
    const [role, index] = killOrder[killsCount % killOrder.length] as (typeof killOrder)[number];
    const nextMs = performance.now() + faultEverySeconds * 1_000;
    cluster.kill(role, index);
    killsCount++;
    await pause(1_000 + Math.random() * 3_000);
    await cluster.restartKilled();
    while (performance.now() < Math.min(nextMs, endMs)) {
      replaceOne(subscriptions[Math.floor(Math.random() * subscriptions.length)] as Subscription);
      await pause(500);
    }
  }
  return killsCount;
}

function replaceOne({ consumers, received, open }: Subscription): void {
  const [leaving] = consumers.splice(0, 1);
  leaving?.stop();
  for (const number of leaving?.received ?? []) received.add(number);
  consumers.push(open());
}

async function settle(cluster: Cluster, topics: readonly Topic[]): Promise<string[]> {
  const problems: string[] = [];
  for (const { name, publishers, subscriptions } of topics) {
    const numbers = publishers.flatMap(({ published }) => published.map(({ number }) => number));
    for (const { name: subscription, consumers, received } of subscriptions) {
      const missing = () => {
        const all = new Set([...received, ...consumers.flatMap((consumer) => consumer.received)]);
        return numbers.filter((number) => !all.has(number));
      };
      await until('', settledMs, () => missing().length === 0).catch(() => {
        problems.push(`${name}, ${subscription}: ${missing().length} of ${numbers.length} acknowledged messages never came, such as ${missing()[0]}`);
      });
      const backlog = async () => {
        const stats = (await cluster.call('GET', `${namespace}/${name}/stats`)) as {
          subscriptions: Record<string, { msgBacklog: number; reason?: string }>;
        };
        return stats.subscriptions[subscription];
      };
      await until('', settledMs, async () => (await backlog())?.msgBacklog === 0).catch(async () => {
        problems.push(`${name}, ${subscription}: a backlog stays: ${JSON.stringify(await backlog()).slice(0, 500)}`);
      });
      for (const consumer of consumers) consumer.stop();
    }
  }
  return problems;
}
