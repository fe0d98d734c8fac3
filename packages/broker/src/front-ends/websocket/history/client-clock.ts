import type { Clock } from '@daybook/runtime';

/** Two monotonic clocks drift apart by less than this share. */
const driftMax = 0.0002;

/** Relates a client's monotonic clock to the broker's, by the frame that has travelled fastest. */
export class ClientClock {
  readonly #clock: Clock;
  #offsetMs = Number.POSITIVE_INFINITY;
  #measuredMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** A frame has arrived that says when it was sent. */
  observe(sentMs: unknown): void {
    if (!Number.isFinite(sentMs)) return;
    const nowMs = this.#clock.monoMs();
    this.#offsetMs = Math.min(nowMs - (sentMs as number), this.#offsetMs + (nowMs - this.#measuredMs) * driftMax);
    this.#measuredMs = nowMs;
  }

  /** The broker's monotonic time at that time of the client, or a little later. Without a time, it is now. */
  ownTime(clientMs: unknown): number {
    return Math.min(this.#clock.monoMs(), Number.isFinite(clientMs) ? (clientMs as number) + this.#offsetMs : Number.POSITIVE_INFINITY);
  }
}
