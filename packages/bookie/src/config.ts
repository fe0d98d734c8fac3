import { z } from 'zod';

const size = (defaultMB: number, minMB: number, text: string) => z.int().min(minMB).max(1_048_576).default(defaultMB).describe(text);

const share = (defaultShare: number, text: string) => z.number().min(0).max(0.99).default(defaultShare).describe(text);

const durationMax = (kind: string) =>
  z.int().min(-1).default(-1).describe(`Milliseconds after which a ${kind} compaction starts no further entry log; -1: no limit.`);

/** Settings of a bookie; names and units are BookKeeper's where the meaning is the same. */
export const bookieConfigSchema = z
  .strictObject({
    bookieId: z
      .string()
      .regex(/^[A-Za-z0-9._:-]+$/)
      .refine((id) => id !== 'readonly')
      .optional()
      .describe('Bookie ID, fixed for the life of its disks. Default: generated at the first start and stored in the cookie.'),
    journalDirectories: z
      .array(z.string().min(1))
      .min(1)
      .describe('Journal directories, with one journal each, preferably on dedicated disks. The list cannot be changed later.'),
    ledgerDirectories: z.array(z.string().min(1)).min(1).describe('Directories for entry logs and their indexes.'),
    allowStorageExpansion: z.boolean().default(false).describe('Accept additional, empty ledger directories at this start.'),
    acceptOlderMetadata: z
      .boolean()
      .default(false)
      .describe(
        'For this start, accept metadata that is older than the disks, as after restoring a backup. The first broker then ' +
          'reconciles it with the bookies, like `daybook shell reconcile`.',
      ),
    dataIntegrityChecking: z
      .boolean()
      .default(false)
      .describe(
        'For this start, accept that all disks of a known bookie are empty. Its ledgers stay in limbo until they are ' +
          're-replicated: the bookie reports none of their entries as absent.',
      ),
    journalSyncData: z
      .boolean()
      .default(true)
      .describe(
        'Sync the journal before an entry is acknowledged. If false, a power failure loses acknowledged entries, and the bookie may then need `daybook shell journal repair` to start.',
      ),
    journalBypassEnabled: z
      .boolean()
      .default(true)
      .describe(
        'Under heavy load, sync large appends to the entry log instead of writing them twice. Requires `journalSyncData` and one ledger directory on the file system of the journal. `daybook_bookie_journal_bypassed_bytes_total` shows the effect.',
      ),
    journalMaxSizeMB: z.int().min(16).max(4095).default(128).describe('Size of a journal file.'),
    journalMaxAgeMs: z
      .int()
      .min(1000)
      .default(3_600_000)
      .describe('Age after which the next entry starts a new journal file, so that the old file can be reused.'),
    journalMaxBackups: z.int().min(0).max(1000).default(2).describe('Number of old journal files kept for reuse.'),
    journalPreAllocSizeMB: size(4, 1, 'Journal space preallocated with zeros ahead of the data. A new file reaches it gradually.'),
    journalMaxGroupWaitMSec: z
      .int()
      .min(0)
      .max(1000)
      .default(0)
      .describe('Time an idle journal waits to group entries into one write. Higher values save CPU at low rates and raise the median latency.'),
    writeCacheMaxSizeMB: size(
      64,
      16,
      'Size of the cache for entries not yet in an entry log. One half accepts new entries while the other is flushed.',
    ),
    readCacheMaxSizeMB: size(32, 1, 'Size of the read-ahead cache.'),
    ledgerCacheMaxSizeMB: size(32, 2, 'Size of the index cache: half maps ledgers to entry logs, half holds index blocks.'),
    logSizeLimit: z
      .int()
      .min(16 * 1024 * 1024)
      .max(1024 * 1024 * 1024)
      .default(256 * 1024 * 1024)
      .describe('Size of an entry log, in bytes.'),
    entryLogDirectIo: z
      .boolean()
      .default(true)
      .describe('Bypass the page cache when entries arrive faster than about 24 MiB/s. False suits slow disks with much free memory.'),
    gcWaitTime: z.int().min(1000).default(600_000).describe('Garbage collection interval, in milliseconds.'),
    gcOverreplicatedLedgerWaitTime: z
      .int()
      .min(0)
      .default(86_400_000)
      .describe('Milliseconds between scans for over-replicated ledgers, which have moved to other bookies; 0: never.'),
    gcMetadataOpRateLimit: z.int().min(0).default(1000).describe('Maximum metadata reads per second for garbage collection; 0: no limit.'),
    entryLogRollIdleMs: z
      .int()
      .min(0)
      .default(600_000)
      .describe('Idle time after which an entry log that contains deleted ledgers is closed, so that their space can be reclaimed.'),
    minorCompactionThreshold: share(0.2, 'Minor compaction rewrites entry logs whose fraction of live data is below this value; 0: never.'),
    minorCompactionInterval: z.int().min(0).default(3600).describe('Seconds between minor compactions; 0: on request only.'),
    minorCompactionMaxTimeMillis: durationMax('minor'),
    majorCompactionThreshold: share(0.8, 'Major compaction rewrites entry logs whose fraction of live data is below this value; 0: never.'),
    majorCompactionInterval: z.int().min(0).default(86_400).describe('Seconds between major compactions; 0: on request only.'),
    majorCompactionMaxTimeMillis: durationMax('major'),
    erasureDeadlineMs: z
      .int()
      .min(0)
      .default(14 * 86_400_000)
      .describe(
        'Time within which deleted ledgers leave the disks. In every half of it, the bookie rewrites each entry log that contains any; 0: only for `daybook admin erase`.',
      ),
    compactionRateByEntries: z.int().min(0).default(20_000).describe('Compaction rate limit, in entries per second; 0: no limit.'),
    compactionRateByBytes: z.int().min(0).default(10_000_000).describe('Compaction rate limit, in bytes per second; 0: no limit.'),
    diskUsageThreshold: z
      .number()
      .gt(0)
      .max(1)
      .default(0.95)
      .describe('Disk usage fraction at which the bookie becomes read-only. The remaining space is for garbage collection and repair.'),
    diskUsageWarnThreshold: z.number().gt(0).max(1).default(0.9).describe('Disk usage fraction at which the bookie logs a warning.'),
    diskUsageLwmThreshold: z
      .number()
      .gt(0)
      .max(1)
      .optional()
      .describe('Low watermark: a disk counts as full until its usage falls below this fraction. Default: diskUsageThreshold.'),
    diskCheckIntervalMs: z.int().min(100).max(3_600_000).default(10_000).describe('Interval between disk usage checks.'),
    diskReserveMB: size(
      16,
      0,
      'Space reserved in each directory for fences, checkpoints and garbage collection on a full disk; at most 2% of the disk.',
    ),
    readOnlyModeOnAnyDiskFullEnabled: z
      .boolean()
      .default(true)
      .describe('One full ledger directory makes the bookie read-only. False: only when all of them are full.'),
    localScrubIntervalMs: z
      .int()
      .min(0)
      .default(86_400_000)
      .describe('Pause between scrubs, which verify all entry logs and indexes; 0: on request only.'),
    localScrubBytesPerSecond: z.int().min(1024).default(5_000_000).describe('Rate limit for scrubbing entry logs and indexes.'),
    forceReadOnlyBookie: z.boolean().default(false).describe('Keep the bookie read-only, regardless of disk usage.'),
    flushIntervalMs: z.int().min(10).max(3_600_000).default(10_000).describe('Maximum age of an entry before it is flushed to an entry log.'),
  })
  .refine(({ diskUsageWarnThreshold, diskUsageThreshold, diskUsageLwmThreshold = diskUsageThreshold }) => {
    return diskUsageWarnThreshold <= diskUsageThreshold && diskUsageLwmThreshold <= diskUsageThreshold;
  }, 'diskUsageWarnThreshold and diskUsageLwmThreshold must not exceed diskUsageThreshold')
  .refine(({ ledgerDirectories }) => isEachNamedOnce(ledgerDirectories), {
    message: 'each ledger directory may be named once',
    path: ['ledgerDirectories'],
  })
  .refine(({ journalDirectories }) => isEachNamedOnce(journalDirectories), {
    message: 'each journal directory may be named once',
    path: ['journalDirectories'],
  })
  .refine(
    (config) =>
      config.minorCompactionThreshold === 0 ||
      config.majorCompactionThreshold === 0 ||
      config.minorCompactionThreshold < config.majorCompactionThreshold,
    {
      message: 'minorCompactionThreshold must be below majorCompactionThreshold',
      path: ['minorCompactionThreshold'],
    },
  )
  .refine(({ minorCompactionInterval, gcWaitTime }) => isIntervalLongEnough(minorCompactionInterval, gcWaitTime), {
    message: 'the interval cannot be shorter than gcWaitTime',
    path: ['minorCompactionInterval'],
  })
  .refine(({ majorCompactionInterval, gcWaitTime }) => isIntervalLongEnough(majorCompactionInterval, gcWaitTime), {
    message: 'the interval cannot be shorter than gcWaitTime',
    path: ['majorCompactionInterval'],
  });

function isIntervalLongEnough(seconds: number, gcWaitTimeMs: number): boolean {
  return seconds === 0 || seconds * 1000 >= gcWaitTimeMs;
}

function isEachNamedOnce(directories: readonly string[]): boolean {
  return new Set(directories).size === directories.length;
}

export type BookieConfig = z.output<typeof bookieConfigSchema>;
export type BookieConfigInput = z.input<typeof bookieConfigSchema>;
