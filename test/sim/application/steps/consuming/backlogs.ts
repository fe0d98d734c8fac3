import type { ConsumerOptions, SendOptions } from '@daybook/client';
import { defineCheck } from '../../checks.ts';
import type { StepKind } from '../../program.ts';
import { type Stage, sceneKind } from './scenes.ts';

/* Backlogs beyond the sizes of the buffers that hold them. */

const onlyItsKey = defineCheck('retry-holds-others', 'client.md', 'A retry holds back only its key');
const staysConnected = defineCheck('blocking-jobs', 'client.md', '`run` acknowledges a message when its handler completes');
const passes = defineCheck('delay-holds-others', 'client.md', 'Later messages pass it, and readers get it at once.');
const workIsBounded = defineCheck(
  'consumer-work',
  'reference/client.md',
  'What a consumer costs the broker does not grow with what it has acknowledged.',
);

async function sendMany({ client, topic }: Stage, count: number, text: string, options: SendOptions): Promise<void> {
  const producer = client.producer(topic.name);
  await Promise.all(Array.from({ length: count }, () => producer.send(text, options)));
}

/** Several keys, so that one shares the partition. */
async function sendOthers(stage: Stage): Promise<void> {
  for (const key of ['bob', 'cy', 'di']) await sendMany(stage, 1, 'other', { key });
}

function behindRetry(type: NonNullable<ConsumerOptions['type']>): (stage: Stage) => Promise<void> {
  return async (stage) => {
    await sendMany(stage, 1500, 'stuck', { key: 'ann' });
    await sendOthers(stage);
    const consumer = stage.consumer({ type, retryDelayMs: 60_000 });
    const take = (): Promise<string[]> => stage.drain(consumer, (message) => (message.key === 'ann' ? message.nack() : message.ack()));
    await stage.expect(onlyItsKey, `${type} with 1,500 messages behind a retry`, async () => (await take()).sort(), 'other,other,other,stuck');
  };
}

function behindDelays(type: NonNullable<ConsumerOptions['type']>, count: number): (stage: Stage) => Promise<void> {
  return async (stage) => {
    await sendMany(stage, count, 'delayed', { key: 'ann', deliverAfterMs: 3_600_000 });
    await sendMany(stage, 1, 'other', { key: 'ann' });
    // A partition on another broker sends one entry for each round trip.
    const first = async (): Promise<unknown> => (await stage.consumer({ type }).receive({ timeoutMs: 150_000 }))?.text;
    await stage.expect(passes, `${type} with ${count} delayed messages`, first, 'other');
  };
}

/** Each job blocks its process for a second, and the next one follows in the same turn. */
function blocking(type: NonNullable<ConsumerOptions['type']>): (stage: Stage) => Promise<void> {
  return async (stage) => {
    const { world } = stage;
    const device = world.device('stage');
    const jobsCount = 80;
    await sendMany(stage, jobsCount, 'job', { key: 'ann' });
    let count = 0;
    void stage.consumer({ type }).run(async () => {
      device.clock.pause();
      await world.clock.sleep(1000);
      device.wake();
      count++;
    });
    await world.until(() => count > 0, 30_000);
    const other = world.operator.consumer(stage.topic.name, 'billing', { type });
    void other.run(() => count++);
    await world.until(() => count > jobsCount, (jobsCount + 10) * 1000);
    await other.close();
    world.check(
      staysConnected,
      count === jobsCount,
      () => `${jobsCount} jobs that each block a ${type} worker for a second were done ${count} times`,
    );
  };
}

/** One old message stays unacknowledged, and the topic is loaded anew. */
function cost(type: NonNullable<ConsumerOptions['type']>): (stage: Stage) => Promise<void> {
  return async (stage) => {
    const { world, client, topic } = stage;
    const producer = client.producer(topic.name, { isBatching: false });
    const counts: number[] = [];
    await producer.send('old', { key: 'bob' });
    for (const count of [20, 400]) {
      await Promise.all(Array.from({ length: count }, () => producer.send('done', { key: 'ann' })));
      const session = async (): Promise<void> => {
        const consumer = stage.consumer({ type });
        await stage.drain(consumer, (message) => message.text === 'done' && message.ack());
        await consumer.close();
      };
      await session();
      await world.admin.put(`${topic.path}/unload`);
      await world.persist(() => producer.send('done', { key: 'ann' }));
      const stop = world.storage.countWork();
      await session();
      counts.push(stop().entriesRead);
    }
    const [few, many] = counts as [number, number];
    world.check(workIsBounded, many <= 2 * few + 100, () => `a new ${type} consumer has ${counts} entries read after 20 and 420 acknowledgements`);
  };
}

export const bigBacklog: StepKind = sceneKind('big-backlog', 0.1, {
  'a retry on Exclusive': behindRetry('Exclusive'),
  'a retry on Key_Shared': behindRetry('Key_Shared'),
  'delays on Exclusive': behindDelays('Exclusive', 1500),
  'delays on Key_Shared': behindDelays('Key_Shared', 1500),
  'very many delays on Failover': behindDelays('Failover', 11_100),
  'blocking jobs on Shared': blocking('Shared'),
  'blocking jobs on Key_Shared': blocking('Key_Shared'),
  'the cost of Exclusive': cost('Exclusive'),
  'the cost of Shared': cost('Shared'),
});
