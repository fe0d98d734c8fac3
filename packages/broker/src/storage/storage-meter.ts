/** Upper bounds, inclusive, of Pulsar's buckets. One more bucket takes the rest. */
export const writeLatencyBoundsMs: readonly number[] = [0.5, 1, 5, 10, 20, 50, 100, 200, 1000];
export const entrySizeBounds: readonly number[] = [128, 512, 1024, 2048, 4096, 16_384, 102_400, 1_048_576];

export const storagePeriodMs = 60_000;

/** Indexes in a period's array. The buckets of sizes follow those of latencies. */
const cells = { writesCount: 0, writtenBytes: 1, latencySumMs: 2, readsCount: 3, latencies: 4 } as const;
const sizesStart = cells.latencies + writeLatencyBoundsMs.length + 1;
const cellsCount = sizesStart + entrySizeBounds.length + 1;

/** A log's writes and reads in one period. */
export interface StorageCounts {
  readonly writesByLatency: readonly number[];
  readonly writesBySize: readonly number[];
  readonly writesCount: number;
  readonly writtenBytes: number;
  readonly latencySumMs: number;
  /** Entries fetched from bookies. */
  readonly readsCount: number;
}

export const noStorageCounts: StorageCounts = countsOf(new Array(cellsCount).fill(0));

function countsOf(period: readonly number[]): StorageCounts {
  const [writesCount = 0, writtenBytes = 0, latencySumMs = 0, readsCount = 0] = period;
  const writesByLatency = period.slice(cells.latencies, sizesStart);
  return { writesCount, writtenBytes, latencySumMs, readsCount, writesByLatency, writesBySize: period.slice(sizesStart) };
}

function bucketOf(bounds: readonly number[], value: number): number {
  let index = 0;
  while (index < bounds.length && value > (bounds[index] as number)) index++;
  return index;
}

/** Counts by fixed periods of the monotonic clock, as Pulsar's storage metrics do. An unused log allocates nothing. */
export class StorageMeter {
  #period = 0;
  /** The counters share one array, because with many active logs each further object costs a cache miss per write. */
  #current: number[] | undefined;
  #previous: number[] | undefined;

  addWrite(nowMs: number, bytes: number, latencyMs: number): void {
    const current = this.#at(nowMs);
    current[cells.writesCount]!++;
    current[cells.writtenBytes]! += bytes;
    current[cells.latencySumMs]! += latencyMs;
    current[cells.latencies + bucketOf(writeLatencyBoundsMs, latencyMs)]!++;
    current[sizesStart + bucketOf(entrySizeBounds, bytes)]!++;
  }

  addReads(nowMs: number, count: number): void {
    this.#at(nowMs)[cells.readsCount]! += count;
  }

  lastComplete(nowMs: number): StorageCounts {
    this.#advance(nowMs);
    return this.#previous === undefined ? noStorageCounts : countsOf(this.#previous);
  }

  #at(nowMs: number): number[] {
    this.#advance(nowMs);
    this.#current ??= new Array(cellsCount).fill(0);
    return this.#current;
  }

  #advance(nowMs: number): void {
    const period = Math.floor(nowMs / storagePeriodMs);
    if (period === this.#period) return;
    this.#previous = period === this.#period + 1 ? this.#current : undefined;
    this.#current = undefined;
    this.#period = period;
  }
}
