import { deflateSync } from 'node:zlib';
import { batchIn, decodeMessage, encodeMessage, joinBatch } from '@daybook/proto';
import t, { type Test } from 'tap';
import { frontEndUnderTest, rest } from '../shared/testing/front-end-under-test.ts';
import { RawClient } from './testing/raw-client.ts';

const topic = 'persistent://public/default/t';
const path = '/admin/v2/persistent/public/default/t';
const common = { producerName: 'p', sequenceId: 0n, publishTimeMs: 1, replicateTo: [], encryptionKeys: [], compactedBatchIndexes: [] };

/** A text that begins with `k` is also its message's idempotency key. */
const messageOf = (text: string) => ({
  metadata: { properties: text.startsWith('k') ? [{ key: 'daybook.idempotencyKey', value: text }] : [] },
  payload: Buffer.from(text),
});

function single(text: string, more: object = {}): Buffer {
  const { metadata, payload } = messageOf(text);
  return encodeMessage({ metadata: { ...common, ...metadata, ...more }, payload });
}

function batch(texts: string[], compression: 'NONE' | 'ZLIB'): Buffer {
  const plain = joinBatch(texts.map(messageOf));
  const metadata = { ...common, ...messageOf(texts[0]).metadata, messagesInBatch: texts.length, compression, uncompressedBytes: plain.length };
  return encodeMessage({ metadata, payload: compression === 'ZLIB' ? deflateSync(plain) : plain });
}

async function setUp(t: Test) {
  const { frontEnd, base } = await frontEndUnderTest(t, { binary: { port: 0 } });
  const connect = async () => {
    const client = new RawClient(frontEnd.binary.urls.brokerServiceUrl);
    t.teardown(() => client.socket.destroy());
    await client.connect();
    return client;
  };
  const send = async (entry: Buffer, to = topic) => {
    const client = await connect();
    await client.ask('PRODUCER', { requestId: 1n, producerId: 1n, topic: to });
    const { command } = await client.ask('SEND', { producerId: 1n, sequenceId: 0n }, entry);
    await client.ask('CLOSE_PRODUCER', { requestId: 2n, producerId: 1n });
    return command.messageId === undefined ? command.message : `${command.messageId.ledgerId}:${command.messageId.entryId}`;
  };
  return { base, connect, send };
}

t.test('a key as a property → a repeat in any partition, or over REST, has the id of the original', async (t) => {
  const { base, send } = await setUp(t);
  await rest(base, 'PUT', `${path}/partitions`, '2');
  const id = await send(single('k1'), `${topic}-partition-1`);
  for (const partition of [0, 1]) t.equal(await send(single('k1'), `${topic}-partition-${partition}`), id);
  const body = JSON.stringify({ messages: [{ payload: 'x', idempotencyKey: 'k1' }] });
  t.match((await rest(base, 'POST', '/topics/persistent/public/default/t', body)).json, {
    messagePublishResults: [{ messageId: `${id}:1`, duplicate: true }],
  });
  t.equal((await rest(base, 'GET', `${path}/unconsumed`)).json.count, 1);
});

for (const compression of ['NONE', 'ZLIB'] as const)
  t.test(`batches with keys, ${compression} → each key is stored once, without its property`, async (t) => {
    const { base, connect, send } = await setUp(t);
    const id = await send(batch(['plain', 'k1', 'k2', 'k1'], compression));
    await rest(base, 'PUT', `${path}/unload`);
    t.equal(await send(batch(['k1', 'k2'], compression)), id);
    await send(batch(['k2', 'k3', 'plain'], compression));
    await send(single('end'));
    const consumer = await connect();
    await consumer.ask('SUBSCRIBE', { requestId: 1n, consumerId: 1n, topic, subscription: 's', subType: 'Exclusive', initialPosition: 'Earliest' });
    const frames = [await consumer.ask('FLOW', { consumerId: 1n, messagePermits: 10 }), await consumer.next(), await consumer.next()];
    const texts = frames
      .map(({ payload }) => decodeMessage(payload))
      .map((message) => (batchIn(message) ?? [message]).map((one) => `${one.payload}`));
    t.same(texts, [['plain', 'k1', 'k2'], ['k3', 'plain'], ['end']]);
    for (const { payload } of frames) t.notMatch(payload.toString('latin1'), /idempotencyKey/);
  });

t.test('the first key of a topic follows many compressed batches → its repeat is not stored', async (t) => {
  const { base, connect } = await setUp(t);
  const client = await connect();
  await client.ask('PRODUCER', { requestId: 1n, producerId: 1n, topic });
  for (const text of [...new Array(150).fill('plain'), 'k1', 'k1'])
    await client.ask('SEND', { producerId: 1n, sequenceId: 0n }, batch([text], 'ZLIB'));
  t.equal((await rest(base, 'GET', `${path}/unconsumed`)).json.count, 151);
});

t.test('large compressed batches → a key holds up to 1 MiB and is refused above, where a batch without keys is stored', async (t) => {
  const { send } = await setUp(t);
  const large = 'x'.repeat(500_000);
  const tooLarge = 'x'.repeat(2_000_000);
  const id = await send(batch(['k1', large], 'ZLIB'));
  t.equal(await send(single('k1')), id);
  t.match(await send(batch(['k2', tooLarge], 'ZLIB')), /cannot be read in a batch of more than 1048576 bytes/);
  t.match(await send(batch(['plain', tooLarge], 'ZLIB')), /^\d+:\d+$/);
});

t.test('a key that can have no effect → refused with the cause', async (t) => {
  const { send } = await setUp(t);
  t.match(await send(single('k'.repeat(257))), /1 to 256 characters/);
  t.match(await send(single('k', { uuid: 'u', chunkId: 0, chunksCount: 2, totalChunkBytes: 2 })), /chunked message/);
  t.match(await send(single('x', { idempotencyDigest: 'chosen' })), /as the property daybook.idempotencyKey/);
  t.match(await send(single('k'), 'non-persistent://public/default/t'), /idempotency key/);
});
