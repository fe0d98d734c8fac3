import { TestClient } from '@daybook/broker/front-end/testing';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { namespace, numbers, take, textsOf, topics, twoBrokers } from './two-brokers.ts';
import { securedBrokers, statusOf, userToken } from './users.ts';

const keyOf = (text: string) => `k${Number(text) % 3}`;
const mine = (count: number, from = 0) => numbers(count).filter((text) => keyOf(text) === 'k1' && Number(text) >= from);
const byNumber = (texts: string[]) => texts.sort((a, b) => Number(a) - Number(b));

for (const shape of ['plain', 'partitioned', 'scalable'])
  for (const filter of ["key = 'k1'", "NOT properties.of IN ('k0', 'k2')"])
    t.test(`${filter} on a ${shape} topic → only matches, single or batched, stored or live, and only they are backlog`, async (t) => {
      const { second, client, admin, moveTo } = await twoBrokers(t);
      await moveTo(second);
      await admin.post(`${namespace}/retention`, { retentionTimeInMinutes: 60, retentionSizeInMB: 100 });
      if (shape === 'partitioned') await admin.put(`${topics}/t/partitions`, 3);
      if (shape === 'scalable') await admin.put('scalable/public/default/t?numInitialSegments=2');
      const producer = await client.producer('t');
      const send = (text: string) => producer.send(text, { key: keyOf(text), properties: { of: keyOf(text) } });
      await (await client.consumer('t', 'offline', { filter })).close();
      for (const text of numbers(15)) await send(text);
      await Promise.all(numbers(60).slice(15).map(send));
      const [reader, consumer] = await Promise.all([
        client.reader('t', { startAfter: 'earliest', filter, prefetchCount: 4 }),
        client.consumer('t', 'online', { start: 'earliest', type: 'Shared', filter }),
      ]);
      t.same(byNumber(textsOf(await take(20, reader))), mine(60));
      for (const text of numbers(75).slice(60)) await send(text);
      await Promise.all(numbers(120).slice(75).map(send));
      t.same(byNumber(textsOf(await take(20, reader))), mine(120, 60));
      const consumed = await take(40, consumer);
      t.same(byNumber(textsOf(consumed)), mine(120));
      for (const message of consumed) message.ack();
      const backlogs = async () => {
        const { subscriptions } = (await admin.get('broker-stats/cluster/subscriptions')) as {
          subscriptions: { subscription: string; backlog: number }[];
        };
        return subscriptions
          .map(({ subscription, backlog }) => `${subscription} ${backlog}`)
          .sort()
          .join();
      };
      await until(async () => (await backlogs()) === 'offline 40,online 0').catch(async () => t.fail(await backlogs()));
      await admin.put(`${namespace}/unload`);
      t.same(byNumber(textsOf(await take(40, client.consumer('t', 'offline')))), mine(120), 'the filter is stored');
    });

t.test('many users on one topic, across ledgers → each has its own messages, whatever filter it asks for', async (t) => {
  const { root, admin, clientOf } = await securedBrokers(t, { managedLedgerMaxEntriesPerLedger: 7, managedLedgerMinLedgerRolloverTimeMinutes: 0 });
  const permissions = [{ topic: 't', actions: ['consume'], subscriptions: ['{role}'], filter: 'key = $role' }];
  const users = await Promise.all(numbers(8).map(async (name) => clientOf(await userToken(name, permissions))));
  const filters = [undefined, '', 'key EXISTS', "key = '0' OR key EXISTS"];
  const readers = await Promise.all(users.map((user, index) => user.reader('t', { filter: filters[index % 4] })));
  const consumers = await Promise.all(users.map((user, index) => user.consumer('t', `${index}`)));
  const producer = root.producer('t');
  for (const text of numbers(80)) await producer.send(text, { key: `${Number(text) % 8}` });
  const own = (index: number) => numbers(80).filter((text) => Number(text) % 8 === index);
  const expected = users.map((_, index) => own(index));
  for (const all of [readers, consumers]) t.same(await Promise.all(all.map(async (one) => textsOf(await take(10, one)))), expected);
  const { subscriptions } = (await admin.get(`${topics}/t/stats`)) as { subscriptions: Record<string, { msgBacklog: number }> };
  t.same(
    numbers(8).map((name) => subscriptions[name].msgBacklog),
    Array(8).fill(10),
  );

  await admin.put(`${topics}/t/subscription/0/properties`, {});
  await consumers[0].seek('earliest');
  t.same(textsOf(await take(10, consumers[0])), own(0), "neither an operator nor a seek lifts the token's filter");
});

t.test('bad and conflicting filters → refused, and nothing else changes', async (t) => {
  const { first, client, admin } = await twoBrokers(t);
  await t.rejects(client.consumer('t', 's', { filter: "key == 'a'" }).ready(), {
    status: 400,
    message: /Invalid filter: expected a text .* character 6/,
  });
  t.same(await admin.get(topics), []);
  await t.rejects(client.reader('non-persistent://public/default/t', { filter: 'key EXISTS' }).ready(), /filters need a persistent topic/);
  const consumer = await client.consumer('t', 's', { type: 'Shared', filter: "KEY='a'" });
  await client.consumer('t', 's', { type: 'Shared', filter: "(key in ('a'))" }).then((same) => same.close());
  await t.rejects(TestClient.open(first.base, `consumer/${topics}/t/s?subscriptionType=Shared&filter=key%20EXISTS`), { status: 409 });
  t.equal(await statusOf(admin.put(`${topics}/t/subscription/s/properties`, { 'daybook.filter': 'nonsense' })), 400);
  t.same(await admin.get(`${topics}/t/subscription/s/properties`), { 'daybook.filter': "key = 'a'" });
  await consumer.close();
  await client.consumer('t', 's', { filter: '' });
  t.same(await admin.get(`${topics}/t/subscription/s/properties`), {});
});

t.test('a filter with transactions, compaction and termination → committed matches, and the end', async (t) => {
  const { client, admin } = await twoBrokers(t);
  const filter = "key STARTS WITH 'a'";
  const [reader, consumer, producer] = await Promise.all([
    client.reader('t', { filter }),
    client.consumer('t', 's', { filter }),
    client.producer('t'),
  ]);
  await admin.put(`${topics}/t/subscription/keep`);
  await producer.send('1', { key: 'a1' });
  const inTransaction = (text: string, isAborted: boolean) =>
    client.transaction(async (transaction) => {
      for (const key of ['a1', 'b']) await transaction.send(producer, text, { key });
      if (isAborted) throw new Error('aborted');
    });
  await t.rejects(inTransaction('2', true));
  await inTransaction('3', false);
  await producer.send('4', { key: 'b' });
  t.same(textsOf(await take(2, reader)), ['1', '3']);
  await admin.put(`${topics}/t/compaction`);
  await until(async () => (await admin.get(`${topics}/t/compaction`)).status === 'SUCCESS');
  t.same(textsOf(await take(1, client.reader('t', { startAfter: 'earliest', isCompacted: true, filter }))), ['3']);
  await admin.post(`${topics}/t/terminate`);
  for (const message of await take(2, consumer)) message.ack();
  await until(async () => (await admin.get(`${topics}/t/stats`)).subscriptions.s.msgBacklog === 0);
});
