import { setMaxListeners } from 'node:events';
import { ByteBudget, type Clock } from '@daybook/runtime';
import { RateLimit } from '@daybook/runtime/internal';
import { ObjectReads } from './object-reads.ts';
import type { ObjectStore } from './objects/object-store.ts';
import { TargetGuard } from './target-guard.ts';

const uploadsAtOnceMax = 2;
/** Longer than the store's longest backoff. */
const retryShownMs = 15_000;

/** What the logs of a broker share for tiered storage: the store, the read cache and the limits on uploads. */
export class Tier {
  readonly store: ObjectStore;
  readonly reads: ObjectReads;
  readonly guard: TargetGuard;
  readonly totals = { uploadedBytes: 0, failures: 0 };
  readonly #clock: Clock;
  #lastRetry: { readonly text: string; readonly atMs: number } | undefined;
  readonly #rate: RateLimit;
  readonly #slots = new ByteBudget(uploadsAtOnceMax);
  readonly #stop = new AbortController();

  /** `bytesPerSecond` is 0 for no limit. */
  constructor({ store, clock, bytesPerSecond }: { store: ObjectStore; clock: Clock; bytesPerSecond: number }) {
    this.store = store;
    this.#clock = clock;
    this.#rate = new RateLimit({ clock, bytesPerSecond });
    setMaxListeners(0, this.stop);
    this.guard = new TargetGuard(store, this.stop);
    this.reads = new ObjectReads(store, clock, this.stop);
  }

  /** Aborts when the broker begins to shut down. */
  get stop(): AbortSignal {
    return this.#stop.signal;
  }

  /** The error that the store is riding out, if any. */
  get retrying(): string | undefined {
    return this.#lastRetry !== undefined && this.#clock.monoMs() - this.#lastRetry.atMs < retryShownMs ? this.#lastRetry.text : undefined;
  }

  noteRetry({ message }: Error): void {
    this.#lastRetry = { text: message, atMs: this.#clock.monoMs() };
  }

  async withUploadSlot(stop: AbortSignal, upload: () => Promise<void>): Promise<void> {
    await this.#slots.acquire(1, stop);
    await upload().finally(() => this.#slots.release(1));
  }

  pace(bytes: number, stop: AbortSignal): Promise<void> {
    return this.#rate.pass({ bytes }, stop);
  }

  /** Cancels the requests in flight, so that a shutdown does not wait for the bucket. */
  cancel(): void {
    this.#stop.abort();
  }
}
