import { comparePositions, entryId, type Position } from '@daybook/proto';
import type { BudgetWaiter, Clock } from '@daybook/runtime';
import { backoffMs, takeTurn } from '@daybook/runtime/internal';
import type { MemoryAccount } from '../../../common/memory/fair-budget.ts';
import { smallMessageBytes } from '../../../common/memory/message-memory.ts';
import type { ManagedLedger, StoredEntry } from '../../../storage/managed-ledger-api.ts';
import { lastStable } from '../../../storage/visibility.ts';
import type { RedeliveryRun } from '../base/ready-messages.ts';
import type { CompactedReads, ReadResult, Selection } from './compacted-reads.ts';
import type { SubscriptionHost } from './subscription-parts.ts';
import type { MatchingEntries } from './topic-index.ts';

/** A read starts small and grows up to this many times while the backlog fills every read. */
const entriesGrowthMax = 10;
/** A user's filtered reads are short, because they lengthen the turns of the event loop. */
const userEntriesMax = 200;
/** Entries that a filter rejects need no room. */
export const filteredReadMin = 100;
/** An estimate of how fast entries are read and written to sockets. */
const bytesPerMs = 256 * 1024;
const retryDelayMinMs = 100;
const retryDelayMaxMs = 5000;

/** More acknowledged entries in a row are passed over in the next turn. */
const passedAtOnceMax = 10_000;

interface Read {
  readonly after: Position;
  readonly limits: { entriesMax: number; bytesMax: number };
  readonly run: RedeliveryRun | undefined;
  /** When it was requested. The position may be moved while it waits. */
  readonly movesCount: number;
  /** The memory is reserved by the log's average entry size. */
  readonly isEstimated: boolean;
}

function resultOf(result: StoredEntry[] | ReadResult): ReadResult {
  return Array.isArray(result) ? { entries: result, isFromView: false } : result;
}

/** Why nothing can be read. */
export interface ReadFailure {
  readonly error: Error;
  /** The first entry that was to be read. */
  readonly position: Position;
  readonly attempts: number;
}

export interface EntryReaderParts {
  clock: Clock;
  log: ManagedLedger;
  /** Reading begins after it. */
  start: Position;
  entriesMax: number;
  bytesMax: number;
  /** What is acknowledged already is not read. */
  isAcknowledged(position: Position): boolean;
  memory: MemoryAccount;
  /** Needed for a {@link EntryReader.selection}. */
  host?: Pick<SubscriptionHost, 'index'>;
  /** New entries, or those of a run that was asked for. With `upTo`, the new entries up to there that it leaves out do not match. */
  received(entries: readonly StoredEntry[], run: RedeliveryRun | undefined, upTo?: Position): void;
  /** Joins the topic's feed, unless the reader has to wait for appends by itself. */
  follow?(after: Position): { stop(): void } | undefined;
  /** There may be something to read now. */
  wake(): void;
  /** So many entries were removed from the log before they were read. */
  missed(count: number): void;
  /** A read failed: there is a new {@link EntryReader.retryAtMs}. */
  failed(): void;
}

/** Reads what a subscription hands out next: one read at a time, never more than asked for, again after a failure, and waiting at the end of the log. */
export class EntryReader {
  /** The last entry that was handed out or is known to be acknowledged; new ones are read after it. */
  position: Position;
  /** Set while the active consumer reads compacted. */
  compacted: CompactedReads | undefined;
  /** Turns what was read into what is received: at least its first entry. {@link moveTo} has to follow a change. */
  prepare: ((entries: readonly StoredEntry[]) => Promise<readonly StoredEntry[]>) | undefined;
  /** With it, only the new entries that may match are read. {@link moveTo} has to follow a change of its filter. */
  selection: Selection | undefined;
  readonly #parts: EntryReaderParts;
  /** That of {@link position}, from when its entry was there for certain. */
  #ordinal: number;
  #entriesMax: number;
  #reading: 'nothing' | 'new' | 'again' = 'nothing';
  #isClosed = false;
  /** How often the position was set from outside: what was asked for before that is no longer wanted. */
  #movesCount = 0;
  #appendWatch: { stop(): void } | undefined;
  #following: { stop(): void } | undefined;
  #memoryWaiter: BudgetWaiter | undefined;
  #isWaitingForMemory = false;
  /** The size of the next entry, after a read that was discarded for lack of memory. */
  #nextEntryBytes: number | undefined;
  #failure: (ReadFailure & { retryAtMs: number | undefined }) | undefined;

  constructor(parts: EntryReaderParts) {
    this.#parts = parts;
    this.position = parts.start;
    this.#ordinal = parts.log.ordinal(parts.start);
    this.#entriesMax = parts.entriesMax;
  }

  get isReading(): boolean {
    return this.#reading !== 'nothing';
  }

  /** Reading entries that were handed out before. */
  get isReadingAgain(): boolean {
    return this.#reading === 'again';
  }

  /** Others use up what there is for messages on their way out. */
  get isWaitingForMemory(): boolean {
    return this.#isWaitingForMemory;
  }

  get isWaitingForAppend(): boolean {
    return this.#appendWatch !== undefined || this.isFollowing;
  }

  /** New entries come from the feed. {@link position} lags behind those that do not concern the subscription. */
  get isFollowing(): boolean {
    return this.#following !== undefined;
  }

  /** Of the last read; undefined once one succeeded. */
  get failure(): ReadFailure | undefined {
    return this.#failure;
  }

  /** Until when nothing is read because of a failure. */
  get retryAtMs(): number | undefined {
    return this.#failure?.retryAtMs;
  }

  /** Entries that were to be read next and are no longer there. */
  get removedCount(): number {
    const { log, host } = this.#parts;
    const count = this.compacted?.covers(this.position) ? 0 : Math.max(0, log.ordinal(log.beforeFirst) - this.#ordinal);
    return count > 0 && this.selection !== undefined && host?.index.hasMissed(this.selection.filter, this.position) === false ? 0 : count;
  }

  get canRead(): boolean {
    return !this.isReading && !this.#isClosed && this.#failure?.retryAtMs === undefined;
  }

  /** The most that one read takes right now. */
  get entriesMax(): number {
    return this.#entriesMax;
  }

  /** `received` follows. Only when {@link canRead}. */
  readRun(run: RedeliveryRun): void {
    this.#read({ ledgerId: run.first.ledgerId, entryId: entryId(run.first.entryId - 1) }, run.count, run);
  }

  /** Reads up to `roomCount` new entries, or waits for the next append and then wakes. Only when {@link canRead}. */
  readNew(roomCount: number): void {
    if (this.isFollowing) return;
    this.#passRemoved();
    if (this.compacted?.covers(this.position)) this.#read(this.position, Math.min(roomCount, this.#entriesMax), undefined);
    else if (!this.#passAcknowledged()) this.#parts.wake();
    else if (comparePositions(this.position, this.#parts.log.lastConfirmed) >= 0) this.#watchAppends(this.position);
    else {
      const { log } = this.#parts;
      const stableCount = log.visibility?.heldFrom === undefined ? roomCount : log.countBetween(this.position, lastStable(log));
      if (stableCount > 0) this.#read(this.position, Math.min(roomCount, stableCount, this.#entriesMax), undefined);
      // Otherwise the end of the transaction wakes it.
      else this.#follow(this.position);
    }
  }

  /** New entries are read after `position` from now on, whether they were read before or not. */
  moveTo(position: Position): void {
    this.#movesCount++;
    this.#nextEntryBytes = undefined;
    this.position = position;
    this.#ordinal = this.#parts.log.ordinal(position);
    this.stopWaiting();
  }

  /** For the feed, as is {@link receiveNew}. */
  skipTo(position: Position, ordinal: number): void {
    this.position = position;
    this.#ordinal = ordinal;
  }

  stopWaiting(): void {
    this.#appendWatch?.stop();
    this.#following?.stop();
    this.#appendWatch = this.#following = undefined;
  }

  /** The time of a retry has come. */
  retry(nowMs: number): void {
    const failure = this.#failure;
    if (failure?.retryAtMs !== undefined && failure.retryAtMs <= nowMs) failure.retryAtMs = undefined;
  }

  close(): void {
    this.#isClosed = true;
    this.#memoryWaiter?.cancel();
    this.stopWaiting();
  }

  #passRemoved(): void {
    const { removedCount } = this;
    if (removedCount === 0) return;
    this.#ordinal += removedCount;
    this.#parts.missed(removedCount);
  }

  /** False when there may be more of them. */
  #passAcknowledged(): boolean {
    const { log, isAcknowledged } = this.#parts;
    for (let passed = 0; passed < passedAtOnceMax; passed++) {
      const next = log.next(this.position);
      if (comparePositions(this.position, log.lastConfirmed) >= 0 || !isAcknowledged(next)) return true;
      this.position = next;
      this.#ordinal = log.ordinal(next);
    }
    return false;
  }

  /** Short of memory, small messages are read a few at a time without waiting, and large ones one at a time. */
  #read(after: Position, entriesMax: number, run: RedeliveryRun | undefined): void {
    const { clock, log, memory, bytesMax } = this.#parts;
    const movesCount = this.#movesCount;
    this.#reading = run === undefined ? 'new' : 'again';
    const isEstimated = this.#nextEntryBytes === undefined;
    const entryBytes = this.#nextEntryBytes ?? Math.ceil(log.totalBytes / Math.max(1, log.entriesCount));
    this.#nextEntryBytes = undefined;
    const { available } = memory;
    const wantedBytes = Math.max(entryBytes, Math.min(entryBytes * entriesMax, bytesMax));
    const isShort = !isEstimated || wantedBytes > available;
    const bytes = isShort ? entryBytes : wantedBytes;
    const limits = { entriesMax, bytesMax: Math.min(bytesMax, Math.max(smallMessageBytes, isShort ? 0 : available)) };
    const request = { after, limits, run, movesCount, isEstimated };
    if (bytes <= smallMessageBytes) {
      this.#readNow(request, 0);
      return;
    }
    this.#isWaitingForMemory = true;
    this.#memoryWaiter = memory.acquireThen(bytes, () => {
      this.#isWaitingForMemory = false;
      const read = (): void => this.#readNow(request, bytes);
      // Reading and delivering copy the entries, so the large reads of many subscriptions are spread over turns.
      if (bytes < bytesPerMs) read();
      else void takeTurn(clock, memory.tenant, bytes / bytesPerMs).then(read);
    });
  }

  #readNow({ after, limits, run, movesCount, isEstimated }: Read, bytesTaken: number): void {
    const { log, memory, host } = this.#parts;
    const confirmed = log.lastConfirmed;
    const only = run === undefined ? this.selection : undefined;
    const matching = (found: MatchingEntries): ReadResult => ({ ...found, isFromView: false });
    const startReading = (): Promise<StoredEntry[] | ReadResult> =>
      this.compacted?.read(after, limits, run !== undefined, only) ??
      (only && host?.index.read(only.filter, after, limits, only.user).then(matching)) ??
      log.read(after, limits);
    const { prepare } = this;
    const prepared = async (result: StoredEntry[] | ReadResult): Promise<ReadResult> => {
      const { entries: all, isFromView, upTo } = resultOf(result);
      const entries = (await prepare?.(all)) ?? all;
      return { entries, isFromView, upTo: upTo && entries.length < all.length ? entries.at(-1)?.position : upTo };
    };
    const read = (): ReturnType<typeof startReading> => (prepare === undefined ? startReading() : startReading().then(prepared));
    // The turn includes the filtering, or all of a user's readers would hold their entries at once.
    (only?.user?.inQueue('reads', read) ?? read())
      .then(
        (result) => {
          const { entries, isFromView, upTo } = resultOf(result);
          this.#reading = 'nothing';
          if (this.#isClosed) return;
          this.#failure = undefined;
          // What was trimmed during the read has to be reported first.
          if (movesCount !== this.#movesCount || (run === undefined && this.removedCount > 0)) this.#parts.wake();
          else if (isEstimated && !this.#hasMemoryFor(entries, bytesTaken)) this.#discard(entries);
          else if (upTo !== undefined) this.#receiveMatching(entries, upTo);
          else if (run === undefined && entries.length === 0 && !isFromView) this.#watchAppends(confirmed);
          else if (run === undefined) this.receiveNew(entries);
          else this.#parts.received(entries, run);
          // What became ready during the read of a run has not been looked at.
          if (this.isFollowing) this.#parts.wake();
          this.#grow(entries.length);
        },
        (error: unknown) => this.#failed(error instanceof Error ? error : new Error(String(error)), log.next(after)),
      )
      .finally(() => {
        if (bytesTaken > 0) memory.release(bytesTaken);
      });
  }

  /** A moderate overdraft is cheaper than reading twice. */
  #hasMemoryFor(entries: readonly StoredEntry[], reservedBytes: number): boolean {
    const excessBytes = entries.reduce((sum, { payload }) => sum + payload.length, 0) - reservedBytes;
    return excessBytes <= Math.max(smallMessageBytes, reservedBytes / 2) || excessBytes <= this.#parts.memory.available;
  }

  #discard(entries: readonly StoredEntry[]): void {
    this.#nextEntryBytes = entries[0]?.payload.length;
    this.#parts.wake();
  }

  receiveNew(entries: readonly StoredEntry[]): void {
    const { log, received } = this.#parts;
    received(entries, undefined);
    this.position = this.compacted?.past(this.position) ?? this.position;
    this.#ordinal = log.ordinal(this.position);
  }

  #receiveMatching(entries: readonly StoredEntry[], upTo: Position): void {
    const { log, received } = this.#parts;
    received(entries, undefined, upTo);
    this.#ordinal = log.ordinal(this.position);
    // By the next turn, a busy topic has further entries.
    const isAtEnd = entries.length === 0 && this.compacted === undefined && log.countBetween(this.position, log.lastConfirmed) === 0;
    if (isAtEnd && !this.#isClosed) this.#watchAppends(this.position);
  }

  #grow(entriesCount: number): void {
    if (entriesCount < this.#entriesMax) return;
    const max = this.selection?.user === undefined ? this.#parts.entriesMax * entriesGrowthMax : userEntriesMax;
    this.#entriesMax = Math.min(this.#entriesMax * 2, max);
  }

  #failed(error: Error, position: Position): void {
    this.#reading = 'nothing';
    if (this.#isClosed) return;
    const attempts = this.#failure?.attempts ?? 0;
    const delayMs = backoffMs(attempts, retryDelayMinMs, retryDelayMaxMs);
    this.#failure = { error, position, attempts: attempts + 1, retryAtMs: this.#parts.clock.monoMs() + delayMs };
    this.#parts.failed();
  }

  #follow(after: Position): boolean {
    if (this.compacted === undefined) this.#following = this.#parts.follow?.(after);
    return this.isFollowing;
  }

  #watchAppends(after: Position): void {
    this.#entriesMax = this.#parts.entriesMax;
    if (this.#appendWatch !== undefined) return;
    if (this.#follow(after)) return;
    let isDone = false;
    const watch = this.#parts.log.onAppended(after, () => {
      isDone = true;
      this.#appendWatch = undefined;
      // From inside the log's bookkeeping: the read begins when that is finished.
      this.#parts.wake();
    });
    if (!isDone) this.#appendWatch = watch;
  }
}
