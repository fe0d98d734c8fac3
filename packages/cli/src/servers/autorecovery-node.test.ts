// Level: unit

import { RepairWorld } from '@daybook/ledger/testing';
import { registerBookie } from '@daybook/metadata';
import type { LedgerId } from '@daybook/proto';
import { loadConfig, Metrics } from '@daybook/runtime';
import t, { type Test } from 'tap';
import { autoRecoveryProcessConfigSchema } from '../members/autorecovery-config.ts';
import { startAutoRecoveryNode } from './autorecovery-node.ts';

const kibibyte = 1024;

/** Four bookies and an autorecovery process, which has its settings as from `--set`. */
async function started(t: Test, settings: Record<string, number>) {
  const world = new RepairWorld();
  const { clock, cluster } = world;
  const { session: store, parts } = world.addNode();
  const registrations = new Map();
  for (const bookie of cluster.registry.list())
    registrations.set(bookie.bookieId, await world.run(registerBookie(world.admin.session, bookie, { clock })));
  const flags = Object.fromEntries(Object.entries({ lostBookieRecoveryDelay: 0, ...settings }).map(([name, value]) => [name, String(value)]));
  const config = loadConfig({ schema: autoRecoveryProcessConfigSchema, flags: { metadata: 'zk://127.0.0.1:1/unused', ...flags } });
  const metrics = new Metrics();
  const connect = ({ bookieId }) => cluster.bookie(bookieId).connect();
  const node = await world.run(startAutoRecoveryNode({ parts: { ...parts, metrics }, config, store, connect, name: 'repair' }));
  t.teardown(() => world.run(node.close()));
  const lose = async (name: string): Promise<void> => {
    cluster.kill(name);
    await world.run(registrations.get(name).close());
  };
  /** A closed ledger of 300 KiB with a replica on each of the first three bookies. */
  const largeLedger = async (): Promise<LedgerId> => {
    cluster.register('b4', { isWritable: false });
    const writer = await world.run(world.admin.client.create({ ensembleSize: 3, writeQuorumSize: 3, ackQuorumSize: 3, password: Buffer.alloc(0) }));
    await world.run(Promise.all(Array.from({ length: 30 }, () => writer.append(Buffer.alloc(10 * kibibyte)))));
    await world.run(writer.close());
    return writer.ledgerId;
  };
  const metric = async (name: string): Promise<number> => Number(new RegExp(`^${name}\\S* (\\d+)`, 'm').exec(await metrics.text())?.[1] ?? 0);
  return { world, tools: node.recovery.tools, lose, largeLedger, metric };
}

const checks = {
  auditorPeriodicBookieCheckInterval: 'auditor_AUDIT_BOOKIES_TIME_count',
  auditorPeriodicCheckInterval: 'auditor_CHECK_ALL_LEDGERS_TIME_count',
  auditorPeriodicPlacementPolicyCheckInterval: 'auditor_PLACEMENT_POLICY_CHECK_TIME_count',
  auditorReplicasCheckInterval: 'auditor_REPLICAS_CHECK_TIME_count',
};

for (const setting of Object.keys(checks))
  t.test(`${setting} → its check alone runs at that interval, and 0 disables it`, async (t) => {
    for (const [intervalSeconds, expected] of [
      [20, 3],
      [0, 0],
    ]) {
      const { world, metric } = await started(t, { [setting]: intervalSeconds });
      const counts = () => Promise.all(Object.values(checks).map(metric));
      // A new auditor begins with a round of every enabled check.
      await world.runFor(30_000);
      const before = await counts();
      await world.runFor(60_000);
      const after = await counts();
      t.strictSame(
        after.map((count, index) => count - before[index]),
        Object.keys(checks).map((name) => (name === setting ? expected : 0)),
      );
      t.equal((await metric(checks[setting])) > 0, intervalSeconds > 0);
    }
  });

t.test('concurrentLedgerRepairs → that many large ledgers are repaired at a time, also without periodic audits', async (t) => {
  for (const [settings, expected] of [
    [{}, 4],
    [{ concurrentLedgerRepairs: 2, auditorPeriodicBookieCheckInterval: 0 }, 2],
  ]) {
    const { world, tools, lose, largeLedger } = await started(t, settings);
    const ledgerIds: LedgerId[] = [];
    while (ledgerIds.length < 5) ledgerIds.push(await largeLedger());
    world.cluster.bookie('b4').delayMs = 500;
    await lose('b1');
    await world.runFor(300);
    const holders = await world.run(Promise.all(ledgerIds.map((ledgerId) => tools.locks.holder(ledgerId))));
    t.equal(holders.filter((holder) => holder !== undefined).length, expected);
    t.ok(await world.areWhole(ledgerIds, 30_000));
  }
});

t.test('replicationRateByBytes → a repair takes as long as its bytes need', async (t) => {
  const secondsWith = async (settings: Record<string, number>): Promise<number> => {
    const { world, lose, largeLedger } = await started(t, settings);
    const ledgerId = await largeLedger();
    const startMs = world.queue.nowMs;
    await lose('b1');
    await world.areWhole([ledgerId], 60_000);
    return Math.round((world.queue.nowMs - startMs) / 1000);
  };
  t.equal(await secondsWith({}), 0);
  // The 300 KiB take 10 s, less the part that passes before the first wait.
  const seconds = await secondsWith({ replicationRateByBytes: 30 * kibibyte });
  t.ok(seconds >= 8 && seconds <= 10, `${seconds} s`);
});

t.test('openLedgerRereplicationGracePeriod → an open ledger on a lost bookie is closed after that time', async (t) => {
  const secondsWith = async (settings: Record<string, number>): Promise<number> => {
    const { world, lose } = await started(t, settings);
    const writer = world.addNode();
    const ledgerId = await world.ledger({ count: 1, isOpen: true, node: writer });
    await world.run(writer.client.close());
    const startMs = world.queue.nowMs;
    await lose((await world.ensemble(ledgerId))[0]);
    await world.until(async () => (await world.admin.records.read(ledgerId)).metadata.state === 'CLOSED', 60_000);
    return Math.round((world.queue.nowMs - startMs) / 1000);
  };
  t.strictSame([await secondsWith({}), await secondsWith({ openLedgerRereplicationGracePeriod: 5000 })], [30, 5]);
});

t.test('lockReleaseOfFailedLedgerGracePeriod → a failing repair is retried after 1/32 of it, and then ever later', async (t) => {
  const failuresWith = async (settings: Record<string, number>): Promise<number> => {
    const { world, lose, largeLedger, metric } = await started(t, settings);
    await largeLedger();
    await lose('b4');
    await lose('b1');
    await world.runFor(20_000);
    return metric('replication_worker_NUM_DEFER_LEDGER_LOCK_RELEASE_OF_FAILED_LEDGER');
  };
  // By default, the attempts come after 0 and 9.4 s. With the setting, they come after 0, 1, 3, 7 and 15 s.
  t.strictSame([await failuresWith({}), await failuresWith({ lockReleaseOfFailedLedgerGracePeriod: 32_000 })], [2, 5]);
});
