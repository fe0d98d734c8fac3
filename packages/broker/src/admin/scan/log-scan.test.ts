import { deflateSync } from 'node:zlib';
import { encodeMessage, parseTopicName } from '@daybook/proto';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { coordinatorOf } from '../../common/contract/transactions.ts';
import { filterValues } from '../../common/workers/value-filter.ts';
import { twoBrokers } from '../../front-ends/http/testing/two-brokers.ts';

const shop = 'persistent/acme/shop';
const lists = { properties: [], replicateTo: [], encryptionKeys: [], compactedBatchIndexes: [] };

/** A batch's payload. Each message is [text, key]. */
function batchOf(messages: [string, string?][]): Buffer {
  const parts = messages.flatMap(([text, key]) => {
    const metadata = Buffer.from([...(key === undefined ? [] : [0x12, key.length, ...Buffer.from(key)]), 0x18, text.length]);
    return [Buffer.from([0, 0, 0, metadata.length]), metadata, Buffer.from(text)];
  });
  return Buffer.concat(parts);
}

async function setUp(t, config = {}) {
  const two = await twoBrokers(t, config);
  const scan = async (body: object, topic = 'orders') => {
    const { status, json, text } = await two.call('POST', `${shop}/${topic}/scan`, body, 'admin');
    if (status !== 200) throw new Error(text);
    return { ...json, texts: json.messages.map(({ payload, decoded }) => decoded?.text ?? Buffer.from(payload ?? '', 'base64').toString()) };
  };
  let sequenceId = 0n;
  /** Stores entries exactly as given, each as [payload, metadata]. */
  const store = async (entries: [string | Buffer, object?][], name = 'orders') => {
    const topic = await two.owner.broker.topics.load(parseTopicName(`acme/shop/${name}`), { create: true });
    const counts: number[] = [];
    const session = { published: (_first, count) => counts.push(count), publishFailed() {}, ended() {} };
    const producer = await topic.addProducer(
      { caller: { role: undefined, address: '' }, producerName: undefined, initialSequenceId: undefined },
      session,
    );
    for (const [payload, more] of entries) {
      const metadata = { ...lists, producerName: 'p', sequenceId: sequenceId++, publishTimeMs: 1.7e12, ...more };
      producer.publish(encodeMessage({ metadata, payload: Buffer.from(payload) }), metadata);
    }
    await until(() => counts.reduce((sum, count) => sum + count, 0) === entries.length);
    producer.close();
  };
  /** Follows the cursors to the end. */
  const all = async (body: object, topic?: string) => {
    const texts: string[] = [];
    for (let page = await scan(body, topic); ; page = await scan({ ...body, cursor: page.cursor }, topic)) {
      texts.push(...page.texts);
      if (page.stoppedBy === 'end') return texts;
    }
  };
  return { ...two, scan, store, all };
}

const zlib = (plain: Buffer, more = {}): [Buffer, object] => [deflateSync(plain), { compression: 'ZLIB', uncompressedBytes: plain.length, ...more }];

t.test('batches, compression, interleaved chunks and several ledgers → each message once, in either direction and for every page size', async (t) => {
  const { store, all, call, scan } = await setUp(t);
  const [packed, facts] = zlib(Buffer.from('chunked'), { uuid: 'u', chunksCount: 2 });
  await store([
    ['a'],
    [packed.subarray(0, 5), { ...facts, chunkId: 0 }],
    [batchOf([['b', 'k'], ['c'], ['d', 'k']]), { messagesInBatch: 3, partitionKey: 'k' }],
  ]);
  await call('PUT', `${shop}/orders/unload`);
  await store([[packed.subarray(5), { ...facts, chunkId: 1 }], zlib(batchOf([['e'], ['f', 'k']]), { messagesInBatch: 2 }), zlib(Buffer.from('g'))]);
  const expected = ['a', 'b', 'c', 'd', 'chunked', 'e', 'f', 'g'];
  for (const count of [1, 2, 3, 100]) {
    t.same(await all({ count }), expected);
    t.same(await all({ count, direction: 'backward' }), expected.toReversed());
  }
  t.same(await all({ count: 1, filter: { key: 'k' } }), ['b', 'd', 'f']);
  const { messages } = await scan({ format: 'export', filter: { text: 'CHUNK' } });
  t.same(
    messages[0].lines.map((line) => JSON.parse(line).chunkId),
    [0, 1],
  );

  const { end } = await scan({ direction: 'backward', count: 1 });
  await store([['lone', { uuid: 'v', chunkId: 1, chunksCount: 2 }], ['not zlib', { compression: 'ZLIB', uncompressedBytes: 9 }], ['h']]);
  t.match((await scan({ cursor: end })).messages, [{ decoded: { error: /chunks are missing/ } }, { decoded: { error: /corrupt/ } }, { size: 1 }]);
  t.match(await scan({ cursor: end, filter: { text: 'h' } }), { texts: ['h'], unreadableCount: 2 });
});

t.test('messages of very different sizes → a backward scan misses none, and a page stays small', async (t) => {
  const { store, all, scan } = await setUp(t);
  await store(Array.from({ length: 60 }, (_, index) => [`${index} `.padEnd(index % 20 < 9 ? 400_000 : 5, 'é')]));
  t.same(
    (await all({ direction: 'backward' })).map((text) => Number.parseInt(text, 10)),
    [...Array(60).keys()].reverse(),
  );
  const page = await scan({});
  t.match(page, { stoppedBy: 'count', messages: [{ size: 799_998, isTruncated: true }] });
  t.equal(page.messages.length, 8);
});

t.test('a match beyond the scan limit, inside one batch → the limit is reported, and the cursor finds it', async (t) => {
  const { store, scan } = await setUp(t);
  await store([zlib(batchOf(Array.from({ length: 30_000 }, (_, index) => [index === 25_000 ? 'needle' : 'hay'])), { messagesInBatch: 30_000 })]);
  const first = await scan({ filter: { text: 'needle' } });
  t.match(first, { stoppedBy: 'scan-limit', scannedCount: 20_000, texts: { length: 0 } });
  t.match(await scan({ filter: { text: 'needle' }, cursor: first.cursor }), {
    stoppedBy: 'end',
    scannedCount: 10_000,
    messages: [{ position: /:0:25000$/ }],
  });
});

t.test('partitions → merged by time, in order within each, and filtered by property and time', async (t) => {
  const { store, all, call } = await setUp(t);
  await call('PUT', `${shop}/clicks/partitions`, 3);
  await call('PUT', `${shop}/clicks/subscription/keep`);
  const at = (second: number): [string, object] => [
    `${second}`,
    { publishTimeMs: 1000 * second, properties: [{ key: 'even', value: `${second % 2 === 0}` }] },
  ];
  await store([1, 4, 7, 6].map(at), 'clicks-partition-0');
  await store([2, 3, 5, 8].map(at), 'clicks-partition-2');
  for (const count of [1, 3, 100]) t.same((await all({ count }, 'clicks')).join(''), '12345768');
  t.same((await all({ count: 2, direction: 'backward' }, 'clicks')).join(''), '86754321');
  t.same((await all({ filter: { properties: { even: 'true' } } }, 'clicks')).join(''), '2468');
  t.same((await all({ filter: { properties: { odd: null } } }, 'clicks')).join(''), '');
  const filter = { sinceMs: 3000, untilMs: 6000 };
  t.same((await all({ filter, count: 1 }, 'clicks')).join(''), '3456');
  t.same((await all({ filter, direction: 'backward' }, 'clicks')).join(''), '6543');
});

t.test('Avro values in an offloaded ledger → decoded and filtered by a field', async (t) => {
  const config = { managedLedgerOffloadDriver: 'filesystem', fileSystemURI: t.testdir(), managedLedgerOffloadDeletionLagMs: 0 };
  const { call, all } = await setUp(t, config);
  const schema = JSON.stringify({
    type: 'record',
    name: 'Order',
    fields: [
      { name: 'id', type: 'long' },
      { name: 'city', type: ['null', 'string'] },
    ],
  });
  await call('POST', 'schemas/acme/shop/orders/schema', { type: 'AVRO', schema });
  const values = ['{"id":9007199254740993,"city":{"string":"Oslo"}}', '{"id":9007199254740992,"city":null}'];
  await call('POST', `/topics/${shop}/orders`, { messages: values.map((payload) => ({ payload })) });
  await call('PUT', `${shop}/orders/offload?keepBytes=0`, { ledgerId: Number.MAX_SAFE_INTEGER });
  await until(async () => (await call('GET', `${shop}/orders/internalStats`)).json.ledgers[0].bookkeeperDeleted);
  await call('PUT', `${shop}/orders/unload`);
  for (const field of [
    { path: 'city', value: 'Oslo' },
    { path: 'city.string', value: 'Oslo' },
    { path: 'id', value: '9007199254740993' },
  ])
    t.match(await all({ direction: 'backward', filter: { field } }), { length: 1, 0: /993.*Oslo/ });
});

t.test('a key or property in offloaded ledgers → only its messages are scanned, in either direction', async (t) => {
  const config = { managedLedgerOffloadDriver: 'filesystem', fileSystemURI: t.testdir(), managedLedgerOffloadDeletionLagMs: 0 };
  const { call, store, scan } = await setUp(t, config);
  const metadataOf = (index: number) => ({ partitionKey: `k${index % 1000}`, properties: [{ key: 'third', value: `${Math.floor(index / 1000)}` }] });
  await store(Array.from({ length: 3000 }, (_, index) => [`${index}`, metadataOf(index)]));
  await call('PUT', `${shop}/orders/offload?keepBytes=0`, { ledgerId: Number.MAX_SAFE_INTEGER });
  await until(async () => (await call('GET', `${shop}/orders/internalStats`)).json.ledgers[0].bookkeeperDeleted);
  await call('PUT', `${shop}/orders/unload`);
  t.match(await scan({ filter: { key: 'k7' } }), { texts: ['7', '1007', '2007'], scannedCount: 3, stoppedBy: 'end' });
  t.match(await scan({ filter: { key: 'k7' }, direction: 'backward' }), { texts: ['2007', '1007', '7'], scannedCount: 3, stoppedBy: 'end' });
  t.match(await scan({ filter: { key: 'k7', properties: { third: '1' } } }), { texts: ['1007'], scannedCount: 1 });
});

t.test('an open transaction → the messages before it are returned and it is named; aborted, its message stays hidden', async (t) => {
  const { store, scan, owner, open } = await setUp(t);
  const { transactions } = owner.broker;
  await store([['before']]);
  await transactions.coordinatorsCount();
  const id = await transactions.call(coordinatorOf('0:0'), 'begin', { role: 'admin' });
  const producer = await open(`producer/${shop}/orders`);
  producer.send({ payload: 'eA==', txnId: id });
  await producer.take(1);
  await store(Array.from({ length: 295 }, () => ['after']));
  const page = await scan({ direction: 'backward' });
  t.same(page.texts, ['before']);
  t.match(page.heldBy, [{ transaction: id, entriesCount: 296 }]);
  await transactions.call(coordinatorOf(id), 'end', { id, role: 'admin', outcome: 'aborted' });
  const later = await scan({ cursor: page.end, count: 1000 });
  t.same([later.texts, later.heldBy], [new Array(295).fill('after'), []]);
});

t.test('a wrong request or role → refused with the cause; a scan is no change for the audit log', async (t) => {
  const { call, changes, scan } = await setUp(t);
  await call('POST', `${shop}/orders/permissions/till`, ['produce']);
  const changesCount = changes.length;
  t.equal((await call('POST', `${shop}/orders/scan`, {}, 'till')).status, 401);
  t.equal((await call('POST', `${shop}/missing/scan`, {})).status, 404);
  for (const [body, text] of [
    [{ filter: { keys: 'a' } }, /no members but key/],
    [{ count: 1001 }, /from 1 to 1000/],
    [{ cursor: 'x' }, /cursor must/],
    [{ cursor: '1:1,1:1' }, /names 2 partitions/],
    [{ filter: { field: { path: '.' } } }, /path must name a field/],
    [{ filter: { sinceMs: 2, untilMs: 1 } }, /range is empty/],
  ])
    t.match(await call('POST', `${shop}/orders/scan`, body), { status: 400, text });
  t.match(await scan({}), { stoppedBy: 'end', scannedCount: 0 });
  t.equal(changes.length, changesCount);
});

t.test('a field filter → follows objects and arrays, and compares scalars', async (t) => {
  const json = '{"a":{"b":"x"},"n":1.50,"no":null,"lines":[{"id":1},{"id":2}],"tags":["p"]}';
  const verdict = (path: string, value?: string, text = json) =>
    filterValues({ schema: undefined, field: { path, value }, values: [[text.length, undefined]] }, Buffer.from(text))[0];
  for (const [path, value] of [
    ['a.b', 'x'],
    ['$.a.b'],
    ['n', '1.5'],
    ['no', 'null'],
    ['lines.id', '2'],
    ['lines[1].id', '2'],
    ['lines[*].id', '1'],
    ['tags', 'p'],
  ])
    t.type(verdict(path, value), 'object', path);
  for (const [path, value] of [['a', 'x'], ['a.b', 'X'], ['a.b.c'], ['n', ''], ['lines.0.id', '2'], ['constructor']])
    t.equal(verdict(path, value), 'no match', path);
  t.equal(verdict('a', undefined, 'plain text'), 'unreadable');
});

t.test('a field filter on an Avro decimal → compares numbers exactly, and a string stays text', async (t) => {
  const decimal = { type: 'fixed', name: 'Price', size: 2, logicalType: 'decimal', precision: 4, scale: 2 };
  const fields = [
    { name: 'price', type: decimal },
    { name: 'earlier', type: ['null', { type: 'array', items: 'Price' }] },
    { name: 'label', type: 'string' },
  ];
  const schema = { type: 'AVRO', data: JSON.stringify({ type: 'record', name: 'Line', fields }), properties: {} };
  const payload = Buffer.concat([Buffer.from('04e2020204e2000a', 'hex'), Buffer.from('12.50')]);
  const matches = (path: string, value: string): boolean =>
    filterValues({ schema, field: { path, value }, values: [[payload.length, undefined]] }, payload)[0] !== 'no match';
  for (const value of ['12.5', '12.50', '012.500', '1.25e1']) t.same([matches('price', value), matches('earlier', value)], [true, true], value);
  for (const value of ['125', '-12.5', '12.5000000000000000001', '']) t.notOk(matches('price', value), value);
  t.same([matches('label', '12.5'), matches('label', '12.50')], [false, true]);
});
