import type { Departures, RegisteredBookie } from '@daybook/metadata';
import type { ErasureRecords } from '@daybook/metadata/internal';
import type { BookieId, BookieService, LedgerId } from '@daybook/proto';
import type { Clock, Disk, Logger, Metrics, Random } from '@daybook/runtime';
import type { BookieState } from './bookie-service.ts';
import type { BookieConfig } from './config.ts';
import type { CookieRecords, Identity } from './cookie.ts';
import type { JournalStatus } from './journal/journals.ts';
import type { BookieLimits } from './limits.ts';
import type { MetadataHistory } from './metadata-age.ts';
import type { ReadOnlyReason } from './read-only-mode.ts';
import type { BadEntry } from './storage/entry-logs/bad-entries.ts';
import type { ScrubReport, ScrubStatus } from './storage/entry-logs/scrubber.ts';
import type { DirectoryStatus } from './storage/files/disk-monitor.ts';
import type { LedgerListing, ReplicationGuard } from './storage/garbage/deleted-ledgers.ts';
import type { GarbageCollector } from './storage/garbage/gc.ts';

/** Presence in the cluster, as made by {@link BookieMetadata.register}. */
export interface Registration {
  setWritable(isWritable: boolean, isNearlyFull?: boolean): Promise<void>;
  close(): Promise<void>;
}

/** What a bookie needs of the metadata store. */
export interface BookieMetadata {
  /** The cluster's id. An empty store gets a new cluster, unless `mayCreate` is false: then `CLUSTER_NOT_INITIALISED`. */
  instanceId(options?: { mayCreate?: boolean }): Promise<string>;
  cookies: CookieRecords;
  /** Without it no ledger is ever deleted. */
  ledgers?: LedgerListing;
  /** Without it, older metadata is taken for the newest. */
  history?: MetadataHistory;
  /** Keeps repair away from a ledger that is about to be deleted here because it belongs to other bookies. */
  guardReplication?: (ledgerId: LedgerId, bookieId: BookieId) => Promise<ReplicationGuard | undefined>;
  /** Whether the cluster still wants this bookie; without them it always does. */
  departures?: Pick<Departures, 'read' | 'end' | 'watchOne'>;
  /** Without them, it erases only on its own schedule. */
  erasures?: ErasureRecords;
  register(bookie: RegisteredBookie): Promise<Registration>;
}

export interface BookieOptions {
  config: BookieConfig;
  /** Instead of what the configuration says; for tests. */
  limits?: Partial<BookieLimits>;
  clock: Clock;
  random: Random;
  disk: Disk;
  logger: Logger;
  metrics?: Metrics;
  /** Without one the cookie is only compared between the directories. */
  metadata?: BookieMetadata;
  /** Directories below it may move together: see the cookie. */
  dataDirectory?: string;
  /** Starts on older metadata without accepting it: read-only, and without deleting anything. */
  isInspecting?: boolean;
  /** An entry cannot be read from this disk any more: it should be fetched from a replica. */
  onBadEntry?(bad: BadEntry): void;
  /** The bookie cannot go on (a failed write or sync); it answers only errors from now on. The process must exit with an error. Called at most once. */
  onFatal(error: unknown): void;
}

/** A storage node that runs. */
export interface Bookie extends AsyncDisposable {
  readonly service: BookieService;
  readonly identity: Identity;
  readonly state: BookieState;
  readonly garbageCollector: GarbageCollector;
  /** Tells the cluster where it is; after the servers listen. */
  register(at: Pick<RegisteredBookie, 'address' | 'ip' | 'httpAddress' | 'isEncrypted'>): Promise<void>;
  /** True while ordinary appends are refused (READ_ONLY); reads, fences and, as long as there is room, appends of a recovery are served. */
  readonly isReadOnly: boolean;
  status(): BookieStatus;
  /** An operator's wish: holds until the opposite is wished, over restarts too, whatever the disks say. */
  setReadOnly(isReadOnly: boolean): Promise<void>;
  /** Of the ledgers that this bookie knows, ascending. */
  ledgerIds(): Float64Array;
  /**
   * Ledgers that older metadata, which an operator accepted, does not know; garbage collection leaves them alone until they are dropped. With `dropped` those are
   * left to it from now on, durably.
   */
  unknownLedgers(dropped?: readonly number[]): Promise<readonly number[]>;
  /** Looks at the disks now rather than at the next interval. */
  checkDisks(): Promise<void>;
  /** Somebody else found no room on its disks: gives away what is kept back there. */
  makeRoom(): Promise<void>;
  /** Checks all entry logs and indexes now, at the bounded rate; resolves when it is through. */
  scrub(): Promise<ScrubReport>;
  /** Removes every trace of the ledgers that were deleted before the call. Resolves with what has prevented that; empty if nothing has. */
  erase(): Promise<readonly string[]>;
  /** Writes everything to entry logs now, and publishes a checkpoint. */
  flush(): Promise<void>;
  /** Stops taking requests, answers what is under way, flushes. May be called more than once. */
  close(): Promise<void>;
}

/** What there is to know about a bookie, for people. */
export interface BookieStatus {
  state: BookieState;
  isReadOnly: boolean;
  readOnlyReasons: readonly ReadOnlyReason[];
  /** Whether appends of a recovery are taken. */
  takesRecovery: boolean;
  /** It may have lost entries, and answers UNKNOWN_LEDGER_STATE instead of "not here": of `limboLedgersCount` ledgers, or of all (undefined). */
  isLimbo: boolean;
  limboLedgersCount: number | undefined;
  /** False with `journalSyncData=false`: what it acknowledges may be lost when the power fails. */
  isJournalSynced: boolean;
  directories: readonly DirectoryStatus[];
  journals: readonly JournalStatus[];
  /** Entries that cannot be read any more: at most a thousand; `badEntriesCount` counts all found since the start. */
  badEntries: readonly BadEntry[];
  badEntriesCount: number;
  scrub: ScrubStatus;
}
