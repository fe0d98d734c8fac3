// Level: integration

import { decodeMessage, encodeMessage, joinBatch } from '@daybook/proto';
import t from 'tap';
import { unpack } from '../../common/payloads/unpack.ts';
import { TopicWorld } from '../subscriptions/testing/topic-world.ts';

const readableBatch = (message) => unpack({}, message).batch;
const day = 24 * 60 * 60 * 1000;
const compacted = { type: 'Exclusive', isCompacted: true, flow: { kind: 'credit' } } as const;
const metadata = { producerName: 'p', sequenceId: 0n, publishTimeMs: 1, properties: [], encryptionKeys: [], replicateTo: [] };

/** `a=1` is a message, `a=` a tombstone, and a list a batch. */
function entryOf(given, more = {}) {
  const split = (text) => ({ metadata: { properties: [], partitionKey: text.split('=')[0] }, payload: Buffer.from(text.split('=')[1]) });
  if (Array.isArray(given))
    return encodeMessage({ metadata: { ...metadata, messagesInBatch: given.length, ...more }, payload: joinBatch(given.map(split)) });
  return encodeMessage({ metadata: { ...metadata, ...split(given).metadata, ...more }, payload: split(given).payload });
}

const put = (world, ...entries) => world.publishEntries(...entries.map((one) => (Buffer.isBuffer(one) ? one : entryOf(one))));

async function compact(world) {
  world.topic.compact();
  while (world.topic.compaction.status.status === 'RUNNING') await world.advance(1);
  if (world.topic.compaction.status.status !== 'SUCCESS') throw new Error(world.topic.compaction.status.lastError);
}

async function trim(world) {
  await world.complete(world.log.roll());
  await world.complete(world.log.trim());
}

/** Takes what the session has received, after permitting `count` more. */
async function receive(world, session, count = 100) {
  session.consumer.permit(count);
  await world.advance(20);
  return session.deliveries.splice(0).flatMap(({ entry: { position }, message, acknowledgedIndexes }) => {
    const batch = readableBatch(message);
    if (batch === undefined) return { id: position, text: `${message.metadata.partitionKey}=${message.payload}` };
    return batch.flatMap(({ metadata, payload }, index) =>
      acknowledgedIndexes.includes(index)
        ? []
        : { id: { ...position, batchIndexes: [index], batchSize: batch.length }, text: `${metadata.partitionKey}=${payload}` },
    );
  });
}

const texts = async (world, session, count?) => (await receive(world, session, count)).map(({ text }) => text);
let readersCount = 0;
const reader = (world, options = {}) => world.consumer({ ...compacted, isDurable: false, subscription: `r${readersCount++}`, ...options });

/** A topic whose first five keys exist only in its view. */
async function withTrimmedKeys() {
  const world = await TopicWorld.open();
  await put(world, 'a=0', 'a=1', ['b=0', 'b=1', 'c=1'], 'gone=1', 'd=1', 'gone=', 'e=1');
  await compact(world);
  await trim(world);
  await put(world, 'f=1');
  return world;
}
const all = ['a=1', 'b=1', 'c=1', 'd=1', 'e=1', 'f=1'];

t.test('acknowledgements in the trimmed part of a view → survive a reconnect, a crash and an unload, in any order', async (t) => {
  const world = await withTrimmedKeys();
  const first = await world.consumer(compacted);
  const got = await receive(world, first);
  t.same(
    got.map(({ text }) => text),
    all,
  );
  first.consumer.acknowledge([got[1].id, got[3].id, got[5].id]);
  t.equal(world.topic.stats().subscriptions.s.msgBacklog, 0);
  await world.complete(first.consumer.persistAcknowledgements());
  first.consumer.close();
  t.same(await texts(world, await world.consumer(compacted)), ['a=1', 'c=1', 'e=1']);
  await world.crash();
  const third = await world.consumer(compacted);
  third.consumer.acknowledge([got[4].id, { ledgerId: got[4].id.ledgerId, entryId: 2 ** 40 }]);
  await world.complete(third.consumer.persistAcknowledgements());
  t.same(await texts(world, third), ['a=1', 'c=1'], 'also for a message that an earlier owner delivered');
  t.equal(world.log.cursors.get('s').stats().individuallyDeletedRanges.length, 3, 'the invented id is not stored');
  third.consumer.acknowledge([got[0].id]);
  await world.complete(world.topic.unload());
  await world.load();
  const last = await world.consumer(compacted);
  t.same(await texts(world, last), ['c=1']);
  last.consumer.acknowledge([got[2].id]);
  t.same(last.consumer.markDelete, got[5].id);
});

t.test('seek, reset and a new subscription → reach the trimmed part of the view; other consumers start at the log', async (t) => {
  const world = await withTrimmedKeys();
  const session = await world.consumer(compacted);
  const got = await receive(world, session);
  session.consumer.acknowledge([got[5].id], { isCumulative: true });
  for (const [to, expected] of [
    ['earliest', all],
    [{ position: got[3].id, isInclusive: true }, all.slice(3)],
    [{ position: got[1].id, isInclusive: false }, all.slice(2)],
    [{ publishTimeMs: 1 }, all],
    ['latest', []],
  ]) {
    await world.complete(session.consumer.seek(to));
    t.same(await texts(world, session), expected);
  }
  for (const name of ['one', 'other']) await world.complete(world.topic.createSubscription(name, 'earliest'));
  await world.crash();
  t.same(await texts(world, await world.consumer({ ...compacted, subscription: 'one' })), all);
  const plain = await world.consumer({ subscription: 'other' });
  plain.ack('1');
  t.same([plain.texts, plain.consumer.markDelete], [['1'], got[5].id]);
});

t.test('a Failover standby → continues where the active consumer stopped', async (t) => {
  const world = await withTrimmedKeys();
  const active = await world.consumer({ ...compacted, type: 'Failover' });
  const standby = await world.consumer({ ...compacted, type: 'Failover' });
  t.same(await texts(world, standby), []);
  active.consumer.acknowledge([(await receive(world, active))[2].id], { isCumulative: true });
  active.consumer.close();
  t.same(await texts(world, standby), all.slice(3));
});

t.test('a compaction during a read → ends nobody, and tombstones reach those who may have seen their keys', async (t) => {
  const world = await withTrimmedKeys();
  const connected = await reader(world);
  const offline = await world.consumer(compacted);
  const [seen] = await receive(world, connected, 1);
  offline.consumer.acknowledge([(await receive(world, offline, 1))[0].id]);
  offline.consumer.close();
  await put(world, ['a=', 'd=2']);
  await compact(world);
  await compact(world);
  const rest = ['b=1', 'c=1', 'e=1', 'f=1', 'a=', 'd=2'];
  t.same([await texts(world, connected), connected.ended_], [rest, undefined]);
  t.same(await texts(world, await reader(world)), ['b=1', 'c=1', 'e=1', 'f=1', 'd=2'], 'a new reader gets none');
  const resumed = await reader(world, { initial: { position: seen.id, isInclusive: false } });
  t.same((await texts(world, resumed)).slice(-2), ['a=', 'd=2']);
  const tombstonesAfterDays = async () => {
    for (let days = 0; days < 2; days++) await compact(world).then(() => world.advance(day));
    await compact(world);
    const { entries } = await world.complete(world.topic.compaction.view.read(seen.id, { entriesMax: 100, bytesMax: 1e6 }));
    return entries.flatMap(({ tombstoneIndexes }) => tombstoneIndexes).length;
  };
  for (const { consumer } of [connected, resumed]) consumer.close();
  t.equal(await tombstonesAfterDays(), 1, 'the offline subscription still needs one');
  const back = await world.consumer(compacted);
  const got = await receive(world, back);
  t.same(
    got.map(({ text }) => text),
    rest,
  );
  back.consumer.acknowledge(got.map(({ id }) => id));
  t.equal(await tombstonesAfterDays(), 0);
});

t.test('chunks that complete no message → do not replace the value of their key', async (t) => {
  for (const [chunkIds, expected] of [
    ['01212', '012'],
    ['0122', '012'],
    ['0112', '0112'],
    ['12', 'x'],
    ['02', 'x0'],
  ]) {
    const world = await TopicWorld.open();
    await put(world, 'a=x', ...[...chunkIds].map((id) => entryOf(`a=${id}`, { uuid: 'p-0', chunkId: Number(id), chunksCount: 3 })));
    await compact(world);
    await compact(world);
    t.equal((await texts(world, await reader(world))).join('').replaceAll('a=', ''), expected, chunkIds);
  }
});

t.test('a deleted key → stays deleted, whatever form its messages have', async (t) => {
  const sealed = { encryptionKeys: [{ key: 'k', value: Buffer.of(1), metadata: [] }], partitionKey: 'sealed' };
  const chunk = (text, chunkId) => entryOf(text, { uuid: 'p-0', chunkId, chunksCount: 2 });
  const cases = [
    ['a batch that only clients can read', [entryOf(['a=1'], sealed), 'a='], ['sealed', 'a=']],
    ['a null value with a payload', ['a=1', entryOf('a=ignored', { isNullValue: true })], []],
    ['chunks whose uuid a restarted producer reuses', [chunk('a=1', 0), chunk('a=2', 1), 'a=', chunk('b=1', 0)], ['b=1']],
    ['an abandoned first attempt', [chunk('a=x', 0), chunk('a=1', 0), chunk('a=2', 1)], ['a=1', 'a=2']],
  ];
  for (const [name, entries, expected] of cases) {
    const world = await TopicWorld.open();
    await put(world, ...entries);
    await compact(world);
    await compact(world);
    t.same(
      (await texts(world, await reader(world))).map((text) => (text.startsWith('sealed') ? 'sealed' : text)),
      expected,
      name,
    );
  }
  const world = await TopicWorld.open();
  await put(world, ['a=secret', 'b=1'], 'a=');
  await compact(world);
  const session = await reader(world);
  session.consumer.permit(10);
  await world.advance(10);
  const batch = readableBatch(decodeMessage(session.deliveries[0].entry.payload));
  t.same(
    batch.map(({ metadata, payload }) => [metadata.isCompactedOut, String(payload)]),
    [
      [true, ''],
      [undefined, '1'],
    ],
    'a client that ignores ack sets does not get the old value',
  );
});

t.test('a TTL → frees the log, but takes no key from a subscription that is loading the view', async (t) => {
  const world = await TopicWorld.open();
  const session = await world.consumer(compacted);
  await put(world, 'a=1', 'b=1', 'c=1');
  await compact(world);
  t.same(await texts(world, session, 1), ['a=1']);
  world.setPolicies({ message_ttl_in_seconds: 1 });
  await world.advance(5000);
  await trim(world);
  t.same([world.log.entriesCount, await texts(world, session)], [0, ['b=1', 'c=1']]);
});

t.test('a cursor that 0.3.0 left inside the view → gets the whole view', async (t) => {
  const world = await withTrimmedKeys();
  await world.complete(world.log.openCursor('s', world.log.beforeFirst, new Map([['daybook.readsCompacted', 1n]])));
  await world.crash();
  t.same(await texts(world, await world.consumer(compacted)), all);
});

t.test('random publishing, compaction, trimming, acknowledgements and failures → the consumer ends with the true table', async (t) => {
  for (let seed = 1; seed <= 60; seed++) {
    const world = await TopicWorld.open({ orderedTrackedMax: seed % 3 === 0 ? 2 : undefined }, seed);
    const random = world.queue.random.fork('test');
    const pick = (count) => random.u32() % count;
    const truth = new Map();
    const table = new Map();
    const acknowledged = new Set();
    const apply = (map, text) => (text.endsWith('=') ? map.delete(text.split('=')[0]) : map.set(...text.split('=')));
    let serial = 0;
    const message = () => `k${pick(6)}=${pick(4) === 0 ? '' : serial++}`;
    const publish = async () => {
      const entry = pick(2) === 0 ? message() : Array.from({ length: 1 + pick(4) }, message);
      for (const text of [entry].flat()) apply(truth, text);
      await put(world, entry);
    };
    for (let count = 0; count < 5; count++) await publish();
    await compact(world);
    await trim(world);
    let session = await world.consumer(compacted);
    let held = [];
    const repeated = [];
    const take = async (count) => {
      const got = await receive(world, session, count);
      for (const { id, text } of got) acknowledged.has(JSON.stringify(id)) ? repeated.push(text) : apply(table, text);
      held.push(...got);
    };
    const acknowledge = (count, isCumulative) => {
      const ids = held.splice(0, count).map(({ id }) => id);
      for (const id of ids) acknowledged.add(JSON.stringify(id));
      session.consumer.acknowledge(isCumulative ? ids.slice(-1) : ids.reverse(), { isCumulative });
    };
    const reconnect = async (interrupt) => {
      await take(0);
      await world.complete(session.consumer.persistAcknowledgements());
      t.equal(session.ended_, undefined);
      await interrupt();
      session = await world.consumer(compacted);
      held = [];
    };
    const steps = [
      ...[publish, publish, publish, () => compact(world), () => trim(world), () => take(1 + pick(3)), () => take(1 + pick(3))],
      () => take(0).then(() => acknowledge(1 + pick(4), pick(2) === 0)),
      () => reconnect([() => session.consumer.close(), () => world.crash()][pick(2)]),
    ];
    for (let step = 0; step < 40; step++) await steps[pick(steps.length)]();
    await take(1000);
    acknowledge(held.length, false);
    await world.advance(20);
    t.same([[...table].sort(), repeated], [[...truth].sort(), []], `seed ${seed}`);
    t.same([world.topic.stats().subscriptions.s.msgBacklog, session.consumer.hasPassed(world.topic.lastPosition)], [0, true], `seed ${seed}`);
  }
});
