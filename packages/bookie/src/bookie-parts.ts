import type { Logger } from '@daybook/runtime';
import type { AppendPath } from './append-path.ts';
import type { BookieOptions } from './bookie-api.ts';
import type { Fences } from './fences.ts';
import type { JournalOptions } from './journal/journal.ts';
import type { Journals } from './journal/journals.ts';
import type { BypassLimits, JournalBypass } from './journal-bypass.ts';
import type { Limbo } from './limbo/limbo.ts';
import type { LimboExit } from './limbo/limbo-exit.ts';
import type { BookieLimits } from './limits.ts';
import { markerNames, readMarker } from './marker-files.ts';
import { ReadOnlyMode } from './read-only-mode.ts';
import type { Scrubber } from './storage/entry-logs/scrubber.ts';
import { DiskMonitor, type DiskMonitorOptions } from './storage/files/disk-monitor.ts';
import type { LedgerDirectories } from './storage/files/ledger-directories.ts';
import type { FlushLoop } from './storage/flush-loop.ts';
import type { GarbageCollector } from './storage/garbage/gc.ts';
import { LedgerStorage, type LedgerStorageOptions } from './storage/ledger-storage.ts';

/** An entry log takes at most this share of its disk. */
const logShareMax = 1 / 50;
const logBytesMin = 64 * 1024;

/** What the parts of a bookie are made from. */
export interface PartsContext {
  options: BookieOptions;
  limits: BookieLimits;
  ledgers: LedgerDirectories;
  logger: Logger;
}

/** A bookie that runs is made of these. */
export interface Parts {
  storage: LedgerStorage;
  journals: Journals;
  bypass: JournalBypass;
  flushLoop: FlushLoop;
  disks: DiskMonitor;
  scrubber: Scrubber;
  readOnly: ReadOnlyMode;
  limbo: Limbo;
  limboExit: LimboExit | undefined;
  appends: AppendPath;
  fences: Fences;
  garbageCollector: GarbageCollector;
}

export function createMonitor(
  context: PartsContext,
  hooks: Pick<DiskMonitorOptions, 'giveBackSpares' | 'isFlushFailing' | 'onChecked' | 'onFatal'>,
): DiskMonitor {
  const { options, limits, ledgers, logger } = context;
  const { disk, clock, config } = options;
  const { journalDirectories, diskUsageThreshold, diskUsageWarnThreshold, diskUsageLwmThreshold = diskUsageThreshold } = config;
  return new DiskMonitor({
    disk,
    clock,
    logger,
    journalDirectories,
    ledgers,
    thresholds: { warn: diskUsageWarnThreshold, full: diskUsageThreshold, lowWater: diskUsageLwmThreshold },
    intervalMs: limits.diskCheckIntervalMs,
    reserveBytes: limits.diskReserveBytes,
    ...hooks,
  });
}

export function openStorage(
  { options, limits, ledgers, logger }: PartsContext,
  parts: Pick<LedgerStorageOptions, 'explicitLacs' | 'metadataAge' | 'validateCheckpoint' | 'onBadEntry' | 'onDamagedIndex' | 'onNoRoom'>,
): Promise<LedgerStorage> {
  const { disk, clock, config } = options;
  return LedgerStorage.open({ disk, clock, directories: ledgers, journalDirectories: config.journalDirectories, logger, ...parts, ...limits });
}

/** With what an operator left for this start. */
export async function createReadOnlyMode({ options, ledgers }: PartsContext, limbo: Limbo, onChange: () => void): Promise<ReadOnlyMode> {
  const { disk, config } = options;
  return new ReadOnlyMode({
    isAnyFullEnough: config.readOnlyModeOnAnyDiskFullEnabled,
    isForced: config.forceReadOnlyBookie,
    isManual: (await readMarker(disk, ledgers.working, markerNames.readOnly)) !== undefined,
    isLimbo: limbo.extent === 'everything',
    onChange,
  });
}

/** Compaction copies a log's live entries as a whole, so they have to fit into what a full disk has left. */
export async function logBytesMaxFor({ options, limits, ledgers }: PartsContext): Promise<number> {
  let bytesMax = limits.logBytesMax;
  for (const path of ledgers.working) {
    // The first check of the disks reports a failure.
    const { totalBytes } = await options.disk.usage(path).catch(() => ({ totalBytes: 0 }));
    if (totalBytes > 0) bytesMax = Math.min(bytesMax, Math.max(logBytesMin, Math.floor(totalBytes * logShareMax)));
  }
  return bytesMax;
}

/** A journal on a disk of its own takes no bandwidth from the entry logs, and acknowledges sooner than they could. */
export async function bypassLimitsFor({ options, limits, ledgers }: PartsContext): Promise<BypassLimits | undefined> {
  const { disk, config } = options;
  if (limits.journalBypass === undefined || ledgers.all.length > 1) return undefined;
  const devices = await Promise.all([...ledgers.all, ...config.journalDirectories].map((path) => disk.deviceOf?.(path)));
  return new Set(devices).size === 1 ? limits.journalBypass : undefined;
}

export function journalOptions(
  { options, limits }: PartsContext,
  hooks: Pick<JournalOptions, 'onFatal' | 'onFull' | 'onCommit' | 'mayFill'>,
): Omit<JournalOptions, 'directory'> {
  return {
    disk: options.disk,
    clock: options.clock,
    fileBytesMax: limits.journalFileBytesMax,
    fileAgeMsMax: limits.journalFileAgeMsMax,
    prefillBytes: limits.journalPrefillBytes,
    commitBytesMax: limits.journalCommitBytesMax,
    groupWaitMs: limits.journalGroupWaitMs,
    blockBytes: limits.journalBlockBytes,
    syncEachWrite: options.config.journalSyncData,
    ...hooks,
  };
}
