import type { BookieId, LedgerId } from '@daybook/proto';
import t from 'tap';
import { RepairWorld } from './testing/repair-world.ts';

const b1 = 'b1' as BookieId;
const b2 = 'b2' as BookieId;

async function ledgers(world: RepairWorld, count: number, quorum?: [number, number, number]): Promise<LedgerId[]> {
  const ids: LedgerId[] = [];
  for (let i = 0; i < count; i++) ids.push(await world.ledger({ count: 20, ...(quorum && { quorum }) }));
  return ids;
}

async function namesOf(world: RepairWorld, ids: readonly LedgerId[]): Promise<Set<string>> {
  const names = new Set<string>();
  for (const id of ids) for (const { ensemble } of (await world.metadata(id)).segments) for (const name of ensemble) names.add(name);
  return names;
}

t.test('leaving: two at once, which alone hold some ledgers → both empty, all is whole, and both count as left', async (t) => {
  const world = new RepairWorld({ bookiesCount: 5 });
  const ids = await ledgers(world, 40, [2, 2, 2]);
  await world.addCookies('b1', 'b2', 'b3', 'b4', 'b5');
  const recovery = await world.autoRecovery();
  const { departures } = await world.tools();
  for (const id of [b1, b2]) {
    await world.run(departures.begin(id, 'scale-down'));
    world.cluster.register(id, { isWritable: false });
  }
  const haveLeft = async () => (await departures.list()).every(({ state }) => state === 'left');
  t.ok(await world.until(haveLeft, 60_000));
  t.notOk([...(await namesOf(world, ids))].some((name) => name === 'b1' || name === 'b2'));
  world.cluster.kill('b1');
  world.cluster.kill('b2');
  t.ok(await world.areWhole(ids, 0));
  for (const id of ids) t.ok(await world.isReadable(id, 20));
  await world.run(recovery.close());
});

t.test('leaving: killed on the way, and the auditor too → others finish what it began', async (t) => {
  const world = new RepairWorld({ bookiesCount: 5 });
  const ids = await ledgers(world, 40);
  await world.addCookies('b1', 'b2', 'b3', 'b4', 'b5');
  const first = await world.autoRecovery({ replicationRateByEntries: 100, concurrentLedgersMax: 1 });
  const { departures, settings } = await world.tools();
  await world.run(settings.setDelay(3_600));
  await world.run(departures.begin(b1, 'scale-down'));
  world.cluster.register(b1, { isWritable: false });
  const isHalfWay = async () => {
    const progress = (await departures.read(b1))?.progress;
    return progress !== undefined && progress.ledgersLeft < progress.ledgersTotal && progress.ledgersLeft > 0;
  };
  t.ok(await world.until(isHalfWay, 60_000));
  world.cluster.kill('b1');
  await world.run(first.close());
  const second = await world.autoRecovery();
  t.ok(await world.until(async () => (await departures.read(b1))?.state === 'left', 120_000));
  t.ok(await world.areWhole(ids, 0));
  await world.run(second.close());
});

t.test('leaving: wanted again in the middle → it keeps what it still has, and nothing is marked in the end', async (t) => {
  const world = new RepairWorld({ bookiesCount: 5 });
  const ids = await ledgers(world, 40);
  const recovery = await world.autoRecovery({ replicationRateByEntries: 100, concurrentLedgersMax: 1 });
  const { departures, underReplication } = await world.tools();
  await world.run(departures.begin(b1, 'scale-down'));
  world.cluster.register(b1, { isWritable: false });
  t.ok(await world.until(async () => ((await departures.read(b1))?.progress?.ledgersLeft ?? 0) > 0, 30_000));
  await world.run(departures.cancel(b1));
  world.cluster.register(b1, { isWritable: true });
  t.ok(await world.until(() => underReplication.isEmpty(), 60_000));
  t.ok((await namesOf(world, ids)).has('b1'));
  t.ok(await world.areWhole(ids, 0));
  t.same(await world.run(departures.list()), []);
  await world.run(recovery.close());
});

t.test('leaving: too few others → it stays, and says how many are needed; one more is started → it goes on', async (t) => {
  const world = new RepairWorld({ bookiesCount: 4 });
  world.cluster.kill('b4');
  const ids = await ledgers(world, 3);
  const recovery = await world.autoRecovery();
  const { departures } = await world.tools();
  await world.run(departures.begin(b1, 'operator'));
  world.cluster.register(b1, { isWritable: false });
  const heldUpBy = async () => (await departures.read(b1))?.progress?.heldUpBy;
  t.ok(await world.until(async () => (await heldUpBy()) !== undefined, 30_000));
  t.match(await world.run(heldUpBy()), /need 3 bookies, and only 2 others are writable \(b2, b3\)/);
  await world.runFor(60_000);
  t.match(await world.run(departures.read(b1)), { state: 'leaving', progress: { ledgersLeft: 3, ledgersTotal: 3 } });
  t.ok(await world.areWhole(ids, 0));
  world.cluster.restart('b4');
  t.ok(await world.until(async () => (await departures.read(b1))?.state === 'left', 60_000));
  await world.run(recovery.close());
});

t.test('leaving: it still takes entries → nothing is moved, and it does not count as left', async (t) => {
  const world = new RepairWorld({ bookiesCount: 4 });
  const recovery = await world.autoRecovery();
  const { departures } = await world.tools();
  await world.run(departures.begin(b1, 'operator'));
  await world.runFor(30_000);
  t.match(await world.run(departures.read(b1)), { state: 'leaving', progress: undefined });
  await world.run(recovery.close());
});
