/** Bytes of messages that may wait in this process, as far as sizes can be foretold. */
const bytesMax = 32 * 1024 * 1024;
/** Before anything is known of their size. */
const firstCount = 16;

/** How many messages the broker may send: enough that none is waited for, few enough for the memory. */
export class Permits {
  /** The application looks for messages without waiting for them, so they have to be here in advance. */
  isPolled: boolean = false;
  readonly #prefetchCount: number;
  /** Given, and not used yet. */
  #open = 0;
  /** Of a message, the larger ones of late counting more. */
  #bytesEach = 0;

  /** The consumer prefetches no more than it has got through within this time. 0 means no such limit. */
  readonly #windowMs: number;
  /** A message then counts when it is settled, and otherwise when it begins. */
  readonly #hasTimeout: boolean;
  #windowEndMs = 0;
  #doneCount = 0;
  #doneBeforeCount = 0;

  constructor(prefetchCount: number, ackTimeoutMs?: number, isAdaptive: boolean = false) {
    this.#hasTimeout = ackTimeoutMs !== undefined;
    this.#windowMs = ackTimeoutMs === undefined ? Number(isAdaptive) * 1_000 : ackTimeoutMs / 4;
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

  begun(): void {
    if (!this.#hasTimeout) this.#doneCount++;
  }

  settled(): void {
    if (this.#hasTimeout) this.#doneCount++;
  }

  /** Long jobs should not wait in a busy worker. */
  #timelyCount(): number {
    if (this.#windowMs === 0 || (!this.#hasTimeout && (this.isPolled || this.#bytesEach === 0))) return Number.POSITIVE_INFINITY;
    const nowMs = performance.now();
    if (nowMs >= this.#windowEndMs) {
      this.#doneBeforeCount = nowMs < this.#windowEndMs + this.#windowMs ? this.#doneCount : 0;
      this.#doneCount = 0;
      this.#windowEndMs = nowMs + this.#windowMs;
    }
    return Math.max(1, this.#doneCount, this.#doneBeforeCount) - 1;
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
