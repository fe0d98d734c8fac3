import { paths } from '@daybook/metadata';
import type { EntryId, LedgerId } from '@daybook/proto';
import { type BatchDeletion, comparePositions, type MessageRange, noEntry, type Position } from '@daybook/proto';
import type { LedgerChain } from '../chain/ledger-chain.ts';
import { checkProperties } from '../chain/ledger-list.ts';
import type { OwnedLog } from '../chain/next-ledger.ts';
import { managedLedgerErrors } from '../errors.ts';
import { beforeAll, type Cursor, type CursorStats, type CursorWatcher } from '../managed-ledger-api.ts';
import { earliestOf, latestOf } from '../position-order.ts';
import type { LogContext } from '../settings.ts';
import { isRetentionCursor, snapshotCursors } from '../stored-state.ts';
import { AckSet } from './ack-set.ts';
import { type BatchPart, pendingIndexes } from './batch-acks.ts';
import { CursorOrder } from './cursor-order.ts';
import { deletePages } from './cursor-pages.ts';
import { CursorRecord, cursorKeysOf, newCursorInfo } from './cursor-record.ts';
import { CursorRecords } from './cursor-records.ts';
import { recoverCursor } from './cursor-recovery.ts';
import type { NamedCursor } from './cursor-state.ts';
import { CursorStore } from './cursor-store.ts';

const recoveredAtOnceMax = 16;
const noCursors: ReadonlyMap<string, LogCursor> = new Map();

/** The cursors of a log by name. */
export class Cursors {
  readonly #context: LogContext;
  readonly #log: OwnedLog;
  /** Made for the first one: many logs have no cursor. */
  #durable: Map<string, LogCursor> | undefined;
  #opening: Map<string, Promise<LogCursor>> | undefined;
  /** The positions of cursors that are being created or deleted. */
  #pendingHolds: Position[] | undefined;
  #isClosed = false;

  constructor(context: LogContext, log: OwnedLog) {
    this.#context = context;
    this.#log = log;
  }

  get durable(): ReadonlyMap<string, LogCursor> {
    return this.#durable ?? noCursors;
  }

  /** Trimming keeps the entries after each of these. Retention cursors and those with {@link Cursor.snapshots} are left out. */
  heldPositions(): Position[] {
    const held = [...(this.#pendingHolds ?? [])];
    for (const { name, snapshots, heldAfter } of this.durable.values()) if (snapshots === undefined && !isRetentionCursor(name)) held.push(heldAfter);
    return held;
  }

  get withSnapshots(): LogCursor[] {
    return snapshotCursors.flatMap((name) => this.durable.get(name) ?? []).filter(({ snapshots }) => snapshots !== undefined);
  }

  /** Brings back all that the metadata names. Rejects when one cannot be read now: opening the log has to be tried again. */
  async recover(): Promise<void> {
    const { cursors: found, pages } = await cursorKeysOf(this.#context, this.#log.name);
    const next = found.values();
    const worker = async () => {
      for (const { name, path } of next) {
        const record = await CursorRecord.read(this.#context, this.#log.list, path);
        if (record !== undefined) await this.#recoverOne(name, record, pages.get(name));
      }
    };
    await Promise.all(Array.from({ length: Math.min(recoveredAtOnceMax, found.length) }, worker));
    // The deletion of their cursor was interrupted.
    for (const [name, left] of pages) if (!this.durable.has(name)) await deletePages(this.#context, left);
  }

  open(name: string, initial: Position, properties: ReadonlyMap<string, bigint>): Promise<LogCursor> {
    const known = this.durable.get(name);
    if (known !== undefined) return Promise.resolve(known);
    this.#opening ??= new Map();
    let opening = this.#opening.get(name);
    if (opening === undefined) {
      opening = this.#holding(initial, () => this.#create(name, initial, properties)).finally(() => this.#opening?.delete(name));
      this.#opening.set(name, opening);
    }
    return opening;
  }

  openTransient(name: string, initial: Position, given: ReadonlyMap<string, bigint>): LogCursor {
    const properties = new Map(given);
    const order = new CursorOrder(this.#log, properties);
    return new LogCursor(this.#log, { name, order, acks: new AckSet(order, order.markAt(initial)), properties, records: new CursorRecords() });
  }

  async delete(name: string, keepsOnFailure: boolean): Promise<void> {
    await this.#opening?.get(name)?.catch(() => undefined);
    const cursor = this.#durable?.get(name);
    if (cursor === undefined) return;
    this.#durable?.delete(name);
    cursor.resetWatchers();
    await this.#holding(cursor.heldAfter, async () => {
      try {
        await cursor.store?.remove();
      } catch (error) {
        if (keepsOnFailure && !this.#isClosed) {
          cursor.store = cursor.store?.reopened();
          this.#durable?.set(name, cursor);
        }
        throw error;
      }
    });
  }

  /** Stores all states for the next opener. */
  async close(): Promise<void> {
    this.#isClosed = true;
    for (const cursor of this.durable.values()) cursor.resetWatchers();
    await Promise.all([...this.durable.values()].map((cursor) => cursor.store?.close()));
  }

  abandon(error: Error): void {
    this.#isClosed = true;
    for (const cursor of this.durable.values()) cursor.resetWatchers();
    for (const cursor of this.durable.values()) cursor.store?.abandon(error);
  }

  async #holding<T>(position: Position, work: () => Promise<T>): Promise<T> {
    this.#pendingHolds ??= [];
    this.#pendingHolds.push(position);
    try {
      return await work();
    } finally {
      this.#pendingHolds.splice(this.#pendingHolds.indexOf(position), 1);
    }
  }

  async #create(name: string, initial: Position, properties: ReadonlyMap<string, bigint>): Promise<LogCursor> {
    const info = {
      ...newCursorInfo(new CursorOrder(this.#log, properties).markAt(initial), this.#context.clock.wallMs()),
      properties: Array.from(properties, ([key, value]) => ({ name: key, value })),
    };
    const record = await CursorRecord.create(this.#context, this.#log.list, { path: paths.cursor(this.#log.name, name), info });
    // A new owner of the log has either seen the record when it read the cursors, or is seen now.
    if (!(await this.#log.list.isOwned())) {
      const error = managedLedgerErrors.FENCED(this.#log.name);
      this.#log.fenced(error);
      throw error;
    }
    return this.#recoverOne(name, record);
  }

  async #recoverOne(name: string, record: CursorRecord, pagePaths: readonly string[] = []): Promise<LogCursor> {
    const { chain, list, name: log } = this.#log;
    const state = await recoverCursor(this.#context, { log, name, info: record.info, chain, list, current: () => record.reread() });
    const store = new CursorStore(this.#context, this.#log, { name, ...state }, { record, pagePaths });
    const cursor = new LogCursor(this.#log, { name, ...state }, store);
    this.#durable ??= new Map();
    this.#durable.set(name, cursor);
    return cursor;
  }
}

const rangesShownMax = 10_000;
const nothing: readonly number[] = [];

/** A position in a log: in memory, and with a store durable. */
export class LogCursor implements Cursor {
  readonly name: string;
  store: CursorStore | undefined;
  readonly properties: Map<string, bigint>;
  releasedUpTo: Position | undefined;
  snapshots: Cursor['snapshots'];
  /** The stored mark, while a checkpoint is being written. */
  #durableMark: Position | undefined;
  readonly #log: OwnedLog;
  readonly #chain: LedgerChain;
  readonly #order: CursorOrder;
  readonly #acks: AckSet;
  readonly #records: CursorRecords;
  #watchers: Set<CursorWatcher> | undefined;

  constructor(log: OwnedLog, { name, order, acks, properties, records }: NamedCursor, store?: CursorStore) {
    this.name = name;
    this.store = store;
    this.properties = properties;
    this.#log = log;
    this.#chain = log.chain;
    this.#order = order;
    this.#acks = acks;
    this.#records = records;
  }

  /** The acknowledgements, with the mark moved over trimmed ledgers unless the cursor keeps those. */
  get #current(): AckSet {
    const { mark } = this.#acks;
    if (this.#chain.first.ledgerId > mark.ledgerId && !this.#order.keeps(mark)) this.#acks.trimmed(this.#chain.beforeFirst);
    return this.#acks;
  }

  /** Trimming keeps the entries after this position. */
  get heldAfter(): Position {
    if (this.#durableMark !== undefined) return this.#durableMark;
    const { releasedUpTo, markDelete } = this;
    return releasedUpTo !== undefined && comparePositions(releasedUpTo, markDelete) > 0 ? releasedUpTo : markDelete;
  }

  get isDurable(): boolean {
    return this.store !== undefined;
  }

  get markDelete(): Position {
    return this.#current.mark;
  }

  get storedMark(): Position {
    return earliestOf(this.store?.storedMark ?? this.markDelete, this.markDelete);
  }

  get backlog(): number {
    return this.#current.backlog(this.#chain.lastConfirmed, this.#chain.first.ledgerId);
  }

  get backlogMessages(): number {
    return this.#log.messageCounts.backlog(this.#current);
  }

  async countBacklog(isWanted?: () => boolean): Promise<void> {
    if (this.backlog > 0) await this.#log.messageCounts.load(this.#current, isWanted);
  }

  acknowledge(position: Position): boolean {
    if (!this.#current.add(position)) return false;
    this.#acknowledged(position, position);
    return true;
  }

  acknowledgePart(position: Position, part: BatchPart, size: number): number {
    const addedCount = this.#current.addPart(position, part, size);
    if (addedCount > 0) this.#acknowledged(position, position);
    return addedCount;
  }

  acknowledgedPart(position: Position, size: number): readonly number[] {
    const { batches } = this.#current;
    return batches.isEmpty ? nothing : batches.acknowledged(position, size);
  }

  unacknowledgedPart(position: Position, size: number, { from = 0, countMax }: { from?: number; countMax: number }): number[] {
    return this.isAcknowledged(position) ? [] : this.#current.batches.unacknowledged(position, size, from, countMax);
  }

  acknowledgeUpTo(position: Position): void {
    if (this.#current.addUpTo(this.#order.markAt(position))) this.#acknowledged(beforeAll, position);
  }

  acknowledgeUnread(after: Position, upTo: Position): void {
    if (comparePositions(this.markDelete, after) >= 0) {
      this.acknowledgeUpTo(upTo);
      return;
    }
    for (let first = this.#chain.next(after); comparePositions(first, upTo) <= 0;) {
      const last =
        first.ledgerId === upTo.ledgerId ? upTo : this.#chain.previous({ ledgerId: (first.ledgerId + 1) as LedgerId, entryId: 0 as EntryId });
      this.#current.addRun(first, last.entryId);
      first = this.#chain.next(last);
    }
    this.#acknowledged(after, upTo);
  }

  #acknowledged(first: Position, last: Position): void {
    this.store?.changed();
    if (this.#watchers !== undefined) for (const watcher of this.#watchers) watcher.acknowledged(first, last);
  }

  watch(watcher: CursorWatcher): { stop(): void } {
    this.#watchers ??= new Set();
    this.#watchers.add(watcher);
    return { stop: () => this.#watchers?.delete(watcher) };
  }

  resetWatchers(): void {
    for (const watcher of this.#watchers ?? []) watcher.reset();
  }

  acknowledgeLike(other: Cursor, upTo: Position = this.#chain.lastConfirmed): void {
    const { ranges, batches } = (other as LogCursor).acknowledgements();
    this.acknowledgeUpTo(earliestOf(other.markDelete, upTo));
    for (const { lower, upper } of ranges) if (comparePositions(lower, upTo) < 0) this.acknowledgeUnread(lower, earliestOf(upper, upTo));
    for (const batch of batches.filter(({ position }) => comparePositions(position, upTo) <= 0)) {
      // Indexes beyond the last pending one count as acknowledged, so the size of the batch is not needed.
      const pending = new Set(pendingIndexes(batch));
      const restFrom = ([...pending].at(-1) ?? 0) + 1;
      const indexes = Array.from({ length: restFrom }, (_, index) => index).filter((index) => !pending.has(index));
      this.acknowledgePart(batch.position, { indexes, restFrom }, restFrom + 1);
    }
  }

  unacknowledge(position: Position, indexes: readonly number[] | undefined, size: number): void {
    const { mark } = this.#current;
    if (!this.#chain.has(position)) return;
    this.resetWatchers();
    const pending = new Set([...(indexes ?? []), ...this.unacknowledgedPart(position, size, { countMax: size })]);
    if (comparePositions(position, mark) <= 0) {
      this.#acks.rewind(this.#order.markAt(this.#chain.previous(position)));
      this.acknowledgeUnread(position, mark);
    }
    this.#acks.remove(position);
    const rest = Array.from({ length: indexes === undefined ? 0 : size }, (_, index) => index).filter((index) => !pending.has(index));
    if (rest.length > 0) this.#acks.addPart(position, rest, size);
    this.store?.changed();
  }

  get lastPartialBatch(): Position | undefined {
    let last: Position | undefined;
    for (const [position] of this.#current.batches.leftCounts(Number.POSITIVE_INFINITY)) last = latestOf(position, last);
    return last;
  }

  isAcknowledged(position: Position): boolean {
    return this.#current.has(position);
  }

  nextUnacknowledged(after: Position): Position | undefined {
    return this.#current.nextUnset(latestOf(after, this.#chain.beforeFirst));
  }

  async reset(markDelete: Position): Promise<void> {
    this.releasedUpTo = undefined;
    this.resetWatchers();
    this.#current.reset(this.#order.markAt(markDelete));
    this.store?.changed();
    await this.flush();
  }

  setProperties(properties: ReadonlyMap<string, bigint>): void {
    this.properties.clear();
    for (const [name, value] of properties) this.properties.set(name, value);
    this.store?.changed();
  }

  get records(): Cursor['records'] {
    return this.#records.all;
  }

  setRecord(key: string, value: string | undefined): void {
    if (!this.#records.set(key, value) || this.store === undefined) return;
    this.#records.noteChange(key);
    this.store.changed();
  }

  async dropHistory(): Promise<void> {
    await this.store?.dropHistory();
  }

  async checkpoint(properties: ReadonlyMap<string, bigint>, upTo: Position): Promise<void> {
    this.#durableMark ??= this.markDelete;
    this.setProperties(properties);
    this.acknowledgeUpTo(upTo);
    await this.flush();
    this.#durableMark = comparePositions(this.markDelete, upTo) > 0 ? upTo : undefined;
  }

  get notes(): ReadonlyMap<string, string> {
    return new Map(this.store?.notes.map(({ key, value }) => [key, value]));
  }

  async setNotes(notes: ReadonlyMap<string, string>): Promise<void> {
    if (this.store !== undefined) {
      const changed = Array.from(notes, ([key, value]) => ({ key, value }));
      checkProperties(changed, this.store.notes);
      this.store.notes = changed;
    }
    await this.flush();
  }

  flush(): Promise<void> {
    return this.store?.flush() ?? Promise.resolve();
  }

  /** Everything that is acknowledged beyond the mark. */
  acknowledgements(): { ranges: MessageRange[]; batches: BatchDeletion[] } {
    return { ranges: this.#current.ranges(), batches: [...this.#current.batches.pages()].flat() };
  }

  stats(): CursorStats {
    const { store } = this;
    return {
      markDeletePosition: this.#current.mark,
      individuallyDeletedRanges: this.#current.ranges(rangesShownMax).map(({ lower, upper }) => ({ after: lower, upTo: upper })),
      individuallyDeletedRangesCount: this.#current.rangesCount(),
      properties: this.properties,
      cursorLedgerId: store?.ledgerId,
      cursorLedgerLastEntryId: store?.lastEntryId ?? noEntry,
      lastLedgerSwitchMs: store?.lastSwitchMs ?? 0,
      state: store?.isClosed ? 'Closed' : store?.ledgerId === undefined ? 'NoLedger' : 'Open',
    };
  }
}
