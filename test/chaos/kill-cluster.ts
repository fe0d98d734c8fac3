import { LocalCluster } from '../cluster/local-cluster.ts';
import { pause, until } from '../cluster/processes.ts';
import { Acknowledger, Publisher } from './clients.ts';
import { findLosses } from './losses.ts';

export interface KillClusterResult {
  problems: string[];
  acknowledged: number;
}

const namespace = 'persistent/public/default';
const topic = `${namespace}/chaos`;
/** A light load with always something under way: the point is what happens to it, not how much it is. */
const unansweredMax = 8;
/** Twice {@link resumeMsMax}, so a failover that waits for a dead member's session to expire fails the test. */
const sessionTimeoutMs = 30_000;
const resumeMsMax = 15_000;

/**
 * Three bookies, two brokers, ZooKeeper, each a real process. Under load, one after the other: kill -9 of a bookie, of the broker that owns the topic while that
 * bookie is away, and of ZooKeeper. Afterwards every acknowledged message is there, in order.
 */
export async function killCluster(log: (line: string) => void): Promise<KillClusterResult> {
  const world = new World(log);
  let result: KillClusterResult | undefined;
  try {
    await world.start();
    await world.killBookie();
    await world.killOwner();
    await world.restartKilled();
    await world.killZooKeeper();
    result = await world.check();
    return result;
  } finally {
    await world.end({ hasFailed: result?.problems.length !== 0 });
  }
}

class World {
  readonly #log: (line: string) => void;
  readonly #cluster: LocalCluster;
  readonly #result: KillClusterResult = { problems: [], acknowledged: 0 };
  #publisher: Publisher | undefined;
  #acknowledger: Acknowledger | undefined;

  constructor(log: (line: string) => void) {
    this.#log = log;
    this.#cluster = new LocalCluster({ log, flags: ['--set', `metadataSessionTimeoutMs=${sessionTimeoutMs}`] });
  }

  async start(): Promise<void> {
    await this.#cluster.start();
    await this.#cluster.call('PUT', `${topic}/subscription/acked`, '"earliest"');
    // What is read again at the end must still be there then.
    await this.#cluster.call('PUT', `${topic}/subscription/keeper`, '"earliest"');
    this.#publisher = new Publisher(this.#cluster.socketUrls(`producer/${topic}`), 0, { unansweredMax });
    this.#acknowledger = new Acknowledger(this.#cluster.socketUrls(`consumer/${topic}/acked`));
    await until('messages are acknowledged', 20_000, () => this.#load.published.length > 1_000);
  }

  /** No error reaches the client, publishing goes on, and new topics can be made although only two of three bookies are left. */
  async killBookie(): Promise<void> {
    const errorsBefore = this.#load.errors.length + this.#load.disconnects.length;
    const killedMs = this.#cluster.kill('bookie', 0);
    await pause(2_000);
    await this.#resumed('a bookie was killed', killedMs);
    await this.#publishToNewTopic('made-with-two-bookies', 10_000);
    const unexpected = [...this.#load.errors, ...this.#load.disconnects].slice(errorsBefore);
    for (const text of unexpected) this.#result.problems.push(`the client noticed that a bookie was killed: ${text}`);
  }

  /** The other broker takes the topic over: it recovers the last ledger from the two bookies that are left. */
  async killOwner(): Promise<void> {
    const { httpUrl } = (await this.#cluster.call('GET', `/lookup/v2/topic/${topic}`)) as { httpUrl: string };
    const owner = this.#cluster.brokers.findIndex(({ address }) => httpUrl.endsWith(address));
    const killedMs = this.#cluster.kill('broker', owner);
    await pause(500);
    await this.#resumed('the owner broker was killed', killedMs);
  }

  restartKilled(): Promise<void> {
    return this.#cluster.restartKilled();
  }

  async killZooKeeper(): Promise<void> {
    const killedMs = this.#cluster.kill('zookeeper', 0);
    await pause(2_000);
    // Publishing must continue both while ZooKeeper starts and afterwards.
    await Promise.all([this.restartKilled(), this.#resumed('ZooKeeper was killed', killedMs)]);
    await this.#resumed('ZooKeeper is back', performance.now());
    await this.#publishToNewTopic('made-after-all', 20_000);
  }

  async check(): Promise<KillClusterResult> {
    this.#load.stop();
    const { published } = this.#load;
    this.#result.acknowledged = published.length;
    for (const [index, url] of this.#cluster.socketUrls(`reader/${topic}?messageId=earliest`).entries()) {
      const losses = await findLosses(published, url);
      this.#result.problems.push(...losses.slice(0, 20).map((problem) => `broker ${index + 1}: ${problem}`));
    }
    await until('the consumer got every acknowledged message', 30_000, () => {
      const received = new Set(this.#acknowledger?.received);
      return published.every(({ number }) => received.has(number));
    });
    return this.#result;
  }

  async end({ hasFailed }: { hasFailed: boolean }): Promise<void> {
    if (hasFailed) this.#cluster.printLogs();
    this.#publisher?.stop();
    this.#acknowledger?.stop();
    await this.#cluster.end();
  }

  get #load(): Publisher {
    return this.#publisher as Publisher;
  }

  async #publishToNewTopic(name: string, timeoutMs: number): Promise<void> {
    const publisher = new Publisher(this.#cluster.socketUrls(`producer/${namespace}/${name}`), 0, { unansweredMax: 1 });
    try {
      await until(`the new topic ${name} accepts messages`, timeoutMs, () => publisher.published.length >= 10);
    } finally {
      publisher.stop();
    }
  }

  /** Waits for new acknowledgements, and logs the longest pause since the event. */
  async #resumed(event: string, sinceMs: number): Promise<void> {
    const nowMs = performance.now();
    await until(`publishing continues after ${event}`, resumeMsMax, () => this.#load.countSince(nowMs) > 500);
    const gapMs = Math.round(this.#load.longestGapMs(sinceMs));
    this.#log(`${event}: the longest time without an acknowledgement was ${gapMs} ms`);
  }
}
