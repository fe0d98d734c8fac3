import { comparePositions } from '@daybook/proto';
import type { Clock, Logger } from '@daybook/runtime';
import type { BacklogLimits } from '../../cluster/policies/backlog-quota.ts';
import type { Excess } from '../../common/contract/explanation.ts';
import { DueTimer } from '../../features/subscriptions/base/due-timer.ts';
import { type CursorChoice, isFiltered } from '../../features/subscriptions/reading/backlog-size.ts';
import { blankStamp } from '../../storage/entry-stamp.ts';
import type { Cursor, ManagedLedger } from '../../storage/managed-ledger-api.ts';
import { deadLetterCursor } from '../../storage/stored-state.ts';
import type { Cut, Delays } from '../base/delays.ts';
import { lastEntryBeyond, lastLedgerBeyond } from '../base/entry-sizes.ts';
import type { OldestMessages } from '../base/oldest-messages.ts';
import { cutToSize } from './size-eviction.ts';

/** While producers wait for the end of it. */
const excessPauseMs = 100;
const readRetryMs = 5000;
/** Delayed messages join the backlog without a publish. The wall clock may be set meanwhile. */
const duePauseMinMs = 100;
const duePauseMaxMs = 60_000;

/** An eviction leaves some room, so that not every message needs one. */
const leftByEviction = 0.9;

export interface BacklogQuotaParts {
  readonly clock: Clock;
  readonly logger: Pick<Logger, 'info'>;
  readonly log: ManagedLedger;
  readonly delays: Delays;
  readonly oldest: OldestMessages;
  readonly agePauseMs: number;
  /** Of durable subscriptions. */
  cursors(): readonly Cursor[];
  /** The chosen subscriptions lose what the cut takes. */
  evict(cut: Cut, isChosen: CursorChoice): void;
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
    const { delays, cursors } = this.#parts;
    const all = cursors();
    return all.length === 0 ? 0 : this.#pendingBytes + Math.max(...all.map((cursor) => delays.backlogBytes(cursor)));
  }

  get #pendingBytes(): number {
    return this.#parts.log.pendingBytes - this.#parts.log.pendingDelayedBytes;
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
    if (this.#parts.log.pendingDelayedBytes > 0 && Number.isFinite(this.limits.bytes)) this.#timer.arm(this.#parts.clock.monoMs() + duePauseMinMs);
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
    else this.#awaitDelays();
  }

  #awaitDelays(): void {
    const { clock, log, delays, cursors } = this.#parts;
    const firstMs = log.pendingDelayedBytes > 0 ? 0 : Number.POSITIVE_INFINITY;
    const dueMs = cursors().reduce((earliestMs, cursor) => Math.min(earliestMs, delays.tally(cursor).nextDueMs), firstMs);
    if (Number.isFinite(dueMs)) this.#timer.arm(clock.monoMs() + Math.max(duePauseMinMs, Math.min(dueMs - clock.wallMs(), duePauseMaxMs)));
  }

  /** {@link backlogBytes} is far off if entry sizes vary. This corrects it, and evicts by exact sizes. */
  async #verifySize(): Promise<void> {
    const { clock, logger, log, delays, cursors } = this.#parts;
    const { bytes, bytesAction } = this.limits;
    const all = cursors();
    if (all.length === 0 || clock.monoMs() < this.#nextVerificationMs) return;
    this.#nextVerificationMs = Number.POSITIVE_INFINITY;
    const evicts = bytesAction === 'consumer_backlog_eviction';
    const isPlain: CursorChoice = (cursor) => !isFiltered(cursor);
    const isAlike = (cursor: Cursor): boolean => isPlain(cursor) && delays.of(cursor) === undefined;
    try {
      const [slowest] = all.filter(isAlike).sort((a, b) => comparePositions(a.markDelete, b.markDelete));
      if (slowest !== undefined) await this.#verify(slowest, (one) => (isAlike(slowest) ? isPlain(one) : one === slowest));
      // Each filter leaves a backlog of another size, and so do delays.
      for (const cursor of all)
        if (!isAlike(cursor) && delays.backlogBytes(cursor) + this.#pendingBytes >= bytes)
          await this.#verify(cursor, (one) => one === cursor || (isPlain(cursor) && one.name === deadLetterCursor));
      this.#nextVerificationMs = 0;
    } catch (error) {
      if (!this.#hasLogged && !this.#isClosed) logger.info({ log: log.name, error }, 'cannot read the exact backlog size from the bookies');
      this.#hasLogged = true;
      // The sizes of whole ledgers are known without reads.
      const hasNoDelays = all.every((cursor) => delays.of(cursor) === undefined && delays.isLoaded(cursor));
      if (evicts && hasNoDelays) this.#evict({ upTo: lastLedgerBeyond(log, bytes), dueByMs: Number.NEGATIVE_INFINITY }, isPlain);
      this.#nextVerificationMs = clock.monoMs() + readRetryMs;
    }
    if (!this.#isClosed) this.#measure();
  }

  async #verify(cursor: Cursor, isEvicted: CursorChoice): Promise<void> {
    const { clock, log, delays } = this.#parts;
    const { bytes, bytesAction } = this.limits;
    const from = cursor.markDelete;
    if (!(await this.#reachesLimit(cursor))) return;
    if (!delays.isLoaded(cursor)) {
      await delays.load(cursor, { isWanted: () => !this.#isClosed });
      if (this.#isClosed || !(await this.#reachesLimit(cursor))) return;
    }
    if (bytesAction !== 'consumer_backlog_eviction') return;
    const leftBytes = Math.max(0, Math.floor(bytes * leftByEviction) - this.#pendingBytes);
    if (delays.of(cursor) !== undefined) {
      this.#evict(await cutToSize(log, delays, cursor, leftBytes, clock.wallMs()), isEvicted);
      return;
    }
    const upTo = await lastEntryBeyond(log, from, Math.floor(leftBytes / delays.shareOf(cursor)));
    this.#evict({ upTo, dueByMs: Number.NEGATIVE_INFINITY }, isEvicted);
  }

  async #reachesLimit(cursor: Cursor): Promise<boolean> {
    const { log, delays } = this.#parts;
    const from = delays.undelayedMark(cursor);
    const share = delays.shareOf(cursor);
    const undelayedBytes = (await log.measureBytesAfter(from)) - delays.bytesAfter(from);
    const storedBytes = share * Math.max(0, undelayedBytes) + delays.tally(cursor).dueBytes;
    return storedBytes > 0 && storedBytes + this.#pendingBytes >= this.limits.bytes;
  }

  #evict(cut: Cut, isChosen: CursorChoice): void {
    const { log, evict } = this.#parts;
    if (!this.#isClosed && comparePositions(cut.upTo, log.beforeFirst) > 0) evict(cut, isChosen);
  }

  async #look(): Promise<void> {
    const { clock, oldest, lifted } = this.#parts;
    const wasUsedUp = this.#roomBytes <= 0;
    this.#measure();
    if (wasUsedUp || this.#isTooLarge) void this.#verifySize();
    if (this.limits.ageMs !== Number.POSITIVE_INFINITY && this.limits.ageAction !== 'consumer_backlog_eviction') {
      // What cannot be read right now is as old as it was.
      this.#oldestMs = await oldest.dueMs(this.#parts.cursors()).catch(() => this.#oldestMs);
      if (this.#isClosed) return;
      this.#timer.arm(clock.monoMs() + (this.#isTooOld ? excessPauseMs : this.#parts.agePauseMs));
    }
    if (this.excess === undefined) lifted();
  }
}
