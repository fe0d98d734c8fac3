import type { LedgerId } from '@daybook/proto';
import type { Clock, Disk, Logger } from '@daybook/runtime';
import type { BookieMetadata } from './bookie-api.ts';
import type { BookieConfig } from './config.ts';
import type { Identity } from './cookie.ts';
import type { GarbageMetrics } from './garbage-metrics.ts';
import type { BookieLimits } from './limits.ts';
import type { MetadataAge } from './metadata-age.ts';
import { Compactor } from './storage/garbage/compaction.ts';
import { DeletedLedgers } from './storage/garbage/deleted-ledgers.ts';
import { type CompactionSettings, GarbageCollector, type GarbageSettings } from './storage/garbage/gc.ts';
import type { LedgerStorage } from './storage/ledger-storage.ts';

export interface GarbageParts {
  config: BookieConfig;
  limits: BookieLimits;
  clock: Clock;
  disk: Disk;
  logger: Logger;
  storage: LedgerStorage;
  identity: Identity;
  metadata: BookieMetadata | undefined;
  metadataAge: MetadataAge;
  metrics: GarbageMetrics | undefined;
  flush(): Promise<void>;
  onDeleted(ledgerId: LedgerId): void;
  onFatal(error: unknown): void;
}

/** The garbage collection of a bookie, put together from its configuration. */
export function makeGarbageCollector(parts: GarbageParts): GarbageCollector {
  const { config, limits, clock, disk, storage, metrics, flush, onFatal } = parts;
  const logger = parts.logger.child({ component: 'garbage collection' });
  const compactor = new Compactor({
    storage,
    disk,
    clock,
    entriesPerSecond: config.compactionRateByEntries,
    bytesPerSecond: config.compactionRateByBytes,
    logBytesMax: limits.logBytesMax,
    openIndexBytesMax: limits.openIndexBytesMax,
    keepFreeBytes: limits.compactionKeepFreeBytes,
    onCopied: (copied) => metrics?.noteCopied(copied),
    logger,
  });
  const collector = new GarbageCollector({
    storage,
    compactor,
    clock,
    settings: settingsOf(config),
    deletedLedgers: makeDeletedLedgers(parts),
    flush,
    onRun: (run) => metrics?.noteRun(run),
    onFatal,
    logger,
  });
  metrics?.observe(collector);
  return collector;
}

function makeDeletedLedgers({
  storage,
  clock,
  config,
  limits,
  identity,
  metadata,
  metadataAge,
  onDeleted,
}: GarbageParts): DeletedLedgers | undefined {
  if (metadata?.ledgers === undefined) return undefined;
  const guard = metadata.guardReplication;
  return new DeletedLedgers({
    storage,
    clock,
    bookieId: identity.bookieId,
    ledgers: metadata.ledgers,
    metadataAge,
    clusterId: identity.instanceId,
    instanceId: () => metadata.instanceId({ mayCreate: false }),
    ...(guard && { guardReplication: (ledgerId) => guard(ledgerId, identity.bookieId) }),
    metadataOpsPerSecond: config.gcMetadataOpRateLimit,
    ledgerAgeMsMin: limits.gcLedgerAgeMsMin,
    recoveryQuietMs: limits.gcRecoveryQuietMs,
    onDeleted: (ledgerId) => onDeleted(ledgerId as LedgerId),
  });
}

function settingsOf(config: BookieConfig): GarbageSettings {
  return {
    waitMs: config.gcWaitTime,
    foreignWaitMs: config.gcOverreplicatedLedgerWaitTime,
    rollIdleMs: config.entryLogRollIdleMs,
    minor: compactionSettings(config.minorCompactionThreshold, config.minorCompactionInterval, config.minorCompactionMaxTimeMillis),
    major: compactionSettings(config.majorCompactionThreshold, config.majorCompactionInterval, config.majorCompactionMaxTimeMillis),
  };
}

function compactionSettings(threshold: number, intervalSeconds: number, durationMsMax: number): CompactionSettings {
  return { threshold, intervalMs: intervalSeconds * 1000, durationMsMax: durationMsMax < 0 ? Number.POSITIVE_INFINITY : durationMsMax };
}
