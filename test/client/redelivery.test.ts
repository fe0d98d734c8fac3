import { setTimeout as sleep } from 'node:timers/promises';
import type { ConsumerMessage } from '@daybook/client';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { numbers, take, textsOf, topics, twoBrokers } from './two-brokers.ts';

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

for (const type of ['Shared', 'Key_Shared', 'Exclusive'] as const) {
  t.test(`${type}: one message of a batch keeps failing → only it is redelivered and dead-lettered`, async (t) => {
    const { client, read } = await twoBrokers(t);
    await client.producer('t').sendAll(numbers(4));
    const consumer = client.consumer('t', 's', { type, start: 'earliest', retryDelayMs: 1, deadLetters: { maxRetries: 1 } });
    const batch = (await take(4, consumer)) as ConsumerMessage[];
    for (const index of [2, 0]) {
      batch[index]?.nack();
      const again = (await take(1, consumer)) as ConsumerMessage[];
      t.same(
        again.map(({ text, redeliveryCount }) => [text, redeliveryCount]),
        [[`${index}`, 1]],
      );
      if (index === 2) again[0]?.nack();
    }
    t.same(textsOf(await read(1, 't-s-DLQ')), ['2']);
  });
}

t.test('acknowledgement timeout with a backlog that takes longer than it → waiting messages do not time out', async (t) => {
  const { client } = await twoBrokers(t);
  await client.producer('t').sendAll(numbers(40));
  const counts: number[] = [];
  const consumer = client.consumer('t', 's', { type: 'Shared', start: 'earliest', ackTimeoutMs: 3000 });
  void consumer.run(({ redeliveryCount }) => sleep(100, counts.push(redeliveryCount)));
  await until(() => counts.length >= 40);
  await sleep(300);
  t.same(counts, Array(40).fill(0));
});

t.test('Failover: another consumer comes and goes → the first keeps what it holds', async (t) => {
  const { client, admin } = await twoBrokers(t);
  await admin.put(`${topics}/t/partitions`, 2);
  const [first, second] = ['a', 'b'].map((name) => () => client.consumer('t-partition-1', 's', { type: 'Failover', name }));
  const staying = first();
  await staying.ready();
  const leaving = second();
  await leaving.ready();
  await leaving.close();
  await client.producer('t-partition-1').send('m');
  t.equal((await staying.receive())?.text, 'm');
  t.equal(await staying.receive({ timeoutMs: 1300 }), undefined);
});
