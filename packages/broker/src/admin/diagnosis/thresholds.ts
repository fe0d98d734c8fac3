/** When a state becomes a problem. docs/monitoring.md#problems-and-thresholds lists them all. */
export const thresholds = {
  noConsumersMs: 30_000,
  stalledMs: 60_000,
  /** Longer than the window of the rates, so that one burst is never growth. */
  growingMs: 90_000,
  growingBacklogMin: 100,
  growingRatio: 1.1,
  transactionMs: 30_000,
  /** Of writes, offloads and replication, which the broker retries. */
  failureMs: 30_000,
  replicationLagMs: 60_000,
  migratingMs: 60_000,
  /** Longer than the pause after which a broker resumes a forced deletion. */
  deletionMs: 120_000,
  /** Applies only while a consumer of the dead-letter topic is connected. */
  deadLettersMs: 60_000,
  diskUsedShare: 0.9,
  /** Of a topic without subscriptions and retention. The share is of the free space of the fullest bookie. */
  unsubscribedBytes: 1024 ** 3,
  unsubscribedShareOfFree: 0.1,
  backupMs: 26 * 3_600_000,
} as const;

/** Whether a condition has held for long enough. One of unknown age has. */
export type HasLasted = (forMs: number | null | undefined, threshold: keyof typeof thresholds & `${string}Ms`) => boolean;

/** `minAgeMs` replaces every threshold. */
export function lasting(minAgeMs: number | undefined): HasLasted {
  return (forMs, threshold) => forMs === null || (forMs !== undefined && forMs >= (minAgeMs ?? thresholds[threshold]));
}
