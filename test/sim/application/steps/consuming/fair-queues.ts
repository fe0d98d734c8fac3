import type { ConsumerMessage, ConsumerOptions } from '@daybook/client';
import { defineCheck } from '../../checks.ts';
import { keyLimit, keyTurns, priorities } from '../../model/consuming/fairness.ts';
import type { StepKind } from '../../program.ts';
import { type Stage, sceneKind } from './scenes.ts';

/* Queues with more jobs than the other steps send, and than the broker remembers of one key. */

const freesSlot = defineCheck('retry-takes-slot', 'jobs.md', 'A job that waits for a retry takes no slot.');

const jobMs = 300;

async function sendMany({ client, topic }: Stage, count: number, key: string, name: string = topic.name): Promise<void> {
  const producer = client.producer(name);
  await Promise.all(Array.from({ length: count }, () => producer.send(key, { key })));
}

/** With several topics, the stage's one comes first. */
function limited(topicsCount: number, options: ConsumerOptions = {}): (stage: Stage) => Promise<void> {
  return async (stage) => {
    const { client, topic, world } = stage;
    const names = [topic.name, `${topic.name}-other`].slice(0, topicsCount);
    const jobsCount = 80 * topicsCount;
    let runningCount = 0;
    let mostCount = 0;
    let doneCount = 0;
    const handle = async (): Promise<void> => {
      mostCount = Math.max(mostCount, ++runningCount);
      await world.clock.sleep(jobMs);
      runningCount--;
      doneCount++;
    };
    for (const name of names) await sendMany(stage, jobsCount / topicsCount, 'ann', name);
    const all = { type: 'Shared', start: 'earliest', concurrencyPerKey: 3, ...options } as const;
    for (const concurrency of [2, 4]) void client.consumer(topicsCount === 1 ? topic.name : names, 'billing', all).run(handle, { concurrency });
    await world.until(() => doneCount >= jobsCount, 60_000);
    await stage.expect(keyLimit, 'a limit of 3', () => `${doneCount} jobs, ${mostCount} at once`, `${jobsCount} jobs, 3 at once`);
  };
}

async function behindBacklog(stage: Stage): Promise<void> {
  const { world } = stage;
  const keys: string[] = [];
  await sendMany(stage, 500, 'ann');
  void stage.consumer({ type: 'Shared', concurrencyPerKey: 2 }).run(({ text }) => keys.push(text) && world.clock.sleep(jobMs));
  await world.until(() => keys.length > 2, 30_000);
  for (const key of ['bob', 'cy']) await sendMany(stage, 3, key);
  const from = keys.length;
  await world.until(() => keys.length >= from + 16, 30_000);
  const othersCount = keys.slice(0, from + 16).filter((key) => key !== 'ann').length;
  world.check(keyTurns, othersCount === 6, () => `three jobs each of bob and cy behind 500 of ann began in the order ${keys.slice(from)}`);
}

async function duringRetry(stage: Stage): Promise<void> {
  await sendMany(stage, 3, 'ann');
  const consumer = stage.consumer({ type: 'Shared', concurrencyPerKey: 1, retryDelayMs: 60_000 });
  await stage.expect(freesSlot, 'three jobs of a key that all fail', () => stage.drain(consumer, (job) => job.nack()), 'ann,ann,ann');
}

/** The stage's topic, which may have any shape, comes first or last. */
function prioritized(isUrgent: boolean): (stage: Stage) => Promise<void> {
  return async (stage) => {
    const { client, topic, world } = stage;
    const names = [topic.name, `${topic.name}-other`];
    const [urgent, bulk] = (isUrgent ? names : names.toReversed()) as [string, string];
    const bulkJobs = client.producer(bulk, { isBatching: false });
    const urgentJobs = client.producer(urgent, { isBatching: false });
    for (const key of ['ann', 'bob', 'cy']) await Promise.all([bulkJobs.send('bulk', { key }), urgentJobs.send('urgent', { key })]);
    const consumer = client.consumer([urgent, bulk], 'billing', { type: 'Shared', start: 'earliest', isPrioritized: true });
    const texts: string[] = [];
    while (texts.length < 7) {
      const job = (await consumer.receive()) as ConsumerMessage;
      if (texts.push(job.text) === 4) await urgentJobs.send('urgent', { key: 'di' });
      await world.clock.sleep(jobMs);
      job.ack();
    }
    await stage.expect(priorities, 'two topics', () => texts, 'urgent,urgent,urgent,bulk,urgent,bulk,bulk');
  };
}

export const fairQueues: StepKind = sceneKind('fair-queue', 0.5, {
  'two workers share a limit': limited(1),
  'two topics share a limit': limited(2),
  'two priorities share a limit': limited(2, { isPrioritized: true }),
  'keys arrive behind a backlog': behindBacklog,
  'jobs wait for a retry': duringRetry,
  'the urgent topic': prioritized(true),
  'the bulk topic': prioritized(false),
});
