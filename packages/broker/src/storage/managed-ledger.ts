import type { LedgerWriter } from '@daybook/ledger';
import type { MetadataStore } from '@daybook/metadata';
import { LedgerIds } from '@daybook/metadata';
import { comparePositions, type EntryId, type LedgerId, noEntry, type Position } from '@daybook/proto';
import { within } from '@daybook/runtime/internal';
import { Appender } from './append/appender.ts';
import { PayloadQueue } from './append/payload-queue.ts';
import { RestoredLedgers } from './append/restored-ledgers.ts';
import { type ChainLedger, LedgerChain, publishedByMs } from './chain/ledger-chain.ts';
import { type LedgerList, propertiesOf, withProperties } from './chain/ledger-list.ts';
import { dropLedgers, type OwnedLog } from './chain/next-ledger.ts';
import { isLowOnSpace, isOutOfSpace } from './chain/space.ts';
import { Cursors, type LogCursor } from './cursors/cursors.ts';
import type { EntryFacts } from './entry-stamp.ts';
import { managedLedgerErrors } from './errors.ts';
import type {
  Cursor,
  ManagedAppendListener,
  ManagedLedger,
  ManagedLedgerOptions,
  ManagedLedgerStats,
  SideLogs,
  StoredEntry,
  TrimOptions,
} from './managed-ledger-api.ts';
import { LogOffload } from './offload/log-offload.ts';
import { LogReads } from './read/log-reads.ts';
import { MessageCounts } from './read/message-counts.ts';
import { deleteLog } from './removal.ts';
import type { LogContext } from './settings.ts';
import { StorageMeter } from './storage-meter.ts';
import { stateOfCursor } from './stored-state.ts';

/** Whoever holds the logs. */
export interface LogKeeper {
  open(name: string, options: ManagedLedgerOptions, properties: undefined, store: MetadataStore): Promise<ManagedLedger>;
  delete(name: string, store: MetadataStore): Promise<void>;
  /** Called once, when the log can no longer be used here. */
  logEnded(log: OpenManagedLedger): void;
  /** The log needs a tick in every sweep, until a tick returns false. */
  logBusy(log: OpenManagedLedger): void;
}

/** With full disks, a snapshot may itself be waiting for the trim. */
const snapshotWaitMaxMs = 2000;

/** A log that this broker holds open; see {@link ManagedLedger}. Puts together the parts: appends, reads, cursors; drops ledgers that nobody needs. */
export class OpenManagedLedger extends LedgerChain implements ManagedLedger, OwnedLog {
  readonly name: string;
  options: ManagedLedgerOptions;
  readonly chain: LedgerChain = this;
  readonly list: LedgerList;
  readonly offload: LogOffload;
  readonly meter = new StorageMeter();
  keepAfter: ManagedLedger['keepAfter'];
  readonly #context: LogContext;
  readonly #queue = new PayloadQueue();
  readonly #appender: Appender;
  readonly #reads: LogReads;
  readonly #cursors: Cursors;
  readonly #stop = new AbortController();
  readonly #keeper: LogKeeper;
  #messageCounts: MessageCounts | undefined;
  #restorer: RestoredLedgers | undefined;
  #trimming: Promise<void> | undefined;
  #nextTrimMs: number;
  #spaceNotBeforeMs = 0;
  #isBusy = false;
  #ending: Promise<void> | undefined;

  constructor(
    context: LogContext,
    log: { name: string; options: ManagedLedgerOptions; ledgers: readonly ChainLedger[]; list: LedgerList; writer: LedgerWriter; keeper: LogKeeper },
  ) {
    super(log.ledgers);
    this.#context = context;
    this.name = log.name;
    this.options = log.options;
    this.list = log.list;
    this.#keeper = log.keeper;
    this.offload = new LogOffload(context, this);
    const { readers, readAhead, pacer, clock } = context;
    const onFetched = (count: number): void => {
      this.meter.addReads(clock.monoMs(), count);
    };
    this.#reads = new LogReads({ name: this.name, chain: this, tail: this.#queue.tail, readers, readAhead, pacer, tiers: this.offload, onFetched });
    this.#cursors = new Cursors(context, this);
    this.#appender = new Appender(context, this, this.#queue, log.writer);
    this.#nextTrimMs = context.clock.monoMs() + context.settings.trimDelayMs;
  }

  /** Before anything else: brings back the cursors. */
  recoverCursors(): Promise<void> {
    return this.#cursors.recover();
  }

  /** Gives up a log that could not be opened wholly. */
  async abandon(error: Error): Promise<void> {
    await this.#appender.close();
    this.#cursors.abandon(error);
    this.#stop.abort();
    this.#ending ??= Promise.resolve();
    this.#keeper.logEnded(this);
  }

  get messageCounts(): MessageCounts {
    this.#messageCounts ??= new MessageCounts(this, (position) => this.readOne(position));
    return this.#messageCounts;
  }

  nextLedgerIdMin(): Promise<number> {
    return new LedgerIds(this.#context.store).nextMin();
  }

  get sideLogs(): SideLogs {
    const { store } = this.#context;
    return { open: (name, options) => this.#keeper.open(name, options, undefined, store), delete: (name) => this.#keeper.delete(name, store) };
  }

  get restorer(): RestoredLedgers {
    this.#assertOpen();
    this.#restorer ??= new RestoredLedgers(this.#context, this, this.#stop.signal);
    return this.#restorer;
  }

  get pendingDelayedBytes(): number {
    return this.#queue.delayedBytes;
  }

  get pendingBytes(): number {
    return this.#queue.bytes;
  }

  async measureBytesAfter(position: Position): Promise<number> {
    this.#assertOpen();
    return this.#reads.measureBytesAfter(position);
  }

  get isFull(): boolean {
    return this.#appender.isFull;
  }

  get hasAppendsInDoubt(): boolean {
    return this.#queue.failedCount > 0;
  }

  stampFrom(timeMs: number): void {
    this.#appender.notBeforeMs = Math.max(this.#appender.notBeforeMs, timeMs);
  }

  get trimmedPublishTimeMs(): number | undefined {
    const { trimmedTime, lastTrimmed } = this.list.info;
    return trimmedTime?.ledgerId === lastTrimmed?.ledgerId ? trimmedTime?.publishTimeMaxMs : undefined;
  }

  get firstTrimmedLedgerId(): LedgerId | undefined {
    return this.list.info.firstTrimmedLedgerId;
  }

  get lastTrimmed(): Position | undefined {
    return this.list.info.lastTrimmed;
  }

  get cursors(): ReadonlyMap<string, LogCursor> {
    return this.#cursors.durable;
  }

  get properties(): ReadonlyMap<string, string> {
    return propertiesOf(this.list.info);
  }

  async setProperties(change: (properties: Map<string, string>) => void): Promise<void> {
    this.#assertOpen();
    await this.list.update((info) => withProperties(info, change), this.#stop.signal);
  }

  /** Set once closing has begun: resolves at its end. */
  get ending(): Promise<void> | undefined {
    return this.#ending;
  }

  listen(listener: ManagedAppendListener): void {
    this.#appender.listen(listener);
  }

  onDrain(task: () => void): void {
    this.#appender.onDrain(task);
    this.#noteBusy();
  }

  append(payload: Uint8Array, facts?: EntryFacts): void {
    this.#appender.append(payload, facts);
    if (!this.#isBusy) this.#noteBusy();
  }

  async read(after: Position, limits: { entriesMax: number; bytesMax: number }): Promise<StoredEntry[]> {
    this.#assertOpen();
    return this.#reads.read(after, limits);
  }

  async readOne(position: Position): Promise<StoredEntry | undefined> {
    this.#assertOpen();
    return this.#reads.readOne(position);
  }

  onAppended(after: Position, task: () => void): { stop(): void } {
    return this.#appender.onAppended(after, task);
  }

  async openCursor(name: string, initial: Position, properties: ReadonlyMap<string, bigint> = new Map()): Promise<Cursor> {
    this.#assertOpen();
    const [cursor] = await Promise.all([this.#cursors.open(name, initial, properties), this.trimInFlight]);
    return cursor;
  }

  openTransientCursor(name: string, initial: Position, properties: ReadonlyMap<string, bigint> = new Map()): Cursor {
    return this.#cursors.openTransient(name, initial, properties);
  }

  async deleteCursor(name: string, { keepsOnFailure = false } = {}): Promise<void> {
    this.#assertOpen();
    await this.#cursors.delete(name, keepsOnFailure);
  }

  async roll(): Promise<void> {
    this.#assertOpen();
    await this.#appender.roll();
  }

  get terminatedAt(): Position | undefined {
    return this.list.info.terminatedPosition;
  }

  async terminate(): Promise<Position> {
    this.#assertOpen();
    // An append that was answered with a failure may still have been stored: only a closed ledger has its end for certain.
    if (this.terminatedAt === undefined) await this.#appender.roll();
    const last = this.terminatedAt ?? this.lastConfirmed;
    await this.list.update((info) => ({ ...info, terminatedPosition: last }), this.#stop.signal);
    return last;
  }

  async trim(options: TrimOptions = {}): Promise<void> {
    this.#assertOpen();
    // A forced trim cannot share another caller's, which would keep what retention keeps.
    do await this.#trimming;
    while (options.isForced && this.#trimming !== undefined);
    this.#trimming ??= this.#trim(options).finally(() => {
      this.#trimming = undefined;
    });
    await this.#trimming;
  }

  get trimInFlight(): Promise<void> | undefined {
    return this.#trimming?.catch(() => undefined);
  }

  async trimIfConsumed(options: TrimOptions = {}): Promise<void> {
    if (this.#isConsumed(options)) await (this.terminatedAt === undefined ? this.#giveSpaceBack(options) : this.trim(options));
  }

  internalStats(): ManagedLedgerStats {
    const { entries, bytes } = this.last;
    const appender = this.#appender.stats();
    const isUnderReplicated = (ledgerId: LedgerId) => ledgerId === this.last.ledgerId && appender.ensemble.size < appender.ensemble.configured;
    return {
      ...appender,
      state: this.terminatedAt !== undefined && appender.state === 'LedgerOpened' ? 'Terminated' : appender.state,
      numberOfEntries: this.entriesCount,
      totalBytes: this.totalBytes,
      currentLedgerEntries: entries,
      currentLedgerBytes: bytes,
      lastConfirmed: this.lastConfirmed,
      ledgers: this.ledgers().map((ledger) => ({
        ledgerId: ledger.ledgerId,
        ...(ledger.storedIn !== undefined && { storedIn: ledger.storedIn }),
        entries: ledger.entries,
        bytes: ledger.bytes,
        isUnderReplicated: isUnderReplicated(ledger.ledgerId),
        ...this.offload.statsOf(ledger.ledgerId),
      })),
      cursors: new Map([...this.cursors].map(([name, cursor]) => [name, cursor.stats()])),
    };
  }

  close(): Promise<void> {
    this.#ending ??= this.#close();
    return this.#ending;
  }

  async delete(): Promise<void> {
    if (this.#ending !== undefined) throw managedLedgerErrors.CLOSED(this.name);
    this.#ending = this.#delete();
    await this.#ending;
  }

  #noteBusy(): void {
    this.#isBusy = true;
    this.#keeper.logBusy(this);
  }

  /** From the broker's one timer. Returns whether the next sweep has to come again. */
  tick(nowMs: number): boolean {
    if (this.#ending !== undefined) return false;
    this.#isBusy = false;
    this.#appender.tick(nowMs);
    this.offload.tick(nowMs);
    if (nowMs >= this.#spaceNotBeforeMs && isOutOfSpace(this.options, this.#context.registry) && this.#isConsumed({})) {
      this.#spaceNotBeforeMs = nowMs + this.#context.settings.rollRetryDelayMs;
      this.#context.background(this.#giveSpaceBack({}).catch((error: Error) => this.#trimFailed(error)));
    }
    if (nowMs >= this.#nextTrimMs && this.length > 1 && this.#trimming === undefined) {
      this.#context.background(this.trim().catch((error: Error) => this.#trimFailed(error)));
    }
    this.#isBusy ||= this.#appender.isBusy;
    return this.#isBusy;
  }

  /** Somebody else owns the log. */
  fenced(error: Error): void {
    if (this.#stop.signal.aborted) return;
    this.#stop.abort();
    this.offload.close();
    this.#appender.fence(error);
    this.#cursors.abandon(error);
    this.#release();
    this.#ending ??= Promise.resolve();
    this.#keeper.logEnded(this);
  }

  async #close(): Promise<void> {
    this.offload.close();
    await this.#appender.close();
    await this.trimInFlight;
    // Fenced meanwhile: the cursors are somebody else's.
    if (this.#stop.signal.aborted) return;
    await this.#cursors.close();
    this.#stop.abort();
    this.#release();
    this.#keeper.logEnded(this);
  }

  async #delete(): Promise<void> {
    this.offload.close();
    await this.#appender.close();
    await this.trimInFlight;
    this.#cursors.abandon(managedLedgerErrors.CLOSED(this.name));
    this.#stop.abort();
    this.#release();
    try {
      await deleteLog(this.#context, this.list);
    } finally {
      this.#keeper.logEnded(this);
    }
  }

  async #trim(options: TrimOptions): Promise<void> {
    this.#nextTrimMs = this.#context.clock.monoMs() + this.#context.settings.trimDelayMs;
    let count = this.trimmableCount(this.#heldPositions(options));
    if (this.#cursors.withSnapshots.some((cursor) => this.#passedCount(cursor) < count)) count = await this.#countAfterSnapshots(count, options);
    if (count === 0 || this.#restorer !== undefined) return;
    const ledgers = this.ledgers().map(({ ledgerId }) => ledgerId);
    const gone = ledgers.slice(0, count).map((ledgerId) => this.storageId(ledgerId));
    const first = ledgers[count] as LedgerId;
    const last = this.previous({ ledgerId: first, entryId: 0 as EntryId });
    const publishTimeMaxMs = this.ledgers()
      .slice(0, count)
      .reduce((max, one) => Math.max(max, publishedByMs(one)), this.list.info.trimmedTime?.publishTimeMaxMs ?? 0);
    const oldest = this.lastTrimmed === undefined && { firstTrimmedLedgerId: ledgers[0] };
    const trimmed =
      last.entryId === noEntry ? undefined : { ...oldest, lastTrimmed: last, trimmedTime: { ledgerId: last.ledgerId, publishTimeMaxMs } };
    // First nobody finds them any more, then they go.
    await this.list.dropBefore(this.storageId(first), trimmed, this.#stop.signal);
    this.dropFirst(count);
    this.offload.trimmed();
    this.#queue.tail.dropBefore(this.first.ledgerId);
    for (const ledgerId of gone) this.#context.readers.drop(ledgerId);
    this.#context.logger.info({ log: this.name, ledgersCount: count, first: this.first.ledgerId }, 'trimmed unused ledgers');
    dropLedgers(this.#context, this.name, gone);
  }

  #passedCount({ heldAfter }: LogCursor): number {
    return this.trimmableCount([heldAfter]);
  }

  /** Asks for the snapshots that keep any of the first `count` ledgers, and returns how many of those can go afterwards. */
  async #countAfterSnapshots(count: number, options: TrimOptions): Promise<number> {
    const behind = this.#cursors.withSnapshots.filter((cursor) => this.#passedCount(cursor) < count);
    await within(this.#context.clock, snapshotWaitMaxMs, Promise.all(behind.map(({ snapshots }) => snapshots?.release())));
    if (this.#ending !== undefined) return 0;
    // The state stays in memory, and is stored as soon as this trim has made room for it.
    const isFull = isOutOfSpace(this.options, this.#context.registry);
    const isBinding = (cursor: LogCursor): boolean => !isFull && stateOfCursor(cursor).fullDisk !== 'passes';
    const binding = this.#cursors.withSnapshots.filter(isBinding).map(({ heldAfter }) => heldAfter);
    return Math.min(count, this.trimmableCount([...this.#heldPositions(options), ...binding]));
  }

  /** Trimming keeps the entries after each of these. */
  #heldPositions({ isForced, upTo, isSpaceShort }: TrimOptions): Position[] {
    const { keepAfter, options } = this;
    const kept = typeof keepAfter === 'function' ? keepAfter(isSpaceShort || isLowOnSpace(options, this.#context.registry)) : keepAfter;
    return this.#cursors.heldPositions().concat((isForced ? upTo : kept) ?? []);
  }

  /** Nobody needs any entry that is there. */
  #isConsumed(options: TrimOptions): boolean {
    const { entriesCount, lastConfirmed } = this;
    return entriesCount > 0 && this.#heldPositions(options).every((heldAfter) => comparePositions(heldAfter, lastConfirmed) >= 0);
  }

  /** Space is short, so the current ledger does not wait until it has its full size or age. */
  async #giveSpaceBack(options: TrimOptions): Promise<void> {
    if (this.last.entries > 0) await this.#appender.roll('space');
    await this.trim(options);
  }

  #trimFailed(error: Error): void {
    if (managedLedgerErrors.FENCED.is(error)) this.fenced(error);
    else if (this.#ending === undefined) this.#context.logger.warn({ log: this.name, error }, 'unused ledgers could not be trimmed yet');
  }

  #release(): void {
    this.#queue.tail.dropBefore(Number.POSITIVE_INFINITY as LedgerId);
    for (const { ledgerId, storedIn } of this.ledgers()) this.#context.readers.drop(storedIn ?? ledgerId);
  }

  #assertOpen(): void {
    if (this.#ending !== undefined) throw managedLedgerErrors.CLOSED(this.name);
  }
}
