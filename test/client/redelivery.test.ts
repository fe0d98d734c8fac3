import { setTimeout as sleep } from 'node:timers/promises';
import type { ConsumerMessage } from '@daybook/client';
import t from 'tap';
import { numbers, take, topics, twoBrokers, until } from './two-brokers.js';

for (const type of ['Key_Shared', 'Exclusive', 'Failover'] as const) {
  t.test(`${type} with concurrency → each key in order, and a slow key blocks no other`, async (t) => {
    const { client } = await twoBrokers(t);
    const producer = client.producer('t');
    for (const key of ['slow', 'fast']) await producer.sendAll(numbers(8), { key });
    const done: Record<string, string[]> = { slow: [], fast: [] };
    const handle = async ({ key = '', text }: ConsumerMessage) => {
      if (key === 'slow') await until(() => done.fast?.length === 8);
      await sleep(8 - Number(text));
      done[key]?.push(text);
    };
    void client.consumer('t', 's', { type, start: 'earliest' }).run(handle, { concurrency: 4 });
    await until(() => done.slow?.length === 8);
    t.same(done, { slow: numbers(8), fast: numbers(8) });
  });
}

t.test('cumulative acknowledgements for several partitions in one turn → all take effect', async (t) => {
  const { client, admin } = await twoBrokers(t);
  await admin.put(`${topics}/t/partitions`, 3);
  for (const index of numbers(3)) await client.producer(`t-partition-${index}`).send(index);
  const consumer = client.consumer('t', 's', { start: 'earliest' });
  for (const message of await take(3, consumer)) (message as ConsumerMessage).ackUpToHere();
  await t.resolves(until(async () => ((await admin.get(`${topics}/t/partitioned-stats`)) as { backlogSize: number }).backlogSize === 0));
});
