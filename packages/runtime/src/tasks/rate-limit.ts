import type { Clock } from '../base/clock.ts';
import { Pacer } from './pacer.ts';

export interface RateLimitOptions {
  clock: Clock;
  /** 0 or less: no limit. */
  bytesPerSecond?: number | undefined;
  entriesPerSecond?: number | undefined;
}

/** Unused allowance is carried over for at most this long. */
const burstMs = 100;

/** Paces background work. Tasks that share one instance share its rate. */
export class RateLimit {
  readonly #clock: Clock;
  readonly #bytesPerSecond: number;
  readonly #entriesPerSecond: number;
  readonly #pacer = new Pacer(0);

  constructor({ clock, bytesPerSecond = 0, entriesPerSecond = 0 }: RateLimitOptions) {
    this.#clock = clock;
    this.#bytesPerSecond = bytesPerSecond;
    this.#entriesPerSecond = entriesPerSecond;
  }

  /** Waits until earlier work is paid for, or `stop` aborts. */
  async pass({ bytes = 0, entries = 0 }: { bytes?: number; entries?: number }, stop?: AbortSignal): Promise<void> {
    const costMs = Math.max(costOf(bytes, this.#bytesPerSecond), costOf(entries, this.#entriesPerSecond));
    if (costMs === 0) return;
    const nowMs = this.#clock.monoMs();
    const waitMs = this.#pacer.debtMs(nowMs);
    this.#pacer.charge(nowMs, costMs, burstMs);
    if (waitMs > 0) await this.#clock.sleep(waitMs, stop);
  }
}

function costOf(count: number, perSecond: number): number {
  return perSecond > 0 ? (count * 1_000) / perSecond : 0;
}
