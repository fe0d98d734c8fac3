import type { Position } from '@daybook/proto';
import type { Clock } from '@daybook/runtime';
import { DelayedMessages, delayTickMs } from './delayed-messages.ts';

/** So many messages whose time has come are made ready at once; the others stay where they take less memory. */
const dueAtOnceMax = 10_000;
/** The wall clock may be set meanwhile. */
const checkEveryMaxMs = 60_000;

export interface DelayedDeliveryParts {
  readonly clock: Clock;
  /** For the places of waiting messages; what goes beyond is read again from the log when its time comes. */
  readonly bytesMax: number;
  /** The time of these has come. */
  due(positions: readonly Position[]): void;
  /** Messages after this position are wanted again, as far as nothing else is known of them. */
  readAgainFrom(position: Position): void;
}

/** Which messages of a subscription wait for the time that their producer set. */
export class DelayedDelivery {
  readonly #parts: DelayedDeliveryParts;
  readonly #messages = new DelayedMessages();
  /** Delayed messages after this position are not kept, as there was no room: the first one is due then. */
  #untracked: { readonly after: Position; dueMs: number } | undefined;

  /** Wall time of the last check. Messages that were due by then wait for room, not for the timer. */
  #checkedMs = 0;
  /** Messages skipped or expired since the index was last pruned. */
  #removedCount = 0;

  constructor(parts: DelayedDeliveryParts) {
    this.#parts = parts;
  }

  /** As far as they are kept, with some that were acknowledged meanwhile. */
  get count(): number {
    return this.#messages.count;
  }

  get bytesCount(): number {
    return this.#messages.bytesCount;
  }

  /** By the wall clock; the first one is not due before. */
  get nextDueMs(): number | undefined {
    const dueMs = Math.min(this.#messages.nextDueMs ?? Number.POSITIVE_INFINITY, this.#untracked?.dueMs ?? Number.POSITIVE_INFINITY);
    return dueMs === Number.POSITIVE_INFINITY ? undefined : dueMs;
  }

  get isDue(): boolean {
    return (this.nextDueMs ?? Number.POSITIVE_INFINITY) <= this.#checkedMs;
  }

  /** When to call {@link release} next, on the monotonic clock. */
  get nextCheckMs(): number | undefined {
    const { clock } = this.#parts;
    const { nextDueMs } = this;
    if (nextDueMs === undefined || this.isDue) return undefined;
    return clock.monoMs() + Math.min(nextDueMs - clock.wallMs(), checkEveryMaxMs);
  }

  /** The subscription woke up, and calls {@link release} as soon as a consumer has room. */
  timerFired(): void {
    this.#checkedMs = this.#parts.clock.wallMs();
  }

  /** A message was read, all before it up to `after`: true when it has to wait. `after` undefined: it was read before, and will not be read again by itself. */
  holds(position: Position, dueMs: number, after: Position | undefined): boolean {
    const { clock, bytesMax } = this.#parts;
    const nowMs = clock.wallMs();
    if (dueMs <= nowMs) return after !== undefined && this.#holdsBehindEarlier(position, dueMs, nowMs);
    if (after !== undefined && this.#messages.bytesCount >= bytesMax) this.#untracked ??= { after, dueMs };
    if (after === undefined || this.#untracked === undefined) this.#messages.add(position, dueMs, nowMs);
    else this.#untracked.dueMs = Math.min(this.#untracked.dueMs, dueMs);
    return true;
  }

  /** `readyCount`: so many wait for room already. */
  release(readyCount: number): void {
    const { clock, bytesMax } = this.#parts;
    const nowMs = clock.wallMs();
    this.#checkedMs = nowMs;
    const { nextDueMs } = this.#messages;
    if (nextDueMs !== undefined && nextDueMs <= nowMs && readyCount < dueAtOnceMax) this.#parts.due(this.#messages.take(nowMs, dueAtOnceMax));
    const untracked = this.#untracked;
    if (untracked === undefined || (untracked.dueMs > nowMs && this.#messages.bytesCount >= bytesMax / 2)) return;
    this.#untracked = undefined;
    this.#parts.readAgainFrom(untracked.after);
  }

  /** Drops skipped and expired messages from the index. A large index is rebuilt only once 1 % of it may be stale. */
  prune(removedCount: number, isAcknowledged: (position: Position) => boolean): void {
    this.#removedCount += removedCount;
    if (this.#removedCount * 100 < this.count - dueAtOnceMax) return;
    this.#removedCount = 0;
    this.#messages.remove(isAcknowledged, this.#parts.clock.wallMs());
  }

  /** Everything is read again from the first unacknowledged message on. */
  clear(): void {
    this.#messages.clear();
    this.#untracked = undefined;
  }

  /** A due entry must not overtake unreleased ones with the same due time, such as the earlier chunks of its message. */
  #holdsBehindEarlier(position: Position, dueMs: number, nowMs: number): boolean {
    if (this.#untracked !== undefined && this.#untracked.dueMs <= dueMs) return true;
    if ((this.#messages.nextDueMs ?? Number.POSITIVE_INFINITY) >= dueMs + delayTickMs) return false;
    this.#messages.add(position, dueMs, nowMs);
    return true;
  }
}
