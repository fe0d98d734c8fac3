// Level: integration

import type { Socket } from 'node:net';
import { decodeMessageIdText, parseTopicName } from '@daybook/proto';
import { until } from '@daybook/runtime/testing';
import t, { type Test } from 'tap';
import type { BrokerConfig } from '../../common/config/config.ts';
import type { TopicStats } from '../../common/contract/topic-stats.ts';
import { frontEndUnderTest, rest, TestClient, upgradeHeaders } from '../shared/testing/front-end-under-test.ts';
import { as, withTokens } from '../shared/testing/tokens.ts';
import { peerPath } from './peers/peer-messages.ts';

const topic = 'persistent/public/default/t';
const namespace = 'namespaces/public/default';
const base64 = (text: string) => Buffer.from(text).toString('base64');
const textOf = ({ payload }: Record<string, unknown>) => Buffer.from(String(payload), 'base64').toString();
/** Their hashes choose the partitions 0 and 1. */
const key = 'b';
const otherKey = 'a';
const messages = (...texts: string[]) => texts.map((text) => ({ payload: base64(text), key }));

/** Clients connect to `near`, and `far` owns both partitions. */
async function twoBrokers(t: Test, config: Partial<BrokerConfig> = {}) {
  const far = await frontEndUnderTest(t, { config });
  const headers = await as('root');
  const admin = async (method: string, path: string, body?: unknown) => {
    const { status } = await rest(far.base, method, `/admin/v2/${path}`, JSON.stringify(body), { headers });
    t.ok(status < 300, `${method} ${path}: ${status}`);
  };
  const stats = async (index = 0): Promise<TopicStats> =>
    (await far.broker.topics.load(parseTopicName(`t-partition-${index}`), { create: true })).stats();
  await admin('PUT', `${topic}/partitions`, 2);
  await Promise.all([stats(0), stats(1)]);
  const near = await frontEndUnderTest(t, { config, cluster: far.cluster });
  const sockets: Socket[] = [];
  far.frontEnd.server.prependListener('upgrade', (_, socket: Socket) => sockets.push(socket));
  const open = async (path: string, role = 'root') => TestClient.open(near.base, path, await as(role));
  return { near, far, admin, stats, open, sockets };
}

t.test('messages with all kinds of metadata → delivered exactly as the owner delivers them', async (t) => {
  const { far, near, open, sockets } = await twoBrokers(t);
  const remote = await open(`consumer/${topic}/remote?topicNames=true`);
  const producer = await open(`producer/${topic}?schemaVersion=3`);
  t.equal(sockets.length, 1, 'connections between the brokers');
  const local = await TestClient.open(far.base, `consumer/${topic}/local?topicNames=true`);
  const rich = { payload: base64('x'), key, properties: { ü: '"' }, eventTime: '1969-01-31T12:00:00Z' };
  producer.send({ ...rich, context: 'c' });
  t.match(await producer.take(1), [{ result: 'ok', context: 'c' }]);
  const keys = { k: { keyValue: base64('wrapped'), metadata: { v: '1' } } };
  const secret = await open(`producer/${topic}?encryptionKeys=${encodeURIComponent(base64(JSON.stringify(keys)))}`);
  secret.send({ payload: base64('y'), key, encryptionParam: base64('iv'), compressionType: 'ZLIB', uncompressedMessageSize: 9 });
  await secret.take(1);
  (await TestClient.open(far.base, `producer/${topic}`)).send(messages('in', 'a', 'batch'));
  const frames = await remote.take(5);
  t.strictSame(frames, await local.take(5));
  t.match(frames, [{ ...rich, schemaVersion: 3 }, { encryptionContext: { keys, param: base64('iv'), uncompressedMessageSize: 9 } }]);
  remote.send({ type: 'negativeAcknowledge', messageId: frames[3]?.messageId, delayMs: 0 });
  t.match(await remote.take(1), [{ payload: base64('a'), redeliveryCount: 1 }]);
  t.same([near.errors, far.errors], [[], []]);
});

t.test('a resent list and an oversized message → each message has its own outcome', async (t) => {
  const { admin, open, stats } = await twoBrokers(t, { brokerDeduplicationEnabled: true });
  await admin('POST', `${topic}/maxMessageSize`, 500);
  const publish = async (list: object[]) => {
    const producer = await open(`producer/${topic}?producerName=p`);
    producer.send(list);
    const [answers] = (await producer.take(1)) as unknown as { messageId?: string }[][];
    producer.socket.close();
    await until(async () => (await stats(0)).publishers.length + (await stats(1)).publishers.length === 0);
    return answers?.map(({ messageId }) => (messageId === undefined ? 'refused' : decodeMessageIdText(messageId).ledgerId < 0 ? 'duplicate' : 'new'));
  };
  const numbered = messages('0', '1', '2', 'x'.repeat(501), '4').map((message, sequenceId) => ({ ...message, sequenceId }));
  t.same(await publish(numbered.slice(0, 2)), ['new', 'new']);
  t.same(await publish(numbered), ['duplicate', 'duplicate', 'new', 'refused', 'new']);
  t.same(await publish(messages('5')), ['new'], 'without ids the sequence continues');
});

t.test('pull mode, cumulative acknowledgement, seek and unsubscribe → they reach the owner', async (t) => {
  const { open, stats } = await twoBrokers(t);
  const consumer = await open(`consumer/${topic}/s?pullMode=true`);
  await t.rejects(open(`consumer/${topic}/s`), { status: 409 });
  (await open(`producer/${topic}`)).send(messages('0', '1', '2'));
  const pull = (permitMessages: number) => {
    consumer.send({ type: 'permit', permitMessages });
    return consumer.take(permitMessages);
  };
  const [, second] = await pull(2);
  await consumer.settled();
  t.same(consumer.frames, [], 'the rest of the batch waits');
  consumer.send({ type: 'acknowledgeCumulative', messageId: (await pull(1))[0]?.messageId });
  await until(async () => (await stats()).subscriptions.s?.msgBacklog === 0);
  consumer.send({ type: 'seek', messageId: second?.messageId });
  t.same(await consumer.take(1), [{ seek: 'done' }]);
  t.same((await pull(2)).map(textOf), ['1', '2']);
  consumer.send({ type: 'unsubscribe' });
  t.match(await consumer.end(), { code: 4405 });
  t.same([(await stats(0)).subscriptions, (await stats(1)).subscriptions], [{}, {}]);
});

t.test('the connection between the brokers breaks → a reader continues; a producer in doubt is closed', async (t) => {
  const { near, open, sockets, stats } = await twoBrokers(t);
  const reader = await open(`reader/${topic}`);
  const producer = await open(`producer/${topic}`);
  producer.send(messages('before'));
  await reader.take(1);
  near.cluster.stall();
  producer.send(messages('in doubt'));
  await producer.settled();
  await reader.settled();
  for (const socket of sockets) socket.destroy();
  t.match(await producer.end(), { code: 1012 });
  near.cluster.resume();
  const body = JSON.stringify({ messages: [{ payload: 'by REST', key }] });
  t.match((await rest(near.base, 'POST', `/topics/${topic}`, body)).json, { messagePublishResults: [{ errorCode: 0, messageId: /:0$/ }] });
  const texts = (await reader.take((await stats()).msgInCounter - 1)).map(textOf);
  t.same(
    texts.filter((text) => text !== 'in doubt'),
    ['by REST'],
  );
});

t.test("authentication → the client's own permissions and address count, until they are revoked", async (t) => {
  const { far, admin, open, stats } = await twoBrokers(t, { ...withTokens, authorizationEnabled: true });
  const headers = { ...upgradeHeaders, ...(await as('root')), 'x-daybook-forwarded': far.base };
  t.equal((await rest(far.base, 'GET', peerPath, undefined, { headers })).status, 403, 'a client is no peer');
  await admin('POST', `${namespace}/permissions/ann`, ['consume']);
  await t.rejects(open(`producer/${topic}`, 'ann'), { status: 403 });
  const consumer = await open(`consumer/${topic}/s`, 'ann');
  const { localPort } = (consumer.socket as unknown as { _socket: Socket })._socket;
  t.match((await stats()).subscriptions.s?.consumers, [{ address: `/127.0.0.1:${localPort}` }]);
  await admin('DELETE', `${namespace}/permissions/ann`);
  t.match(await consumer.end(), { code: 1008 });
  await until(async () => (await stats()).subscriptions.s?.consumers.length === 0);
});

t.test('peer: a throttled partition and a client that does not read → others on the connection continue', async (t) => {
  const { admin, open, stats } = await twoBrokers(t);
  await admin('POST', `${topic}-partition-0/publishRate`, { publishThrottlingRateInMsg: 1, publishThrottlingRateInByte: -1 });
  const stalled = await open(`consumer/${topic}/stalled`);
  const reading = await open(`consumer/${topic}/reading`);
  stalled.socket.pause();
  const throttled = await open(`producer/${topic}`);
  const free = await open(`producer/${topic}`);
  const payload = base64('x'.repeat(200_000));
  for (let i = 0; i < 100; i++) throttled.send({ payload: payload.slice(0, 40_000), key });
  for (let i = 0; i < 150; i++) free.send({ payload, key: otherKey });
  await free.take(150, 30_000);
  const readAll = async (client: TestClient) => {
    for (let count = 0; count < 150;) if ((await client.take(1, 30_000))[0]?.key === otherKey) count++;
  };
  await readAll(reading);
  t.ok(throttled.frames.length < 100);
  t.ok(((await stats(1)).subscriptions.stalled?.msgOutCounter ?? 150) < 150, 'the owner holds messages back');
  stalled.socket.resume();
  await readAll(stalled);
  await admin('DELETE', `${topic}-partition-0/publishRate`);
  t.same(new Set((await throttled.take(100, 30_000)).map(({ result }) => result)), new Set(['ok']));
});

t.test('peer: access modes, send timeouts and reconnecting clients → as on a local topic', async (t) => {
  const { far, open } = await twoBrokers(t);
  const first = await open(`producer/${topic}?accessMode=Exclusive&sendTimeoutMillis=50`);
  const waiting = await open(`producer/${topic}?accessMode=WaitForExclusive`);
  waiting.send({ payload: '' });
  far.cluster.stall();
  first.send({ payload: '' });
  t.match(await first.take(1), [{ errorMsg: /send timeout of 50 ms/ }]);
  far.cluster.resume();
  t.same(waiting.frames, []);
  first.socket.close();
  t.match(await waiting.take(1), [{ result: 'ok' }]);
  await open(`producer/${topic}?accessMode=ExclusiveWithFencing`);
  t.match(await waiting.end(), { code: 4409 });

  const path = `consumer/${topic}/s?session=${'k'.repeat(16)}`;
  const earlier = await open(`${path}.1`);
  await TestClient.open(far.base, `${path}.2`);
  t.match(await earlier.end(), { code: 1012, reason: /newer connection/ });
});

t.test('one busy partition → it borrows the window of the idle one, which gets it back; the total holds', async (t) => {
  const { open, stats } = await twoBrokers(t);
  const producer = await open(`producer/${topic}`);
  const consumer = await open(`consumer/${topic}/s?receiverQueueSize=32&subscriptionType=Shared`);
  const acknowledge = (frames: Record<string, unknown>[]) => consumer.send({ messageIds: frames.map(({ messageId }) => messageId) });
  const heldCount = async (index: number) => (await stats(index)).subscriptions.s?.unackedMessages;
  for (let i = 0; i < 200; i++) producer.send({ payload: '', key });
  await producer.take(200);
  for (const _ of [1, 2]) acknowledge(await consumer.take(16));
  const borrowed = await consumer.take(30);
  for (let i = 0; i < 200; i++) producer.send({ payload: '', key: otherKey });
  await producer.take(200);
  t.match(await consumer.take(2), [{ key: otherKey }, { key: otherKey }]);
  t.same([await heldCount(0), await heldCount(1)], [30, 2]);
  acknowledge(borrowed);
  await consumer.take(30);
  t.same([await heldCount(0), await heldCount(1)], [16, 16]);
});

async function pullTexts(consumer: TestClient, permitMessages: number) {
  consumer.send({ type: 'permit', permitMessages });
  return (await consumer.take(permitMessages)).map(textOf);
}

/** Each text becomes an entry of partition 0. */
async function publishEach(producer: TestClient, ...texts: string[]) {
  for (const message of messages(...texts)) producer.send(message);
  await producer.take(texts.length);
}

t.test('peer: a prefetched message of a batch times out → it goes only to another consumer, as a first delivery', async (t) => {
  const { open, stats } = await twoBrokers(t);
  const path = `consumer/${topic}/s?subscriptionType=Shared&subscriptionInitialPosition=Latest`;
  const producer = await open(`producer/${topic}`);
  await publishEach(producer, 'before the subscription');
  const idle = await open(`${path}&pullMode=true&ackTimeoutMillis=1000`);
  producer.send(messages('0', '1'));
  await until(async () => (await stats()).subscriptions.s?.msgOutCounter === 1);
  const other = await open(`${path}&pullMode=true`);
  other.send({ type: 'permit', permitMessages: 2 });
  t.match(await other.take(2), [{ redeliveryCount: 0 }, { redeliveryCount: 0 }]);
  await publishEach(await open(`producer/${topic}`), 'later', 'later');
  t.same(await pullTexts(idle, 1), ['later']);
});

t.test('peer: a permit follows a seek → no message is skipped', async (t) => {
  const { open, stats } = await twoBrokers(t);
  const consumer = await open(`consumer/${topic}/s?pullMode=true`);
  const producer = await open(`producer/${topic}`);
  for (const batch of [messages('0', '1', '2'), messages('3')]) producer.send(batch);
  await pullTexts(consumer, 1);
  await until(async () => (await stats()).subscriptions.s?.msgOutCounter === 4);
  consumer.send({ type: 'seek', messageId: 'earliest' });
  consumer.send({ type: 'permit', permitMessages: 1 });
  t.match(textOf((await consumer.take(2)).find(({ payload }) => payload)), /^[01]$/);
});

t.test('peer: a non-durable subscription is reset, and the connection breaks → it resumes at the new position', async (t) => {
  const { admin, open, sockets } = await twoBrokers(t);
  await admin('PUT', `${topic}/subscription/keep`);
  const consumer = await open(`consumer/${topic}/s?pullMode=true&subscriptionMode=NonDurable`);
  await publishEach(await open(`producer/${topic}`), '0', '1', '2');
  await pullTexts(consumer, 2);
  await admin('POST', `${topic}/subscription/s/resetcursor/1`);
  // The response follows the owner's report of the reset.
  consumer.send({ type: 'isEndOfTopic' });
  await consumer.take(1);
  for (const socket of sockets) socket.destroy();
  await until(() => sockets.length > 1);
  t.same(await pullTexts(consumer, 1), ['0']);
});

t.test('peer: a consumer joins a non-durable subscription, and recreates it after a broken connection → the backlog remains', async (t) => {
  const { admin, open, stats, sockets } = await twoBrokers(t);
  await admin('PUT', `${topic}/subscription/keep`);
  const path = `consumer/${topic}/s?pullMode=true&subscriptionMode=NonDurable&subscriptionType=Failover`;
  const first = await open(path);
  await publishEach(await open(`producer/${topic}`), '0', '1', '2');
  const second = await open(`${path}&priorityLevel=1`);
  first.socket.close();
  await until(async () => (await stats()).subscriptions.s?.consumers.length === 1);
  for (const socket of sockets) socket.destroy();
  await until(() => sockets.length > 1);
  t.same(await pullTexts(second, 3), ['0', '1', '2']);
});
