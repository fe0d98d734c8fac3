import { paths } from '@daybook/metadata';
import { bookieId } from '@daybook/proto';
import t from 'tap';
import { deleteCookieOf, recoverBookies } from './recover-bookies.ts';
import { RepairWorld } from './testing/repair-world.ts';

const [b1, b2, b3] = ['b1', 'b2', 'b3'].map((name) => bookieId(name));

/** One ledger on all bookies, and one spare that joined afterwards. */
async function ledgerAndSpare({ replicas = 1, count = 20, isOpen = false } = {}) {
  const world = new RepairWorld({ bookiesCount: replicas });
  const id = await world.ledger({ count, isOpen, quorum: [replicas, replicas, replicas] });
  world.cluster.addBookie(`b${replicas + 1}`);
  const node = world.addNode();
  const tools = await world.tools(node);
  const leave = async (bookie) => {
    await world.run(tools.departures.begin(bookie, 'operator'));
    world.cluster.register(bookie, { isWritable: false });
  };
  const hasLeft = (bookie) => world.until(async () => (await tools.departures.read(bookie))?.state === 'left', 120_000);
  return { world, id, node, tools, leave, hasLeft };
}

t.test('the target is decommissioned during the copy → the replica goes to another bookie', async (t) => {
  const { world, id, leave, hasLeft } = await ledgerAndSpare({ count: 3000 });
  await world.autoRecovery({ replicationRateByEntries: 200 });
  await leave(b1);
  t.ok(await world.until(() => world.cluster.bookie(b2).holds(id, 0), 60_000));
  await leave(b2);
  t.ok(await hasLeft(b2));
  t.notOk(await hasLeft(b1), 'it has the only replica');
  world.cluster.addBookie(b3);
  t.ok(await hasLeft(b1));
  for (const bookie of [b1, b2]) world.cluster.kill(bookie);
  t.ok(await world.isReadable(id, 3000));
});

for (const mover of ['a worker', 'recover']) {
  t.test(`the target is decommissioned while a swap by ${mover} is in flight → the swap fails`, async (t) => {
    const { world, id, tools, leave, hasLeft } = await ledgerAndSpare();
    const recovery = await world.autoRecovery();
    const { records } = mover === 'recover' ? tools : recovery.tools;
    const write = records.write.bind(records);
    let isSent = false;
    records.write = (ledgerId, metadata, version) => {
      records.write = write;
      isSent = true;
      return world.clock.sleep(20_000).then(() => write(ledgerId, metadata, version));
    };
    const moved = mover === 'recover' ? recoverBookies(tools, { bookies: [b1], skipUnrecoverableLedgers: true }) : await leave(b1);
    t.ok(await world.until(() => isSent, 20_000));
    await leave(b2);
    t.ok(await hasLeft(b2));
    await world.runFor(60_000);
    await moved;
    t.same(await world.ensemble(id), [b1]);
  });
}

for (const moment of ['reread', 'reconnect']) {
  t.test(`the lock is lost after the copy, at a ${moment} → the record is unchanged`, async (t) => {
    const { world, id, node, tools } = await ledgerAndSpare();
    const method = moment === 'reread' ? 'get' : 'put';
    const original = node.session[method].bind(node.session);
    node.session[method] = async (path, value?, expected?, options?) => {
      if (path === paths.ledger(id) && world.cluster.bookie(b2).holds(id, 19)) {
        node.session.expire();
        await world.clock.sleep(2000);
        await options?.beforeAttempt?.();
      }
      return original(path, value, expected, options);
    };
    t.match(await world.rejection(recoverBookies(tools, { bookies: [b1] })), { code: 'REPAIR_LOCK_LOST' });
    t.same(await world.ensemble(id), [b1]);
  });
}

for (const remedy of ['restored', 'deleted']) {
  t.test(`a corrupt ledger record → no bookie leaves or loses its cookie until it is ${remedy}`, async (t) => {
    const { world, id, node, tools, leave, hasLeft } = await ledgerAndSpare();
    const { value } = await world.run(node.session.get(paths.ledger(id)));
    await world.run(node.session.put(paths.ledger(id), value.subarray(0, -3), 'any'));
    await world.autoRecovery();
    await leave(b1);
    t.notOk(await hasLeft(b1));
    t.match(await world.run(tools.departures.read(b1)), { progress: { heldUpBy: `ledger ${id} is corrupt` } });
    t.match(await world.rejection(deleteCookieOf(tools, b1)), { code: 'REPAIR_RECORD_UNREADABLE' });
    t.match(await world.run(recoverBookies(tools, { bookies: [b1] })), { reports: { failed: 1 } });
    await world.runFor(1_800_000);
    await world.run(remedy === 'deleted' ? tools.records.delete(id) : node.session.put(paths.ledger(id), value, 'any'));
    t.ok(await hasLeft(b1));
    if (remedy === 'restored') t.same(await world.ensemble(id), [b2]);
  });
}

t.test('the spare has a leftover copy with a damaged entry → only that entry is copied', async (t) => {
  const { world, id, tools } = await ledgerAndSpare();
  await world.run(recoverBookies(tools, { bookies: [b1] }));
  world.cluster.bookie(b1).damage(id, 7);
  t.match(await world.run(recoverBookies(tools, { bookies: [b2] })), { entriesCopied: 1 });
  t.ok(await world.isReadable(id, 20));
});

t.test('a bookie reports damage in an open ledger and then stalls → the entry is rewritten later', async (t) => {
  const { world, id, tools } = await ledgerAndSpare({ replicas: 3, isOpen: true });
  await world.autoRecovery();
  await world.runFor(2000);
  const bookie = world.cluster.bookie(b1);
  const { appendsCount } = bookie;
  bookie.damage(id, 7);
  bookie.stall();
  await world.run(tools.underReplication.mark(id, [b1], { isDamaged: true }));
  await world.runFor(8000);
  bookie.resume();
  t.ok(await world.until(() => tools.underReplication.isEmpty(), 120_000));
  t.equal(bookie.appendsCount, appendsCount + 1);
});

t.test('autorecovery is disabled during the grace period → the writer is not fenced', async (t) => {
  const { world, id, tools, leave, hasLeft } = await ledgerAndSpare({ replicas: 3, isOpen: true });
  await world.autoRecovery();
  await leave(b1);
  await world.runFor(10_000);
  await world.run(tools.settings.setEnabled(false));
  await world.runFor(60_000);
  t.equal((await world.metadata(id)).state, 'OPEN');
  await world.run(tools.settings.setEnabled(true));
  t.ok(await hasLeft(b1));
});

t.test('autorecovery is disabled during a rebalance → it pauses after the current ledger', async (t) => {
  const world = new RepairWorld({ bookiesCount: 1 });
  const ids = [];
  for (let count = 0; count < 40; count++) ids.push(await world.ledger({ count: 20, quorum: [1, 1, 1] }));
  world.cluster.addBookie(b2);
  const movedCount = () => ids.filter((id) => world.cluster.bookie(b2).holds(id, 0)).length;
  const { settings, rebalancing } = (await world.autoRecovery()).tools;
  await world.run(rebalancing.start(1000));
  t.ok(await world.until(() => movedCount() > 0, 10_000));
  await world.run(settings.setEnabled(false));
  const before = movedCount();
  await world.runFor(120_000);
  t.ok(movedCount() <= before + 1);
  await world.run(settings.setEnabled(true));
  t.ok(await world.until(async () => (await rebalancing.read()).state === 'done', 40_000));
  t.ok(movedCount() >= 19);
});
