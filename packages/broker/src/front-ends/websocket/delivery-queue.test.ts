import { deflateSync } from 'node:zlib';
import { encodeMessage, joinBatch, parseTopicName } from '@daybook/proto';
import { takeTurn } from '@daybook/runtime/internal';
import t from 'tap';
import { RawClient } from '../binary/testing/raw-client.ts';
import { DeliveryQueue } from '../routing/delivery/delivery-queue.ts';
import { frontEndUnderTest, rest, TestClient } from '../shared/testing/front-end-under-test.ts';

const topic = 'persistent/public/default/dense';
const count = 12_000;
const textOf = ({ payload }) => Buffer.from(payload, 'base64').toString();
const texts = Array.from({ length: count }, (_, index) => String(index));

t.test('a large compressed batch → whole and in order for consumers, permits and peeks; a redelivery omits what was acknowledged', async (t) => {
  const { base, frontEnd } = await frontEndUnderTest(t, { binary: { port: 0 } });
  const consumer = await TestClient.open(base, `consumer/${topic}/a?subscriptionType=Shared&negativeAckRedeliveryDelay=0`);
  const puller = await TestClient.open(base, `consumer/${topic}/b?pullMode=true`);
  const client = new RawClient(frontEnd.binary.urls.brokerServiceUrl);
  t.teardown(() => client.socket.destroy());
  await client.connect();
  await client.ask('PRODUCER', { topic: 'persistent://public/default/dense', producerId: 1n, requestId: 1n });
  const plain = joinBatch(texts.map((text) => ({ metadata: { properties: [] }, payload: Buffer.from(text) })));
  const head = { producerName: 'p', sequenceId: 0n, publishTimeMs: 1, properties: [], encryptionKeys: [], replicateTo: [] };
  const metadata = { ...head, compression: 'ZLIB', uncompressedBytes: plain.length, messagesInBatch: count };
  await client.ask('SEND', { producerId: 1n, sequenceId: 0n, numMessages: count }, encodeMessage({ metadata, payload: deflateSync(plain) }));

  const frames = await consumer.take(count);
  t.equal(frames.map(textOf).join(), texts.join());
  for (const from of [0, 3]) {
    puller.send({ type: 'permit', permitMessages: 3 });
    t.same((await puller.take(3)).map(textOf), texts.slice(from, from + 3));
  }

  const peek = async (query) => (await rest(base, 'GET', `/admin/v2/${topic}/subscription/b/peek?count=${count}&${query}`)).json;
  const first = await peek('start=1');
  t.same([first.messages.length, first.next, first.nextIndex], [10_000, 1, 10_000]);
  t.equal([...first.messages, ...(await peek('start=1&startIndex=10000')).messages].map(textOf).join(), texts.join());

  const kept = [1, 2, 7000, count - 1];
  for (const [index, { messageId }] of frames.entries()) if (!kept.includes(index)) consumer.send({ messageId });
  consumer.send({ type: 'negativeAcknowledge', messageId: frames[1].messageId });
  t.same((await consumer.take(4)).map(textOf), kept.map(String));
});

t.test('a batch waits for its slice → the queue has room; it waits for its client → it has none, and is charged', async (t) => {
  const turns = [];
  const clock = { monoMs: () => 0, endOfTurn: (task) => turns.push(task) };
  let chargedBytes = 0;
  const session = { isWritable: false, memory: { take: (bytes) => (chargedBytes += bytes) } };
  const queue = new DeliveryQueue({ clock }, { session, writer: { flush() {} }, failed: t.threw }, Number.POSITIVE_INFINITY);
  await takeTurn(clock, 'other', 10);
  const message = { metadata: { messagesInBatch: 2, encryptionKeys: [] }, payload: Buffer.alloc(90) };
  queue.add(parseTopicName('t'), [{ entry: { payload: Buffer.alloc(100) }, message, messagesCount: 2 }]);
  t.equal(queue.hasRoom, true);
  turns.shift()();
  t.same([queue.hasRoom, chargedBytes], [false, 100]);
});

t.test('deliveries need a second step, whose slice is free → the queue reports that it has drained', async (t) => {
  const turns = [];
  const clock = { monoMs: () => 0, endOfTurn: (task) => turns.push(task) };
  let drainedCount = 0;
  const session = { isWritable: true, memory: { take() {}, release() {} } };
  const writer = { write: () => 400, flush() {} };
  const queue = new DeliveryQueue({ clock }, { session, writer, drained: () => drainedCount++, failed: t.threw }, Number.POSITIVE_INFINITY);
  const message = { metadata: { encryptionKeys: [] }, payload: Buffer.alloc(1) };
  queue.add(parseTopicName('t'), Array(3).fill({ entry: message, message, messagesCount: 1 }));
  t.same([queue.hasRoom, drainedCount], [false, 0]);
  turns.shift()();
  t.same([queue.hasRoom, drainedCount], [true, 1]);
});
