import { RepairWorld } from '@daybook/ledger/testing';
import { createBookieTopology, paths } from '@daybook/metadata';
import { readBookieScaling, readPlacementFacts, recordZone } from '@daybook/metadata/internal';
import { Metrics } from '@daybook/runtime';
import t, { type Test } from 'tap';
import { startAutoscaler } from './autoscaler.ts';
import { autoscalerOptions } from './autoscaler-options.ts';

const policy = { min: 3, max: 6, diskShare: 0.6, writeBytesPerSecond: 1e8, lookaheadMs: 300_000, downDelayMs: 600_000 };

/** Bookies `set-N` in three zones, with real autorecovery. `scale` stands for the API server, and `usedShares` for the disks. */
async function cluster(t: Test, count: number) {
  const world = new RepairWorld({ bookiesCount: 0 });
  const store = world.admin.session;
  const usedShares: number[] = [];
  const add = async (usedShare: number): Promise<void> => {
    const ordinal = usedShares.push(usedShare) - 1;
    await world.run(recordZone(store, `set-${ordinal}`, 'abc'[ordinal % 3]));
    world.cluster.addBookie(`set-${ordinal}`).diskSpace = () => ({ totalBytes: 1e9, freeBytes: Math.round(1e9 * (1 - usedShares[ordinal])) });
  };
  for (let ordinal = 0; ordinal < count; ordinal++) await add(0.1);
  const topology = await world.run(createBookieTopology(store));
  const scale = { replicas: count, failure: undefined, readFailure: undefined };
  const set = async (replicas: number) => {
    if (scale.failure === undefined) scale.replicas = replicas;
    return scale.failure;
  };
  const start = async (mode: 'apply' | 'recommend' | 'off') => {
    const node = world.addNode();
    const recovery = await world.autoRecovery({}, node);
    const metrics = new Metrics();
    const options =
      mode === 'off' ? undefined : { mode, policy, setName: 'set', readScale: async () => scale.readFailure ?? { replicas: scale.replicas, set } };
    const autoscaler = startAutoscaler({ recovery, store: node.session, topology, metrics }, options);
    const stop = () => world.run(autoscaler.close().then(() => recovery.close()));
    t.teardown(stop);
    return { stop, recovery, desired: async () => /^daybook_bookies_desired\S* (\d+)/m.exec(await metrics.text())?.[1] };
  };
  return {
    world,
    scale,
    usedShares,
    add,
    start,
    record: () => world.run(readBookieScaling(store)),
    facts: () => world.run(readPlacementFacts(store)),
  };
}

t.test('autoscaler: disks fill → scales once, steers writes away and rebalances; switched off, it leaves nothing behind', async (t) => {
  const { world, scale, usedShares, add, start, record, facts } = await cluster(t, 3);
  const leader = await start('apply');
  const follower = await start('apply');
  usedShares.fill(0.75);
  await world.runFor(30_000);
  t.match(await record(), { replicas: 6, reason: /waiting for new bookies/, decisions: { length: 1, 0: { from: 3, to: 6 } } });
  t.same([scale.replicas, await leader.desired(), await follower.desired()], [6, '6', '6']);
  for (let count = 0; count < 3; count++) await add(0);
  await world.runFor(30_000);
  t.same((await facts()).crowded, ['set-0', 'set-1', 'set-2']);
  t.match(await world.run(leader.recovery.tools.rebalancing.read()), { state: 'done' });

  usedShares.fill(0.8, 3);
  await world.runFor(10_000);
  t.match((await record()).obstacle, { cause: /the maximum is 6/ });
  usedShares.fill(0, 3);
  await world.runFor(10_000);
  for (const one of [leader, follower]) await one.stop();
  await world.runFor(130_000);
  t.equal(await follower.desired(), undefined, 'an outdated count is not exported');
  await start('off');
  await world.runFor(30_000);
  t.same([await record(), (await facts()).crowded], [undefined, []]);
});

t.test('autoscaler: scale-down → waits for the delay again under a new auditor, for repairs, and keeps what ensembles need', async (t) => {
  const { world, scale, start, record } = await cluster(t, 6);
  await world.ledger({ count: 3, quorum: [5, 3, 2] });
  const first = await start('apply');
  await world.runFor(500_000);
  await first.stop();
  const { recovery } = await start('apply');
  await world.runFor(500_000);
  await world.run(recovery.tools.settings.setEnabled(false));
  t.equal(scale.replicas, 6);
  await world.runFor(200_000);
  t.match(await record(), { desired: 6, reason: /autorecovery is disabled/ });
  await world.run(recovery.tools.settings.setEnabled(true));
  await world.runFor(1_000_000);
  t.match(await record(), { replicas: 5, reason: /ledgers need 5/, decisions: { length: 1, 0: { from: 6, to: 5 } } });
});

t.test("autoscaler: a ledger's metadata is unreadable → no scale-down, and the record names the ledger", async (t) => {
  const { world, scale, start, record } = await cluster(t, 6);
  await world.run(world.admin.session.put(paths.ledger(7), Buffer.from('damaged'), 'absent'));
  await start('apply');
  await world.runFor(900_000);
  t.equal(scale.replicas, 6);
  t.match((await record()).reason, /metadata of ledger 7 is unreadable/);
});

t.test('autoscaler: only recommending, or refused by the API server → the count stays, and the record says so', async (t) => {
  for (const mode of ['recommend', 'apply'] as const) {
    const { world, scale, usedShares, start, record } = await cluster(t, 3);
    if (mode === 'apply') scale.failure = { why: 'denied', status: 403 };
    usedShares.fill(0.7);
    const { desired } = await start(mode);
    await world.runFor(60_000);
    const { decisions, obstacle } = await record();
    t.same([scale.replicas, await desired(), decisions.length, obstacle?.cause], mode === 'apply' ? [3, '6', 0, 'denied'] : [3, '6', 1, undefined]);
  }
});

t.test('autoscaler: the StatefulSet cannot be read → a problem only once that lasts', async (t) => {
  const { world, scale, start, record } = await cluster(t, 3);
  const { desired } = await start('apply');
  scale.readFailure = { why: 'not found', status: 404 };
  await world.runFor(30_000);
  t.same([(await record()).obstacle, await desired()], [undefined, undefined]);
  await world.runFor(60_000);
  t.match((await record()).obstacle, { cause: 'not found' });
});

t.test('autoscaler: settings that cannot work → refused by name', async (t) => {
  const given = { bookieScaling: 'apply', bookieScalingMin: 3, bookieScalingMax: 6, bookieScalingStatefulSet: 'set' };
  const cases = [
    [{ bookieScalingMin: 7 }, /greater than bookieScalingMax/],
    [{ bookieScalingStatefulSet: undefined }, /needs bookieScalingStatefulSet/],
    [{}, /only in a Kubernetes pod/],
  ];
  for (const [change, message] of cases) t.throws(() => autoscalerOptions({ ...given, ...change }, { environment: {} }), { message });
});
