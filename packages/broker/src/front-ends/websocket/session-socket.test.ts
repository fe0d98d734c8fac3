// Level: integration

import { once } from 'node:events';
import { decodeMessageIdText, parseTopicName } from '@daybook/proto';
import t from 'tap';
import { frontEndUnderTest, rest, TestClient, type UnderTest } from '../shared/testing/front-end-under-test.ts';

const base64 = (text: string) => Buffer.from(text).toString('base64');
const texts = (frames: Record<string, unknown>[]) => frames.map(({ payload }) => Buffer.from(payload as string, 'base64').toString('utf8'));

/** The topic of most tests, as its broker has it. */
const topicOf = ({ broker }: UnderTest) => broker.topics.load(parseTopicName('t'), { create: false });
/** Of an answer or a delivery. */
const entryIdOf = ({ messageId }: Record<string, unknown>) => decodeMessageIdText(messageId as string).entryId;

t.test('producer → stored, answered in order with id and context; read back by a consumer with every field', async (t) => {
  const { base } = await frontEndUnderTest(t);
  const consumer = await TestClient.open(base, 'consumer/persistent/public/default/t/s');
  const producer = await TestClient.open(base, 'producer/persistent/public/default/t?producerName=p1');
  producer.send({ payload: base64('hello'), context: '1' });
  producer.send({
    payload: base64('käse'),
    context: 'ü"',
    key: 'k',
    properties: { a: 'ä', '1': 'x', __proto__x: '' },
    eventTime: '2024-01-02T03:04:05.678+02:00',
  });
  producer.send({ payload: '***', context: '2b' });
  producer.send('{"payload":""}');
  const answers = await producer.take(4);
  t.match(answers[0], { result: 'send-error:7', context: '2b', errorCode: 0, schemaVersion: 0 }, 'a refusal is answered at once');
  const [first, second, third] = answers.slice(1).map(({ messageId }) => messageId);
  t.strictSame(answers[1], { result: 'ok', messageId: first, context: '1', errorCode: 0, schemaVersion: 0 });
  t.strictSame(answers[2], { result: 'ok', messageId: second, context: 'ü"', errorCode: 0, schemaVersion: 0 });
  t.strictSame(answers[3], { result: 'ok', messageId: third, errorCode: 0, schemaVersion: 0 });
  t.strictSame(answers.slice(1).map(entryIdOf), [0n, 1n, 2n]);
  const frames = await consumer.take(3);
  t.strictSame(texts(frames), ['hello', 'käse', '']);
  t.match(frames[0], { messageId: first, properties: {}, redeliveryCount: 0, publishTime: /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d*[1-9])?Z$/ });
  t.strictSame(Object.keys(frames[0] as object), ['messageId', 'payload', 'properties', 'publishTime', 'redeliveryCount']);
  t.match(frames[1], { key: 'k', eventTime: '2024-01-02T01:04:05.678Z' });
  t.strictSame(frames[1]?.properties, { a: 'ä', '1': 'x', __proto__x: '' });
  consumer.socket.close();
  t.equal((await consumer.end()).code, 1005);
});

t.test('producer: what cannot be taken, whatever its size → its own answer, with its context; the socket goes on', async (t) => {
  const { base } = await frontEndUnderTest(t, { limits: { messageBytesMax: 100_000 }, config: { maxMessageSize: 100_000 } });
  const producer = await TestClient.open(base, 'producer/persistent/public/default/t');
  producer.socket.send(Buffer.from('{}'), { binary: true });
  t.match(await producer.take(1), [{ result: 'send-error:3' }]);
  const tiny = Object.fromEntries(Array.from({ length: 40_000 }, (_, i) => [i.toString(36), '']));
  const cases: [object, string, RegExp][] = [
    [{ payload: base64('x'.repeat(100_001)) }, 'send-error:8', /100000/],
    [{ payload: base64('x'.repeat(500_000)) }, 'send-error:8', /100000/],
    [{ payload: base64('x'.repeat(40_000_000)) }, 'send-error:8', /100000/],
    [{ payload: '', properties: { large: 'x'.repeat(70_000) } }, 'ok', /^$/],
    [{ payload: '', properties: { large: 'x'.repeat(110_000) } }, 'send-error:8', /100000/],
    [{ payload: '', properties: { large: 'ü'.repeat(55_000) } }, 'send-error:8', /100000/],
    [{ payload: '', properties: tiny }, 'send-error:3', /values/],
    [{ payload: base64('x'.repeat(100_000)), properties: { large: 'x'.repeat(65_000) } }, 'ok', /^$/],
  ];
  for (const [fields, result, text] of cases) {
    producer.send({ ...fields, context: 'this one' });
    const [answer] = await producer.take(1, 20_000);
    t.match(answer, { result, context: 'this one' });
    t.match(answer?.errorMsg ?? '', text);
  }
  producer.send({ payload: '', context: 'c'.repeat(500_000) });
  t.match(await producer.take(1), [{ result: 'send-error:8', errorMsg: /100000/, context: undefined }]);
});

t.test('consumer, push: a window of 2 → two messages, then one for each acknowledgement or negative one', async (t) => {
  const { base } = await frontEndUnderTest(t);
  const producer = await TestClient.open(base, 'producer/persistent/public/default/t');
  const consumer = await TestClient.open(base, 'consumer/persistent/public/default/t/s?receiverQueueSize=2&negativeAckRedeliveryDelay=20');
  for (let i = 0; i < 5; i++) producer.send({ payload: base64(`m${i}`) });
  await producer.take(5);
  const two = await consumer.take(2);
  t.strictSame(texts(two), ['m0', 'm1']);
  await consumer.settled();
  t.equal(consumer.frames.length, 0);
  consumer.send({ messageId: two[0]?.messageId });
  t.strictSame(texts(await consumer.take(1)), ['m2']);
  consumer.send({ type: 'negativeAcknowledge', messageId: two[1]?.messageId });
  t.strictSame(texts(await consumer.take(1)), ['m3']);
  consumer.send({ type: 'isEndOfTopic' });
  t.strictSame(await consumer.take(1), [{ endOfTopic: false }]);
  for (const { socket } of [producer, consumer]) {
    const answered = once(socket, 'message');
    socket.send('ping');
    t.equal(String((await answered)[0]), 'pong');
  }
});

t.test('consumer, pull: permits 0, 2, 1 → none, two, one; a permit without its number ends the session legally', async (t) => {
  const { base } = await frontEndUnderTest(t);
  const producer = await TestClient.open(base, 'producer/persistent/public/default/t');
  const consumer = await TestClient.open(base, 'consumer/persistent/public/default/t/s?pullMode=TRUE');
  for (let i = 0; i < 5; i++) producer.send({ payload: base64(`m${i}`) });
  await producer.take(5);
  consumer.send({ type: 'permit', permitMessages: 0 });
  await consumer.settled();
  t.equal(consumer.frames.length, 0);
  consumer.send({ type: 'permit', permitMessages: 2 });
  t.strictSame(texts(await consumer.take(2)), ['m0', 'm1']);
  consumer.send({ type: 'permit', permitMessages: 1 });
  t.strictSame(texts(await consumer.take(1)), ['m2']);
  await consumer.settled();
  t.equal(consumer.frames.length, 0);
  consumer.send({ type: 'permit' });
  t.match(await consumer.end(), { code: 4003, reason: /permitMessages/ });
  const next = await TestClient.open(base, 'consumer/persistent/public/default/t/s');
  t.strictSame(texts(await next.take(5)), ['m0', 'm1', 'm2', 'm3', 'm4'], 'the place is free and the unacknowledged come again');
});

t.test('consumer: a binary frame, bad JSON, unsubscribe → legal closes with reasons', async (t) => {
  const under = await frontEndUnderTest(t);
  const { base } = under;
  const binary = await TestClient.open(base, 'consumer/persistent/public/default/t/a');
  binary.socket.send(Buffer.from('{}'), { binary: true });
  t.match(await binary.end(), { code: 1003 });
  const bad = await TestClient.open(base, 'consumer/persistent/public/default/t/b');
  bad.send('{bad');
  t.match(await bad.end(), { code: 4003, reason: /JSON/ });
  const gone = await TestClient.open(base, 'consumer/persistent/public/default/t/c');
  gone.send({ type: 'unsubscribe' });
  t.match(await gone.end(), { code: 4405 });
  t.notOk((await topicOf(under)).subscriptionNames.includes('c'));
  const one = await TestClient.open(base, 'consumer/persistent/public/default/t/d?subscriptionType=Shared');
  await TestClient.open(base, 'consumer/persistent/public/default/t/d?subscriptionType=Shared');
  one.send({ type: 'unsubscribe', context: '1' });
  t.match(await one.take(1), [{ result: 'error', status: 412, context: '1' }], 'with a context, the socket stays open');
  one.send({ type: 'unsubscribe' });
  t.match(await one.end(), { code: 4008, reason: /unsubscribe failed/ });
});

t.test('reader: from earliest, latest and an id → what comes after it', async (t) => {
  const under = await frontEndUnderTest(t);
  const { base } = under;
  const producer = await TestClient.open(base, 'producer/persistent/public/default/t');
  for (let i = 0; i < 4; i++) producer.send({ payload: base64(`m${i}`) });
  const ids = (await producer.take(4)).map(({ messageId }) => messageId as string);
  const earliest = await TestClient.open(base, 'reader/persistent/public/default/t?messageId=earliest&receiverQueueSize=2');
  const two = await earliest.take(2);
  t.strictSame(texts(two), ['m0', 'm1']);
  earliest.send({ messageId: 'CP8BEAAwAA==' });
  await earliest.settled();
  earliest.send({ messageId: two[0]?.messageId });
  t.strictSame(texts(await earliest.take(1)), ['m2']);
  const fromId = await TestClient.open(base, `reader/persistent/public/default/t?messageId=${encodeURIComponent(ids[2] as string)}`);
  t.strictSame(texts(await fromId.take(1)), ['m3']);
  const latest = await TestClient.open(base, 'reader/persistent/public/default/t');
  producer.send({ payload: base64('m4') });
  t.strictSame(texts(await latest.take(1)), ['m4']);
  t.match((await topicOf(under)).subscriptionNames, [/^reader-[0-9a-f]{10}$/, /^reader-/, /^reader-/]);
  latest.send('{}');
  latest.send('{bad');
  t.match(await latest.end(), { code: 4003, reason: /JSON/ });
});

t.test('unload under live sessions → they go on by themselves: publishes, permits and a reader continue where they were', async (t) => {
  const { base, cluster } = await frontEndUnderTest(t);
  const producer = await TestClient.open(base, 'producer/persistent/public/default/t');
  const reader = await TestClient.open(base, 'reader/persistent/public/default/t');
  const consumer = await TestClient.open(base, 'consumer/persistent/public/default/t/s?pullMode=true');
  consumer.send({ type: 'permit', permitMessages: 3 });
  for (let i = 0; i < 2; i++) producer.send({ payload: base64(`m${i}`) });
  t.strictSame(texts(await consumer.take(2)), ['m0', 'm1']);
  t.strictSame(texts(await reader.take(2)), ['m0', 'm1']);
  await producer.take(2);
  cluster.stall();
  producer.send({ payload: base64('unknown'), context: 'unknown' });
  await producer.settled();
  const unloaded = rest(base, 'PUT', '/admin/v2/persistent/public/default/t/unload');
  t.match(await producer.take(1), [{ result: 'send-error:8', context: 'unknown' }]);
  cluster.resume();
  t.equal((await unloaded).status, 204);
  producer.send({ payload: base64('m2'), context: 'c' });
  const [answer] = await producer.take(1);
  t.match(answer, { result: 'ok', context: 'c' });
  t.equal(entryIdOf(answer!), 0n, 'the first entry of the next ledger');
  t.strictSame(texts(await reader.take(2)), ['unknown', 'm2'], 'neither what was read again, nor anything missing');
  t.equal(texts(await consumer.take(1)).length, 1, 'the permit that was left');
  await consumer.settled();
  t.equal(consumer.frames.length, 0);
});

t.test('topic or subscription deleted by force → its sockets get a legal close', async (t) => {
  const { base } = await frontEndUnderTest(t);
  const producer = await TestClient.open(base, 'producer/persistent/public/default/t');
  const one = await TestClient.open(base, 'consumer/persistent/public/default/t/one');
  const two = await TestClient.open(base, 'consumer/persistent/public/default/t/two');
  t.equal((await rest(base, 'DELETE', '/admin/v2/persistent/public/default/t/subscription/one')).status, 412);
  t.equal((await rest(base, 'DELETE', '/admin/v2/persistent/public/default/t/subscription/one?force=true')).status, 204);
  t.match(await one.end(), { code: 4405, reason: /one/ });
  t.equal((await rest(base, 'DELETE', '/admin/v2/persistent/public/default/t')).status, 412);
  t.equal((await rest(base, 'DELETE', '/admin/v2/persistent/public/default/t?force=true')).status, 204);
  t.match(await producer.end(), { code: 4404 });
  t.match(await two.end(), { code: 4404 });
});

t.test('a full topic → the socket is not read; everything is stored once there is room', async (t) => {
  const under = await frontEndUnderTest(t);
  const { base, cluster } = under;
  const producer = await TestClient.open(base, 'producer/persistent/public/default/t');
  cluster.stall();
  for (let i = 0; i < 3000; i++) producer.send({ payload: base64('x'.repeat(10_000)), context: String(i) });
  await new Promise((resolve) => setTimeout(resolve, 200));
  t.ok(producer.socket.bufferedAmount > 1_000_000, `${producer.socket.bufferedAmount} bytes wait in the client`);
  t.equal(producer.frames.length, 0);
  cluster.resume();
  const answers = await producer.take(3000, 20_000);
  t.strictSame(
    answers.map(({ context }) => context),
    Array.from({ length: 3000 }, (_, i) => String(i)),
  );
  t.equal((await topicOf(under)).stats().msgInCounter, 3000);
});

t.test('a consumer that does not read → a bounded part is taken from the topic, the rest comes when it reads again', async (t) => {
  const under = await frontEndUnderTest(t);
  const { base } = under;
  const consumer = await TestClient.open(base, 'consumer/persistent/public/default/t/s?receiverQueueSize=1000');
  const producer = await TestClient.open(base, 'producer/persistent/public/default/t');
  consumer.socket.pause();
  for (let i = 0; i < 400; i++) producer.send({ payload: base64('y'.repeat(200_000)), context: String(i) });
  await producer.take(400, 20_000);
  const { unackedMessages } = (await topicOf(under)).stats().subscriptions.s!;
  t.ok(unackedMessages < 200, `${unackedMessages} of 400 messages were taken from the topic`);
  consumer.socket.resume();
  t.equal((await consumer.take(400, 20_000)).length, 400);
});

t.test('a producer that does not read its answers → it is not read either', async (t) => {
  const under = await frontEndUnderTest(t);
  const { base } = under;
  const producer = await TestClient.open(base, 'producer/persistent/public/default/t');
  producer.socket.pause();
  const context = 'c'.repeat(20_000);
  for (let i = 0; i < 3000; i++) producer.send(`{"payload":"","context":"${context}"}`);
  await new Promise((resolve) => setTimeout(resolve, 500));
  const stored = (await topicOf(under)).stats().msgInCounter;
  t.ok(stored < 2500, `${stored} of 3000 were taken`);
  producer.socket.resume();
  t.equal((await producer.take(3000, 20_000)).length, 3000);
});

t.test('close → sockets get 1001, new ones are refused', async (t) => {
  const { base, frontEnd } = await frontEndUnderTest(t);
  const producer = await TestClient.open(base, 'producer/persistent/public/default/t');
  const closed = frontEnd.close();
  t.equal((await producer.end()).code, 1001);
  await closed;
  await t.rejects(rest(base, 'GET', '/healthz'));
});

t.test('send timeout → the message is answered with an error, and what becomes of it later is told to nobody', async (t) => {
  const { base, cluster } = await frontEndUnderTest(t);
  const producer = await TestClient.open(base, 'producer/persistent/public/default/t?sendTimeoutMillis=100');
  cluster.stall();
  producer.send({ payload: base64('slow'), context: 'slow' });
  t.match(await producer.take(1), [{ result: 'send-error:8', context: 'slow', errorMsg: /send timeout/ }]);
  cluster.resume();
  producer.send({ payload: base64('quick'), context: 'quick' });
  const [answer] = await producer.take(1);
  t.match(answer, { result: 'ok', context: 'quick' });
  t.equal(entryIdOf(answer!), 1n);
});
