import type { LedgerWriter } from '@daybook/ledger';
import { type EntryId, type LedgerId, type ManagedCursorInfo, noEntry, type Position } from '@daybook/proto';
import type { Backoff, Timer } from '@daybook/runtime';
import { checkNotSwept, createLedger, discardLedger, dropLedgers, type OwnedLog } from '../chain/next-ledger.ts';
import { isOutOfSpace } from '../chain/space.ts';
import { managedLedgerErrors } from '../errors.ts';
import { type LogContext, retryDelay } from '../settings.ts';
import { endChanges, storesChanges } from './cursor-changes.ts';
import { CursorLedger } from './cursor-ledger.ts';
import { PagedState } from './cursor-pages.ts';
import type { CursorRecord } from './cursor-record.ts';
import type { NamedCursor } from './cursor-state.ts';
import { withState } from './inline-state.ts';

interface Waiter {
  readonly changes: number;
  resolve(): void;
  reject(error: Error): void;
}

/**
 * Makes a cursor's state durable soon after each change, one write at a time, each with all that changed until then. The state goes into a ledger of the
 * cursor's own, or into the metadata while it changes rarely or no ledger can be made. Users' texts go only into a ledger, because no erasure
 * can rewrite ZooKeeper's logs.
 */
export class CursorStore {
  readonly #context: LogContext;
  readonly #log: OwnedLog;
  readonly #cursor: NamedCursor;
  readonly #record: CursorRecord;
  readonly #stop = new AbortController();
  #retry: Backoff | undefined;
  #ledger: CursorLedger | undefined;
  /** Made when the first state goes into pages, or if pages were found. */
  #paged: PagedState | undefined;
  /** Set while the metadata stands in for a ledger. */
  #returnTimer: Timer | undefined;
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

  constructor(
    context: LogContext,
    log: OwnedLog,
    cursor: NamedCursor,
    { record, pagePaths }: { record: CursorRecord; pagePaths: readonly string[] },
  ) {
    this.#context = context;
    this.#log = log;
    this.#cursor = cursor;
    this.#record = record;
    this.storedMark = cursor.acks.mark;
    this.lastSwitchMs = record.info.lastActiveMs ?? 0;
    this.#notes = record.info.cursorProperties;
    if (pagePaths.length === 0 && record.info.pages === undefined) return;
    this.#paged = new PagedState(context, log.name, cursor, pagePaths);
    this.#armReturn();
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
    // A write in flight may be linking a ledger that has them too.
    await this.flush();
    const { cursorLedgerId } = this.#record.info;
    if (cursorLedgerId === undefined) return;
    this.#spentLedgerId = cursorLedgerId;
    this.changed();
    await this.flush();
    if (this.#record.info.cursorLedgerId === cursorLedgerId) throw managedLedgerErrors.CURSOR_HISTORY_STAYS(this.#log.name, this.#cursor.name);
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
      const isInRecord = this.#record.info.cursorLedgerId === undefined && this.#returnTimer === undefined;
      if (this.#state === 'closing' && (this.#changes > this.#durable || !isInRecord)) await this.#persistLast();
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

  /** Deletes the record, the pages and the ledger. */
  async remove(): Promise<void> {
    this.#end(managedLedgerErrors.CLOSED(this.#log.name));
    await this.#writing;
    if (!(await this.#log.list.isOwned())) throw managedLedgerErrors.FENCED(this.#log.name);
    await this.#record.remove();
    await this.#paged?.deleteOtherThan(undefined);
    const ids = new Set([this.#record.info.cursorLedgerId, this.ledgerId, this.#unlinkedId]);
    await this.#ledger?.writer.close().catch(() => undefined);
    for (const ledgerId of ids) if (ledgerId !== undefined) this.#deleteLedger(ledgerId);
  }

  /** Replaces this store after {@link remove} has failed. If the record is gone nevertheless, the first write fences the log. */
  reopened(): CursorStore {
    if (this.#ledger !== undefined) this.#closeInBackground(this.#ledger.writer);
    const store = new CursorStore(this.#context, this.#log, this.#cursor, { record: this.#record, pagePaths: this.#paged?.paths ?? [] });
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
      await this.#confirmRecord();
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

  /** A written record counts once the log is known to be ours still. Only then may the pages go that it no longer names. */
  async #confirmRecord(): Promise<void> {
    if (!this.#isOwnershipOpen) return;
    if (!(await this.#log.list.isOwned())) throw managedLedgerErrors.FENCED(this.#log.name);
    this.#isOwnershipOpen = false;
    await this.#paged?.deleteOtherThan(this.#record.info.pages);
  }

  /** After a session loss the broker closes the log, and its cursors can still write to their ledgers. */
  #isReplaced(error: unknown): boolean {
    return managedLedgerErrors.FENCED.is(error) && this.#context.store.session !== 'lost';
  }

  async #persist(): Promise<void> {
    const isRecordOld = this.#record.info.cursorProperties !== this.#notes;
    if (this.#ledger !== undefined && !isRecordOld && !this.#ledger.isFull && this.ledgerId !== this.#spentLedgerId) {
      try {
        return await this.#ledger.append();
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
    const bare = this.#bareInfo();
    const isRare = this.#returnTimer === undefined && !this.#cursor.records.hasTexts && this.#isRarelyWritten();
    const inline = isRare ? withState(this.#context, bare, this.#cursor) : undefined;
    if (inline !== undefined) return await this.#storeInline(inline);
    let ledger: CursorLedger;
    try {
      ledger = await this.#newLedger();
    } catch (error) {
      return await this.#storeWithoutLedger(error);
    }
    const { writer } = ledger;
    try {
      this.#unlinkedId = writer.ledgerId;
      await this.#replaceRecord({ ...bare, cursorLedgerId: writer.ledgerId });
      this.#unlinkedId = undefined;
      await checkNotSwept(this.#context, { log: this.#log.name, ledgerId: writer.ledgerId }, this.#stop.signal);
    } catch (error) {
      // The record may name the ledger, so only the orphan sweep may delete it.
      this.#closeInBackground(writer);
      throw error;
    }
    await this.#leaveLedger();
    this.#ledger = ledger;
    this.#disarmReturn();
    this.lastSwitchMs = this.#context.clock.wallMs();
    // `abandon` may have run meanwhile, when it could not see this writer.
    if (this.#state === 'closed') this.#closeInBackground(writer);
  }

  /** The present ledger stays for as long as it may have the texts of records. `cause` is why no new one can be made. */
  async #storeWithoutLedger(cause: unknown): Promise<void> {
    const { records } = this.#cursor;
    const { settings } = this.#context;
    const bare = this.#bareInfo();
    const mayPage = storesChanges(this.#context);
    const textsLedgerId = mayPage && records.hasTexts ? this.#record.info.cursorLedgerId : undefined;
    const mayInline = !mayPage || (textsLedgerId === undefined && this.#paged?.takesChanges !== true);
    const inline = mayInline ? withState(this.#context, bare, this.#cursor, mayPage ? settings.cursorSmallBytesMax : undefined) : undefined;
    if (inline !== undefined) await this.#storeInline(inline);
    else if (!mayPage) throw cause;
    else {
      this.#paged ??= new PagedState(this.#context, this.#log.name, this.#cursor, []);
      await this.#paged.write(this.#stop.signal, (pages) => this.#replaceRecord({ ...bare, pages, cursorLedgerId: textsLedgerId }));
      await this.#leaveLedger();
    }
    if (inline === undefined || records.hasTexts) this.#armReturn();
    else this.#disarmReturn();
  }

  async #storeInline(info: ManagedCursorInfo): Promise<void> {
    await this.#replaceRecord(info);
    endChanges(this.#cursor);
    await this.#leaveLedger();
  }

  /** Also without further changes, pages and texts move to a ledger once one can be made. */
  #armReturn(): void {
    const { clock, settings, registry } = this.#context;
    this.#returnTimer?.cancel();
    if (this.#state === 'closed') return;
    this.#returnTimer = clock.after(settings.rollRetryDelayMs, () => {
      if (isOutOfSpace(this.#log.options, registry)) this.#armReturn();
      else if (this.#state === 'open') this.changed();
    });
  }

  #disarmReturn(): void {
    this.#returnTimer?.cancel();
    this.#returnTimer = undefined;
  }

  #isRarelyWritten(): boolean {
    const { cursorRareWriteMs, cursorBurstWritesMax } = this.#context.settings;
    const nowMs = this.#context.clock.monoMs();
    const dueMs = Math.max(this.#rareUntilMs, nowMs) + cursorRareWriteMs;
    if (this.#ledger !== undefined || dueMs > nowMs + cursorBurstWritesMax * cursorRareWriteMs) return false;
    this.#rareUntilMs = dueMs;
    return true;
  }

  async #newLedger(): Promise<CursorLedger> {
    const { name: log, options } = this.#log;
    const writer = await createLedger(this.#context, options, { name: log, cursor: this.#cursor.name });
    try {
      const ledger = new CursorLedger(this.#context, log, this.#cursor, writer);
      await ledger.append();
      return ledger;
    } catch (error) {
      discardLedger(this.#context, log, writer);
      throw error;
    }
  }

  async #persistLast(): Promise<void> {
    if (!(await this.#log.list.isOwned())) throw managedLedgerErrors.FENCED(this.#log.name);
    const inline = this.#cursor.records.hasTexts ? undefined : withState(this.#context, this.#bareInfo(), this.#cursor);
    const changes = this.#changes;
    if (inline !== undefined) await this.#storeInline(inline);
    else if (changes > this.#durable || this.#returnTimer !== undefined || this.#ledger?.endsWithChanges) {
      // The next opener then reads one whole state, which the previous release can do too.
      this.#ledger?.startOver();
      await this.#persist();
    }
    this.#durable = changes;
    if (this.#paged !== undefined) await this.#confirmRecord();
  }

  async #replaceRecord(info: ManagedCursorInfo): Promise<void> {
    const replaced = await this.#record.write(info, this.#stop.signal);
    this.#isOwnershipOpen = true;
    if (replaced.pages !== undefined && replaced.pages.id !== info.pages?.id) {
      this.#paged ??= new PagedState(this.#context, this.#log.name, this.#cursor, []);
      this.#paged.adopt(replaced.pages);
    }
    if (replaced.cursorLedgerId !== undefined && replaced.cursorLedgerId !== info.cursorLedgerId && replaced.cursorLedgerId !== this.ledgerId) {
      this.#deleteLedger(replaced.cursorLedgerId);
    }
  }

  async #leaveLedger(): Promise<void> {
    const left = this.#ledger;
    this.#ledger = undefined;
    if (left === undefined) return;
    await left.writer.close().catch(() => undefined);
    if (left.writer.ledgerId !== this.#record.info.cursorLedgerId) this.#deleteLedger(left.writer.ledgerId);
  }

  #closeInBackground(writer: LedgerWriter): void {
    this.#context.background(writer.close().catch(() => undefined));
  }

  #deleteLedger(ledgerId: LedgerId): void {
    dropLedgers(this.#context, this.#log.name, [ledgerId]);
  }

  /** A record with the mark and the notes only. */
  #bareInfo(): ManagedCursorInfo {
    const nothing = { cursorLedgerId: undefined, pages: undefined, records: undefined, individuallyDeleted: [], properties: [], batchDeletions: [] };
    return {
      ...this.#record.info,
      ...nothing,
      markDelete: this.#cursor.acks.mark,
      cursorProperties: this.#notes,
      lastActiveMs: this.#context.clock.wallMs(),
    };
  }

  #end(error: Error): void {
    this.#state = 'closed';
    this.#stop.abort();
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#disarmReturn();
    const waiters = this.#waiters;
    this.#waiters = [];
    for (const waiter of waiters) waiter.reject(error);
  }
}
