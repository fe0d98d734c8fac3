import { Client } from '@daybook/client';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { TcpProxy } from '../chaos/tcp-proxy.ts';
import { numbers, take, textsOf, topics, twoBrokers } from './two-brokers.ts';

/** The other broker owns the topic `t`, which has the subscription `s`. */
async function setUp(t, partitions = 0) {
  const cluster = await twoBrokers(t);
  if (partitions > 0) await cluster.admin.put(`${topics}/t/partitions`, partitions);
  await cluster.admin.put(`${topics}/t/subscription/s`);
  await cluster.moveTo(cluster.second);
  return cluster;
}

for (const [type, partitions, options] of [
  ['Exclusive', 0, {}],
  ['Failover', 2, { prefetchCount: 0 }],
  ['Key_Shared', 2, { ackTimeoutMs: 1000, retryDelayMs: 400 }],
]) {
  t.test(`${type}: a message waits for its retries → later ones of its key wait too, until it succeeds or is a dead letter`, async (t) => {
    const { client, read } = await setUp(t, partitions);
    const producer = client.producer('t');
    await Promise.all(['flaky', 'second', 'broken', 'last'].map((text) => producer.send(text, { key: 'k' })));
    const attempts = [];
    const consumer = client.consumer('t', 's', { type, retryDelayMs: 10, deadLetters: { maxRetries: 2 }, ...options });
    const handler = ({ text, redeliveryCount }) => {
      attempts.push(`${text} ${redeliveryCount}`);
      if (text === 'broken' || (text === 'flaky' && redeliveryCount < 2)) throw new Error('busy');
    };
    void consumer.run(handler, { concurrency: 2, onError: () => {} });
    await until(() => attempts.includes('last 0'));
    t.same(attempts, ['flaky 0', 'flaky 1', 'flaky 2', 'second 0', 'broken 0', 'broken 1', 'broken 2', 'last 0']);
    t.same(textsOf(await read(1, 't-s-DLQ')), ['broken']);
  });
}

t.test('a waiting retry → other keys pass, and an administrator can skip it', async (t) => {
  const { client, admin } = await setUp(t);
  const producer = client.producer('t');
  for (const text of ['a1', 'a2', 'b1']) await producer.send(text, { key: text[0] });
  const consumer = client.consumer('t', 's');
  (await consumer.receive()).nack({ delayMs: 300 });
  t.equal((await consumer.receive()).text, 'b1');
  const again = await consumer.receive();
  t.match(again, { text: 'a1', redeliveryCount: 1 });
  await admin.post(`${topics}/t/subscription/s/skip/1`);
  again.nack({ delayMs: 0 });
  t.equal((await consumer.receive()).text, 'a2');
});

for (const [type, isBatching, maxRetries] of [
  ['Shared', false, 2],
  ['Shared', true, 1],
  ['Key_Shared', false, 3],
  ['Exclusive', true, 2],
]) {
  t.test(`${type}, batching ${isBatching}: one job kills its worker → it alone becomes a dead letter`, async (t) => {
    const { client, first, read } = await setUp(t);
    await client.producer('t', { isBatching }).sendAll(['0', 'poison', ...numbers(20).slice(1)]);
    const done = new Map();
    let crashesCount = 0;
    while (done.size < 20 && crashesCount < 10) {
      const proxy = await TcpProxy.start(() => first.frontEnd.port);
      const worker = new Client(`http://127.0.0.1:${proxy.port}`);
      const jobs = worker.consumer('t', 's', { type, deadLetters: { maxRetries } });
      while (done.size < 20) {
        const job = await jobs.receive();
        if (job.text === 'poison') break;
        done.set(job.text, job.redeliveryCount);
        job.ack();
      }
      if (done.size < 20) crashesCount++;
      await proxy.close();
      await worker.close({ timeoutMs: 100 });
      await until(async () => (await client.admin.get(`${topics}/t/stats`)).subscriptions.s.consumers.length === 0);
    }
    t.equal(crashesCount, Math.min(2, maxRetries) + maxRetries + 1, 'only the crashes with the job alone count');
    t.same([done.size, new Set(done.values())], [20, new Set([0])], 'the others keep their retries');
    t.same(textsOf(await read(1, 't-s-DLQ')), ['poison']);
  });
}

t.test('a redrive → only the subscription that failed gets the message, and it waits while that is deleted', async (t) => {
  const { client, admin, read } = await setUp(t, 2);
  await admin.put(`${topics}/t/subscription/other`);
  await client.producer('t').send('order');
  const failing = client.consumer('t', 's', { type: 'Shared', retryDelayMs: 0, deadLetters: { maxRetries: 1 } });
  for (const _ of [0, 1]) (await failing.receive()).nack();
  await read(1, 't-s-DLQ');
  await failing.unsubscribe();
  const redrive = async () => {
    await admin.post(`${topics}/t-s-DLQ/redrive`, {});
    await until(async () => (await admin.get(`${topics}/t-s-DLQ/redrive`)).status === 'SUCCESS');
    return admin.get(`${topics}/t-s-DLQ/redrive`);
  };
  t.match(await redrive(), { moved: 0, pending: 1, lastError: /subscription s no longer exists/ });
  await admin.put(`${topics}/t/subscription/s`);
  t.match(await redrive(), { moved: 1, pending: 0 });
  t.same(textsOf(await take(1, client.consumer('t', 's'))), ['order']);
  t.same(textsOf(await take(1, client.consumer('t', 'other'))), ['order']);
  t.same(textsOf(await read(1, 't')), ['order']);
});

for (const [partitions, options] of [
  [0, { prefetchCount: 1 }],
  [2, { type: 'Failover', ackTimeoutMs: 1000, deadLetters: { maxRetries: 1 } }],
]) {
  t.test(`${options.type ?? 'Exclusive'}: delayed messages → each waits for its time, and the consumer goes on`, async (t) => {
    const { client, admin } = await setUp(t, partitions);
    const producer = client.producer('t');
    const deliverAt = new Date(Date.now() + 2500);
    await producer.send('before', { key: 'k' });
    await producer.send('in a year', { key: 'k', deliverAfterMs: 365 * 86_400_000 });
    await producer.send('soon', { key: 'k', deliverAt });
    await producer.send('after', { key: 'k' });
    const consumer = client.consumer('t', 's', options);
    (await consumer.receive()).ackUpToHere();
    const texts = [];
    while (texts.length < 2) {
      const message = await consumer.receive();
      if (message.text === 'soon') t.ok(Date.now() >= deliverAt.getTime() - 1, 'not early');
      t.equal(message.redeliveryCount, 0);
      message.ackUpToHere();
      texts.push(message.text);
    }
    t.same(texts.sort(), ['after', 'soon']);
    await consumer.close();
    const stats = () => admin.get(`${topics}/t/${partitions > 0 ? 'partitioned-stats' : 'stats'}`);
    await until(async () => (await stats()).subscriptions.s.msgBacklog === 1, 'only the message for next year is left');
  });
}

t.test('an option without effect → refused', async (t) => {
  const { client } = await setUp(t);
  const producer = client.producer('t');
  await t.rejects(producer.send('x', { delayMs: 5 }), { message: /no option "delayMs"/ });
  await t.rejects(producer.send('x', { deliverAfterMs: 5, deliverAt: new Date() }), { code: 'BAD_ARGUMENT' });
  const live = 'non-persistent://public/default/n';
  await t.rejects(client.producer(live).send('x', { deliverAfterMs: 5 }), { code: 'BAD_ARGUMENT' });
  t.throws(() => client.consumer(live, 's', { deadLetters: { maxRetries: 1 } }), { code: 'BAD_ARGUMENT' });
});
