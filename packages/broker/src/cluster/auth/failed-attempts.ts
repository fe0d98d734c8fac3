import type { Clock } from '@daybook/runtime';
import { recentValues } from '@daybook/runtime/internal';

const minuteMs = 60_000;
/** Beyond it the one that began to fail first is forgotten: whoever has so many addresses may try more often. */
const addressesMax = 10_000;

/** Counts for each address how often it failed to show who it is, for a minute from the first time on. */
export class FailedAttempts {
  readonly #clock: Clock;
  readonly #perMinuteMax: number;
  readonly #byAddress = recentValues<{ count: number; readonly endMs: number }>(addressesMax);

  /** With a `perMinuteMax` of 0 any number is allowed. */
  constructor(clock: Clock, perMinuteMax: number) {
    this.#clock = clock;
    this.#perMinuteMax = perMinuteMax;
  }

  add(address: string): void {
    const nowMs = this.#clock.monoMs();
    const found = this.#byAddress.peek(address);
    if (found !== undefined && nowMs < found.endMs) found.count++;
    else if (this.#perMinuteMax > 0) this.#byAddress.set(address, { count: 1, endMs: nowMs + minuteMs });
  }

  areTooMany(address: string): boolean {
    const found = this.#byAddress.peek(address);
    return found !== undefined && found.count >= this.#perMinuteMax && this.#clock.monoMs() < found.endMs;
  }
}
