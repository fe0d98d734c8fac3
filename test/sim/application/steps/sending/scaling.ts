import type { ConsumerMessage } from '@daybook/client';
import { defineCheck } from '../../checks.ts';
import { signToken, superuser } from '../../machines/tokens.ts';
import { type Topic, Topics } from '../../model/topics.ts';
import type { StepKind } from '../../program.ts';
import type { Part, World } from '../../world.ts';
import { drawSender, type Sender, Senders } from './senders.ts';

/* Steady traffic on a topic of its own, so that every split or merge finds messages in flight and a backlog in the parents. */

const keysStayInOrder = defineCheck(
  'scaling-order',
  'scalable-topics.md',
  'Unlike added partitions, this keeps every key in order and can be undone.',
);
const parentsDrain = defineCheck(
  'scaling-loss',
  'scalable-topics.md',
  '*seals* the parents, which stay readable, and creates children with all their subscriptions.',
);
const changesEnd = defineCheck('scaling-stuck', 'scalable-topics.md', 'A topic takes one change at a time, and refuses another with 409.');
const sealedArePruned = defineCheck(
  'scaling-unpruned',
  'reference/scalable-topics.md',
  'A sealed segment is deleted when its parents are gone and retention has deleted all its messages',
);

const types = ['Exclusive', 'Failover', 'Key_Shared'] as const;
const roundsCount = 12;
/** Deduplication remembers a producer for six hours. */
const prunedAfterMs = 86_400_000;

interface Traffic extends Sender {
  readonly variant: (typeof types)[number];
  readonly pauseMs: number;
  readonly workMs: number;
  /** After these rounds of sends, the layout changes. */
  readonly changes: readonly number[];
}

interface Layout {
  readonly segments: Record<string, { readonly segmentId: number; readonly state: string }>;
}

class Scaling implements Part {
  /** With the time at which all of its messages had been consumed, and the segments that were sealed then. */
  drained: { readonly topic: Topic; readonly atMs: number; readonly sealed: readonly number[] } | undefined;
  readonly #world: World;

  constructor(world: World) {
    this.#world = world;
  }

  async finish(): Promise<void> {
    if (this.drained === undefined) return;
    const world = this.#world;
    const { topic, atMs, sealed } = this.drained;
    const isPruned = async (): Promise<boolean> => !(await segmentsOf(world, topic, 'SEALED')).some((id) => sealed.includes(id));
    if (world.nowMs - atMs > prunedAfterMs)
      world.check(sealedArePruned, await within(world, 15, isPruned), () => `${topic.name} keeps some of the segments ${sealed}`);
    const splits = async (): Promise<boolean> => {
      const [id] = await segmentsOf(world, topic, 'ACTIVE');
      return (await world.admin.post(`scalable/${topic.name}/split/${id}`).catch(() => false)) !== false;
    };
    world.check(changesEnd, await within(world, 4, splits), () => `${topic.name} takes no further split`);
  }
}

async function segmentsOf(world: World, { name }: Topic, state: string): Promise<number[]> {
  const { segments } = (await world.persist(() => world.admin.get(`scalable/${name}`))) as Layout;
  return Object.values(segments).flatMap((segment) => (segment.state === state ? segment.segmentId : []));
}

/** Unlike the client library, a script does not repeat its request when a broker fails, so the cluster has to complete the change. */
async function changeOnce(world: World, topic: Topic, number: number): Promise<void> {
  const ids = await segmentsOf(world, topic, 'ACTIVE');
  const change = ids.length > 1 && number % 2 === 0 ? `merge/${ids.slice(-2).join('/')}` : `split/${ids[number % ids.length]}`;
  const url = `${world.brokers[number % world.brokers.length]?.url}/admin/v2/scalable/${topic.name}/${change}`;
  const headers = { authorization: `Bearer ${signToken({ sub: superuser })}` };
  await world
    .device('operator')
    .fetch(url, { method: 'POST', headers, signal: AbortSignal.timeout(90_000) })
    .catch(() => undefined);
}

async function within(world: World, minutes: number, isDone: () => Promise<boolean>): Promise<boolean> {
  for (let minute = 0; minute < minutes; minute++) {
    if (await isDone()) return true;
    await world.clock.sleep(60_000);
  }
  return isDone();
}

export const scaleUnderTraffic: StepKind<Traffic> = {
  name: 'scale-under-traffic',
  role: 'feature',
  variants: types,
  shapes: ['scalable'],
  needs: ['merge'],
  draw: (draft) =>
    draft.earlier(scaleUnderTraffic).length === 0
      ? {
          ...drawSender(draft),
          variant: draft.pick(types),
          pauseMs: draft.pick([20, 300]),
          workMs: draft.pick([0, 150]),
          changes: Array.from({ length: draft.integer(0, 5) }, () => draft.integer(0, roundsCount - 1)),
        }
      : undefined,
  async run(world, { tenant, variant, pauseMs, workMs, device, changes }) {
    const topic = await world.part(Topics).add(tenant, 'traffic');
    topic.trimmedUntilMs = Number.POSITIVE_INFINITY;
    await world.persist(() => world.admin.post(`${topic.path}/retention`, { retentionTimeInMinutes: 0, retentionSizeInMB: 0 }));
    const received = new Set<string>();
    const handle = async ({ text }: ConsumerMessage): Promise<void> => {
      const sent = topic.find(text);
      const passed = sent && topic.sent.find((other) => !received.has(other.name) && topic.precedes(other, sent));
      world.check(keysStayInOrder, passed === undefined, () => `a ${variant} consumer got ${text} before ${passed?.name}, which has the same key`);
      received.add(text);
      await world.device('operator').clock.sleep(workMs);
    };
    const client = world.device('operator').client({ token: world.serviceToken(tenant), timeoutMs: Number.POSITIVE_INFINITY });
    const running: Promise<unknown>[] = [];
    const open = (): PromiseLike<unknown> => {
      const consumer = client.consumer(topic.name, 'traffic', { type: variant, start: 'earliest', prefetchCount: 5 });
      running.push(consumer.run(handle).catch(() => undefined));
      return consumer;
    };
    for (let count = variant === 'Exclusive' ? 1 : 2; count > 0; count--) await world.persist(open);
    const sending: Promise<void>[] = [];
    for (let round = 0; round < roundsCount; round++) {
      const messages = [0, 1, 2].map((index) => ({ key: `key${(round + 2 * index) % 5}` }));
      sending.push(world.part(Senders).byLibrary(topic, world.device(device), messages));
      if (changes.includes(round)) sending.push(changeOnce(world, topic, round));
      await world.clock.sleep(pauseMs);
    }
    await Promise.all(sending);
    const missing = (): string[] => topic.sent.flatMap(({ name, outcome }) => (outcome === 'confirmed' && !received.has(name) ? name : []));
    const dueMs = world.nowMs + 60_000;
    await world.until(() => missing().length === 0 || (world.nowMs > dueMs && world.isCalm(world.nowMs - 180_000)), Number.POSITIVE_INFINITY);
    world.check(parentsDrain, missing().length === 0, () => `the ${variant} consumers did not get ${missing()}`);
    const closedMs = world.nowMs;
    await client.close({ timeoutMs: 30_000 });
    await Promise.all(running);
    await world.clock.sleep(3000);
    // A failure may have undone the last acknowledgements.
    const isDrained = world.isCalm(closedMs - 5000) && topic.sent.every(({ outcome }) => outcome === 'confirmed');
    const sealed = isDrained ? await segmentsOf(world, topic, 'SEALED') : [];
    world.part(Scaling).drained = { topic, atMs: world.nowMs, sealed };
  },
  print: ({ tenant, device, variant, pauseMs, workMs, changes }) =>
    `// ${device} sends to ${tenant}/shop/traffic every ${pauseMs} ms, and ${variant} consumers take ${workMs} ms for each message. Its layout changes after the rounds [${changes}].`,
};
