/** Bytes of messages that may wait in this process, as far as sizes can be foretold. */
const bytesMax = 32 * 1024 * 1024;
/** Before anything is known of their size. */
const firstCount = 16;

/** How many messages the broker may send: enough that none is waited for, few enough for the memory. */
export class Permits {
  readonly #prefetchCount: number;
  /** Given, and not used yet. */
  #open = 0;
  /** Of a message, the larger ones of late counting more. */
  #bytesEach = 0;

  /** A quarter of the acknowledgement timeout; 0 without one. */
  readonly #windowMs: number;
  #windowEndMs = 0;
  #settledCount = 0;
  #settledBeforeCount = 0;

  constructor(prefetchCount: number, ackTimeoutMs: number = 0) {
    this.#windowMs = ackTimeoutMs / 4;
    this.#prefetchCount = prefetchCount;
  }

  /** A new connection knows of none. */
  reset(): void {
    this.#open = 0;
  }

  used(bytes: number): void {
    this.#open--;
    this.#bytesEach = Math.max(bytes, 1, this.#bytesEach * 0.999);
  }

  /** The application has finished with a message. */
  settled(): void {
    this.#settledCount++;
  }

  /**
   * A timeout suggests long jobs, which should not wait in a busy worker. So the consumer then prefetches no more
   * than the application has recently finished in a quarter of it.
   */
  #timelyCount(): number {
    if (this.#windowMs === 0) return Number.POSITIVE_INFINITY;
    const nowMs = performance.now();
    if (nowMs >= this.#windowEndMs) {
      this.#settledBeforeCount = nowMs < this.#windowEndMs + this.#windowMs ? this.#settledCount : 0;
      this.#settledCount = 0;
      this.#windowEndMs = nowMs + this.#windowMs;
    }
    return Math.max(1, this.#settledCount, this.#settledBeforeCount) - 1;
  }

  /** How many to ask for now; asked in large steps. `takersCount`: calls that wait for a message. */
  next({ waitingCount, takersCount }: { waitingCount: number; takersCount: number }): number {
    const roomCount = this.#bytesEach === 0 ? firstCount : Math.max(1, Math.floor(bytesMax / this.#bytesEach));
    const wantedCount = Math.min(this.#prefetchCount, roomCount, this.#timelyCount()) + takersCount;
    const missingCount = wantedCount - this.#open - waitingCount;
    if (missingCount <= 0 || missingCount < wantedCount / 2) return 0;
    this.#open += missingCount;
    return missingCount;
  }
}
