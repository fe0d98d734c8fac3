import type { BookieRegistry, Departure, DepartureProgress, Departures, LedgerRecords, VersionedLedger } from '@daybook/metadata';
import { type BookieId, type LedgerId, ledgerId as toLedgerId } from '@daybook/proto';
import type { Clock, Logger } from '@daybook/runtime';
import { repairErrors } from './errors.ts';
import { bookiesOf, type EachLedgerOptions, forEachLedger } from './for-each-ledger.ts';
import { fragmentsOf } from './ledger-check.ts';
import type { RepairPlacement } from './repair-placement.ts';
import { fenceSwaps } from './swap-member.ts';
import type { UnderReplication } from './under-replication.ts';

export interface DepartureAuditDependencies {
  clock: Clock;
  records: LedgerRecords;
  registry: BookieRegistry;
  departures: Departures;
  underReplication: UnderReplication;
  placement: RepairPlacement;
  logger: Logger;
}

/** What is known of one bookie on its way out. */
interface Leaving {
  /** Ledgers that named it when somebody looked last. */
  left: Set<LedgerId>;
  total: number;
  startedMs: number;
  movedMs: number;
  markedMs: number;
}

const pollMsMin = 1_000;
const pollMsMax = 10_000;
/** Reading records of ledgers that are still to be moved shall not keep the metadata store busy. */
const recordsPerSecond = 1_000;
const remarkMs = 60_000;
/** A writer may have chosen the bookie just before it heard that it takes no entries; by then it has replaced it. */
const quietMs = 5_000;

/**
 * Empties the bookies that leave the cluster: marks all ledgers that name them, so that the workers move the copies, tells how far that is, and proves by a
 * complete listing that nothing names a bookie any more before it counts as `left`. All it must remember is in the metadata, so the next auditor goes on.
 */
export class DepartureAudit {
  readonly #d: DepartureAuditDependencies;
  readonly #leaving = new Map<BookieId, Leaving>();
  readonly #quietSinceMs = new Map<BookieId, number>();
  /** Ledgers whose record could not be decoded in this round. They may reference any bookie. */
  readonly #unreadable = new Set<LedgerId>();

  constructor(dependencies: DepartureAuditDependencies) {
    this.#d = dependencies;
  }

  /** One look at all of them; resolves to the milliseconds until the next, undefined when nobody leaves. */
  async look(stop: AbortSignal): Promise<number | undefined> {
    const departures = (await this.#d.departures.list()).filter(({ state }) => state === 'leaving');
    const quiet = this.#quiet(departures);
    this.#unreadable.clear();
    this.#forgetOthers(new Set(quiet.map(({ bookieId }) => bookieId)));
    const unlisted = quiet.filter(({ bookieId }) => (this.#leaving.get(bookieId)?.left.size ?? 0) === 0);
    if (unlisted.length > 0) await this.#list(unlisted, stop);
    await this.#lookAtLeft(stop);
    for (const departure of quiet) await this.#tell(departure, quiet);
    for (const departure of departures) await this.#requestReadOnly(departure);
    if (departures.length === 0) return undefined;
    const leftCount = quiet.reduce((sum, { bookieId }) => sum + (this.#leaving.get(bookieId)?.left.size ?? 0), 0);
    return Math.max(pollMsMin, Math.min(pollMsMax, (leftCount * 1_000) / recordsPerSecond));
  }

  /** Those that have taken no entries for a while: a bookie obeys the wish by itself, and one that is away takes none. */
  #quiet(departures: readonly Departure[]): Departure[] {
    const nowMs = this.#d.clock.monoMs();
    const isWritable = ({ bookieId }: Departure) => this.#d.registry.get(bookieId)?.isWritable === true;
    for (const bookieId of this.#quietSinceMs.keys()) {
      if (!departures.some((departure) => departure.bookieId === bookieId && !isWritable(departure))) this.#quietSinceMs.delete(bookieId);
    }
    return departures.filter((departure) => {
      if (isWritable(departure)) return false;
      const sinceMs = this.#quietSinceMs.getOrInsertComputed(departure.bookieId, () => nowMs);
      return nowMs - sinceMs >= quietMs;
    });
  }

  /** An Apache bookie knows nothing of departures, and any client may place new ledgers on it while it is writable. */
  async #requestReadOnly(departure: Departure): Promise<void> {
    const { registry, departures, clock } = this.#d;
    const bookie = registry.get(departure.bookieId);
    if (!bookie?.isApache || !bookie.isWritable) return;
    const heldUpBy =
      'this Apache bookie is still writable: PUT {"readOnly":true} to its /api/v1/bookie/state/readonly, or restart it with forceReadOnlyBookie=true';
    const progress = { ledgersTotal: 0, ledgersLeft: 0, movedAtMs: departure.sinceMs, ...departure.progress, lookedAtMs: clock.wallMs(), heldUpBy };
    await departures.update(departure, { state: 'leaving', progress });
  }

  #forgetOthers(wanted: ReadonlySet<BookieId>): void {
    for (const bookieId of this.#leaving.keys()) if (!wanted.has(bookieId)) this.#leaving.delete(bookieId);
  }

  #scanOptions(stop: AbortSignal): EachLedgerOptions {
    return { records: this.#d.records, logger: this.#d.logger, stop, onUnreadable: (ledgerId) => this.#unreadable.add(ledgerId) };
  }

  /** A repair that chose a bookie while it was writable must not add it to a record after the listing. */
  async #fenceRepairs(stop: AbortSignal): Promise<void> {
    const { records, underReplication } = this.#d;
    const ledgerIds = Array.from(await underReplication.locks.lockedLedgers(), (id) => toLedgerId(id));
    await forEachLedger({ ...this.#scanOptions(stop), ledgerIds }, (ledgerId, stored) => fenceSwaps(records, ledgerId, stored));
  }

  /** Reads every record, once for all of them; whoever is named nowhere has left. */
  async #list(departures: readonly Departure[], stop: AbortSignal): Promise<void> {
    const { logger, clock, departures: wishes } = this.#d;
    await this.#fenceRepairs(stop);
    const named = new Map<BookieId, Set<LedgerId>>(departures.map(({ bookieId }) => [bookieId, new Set()]));
    await forEachLedger(this.#scanOptions(stop), (ledgerId, stored) => {
      for (const bookieId of bookiesOf(stored)) named.get(bookieId)?.add(ledgerId);
    });
    const nowMs = clock.monoMs();
    for (const departure of departures) {
      const { bookieId } = departure;
      const left = new Set([...(named.get(bookieId) ?? []), ...this.#unreadable]);
      const before = this.#leaving.get(bookieId);
      if (left.size === 0) {
        const progress = this.#progressOf({ total: before?.total ?? 0, left, startedMs: nowMs, movedMs: nowMs, markedMs: nowMs });
        if (await wishes.update(departure, { state: 'left', progress }))
          logger.info({ bookieId }, 'a bookie has left: no ledger references it any more');
        this.#leaving.delete(bookieId);
        continue;
      }
      const total = Math.max(left.size + (before?.total ?? 0), departure.progress?.ledgersTotal ?? 0);
      const startedMs = before?.startedMs ?? nowMs;
      this.#leaving.set(bookieId, { left, total, startedMs, movedMs: nowMs, markedMs: Number.NEGATIVE_INFINITY });
      if (before === undefined) logger.info({ bookieId, ledgers: left.size }, 'a bookie is leaving: moving its replicas to other bookies');
    }
  }

  /** Which of the ledgers have lost the bookie, or are gone altogether. */
  async #lookAtLeft(stop: AbortSignal): Promise<void> {
    const { clock, underReplication } = this.#d;
    const ledgerIds = new Set([...this.#leaving.values()].flatMap(({ left }) => [...left]));
    if (ledgerIds.size === 0) return;
    const still = new Map<LedgerId, ReadonlySet<BookieId>>();
    await forEachLedger({ ...this.#scanOptions(stop), ledgerIds }, (ledgerId, stored) => void still.set(ledgerId, bookiesOf(stored)));
    const nowMs = clock.monoMs();
    for (const [bookieId, leaving] of this.#leaving) {
      const before = leaving.left.size;
      for (const ledgerId of leaving.left) if (!still.get(ledgerId)?.has(bookieId) && !this.#unreadable.has(ledgerId)) leaving.left.delete(ledgerId);
      if (leaving.left.size < before) leaving.movedMs = nowMs;
      // Again after a while: a mark may have been taken away by somebody who saw the bookie writable for a moment.
      if (nowMs - Math.max(leaving.markedMs, leaving.movedMs) < remarkMs && leaving.markedMs > Number.NEGATIVE_INFINITY) continue;
      for (const ledgerId of leaving.left) if (!this.#unreadable.has(ledgerId)) await underReplication.mark(ledgerId, [bookieId]);
      leaving.markedMs = nowMs;
    }
  }

  async #tell(departure: Departure, all: readonly Departure[]): Promise<void> {
    const leaving = this.#leaving.get(departure.bookieId);
    if (leaving === undefined) return;
    const progress = this.#progressOf(leaving);
    const heldUpBy = await this.#obstacle(departure.bookieId, leaving, all);
    if (heldUpBy !== undefined && heldUpBy !== departure.progress?.heldUpBy) {
      this.#d.logger.warn({ bookieId: departure.bookieId, ledgersLeft: leaving.left.size, heldUpBy }, 'a bookie cannot leave yet');
    }
    await this.#d.departures.update(departure, { state: 'leaving', progress: heldUpBy === undefined ? progress : { ...progress, heldUpBy } });
  }

  #progressOf({ total, left, startedMs, movedMs }: Leaving): DepartureProgress {
    const { clock } = this.#d;
    const nowMs = clock.monoMs();
    const wallMs = clock.wallMs();
    const done = total - left.size;
    const remainingMs = left.size === 0 ? 0 : done === 0 ? undefined : Math.round(((nowMs - startedMs) / done) * left.size);
    return {
      ledgersTotal: total,
      ledgersLeft: left.size,
      lookedAtMs: wallMs,
      movedAtMs: wallMs - (nowMs - movedMs),
      ...(remainingMs === undefined ? {} : { remainingMs }),
    };
  }

  /** Looked for in one of the ledgers that are left: they mostly wait for the same. */
  async #obstacle(bookieId: BookieId, { left }: Leaving, all: readonly Departure[]): Promise<string | undefined> {
    const [unreadable] = this.#unreadable;
    if (unreadable !== undefined) return repairErrors.RECORD_UNREADABLE(unreadable, bookieId).message;
    const [ledgerId] = left;
    const stored = ledgerId === undefined ? undefined : await this.#d.records.read(ledgerId);
    if (stored === undefined) return undefined;
    const avoided = all.map((departure) => departure.bookieId);
    return this.#withoutSpare(stored, bookieId, avoided) ? this.#tooFewBookies(stored) : this.#stillWritten(stored, bookieId, ledgerId as LedgerId);
  }

  #withoutSpare({ metadata }: VersionedLedger, bookieId: BookieId, avoided: readonly BookieId[]): boolean {
    return metadata.segments.some(({ ensemble }) => {
      const index = ensemble.indexOf(bookieId);
      return index >= 0 && this.#d.placement.spares({ sizes: metadata, ensemble, index, avoided }).length === 0;
    });
  }

  #tooFewBookies({ metadata }: VersionedLedger): string {
    const { placement } = this.#d;
    return `its ledgers need ${metadata.ensembleSize} bookies, and only ${placement.writableCount(metadata)} others are writable (${placement.describeWritable(metadata)}): add a bookie, or keep this one`;
  }

  #stillWritten({ metadata }: VersionedLedger, bookieId: BookieId, ledgerId: LedgerId): string | undefined {
    const isOpen = fragmentsOf(metadata).some(({ isClosed, ensemble }) => !isClosed && ensemble.includes(bookieId));
    return isOpen ? `ledger ${ledgerId} is still open: it is closed after a grace period for its writer to replace the bookie` : undefined;
  }
}
