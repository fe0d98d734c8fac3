import type { VersionedLedger } from '@daybook/metadata';
import type { BookieId, LedgerId } from '@daybook/proto';
import { DaybookError } from '@daybook/runtime';
import { RateLimit } from '@daybook/runtime/internal';
import { abortAny } from './abort-any.ts';
import { ownCount } from './entry-runs.ts';
import { forEachLedger } from './for-each-ledger.ts';
import { fragmentsOf } from './ledger-check.ts';
import { type LedgerRepairDependencies, repairLedger } from './ledger-repair.ts';
import type { UnderReplication } from './under-replication.ts';

export interface RebalanceDependencies extends LedgerRepairDependencies {
  underReplication: UnderReplication;
}

export interface RebalanceRequest {
  /** What is copied a second at most. */
  bytesPerSecond: number;
  /** May abort at any time: each ledger is moved as a whole or not at all. */
  stop: AbortSignal;
  onProgress(progress: RebalanceProgress): Promise<void> | undefined;
}

export interface RebalanceProgress {
  ledgersMoved: number;
  bytesMoved: number;
  /** Until all bookies have about the same; an estimate from the sizes of ledgers. */
  bytesLeft: number;
}

/** A bookie this near to its share is left alone: what is written meanwhile moves more. */
const toleratedShare = 0.05;

/**
 * New bookies take new ledgers at once; this moves old ones to them, from whoever has more than its share of all bytes. Copies are made first, as in a repair, and
 * ledgers that are still written or being repaired stay where they are. Rejects with `REPAIR_STOPPED`.
 */
export async function rebalance(dependencies: RebalanceDependencies, request: RebalanceRequest): Promise<RebalanceProgress> {
  const loads = await loadsOf(dependencies, request.stop);
  const progress = { ledgersMoved: 0, bytesMoved: 0, bytesLeft: loads.surplusBytes() };
  await request.onProgress(progress);
  const rate = new RateLimit({ clock: dependencies.clock, bytesPerSecond: request.bytesPerSecond });
  const { records, logger } = dependencies;
  // One at a time: this is to be unnoticeable, not fast.
  await forEachLedger({ records, logger, stop: request.stop, concurrentMax: 1 }, async (ledgerId, first) => {
    if (loads.sourceIn(first) === undefined) return;
    const onBytes = (bytes: number): void => {
      progress.bytesMoved += bytes;
    };
    // When every zone has a new bookie, each replica may have to move.
    let stored: VersionedLedger | undefined = first;
    for (let movesCount = 0; stored !== undefined && movesCount < first.metadata.ensembleSize; movesCount++) {
      const source = loads.sourceIn(stored);
      if (source === undefined || !(await move({ ...dependencies, rate }, { ledgerId, source, loads, stop: request.stop, onBytes }))) break;
      const after = await records.read(ledgerId);
      loads.moved(stored, source.bookieId, after);
      stored = after;
      if (movesCount === 0) progress.ledgersMoved++;
    }
    progress.bytesLeft = loads.surplusBytes();
    await request.onProgress(progress);
  });
  // What is uneven now is less than one ledger makes.
  return { ...progress, bytesLeft: 0 };
}

async function loadsOf({ records, logger, registry, placement }: RebalanceDependencies, stop: AbortSignal): Promise<Loads> {
  const bookies = registry.list().flatMap(({ bookieId, isWritable }) => (isWritable ? [bookieId] : []));
  const hasRegions = new Set(bookies.map((bookieId) => placement.locationOf?.(bookieId).region)).size > 1;
  const loads = new Loads(new Map(bookies.map((bookieId) => [bookieId, placement.locationOf?.(bookieId)[hasRegions ? 'region' : 'rack']])));
  await forEachLedger({ records, logger, stop }, (_ledgerId, stored) => loads.add(stored));
  return loads;
}

/** A replica of one ledger. */
interface Source {
  readonly bookieId: BookieId;
  readonly bytes: number;
}

interface Move {
  ledgerId: LedgerId;
  source: Source;
  loads: Loads;
  stop: AbortSignal;
  onBytes(bytes: number): void;
}

/** False when it was left where it is: somebody repairs it, or it has no better place. */
async function move(dependencies: RebalanceDependencies, { ledgerId, source, loads, stop, onBytes }: Move): Promise<boolean> {
  const { underReplication, logger, registry } = dependencies;
  if ((await underReplication.read(ledgerId)) !== undefined) return false;
  const lock = await underReplication.locks.tryLock(ledgerId);
  if (lock === undefined) return false;
  const end = abortAny([lock.lost, stop]);
  try {
    const { outcome } = await repairLedger(dependencies, {
      ledgerId,
      presence: (bookieId) => (bookieId === source.bookieId ? 'gone' : registry.get(bookieId) === undefined ? 'away' : 'up'),
      isAvoided: (bookieId) => !loads.hasRoom(bookieId, source),
      closesOpen: false,
      keepsSpread: true,
      stop: end.signal,
      onCopied: ({ bytes }) => onBytes(bytes),
    });
    return outcome === 'whole';
  } catch (error) {
    if (!(error instanceof DaybookError) || stop.aborted) throw error;
    logger.warn({ ledgerId, error }, 'a ledger could not be moved, and stays where it is');
    return false;
  } finally {
    end.stop();
    await lock.release();
  }
}

/** Estimated bytes of closed ledgers on each writable bookie, and each one's share. */
class Loads {
  readonly #bytes: Map<BookieId, number>;
  readonly #zones: ReadonlyMap<BookieId, string | undefined>;
  readonly #zonesCount: number;
  /** Ledgers have a replica in every zone, so only bookies of the same zone can share a load. */
  #isPerZone = false;

  constructor(zones: ReadonlyMap<BookieId, string | undefined>) {
    this.#bytes = new Map([...zones.keys()].map((bookieId) => [bookieId, 0]));
    this.#zones = zones;
    this.#zonesCount = new Set(zones.values()).size;
  }

  add(stored: VersionedLedger): void {
    this.#isPerZone ||= stored.metadata.writeQuorumSize >= this.#zonesCount;
    for (const [bookieId, bytes] of bytesByBookie(stored)) this.#change(bookieId, bytes);
  }

  /** By what the record says now about who has what. */
  moved(before: VersionedLedger, source: BookieId, after: VersionedLedger | undefined): void {
    for (const [bookieId, bytes] of bytesByBookie(before)) this.#change(bookieId, -bytes);
    if (after === undefined) return;
    for (const [bookieId, bytes] of bytesByBookie(after)) if (bookieId !== source) this.#change(bookieId, bytes);
  }

  /** The member with the most above its share, if moving its replica makes things more even. */
  sourceIn(stored: VersionedLedger): Source | undefined {
    if (stored.metadata.state !== 'CLOSED') return undefined;
    let best: (Source & { surplus: number }) | undefined;
    for (const [bookieId, bytes] of bytesByBookie(stored)) {
      const surplus = this.#surplus(bookieId);
      if (bytes === 0 || surplus <= (best?.surplus ?? 0)) continue;
      if ([...this.#bytes.keys()].some((other) => this.hasRoom(other, { bookieId, bytes }))) best = { bookieId, bytes, surplus };
    }
    return best;
  }

  /** The target must end up emptier than the source is now, or the replica would move back and forth. */
  hasRoom(bookieId: BookieId, source: Source): boolean {
    const load = this.#bytes.get(bookieId) ?? Number.POSITIVE_INFINITY;
    const isBetter = load + source.bytes * (1 + toleratedShare) < (this.#bytes.get(source.bookieId) ?? 0);
    return isBetter && this.#sharesWith(bookieId, source.bookieId) && load < this.#shareOf(source.bookieId);
  }

  surplusBytes(): number {
    let sum = 0;
    for (const bookieId of this.#bytes.keys()) sum += this.#surplus(bookieId);
    return Math.round(sum);
  }

  #sharesWith(one: BookieId, other: BookieId): boolean {
    return !this.#isPerZone || this.#zones.get(one) === this.#zones.get(other);
  }

  #shareOf(bookieId: BookieId): number {
    const loads = [...this.#bytes].filter(([other]) => this.#sharesWith(bookieId, other));
    return loads.reduce((sum, [, bytes]) => sum + bytes, 0) / Math.max(1, loads.length);
  }

  #surplus(bookieId: BookieId): number {
    const share = this.#shareOf(bookieId);
    const above = (this.#bytes.get(bookieId) ?? 0) - share;
    return above > share * toleratedShare ? above : 0;
  }

  #change(bookieId: BookieId, bytes: number): void {
    const before = this.#bytes.get(bookieId);
    if (before !== undefined) this.#bytes.set(bookieId, before + bytes);
  }
}

/** As if all entries of a ledger were equally long. */
export function bytesByBookie({ metadata }: Pick<VersionedLedger, 'metadata'>): Map<BookieId, number> {
  const bytes = new Map<BookieId, number>();
  const bytesPerEntry = metadata.length / Math.max(1, metadata.lastEntryId + 1);
  for (const { ensemble, firstEntryId: first, lastEntryId: last } of fragmentsOf(metadata)) {
    for (const [index, bookieId] of ensemble.entries()) {
      bytes.set(bookieId, (bytes.get(bookieId) ?? 0) + ownCount(metadata, index, { first, last }) * bytesPerEntry);
    }
  }
  return bytes;
}
