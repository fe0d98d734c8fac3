import type { Clock } from '@daybook/runtime';
import { within } from '@daybook/runtime/internal';

/** After a run, the next one waits this many times as long as it took. */
const pauseFactor = 10;
const pauseMaxMs = 30_000;
/** Work that is this quick runs for every caller. */
const cheapMs = 50;

/** The latest result of work whose cost grows with the cluster. However many callers poll it, one run is in flight at a time. */
export class Refreshed<T> {
  readonly #clock: Clock;
  readonly #work: () => Promise<T>;
  #latest: T | undefined;
  #running: Promise<void> | undefined;
  #dueMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock, work: () => Promise<T>) {
    this.#clock = clock;
    this.#work = work;
  }

  /** Starts a run if one is due, and waits a limited time for it. Undefined before the first result and after a failure. */
  async get(waitMaxMs: number, { isOutdated = false } = {}): Promise<T | undefined> {
    if (isOutdated || this.#clock.monoMs() >= this.#dueMs) this.#running ??= this.#run();
    if (this.#running !== undefined) await within(this.#clock, waitMaxMs, this.#running);
    return this.#latest;
  }

  async #run(): Promise<void> {
    const startMs = this.#clock.monoMs();
    this.#latest = await this.#work().catch(() => undefined);
    const tookMs = this.#clock.monoMs() - startMs;
    this.#dueMs = startMs + tookMs + (tookMs < cheapMs ? 0 : Math.min(pauseMaxMs, pauseFactor * tookMs));
    this.#running = undefined;
  }
}
