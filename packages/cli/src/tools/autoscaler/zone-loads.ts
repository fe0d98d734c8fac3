/** One ordinal of the StatefulSet at one moment. */
export interface BookieSample {
  readonly bookieId: string;
  /** Undefined if the bookie has none, or has never started. */
  readonly zone: string | undefined;
  readonly isWritable: boolean;
  /** Undefined unless it responded and is staying. `writtenBytes` counts from its start, and leaves out repairs. The overhead is part of `usedBytes`. */
  readonly disk:
    | { readonly totalBytes: number; readonly usedBytes: number; readonly writtenBytes: number; readonly overheadBytes?: number }
    | undefined;
}

export interface Sample {
  readonly atMs: number;
  /** By ordinal, so its length is the replica count. */
  readonly bookies: readonly BookieSample[];
}

export type MeasuredBookie = BookieSample & { readonly ordinal: number; readonly disk: NonNullable<BookieSample['disk']> };

/** With as many zones as replicas, each zone stores everything. Spare room in one zone is then of no use to another, so each is measured alone. */
export interface ZoneLoad {
  /** Empty for bookies without a zone. */
  readonly name: string;
  readonly bookies: readonly MeasuredBookie[];
  readonly totalBytes: number;
  readonly usedBytes: number;
  readonly growthBytesPerMs: number;
  readonly writtenBytesPerMs: number;
  /** The highest values within the window. */
  readonly peak: { readonly usedBytes: number; readonly writtenBytesPerMs: number };
}

export function sum<T>(items: readonly T[], value: (item: T) => number): number {
  return items.reduce((total, item) => total + value(item), 0);
}

/** The zones in which a bookie responded last time, with rates over the last `windowMs`. */
export function zoneLoads(history: readonly Sample[], windowMs: number): ZoneLoad[] {
  const latest = history.at(-1) as Sample;
  const samples = history.filter(({ atMs }) => latest.atMs - atMs <= windowMs);
  const measured = latest.bookies.flatMap(({ disk, ...bookie }, ordinal): MeasuredBookie[] => (disk ? [{ ...bookie, disk, ordinal }] : []));
  // A few seconds of history must not be extrapolated as if they were typical.
  const spanMs = Math.max(windowMs / 2, latest.atMs - (samples[0] as Sample).atMs);
  return [...new Set(measured.map(({ zone = '' }) => zone))].sort().map((name) => {
    const bookies = measured.filter(({ zone = '' }) => zone === name);
    const steps = samples.slice(1).map((sample, index) => stepBetween(samples[index] as Sample, sample, bookies));
    const writtenBytes = sum(steps, (step) => step.writtenBytes);
    // Repairs and rebalancing use disk space too, but they end.
    const grownBytes = Math.min(
      writtenBytes,
      Math.max(
        0,
        sum(steps, (step) => step.grownBytes),
      ),
    );
    const usedAt = (sample: Sample): number => sum(bookies, ({ ordinal }) => sample.bookies[ordinal]?.disk?.usedBytes ?? 0);
    return {
      name,
      bookies,
      totalBytes: sum(bookies, ({ disk }) => disk.totalBytes),
      usedBytes: usedAt(latest),
      growthBytesPerMs: grownBytes / spanMs,
      writtenBytesPerMs: writtenBytes / spanMs,
      peak: {
        usedBytes: Math.max(...samples.map(usedAt)),
        writtenBytesPerMs: Math.max(0, ...steps.map((step) => step.writtenBytes / Math.max(1, step.durationMs))),
      },
    };
  });
}

function stepBetween(
  before: Sample,
  after: Sample,
  bookies: readonly MeasuredBookie[],
): { durationMs: number; grownBytes: number; writtenBytes: number } {
  const step = { durationMs: after.atMs - before.atMs, grownBytes: 0, writtenBytes: 0 };
  for (const { ordinal } of bookies) {
    const from = before.bookies[ordinal]?.disk;
    const to = after.bookies[ordinal]?.disk;
    if (from === undefined || to === undefined) continue;
    step.grownBytes += to.usedBytes - from.usedBytes;
    step.writtenBytes += Math.max(0, to.writtenBytes - from.writtenBytes);
  }
  return step;
}
