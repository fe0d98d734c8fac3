import { type Command, encodeMessage, type MessageMetadata, parseTopicName } from '@daybook/proto';
import { RealClock } from '@daybook/runtime/real';
import t, { type Test } from 'tap';
import { publishAll } from '../../common/rules/publish-all.ts';
import { frontEndUnderTest, rest, TestClient, type UnderTestOptions } from '../shared/testing/front-end-under-test.ts';
import { RawClient } from './testing/raw-client.ts';

t.setTimeout(120_000);
const topics = 'persistent/public/default';
const producer = { topic: 't', producerId: 1n, requestId: 1n };
const consumer = { topic: 't', subscription: 's', subType: 'Exclusive', consumerId: 1n, requestId: 2n, initialPosition: 'Earliest' } as const;

function entryOf(sequenceId: number, metadata: Partial<MessageMetadata> = {}, payload = 'x'): Buffer {
  const lists = { properties: [], replicateTo: [], encryptionKeys: [], compactedBatchIndexes: [] };
  return encodeMessage({
    metadata: { producerName: 'p', sequenceId: BigInt(sequenceId), publishTimeMs: 1, ...lists, ...metadata },
    payload: Buffer.from(payload),
  });
}

async function started(t: Test, options: UnderTestOptions = {}) {
  const under = await frontEndUnderTest(t, { binary: { port: 0 }, ...options });
  const open = async (command: Partial<Command<'CONNECT'>> = {}) => {
    const client = new RawClient(under.frontEnd.binary.urls.brokerServiceUrl as string);
    t.teardown(() => client.socket.destroy());
    await client.connect(command);
    return client;
  };
  return { ...under, open };
}

t.test('replication markers → confirmed in their turn, never delivered, and unknown to deduplication', async (t) => {
  const { open, errors } = await started(t, { config: { brokerDeduplicationEnabled: true } });
  for (const topic of ['t', 'non-persistent://public/default/t']) {
    const client = await open();
    const reader = await open();
    await reader.ask('SUBSCRIBE', { ...consumer, topic });
    reader.send('FLOW', { consumerId: 1n, messagePermits: 10 });
    await reader.ask('PING', {});
    await client.ask('PRODUCER', { ...producer, topic, producerName: 'pulsar.repl.east' });
    const entries = [entryOf(9, { markerType: 10 }), entryOf(0), entryOf(9, { markerType: 13 }), entryOf(1)];
    for (const [index, entry] of entries.entries()) client.send('SEND', { producerId: 1n, sequenceId: BigInt(index) }, entry);
    for (const [index, entryId] of [-1, 0, -1, 1].entries()) {
      t.has(await client.next(), { type: 'SEND_RECEIPT', command: { sequenceId: BigInt(index), ...(topic === 't' && { messageId: { entryId } }) } });
    }
    t.same([(await reader.next()).payload, (await reader.next()).payload], [entries[1], entries[3]]);
    t.equal((await reader.ask('PING', {})).type, 'PONG');
  }
  t.same(errors, []);
});

t.test('a producer that is closed before it joins its topic → fences no other producer', async (t) => {
  const { open } = await started(t);
  const holder = await open();
  const client = await open();
  await holder.ask('PRODUCER', { ...producer, producerName: 'p' });
  client.socket.cork();
  client.send('PRODUCER', { ...producer, producerAccessMode: 'ExclusiveWithFencing' });
  client.send('CLOSE_PRODUCER', { producerId: 1n, requestId: 2n });
  client.socket.uncork();
  t.same([(await client.next()).type, (await client.next()).type].sort(), ['ERROR', 'SUCCESS']);
  t.equal((await holder.ask('SEND', { producerId: 1n, sequenceId: 0n }, entryOf(0))).type, 'SEND_RECEIPT');
});

t.test('a send for a closed producer → dropped for 30 s, and then the connection is closed', async (t) => {
  const real = new RealClock();
  let aheadMs = 0;
  const { open, base } = await started(t, { clock: Object.assign(new RealClock(), { monoMs: () => real.monoMs() + aheadMs }) });
  const client = await open();
  await client.ask('PRODUCER', producer);
  await rest(base, 'PUT', `/admin/v2/${topics}/t/unload`);
  t.equal((await client.next()).type, 'CLOSE_PRODUCER');
  aheadMs = 25_000;
  client.send('SEND', { producerId: 1n, sequenceId: 0n }, entryOf(0));
  t.equal((await client.ask('PING', {})).type, 'PONG');
  aheadMs = 30_000;
  client.send('SEND', { producerId: 1n, sequenceId: 0n }, entryOf(0));
  await client.closed;
});

t.test("Go's producer sends a refused message → earlier ones are confirmed, later ones dropped, and its reconnect fails once", async (t) => {
  const { open, broker } = await started(t, { config: { maxMessageSize: 10 } });
  const client = await open({ clientVersion: 'Pulsar-Go-v0.20.0' });
  await client.ask('PRODUCER', producer);
  for (const [index, payload] of ['x', 'x'.repeat(11), 'x'].entries())
    client.send('SEND', { producerId: 1n, sequenceId: BigInt(index) }, entryOf(index, {}, payload));
  t.same([(await client.next()).type, (await client.next()).type], ['SEND_RECEIPT', 'CLOSE_PRODUCER']);
  t.match((await client.ask('PRODUCER', producer)).command, { error: 'ProducerBlockedQuotaExceededException', message: /limit of 10 bytes/ });
  t.equal((await client.ask('PRODUCER', producer)).type, 'PRODUCER_SUCCESS');
  t.equal((await broker.topics.load(parseTopicName('t'), { create: false })).stats().msgInCounter, 1);
});

t.test('metadata → a producer may have much, within a budget per connection; a consumer as much as in Pulsar', async (t) => {
  const client = await (await started(t)).open();
  const metadata = [{ key: 'k', value: 'v'.repeat(2_000_000) }];
  const create = (id: number) => client.ask('PRODUCER', { ...producer, producerId: BigInt(id), metadata });
  for (let id = 0; id < 33; id++) t.equal((await create(id)).type, 'PRODUCER_SUCCESS');
  t.match((await create(33)).command, { error: 'NotAllowedError', message: /at most 67108864 bytes/ });
  await client.ask('CLOSE_PRODUCER', { producerId: 0n, requestId: 1n });
  t.equal((await create(33)).type, 'PRODUCER_SUCCESS');
  t.match((await client.ask('SUBSCRIBE', { ...consumer, metadata: [{ key: 'k', value: 'v'.repeat(1024) }] })).command, { message: /at most 1024/ });
});

t.test('an initial subscription → obeys autoSubscriptionCreation; a producer id → stands for one topic', async (t) => {
  const { open, base } = await started(t, { config: { allowAutoSubscriptionCreation: false } });
  const client = await open();
  const command = { ...producer, initialSubscriptionName: 's' };
  t.match((await client.ask('PRODUCER', command)).command, { error: 'NotAllowedError', message: /autoSubscriptionCreation/ });
  await rest(base, 'PUT', `/admin/v2/${topics}/t/subscription/s`);
  t.equal((await client.ask('PRODUCER', command)).type, 'PRODUCER_SUCCESS');
  t.match((await client.ask('PRODUCER', { ...command, topic: 'other' })).command, { message: /in use for another topic/ });
});

t.test('metadata that is costly to decode or keep → refused, and the producer goes on', async (t) => {
  const client = await (await started(t)).open();
  await client.ask('PRODUCER', producer);
  const pairs = new Array(200_000).fill({ key: '', value: '' });
  for (const metadata of [
    { properties: pairs },
    { replicateTo: new Array(200_000).fill('') },
    { compactedBatchIndexes: new Array(200_000).fill(1) },
    { encryptionKeys: [{ key: 'k', value: Buffer.alloc(1), metadata: pairs }] },
    { producerName: 'p'.repeat(70_000) },
  ]) {
    const { command } = await client.ask('SEND', { producerId: 1n, sequenceId: 0n }, entryOf(0, metadata));
    t.match(command, { error: 'NotAllowedError', message: /cannot be published/ }, Object.keys(metadata)[0]);
  }
  t.equal((await client.ask('SEND', { producerId: 1n, sequenceId: 0n }, entryOf(0))).type, 'SEND_RECEIPT');
});

t.test('properties that fill the message size → reach binary and WebSocket consumers and the backlog page', async (t) => {
  const { open, base } = await started(t);
  const client = await open();
  const value = 'é'.repeat(2_600_000);
  const entry = entryOf(0, { properties: [{ key: 'large', value }] });
  await client.ask('SUBSCRIBE', consumer);
  await client.ask('PRODUCER', producer);
  t.equal((await client.ask('SEND', { producerId: 1n, sequenceId: 0n }, entry)).type, 'SEND_RECEIPT');
  t.ok((await client.ask('FLOW', { consumerId: 1n, messagePermits: 1 })).payload.equals(entry));
  const reader = await TestClient.open(base, `reader/${topics}/t?messageId=earliest`);
  t.teardown(() => reader.socket.terminate());
  t.ok(((await reader.take(1))[0].properties as { large: string }).large === value);
  t.ok((await rest(base, 'GET', `/admin/v2/${topics}/t/subscription/s/peek`)).json.messages[0].properties.large === value);
});

t.test('frames of many sizes from several connections, which share their input memory → every byte is delivered', async (t) => {
  const { open, errors } = await started(t);
  const sizes = [10, 40_000, 65_500, 3, 130_000, 131_000, 700, 1_100_000, 33_000, 130_500];
  const run = async (topic: string, id: number) => {
    const client = await open();
    const reader = await open();
    const schema = {
      name: '',
      type: 'AVRO',
      schemaData: Buffer.from(JSON.stringify({ type: 'record', name: `R${id}`, doc: `${id}`.repeat(40_000), fields: [] })),
    };
    const { command } = await client.ask('PRODUCER', { ...producer, topic, schema } as Command<'PRODUCER'>);
    const { schemaVersion } = command as Command<'PRODUCER_SUCCESS'>;
    await reader.ask('SUBSCRIBE', { ...consumer, topic });
    reader.send('FLOW', { consumerId: 1n, messagePermits: 100 });
    await reader.ask('PING', {});
    const entries = sizes.map((size, index) => entryOf(index, { schemaVersion }, `${id}.${index},`.repeat(Math.ceil(size / 4))));
    for (const [index, entry] of entries.entries()) client.send('SEND', { producerId: 1n, sequenceId: BigInt(index) }, entry);
    for (const entry of entries) t.ok((await reader.next()).payload.equals(entry));
    for (const _ of entries) t.equal((await client.next()).type, 'SEND_RECEIPT');
    const stored = (await client.ask('GET_SCHEMA', { requestId: 9n, topic })).command as Command<'GET_SCHEMA_RESPONSE'>;
    t.ok(schema.schemaData.equals(stored.schema?.schemaData ?? Buffer.alloc(0)));
  };
  await Promise.all(['a', 'b', 'c'].map(run));
  t.same(errors, []);
});

t.test('entries with a verified, an absent and an unverified wrong checksum → all pass the digest check of a read from the bookies', async (t) => {
  const { open, base, broker, errors } = await started(t);
  const client = await open();
  await rest(base, 'PUT', `/admin/v2/${topics}/t/subscription/s`);
  await client.ask('PRODUCER', producer);
  const sent = [1, 100, 1024, 4096, 300_000].map((bytes, index) => entryOf(index, {}, 'x'.repeat(bytes)));
  sent.push(entryOf(5, {}, 'x'.repeat(1024)).subarray(6));
  for (const [index, entry] of sent.entries())
    t.equal((await client.ask('SEND', { producerId: 1n, sequenceId: BigInt(index) }, entry)).type, 'SEND_RECEIPT');
  const unverified = entryOf(6, {}, 'x'.repeat(1024)).fill(0, 2, 6);
  const topic = await broker.topics.load(parseTopicName('t'), { create: false });
  await publishAll(topic, {
    options: { producerName: 'q', caller: { role: undefined, address: '' } },
    messages: () => [unverified],
    encode: (entry) => ({ entry }),
  });
  // Unloading empties the tail cache.
  await rest(base, 'PUT', `/admin/v2/${topics}/t/unload`);
  const reader = await open();
  await reader.ask('SUBSCRIBE', consumer);
  reader.send('FLOW', { consumerId: 1n, messagePermits: 10 });
  for (const entry of [...sent, unverified]) t.ok((await reader.next()).payload.equals(entry), `${entry.length} bytes`);
  t.same(errors, []);
});
