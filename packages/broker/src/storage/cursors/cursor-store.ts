import type { LedgerWriter } from '@daybook/ledger';
import { type EntryId, encodeManagedCursorInfo, type LedgerId, type ManagedCursorInfo, noEntry, type Position } from '@daybook/proto';
import type { Backoff } from '@daybook/runtime';
import { within } from '@daybook/runtime/internal';
import { checkNotSwept, createLedger, discardLedger, dropLedgers, type OwnedLog } from '../chain/next-ledger.ts';
import { managedLedgerErrors } from '../errors.ts';
import { type LogContext, retryDelay } from '../settings.ts';
import type { CursorRecord } from './cursor-record.ts';
import type { RecoveredCursor } from './cursor-recovery.ts';
import { encodeCursorState } from './cursor-state-format.ts';

/** A cursor's state, as it is now. */
export interface NamedCursor extends RecoveredCursor {
  readonly name: string;
}

interface Waiter {
  readonly changes: number;
  resolve(): void;
  reject(error: Error): void;
}

interface CursorLedger {
  readonly writer: LedgerWriter;
  readonly createdMonoMs: number;
}

/**
 * Makes a cursor's state durable soon after each change, one write at a time, each with all that changed until then. The state goes into a ledger of the
 * cursor's own, or into the metadata while it changes rarely or no ledger can be made.
 */
export class CursorStore {
  readonly #context: LogContext;
  readonly #log: OwnedLog;
  readonly #cursor: NamedCursor;
  readonly #record: CursorRecord;
  readonly #stop = new AbortController();
  #retry: Backoff | undefined;
  #ledger: CursorLedger | undefined;
  /** Where all records were last written. Undefined after a failed write, whose changes may be missing. */
  #allRecordsAt: { readonly writer: LedgerWriter; readonly entryId: number; readonly offset: number } | undefined;
  /** Nothing more is written to it. */
  #spentLedgerId: LedgerId | undefined;
  /** When the writes so far would have ended, had they been rare. */
  #rareUntilMs = Number.NEGATIVE_INFINITY;
  /** Counts changes; what is durable trails behind. */
  #changes = 0;
  #durable = 0;
  /** The record was written, and nobody has looked since whether the log was still ours. */
  #isOwnershipOpen = false;
  /** The record may or may not name this new ledger, because its write is in flight or has failed. */
  #unlinkedId: LedgerId | undefined;
  #timer: { cancel(): void } | undefined;
  #writing: Promise<void> | undefined;
  #waiters: Waiter[] = [];
  #state: 'open' | 'closing' | 'closed' = 'open';
  lastSwitchMs: number;
  /** The mark of the last durable state. */
  storedMark: Position;
  /** Texts that are kept with the cursor. They are in its record alone, never in its ledger. */
  #notes: ManagedCursorInfo['cursorProperties'];

  constructor(context: LogContext, log: OwnedLog, cursor: NamedCursor, record: CursorRecord) {
    this.#context = context;
    this.#log = log;
    this.#cursor = cursor;
    this.#record = record;
    this.storedMark = cursor.acks.mark;
    this.lastSwitchMs = record.info.lastActiveMs ?? 0;
    this.#notes = record.info.cursorProperties;
  }

  get ledgerId(): LedgerId | undefined {
    return this.#ledger?.writer.ledgerId;
  }

  get lastEntryId(): EntryId {
    return this.#ledger?.writer.lastAddConfirmed ?? noEntry;
  }

  get isClosed(): boolean {
    return this.#state === 'closed';
  }

  /** The state has changed. */
  changed(): void {
    this.#changes++;
    if (this.#state === 'open') this.#arm();
  }

  get notes(): ManagedCursorInfo['cursorProperties'] {
    return this.#notes;
  }

  set notes(notes: ManagedCursorInfo['cursorProperties']) {
    this.#notes = notes;
    this.changed();
  }

  /** Resolves once everything changed so far is durable; `MANAGED_LEDGER_CLOSED`, `MANAGED_LEDGER_FENCED`. */
  flush(): Promise<void> {
    if (this.#durable >= this.#changes) return Promise.resolve();
    if (this.#state !== 'open') return Promise.reject(managedLedgerErrors.CLOSED(this.#log.name));
    return new Promise((resolve, reject) => {
      this.#waiters.push({ changes: this.#changes, resolve, reject });
      this.#timer?.cancel();
      this.#timer = undefined;
      this.#start();
    });
  }

  /** Replaces the cursor's ledger, whose earlier entries may have records that were deleted since. */
  async dropHistory(): Promise<void> {
    if (this.#record.info.cursorLedgerId === undefined) return;
    this.#spentLedgerId = this.#record.info.cursorLedgerId;
    this.changed();
    await this.flush();
  }

  /** Puts the state into the record where it fits, so that the next opener reads one value only. Never rejects. */
  async close(): Promise<void> {
    if (this.#state !== 'open') return;
    this.#state = 'closing';
    this.#timer?.cancel();
    // With bookies or metadata gone this must end as well.
    const limit = this.#context.clock.after(this.#context.settings.drainWaitMaxMs, () => this.#stop.abort());
    await this.#writing;
    try {
      if (this.#state === 'closing' && (this.#changes > this.#durable || this.#record.info.cursorLedgerId !== undefined)) await this.#persistLast();
    } catch (error) {
      // Its ledger takes them without any metadata.
      if (this.#changes > this.#durable && !this.#isReplaced(error)) await this.#write();
      if (this.#changes > this.#durable)
        this.#context.logger.warn(
          { ...this.#names, error },
          'a cursor could not be stored on close: recently acknowledged messages may be redelivered',
        );
    }
    limit.cancel();
    this.#end(managedLedgerErrors.CLOSED(this.#log.name));
    await this.#ledger?.writer.close().catch(() => undefined);
  }

  /** No more writes: somebody else owns the log. */
  abandon(error: Error): void {
    if (this.#state === 'closed') return;
    this.#end(error);
    if (this.#ledger !== undefined) this.#closeInBackground(this.#ledger.writer);
  }

  /** Deletes the record and the ledger. */
  async remove(): Promise<void> {
    this.#end(managedLedgerErrors.CLOSED(this.#log.name));
    await this.#writing;
    if (!(await this.#log.list.isOwned())) throw managedLedgerErrors.FENCED(this.#log.name);
    await this.#record.remove();
    const ids = new Set([this.#record.info.cursorLedgerId, this.ledgerId, this.#unlinkedId]);
    await this.#ledger?.writer.close().catch(() => undefined);
    for (const ledgerId of ids) if (ledgerId !== undefined) this.#deleteLedger(ledgerId);
  }

  /** Replaces this store after {@link remove} has failed. If the record is gone nevertheless, the first write fences the log. */
  reopened(): CursorStore {
    if (this.#ledger !== undefined) this.#closeInBackground(this.#ledger.writer);
    const store = new CursorStore(this.#context, this.#log, this.#cursor, this.#record);
    store.changed();
    return store;
  }

  /** For the log of the process. */
  get #names(): { log: string; cursor: string } {
    return { log: this.#log.name, cursor: this.#cursor.name };
  }

  /** All cursors flush on the same beat, so that their writes share requests to the bookies and journal syncs. */
  #arm(retryMs?: number): void {
    if (this.#timer !== undefined || this.#writing !== undefined) return;
    const { clock, settings } = this.#context;
    const beatMs = Math.max(1, settings.cursorFlushDelayMs);
    this.#timer = clock.after(retryMs ?? beatMs - (Math.floor(clock.monoMs()) % beatMs), () => {
      this.#timer = undefined;
      this.#start();
    });
  }

  #start(): void {
    if (this.#writing !== undefined || this.#state !== 'open') return;
    this.#writing = this.#write().then((retryMs) => {
      this.#writing = undefined;
      if (this.#state !== 'open' || this.#changes === this.#durable) return;
      if (retryMs === undefined && this.#waiters.length > 0) this.#start();
      else this.#arm(retryMs);
    });
    this.#context.background(this.#writing);
  }

  /** Never rejects; gives how long to wait before the next attempt, undefined when it went well. */
  async #write(): Promise<number | undefined> {
    const changes = this.#changes;
    const { mark } = this.#cursor.acks;
    try {
      await this.#persist();
      if (this.#isOwnershipOpen) {
        if (!(await this.#log.list.isOwned())) throw managedLedgerErrors.FENCED(this.#log.name);
        this.#isOwnershipOpen = false;
      }
    } catch (error) {
      if (this.#isReplaced(error)) this.#log.fenced(error as Error);
      else if (this.#state === 'open') {
        this.#context.logger.warn({ ...this.#names, error }, 'acknowledgements cannot be stored yet');
      }
      this.#retry ??= retryDelay(this.#context);
      return this.#retry.nextDelayMs();
    }
    this.#retry = undefined;
    this.storedMark = mark;
    this.#durable = changes;
    const done = this.#waiters.filter((waiter) => waiter.changes <= changes);
    this.#waiters = this.#waiters.filter((waiter) => waiter.changes > changes);
    for (const waiter of done) waiter.resolve();
    return undefined;
  }

  /** After a session loss the broker closes the log, and its cursors can still write to their ledgers. */
  #isReplaced(error: unknown): boolean {
    return managedLedgerErrors.FENCED.is(error) && this.#context.store.session !== 'lost';
  }

  async #persist(): Promise<void> {
    const isRecordOld = this.#record.info.cursorProperties !== this.#notes;
    if (this.#ledger !== undefined && !isRecordOld && !this.#isLedgerFull(this.#ledger)) {
      try {
        return await this.#append(this.#ledger.writer);
      } catch (error) {
        this.#context.logger.info({ ...this.#names, ledgerId: this.ledgerId, error }, "a cursor's ledger failed: continuing in a new one");
        // The check comes before the new ledger: an owner that was replaced must not write the record any more.
        if (!(await this.#log.list.isOwned())) throw managedLedgerErrors.FENCED(this.#log.name);
      }
    }
    await this.#moveOn();
  }

  /** New ledger, state into it, record to it, old ledger away: in this order nothing is ever lost. */
  async #moveOn(): Promise<void> {
    // The ledger client works in the next session too, but the record could never name the ledger.
    if (this.#context.store.session === 'lost') throw managedLedgerErrors.FENCED(this.#log.name);
    const snapshot = this.#inlineInfo();
    const fitsInline = this.#fitsInline(snapshot);
    if (this.#isRarelyWritten() && fitsInline) return await this.#replaceRecord(snapshot);
    let writer: LedgerWriter;
    try {
      writer = await this.#newLedger();
    } catch (error) {
      if (!fitsInline) throw error;
      await this.#replaceRecord(snapshot);
      await this.#leaveLedger();
      return;
    }
    try {
      this.#unlinkedId = writer.ledgerId;
      const withoutState = { ...snapshot, individuallyDeleted: [], properties: [], batchDeletions: [], records: undefined };
      await this.#replaceRecord({ ...withoutState, cursorLedgerId: writer.ledgerId });
      this.#unlinkedId = undefined;
      await checkNotSwept(this.#context, { log: this.#log.name, ledgerId: writer.ledgerId }, this.#stop.signal);
    } catch (error) {
      // The record may name the ledger, so only the orphan sweep may delete it.
      this.#closeInBackground(writer);
      throw error;
    }
    await this.#leaveLedger();
    this.#ledger = { writer, createdMonoMs: this.#context.clock.monoMs() };
    this.lastSwitchMs = this.#context.clock.wallMs();
    // `abandon` may have run meanwhile, when it could not see this writer.
    if (this.#state === 'closed') this.#closeInBackground(writer);
  }

  #isRarelyWritten(): boolean {
    const { cursorRareWriteMs, cursorBurstWritesMax } = this.#context.settings;
    const nowMs = this.#context.clock.monoMs();
    const dueMs = Math.max(this.#rareUntilMs, nowMs) + cursorRareWriteMs;
    if (this.#ledger !== undefined || dueMs > nowMs + cursorBurstWritesMax * cursorRareWriteMs) return false;
    this.#rareUntilMs = dueMs;
    return true;
  }

  async #newLedger(): Promise<LedgerWriter> {
    const { name: log, options } = this.#log;
    const writer = await createLedger(this.#context, options, { name: log, cursor: this.#cursor.name });
    try {
      await this.#append(writer);
      return writer;
    } catch (error) {
      discardLedger(this.#context, log, writer);
      throw error;
    }
  }

  async #persistLast(): Promise<void> {
    if (!(await this.#log.list.isOwned())) throw managedLedgerErrors.FENCED(this.#log.name);
    const snapshot = this.#inlineInfo();
    const changes = this.#changes;
    if (this.#fitsInline(snapshot)) {
      await this.#replaceRecord(snapshot);
      await this.#leaveLedger();
    } else if (changes > this.#durable) await this.#persist();
    this.#durable = changes;
  }

  async #replaceRecord(info: ManagedCursorInfo): Promise<void> {
    const replaced = await this.#record.write(info, this.#stop.signal);
    this.#isOwnershipOpen = true;
    if (replaced.cursorLedgerId !== undefined && replaced.cursorLedgerId !== info.cursorLedgerId && replaced.cursorLedgerId !== this.ledgerId) {
      this.#deleteLedger(replaced.cursorLedgerId);
    }
  }

  async #leaveLedger(): Promise<void> {
    const left = this.#ledger;
    this.#ledger = undefined;
    if (left === undefined) return;
    await left.writer.close().catch(() => undefined);
    this.#deleteLedger(left.writer.ledgerId);
  }

  #closeInBackground(writer: LedgerWriter): void {
    this.#context.background(writer.close().catch(() => undefined));
  }

  #deleteLedger(ledgerId: LedgerId): void {
    dropLedgers(this.#context, this.#log.name, [ledgerId]);
  }

  /** The whole state as a record. */
  #inlineInfo(): ManagedCursorInfo {
    const { acks, properties, records } = this.#cursor;
    const hasRecords = records.length > 0 && records.length <= this.#context.settings.cursorInlineBytesMax;
    return {
      ...this.#record.info,
      records: hasRecords ? JSON.stringify([...records.all]) : undefined,
      cursorLedgerId: undefined,
      markDelete: acks.mark,
      individuallyDeleted: acks.ranges(inlineRangesMax + 1),
      properties: [...properties].map(([name, value]) => ({ name, value })),
      batchDeletions: acks.batches.toRecords(),
      cursorProperties: this.#notes,
      lastActiveMs: this.#context.clock.wallMs(),
    };
  }

  #fitsInline(snapshot: ManagedCursorInfo): boolean {
    const { acks, properties, records } = this.#cursor;
    const { cursorEntryBytesMax, cursorInlineBytesMax } = this.#context.settings;
    if (snapshot.individuallyDeleted.length > inlineRangesMax || records.length > cursorInlineBytesMax) return false;
    return encodeCursorState(acks, properties, cursorEntryBytesMax).length === 1 && encodeManagedCursorInfo(snapshot).length <= cursorInlineBytesMax;
  }

  /** Writes all records if they are few, or if a recovery would otherwise read several times their size. */
  async #append(writer: LedgerWriter): Promise<void> {
    const { acks, properties, records } = this.#cursor;
    const known = this.#allRecordsAt;
    const isShort = known?.writer === writer && writer.length - known.offset < recordsRewriteFactor * records.length;
    const start = isShort && records.length > fewRecordsLength ? known : { writer, entryId: writer.lastAddPushed + 1, offset: writer.length };
    const lists = records.takeLists(start === known ? 'changed' : 'all');
    const entries = encodeCursorState(
      acks,
      properties,
      this.#context.settings.cursorEntryBytesMax,
      records.length === 0 ? undefined : { lists, from: start.entryId },
    );
    this.#allRecordsAt = undefined;
    const late = () => managedLedgerErrors.CURSOR_TIMED_OUT(this.#log.name, this.#cursor.name);
    const stored = Promise.all(entries.map((entry) => writer.append(entry)));
    await within(this.#context.clock, this.#context.settings.cursorWriteWaitMaxMs, stored, late);
    this.#allRecordsAt = start;
  }

  #isLedgerFull({ writer, createdMonoMs }: CursorLedger): boolean {
    const { cursorEntriesPerLedgerMax, cursorBytesPerLedgerMax, cursorRolloverTimeMs } = this.#context.settings;
    if (writer.ledgerId === this.#spentLedgerId) return true;
    if (writer.lastAddPushed + 1 >= cursorEntriesPerLedgerMax || writer.length >= cursorBytesPerLedgerMax) return true;
    return this.#context.clock.monoMs() - createdMonoMs >= cursorRolloverTimeMs;
  }

  #end(error: Error): void {
    this.#state = 'closed';
    this.#stop.abort();
    this.#timer?.cancel();
    this.#timer = undefined;
    const waiters = this.#waiters;
    this.#waiters = [];
    for (const waiter of waiters) waiter.reject(error);
  }
}

/** As many single acknowledgements as the record takes; those of an entry of a ledger are not bounded. */
const inlineRangesMax = 1000;
const fewRecordsLength = 512;
const recordsRewriteFactor = 6;
