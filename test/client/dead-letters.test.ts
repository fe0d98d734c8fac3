import type { Client, ConsumerMessage } from '@daybook/client';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { WebSocket } from 'ws';
import { namespace, numbers, take, textsOf, topics, twoBrokers } from './two-brokers.ts';

const statusOf = async (client: Client, path: string) => (await client.admin.get(`${path}/redrive`).catch(() => ({}))) as Record<string, unknown>;

/** Fails every message of `t` until so many are pending in the dead-letter topic. */
async function failAll(client: Client, count: number, topic = 'public/default/t-s-DLQ') {
  const consumer = client.consumer('t', 's', { type: 'Shared', start: 'earliest', retryDelayMs: 1, deadLetters: { maxRetries: 1, topic } });
  void consumer.run(() => Promise.reject(new Error('failed')), { onError() {} });
  await until(async () => (await statusOf(client, `persistent/${topic}`)).pending === count);
  await consumer.close();
}

async function redrive(client: Client, path: string, body?: object) {
  await client.admin.post(`${path}/redrive`, body);
  await until(async () => (await statusOf(client, path)).status !== 'RUNNING');
  return statusOf(client, path);
}

const dlq = `${topics}/t-s-DLQ`;

t.test('a large dead letter lands on another broker, under strict policies → keeps its schema and metadata, there and back', async (t) => {
  const { client, admin, first, second, moveTo, read } = await twoBrokers(t);
  const strict = 'namespaces/public/strict';
  await admin.put(strict);
  await admin.post(`${strict}/autoTopicCreation`, { allowAutoTopicCreation: false });
  await admin.post(`${strict}/schemaValidationEnforced`, true);
  await admin.post('schemas/public/strict/dead/schema', { type: 'STRING', schema: '' });
  await moveTo(first);
  await moveTo(second, strict);
  const definition = JSON.stringify({ type: 'record', name: 'R', fields: [{ name: 'text', type: 'string' }] });
  await admin.post('schemas/public/default/t/schema', { type: 'JSON', schema: definition });

  const socket = new WebSocket(`ws://${first.base}/ws/v2/producer/${topics}/t?schemaVersion=0`);
  t.teardown(() => socket.terminate());
  const text = JSON.stringify({ text: 'x'.repeat(5_000_000) });
  const sent = { key: 'k', properties: { a: 'b' }, eventTime: new Date(1e12) };
  socket.once('open', () => socket.send(JSON.stringify({ ...sent, payload: btoa(text) })));
  await failAll(client, 1, 'public/strict/dead');
  const factsOf = ([message]: readonly ConsumerMessage[]) => ({
    key: message.key,
    properties: message.properties,
    eventTime: message.eventTime,
    version: message.schemaVersion,
    isWhole: message.text === text,
  });
  t.match(factsOf(await read(1, 'public/strict/dead')), { ...sent, version: 1, isWhole: true });
  t.match(await admin.get('schemas/public/strict/dead/schema/1'), { data: definition });
  t.match(await redrive(client, 'persistent/public/strict/dead'), { status: 'SUCCESS', moved: 1, pending: 0 });
  t.match(factsOf(await take(1, client.consumer('t', 's'))), { ...sent, version: 0, isWhole: true });
});

t.test('redrive between partitioned topics, interrupted by a move → each message returns once', async (t) => {
  const { client, admin, first, second, moveTo } = await twoBrokers(t);
  for (const path of [`${topics}/t`, dlq]) await admin.put(`${path}/partitions`, 3);
  const producer = client.producer('t');
  await Promise.all(numbers(330).map((text) => producer.send(text, { key: text.slice(0, 1) })));
  await failAll(client, 330);
  await admin.post(`${namespace}/publishRate`, { publishThrottlingRateInMsg: 30, publishThrottlingRateInByte: -1 });
  t.match(await admin.post(`${dlq}/redrive`), { status: 'RUNNING' });
  await moveTo(second);
  await moveTo(first);
  await admin.delete(`${namespace}/publishRate`);
  await until(async () => (await statusOf(client, dlq)).status === 'SUCCESS');
  t.match(await statusOf(client, dlq), { moved: 330, skipped: 0, pending: 0 });
  t.match(await redrive(client, dlq), { moved: 0 });
  t.same(textsOf(await take(330, client.consumer('t', 's'))).sort(), numbers(330).sort());
});

t.test('pending dead letters → released by an acknowledgement, not by a subscription that starts behind them', async (t) => {
  const { client, admin, read } = await twoBrokers(t);
  await client.producer('t').sendAll(numbers(3));
  await failAll(client, 3);
  await admin.put(`${dlq}/subscription/late`, 'latest');
  await admin.post(`${dlq}/subscription/late/skip_all`);
  await admin.put(`${dlq}/unload`);
  await admin.post(`${dlq}/trim`);
  t.equal((await read(3, 't-s-DLQ')).length, 3);
  await admin.put(`${dlq}/subscription/keep`, 'earliest');
  (await client.consumer('t-s-DLQ', 'people', { start: 'earliest' }).receive())?.ack();
  await until(async () => (await statusOf(client, dlq)).pending === 2);
  const { ledgerId, entryId } = (await admin.get(`${dlq}/lastMessageId`)) as Record<string, number>;
  t.match(await redrive(client, dlq, { messageIds: [`${ledgerId}:${entryId}`] }), { moved: 1, pending: 1 });
  t.match(await redrive(client, dlq, { subscription: 'keep' }), { moved: 2, pending: 0 });
});

t.test('redrive of what cannot be moved → refused or skipped with the cause, and nothing is lost', async (t) => {
  const { client, admin } = await twoBrokers(t);
  await client.producer('t').send('m');
  await failAll(client, 1);
  await t.rejects(admin.post(`${topics}/t/redrive`), { status: 412, message: /not a dead-letter topic/ });
  await t.rejects(admin.post(`${dlq}/redrive`, { subscription: 'none' }), { status: 404 });
  await t.rejects(admin.post(`${dlq}/redrive`, { messageId: '1:1' }), { status: 400 });
  await client.producer('t-s-DLQ').send('no origin');
  await admin.post(`${topics}/t/maxProducers`, 1);
  await admin.post(`${dlq}/redrive`);
  await until(async () => /max producers/.test(`${(await statusOf(client, dlq)).lastError}`));
  t.match(await admin.delete(`${dlq}/redrive`), { status: 'CANCELLED', pending: 2 });
  await admin.delete(`${topics}/t?force=true`);
  t.match(await redrive(client, dlq), { moved: 0, skipped: 2, pending: 2, lastError: /not found/ });
});

t.test('two pattern consumers whose dead-letter topics match the pattern → neither receives dead letters', async (t) => {
  const { client, admin, read } = await twoBrokers(t);
  await admin.put(`${topics}/t`);
  let count = 0;
  for (const name of ['a', 'b']) {
    const consumer = client.consumer({ pattern: 't.*' }, name, { retryDelayMs: 1, deadLetters: { maxRetries: 1, topic: `t-${name}-DLQ` } });
    await consumer.ready();
    void consumer.run(() => Promise.reject(new Error('failed')), { onError: () => count++ });
  }
  await client.producer('t').send('m');
  for (const name of ['a', 'b']) t.equal((await read(1, `t-${name}-DLQ`)).length, 1);
  t.equal(count, 4);
});

t.test('dead letters of a scalable topic return to it after their segment has been sealed', async (t) => {
  const { client, admin } = await twoBrokers(t);
  await admin.put('scalable/public/default/t');
  await admin.put('scalable/public/default/t/subscriptions/s');
  const producer = client.producer('t');
  for (const text of numbers(3)) await producer.send(text);
  await failAll(client, 3);
  await admin.post('scalable/public/default/t/split/0');
  t.match(await redrive(client, dlq), { pending: 0 });
  t.same(textsOf(await take(3, client.consumer('t', 's', { type: 'Shared' }))).sort(), numbers(3));
});
