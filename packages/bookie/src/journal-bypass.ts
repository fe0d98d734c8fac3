import type { AppendBatch } from '@daybook/proto';
import type { Clock } from '@daybook/runtime';
import type { JournalOutcome } from './journal/journal.ts';
import { recordTypes } from './journal/journal-format.ts';
import type { Journals } from './journal/journals.ts';
import type { LedgerStorage } from './storage/ledger-storage.ts';

export interface BypassLimits {
  /** A smaller batch is journaled at once, unless it follows a pending batch of its ledger. */
  readonly batchBytesMin: number;
  /** Writing less than this a second time is cheaper than a checkpoint. */
  readonly groupBytesMin: number;
  /**
   * Replaces `groupBytesMin` for a moment after a group has reached that. Alternating between the routes is slow, because each flush
   * also writes what was journaled before it.
   */
  readonly followingGroupBytesMin?: number;
  /** A checkpoint lists every entry log and may rewrite the state of every ledger, so each of them raises `groupBytesMin`. */
  readonly groupBytesPerItem: number;
  /**
   * Each entry raises both minimums by this much. The cost of small entries lies in the CPU rather than the disk, so a second write
   * slows them less than the longer wait for a checkpoint.
   */
  readonly groupBytesPerEntry?: number;
  /** Large batches that arrive more slowly are journaled: the disk has time for both writes. */
  readonly bytesPerSecondMin: number;
}

export interface JournalBypassOptions {
  readonly clock: Clock;
  readonly storage: Pick<LedgerStorage, 'keep' | 'borrow' | 'copyBorrowed'>;
  readonly journals: Pick<Journals, 'append' | 'afterQueued'>;
  /** Undefined journals everything. */
  readonly limits: BypassLimits | undefined;
  /** The number of entry logs and ledgers. */
  itemsCount(): number;
  /** False while a flush may find no space. */
  canFlush(): boolean;
  /** {@link JournalBypass.needsFlush} has become true. */
  onFlushNeeded(): void;
  onBypassed(bytes: number): void;
}

interface Pending {
  readonly batch: AppendBatch;
  readonly done: (outcome: JournalOutcome) => void;
}

const rateWindowMs = 500;

/**
 * Caches batches, and makes them durable by the cheaper of two routes. Usually that is the journal. Under a sustained load of large batches,
 * a group of them is acknowledged once it is flushed and checkpointed instead, so that it is written only once.
 *
 * A pending batch can move to the journal at any time. That is how fences, shutdown and every failure are handled.
 *
 * A caller may reuse a batch's memory once it is acknowledged. A bypassed batch has left the write cache by then,
 * so the cache only borrows pending batches, and copies them if they move to the journal.
 */
export class JournalBypass {
  readonly #options: JournalBypassOptions;
  /** The group that the running flush covers. */
  #flushing: Pending[] = [];
  /** Arrived after `#flushing`, and has no route yet. */
  #waiting: Pending[] = [];
  #waitingBytes = 0;
  /** `#waitingBytes` less `groupBytesPerEntry` for each entry. It never decreases while a group collects. */
  #waitingWeight = 0;
  /** Fixed when `#waiting` gets its first batch, so that a group that needs a flush keeps needing it. */
  #groupBytesMin = Number.POSITIVE_INFINITY;
  #bytes = 0;
  /** The ledgers of both lists. */
  #ledgerIds = new Set<number>();
  #window = { startMs: 0, bytes: 0 };
  #loadedUntilMs = 0;
  #followingUntilMs = 0;

  constructor(options: JournalBypassOptions) {
    this.#options = options;
  }

  /** Pending bytes that the journal does not have. */
  get bytes(): number {
    return this.#bytes;
  }

  get needsFlush(): boolean {
    return this.#flushing.length === 0 && this.#waitingWeight >= this.#groupBytesMin;
  }

  /** The write cache must have room for the batch. `done` is called later, and in the order of the calls for one ledger. */
  append(batch: AppendBatch, done: Pending['done']): void {
    const { limits, storage } = this.#options;
    const mayBypass = limits !== undefined && !batch.isRecovery && !batch.isDeferredSync;
    if (mayBypass && (this.#countLoad(batch.bytes.length, limits) || this.#ledgerIds.has(batch.ledgerId))) {
      storage.borrow(batch);
      const isNewGroup = this.#waiting.push({ batch, done }) === 1;
      if (isNewGroup) this.#groupBytesMin = this.#newGroupBytesMin(limits);
      this.#waitingBytes += batch.bytes.length;
      this.#waitingWeight += Math.max(0, batch.bytes.length - batch.count * (limits.groupBytesPerEntry ?? 0));
      this.#bytes += batch.bytes.length;
      this.#ledgerIds.add(batch.ledgerId);
      this.#route(isNewGroup);
    } else {
      storage.keep(batch);
      this.journalLedger(batch.ledgerId);
      this.#journal({ batch, done });
    }
  }

  /** Call it before journaling a record that must follow the ledger's appends. */
  journalLedger(ledgerId: number): void {
    if (this.#ledgerIds.has(ledgerId)) this.journalAll();
  }

  journalAll(): void {
    this.#options.storage.copyBorrowed();
    const pending = [...this.#flushing, ...this.#waiting];
    this.#flushing = [];
    this.#takeWaiting();
    this.#bytes = 0;
    this.#ledgerIds.clear();
    for (const one of pending) this.#journal(one);
  }

  /**
   * Call it in the turn in which a flush takes the active half of the write cache, and its result once that half is checkpointed.
   * If the flush fails, call {@link journalAll} instead. Undefined if no batch depends on this flush.
   */
  beginFlush(): (() => void) | undefined {
    if (!this.needsFlush) return undefined;
    const { clock, limits } = this.#options;
    if (limits !== undefined && this.#waitingWeight >= limits.groupBytesMin) this.#followingUntilMs = clock.monoMs() + rateWindowMs;
    const group = this.#takeWaiting();
    this.#flushing = group;
    let stepsLeft = 2;
    const stepDone = (): void => {
      if (--stepsLeft === 0 && this.#flushing === group) this.#acknowledge(group);
    };
    // Earlier batches of the same ledgers may still be in the journal's queue, and are acknowledged first.
    this.#options.journals.afterQueued(stepDone);
    return stepDone;
  }

  #acknowledge(group: readonly Pending[]): void {
    const bytes = this.#bytes - this.#waitingBytes;
    this.#flushing = [];
    this.#bytes = this.#waitingBytes;
    this.#ledgerIds = new Set(this.#waiting.map(({ batch }) => batch.ledgerId));
    for (const { done } of group) done('durable');
    this.#options.onBypassed(bytes);
    if (this.#waiting.length > 0) this.#route(true);
  }

  /** A new group collects for as long as it would wait for the journal anyway. */
  #route(isNewGroup: boolean): void {
    const { canFlush, onFlushNeeded, journals } = this.#options;
    if (!canFlush()) this.journalAll();
    else if (this.needsFlush) onFlushNeeded();
    else if (isNewGroup && this.#flushing.length === 0) {
      const group = this.#waiting;
      journals.afterQueued(() => {
        if (this.#waiting === group && !this.needsFlush) this.journalAll();
      });
    }
  }

  #newGroupBytesMin({ groupBytesMin, followingGroupBytesMin = groupBytesMin, groupBytesPerItem }: BypassLimits): number {
    const { clock, itemsCount } = this.#options;
    return (clock.monoMs() < this.#followingUntilMs ? followingGroupBytesMin : groupBytesMin) + groupBytesPerItem * itemsCount();
  }

  #takeWaiting(): Pending[] {
    const waiting = this.#waiting;
    this.#waiting = [];
    this.#waitingBytes = 0;
    this.#waitingWeight = 0;
    return waiting;
  }

  /** True if a batch of this size is large, and part of a sustained load. */
  #countLoad(bytes: number, limits: BypassLimits): boolean {
    if (bytes < limits.batchBytesMin) return false;
    const nowMs = this.#options.clock.monoMs();
    if (nowMs - this.#window.startMs > rateWindowMs) this.#window = { startMs: nowMs, bytes: 0 };
    this.#window.bytes += bytes;
    if (this.#window.bytes >= (limits.bytesPerSecondMin * rateWindowMs) / 1000) this.#loadedUntilMs = nowMs + rateWindowMs;
    return nowMs < this.#loadedUntilMs;
  }

  #journal({ batch, done }: Pending): void {
    const record = { type: recordTypes.appendBatch, body: batch.bytes, isPriority: batch.isRecovery };
    this.#options.journals.append(batch.ledgerId, record, done);
  }
}
