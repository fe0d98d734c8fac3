import { comparePositions, type Position } from '@daybook/proto';
import type { Clock, Logger } from '@daybook/runtime';
import type { BacklogLimits } from '../../cluster/policies/backlog-quota.ts';
import type { Excess } from '../../common/contract/explanation.ts';
import { DueTimer } from '../../features/subscriptions/base/due-timer.ts';
import { backlogBytesOf, backlogShare, type CursorChoice, isFiltered } from '../../features/subscriptions/reading/backlog-size.ts';
import { blankStamp } from '../../storage/entry-stamp.ts';
import type { Cursor, ManagedLedger } from '../../storage/managed-ledger-api.ts';
import { lastEntryBeyond, lastLedgerBeyond } from '../base/entry-sizes.ts';
import type { OldestMessages } from '../base/oldest-messages.ts';

/** While producers wait for the end of it. */
const excessPauseMs = 100;
const readRetryMs = 5000;

/** An eviction leaves some room, so that not every message needs one. */
const leftByEviction = 0.9;

export interface BacklogQuotaParts {
  readonly clock: Clock;
  readonly logger: Pick<Logger, 'info'>;
  readonly log: ManagedLedger;
  readonly oldest: OldestMessages;
  readonly agePauseMs: number;
  /** Of durable subscriptions. */
  cursors(): readonly Cursor[];
  /** The chosen subscriptions pass what is up to here. */
  evict(upTo: Position, isChosen: CursorChoice): void;
  /** Producers go on. */
  lifted(): void;
}

/** The excess of a backlog that has reached its size limit; undefined if it is evicted instead. */
export function sizeExcess({ bytes: limit, bytesAction: action }: BacklogLimits, used: number): Excess | undefined {
  if (action === 'consumer_backlog_eviction') return undefined;
  return { action, type: 'destination_storage', limit, used, detail: `${used} bytes are unacknowledged, and the limit is ${limit}` };
}

/** Undefined unless the oldest unacknowledged message is old enough to stop producers. */
export function ageExcess({ ageMs, ageAction: action }: BacklogLimits, oldestAgeMs: number): Excess | undefined {
  if (oldestAgeMs < ageMs || action === 'consumer_backlog_eviction') return undefined;
  const used = Math.floor(oldestAgeMs / 1000);
  const limit = ageMs / 1000;
  return { action, type: 'message_age', limit, used, detail: `the oldest unacknowledged message is ${used} s old, and the limit is ${limit} s` };
}

/**
 * Watches how much a topic keeps for its slowest subscription. Each publish uses up what was left when it was looked at last, so that the bound is looked at exactly
 * when it may be reached; once it is, ten times a second until it is over.
 */
export class BacklogQuota {
  readonly limits: BacklogLimits;
  /** Resolves when what was above the size limit at first has been evicted. Never rejects. */
  readonly firstCheck: Promise<void> | undefined;
  readonly #parts: BacklogQuotaParts;
  readonly #timer: DueTimer;
  #roomBytes = 0;
  #isTooLarge = false;
  #nextVerificationMs = 0;
  #oldestMs: number | undefined;
  #hasLogged = false;
  #isClosed = false;

  constructor(parts: BacklogQuotaParts, limits: BacklogLimits) {
    this.#parts = parts;
    this.limits = limits;
    this.#timer = new DueTimer(parts.clock, () => void this.#look());
    this.#measure();
    this.firstCheck = Number.isFinite(limits.bytes) ? this.#verifySize() : undefined;
    this.#timer.arm(parts.clock.monoMs());
  }

  /** Undefined: producers may go on. */
  get excess(): Excess | undefined {
    const { limits } = this;
    const bySize = this.#isTooLarge && limits.bytesAction !== 'consumer_backlog_eviction' ? sizeExcess(limits, this.backlogBytes) : undefined;
    return bySize ?? (this.#oldestMs === undefined ? undefined : ageExcess(limits, this.#parts.clock.wallMs() - this.#oldestMs));
  }

  /** Of the slowest subscription, with what is being stored right now. */
  get backlogBytes(): number {
    const { log, cursors } = this.#parts;
    const all = cursors();
    return all.length === 0 ? 0 : log.pendingBytes + Math.max(...all.map((cursor) => backlogBytesOf(log, cursor)));
  }

  /** Before each publish: {@link excess} is true then. */
  publishing(): void {
    if (this.#roomBytes > 0) return;
    this.#measure();
    void this.#verifySize();
  }

  /** So much went to the log. */
  stored(bytes: number): void {
    this.#roomBytes -= bytes + blankStamp.length;
  }

  close(): void {
    this.#isClosed = true;
    this.#timer.arm(undefined);
  }

  get #isTooOld(): boolean {
    return this.#oldestMs !== undefined && this.#oldestMs + this.limits.ageMs <= this.#parts.clock.wallMs();
  }

  #measure(): void {
    const { bytes } = this.limits;
    if (bytes === Number.POSITIVE_INFINITY) {
      this.#roomBytes = bytes;
      return;
    }
    this.#roomBytes = bytes - this.backlogBytes;
    this.#isTooLarge = this.#roomBytes <= 0;
    if (this.#isTooLarge) this.#timer.arm(this.#parts.clock.monoMs() + excessPauseMs);
  }

  /** {@link backlogBytes} is far off if entry sizes vary. This corrects it, and evicts by exact sizes. */
  async #verifySize(): Promise<void> {
    const { clock, logger, log, cursors } = this.#parts;
    const { bytes, bytesAction } = this.limits;
    const all = cursors();
    if (all.length === 0 || clock.monoMs() < this.#nextVerificationMs) return;
    this.#nextVerificationMs = Number.POSITIVE_INFINITY;
    const evicts = bytesAction === 'consumer_backlog_eviction';
    const isPlain: CursorChoice = (cursor) => !isFiltered(cursor);
    try {
      const [slowest] = all.filter(isPlain).sort((a, b) => comparePositions(a.markDelete, b.markDelete));
      if (slowest !== undefined) await this.#verify(slowest, isPlain);
      // Each filter leaves a backlog of another size.
      for (const cursor of all)
        if (isFiltered(cursor) && backlogBytesOf(log, cursor) + log.pendingBytes >= bytes) await this.#verify(cursor, (one) => one === cursor);
      this.#nextVerificationMs = 0;
    } catch (error) {
      if (!this.#hasLogged && !this.#isClosed) logger.info({ log: log.name, error }, 'cannot read the exact backlog size from the bookies');
      this.#hasLogged = true;
      // The sizes of whole ledgers are known without reads.
      if (evicts) this.#evict(lastLedgerBeyond(log, bytes), isPlain);
      this.#nextVerificationMs = clock.monoMs() + readRetryMs;
    }
    if (!this.#isClosed) this.#measure();
  }

  async #verify(cursor: Cursor, isEvicted: CursorChoice): Promise<void> {
    const { log } = this.#parts;
    const { bytes, bytesAction } = this.limits;
    const from = cursor.markDelete;
    const share = backlogShare(log, cursor);
    const storedBytes = share * (await log.measureBytesAfter(from));
    if (bytesAction !== 'consumer_backlog_eviction' || storedBytes === 0 || storedBytes + log.pendingBytes < bytes) return;
    const leftBytes = Math.max(0, Math.floor(bytes * leftByEviction) - log.pendingBytes);
    this.#evict(await lastEntryBeyond(log, from, Math.floor(leftBytes / share)), isEvicted);
  }

  #evict(upTo: Position, isChosen: CursorChoice): void {
    const { log, evict } = this.#parts;
    if (!this.#isClosed && comparePositions(upTo, log.beforeFirst) > 0) evict(upTo, isChosen);
  }

  async #look(): Promise<void> {
    const { clock, oldest, lifted } = this.#parts;
    const wasUsedUp = this.#roomBytes <= 0;
    this.#measure();
    if (wasUsedUp || this.#isTooLarge) void this.#verifySize();
    if (this.limits.ageMs !== Number.POSITIVE_INFINITY && this.limits.ageAction !== 'consumer_backlog_eviction') {
      // What cannot be read right now is as old as it was.
      this.#oldestMs = await oldest.storedAtMs().catch(() => this.#oldestMs);
      if (this.#isClosed) return;
      this.#timer.arm(clock.monoMs() + (this.#isTooOld ? excessPauseMs : this.#parts.agePauseMs));
    }
    if (this.excess === undefined) lifted();
  }
}
