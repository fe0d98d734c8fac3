import { BookiePool, createLedgerClient } from '@daybook/ledger';
import { MemoryCluster } from '@daybook/ledger/testing';
import { createLedgerRecords, MemoryTree, paths } from '@daybook/metadata';
import { declareRollback, publishReport, readRollback, renewReport } from '@daybook/metadata/internal';
import { type BookieId, type LedgerId, ledgerId, parseTopicName } from '@daybook/proto';
import { silentLogger } from '@daybook/runtime';
import { EventQueue, SimClock } from '@daybook/runtime/sim';
import t from 'tap';
import { readRecord } from '../../cluster/policies/records.ts';
import type { Layout } from '../../common/contract/scalable-topics.ts';
import { activeSegments, ancestorsOf, begun, newLayout } from '../../common/rules/segment-layout.ts';
import { createManagedLedgers } from '../../storage/managed-ledgers.ts';
import { OffloadRecords } from '../../storage/offload/offload-records.ts';
import { entriesOf } from '../../storage/read/entries-of.ts';
import { smallOptions } from '../../storage/testing/log-world.ts';
import { type ReconcileRequest, reconcile } from './reconcile.ts';

const orders = 'public/default/persistent/orders';

/** Ledger 0 holds "a" and ledger 1 "b". Ledger 2, with "c", is newer than the metadata. */
async function rolledBack({ isUnlisted = false, name = orders } = {}) {
  const queue = new EventQueue({ seed: 1 });
  const clock = new SimClock(queue);
  const random = queue.random.fork('test');
  const cluster = new MemoryCluster({ clock, random, bookiesCount: 3, delayMs: 1 });
  const tree = new MemoryTree();
  const store = tree.openSession({ clock });
  const { registry } = cluster;
  const bookies = new BookiePool({ clock, registry, connect: ({ bookieId }) => cluster.bookie(bookieId).connect() });
  const ledgers = createLedgerClient({ clock, random, records: createLedgerRecords(store), registry, bookies });
  const logs = createManagedLedgers({ clock, random, store, ledgers, registry, logger: silentLogger });
  const publishAndRead = async (text: string): Promise<string> => {
    const log = await logs.open(name, smallOptions);
    await log.openCursor('main', log.beforeFirst);
    await new Promise((appended, failed) => {
      log.listen({ appended, failed, fenced: failed });
      log.append(Buffer.from(text));
    });
    let texts = '';
    for await (const { payload } of entriesOf(log, log.beforeFirst, log.lastConfirmed)) texts += payload;
    await log.close();
    return texts;
  };
  for (const text of 'ab') await queue.complete(publishAndRead(text));
  const list = await store.get(paths.managedLedger(name));
  await queue.complete(publishAndRead('c'));
  await store.put(paths.managedLedger(name), list?.value as Buffer, 'any');
  const record = (await store.get(paths.ledger(2)))?.value.toString('base64');
  if (!isUnlisted) await store.delete(paths.ledger(2), 'any');
  if (!isUnlisted) tree.tree.restoreSequence('/ledgers/idgen', 2);
  await declareRollback(store, 'a test');
  store.watch(paths.rollback.rollCall, () => {
    for (const { bookieId } of registry.list()) void renewReport(store, bookieId);
  });
  const report = (bookieId: string, more: { ledgerId: LedgerId }[] = []) =>
    publishReport(store, bookieId as BookieId, { ledgerIdMax: 3, ledgers: [...(isUnlisted ? [] : [{ ledgerId: ledgerId(2), record }]), ...more] });
  return {
    cluster,
    store,
    tree,
    clock,
    report,
    reportAll: () => Promise.all(['b1', 'b2', 'b3'].map((bookieId) => report(bookieId))),
    run: (request?: ReconcileRequest) => queue.complete(reconcile({ store, registry, bookies, clock, random }, request)),
    read: () => queue.complete(publishAndRead('d')),
  };
}

t.test('a newer ledger is reattached and a collected one is dropped, as the dry run says', async (t) => {
  const world = await rolledBack();
  for (const bookie of world.cluster.bookies.values()) bookie.forget(ledgerId(0), 0);
  await world.reportAll();
  await world.report('b1', [{ ledgerId: ledgerId(3) }]);
  const contents = () => JSON.stringify([...world.tree.tree.entries()]);
  const before = contents();
  const planned = await world.run({ isDryRun: true });
  t.equal(contents(), before);
  t.strictSame(planned?.reattached, [{ ledgerId: 2, log: orders, entriesCount: 1 }]);
  t.strictSame(planned?.gone, [{ ledgerId: 0, log: orders, entriesCount: 1, heldCount: 0 }]);
  t.strictSame(planned?.unattached, [{ ledgerId: 3, log: undefined, why: 'no bookie has a copy of its record' }]);
  t.strictSame(await world.run(), { ...planned, isDryRun: false });
  t.equal(await readRollback(world.store), undefined);
  t.equal(await world.read(), 'bcd');
});

t.test('a reconciliation → holds deletion, also after an earlier hold was released', async (t) => {
  const world = await rolledBack();
  await world.store.put(paths.rollback.hold, Buffer.from('{"reconciledAtMs":1,"releasedAtMs":2}'), 'absent');
  await world.reportAll();
  await world.run();
  t.same(Object.keys((await readRecord(world.store, paths.rollback.hold))?.record ?? {}), ['reconciledAtMs', 'firstNewId']);
});

t.test('a ledger whose record survived without its place in the list is reattached', async (t) => {
  const world = await rolledBack({ isUnlisted: true });
  await world.reportAll();
  await world.run();
  t.equal(await world.read(), 'abcd');
});

t.test('a log whose ledgers are all gone keeps its subscriptions', async (t) => {
  const world = await rolledBack();
  for (const bookie of world.cluster.bookies.values()) for (const id of [0, 1, 2]) bookie.forget(ledgerId(id), 0);
  await world.reportAll();
  await world.run();
  const cursor = await world.store.get(paths.cursor(orders, 'main'));
  t.equal(await world.read(), 'd');
  t.ok(((await world.store.get(paths.cursor(orders, 'main')))?.version ?? -1) >= (cursor?.version as number));
});

for (const before of [undefined, 2, 9]) {
  t.test(`partition 3 is recreated, and the metadata has ${before ?? 'no'} partitions → the count covers it`, async (t) => {
    const name = `${orders}-partition-3`;
    const { store, reportAll, run } = await rolledBack({ name });
    await store.delete(paths.cursor(name, 'main'), 'any');
    await store.delete(paths.managedLedger(name), 'any');
    const path = paths.partitionedTopic(parseTopicName('orders'));
    if (before !== undefined) await store.put(path, Buffer.from(JSON.stringify({ partitions: before })), 'absent');
    const count = async () => (await readRecord(store, path))?.record.partitions;
    await reportAll();
    const planned = await run({ isDryRun: true });
    t.strictSame([...(await planned.partitionCounts)], before === 9 ? [] : [['persistent://public/default/orders', 4]]);
    t.equal(await count(), before);
    await run();
    t.equal(await count(), before === 9 ? 9 : 4);
    t.equal((await readRecord(store, path))?.record.hasGrown, before === 9 ? undefined : true);
  });
}

for (const [what, layout, active, ancestors] of [
  ['lacks it', newLayout(2, 0), [4, 5], [0, 1, 3]],
  ['is splitting its parent', begun(newLayout(2, 0), { kind: 'split', segmentId: 0 }, 0), [2, 3, 1], [0]],
] as const) {
  t.test(`segment 3 is recreated from ledgers without a hash range, and the layout ${what} → new messages follow its own`, async (t) => {
    const name = `${orders}-partition-3`;
    const { store, reportAll, run } = await rolledBack({ name });
    await store.delete(paths.cursor(name, 'main'), 'any');
    await store.delete(paths.managedLedger(name), 'any');
    const path = paths.partitionedTopic(parseTopicName('orders'));
    await store.put(path, Buffer.from(JSON.stringify({ partitions: layout.nextSegmentId, layout })), 'absent');
    await reportAll();
    await run();
    const after = (await readRecord(store, path))?.record.layout as Layout;
    const activeIds = activeSegments(after).map(({ segmentId }) => segmentId);
    t.strictSame(activeIds, active);
    t.strictSame([...ancestorsOf(after, activeIds)].sort(), ancestors);
    t.ok(ancestorsOf(after, [3]).has(0));
  });
}

for (const [firstPendingId, outcome] of [
  [2, 'reattached'],
  [3, 'unattached'],
]) {
  t.test(`a topic's first ledger has an id but no record, and bookies had seen the records below ${firstPendingId} → ${outcome}`, async (t) => {
    const { store, tree, reportAll, run } = await rolledBack();
    for (const path of [paths.cursor(orders, 'main'), paths.managedLedger(orders), paths.ledger(0), paths.ledger(1), paths.rollback.marker])
      await store.delete(path, 'any');
    tree.tree.restoreSequence('/ledgers/idgen', 3);
    await store.put(paths.rollback.progress('b1'), Buffer.from('0'), 'any');
    await store.put(paths.rollback.progress('b2'), Buffer.from(String(firstPendingId)), 'any');
    await declareRollback(store, 'a test');
    await reportAll();
    t.match((await run())[outcome], [{ ledgerId: 2, log: orders }]);
  });
}

for (const [state, copy, expected] of [
  ['copied', 'intact', 'copied'],
  ['copied', 'collected', 'releasing'],
  ['uploading', 'intact', 'uploading'],
  ['uploading', 'collected', undefined],
  ['uploading', 'on Apache bookies', undefined],
]) {
  t.test(`an offload record says ${state}, and the bookie copy is ${copy} → ${expected ?? 'no record'}`, async (t) => {
    const { store, cluster, reportAll, run } = await rolledBack();
    await new OffloadRecords(store, orders).write({ id: '0-a', state, atMs: 0, ...(state === 'copied' && { object: { key: 'ledgers/0-a' } }) });
    if (copy === 'collected') for (const bookie of cluster.bookies.values()) bookie.forget(ledgerId(0), 0);
    const bookies = new Map(cluster.registry.list().map((one) => [one.bookieId, one]));
    if (copy === 'on Apache bookies') cluster.registry.get = (id) => ({ ...bookies.get(id), isApache: id !== 'b1' });
    const stored = async () => (await readRecord(store, paths.offloadRecord(orders, '0-a')))?.record.state;
    await reportAll();
    await run({ isDryRun: true });
    t.equal(await stored(), state);
    await run();
    t.equal(await stored(), expected);
  });
}

t.test('an unreadable log is reported and does not stop the run', async (t) => {
  const world = await rolledBack();
  await world.store.put(paths.managedLedger(orders), Buffer.from([0xff]), 'any');
  await world.reportAll();
  t.strictSame(
    (await world.run())?.unchecked.map(({ ledgerId }) => ledgerId),
    [0, 1, 2],
  );
  t.equal(await readRollback(world.store), undefined);
});

t.test('every bookie must report, unless the operator gives it up', async (t) => {
  const world = await rolledBack();
  for (const bookieId of ['b1', 'b2']) await world.report(bookieId);
  await t.rejects(world.run({ without: ['b3'] }), { code: 'RECONCILE_NOT_LOST' }, 'a slow bookie is not lost');
  world.cluster.kill('b3');
  await t.rejects(world.run(), { code: 'RECONCILE_BOOKIES_MISSING', message: /reported: b3\./ });
  await t.rejects(world.run({ without: ['b3', 'b1'] }), { code: 'RECONCILE_NOT_LOST' });
  const other = world.tree.openSession(world);
  await other.put(paths.rollback.lock, Buffer.alloc(0), 'absent', { ephemeral: true });
  await t.rejects(world.run({ without: ['b3'] }), { code: 'RECONCILE_RUNNING' });
  await other.close();
  await world.run({ without: ['b3'] });
  t.equal(await world.read(), 'abcd');
});
