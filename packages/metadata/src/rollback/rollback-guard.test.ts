import { bookieId, ledgerId } from '@daybook/proto';
import { EventQueue, SimClock, SimRandom } from '@daybook/runtime/sim';
import t from 'tap';
import { encodeBookieRecord, inProcessBookie } from '../bookies/bookie-record.ts';
import { advanceLedgerIds, LedgerIds, wasAcceptedBetween } from '../ledgers/ledger-ids.ts';
import { withLedgerStore } from '../ledgers/ledger-store.ts';
import { MemoryTree } from '../memory/memory-store.ts';
import { paths } from '../store/paths.ts';
import { callRoll } from './roll-call.ts';
import { acceptRollback, declareRollback, leaveBlockOf, publishReport, readReport, readRollback, resolveRollback } from './rollback.ts';
import { RollbackGuard } from './rollback-guard.ts';

const noBytes = Buffer.alloc(0);
const registration = encodeBookieRecord({ ...inProcessBookie('b1', 'i1'), supportsRollCall: true });

async function setUp() {
  const queue = new EventQueue({ seed: 1 });
  const clock = new SimClock(queue);
  const tree = new MemoryTree();
  const session = tree.openSession({ clock });
  const other = tree.openSession({ clock });
  const guard = new RollbackGuard(session, clock);
  for (let i = 0; i < 3; i++) await queue.complete(new LedgerIds(guard).next());
  return { queue, clock, tree, session, other, guard };
}

t.test('a lower id counter after a reconnect stops the store before its first write, and tells the others', async (t) => {
  const { queue, tree, other, guard } = await setUp();
  tree.goAway();
  tree.tree.restoreSequence('/ledgers/idgen', 1);
  tree.comeBack();
  await t.rejects(queue.complete(guard.put('/x', noBytes, 'absent')), { code: 'METADATA_UNAVAILABLE', message: /daybook shell reconcile/ });
  t.equal(guard.session, 'lost');
  t.match(await guard.halted, { code: 'CLUSTER_METADATA_OLDER' });
  t.equal(await other.get('/x'), undefined);
  t.match(await readRollback(other), { nextLedgerId: 1, isAccepted: false });
});

t.test('an id that was allocated before is never returned', async (t) => {
  const { queue, tree, guard } = await setUp();
  tree.tree.restoreSequence('/ledgers/idgen', 2);
  await t.rejects(queue.complete(new LedgerIds(guard).next()), { message: /would get id 2, although ids up to 2/ });
});

t.test('a marker stops the store, also one that came and went during a disconnection', async (t) => {
  for (const isAway of [false, true]) {
    const { queue, session, other, guard } = await setUp();
    if (isAway) session.suspend();
    await declareRollback(other, 'a test');
    if (isAway) await resolveRollback(other, 0);
    session.resume();
    t.match(await queue.complete(guard.halted), { code: 'CLUSTER_METADATA_OLDER' });
  }
});

t.test('outages, expired sessions and advanced ids raise no alarm', async (t) => {
  const { queue, tree, session, other, guard } = await setUp();
  tree.goAway();
  tree.comeBack();
  session.suspend();
  await advanceLedgerIds(other, 100);
  session.expire();
  t.equal(await queue.complete(new LedgerIds(guard).next()), 2 ** 32);
  t.equal(await readRollback(other), undefined);
  t.equal(await wasAcceptedBetween(other, 3, 2 ** 32), false);
});

t.test('after a reconnect with an unchanged id counter, a bookie decides whether the metadata is current', async (t) => {
  for (const isOlder of [false, true]) {
    const { queue, clock, session, other, guard } = await setUp();
    const advance = () => other.put(paths.rollback.progress(bookieId('b1')), noBytes, 'any');
    await advance();
    await other.put(paths.availableBookie(bookieId('b1')), registration, 'any');
    session.suspend();
    session.resume();
    clock.after(400, () => void (isOlder ? declareRollback(other, 'a test') : advance()));
    const outcome = await queue.complete(new LedgerIds(guard).next().catch(({ code }) => code));
    t.equal(outcome, isOlder ? 'METADATA_UNAVAILABLE' : 3);
    t.equal(await new LedgerIds(other).nextMin(), isOlder ? 3 : 4);
  }
});

t.test('while all bookies are away, no ledger, log or offload record is written; one that returns has to respond first', async (t) => {
  for (const [isOlder, isStarting] of [
    [false, false],
    [false, true],
    [true, false],
    [true, true],
  ]) {
    const { queue, clock, tree, session, other, guard: running } = await setUp();
    const advance = () => other.put(paths.rollback.progress(bookieId('b1')), noBytes, 'any');
    await advance();
    await other.put(paths.readOnlyBookies, noBytes, 'any');
    await other.put(paths.ledger(1), noBytes, 'any');
    session.expire();
    const guard = isStarting ? new RollbackGuard(tree.openSession({ clock }), clock) : running;
    await queue.complete(guard.put('/admin/x', noBytes, 'absent'));
    const puts = [paths.ledger(1), paths.managedLedger('log'), paths.offloadRecord('log', '1-a')].map(
      (path) => () => guard.put(path, noBytes, 'any'),
    );
    for (const write of [() => new LedgerIds(guard).next(), ...puts, () => guard.delete(paths.ledger(1), 0)])
      await t.rejects(queue.complete(write()), { code: 'METADATA_UNAVAILABLE', message: /no bookie/ });
    await other.put(paths.availableBookie(bookieId('b1')), registration, 'any');
    clock.after(400, () => void (isOlder ? declareRollback(other, 'a test') : advance()));
    t.equal(await queue.complete(new LedgerIds(guard).next().catch(({ code }) => code)), isOlder ? 'METADATA_UNAVAILABLE' : 3);
    t.equal(await new LedgerIds(other).nextMin(), isOlder ? 3 : 4);
  }
});

t.test('a bookie that only registers during a roll call confirms nothing; an Apache bookie need not respond', async (t) => {
  const { queue, clock, other } = await setUp();
  for (const name of ['restored', 'late']) await other.put(paths.rollback.progress(name), noBytes, 'any');
  await other.put(paths.availableBookie('restored'), registration, 'any');
  clock.after(100, () => void other.put(paths.availableBookie('late'), registration, 'any'));
  clock.after(other.sessionTimeoutMs, () => void other.delete(paths.availableBookie('restored'), 'any'));
  t.equal(await queue.complete(callRoll(other, clock)), false);
  await other.delete(paths.availableBookie('late'), 'any');
  await other.put(paths.availableBookie('apache'), noBytes, 'any');
  t.equal(await queue.complete(callRoll(other, clock)), true);
});

for (const [bookie, record, hasProgress, isConfirmed] of [
  ['joined after the copy', registration, false, false],
  ['has a restored registration that outlasts the roll call', registration, true, false],
  ['has an unreadable registration', Buffer.from([0xff]), true, false],
  ['was downgraded', encodeBookieRecord(inProcessBookie('b1', 'i1')), true, true],
]) {
  t.test(`the only bookie ${bookie} and does not respond → the roll call ${isConfirmed ? 'passes' : 'fails'}`, async (t) => {
    for (const path of [paths.availableBookie('b1'), paths.readOnlyBookie('b1')]) {
      const { queue, clock, other } = await setUp();
      if (hasProgress) await other.put(paths.rollback.progress('b1'), noBytes, 'any');
      await other.put(path, record, 'any');
      t.equal(await queue.complete(callRoll(other, clock)), isConfirmed);
    }
  });
}

t.test('a roll call waits for a registered bookie, but not for ever', async (t) => {
  const { queue, clock, other } = await setUp();
  const durationMs = async () => {
    const startMs = clock.monoMs();
    await queue.complete(callRoll(other, clock));
    return clock.monoMs() - startMs;
  };
  const bookie = bookieId('b1');
  await other.put(paths.rollback.progress(bookie), noBytes, 'any');
  t.equal(await durationMs(), 0);
  await other.put(paths.availableBookie(bookie), registration, 'any');
  t.ok((await durationMs()) >= other.sessionTimeoutMs);
  other.watch(paths.rollback.rollCall, () => void other.put(paths.rollback.progress(bookie), noBytes, 'any'));
  t.ok((await durationMs()) < 100);
});

t.test('a report larger than one value is read whole, and ends with its session', async (t) => {
  const { session, other } = await setUp();
  const report = { ledgerIdMax: 9_999, ledgers: Array.from({ length: 10_000 }, (_, id) => ({ ledgerId: ledgerId(id), record: 'r'.repeat(300) })) };
  await publishReport(session, bookieId('b1'), report);
  t.equal(JSON.stringify(await readReport(other, bookieId('b1'))), JSON.stringify(report));
  session.expire();
  t.equal(await readReport(other, bookieId('b1')), undefined);
});

t.test('only a separate ledger store reconnects → a bookie decides whether it is current; its outage leaves the other usable', async (t) => {
  for (const isOlder of [false, true]) {
    const { queue, clock, tree, other } = await setUp();
    const [own, ledgers] = [new MemoryTree(), tree].map((one) => one.openSession({ clock }));
    await other.put(paths.instanceId, Buffer.from('cluster'), 'any');
    const guard = new RollbackGuard(await withLedgerStore(own, ledgers, new SimRandom(1)), clock);
    await queue.complete(guard.put(paths.ledger(1), noBytes, 'absent'));
    const advance = () => other.put(paths.rollback.progress(bookieId('b1')), noBytes, 'any');
    await advance();
    await other.put(paths.availableBookie(bookieId('b1')), registration, 'any');
    ledgers.suspend();
    await t.resolves(queue.complete(guard.put('/admin/x', noBytes, 'absent')));
    ledgers.resume();
    clock.after(400, () => void (isOlder ? declareRollback(other, 'a test') : advance()));
    t.equal(await queue.complete(guard.delete(paths.ledger(1), 0).catch(({ code }) => code)), isOlder ? 'METADATA_UNAVAILABLE' : undefined);
    t.equal((await other.get(paths.ledger(1))) !== undefined, isOlder);
  }
});

for (const moveIds of [acceptRollback, leaveBlockOf]) {
  t.test(`${moveIds.name} begins no block in metadata that was replaced after it read the marker`, async (t) => {
    const { queue, tree, other } = await setUp();
    await declareRollback(other, 'a test');
    const children = other.children.bind(other);
    other.children = (path) => {
      tree.goAway();
      tree.tree.restoreDelete(paths.rollback.marker);
      tree.comeBack();
      return children(path);
    };
    await t.rejects(queue.complete(moveIds(other, 5)), { code: 'METADATA_UNAVAILABLE' });
    t.same(tree.tree.children(paths.longLedgerIds), []);
  });
}
