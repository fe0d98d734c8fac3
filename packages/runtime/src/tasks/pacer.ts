/** Spreads work over time: each piece costs some milliseconds, and whoever is in debt waits. */
export class Pacer {
  /** When the work so far is paid for. */
  #paidAtMs: number;

  /** By default it begins with a full burst. */
  constructor(paidAtMs: number = Number.NEGATIVE_INFINITY) {
    this.#paidAtMs = paidAtMs;
  }

  debtMs(nowMs: number): number {
    return Math.max(0, this.#paidAtMs - nowMs);
  }

  /** Unused time is carried over for at most `burstMs`. Returns the new debt. */
  charge(nowMs: number, costMs: number, burstMs: number): number {
    this.#paidAtMs = Math.max(this.#paidAtMs, nowMs - burstMs) + costMs;
    return this.debtMs(nowMs);
  }
}
