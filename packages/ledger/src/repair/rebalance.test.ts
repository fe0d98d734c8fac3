import type { BookieId, LedgerId } from '@daybook/proto';
import t from 'tap';
import { RepairWorld } from './testing/repair-world.ts';

async function copiesOn(world: RepairWorld, ids: readonly LedgerId[]): Promise<Record<string, number>> {
  const counts: Record<string, number> = {};
  for (const id of ids) for (const name of await world.ensemble(id)) counts[name] = (counts[name] ?? 0) + 1;
  return counts;
}

/** Three bookies with forty ledgers, and two new ones. */
async function grown(): Promise<{ world: RepairWorld; ids: LedgerId[] }> {
  const world = new RepairWorld({ bookiesCount: 3 });
  const ids: LedgerId[] = [];
  for (let i = 0; i < 40; i++) ids.push(await world.ledger({ count: 20, quorum: [2, 2, 2] }));
  world.cluster.addBookie('b4');
  world.cluster.addBookie('b5');
  return { world, ids };
}

t.test('an even load: two new bookies → all have about the same, every copy is there, and it ends by itself', async (t) => {
  const { world, ids } = await grown();
  const recovery = await world.autoRecovery();
  const { rebalancing } = await world.tools();
  await world.runFor(10_000);
  t.notOk('b4' in (await copiesOn(world, ids)), 'nobody has asked');
  await world.run(rebalancing.start(1_000_000));
  t.ok(await world.until(async () => (await rebalancing.read())?.state === 'done', 60_000));
  const counts = await copiesOn(world, ids);
  for (const name of ['b1', 'b2', 'b3', 'b4', 'b5']) t.ok(Math.abs((counts[name] ?? 0) - 16) <= 2, `${name} has ${counts[name]} of 80 copies`);
  const told = await world.run(rebalancing.read());
  t.ok(told?.bytesLeft === 0 && told.ledgersMoved >= 14, `${told?.ledgersMoved} ledgers moved`);
  for (const id of ids) t.ok((await world.holes(id)).length === 0 && (await world.isReadable(id, 20)));
  await world.run(recovery.close());
});

t.test('an even load: stopped on the way, by a wish or with its auditor → nothing is lost; the next auditor goes on', async (t) => {
  const { world, ids } = await grown();
  const first = await world.autoRecovery();
  const { rebalancing } = await world.tools();
  const movedCount = async () => (await rebalancing.read())?.ledgersMoved ?? 0;
  await world.run(rebalancing.start(1_000));
  t.ok(await world.until(async () => (await movedCount()) > 0, 60_000));
  await world.run(rebalancing.stop());
  await world.runFor(2_000);
  const after = await copiesOn(world, ids);
  await world.runFor(20_000);
  t.same(await copiesOn(world, ids), after);
  t.ok((after.b4 ?? 0) + (after.b5 ?? 0) < 20);
  await world.run(rebalancing.start(1_000));
  await world.runFor(3_000);
  await world.run(first.close());
  const second = await world.autoRecovery();
  await world.run(rebalancing.start(1_000_000));
  t.ok(await world.until(async () => (await rebalancing.read())?.state === 'done', 120_000));
  t.ok(await world.areWhole(ids, 0));
  t.ok(((await copiesOn(world, ids)) as Record<BookieId, number>)['b4' as BookieId]);
  await world.run(second.close());
});

t.test('an even load: one large ledger → it stays, because moving it would only swap the full and the empty bookies', async (t) => {
  const world = new RepairWorld({ bookiesCount: 3 });
  const ledgerId = await world.ledger({ count: 50 });
  for (const name of ['b4', 'b5', 'b6']) world.cluster.addBookie(name);
  const recovery = await world.autoRecovery();
  await world.run(recovery.tools.rebalancing.start(1_000_000));
  t.ok(await world.until(async () => (await recovery.tools.rebalancing.read())?.state === 'done', 60_000));
  t.has(await world.run(recovery.tools.rebalancing.read()), { bytesMoved: 0 });
  t.same((await world.ensemble(ledgerId)).sort(), ['b1', 'b2', 'b3']);
  await world.run(recovery.close());
});
