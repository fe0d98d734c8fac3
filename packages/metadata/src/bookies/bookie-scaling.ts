import type { MetadataStore } from '../store/metadata-store.ts';
import { paths } from '../store/paths.ts';

export interface ScalingDecision {
  readonly atMs: number;
  readonly from: number;
  readonly to: number;
  readonly reason: string;
}

/** The autoscaler's latest evaluation, which the leading autorecovery process writes. */
export interface BookieScaling {
  readonly mode: 'apply' | 'recommend';
  readonly atMs: number;
  /** Absent while the StatefulSet cannot be read. */
  readonly replicas?: number | undefined;
  readonly desired?: number | undefined;
  readonly reason: string;
  /** Why bookies that are needed cannot be added, or the count cannot be read or set. */
  readonly obstacle?: { readonly cause: string; readonly remedy: string } | undefined;
  /** Until the first zone's bookies become read-only; absent while disk use does not grow. */
  readonly daysUntilFull?: number | undefined;
  /** Newest first. */
  readonly decisions: readonly ScalingDecision[];
}

/** The autoscaler evaluates at least every 10 s. */
const staleMs = 120_000;

export function isScalingStale({ atMs }: BookieScaling, nowMs: number): boolean {
  return nowMs - atMs > staleMs;
}

/** Undefined if autoscaling is off. A damaged record counts as missing, and the next evaluation replaces it. */
export async function readBookieScaling(store: MetadataStore): Promise<BookieScaling | undefined> {
  const found = await store.get(paths.bookieScaling);
  try {
    const record = found && (JSON.parse(found.value.toString()) as BookieScaling);
    return Array.isArray(record?.decisions) ? record : undefined;
  } catch {
    return undefined;
  }
}

export async function writeBookieScaling(store: MetadataStore, record: BookieScaling): Promise<void> {
  await store.put(paths.bookieScaling, Buffer.from(JSON.stringify(record)), 'any');
}
