import type { Consumer, ConsumerMessage, ConsumerOptions } from '@daybook/client';
import { defineCheck } from '../../checks.ts';
import { type Attempt, isOverdue, type Subscription, transitMs } from '../../model/consuming/subscription.ts';
import type { Topic } from '../../model/topics.ts';
import type { StepKind, Tenant } from '../../program.ts';
import type { World } from '../../world.ts';
import { drawEarlier } from './consume.ts';
import { type Stage, sceneKind } from './scenes.ts';
import { Workers } from './workers.ts';

/* A job has one state, and the list, the job's own page, the statistics, `explain` and `cancel` all report that state. */

const oneState = defineCheck('job-state', 'jobs.md', 'A job is in one state at a time, and every part of Daybook reports the same one.');
const hasBegun = defineCheck('job-running', 'jobs.md', 'A job is running only once its handler has begun');

interface Listing {
  readonly counts: Record<string, number>;
  readonly jobs: readonly { readonly id: string; readonly state: string; readonly failures: number }[];
}

interface Statistics {
  readonly subscriptions: Record<string, { msgRunning: number; msgRetrying: number; backlogMessages: number }>;
}

async function listOf(world: World, { path }: Topic, name: string, query: string = ''): Promise<Listing> {
  return (await world.admin.get(`${path}/subscription/${name}/jobs?count=1000${query}`)) as Listing;
}

async function statisticsOf(world: World, { path, shape }: Topic, name: string): Promise<Statistics['subscriptions'][string] | undefined> {
  return ((await world.admin.get(`${path}/${shape === 'plain' ? 'stats' : 'partitioned-stats'}`)) as Statistics).subscriptions[name];
}

/** Compares the jobs that are listed as running with the handlers, in the middle of a program. */
async function observe(subscription: Subscription): Promise<void> {
  const { world, name, members } = subscription;
  const topic = subscription.topics[0] as Topic;
  const askedMs = world.nowMs;
  const listing = await listOf(world, topic, name).catch(() => undefined);
  if (listing === undefined || !subscription.isCalm(0) || subscription.wasDeleted || members.some(({ style }) => style === 'binary')) return;
  const attempts = subscription.allAttempts.filter((attempt) => attempt.topic === topic);
  const mayRun = ({ outcome, endedMs, member }: Attempt): boolean =>
    outcome === 'open' || outcome === 'stopped' || endedMs > askedMs - 2 * transitMs || !subscription.reportsJobs(member);
  for (const { id, state } of listing.jobs) {
    // A tombstone has no attempt.
    const isNamed = topic.sent.some((sent) => sent.id === id && subscription.attemptsAt(sent).length === 0 && sent.name !== '');
    const own = attempts.filter((attempt) => attempt.id === id);
    const isRight = state !== 'running' || (own.length === 0 ? !isNamed : own.some(mayRun) || subscription.moves.length > 1);
    subscription.check(hasBegun, isRight, () => `the job ${id} of ${name} is listed as running, although no handler has it`);
  }
  for (const attempt of attempts) {
    const isRunning = attempt.outcome === 'running' && attempt.begunMs < askedMs - transitMs && subscription.isUnmoved(attempt);
    const isContested = subscription.attemptsAt(attempt.sent).some((one) => isOverdue(one, world.nowMs) || one.outcome === 'done');
    if (!isRunning || isContested || !subscription.isKept(attempt) || !subscription.hasMemory) continue;
    const state = listing.jobs.find(({ id }) => id === attempt.id)?.state;
    subscription.check(oneState, state === 'running', () => `${attempt.member.name} is running ${attempt.sent.name}, which is listed as ${state}`);
  }
}

const listJobs: StepKind<{ readonly tenant: Tenant; readonly subscription: string }> = {
  name: 'list-jobs',
  role: 'feature',
  needs: ['consume', 'send-jobs'],
  draw(draft) {
    const earlier = drawEarlier(draft, ({ service }) => service.settings.isDurable !== false);
    return earlier && { tenant: earlier.tenant, subscription: earlier.service.subscription };
  },
  async run(world, { subscription: name }) {
    const subscription = world.part(Workers).subscription(name);
    if (subscription !== undefined) await observe(subscription);
  },
  print: ({ tenant, subscription }) => `// An operator lists the jobs of ${subscription} on ${tenant}/shop/orders.`,
};

/** One job, and what every observer says of it. It is the only one on its topic that has not finished. */
class ObservedJob {
  readonly #stage: Stage;
  readonly id: string;

  constructor(stage: Stage, id: string) {
    this.#stage = stage;
    this.id = id;
  }

  get #path(): string {
    return `${this.#stage.topic.path}/subscription/billing/jobs/${encodeURIComponent(this.id)}`;
  }

  async runNow(): Promise<void> {
    await this.#stage.world.admin.post(`${this.#path}/run`);
  }

  async expect(transition: string, state: string, failures?: number): Promise<void> {
    const stage = this.#stage;
    const { world, topic } = stage;
    await world.clock.sleep(transitMs);
    const expect = (observer: string, call: () => unknown, expected: unknown): Promise<void> =>
      stage.expect(oneState, `after ${transition}, ${observer}`, call, String(expected));
    const { counts, jobs } = await listOf(world, topic, 'billing', state === 'finished' ? '' : `&state=${state}`);
    const counted = Object.entries(counts).flatMap(([name, count]) => Array(count).fill(name));
    const statistics = await statisticsOf(world, topic, 'billing');
    const isOpen = !['dead', 'cancelled', 'finished'].includes(state);
    await expect('the counts', () => counted, state === 'finished' ? '' : state);
    await expect('the list', () => jobs.map(({ id }) => id), state === 'finished' ? '' : this.id);
    await expect("the job's page", async () => ((await world.admin.get(this.#path)) as { state: string }).state, state);
    await expect('the running jobs in the statistics', () => statistics?.msgRunning, Number(state === 'running'));
    await expect('the retrying jobs in the statistics', () => statistics?.msgRetrying, Number(state === 'retrying'));
    await expect('the backlog', () => statistics?.backlogMessages, Number(isOpen));
    if (failures !== undefined) await expect('the failures', () => jobs[0]?.failures, failures);
  }
}

/** The job is the last message of a batch, unless it is delayed. */
async function sendJob(stage: Stage, consumer: Consumer, deliverAfterMs?: number): Promise<ObservedJob> {
  const producer = stage.client.producer(stage.topic.name);
  await consumer.ready();
  const [, id] = await Promise.all([
    producer.send('first', { key: 'ann' }),
    producer.send('job', { key: 'ann', ...(deliverAfterMs && { deliverAfterMs }) }),
  ]);
  (await consumer.receive()).ack();
  return new ObservedJob(stage, id);
}

function wholeLife(options: ConsumerOptions): (stage: Stage) => Promise<void> {
  return async (stage) => {
    const { clock } = stage.world;
    const open = (): Consumer => stage.consumer({ ...options, ackTimeoutMs: 20_000, retryDelayMs: 10_000, deadLetters: { maxRetries: 3 } });
    let consumer = open();
    const job = await sendJob(stage, consumer, 10_000);
    const begin = async (failures: number): Promise<ConsumerMessage> => {
      const message = await consumer.receive();
      await job.expect('the beginning of an attempt', 'running', failures);
      await stage.expect(oneState, "the handler's id", () => message.id, job.id);
      return message;
    };
    await job.expect('the send', 'delayed', 0);
    await clock.sleep(10_000);
    await job.expect('its time', 'waiting', 0);
    await begin(0);
    await consumer.close();
    await job.expect('a deployment', 'waiting', 0);
    consumer = open();
    (await begin(0)).nack();
    await job.expect('a failure', 'retrying', 1);
    await clock.sleep(10_000);
    await job.expect('the retry delay', 'waiting', 1);
    await (await begin(1)).extend(30_000);
    await clock.sleep(21_000);
    await job.expect('an extension', 'running', 1);
    await clock.sleep(9000);
    await job.expect('a timeout', 'waiting', 2);
    (await begin(2)).nack();
    await job.expect('another failure', 'retrying', 3);
    await job.runNow();
    await job.expect('"run now"', 'waiting', 3);
    (await begin(3)).nack();
    await clock.sleep(2000);
    await job.expect('the last failure', 'dead');
    await job.runNow();
    await clock.sleep(2000);
    await job.expect('a redrive', 'waiting', 0);
    (await begin(0)).ack();
    await job.expect('an acknowledgement', 'finished');
  };
}

/** The worker has no timeout, and prefetches. */
function cancelledWhile(state: 'delayed' | 'waiting' | 'running' | 'retrying' | 'dead'): (stage: Stage) => Promise<void> {
  return async (stage) => {
    const { client, topic, world } = stage;
    const consumer = stage.consumer({ type: 'Key_Shared', retryDelayMs: 60_000, deadLetters: { maxRetries: 3 } });
    const job = await sendJob(stage, consumer, state === 'delayed' ? 60_000 : undefined);
    const message = state === 'delayed' || state === 'waiting' ? undefined : await consumer.receive();
    if (state === 'retrying' || state === 'dead') message?.nack({ isFinal: state === 'dead' });
    await world.clock.sleep(2000);
    await job.expect('the preparation', state);
    const answer = state === 'delayed' || state === 'retrying' ? 'waiting' : state;
    await stage.expect(oneState, `cancelling a ${state} job`, () => client.cancel(topic.name, 'billing', job.id), answer);
    await job.expect('a cancellation', 'cancelled');
    if (state === 'running') await stage.expect(oneState, 'its signal', () => message?.signal.aborted, 'true');
    await stage.expect(oneState, 'the worker', () => stage.drain(consumer), '');
  };
}

async function deadIsReplayed(stage: Stage): Promise<void> {
  const { clock } = stage.world;
  const consumer = stage.consumer({ type: 'Shared', deadLetters: { maxRetries: 3 } });
  const job = await sendJob(stage, consumer);
  for (const when of ['its last failure', 'its failure in a replay']) {
    (await consumer.receive()).nack({ isFinal: true });
    await clock.sleep(2000);
    await job.expect(when, 'dead');
    await consumer.seek({ id: job.id });
    await job.expect('a replay', 'waiting', 0);
  }
}

async function delayedRunsNow(stage: Stage): Promise<void> {
  const consumer = stage.consumer({ type: 'Shared' });
  const job = await sendJob(stage, consumer, 86_400_000);
  await job.expect('the send', 'delayed');
  await job.runNow();
  await job.expect('"run now"', 'waiting');
  await stage.expect(oneState, 'the worker', () => stage.drain(consumer), 'job');
  await job.expect('an acknowledgement', 'finished');
}

const scripts = {
  'a Shared job from its send to its end': wholeLife({ type: 'Shared' }),
  'a Key_Shared job from its send to its end': wholeLife({ type: 'Key_Shared' }),
  'an Exclusive job from its send to its end': wholeLife({ type: 'Exclusive' }),
  'a dead job is replayed': deadIsReplayed,
  'a delayed job runs now': delayedRunsNow,
  ...Object.fromEntries(
    (['delayed', 'waiting', 'running', 'retrying', 'dead'] as const).map((state) => [`a ${state} job is cancelled`, cancelledWhile(state)]),
  ),
};

export const jobStateKinds: readonly StepKind[] = [listJobs, sceneKind('job-states', 0.7, scripts)];
