import type { Clock } from '@daybook/runtime';

const minuteMs = 60_000;
/** Beyond it the one that began to fail first is forgotten: whoever has so many addresses may try more often. */
const addressesMax = 10_000;

/** Counts for each address how often it failed to show who it is, for a minute from the first time on. */
export class FailedAttempts {
  readonly #clock: Clock;
  readonly #perMinuteMax: number;
  /** In the order in which their minutes end. */
  readonly #byAddress = new Map<string, { count: number; readonly endMs: number }>();

  /** With a `perMinuteMax` of 0 any number is allowed. */
  constructor(clock: Clock, perMinuteMax: number) {
    this.#clock = clock;
    this.#perMinuteMax = perMinuteMax;
  }

  add(address: string): void {
    if (this.#perMinuteMax === 0) return;
    const found = this.#lastMinuteOf(address);
    if (found !== undefined) {
      found.count++;
      return;
    }
    this.#byAddress.set(address, { count: 1, endMs: this.#clock.monoMs() + minuteMs });
    const [oldest] = this.#byAddress.keys();
    if (this.#byAddress.size > addressesMax && oldest !== undefined) this.#byAddress.delete(oldest);
  }

  areTooMany(address: string): boolean {
    const count = this.#lastMinuteOf(address)?.count;
    return count !== undefined && count >= this.#perMinuteMax;
  }

  #lastMinuteOf(address: string): { count: number } | undefined {
    const found = this.#byAddress.get(address);
    if (found === undefined || this.#clock.monoMs() < found.endMs) return found;
    this.#byAddress.delete(address);
    return undefined;
  }
}
