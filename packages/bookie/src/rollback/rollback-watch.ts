import { createLedgerRecords, LedgerIds, type MetadataStore, paths, type Watch } from '@daybook/metadata';
import {
  acceptRollback,
  declareRollback,
  encodeClaim,
  leaveBlockOf,
  onOneConnection,
  publishReport,
  type ReportedLedger,
  type Rollback,
  readRollback,
  renewReport,
  wasAcceptedBetween,
  whyIdsAreOlder,
  withdrawReport,
} from '@daybook/metadata/internal';
import { asBookieId, type BookieId, type LedgerId } from '@daybook/proto';
import { type Clock, DaybookError, diskErrors, forEachOf, type Logger, TaskSet } from '@daybook/runtime';
import { WakeUp } from '@daybook/runtime/internal';
import { bookieErrors } from '../errors.ts';
import { KeptIds } from './kept-ids.ts';
import type { Copies, Progress, RecordCopies } from './record-copies.ts';

export interface RollbackWatchOptions {
  store: MetadataStore;
  file: RecordCopies;
  bookieId: BookieId;
  clock: Clock;
  logger: Logger;
  /** The ledgers on this bookie, ascending. */
  held(): Float64Array;
  /** The marker appeared, was accepted or was removed. */
  onChange(rollback: Rollback | undefined): void;
  onFatal(error: unknown): void;
}

/** A rollback of less than this goes unnoticed if no ledger was created or collected meanwhile. */
const heartbeatMs = 10_000;
const pauseMs = 100;
const retryMs = 500;
/** An id is allocated before its record is written, and some never get one. */
const recordWaitMs = 15_000;
const lookUpsPerRoundMax = 1_000;
const concurrentReads = 64;
const recentCopiesMax = 1_000;

/**
 * Detects older metadata, and prepares for it.
 *
 * The bookie keeps rewriting a progress key that nobody else writes, and then stores the key's version on disk. A lower
 * version proves a rollback, whatever other processes have written since. It also copies the records of the ledgers that it
 * holds and of its share of all new ones, and after a rollback reports those that the metadata has lost.
 */
export class RollbackWatch {
  readonly #options: RollbackWatchOptions;
  readonly #tasks: TaskSet;
  readonly #wakeUp: WakeUp;
  readonly #watches: Watch[] = [];
  readonly #kept: KeptIds;
  /** The latest ledgers whose records it has copied. Their first entries need no second copy. */
  readonly #recentlyCopied = new Set<number>();
  /** Ledgers whose records are still to be copied, with the time of the next attempt and of the first. */
  readonly #wanted = new Map<number, { dueMs: number; sinceMs: number; isNew: boolean }>();
  /** Collected ledgers that the file does not have yet. */
  readonly #collected = new Set<number>();
  #progress: Progress | undefined;
  #rollback: Rollback | undefined;
  /** Counts the events after which the metadata may be another copy. */
  #sessionChanges = 0;
  /** The value of `#sessionChanges` when the report was published. */
  #reportedAt: number | undefined;
  #hasReported = false;
  /** When the next round has to advance the progress key, whatever it finds. */
  #comparisonDueMs = 0;
  #members: Promise<string[]> | undefined;
  #turn: Promise<unknown> = Promise.resolve();
  #writing: Promise<unknown> = Promise.resolve();

  constructor(options: RollbackWatchOptions) {
    this.#options = options;
    this.#tasks = new TaskSet((error) => options.onFatal(error));
    this.#wakeUp = new WakeUp(options.clock, this.#tasks.stop);
    this.#kept = new KeptIds(options.store, options.bookieId, () => this.#wakeUp.call());
  }

  get rollback(): Rollback | undefined {
    return this.#rollback;
  }

  /** An embedded store has a position, which serves the same purpose without writes. */
  get hasProgressKey(): boolean {
    return this.#options.store.position === undefined;
  }

  /** The highest value of the id counter that this bookie knows of. */
  get #seenId(): number {
    return this.#kept.followedTo ?? this.#progress?.nextLedgerId ?? 0;
  }

  /** At startup. `why` is other evidence of a rollback. */
  async open(why: string | undefined): Promise<Rollback | undefined> {
    const { progress, copies } = await this.#options.file.read();
    this.#progress = progress;
    this.#wantUncopied(copies);
    if (why !== undefined) await declareRollback(this.#options.store, why);
    await this.#check();
    return this.#rollback;
  }

  async accept(ledgerIdMax: number): Promise<void> {
    await acceptRollback(this.#options.store, Math.max(ledgerIdMax, this.#seenId));
    await this.#check();
  }

  start(): void {
    const onSession = (): void => {
      this.#sessionChanges++;
      this.#kept.forgetShare();
      this.#doubt();
    };
    this.#watches.push(this.#options.store.onSession(onSession));
    for (const path of [paths.rollback.marker, paths.rollback.rollCall, paths.cookies]) this.#watch(path, () => this.#doubt());
    for (const path of [paths.availableBookies, paths.rollback.allProgress]) this.#watch(path, () => this.#kept.forgetShare());
    this.#doubt();
    this.#tasks.run('rollback watch', (stop) => this.#run(stop));
  }

  async close(): Promise<void> {
    const closed = this.#tasks.close();
    for (const watch of this.#watches) watch.stop();
    this.#kept.close();
    // A round may be waiting for the store. It writes nothing to the disk from now on.
    await Promise.race([closed, this.#writing]);
  }

  /** Proves that everything read before this call came from current metadata. Rejects with `BOOKIE_LISTING_REFUSED`. */
  async confirm(): Promise<void> {
    await this.#inTurn(async () => {
      const found = await this.#check();
      // A full disk must not prevent garbage collection.
      if (found !== undefined) await this.#advance(found, true).catch(ignoreOperatingError);
    });
    if (this.#rollback !== undefined) throw bookieErrors.LISTING_REFUSED('it is older than this bookie: run `daybook shell reconcile --dry-run`');
  }

  /** The first entry or fence of a ledger has arrived. */
  noteHeld(ledgerId: number): void {
    if (this.#wanted.has(ledgerId) || this.#recentlyCopied.has(ledgerId)) return;
    this.#want(ledgerId);
    this.#wakeUp.call();
  }

  noteCollected(ledgerId: number): void {
    this.#collected.add(ledgerId);
  }

  #inTurn(task: () => Promise<void>): Promise<void> {
    const result = this.#turn.then(task);
    this.#turn = result.catch(() => undefined);
    return result;
  }

  #doubt(): void {
    this.#comparisonDueMs = 0;
    this.#members = undefined;
  }

  #watch(path: string, onChange: () => void): void {
    const changed = (): void => {
      onChange();
      this.#wakeUp.call();
    };
    this.#watches.push(this.#options.store.watch(path, changed));
  }

  async #run(stop: AbortSignal): Promise<void> {
    const { clock, logger } = this.#options;
    while (!stop.aborted) {
      let waitMs = retryMs;
      try {
        await this.#inTurn(() => this.#round());
        waitMs = this.#rollback === undefined ? this.#untilDueMs() : heartbeatMs;
      } catch (error) {
        ignoreOperatingError(error);
        this.#doubt();
        logger.debug({ error }, 'cannot compare the metadata with this bookie; retrying');
      }
      await clock.sleep(pauseMs, stop);
      await this.#wakeUp.sleep(waitMs);
    }
  }

  #untilDueMs(): number {
    const nowMs = this.#options.clock.monoMs();
    let waitMs = this.#comparisonDueMs - nowMs;
    for (const { dueMs } of this.#wanted.values()) waitMs = Math.min(waitMs, dueMs - nowMs);
    return Math.max(0, waitMs);
  }

  async #round(): Promise<void> {
    const { store, bookieId, file, clock } = this.#options;
    const isDue = (await this.#kept.readShare()) || clock.monoMs() >= this.#comparisonDueMs || this.#collected.size > 0;
    if (isDue) this.#comparisonDueMs = clock.monoMs() + heartbeatMs;
    const found = await this.#check();
    if (found === undefined) this.#doubt();
    if (found === undefined) return onOneConnection(store, (connected) => this.#report(connected));
    if (this.#hasReported) await withdrawReport(store, bookieId);
    this.#hasReported = false;
    await this.#advance(found, isDue);
    this.#kept.watchNext();
    if (file.needsCompaction) await this.#compact();
  }

  /** The metadata's progress; undefined during a rollback, which it declares if it is the first to notice. */
  async #check(): Promise<Progress | undefined> {
    const { store } = this.#options;
    let [rollback, found] = await Promise.all([readRollback(store), this.#readProgress()]);
    if (rollback === undefined && (await this.#whyOlder(found)) !== undefined) {
      // A leader without a quorum may have answered.
      await store.confirmQuorum?.();
      found = await this.#readProgress();
      const why = await this.#whyOlder(found);
      if (why !== undefined) rollback = await declareRollback(store, why);
    }
    const isChanged = rollback?.isAccepted !== this.#rollback?.isAccepted;
    // The process that accepted the rollback may not know the id blocks of the lost history.
    if (isChanged && rollback?.isAccepted) await leaveBlockOf(store, this.#seenId);
    this.#rollback = rollback;
    if (isChanged) this.#options.onChange(rollback);
    return rollback === undefined ? found : undefined;
  }

  async #readProgress(): Promise<Progress> {
    const { store, bookieId } = this.#options;
    this.#members ??= store.children(paths.cookies).catch((error: unknown) => {
      this.#doubt();
      throw error;
    });
    const [cookies, key, nextLedgerId] = await Promise.all([
      this.#members,
      store.get(paths.rollback.progress(bookieId)),
      new LedgerIds(store).nextMin(),
    ]);
    return { version: key?.version ?? -1, nextLedgerId, members: cookies.flatMap((name) => asBookieId(name) ?? []) };
  }

  async #whyOlder({ version, nextLedgerId }: Progress): Promise<string | undefined> {
    const known = this.#progress;
    if (known === undefined) return undefined;
    if (nextLedgerId < this.#seenId) return whyIdsAreOlder(nextLedgerId, this.#seenId);
    if (version >= known.version || (await wasAcceptedBetween(this.#options.store, known.nextLedgerId, nextLedgerId))) return undefined;
    return `it lacks the last ${known.version - version} progress updates of bookie ${this.#options.bookieId}`;
  }

  /** Only the keepers of a new ledger advance their keys, so the store's writes grow with the ledgers, and not also with the bookies. */
  async #advance({ version, nextLedgerId, members }: Progress, isDue: boolean): Promise<void> {
    const { store, bookieId, file } = this.#options;
    const known = this.#progress;
    const newIds = this.#kept.take(nextLedgerId, known?.nextLedgerId ?? nextLedgerId);
    for (const ledgerId of newIds) this.#want(ledgerId, true);
    let firstPendingId = nextLedgerId;
    for (const [ledgerId, { isNew }] of this.#wanted) if (isNew) firstPendingId = Math.min(firstPendingId, ledgerId);
    const claim = encodeClaim({ ...this.#kept.share, firstPendingId });
    if (this.hasProgressKey && (isDue || newIds.length > 0))
      ({ version } = await store.put(paths.rollback.progress(bookieId), claim, version < 0 ? 'absent' : version));
    const progress = { version, nextLedgerId, members };
    this.#progress = progress;
    const { copies, done } = await this.#copyDue();
    for (const ledgerId of this.#collected) copies.set(ledgerId, '');
    this.#collected.clear();
    if (copies.size > 0 || version !== known?.version || nextLedgerId !== known.nextLedgerId) await this.#write(() => file.append(progress, copies));
    for (const ledgerId of done) this.#wanted.delete(ledgerId);
    if (this.#recentlyCopied.size > recentCopiesMax) this.#recentlyCopied.clear();
    for (const [ledgerId, record] of copies) this.#recentlyCopied[record === '' ? 'delete' : 'add'](ledgerId);
  }

  async #write(write: () => Promise<void>): Promise<void> {
    if (this.#tasks.stop.aborted) return;
    const written = write();
    this.#writing = written.catch(() => undefined);
    try {
      await written;
    } catch (error) {
      if (!diskErrors.FULL.is(error)) throw error;
    }
  }

  #want(ledgerId: number, isNew = false): void {
    const nowMs = this.#options.clock.monoMs();
    this.#wanted.set(ledgerId, { dueMs: nowMs, sinceMs: nowMs, isNew });
  }

  #wantUncopied(copies: Copies): void {
    for (const ledgerId of this.#options.held()) if (!copies.has(ledgerId)) this.#want(ledgerId);
  }

  async #copyDue(): Promise<{ copies: Copies; done: number[] }> {
    const { store, clock } = this.#options;
    const nowMs = clock.monoMs();
    // New ledgers go before the backlog of an upgraded bookie.
    const due = [...this.#wanted].filter(([, { dueMs }]) => dueMs <= nowMs).slice(-lookUpsPerRoundMax);
    const copies: Copies = new Map();
    const done: number[] = [];
    await forEachOf(due, concurrentReads, async ([ledgerId, attempt]) => {
      const found = await store.get(paths.ledger(ledgerId));
      const waitedMs = nowMs - attempt.sinceMs;
      attempt.dueMs = nowMs + Math.max(pauseMs, waitedMs);
      if (found !== undefined || waitedMs >= recordWaitMs) done.push(ledgerId);
      if (found !== undefined) copies.set(ledgerId, found.value.toString('base64'));
    });
    return { copies, done };
  }

  /** Drops the copies of deleted ledgers. */
  async #compact(): Promise<void> {
    const { file, held, store } = this.#options;
    const { copies } = await file.read();
    const live = new Set(held());
    await forEachOf([...copies], concurrentReads, async ([ledgerId, record]) => {
      if (record !== '' && !live.has(ledgerId) && (await store.get(paths.ledger(ledgerId))) !== undefined) live.add(ledgerId);
    });
    if ((await this.#check()) === undefined) return;
    for (const ledgerId of held()) live.add(ledgerId);
    for (const ledgerId of copies.keys()) if (!live.has(ledgerId)) copies.delete(ledgerId);
    await this.#write(() => file.replace(this.#progress as Progress, copies));
    this.#wantUncopied(copies);
  }

  async #listed(): Promise<Set<number>> {
    const listed = new Set<number>();
    for await (const ledgerId of createLedgerRecords(this.#options.store).list()) listed.add(ledgerId);
    return listed;
  }

  async #report(store: MetadataStore): Promise<void> {
    const { bookieId, file, held } = this.#options;
    const sessionChanges = this.#sessionChanges;
    this.#hasReported = true;
    // A session can survive a restore, and then owns whatever report the copy holds.
    if (this.#reportedAt === sessionChanges && (await renewReport(store, bookieId))) return;
    await withdrawReport(store, bookieId);
    const rollback = await readRollback(store);
    if (rollback === undefined) return;
    const { copies } = await file.read();
    const listed = await this.#listed();
    const heldIds = new Set(held());
    for (const ledgerId of this.#collected) copies.set(ledgerId, '');
    const firstNewId = rollback.firstPendingId ?? rollback.nextLedgerId;
    const ledgers: ReportedLedger[] = [];
    for (const ledgerId of new Set([...heldIds, ...copies.keys()]) as Set<LedgerId>) {
      const record = copies.get(ledgerId);
      // A new ledger without entries counts too: it may still have a writer, which has to be fenced.
      const isLost = !listed.has(ledgerId) && (heldIds.has(ledgerId) || ledgerId >= firstNewId);
      if (record === '' && !heldIds.has(ledgerId)) ledgers.push({ ledgerId, isCollected: true });
      else if (isLost) ledgers.push({ ledgerId, record: record || undefined });
    }
    const ledgerIdMax = ledgers.reduce((max, { ledgerId }) => Math.max(max, ledgerId), this.#seenId);
    await publishReport(store, bookieId, { ledgerIdMax, ledgers, members: this.#progress?.members });
    this.#reportedAt = sessionChanges;
  }
}

function ignoreOperatingError(error: unknown): void {
  if (!(error instanceof DaybookError) || bookieErrors.FAILED.is(error)) throw error;
}
