import { setTimeout as sleep } from 'node:timers/promises';
import { Client, type ConsumerMessage } from '@daybook/client';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { TcpProxy } from '../chaos/tcp-proxy.ts';
import { namespace, numbers, take, textsOf, topics, twoBrokers } from './two-brokers.ts';

/** `proxied` is a client whose connections the proxy can cut. The other broker owns the topic `t`. */
async function setUp(t, partitions = 0, options = {}) {
  const cluster = await twoBrokers(t);
  const proxy = await TcpProxy.start(() => Number(cluster.first.base.split(':')[1]));
  t.teardown(() => proxy.close());
  const events: string[] = [];
  const proxied = new Client({ url: `http://127.0.0.1:${proxy.port}`, onConnection: ({ kind }) => events.push(kind), ...options });
  t.teardown(() => proxied.close({ timeoutMs: 100 }));
  if (partitions > 0) await cluster.admin.put(`${topics}/t/partitions`, partitions);
  await cluster.admin.put(`${topics}/t/subscription/keep`);
  await cluster.moveTo(cluster.second);
  const duringOutage = async (work) => {
    events.length = 0;
    proxy.set('reset');
    await until(() => events.includes('lost'));
    return work().finally(() => proxy.set('none'));
  };
  return { ...cluster, proxy, proxied, duringOutage };
}

for (const partitions of [0, 3]) {
  for (const accessMode of ['Exclusive', 'WaitForExclusive', 'ExclusiveWithFencing'] as const) {
    t.test(`${accessMode}, ${partitions} partitions: a producer reconnects unless it was replaced meanwhile`, async (t) => {
      const { client, admin, proxied, duringOutage, read } = await setUp(t, partitions);
      const grow = async (count) => partitions > 0 && admin.post(`${topics}/t/partitions`, count);
      const former = proxied.producer('t', { accessMode });
      await former.send('0');
      await duringOutage(() => grow(4));
      await former.send('1');
      const successor = await duringOutage(async () => {
        await grow(5);
        const producer = client.producer('t', { accessMode: 'ExclusiveWithFencing' });
        await producer.send('2');
        return producer;
      });
      await t.rejects(former.send('stale'), { code: /REFUSED|CLOSED/, message: /epoch has already moved/ });
      await successor.send('3');
      t.same(textsOf(await read(4, 't')).sort(), numbers(4));
    });
  }

  t.test(`${partitions} partitions: acknowledgements from before an administrator's reset do not cancel the replay`, async (t) => {
    const { client, admin, proxied, duringOutage } = await setUp(t, partitions);
    const consumer = proxied.consumer('t', 's');
    await consumer.ready();
    await client.producer('t', { isBatching: false }).sendAll(numbers(4), { key: 'k' });
    const first = await consumer.receive();
    const second = await consumer.receive();
    first.ack();
    await until(async () => (await admin.get(`${topics}/t/${partitions ? 'partitioned-' : ''}stats`)).subscriptions.s.msgBacklog === 3);
    await admin.post(`${topics}/t/subscription/s/resetcursor/1`);
    await until(async () => (await consumer.receive()).text === '0', 'the replay');
    second.ackUpToHere();
    const transaction = proxied.transaction((tx) => tx.ack(second));
    await t.rejects(transaction, { message: /subscription was reset/ });
    await duringOutage(async () => {});
    t.same(textsOf(await take(4, consumer)), numbers(4));
  });
}

t.test('a move, and a reset of another partition → a received message can still be acknowledged', async (t) => {
  const { client, admin, moveTo, first } = await setUp(t, 2);
  const consumer = client.consumer('t', 'keep');
  await client.producer('t-partition-1').send('x');
  const message = await consumer.receive();
  await admin.post(`${topics}/t-partition-0/subscription/keep/resetcursor/1`);
  await moveTo(first);
  t.equal((await consumer.receive()).id, message.id, 'the move redelivers it');
  await t.resolves(client.transaction((tx) => tx.ack(message)));
});

t.test('a reset during a handler → the message is replayed, and close waits for the handler', async (t) => {
  const { client, admin } = await setUp(t);
  const consumer = client.consumer(['t', '注文'], 'keep', { start: 'earliest' });
  await client.producer('注文').send('x');
  const inProgress = (await consumer[Symbol.asyncIterator]().next()).value as ConsumerMessage;
  await admin.post(`${topics}/${encodeURIComponent('注文')}/subscription/keep/resetcursor/1`);
  t.equal((await consumer.receive()).text, 'x');
  const closed = consumer.close({ timeoutMs: 100_000 });
  t.equal(await Promise.race([closed, sleep(100, 'waiting')]), 'waiting');
  inProgress.ack();
  await closed;
  t.equal((await admin.get(`${topics}/${encodeURIComponent('注文')}/stats`)).subscriptions.keep.msgBacklog, 1);
});

t.test('an exclusive producer misses the epoch of an added partition → it does not fence itself', async (t) => {
  const { admin, proxy, proxied, duringOutage } = await setUp(t, 1);
  const producer = proxied.producer('t', { accessMode: 'Exclusive' });
  await producer.send('0');
  proxy.set('to-client');
  await admin.post(`${topics}/t/partitions`, 2);
  await until(async () => (await admin.get(`${topics}/t-partition-1/stats`)).publishers.length === 1);
  await duringOutage(async () => {});
  await t.resolves(producer.send('1'));
});

t.test('a topic is created while a pattern consumer is disconnected → its messages are delivered', async (t) => {
  const { client, proxied, duringOutage } = await setUp(t);
  await client.producer('shop-a').send('before the subscription');
  const consumer = proxied.consumer({ pattern: 'persistent://public/default/shop-.*' }, 's', { start: 'latest' });
  await consumer.ready();
  await duringOutage(() => client.producer('shop-b').send('b'));
  t.same(textsOf(await take(1, consumer)), ['b']);
});

t.test('a seek to a message of one topic → the acknowledgements of the other stay', async (t) => {
  const { client } = await setUp(t);
  const consumer = client.consumer(['t', 'u'], 's');
  await consumer.ready();
  for (const topic of ['t', 'u']) await client.producer(topic).send(topic);
  const messages = [await consumer.receive(), await consumer.receive()];
  for (const message of messages) message.ack();
  await consumer.seek(messages.find(({ text }) => text === 't'));
  t.same(textsOf(await take(1, consumer)), ['t']);
});

t.test("a send's timeout can exceed the client's", async (t) => {
  const { proxied, duringOutage, read } = await setUp(t, 0, { timeoutMs: 50 });
  const producer = proxied.producer('t');
  await producer.ready({ timeoutMs: 30_000 });
  const [sent] = await duringOutage(async () => {
    const unlimited = producer.send('unlimited', { timeoutMs: Number.POSITIVE_INFINITY });
    await t.rejects(producer.send('default'), { code: 'TIMEOUT' });
    return [unlimited];
  });
  await sent;
  t.same(textsOf(await read(1, 't')), ['unlimited']);
});

t.test('an automatic sequence id takes the next explicit one → that send fails', async (t) => {
  const { client, admin } = await setUp(t);
  const mix = async (topic) => {
    const producer = client.producer(topic);
    await Promise.all([producer.send('row 1', { sequenceId: 1 }), producer.send('other')]);
    await t.resolves(producer.send('row 1', { sequenceId: 1 }));
    return producer.send('row 2', { sequenceId: 2 });
  };
  await t.rejects(mix('plain'), { code: 'SEND_FAILED', message: /without the deduplication policy/ });
  await admin.post(`${namespace}/deduplication`, true);
  await t.rejects(mix('deduplicated'), { code: 'SEND_FAILED', message: /without a sequenceId/ });
});
