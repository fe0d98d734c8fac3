import { setTimeout as sleep } from 'node:timers/promises';
import { deflateSync } from 'node:zlib';
import { batchIn, decodeMessage, encodeMessage, joinBatch } from '@daybook/proto';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { frontEndUnderTest, rest, TestClient } from '../shared/testing/front-end-under-test.ts';
import { RawClient } from './testing/raw-client.ts';

const path = '/admin/v2/persistent/public/default/t';
const consumer = { topic: 't', subscription: 's', subType: 'Shared', consumerId: 1n, requestId: 1n, initialPosition: 'Earliest' } as const;
const metadata = { producerName: 'p', sequenceId: 0n, publishTimeMs: 1, properties: [], encryptionKeys: [], replicateTo: [] };
const batchOf = (size) =>
  encodeMessage({
    metadata: { ...metadata, messagesInBatch: size },
    payload: joinBatch(Array.from({ length: size }, () => ({ metadata: { properties: [] }, payload: Buffer.of(1) }))),
  });

/** As clients write it: a bit for each unacknowledged message, without trailing words that are 0. */
function ackSetOf(size, isLeft) {
  const words = new BigInt64Array(Math.ceil(size / 64));
  for (let index = 0; index < size; index++) if (isLeft(index)) words[index >> 6] |= 1n << BigInt(index % 64);
  return [...words].slice(0, words.findLastIndex((word) => word !== 0n) + 1);
}

/** The subscription's next change then waits for the bookies. */
async function needBookies(base, topicPath) {
  for (const change of '12345') await rest(base, 'PUT', `${topicPath}/subscription/s/properties`, JSON.stringify({ change }));
}

async function started(t, ...entries) {
  const under = await frontEndUnderTest(t, { binary: { port: 0 } });
  const open = async () => {
    const client = new RawClient(under.frontEnd.binary.urls.brokerServiceUrl);
    t.teardown(() => client.socket.destroy());
    await client.connect();
    return client;
  };
  const sender = await open();
  await sender.ask('PRODUCER', { topic: 't', producerId: 1n, requestId: 1n });
  await rest(under.base, 'PUT', `${path}/subscription/s`);
  await needBookies(under.base, path);
  const ids = [];
  for (const entry of entries) ids.push((await sender.ask('SEND', { producerId: 1n, sequenceId: 0n }, entry)).command.messageId);
  const subscribe = async (more = {}) => {
    const client = await open();
    t.equal((await client.ask('SUBSCRIBE', { ...consumer, ...more })).type, 'SUCCESS');
    return client;
  };
  const get = async (suffix) => (await rest(under.base, 'GET', path + suffix)).json;
  return { ...under, ids, open, subscribe, get };
}
const flow = (client) => client.ask('FLOW', { consumerId: 1n, messagePermits: 1000 });
const ack = (client, id, more = {}) => client.ask('ACK', { consumerId: 1n, ackType: 'Individual', messageId: [id], requestId: 2n, ...more });

t.test('an ack set without its trailing words or a batch size → acknowledges the rest of the batch, delivered or not', async (t) => {
  for (const isDelivered of [true, false]) {
    const { ids, subscribe, get } = await started(t, batchOf(200), batchOf(200));
    const first = await subscribe({ subType: 'Exclusive' });
    if (isDelivered) await flow(first).then(() => first.next());
    await ack(first, { ...ids[0], ackSet: ackSetOf(200, (index) => index >= 190) }, { ackType: 'Cumulative' });
    await ack(first, { ...ids[1], ackSet: ackSetOf(200, (index) => index !== 100) });
    await ack(first, { ...ids[1], ackSet: ackSetOf(200, (index) => index === 3 || index === 100) });
    t.match((await get('/stats')).subscriptions.s, { msgBacklog: 2, backlogMessages: 11 });
    await first.ask('CLOSE_CONSUMER', { consumerId: 1n, requestId: 3n });
    const second = await subscribe();
    t.same([(await flow(second)).command.ackSet, (await second.next()).command.ackSet], [ackSetOf(200, (index) => index >= 190), [8n, 0n, 0n, 0n]]);
  }
});

t.test('a cumulative acknowledgement of the entry -1 → passes all earlier ledgers', async (t) => {
  const { base, open, subscribe, get } = await started(t, batchOf(1));
  await rest(base, 'PUT', `${path}/unload`);
  const sender = await open();
  await sender.ask('PRODUCER', { topic: 't', producerId: 1n, requestId: 1n });
  const { messageId } = (await sender.ask('SEND', { producerId: 1n, sequenceId: 0n }, batchOf(3))).command;
  await ack(await subscribe({ subType: 'Exclusive' }), { ...messageId, entryId: -1 }, { ackType: 'Cumulative' });
  t.match((await get('/stats')).subscriptions.s, { msgBacklog: 1, backlogMessages: 3 });
});

t.test('a receipt for an acknowledgement → comes only once the cursor is stored', async (t) => {
  const { ids, subscribe, cluster } = await started(t, batchOf(1));
  const client = await subscribe();
  cluster.stall();
  const receipt = ack(client, ids[0]);
  t.equal(await Promise.race([receipt, sleep(200, 'none')]), 'none');
  cluster.resume();
  t.same((await receipt).command.error, undefined);
  t.equal((await ack(client, ids[0], { ackType: 'Cumulative' })).command.error, 'NotAllowedError', 'none for one without effect');
});

t.test('hash ranges → act on readers and Exclusive consumers of both protocols, and are refused on Failover', async (t) => {
  const keyed = (partitionKey) => encodeMessage({ metadata: { ...metadata, partitionKey }, payload: Buffer.of(1) });
  const { ids, base, subscribe, open } = await started(t, keyed('a'), keyed('b'), keyed('c'));
  const keySharedMeta = { keySharedMode: 'STICKY', hashRanges: [{ start: 32_768, end: 65_535 }] };
  for (const durable of [true, false]) {
    const client = await subscribe({ subscription: `durable-${durable}`, subType: 'Exclusive', durable, keySharedMeta });
    t.equal((await flow(client)).command.messageId.entryId, ids[2].entryId);
  }
  for (const target of ['reader/persistent/public/default/t?messageId=earliest&', 'consumer/persistent/public/default/t/s?'])
    t.equal((await (await TestClient.open(base, `${target}keyRanges=32768-65535`)).take(1))[0].key, 'c');
  t.equal((await (await open()).ask('SUBSCRIBE', { ...consumer, subType: 'Failover', keySharedMeta })).command.error, 'NotAllowedError');
});

t.test('a seek whose cursor is slow to store → closes the consumer only together with its response', async (t) => {
  const { subscribe, cluster } = await started(t, batchOf(1));
  const client = await subscribe();
  cluster.stall();
  const first = client.ask('SEEK', { consumerId: 1n, requestId: 2n, messageId: { ledgerId: -1, entryId: -1 } });
  t.equal(await Promise.race([first, sleep(200, 'none')]), 'none');
  cluster.resume();
  t.same([(await first).type, (await client.next()).type], ['CLOSE_CONSUMER', 'SUCCESS']);
});

t.test('a consumer that still seeks on one topic → resubscribes to its others afterwards, and delays no other consumer', async (t) => {
  const { subscribe, cluster, base } = await started(t, batchOf(1));
  const messageId = { ledgerId: -1, entryId: -1 };
  const client = await subscribe({ consumerName: 'a' });
  await client.ask('SUBSCRIBE', { ...consumer, topic: 'slow', consumerName: 'a', consumerId: 2n });
  await client.ask('SEEK', { consumerId: 1n, requestId: 2n, messageId });
  await client.next();
  await needBookies(base, path.replace(/t$/, 'slow'));
  cluster.stall();
  client.send('SEEK', { consumerId: 2n, requestId: 3n, messageId });
  client.send('SUBSCRIBE', { ...consumer, consumerName: 'a', requestId: 4n });
  client.send('FLOW', { consumerId: 1n, messagePermits: 1 });
  const other = await client.ask('SUBSCRIBE', { ...consumer, consumerName: 'b', consumerId: 3n, requestId: 5n });
  cluster.resume();
  t.equal(other.command.requestId, 5n);
  t.equal((await client.next()).type, 'CLOSE_CONSUMER');
  for (const requestId of [3n, 4n]) t.has(await client.next(), { type: 'SUCCESS', command: { requestId } });
  t.equal((await client.next()).type, 'MESSAGE');
});

t.test('a subscription that is given up and repeated while it waits → does not compete with its own retry', async (t) => {
  const { subscribe, cluster } = await started(t, batchOf(1));
  const client = await subscribe();
  const exclusive = { ...consumer, topic: 'other', subType: 'Exclusive', consumerId: 2n };
  cluster.stall();
  client.send('SEEK', { consumerId: 1n, requestId: 2n, messageId: { ledgerId: -1, entryId: -1 } });
  client.send('SUBSCRIBE', { ...exclusive, requestId: 3n });
  await client.ask('CLOSE_CONSUMER', { consumerId: 2n, requestId: 4n });
  client.send('SUBSCRIBE', { ...exclusive, requestId: 5n });
  await client.ask('PING', {});
  cluster.resume();
  const responses = {};
  for (let count = 0; count < 4; count++) {
    const { type, command } = await client.next();
    responses[command.requestId] = command.error ?? type;
  }
  t.has(responses, { 2: 'SUCCESS', 3: 'ServiceNotReady', 5: 'SUCCESS' });
});

t.test('a seek that is refused → does not hold up the next subscription of its consumer', async (t) => {
  const client = await (await started(t)).subscribe();
  t.equal((await client.ask('SEEK', { consumerId: 1n, requestId: 2n })).type, 'ERROR');
  t.equal((await client.ask('SUBSCRIBE', { ...consumer, consumerId: 2n })).type, 'SUCCESS');
});

t.test('a seek on a non-durable subscription → moves all consumers, and reconnects those that have prefetched', async (t) => {
  for (const hasPrefetched of [true, false]) {
    const { ids, subscribe } = await started(t, batchOf(1), batchOf(1));
    const transient = { subscription: 'live', durable: false, startMessageId: ids[1] };
    const seeker = await subscribe(transient);
    const other = await subscribe(transient);
    if (hasPrefetched) await flow(other);
    t.equal((await seeker.ask('SEEK', { consumerId: 1n, requestId: 2n, messageId: { ledgerId: -1, entryId: -1 } })).type, 'CLOSE_CONSUMER');
    if (hasPrefetched) {
      t.equal((await other.next()).type, 'CLOSE_CONSUMER');
      await other.ask('SUBSCRIBE', { ...consumer, ...transient });
    }
    t.equal((await flow(other)).command.messageId.entryId, ids[0].entryId);
  }
});

t.test('a message that cannot be delivered or read → is in explain and the metrics, and holds up no other', async (t) => {
  const corrupt = encodeMessage({ metadata: { ...metadata, compression: 'ZLIB', uncompressedBytes: 9 }, payload: Buffer.of(1) });
  const lastChunk = encodeMessage({ metadata: { ...metadata, uuid: 'u', chunkId: 1, chunksCount: 2 }, payload: Buffer.of(1) });
  const { ids, base, broker, subscribe, get } = await started(t, corrupt, lastChunk, batchOf(1));
  const socket = await TestClient.open(base, 'consumer/persistent/public/default/t/s?subscriptionType=Shared&receiverQueueSize=1');
  t.equal((await socket.take(1))[0].payload, 'AQ==');
  const position = `${ids[0].ledgerId}:0`;
  t.match((await get('/subscription/s/explain')).reasons.at(-1), { code: 'undeliverable', count: 2, position, wayOut: /skip/ });
  const client = await subscribe({ replicateSubscriptionState: true });
  await ack(client, ids[0], { validationError: 'DecompressionError' });
  t.match((await get('/subscription/s/explain')).reasons.slice(-2), [
    { code: 'undeliverable', count: 1, detail: /chunks/ },
    { code: 'skipped-messages', position, detail: /DecompressionError/ },
  ]);
  t.equal(broker.topics.loaded()[0].subscriptions.get('s').undeliverableCount, 3, 'the value of the metric');
  t.equal((await get('/stats')).subscriptions.s.replicated, true);
});

t.test('incomplete chunked messages → are charged, and beyond the limit their WebSocket consumers reconnect without loss', async (t) => {
  const chunkOf = (chunkId) =>
    encodeMessage({ metadata: { ...metadata, uuid: 'u', chunkId, chunksCount: 3 }, payload: Buffer.alloc(40_000, chunkId) });
  const { base, broker, open } = await started(t, chunkOf(0), chunkOf(1));
  const budget = broker.memory.reassembling;
  const connect = async () => {
    const client = await TestClient.open(base, 'consumer/persistent/public/default/t/s');
    await until(() => budget.taken > 80_000);
    return client;
  };
  (await connect()).socket.close();
  await until(() => budget.taken === 0);
  const evicted = await connect();
  const others = budget.account('public');
  others.take(2 * budget.bytesMax);
  await until(() => evicted.closed !== undefined);
  t.match(evicted.closed, { code: 1012, reason: /incomplete chunked messages/ });
  others.close();
  t.equal(budget.taken, 0);
  const again = await connect();
  const sender = await open();
  await sender.ask('PRODUCER', { topic: 't', producerId: 1n, requestId: 1n });
  await sender.ask('SEND', { producerId: 1n, sequenceId: 0n }, chunkOf(2));
  const [{ payload, redeliveryCount }] = await again.take(1);
  t.ok(Buffer.from(payload, 'base64').equals(Buffer.concat([0, 1, 2].map((byte) => Buffer.alloc(40_000, byte)))));
  t.equal(redeliveryCount, 0);
  t.equal(budget.taken, 0);
});

t.test('one oversized ack set → is refused, and later commands on the connection work', async (t) => {
  const { ids, subscribe } = await started(t, batchOf(2));
  const client = await subscribe();
  t.match((await ack(client, { ...ids[0], ackSet: Array(62_501).fill(1n) })).command, { error: 'NotAllowedError', message: /at most 4000000/ });
  t.equal((await flow(client)).command.ackSet, undefined);
});

t.test('a filter rejects part of a batch → the client gets only the rest, and its indexes are translated', async (t) => {
  const messages = [...'xaxbc'].map((text) => ({ metadata: { properties: [], partitionKey: text }, payload: Buffer.from(text) }));
  const { ids, subscribe, get } = await started(t, encodeMessage({ metadata: { ...metadata, messagesInBatch: 5 }, payload: joinBatch(messages) }));
  const filtered = { subscriptionProperties: [{ key: 'daybook.filter', value: "key != 'x'" }], subscription: 'filtered' };
  const backlog = async () => (await get('/stats')).subscriptions.filtered.backlogMessages;
  const first = await subscribe(filtered);
  const delivered = await flow(first);
  t.same([batchIn(decodeMessage(delivered.payload)).map(({ payload }) => String(payload)), delivered.command.ackSet], [[...'abc'], undefined]);
  await ack(first, { ...ids[0], ackSet: ackSetOf(3, (index) => index !== 1) });
  await first.ask('CLOSE_CONSUMER', { consumerId: 1n, requestId: 3n });
  const second = await subscribe(filtered);
  await ack(second, { ...ids[0], ackSet: ackSetOf(3, (index) => index === 0) });
  t.equal(await backlog(), 2, 'indexes from another connection are dropped');
  t.same((await flow(second)).command.ackSet, [0b101n]);
  await ack(second, ids[0]);
  t.equal(await backlog(), 0);
});

/** A batch of `abcde`, of which `b` is cancelled. `receive` connects a client, and resolves with what that gets. */
async function withCancelled(t) {
  const messages = [...'abcde'].map((text) => ({ metadata: { properties: [] }, payload: Buffer.from(text) }));
  const payload = joinBatch(messages);
  const compressed = { ...metadata, messagesInBatch: 5, compression: 'ZLIB', uncompressedBytes: payload.length };
  const under = await started(t, encodeMessage({ metadata: compressed, payload: deflateSync(payload) }), batchOf(1));
  const [id] = under.ids;
  const cancel = (index) => rest(under.base, 'POST', `${path}/subscription/s/jobs/${id.ledgerId}:${id.entryId}:${index}/cancel`);
  await cancel(1);
  const receive = async (more = {}) => {
    const client = await under.subscribe(more);
    const { command, payload } = await flow(client);
    t.equal((await client.next()).command.messageId.entryId, 1, 'the next entry has waited');
    const texts = command.ackSet ?? batchIn(decodeMessage(payload)).map(({ payload }) => String(payload));
    return { client, got: texts.join(''), close: () => client.ask('CLOSE_CONSUMER', { consumerId: 1n, requestId: 3n }) };
  };
  return { ...under, id, cancel, receive, backlog: async () => (await under.get('/stats')).subscriptions.s.backlogMessages - 1 };
}

t.test('a partly acknowledged batch → a client without index acknowledgements gets only the rest, and completes it', async (t) => {
  const { id, cancel, receive, backlog } = await withCancelled(t);
  const first = await receive();
  t.equal(first.got, 'acde');
  await cancel(3);
  await first.close();
  const second = await receive();
  t.equal(second.got, 'ace');
  await ack(second.client, id);
  t.equal(await backlog(), 0);
});

t.test('a thinned batch → indexes count only while they cannot be those of an earlier delivery', async (t) => {
  const { id, receive, backlog, base } = await withCancelled(t);
  const first = await receive();
  await ack(first.client, { ...id, ackSet: ackSetOf(5, (index) => index !== 2) });
  t.equal(await backlog(), 4, 'an ack set of the whole batch is dropped');
  await ack(first.client, { ...id, ackSet: ackSetOf(4, (index) => index !== 1) });
  await first.close();
  await rest(base, 'PUT', `${path}/unload`);
  const second = await receive();
  t.equal(second.got, 'ade');
  await ack(second.client, { ...id, ackSet: ackSetOf(4, (index) => index === 2) });
  t.equal(await backlog(), 3, 'an ack set of the first delivery is dropped');
});

t.test('a seek into a batch → it keeps its indexes, by which the client drops the earlier messages', async (t) => {
  const { id, subscribe, receive } = await withCancelled(t);
  await (await subscribe()).ask('SEEK', { consumerId: 1n, requestId: 4n, messageId: { ...id, ackSet: ackSetOf(5, (index) => index >= 3) } });
  t.equal((await receive()).got, String(0b11000));
});
