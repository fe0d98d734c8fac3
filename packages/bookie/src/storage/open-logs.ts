import type { Disk, Logger } from '@daybook/runtime';
import type { Checkpoint } from './checkpoint/checkpoint-format.ts';
import type { LedgerStates } from './checkpoint/ledger-state.ts';
import { EntryLogs } from './entry-logs/entry-logs.ts';
import type { LedgerDirectories } from './files/ledger-directories.ts';
import { LedgerMap } from './ledger-map/ledger-map.ts';
import type { LedgerCache } from './log-index/ledger-cache.ts';
import type { LogFiles } from './log-index/log-files.ts';

export interface OpenLogsOptions {
  disk: Disk;
  directories: LedgerDirectories;
  ledgerMapBytesMax: number;
  logSyncStepBytes: number;
  diskReserveBytes: number;
  onDamagedIndex?(logId: number): void;
  logger: Logger;
}

interface Parts {
  files: LogFiles;
  ledgerCache: LedgerCache;
  states: LedgerStates;
  latest: Checkpoint | undefined;
  mayChangeOpenLogs: boolean;
}

/** The entry logs that the last checkpoint names, and the map of which ledgers are in which of them. */
export async function openLogs(options: OpenLogsOptions, parts: Parts): Promise<{ map: LedgerMap; logs: EntryLogs }> {
  const { disk, directories, logger } = options;
  const { files, ledgerCache: cache, states, mayChangeOpenLogs } = parts;
  if (!mayChangeOpenLogs)
    logger.warn({}, 'a checkpoint copy is unreadable and the disk is full: the open entry logs are read-only until the next startup');
  let logs: EntryLogs | undefined;
  const map = new LedgerMap({
    disk,
    directories,
    files,
    cache,
    logger,
    bytesMax: options.ledgerMapBytesMax,
    isLog: (logId) => logs?.has(logId) ?? true,
    hasLedger: (ledgerId) => states.has(ledgerId),
    onSpilled: (ledgerId, lastEntryId) => states.noteEntry(ledgerId, lastEntryId),
    onDamaged: ({ logId }, error) => {
      // Compaction may have removed the log while the map was being rebuilt.
      if (logs?.isSealed(logId)) logs.markDamaged(logs.sealedIndex(logId), error.message);
    },
  });
  const onDamaged = (logId: number, why: string): void => {
    logger.error(
      { logId, why },
      'an entry log is unusable: until it is restored, reads of entries not found elsewhere fail. `daybook shell entrylog inspect` lists its contents',
    );
    options.onDamagedIndex?.(logId);
  };
  logs = await EntryLogs.load(
    {
      disk,
      directories,
      files,
      cache,
      onSealed: (log, rows) => map.addLog(log, rows),
      onDamaged,
      mayChangeOpenLogs,
      reserveBytes: options.diskReserveBytes,
      syncStepBytes: options.logSyncStepBytes,
    },
    parts.latest,
  );
  await map.load(logs.sealed());
  return { map, logs };
}
