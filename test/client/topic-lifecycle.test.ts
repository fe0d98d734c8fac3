import { setTimeout as sleep } from 'node:timers/promises';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { namespace, numbers, take, textsOf, topics, twoBrokers } from './two-brokers.ts';

t.test('bundles with connected clients → move to the named broker and back, and messages keep flowing', async (t) => {
  const { client, admin, first, second, moveTo } = await twoBrokers(t);
  const names = numbers(9).map((index) => `t${index}`);
  const consumer = client.consumer(names, 's');
  await consumer.ready();
  const producers = names.map((name) => client.producer(name));
  const seen = new Set();
  void consumer.run(({ text, topic }) => seen.add(text + topic));
  for (const [round, broker] of [first, second, first].entries()) {
    await moveTo(broker);
    await Promise.all(producers.map((producer) => producer.send(`${round}`)));
    await until(() => seen.size === 9 * (round + 1));
    for (const name of names) t.match(await admin.get(`${topics}/${name}/stats`), { ownerBroker: broker.base });
  }
});

t.test('table view after the topic gained partitions → the latest value or deletion of each key', async (t) => {
  const { client, admin } = await twoBrokers(t);
  await admin.put(`${topics}/t/partitions`, 2);
  const putAll = async (valueOfKey: (key: string) => string) => {
    const producer = client.producer('t');
    await Promise.all(numbers(20).map((key) => producer.send(valueOfKey(key), { key })));
    await sleep(2);
  };
  await putAll(() => '1');
  await admin.post(`${topics}/t/partitions`, 3);
  await putAll((key) => (key.length === 1 ? '2' : ''));
  const view = client.tableView('t');
  await view.ready();
  t.same(Object.fromEntries(view), Object.fromEntries(numbers(10).map((key) => [key, 2])));
});

t.test('new partitions → inherit topic-wide policies, subscription properties and compaction, but not the policy of one partition', async (t) => {
  const { client, admin, read } = await twoBrokers(t);
  await admin.put(`${topics}/t/partitions`, 2);
  await admin.put(`${topics}/t/subscription/s`, { properties: { team: 'a' } });
  await admin.post(`${topics}/t/maxProducers`, 7);
  await admin.post(`${topics}/t-partition-0/messageTTL`, 5);
  await admin.put(`${topics}/t/compaction`);
  await until(async () => ((await admin.get(`${topics}/t-partition-0/compaction`)) as { status: string }).status === 'SUCCESS');
  await admin.post(`${topics}/t/partitions`, 3);
  const added = `${topics}/t-partition-2`;
  t.equal(await admin.get(`${topics}/t/maxProducers`), 7);
  t.same(Object.values(((await admin.get(`${topics}/t/messageTTL`)) as { partitions: object }).partitions), [5, null, null]);
  t.same(await admin.get(`${added}/subscription/s/properties`), { team: 'a' });
  await client.producer('t-partition-2').send('value', { key: 'k' });
  await admin.post(`${added}/subscription/s/skip_all`);
  await admin.put(`${added}/unload`);
  await admin.post(`${added}/trim`);
  t.same(textsOf(await read(1, 't')), ['value']);
  await admin.delete(`${topics}/t/truncate`);
  t.same(await read(0, 't'), [], 'truncating also deletes what compaction holds');
});

for (const mode of ['RoundRobinPartition', 'SinglePartition', 'keys'] as const) {
  t.test(`deduplication, ${mode}: the producer restarts with other batches, and partitions are added → each message once`, async (t) => {
    const { client, admin, read } = await twoBrokers(t);
    await admin.post(`${namespace}/deduplication`, true);
    await admin.put(`${topics}/t/partitions`, 2);
    for (const [from, to, partitions] of [
      [0, 40, 2],
      [13, 60, 3],
      [5, 80, 5],
      [1, 90, 5],
    ]) {
      const producer = client.producer('t', { name: 'p', ...(mode !== 'keys' && { routing: mode }) });
      await Promise.all(
        numbers(to)
          .slice(from)
          .map((id) => producer.send(id, { sequenceId: Number(id), ...(mode === 'keys' && { key: id }) })),
      );
      await producer.close();
      await admin.post(`${topics}/t/partitions`, partitions);
    }
    t.same(textsOf(await read(90, 't')).sort(), numbers(90).sort());
  });
}

t.test('multi-topic consumers → follow new partitions, and topics that are deleted and created again', async (t) => {
  const { client, admin } = await twoBrokers(t);
  await admin.put(`${topics}/a1/partitions`, 1);
  await admin.put(`${topics}/a2`);
  const consumers = [client.consumer({ pattern: 'a.' }, 'pattern'), client.consumer(['a1', 'a2'], 'list')];
  for (const consumer of consumers) await consumer.ready();
  await admin.post(`${topics}/a1/partitions`, 2);
  await client.producer('a1-partition-1').send('grown');
  for (const consumer of consumers) t.same(textsOf(await take(1, consumer)), ['grown']);
  await admin.delete(`${topics}/a2?force=true`);
  await admin.put(`${topics}/a2`);
  await client.producer('a2').send('recreated');
  for (const consumer of consumers) t.same(textsOf(await take(1, consumer)), ['recreated']);
});

t.test('positions inside a batch → reset, subscribe, expire and exact skip count single messages', async (t) => {
  const { client, admin } = await twoBrokers(t);
  await client.producer('t').sendAll(numbers(5));
  const id = (await admin.get(`${topics}/t/lastMessageId`)) as object;
  t.match(id, { batchIndex: 4, batchSize: 5 });
  const path = `${topics}/t/subscription/s`;
  for (const [act, expected] of [
    [() => admin.put(path, { ...id, batchIndex: 2 }), '234'],
    [() => admin.post(`${path}/resetcursor`, { ...id, batchIndex: 0, excluded: true }), '1234'],
    [() => admin.post(`${path}/skip/2?exact=true`), '34'],
    [() => admin.post(`${path}/expireMessages`, { ...id, batchIndex: 3 }), '4'],
  ] as const) {
    await act();
    const consumer = client.consumer('t', 's');
    t.equal(textsOf(await take(expected.length, consumer)).join(''), expected);
    await consumer.close();
  }
});

t.test('skipped delayed messages → leave the statistics', async (t) => {
  const { client, admin } = await twoBrokers(t);
  await client.consumer('t', 's', { type: 'Shared' }).ready();
  const stats = async () => ((await admin.get(`${topics}/t/stats`)) as { subscriptions: { s: { msgDelayed: number } } }).subscriptions.s;
  await client.producer('t').sendAll(numbers(3), { deliverAfterMs: 3_600_000 });
  await until(async () => (await stats()).msgDelayed === 3);
  await admin.post(`${topics}/t/subscription/s/skip_all`);
  await client.producer('t').send('now');
  t.match(await stats(), { msgDelayed: 0, msgBacklogNoDelayed: 1 });
});
