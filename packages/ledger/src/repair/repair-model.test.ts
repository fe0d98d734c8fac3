import type { LedgerRecords } from '@daybook/metadata';
import type { EntryId, LedgerId } from '@daybook/proto';
import { below } from '@daybook/runtime';
import type { SimRandom } from '@daybook/runtime/sim';
import t from 'tap';
import type { LedgerWriter } from '../base/ledger-api.ts';
import type { AutoRecovery } from './auto-recovery.ts';
import { payloadOf, type RepairNode, RepairWorld } from './testing/repair-world.ts';

/**
 * Random schedules of writers, auditors and workers over failing bookies and a failing metadata store; then everything that can be mended is mended. One bookie
 * per run, the victim, may lose copies, all of its disks, or go for good: what the quorums promise to survive. Afterwards every ledger must be closed, complete
 * and readable, with all its copies on bookies that are up; and repair must never have touched a segment that was being written.
 *
 * A seed that fails: DAYBOOK_REPAIR_FIRST_SEED=N DAYBOOK_REPAIR_SEEDS=1 node packages/ledger/src/repair/repair-model.test.ts
 */
const firstSeed = Number(process.env.DAYBOOK_REPAIR_FIRST_SEED ?? 1);
const seedsCount = Number(process.env.DAYBOOK_REPAIR_SEEDS ?? 20);

const quorums = [
  [3, 3, 2],
  [3, 2, 2],
  [4, 3, 2],
  [5, 2, 2],
  [2, 2, 2],
] as const;

const password = Buffer.from('secret');
const chaosMs = 60_000;
const healMs = 900_000;

interface OpenLedger {
  writer: LedgerWriter;
  node: RepairNode;
  /** Confirmed to its writer: must never be lost. */
  confirmed: number;
  isDeleted: boolean;
}

class Model {
  readonly world: RepairWorld;
  readonly random: SimRandom;
  readonly nodes: RepairNode[] = [];
  readonly recoveries: AutoRecovery[] = [];
  readonly ledgers: OpenLedger[] = [];
  readonly victim: string;
  readonly down = new Set<string>();
  isVictimGone = false;
  readonly violations: string[] = [];

  constructor(seed: number) {
    this.world = new RepairWorld({ seed, bookiesCount: 6 });
    this.random = this.world.queue.random.fork('model');
    this.victim = `b${1 + below(this.random, 6)}`;
  }

  async start(): Promise<void> {
    for (let i = 0; i < 2; i++) {
      const node = this.world.addNode();
      node.parts.records = this.#guarded(node.parts.records);
      this.nodes.push(node);
      const options = {
        lostBookieRecoveryDelaySeconds: [0, 0, 3][below(this.random, 3)] as number,
        auditorReplicasCheckIntervalMs: 20_000,
        auditorPeriodicCheckIntervalMs: 40_000,
        auditorLedgerVerificationPercentage: 100,
        openLedgerRereplicationGracePeriodMs: 2_000,
        lockReleaseOfFailedLedgerGracePeriodMs: 16_000,
        repairRoundsMax: 3,
        rwRereplicateBackoffMs: 1_000,
      };
      this.recoveries.push(await this.world.autoRecovery(options, node));
    }
    for (const node of this.nodes)
      node.session.setFaults({ delayMsMax: 5, lostReplies: below(this.random, 40), lostRequests: below(this.random, 40) });
  }

  /** Whatever repair writes on a ledger that is not closed leaves its last segment, its state and its end alone. */
  #guarded(records: LedgerRecords): LedgerRecords {
    const guard = new Proxy(records, {
      get: (target, key) => {
        if (key !== 'write') return (Reflect.get(target, key, target) as () => unknown).bind(target);
        return async (ledgerId: LedgerId, metadata: Parameters<LedgerRecords['write']>[1], version: number) => {
          const before = await this.world.admin.records.read(ledgerId);
          if (before?.version === version) {
            const was = before.metadata;
            if (was.state !== metadata.state || was.lastEntryId !== metadata.lastEntryId || was.length !== metadata.length) {
              this.violations.push(`ledger ${ledgerId}: repair changed its state or end`);
            }
            if (was.state !== 'CLOSED' && JSON.stringify(was.segments.at(-1)) !== JSON.stringify(metadata.segments.at(-1))) {
              this.violations.push(`ledger ${ledgerId}: repair changed a live segment`);
            }
          }
          return target.write(ledgerId, metadata, version);
        };
      },
    });
    return guard;
  }

  async addLedger(): Promise<void> {
    const [ensembleSize, writeQuorumSize, ackQuorumSize] = quorums[below(this.random, quorums.length)] as (typeof quorums)[number];
    const node = this.world.addNode();
    try {
      const writer = await this.world.run(node.client.create({ ensembleSize, writeQuorumSize, ackQuorumSize, password }), 60_000);
      const ledger = { writer, node, confirmed: -1, isDeleted: false };
      writer.listen({
        confirmed: (last) => {
          ledger.confirmed = last;
        },
        failed: () => undefined,
      });
      this.ledgers.push(ledger);
    } catch {
      // Too few bookies just now.
    }
  }

  push({ writer }: OpenLedger, count: number): void {
    try {
      for (let i = 0; i < count && !writer.isFull; i++) writer.push(payloadOf(writer.ledgerId, writer.lastAddPushed + 1));
    } catch {
      // Fenced, failed or closed.
    }
  }

  async isVictimWrittenTo(): Promise<boolean> {
    for (const { writer } of this.ledgers) {
      const metadata = await this.world.metadata(writer.ledgerId);
      if (metadata !== undefined && metadata.state !== 'CLOSED' && metadata.segments.at(-1)?.ensemble.includes(this.victim as never)) return true;
    }
    return false;
  }

  async step(): Promise<void> {
    const { random, world } = this;
    const { cluster } = world;
    const some = this.ledgers[below(random, this.ledgers.length)] as OpenLedger;
    const name = `b${1 + below(random, 6)}`;
    const node = this.nodes[below(random, this.nodes.length)] as RepairNode;
    switch (below(random, 14)) {
      case 0:
      case 1:
      case 2:
        for (const ledger of this.ledgers) this.push(ledger, below(random, 10));
        break;
      case 3:
        if (this.ledgers.length < 12) await this.addLedger();
        break;
      case 4:
        some.writer.close().catch(() => undefined);
        break;
      case 5:
        // Its writer's process is killed.
        some.node.session.expire();
        some.node.client.close().catch(() => undefined);
        break;
      case 6:
        if (this.down.size < 2 && !this.down.has(name)) {
          this.down.add(name);
          cluster.kill(name);
        }
        break;
      case 7:
        this.bringBack([...this.down][0]);
        break;
      case 8:
        cluster.bookie(name).stall();
        world.clock.after(500 + below(random, 4_000), () => cluster.bookie(name).resume());
        break;
      case 9:
        cluster.bookie(this.victim).damage(some.writer.ledgerId, below(random, some.confirmed + 1));
        break;
      case 10:
        if (!(await this.isVictimWrittenTo()))
          for (let i = 0; i < 4; i++) cluster.bookie(this.victim).forget(some.writer.ledgerId, below(random, some.confirmed + 1));
        break;
      case 11:
        if (!(await this.isVictimWrittenTo()) && !this.isVictimGone) {
          cluster.bookie(this.victim).wipe();
          if (!this.down.has(this.victim)) cluster.register(this.victim);
        }
        break;
      case 12:
        if (below(random, 2) === 0) node.session.expire();
        else {
          node.session.suspend();
          world.clock.after(below(random, 15_000), () => node.session.resume());
        }
        break;
      case 13:
        if (this.ledgers.length > 6 && below(random, 4) === 0) {
          some.isDeleted = true;
          await world.run(world.admin.records.delete(some.writer.ledgerId));
        }
        break;
    }
  }

  bringBack(name: string | undefined): void {
    if (name === undefined || (name === this.victim && this.isVictimGone)) return;
    this.down.delete(name);
    this.world.cluster.restart(name);
  }

  async chaos(): Promise<void> {
    const { world, random } = this;
    for (let i = 0; i < 5; i++) await this.addLedger();
    const untilMs = world.clock.monoMs() + chaosMs;
    while (world.clock.monoMs() < untilMs) {
      if (this.ledgers.length > 0) await this.step();
      else await this.addLedger();
      await world.runFor(below(random, 1_500));
    }
    if (below(random, 3) === 0) {
      this.isVictimGone = true;
      if (!this.down.has(this.victim)) world.cluster.kill(this.victim);
      this.down.delete(this.victim);
    }
  }

  async heal(): Promise<void> {
    const { world } = this;
    for (const node of this.nodes) {
      node.session.resume();
      node.session.setFaults({ lostReplies: 0, lostRequests: 0, delayMsMax: 2 });
    }
    for (const { bookieId } of [...world.cluster.bookies.values()]) world.cluster.bookie(bookieId).resume();
    for (const name of [...this.down]) this.bringBack(name);
    await world.runFor(20_000);
    for (const { writer, node } of this.ledgers) {
      node.session.resume();
      await world.run(
        writer.close().catch(() => undefined),
        120_000,
      );
    }
    // Whoever owns a ledger recovers it sooner or later.
    for (const { writer, isDeleted } of this.ledgers) {
      if (isDeleted) continue;
      let isClosed = false;
      for (let i = 0; i < 50 && !isClosed; i++) {
        try {
          await world.run(world.admin.client.openWithRecovery(writer.ledgerId, { password }), 120_000);
          isClosed = true;
        } catch {
          await world.runFor(1_000);
        }
      }
      if (!isClosed) this.violations.push(`ledger ${writer.ledgerId} cannot be recovered`);
    }
  }

  async wholeness(): Promise<string[]> {
    const out: string[] = [];
    for (const { writer, isDeleted } of this.ledgers) {
      if (!isDeleted) out.push(...(await this.world.holes(writer.ledgerId)).map((hole) => `ledger ${writer.ledgerId}: ${hole}`));
    }
    return out;
  }

  async verify(): Promise<void> {
    const { world, violations } = this;
    const { underReplication } = (this.recoveries[0] as AutoRecovery).tools;
    const isQuiet = async () => (await underReplication.count()) === 0;
    const isWhole = await world.until(async () => (await this.holesNow()).length === 0 && (await isQuiet()), healMs);
    if (!isWhole) {
      const troubled = this.recoveries.flatMap(({ worker }) =>
        worker.troubled.map(({ ledgerId, reason, rounds }) => `${ledgerId} (${rounds}): ${reason}`),
      );
      await this.#tell();
      violations.push(
        `not whole: ${(await this.wholeness()).join('; ')}; marks ${await world.run(underReplication.count())}; ${troubled.join('; ')}`,
      );
    }
    for (const { writer, confirmed, isDeleted } of this.ledgers) {
      if (isDeleted) continue;
      const reader = await world.run(world.admin.client.openWithRecovery(writer.ledgerId, { password }));
      if (reader.lastAddConfirmed < confirmed)
        violations.push(`ledger ${writer.ledgerId}: ${confirmed} was confirmed, it ends at ${reader.lastAddConfirmed}`);
      if (reader.lastAddConfirmed < 0) continue;
      const entries = await world.run(reader.read(0 as EntryId, reader.lastAddConfirmed));
      if (entries.some(({ entryId, payload }) => !payload.equals(payloadOf(writer.ledgerId, entryId))))
        violations.push(`ledger ${writer.ledgerId}: other content`);
    }
  }

  /** What helps to understand a failed seed. */
  async #tell(): Promise<void> {
    if (seedsCount > 1) return;
    const { locks, underReplication } = (this.recoveries[0] as AutoRecovery).tools;
    const said = this.nodes.flatMap(({ log, parts }) => log.lines.slice(-15).map(({ text, fields }) => `${parts.name}: ${text} ${describe(fields)}`));
    for (const { writer } of this.ledgers) {
      const mark = await this.world.run(underReplication.read(writer.ledgerId));
      if (mark !== undefined) said.push(`marked: ${describe(mark)}, locked by ${await this.world.run(locks.holder(writer.ledgerId))}`);
    }
    t.comment(said.join('\n'));
  }

  /** Without running the world: for use inside {@link RepairWorld.until}. */
  async holesNow(): Promise<string[]> {
    const out: string[] = [];
    for (const { writer, isDeleted } of this.ledgers) {
      if (isDeleted) continue;
      const stored = await this.world.admin.records.read(writer.ledgerId);
      if (stored !== undefined) out.push(...this.world.holesOf(writer.ledgerId, stored.metadata));
    }
    return out;
  }
}

function describe(fields: object): string {
  return JSON.stringify(fields, (_key, value) => (value instanceof Error ? value.message : value));
}

t.test(
  'repair under faults: whatever happens → after mending, every ledger is whole and nothing acknowledged is lost',
  { timeout: 1_800_000 },
  async (t) => {
    for (let seed = firstSeed; seed < firstSeed + seedsCount; seed++) {
      const model = new Model(seed);
      await model.start();
      await model.chaos();
      await model.heal();
      await model.verify();
      t.same(model.violations, [], `seed ${seed}`);
      await model.world.run(Promise.all(model.recoveries.map((recovery) => recovery.close())), 120_000);
    }
  },
);
