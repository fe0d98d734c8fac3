import { deflateSync, inflateSync } from 'node:zlib';
import { batchIn, decodeMessage, encodeMessage, joinBatch } from '@daybook/proto';
import t, { type Test } from 'tap';
import { frontEndUnderTest, rest } from '../shared/testing/front-end-under-test.ts';
import { as, tokenOf, withTokens } from '../shared/testing/tokens.ts';
import { RawClient } from './testing/raw-client.ts';

const topic = 'persistent://public/default/t';
const permissions = [
  { topic, actions: ['produce', 'consume'], subscriptions: ['{role}'], filter: 'key = $role' },
  { topic: 'room-*', actions: ['produce', 'consume'], subscriptions: ['{role}'] },
];

async function setUp(t: Test) {
  const { frontEnd, base } = await frontEndUnderTest(t, { config: withTokens, binary: { port: 0 } });
  const connect = async (role: string) => {
    const client = new RawClient(frontEnd.binary.urls.brokerServiceUrl);
    t.teardown(() => client.socket.destroy());
    await client.connect({
      authMethodName: 'token',
      authData: Buffer.from(await tokenOf(role, role === 'root' ? {} : { daybook: { permissions } })),
    });
    return client;
  };
  const call = async (method: string, path: string, body?: string) => rest(base, method, `/admin/v2/${path}`, body, { headers: await as('root') });
  return { connect, call };
}

const ids = { requestId: 1n, producerId: 1n, consumerId: 1n };
const subscribe = { ...ids, topic, subType: 'Exclusive', initialPosition: 'Earliest' } as const;

/** As Pulsar's clients make it: with the first message's key and properties on the entry. */
function batchOf(keys: string[], more: object = {}): Buffer {
  const messages = keys.map((key) => ({
    metadata: { partitionKey: key, properties: [{ key: 'daybook.sender', value: `forged by ${key}` }] },
    payload: Buffer.from(`for ${key}`),
  }));
  const plain = joinBatch(messages);
  const lists = { replicateTo: [], encryptionKeys: [], compactedBatchIndexes: [] };
  const metadata = { ...lists, ...messages[0].metadata, producerName: 'billing', sequenceId: 0n, publishTimeMs: 1, messagesInBatch: keys.length };
  return encodeMessage({ metadata: { ...metadata, compression: 'ZLIB', uncompressedBytes: plain.length, ...more }, payload: deflateSync(plain) });
}

async function publish(client: RawClient, entry: Buffer) {
  await client.ask('PRODUCER', { ...ids, topic });
  return client.ask('SEND', { producerId: 1n, sequenceId: 0n }, entry);
}

t.test("a compressed batch with others' messages → no byte of them reaches the user", async (t) => {
  const { connect } = await setUp(t);
  const root = await connect('root');
  const alice = await connect('alice');
  await alice.ask('SUBSCRIBE', { ...subscribe, subscription: 'alice', subscriptionProperties: [{ key: 'daybook.filter', value: 'key EXISTS' }] });
  await publish(root, batchOf(['bob', 'bob']));
  await publish(root, batchOf(['bob', 'alice'], { encryptionKeys: [{ key: 'k', value: Buffer.from('bob'), metadata: [] }] }));
  await publish(root, batchOf(['bob', 'alice', 'bob']));
  const { command, payload } = await alice.ask('FLOW', { consumerId: 1n, messagePermits: 10 });
  const message = decodeMessage(payload);
  const plain = message.metadata.compression === 'ZLIB' ? inflateSync(message.payload) : message.payload;
  t.match(command, { messageId: { entryId: 2 } });
  t.notMatch(Buffer.concat([payload, plain]).toString('latin1'), /bob/);
  t.same(
    batchIn({ ...message, payload: plain }).map((one) => `${one.payload}`),
    ['for alice'],
  );
});

t.test("stampSender and a user's compressed batch → its name and producer, whatever it claims", async (t) => {
  const { connect, call } = await setUp(t);
  await call('POST', 'namespaces/public/default/stampSender', 'true');
  const root = await connect('root');
  const alice = await connect('alice');
  await root.ask('SUBSCRIBE', { ...subscribe, subscription: 's' });
  t.match(await publish(alice, batchOf(['a', 'b'])), { type: 'SEND_RECEIPT' });
  const message = decodeMessage((await root.ask('FLOW', { consumerId: 1n, messagePermits: 10 })).payload);
  t.match(message.metadata.producerName, /^user\/alice\//);
  t.same(
    [message, ...batchIn(message)].map(({ metadata }) => metadata.properties),
    Array(3).fill([{ key: 'daybook.sender', value: 'alice' }]),
  );
  const encrypted = batchOf(['a'], { encryptionKeys: [{ key: 'k', value: Buffer.from('k'), metadata: [] }] });
  t.match(await publish(alice, encrypted), { type: 'SEND_ERROR', command: { message: /cannot stamp/ } });
});

t.test('a claimed sender without stampSender → removed from small and large batches, in order', async (t) => {
  const { connect } = await setUp(t);
  const reader = await connect('root');
  const root = await connect('root');
  await reader.ask('SUBSCRIBE', { ...subscribe, subscription: 's' });
  await root.ask('PRODUCER', { ...ids, topic });
  const batches = [['large'.padEnd(100_000), 'b'], ['c']];
  const sent = batches.map((keys, at) => {
    const entry = batchOf(keys, { properties: [], partitionKey: 'k', sequenceId: BigInt(at) });
    return root.ask('SEND', { producerId: 1n, sequenceId: BigInt(at) }, entry);
  });
  t.match(await Promise.all(sent), [{ type: 'SEND_RECEIPT' }, { type: 'SEND_RECEIPT' }]);
  for (const keys of batches) {
    const message = decodeMessage((await reader.ask('FLOW', { consumerId: 1n, messagePermits: keys.length })).payload);
    t.same(
      batchIn(message).map(({ metadata, payload }) => [metadata.properties, `${payload}` === `for ${metadata.partitionKey}`]),
      keys.map(() => [[], true]),
    );
  }
  const corrupt = batchOf(['a'], { uncompressedBytes: 1 });
  t.match(await root.ask('SEND', { producerId: 1n, sequenceId: 2n }, corrupt), { type: 'SEND_ERROR', command: { message: /corrupt/ } });
});

t.test('a user over the binary protocol → readers, but no listing, statistics, transaction or foreign subscription', async (t) => {
  const { connect } = await setUp(t);
  const alice = await connect('alice');
  t.equal((await alice.ask('SUBSCRIBE', { ...subscribe, subscription: 'reader-1', durable: false })).type, 'SUCCESS');
  const other = { ...subscribe, consumerId: 2n };
  const requests = [
    ['SUBSCRIBE', { ...other, subscription: 'bob' }],
    ['SUBSCRIBE', { ...other, subscription: 'reader-2' }],
    ['SUBSCRIBE', { ...other, subscription: 'reader-2', durable: false, subType: 'Shared' }],
    ['GET_TOPICS_OF_NAMESPACE', { ...ids, namespace: 'public/default' }],
    ['CONSUMER_STATS', ids],
    ['NEW_TXN', ids],
    ['LOOKUP', { ...ids, topic: `${topic}2` }],
    ['PRODUCER', { ...ids, topic, initialSubscriptionName: 'bob' }],
    ['PRODUCER', { ...ids, producerId: 2n, topic, schema: { name: 't', type: 'STRING', schemaData: Buffer.alloc(0), properties: [] } }],
  ] as const;
  for (const [type, command] of requests) t.match((await alice.ask(type, command)).command, { error: 'AuthorizationError' }, type);
});

t.test("a topic of a client's dead-letter producer → a user's pattern allows neither consuming nor producing", async (t) => {
  const { connect, call } = await setUp(t);
  const root = await connect('root');
  const alice = await connect('alice');
  const [letters, room] = ['room-failed', 'room-1'].map((name) => `persistent://public/default/${name}`);
  await call('PUT', 'persistent/public/default/room-1');
  await root.ask('PRODUCER', { ...ids, topic: letters, producerName: 'room-1-worker-abc-DLQ' });
  t.match(JSON.stringify(await alice.ask('SUBSCRIBE', { ...subscribe, topic: letters, subscription: 'alice' }), texts), /AuthorizationError/);
  t.match(JSON.stringify(await alice.ask('PRODUCER', { ...ids, topic: letters }), texts), /AuthorizationError/);
  t.match(JSON.stringify(await alice.ask('PRODUCER', { ...ids, topic: room }), texts), /PRODUCER_SUCCESS/);
});

function texts(_key: string, value: unknown): unknown {
  return typeof value === 'bigint' ? String(value) : value;
}

t.test('a topic is revoked for a user → its consumer is closed and refused, and the connection serves other topics', async (t) => {
  const { connect, call } = await setUp(t);
  await call('PUT', 'persistent/public/default/room-1');
  const alice = await connect('alice');
  t.match(await alice.ask('SUBSCRIBE', { ...subscribe, subscription: 'alice' }), { type: 'SUCCESS' });
  await call('PUT', 'tenants/public/revokedUsers/alice/topics/default/t');
  t.match(await alice.next(), { type: 'CLOSE_CONSUMER' });
  t.match(await alice.ask('PRODUCER', { ...ids, topic }), { command: { error: 'AuthorizationError' } });
  t.match(await alice.ask('PRODUCER', { ...ids, producerId: 2n, topic: 'room-1' }), { type: 'PRODUCER_SUCCESS' });
});
