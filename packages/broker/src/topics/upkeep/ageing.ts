import type { Clock, Logger } from '@daybook/runtime';
import type { AgeLimits } from '../../cluster/policies/ageing.ts';
import { DueTimer } from '../../features/subscriptions/base/due-timer.ts';
import { lastLedgerStoredBefore } from '../../features/subscriptions/reading/entry-times.ts';
import type { Expired } from '../../storage/cursors/acknowledge-range.ts';
import type { Cursor, ManagedLedger } from '../../storage/managed-ledger-api.ts';
import { type Cut, cutAt, type Delays } from '../base/delays.ts';
import type { OldestMessages } from '../base/oldest-messages.ts';
import { promptMs, recordWaiting } from '../base/retention-records.ts';
import { keptAfter, releasedUpTo } from '../base/retention-rule.ts';
import type { WaitingMessages } from '../base/waiting-messages.ts';

/** Between two looks. */
const pauseMinMs = 1000;
const pauseMaxMs = 60_000;

export interface AgeingParts {
  readonly clock: Clock;
  readonly logger: Pick<Logger, 'warn'>;
  readonly topicName: string;
  readonly log: ManagedLedger;
  readonly waiting: Pick<WaitingMessages, 'catchUp'>;
  readonly delays: Delays;
  readonly oldest: OldestMessages;
  /** The cursors whose backlogs expire. */
  cursors(): readonly Cursor[];
  /** Applies a cut to all of them. */
  expire(cut: Cut): void;
}

/** What time does to a topic: unacknowledged messages expire, and acknowledged ones are kept for a while. */
export class Ageing {
  readonly #parts: AgeingParts;
  readonly #timer: DueTimer;
  #limits: AgeLimits | undefined;
  #running: Promise<void> | undefined;
  #isClosed = false;
  #recordedAtMs = 0;
  #catchUpAtMs = 0;

  constructor(parts: AgeingParts) {
    this.#parts = parts;
    this.#timer = new DueTimer(parts.clock, () => this.refresh());
    // Until it is known what holds, nothing goes.
    parts.log.keepAfter = parts.log.beforeFirst;
  }

  apply(limits: AgeLimits): void {
    this.#limits = limits;
    // The boundary from the previous limits no longer counts, and finding the new one takes reads that may fail.
    this.#parts.log.keepAfter = this.#parts.log.beforeFirst;
    this.#timer.arm(undefined);
    this.refresh();
  }

  /** Whether the default retention applies, and is due for a check. */
  get isDue(): boolean {
    return this.#limits?.retention.isDefault === true && this.#parts.clock.wallMs() - this.#recordedAtMs >= promptMs;
  }

  get hasTtl(): boolean {
    return this.#limits?.ttlMs !== undefined;
  }

  /** What has outlived the TTL in a new backlog; undefined if nothing has. */
  async expiredOf(cursor: Cursor): Promise<Expired | undefined> {
    const limits = this.#limits;
    if (limits?.ttlMs === undefined) return undefined;
    const { cut } = await this.#expiryOf([cursor], limits.ttlMs);
    return cut !== undefined && limits === this.#limits ? this.#parts.delays.expired(cursor, cut) : undefined;
  }

  /** The check in progress, if there is one. It never rejects. */
  get running(): Promise<void> | undefined {
    return this.#running;
  }

  /** Checks now instead of at the next interval. */
  refresh(): void {
    // Without limits, #run would finish synchronously and leave #running set forever.
    if (!this.#isClosed && this.#limits !== undefined) this.#running ??= this.#run();
  }

  close(): void {
    this.#isClosed = true;
    this.#timer.arm(undefined);
  }

  async #run(): Promise<void> {
    const { clock, logger, topicName } = this.#parts;
    let nextMs: number | undefined;
    let limits: AgeLimits | undefined;
    do {
      limits = this.#limits;
      if (limits === undefined || this.#isClosed) break;
      try {
        const expiryMs = await this.#expire(limits);
        const retentionMs = await this.#retain(limits);
        nextMs = Math.min(limits.ttlMs === undefined ? expiryMs : Math.min(expiryMs, pauseMaxMs), retentionMs);
        await this.#trimCurrentLedger(limits);
        this.#parts.delays.forgetPassed();
      } catch (error) {
        if (!this.#isClosed) logger.warn({ topic: topicName, error }, 'cannot check the age of messages: expiry is postponed');
        nextMs = pauseMinMs;
      }
      // They may have changed meanwhile.
    } while (limits !== this.#limits);
    this.#running = undefined;
    if (this.#isClosed || nextMs === undefined || nextMs === Number.POSITIVE_INFINITY) return;
    this.#timer.arm(clock.monoMs() + Math.max(nextMs, pauseMinMs));
  }

  /** Returns after how long something may expire next. */
  async #expire(limits: AgeLimits): Promise<number> {
    const { ttlMs } = limits;
    if (ttlMs === undefined) return Number.POSITIVE_INFINITY;
    const { cursors, expire } = this.#parts;
    const { cut, leftMs } = await this.#expiryOf(cursors(), ttlMs);
    if (cut !== undefined && !this.#isClosed && limits === this.#limits) expire(cut);
    return leftMs;
  }

  /** What has expired in these backlogs, or else after how long something may. */
  async #expiryOf(cursors: readonly Cursor[], ttlMs: number): Promise<{ cut?: Cut; leftMs: number }> {
    const { clock, log, delays, oldest } = this.#parts;
    const dueMs = (await oldest.dueMs(cursors)) ?? Number.POSITIVE_INFINITY;
    const leftMs = Math.min(dueMs - clock.wallMs(), 0) + ttlMs;
    if (leftMs > 0) return { leftMs };
    const cut = await cutAt(log, clock.wallMs() - ttlMs);
    for (const cursor of cursors) if (!delays.isLoaded(cursor, cut)) await delays.load(cursor, { upTo: cut.upTo, isWanted: () => !this.#isClosed });
    return { cut, leftMs: 0 };
  }

  /** It visits every subscription, so a short TTL does not repeat it each second. */
  async #catchUp(): Promise<void> {
    const { clock, waiting } = this.#parts;
    if (clock.monoMs() < this.#catchUpAtMs) return;
    this.#catchUpAtMs = clock.monoMs() + pauseMaxMs;
    await waiting.catchUp();
  }

  /** A quiet topic does not wait for its next rollover. Closing a ledger has a cost, so a short TTL counts as a minute. */
  async #trimCurrentLedger({ retention, ttlMs }: AgeLimits): Promise<void> {
    const { clock, log } = this.#parts;
    const ageMs = Math.max(retention.ageMs || (ttlMs ?? Number.POSITIVE_INFINITY), pauseMaxMs);
    if (log.entriesCount === 0 || ageMs === Number.POSITIVE_INFINITY || this.#isClosed) return;
    if (log.countBetween(lastLedgerStoredBefore(log, clock.wallMs() - ageMs), log.lastConfirmed) === 0) await log.trimIfConsumed();
  }

  /**
   * Returns when to check again. The default retention needs no timer, because housekeeping calls {@link refresh}. Each trim finds the
   * boundary anew, because subscriptions and free space change meanwhile.
   */
  async #retain(limits: AgeLimits): Promise<number> {
    const { clock, log } = this.#parts;
    const { ageMs, bytes, isDefault } = limits.retention;
    if (isDefault) {
      this.#recordedAtMs = clock.wallMs();
      await this.#catchUp();
      await recordWaiting(log, releasedUpTo(log), ageMs, clock.wallMs());
    }
    if (limits === this.#limits) log.keepAfter = (isSpaceShort) => keptAfter(log, limits.retention, clock.wallMs(), isSpaceShort);
    const limit = Math.min(ageMs, bytes);
    return isDefault || limit === 0 || limit === Number.POSITIVE_INFINITY ? Number.POSITIVE_INFINITY : pauseMaxMs;
  }
}
