import { createLedgerRecords, paths } from '@daybook/metadata';
import { ErasureRecords } from '@daybook/metadata/internal';
import type { BookieId } from '@daybook/proto';
import t from 'tap';
import { ClusterWorld, topicName } from '../../cluster/ownership/testing/cluster-world.ts';
import { keyed, single } from '../../features/subscriptions/testing/keyed-entries.ts';
import { setHold } from '../../storage/backup-holds.ts';
import { MemoryObjectStore } from '../../storage/offload/objects/testing/memory-store.ts';
import { ledgerKeys } from '../../testing/tiered-world.ts';

const name = topicName('t');

/** Broker `a` owns the topic, and `b` leads the erasure. The bookies are only registered: `confirm` writes their reports. */
async function setUp(prepare = (_world: ClusterWorld) => {}) {
  const world = new ClusterWorld();
  prepare(world);
  const { broker: owner } = await world.broker('a:8080');
  const load = () => world.complete(owner.topics.load(name, { create: true }));
  const topic = await load();
  const other = await world.broker('b:8080');
  const store = world.tree.openSession({ clock: world.clock, sessionTimeoutMs: 1e12 });
  const records = new ErasureRecords(store);
  const status = async (broker = other.broker) => {
    const { state, parts } = await world.complete(broker.erasure.status());
    return { state, ...Object.fromEntries(parts.map((part) => [part.name, part.detail ?? part.state])) };
  };
  const confirm = async (...bookies: string[]) => {
    const { id } = await world.complete(records.request());
    for (const bookie of bookies) await world.complete(records.report(bookie as BookieId, { id, state: 'confirmed' }));
  };
  const begin = async () => {
    await world.complete(other.broker.erasure.start());
    await world.settle(20_000);
  };
  const erase = async () => {
    await begin();
    await confirm('b1', 'b2', 'b3');
    return status();
  };
  /** Whether a ledger that still has a record contains the text. */
  const search = async (text: string) => {
    for await (const ledgerId of createLedgerRecords(store).list())
      for (const bookie of world.bookies.bookies.values())
        if (bookie.read({ ledgerId, entryIds: [0, 1, 2], bytesMax: 1e6 }).entries.some((entry) => entry.includes(text))) return true;
    return false;
  };
  const isStored = (text: string) => world.complete(search(text));
  const publish = async (...entries) => {
    const session = await world.producer(await load());
    await world.publish(session, ...entries);
    session.producer.close();
  };
  return { world, owner, other, store, topic, load, status, confirm, begin, erase, isStored, publish };
}

const value = (key: string, text: string) => single({ ...keyed(key), properties: [{ key: 'text', value: text }] }).payload;
const tombstone = (key: string) => single(keyed(key), 0).payload;

t.test('an erasure → deletes the consumed open ledger of another broker, keeps a backlog, and waits for every bookie', async (t) => {
  const { world, topic, publish, isStored, begin, confirm, status, erase } = await setUp();
  t.same(await status(), { state: 'none' });
  await world.complete(topic.createSubscription('s', 'earliest'));
  await publish('secret');
  t.match([await erase(), await isStored('secret')], [{ state: 'confirmed' }, true]);
  await world.complete(topic.storage.skip('s', 'all'));
  await begin();
  await confirm('b1', 'b2');
  t.match(await status(), { state: 'running', 'broker a:8080': 'confirmed', 'ledger metadata': 'confirmed', 'bookie b3': /not begun/ });
  t.equal(await isStored('secret'), false);
  await world.settle(60_000);
  t.match(await status(), { state: 'failed', 'bookie b1': 'confirmed', 'bookie b3': /not responded/ });
  await confirm('b3');
  t.match(await status(), { state: 'confirmed' });
});

t.test('a bookie that is down, an Apache bookie and a backup → each is named', async (t) => {
  const { world, topic, store, erase } = await setUp();
  await world.complete(store.put(paths.cookie('gone' as BookieId), Buffer.alloc(0), 'absent'));
  world.bookies.registry.register({
    bookieId: 'apache',
    incarnation: '1',
    address: 'apache:3181',
    httpAddress: '',
    isWritable: false,
    isApache: true,
  });
  await world.complete(topic.log.setProperties((all) => setHold(all, 'backup', { nowMs: world.clock.wallMs(), durationMs: 3_600_000 })));
  topic.applyHolds();
  t.match(await erase(), { state: 'failed', 'bookie gone': /down/, 'bookie apache': /Apache/, 'broker a:8080': /default\/t: deletion is on hold/ });
});

t.test('a topic is being imported → it is named, because its old messages stay meanwhile', async (t) => {
  const { world, owner, erase } = await setUp();
  await world.complete(owner.backups.beginLoad(name, 'one'));
  t.match(await erase(), { state: 'failed', 'broker a:8080': /default\/t: deletion is on hold until its restore or import/ });
});

t.test('the leading broker dies → the erasure fails instead of running forever', async (t) => {
  const { world, owner, other, status } = await setUp();
  await world.complete(other.broker.erasure.start());
  other.crash();
  t.match(await status(owner), { state: 'running' });
  await world.settle(70_000);
  t.match(await status(owner), { state: 'failed', brokers: /has stopped/ });
});

for (const [behindMs, state] of [
  [600_000, 'running'],
  [2 * 86_400_000, 'failed'],
]) {
  t.test(`an erasure whose last update seems ${behindMs} ms old to a broker that first sees it → ${state}`, async (t) => {
    const { world, store, status } = await setUp();
    const atMs = Math.floor(world.clock.wallMs()) - behindMs;
    await world.complete(new ErasureRecords(store).begin({ id: 'one', startedAtMs: atMs, updatedAtMs: atMs }));
    t.match(await status(), { state });
  });
}

t.test('a trimmed ledger whose record could not be deleted → is deleted by the erasure, however young', async (t) => {
  const { world, topic, publish, isStored, erase } = await setUp();
  await world.complete(topic.createSubscription('s', 'earliest'));
  await publish('secret');
  const [{ ledgers }] = world.brokers;
  const remove = ledgers.delete;
  ledgers.delete = () => Promise.reject(new Error('refused'));
  await world.complete(topic.storage.truncate({ role: undefined, address: '' }));
  await world.settle(20_000);
  ledgers.delete = remove;
  t.equal(await isStored('secret'), true);
  t.match([await erase(), await isStored('secret')], [{ state: 'confirmed' }, false]);
});

t.test('offloaded objects of a deleted topic → the store is named while it refuses, and confirms once they are gone', async (t) => {
  const { world, owner, topic, publish, erase } = await setUp((world) => {
    world.bucket = new MemoryObjectStore();
    world.config = { managedLedgerOffloadAutoTriggerSizeThresholdBytes: 0 };
  });
  await world.complete(topic.createSubscription('s', 'earliest'));
  await publish('secret');
  await world.complete(topic.log.roll());
  await world.settle(5000);
  world.bucket.fault = async () => 'refused';
  await world.complete(owner.topics.delete(name, { force: true }));
  t.match([await erase(), ledgerKeys(world.bucket).length], [{ state: 'failed', 'offload store': /could not/ }, 1]);
  world.bucket.fault = async () => undefined;
  t.match([await erase(), ledgerKeys(world.bucket).length], [{ state: 'confirmed', 'offload store': 'confirmed' }, 0]);
});

for (const how of ['an erasure', 'the weekly sweep']) {
  t.test(`a tombstone in an unloaded compacted topic → ${how} removes the value from the view, and keeps the other keys`, async (t) => {
    const { world, owner, store, topic, publish, isStored, erase } = await setUp();
    await world.complete(topic.setPolicy('compaction_threshold', 1e9));
    await world.settle();
    await publish(value('alice', 'secret'), value('bob', 'public'));
    topic.compact();
    await world.settle(1000);
    await publish(tombstone('alice'));
    await world.complete(owner.topics.unload(name));
    t.equal(await isStored('secret'), true);
    if (how === 'an erasure') t.match(await erase(), { state: 'confirmed' });
    else {
      await world.complete(store.put(paths.erasureSweep, Buffer.from(String(world.clock.wallMs() - 7 * 86_400_000 + 3_600_000)), 'any'));
      await world.settle(15 * 60_000);
      t.equal(await isStored('secret'), true);
      await world.settle(3_600_000);
    }
    t.same([await isStored('secret'), await isStored('public'), owner.topics.isLoaded(name)], [false, true, false]);
  });
}

t.test("an unloaded topic whose cursor's ledger has the reason of a finished job → the ledger is replaced", async (t) => {
  const { world, owner, topic, isStored, erase } = await setUp();
  await world.complete(topic.createSubscription('s', 'earliest'));
  const cursor = topic.log.cursors.get('s');
  cursor.setRecord('finished', JSON.stringify({ reason: 'secret' }));
  cursor.setRecord('waiting', JSON.stringify({ reason: 'needed' }));
  await world.complete(cursor.flush());
  cursor.setRecord('finished', undefined);
  await world.complete(owner.topics.unload(name));
  t.equal(await isStored('secret'), true);
  t.match([await erase(), await isStored('secret'), await isStored('needed')], [{ state: 'confirmed' }, false, true]);
});
