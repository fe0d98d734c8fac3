import { clusterErrors } from '@daybook/metadata';
import { bookieId as parseBookieId } from '@daybook/proto';
import type { Disk, DiskLock, Logger } from '@daybook/runtime';
import type { BookieMetadata, BookieOptions } from './bookie-api.ts';
import { checkIdentity, type Identity, storedInstanceId } from './cookie.ts';
import { bookieErrors } from './errors.ts';
import type { JournalDirectory } from './journal/journal-directory.ts';
import { fileHeaderBytes } from './journal/journal-format.ts';
import type { JournalMark } from './journal/journal-mark.ts';
import { checkJournal, replayJournal } from './journal/replay.ts';
import type { Lacs } from './lacs.ts';
import { replayInto } from './replay-into.ts';
import type { Checkpoint } from './storage/checkpoint/checkpoint-format.ts';
import { LedgerDirectories } from './storage/files/ledger-directories.ts';
import type { LedgerStorage } from './storage/ledger-storage.ts';
import { whyNamed } from './why-named.ts';

/** What a start finds out before anything is read. */
export interface OpenedDirectories {
  ledgers: LedgerDirectories;
  identity: Identity;
  locks: readonly DiskLock[];
}

/** Locks all directories and proves that they are this bookie's. A ledger directory that cannot be read (not one that is empty) is taken out. */
export async function openDirectories(options: BookieOptions, logger: Logger): Promise<OpenedDirectories> {
  const { disk, config } = options;
  const ledgers = new LedgerDirectories(disk, config.ledgerDirectories, ({ path, error }) => {
    logger.error({ directory: path, error }, 'a ledger directory failed and is disabled: its data may be unreadable. Replace the disk');
  });
  const locks: DiskLock[] = [];
  try {
    for (const directory of new Set([...config.journalDirectories, ...config.ledgerDirectories]))
      await lockDirectory(disk, directory, ledgers, locks);
    return { ledgers, locks, identity: await identify(options, ledgers) };
  } catch (error) {
    for (const lock of locks) await lock.release();
    throw error;
  }
}

async function lockDirectory(disk: Disk, directory: string, ledgers: LedgerDirectories, locks: DiskLock[]): Promise<void> {
  try {
    await disk.makeDirectory(directory);
    locks.push(await disk.lock(`${directory}/lock`));
  } catch (error) {
    if (!ledgers.takeOut(directory, error)) throw error;
  }
}

async function identify({ config, disk, random, metadata, dataDirectory }: BookieOptions, ledgers: LedgerDirectories): Promise<Identity> {
  const listing = metadata?.ledgers;
  return checkIdentity({
    disk,
    random,
    journalDirectories: config.journalDirectories,
    ledgers,
    bookieId: config.bookieId === undefined ? undefined : parseBookieId(config.bookieId),
    instanceId: metadata && (await instanceIdOf(metadata, disk, [...config.journalDirectories, ...ledgers.working])),
    records: metadata?.cookies,
    whyNamed: listing && ((bookieId) => whyNamed(listing, bookieId)),
    allowStorageExpansion: config.allowStorageExpansion,
    dataIntegrityChecking: config.dataIntegrityChecking,
    dataDirectory,
  });
}

/** Only a bookie that belongs to no cluster may found one. */
async function instanceIdOf(metadata: BookieMetadata, disk: Disk, directories: readonly string[]): Promise<string> {
  const ownId = await storedInstanceId(disk, directories);
  try {
    return await metadata.instanceId({ mayCreate: ownId === undefined });
  } catch (error) {
    if (!clusterErrors.NOT_INITIALISED.is(error)) throw error;
    throw bookieErrors.COOKIE_REFUSED(
      `its disks belong to cluster ${ownId}, but the metadata store is empty`,
      'Keep all volumes. Correct the address of the metadata store, or restore its data and run `daybook shell reconcile --dry-run`',
      { cause: error },
    );
  }
}

export interface ReplayedJournals {
  /** Where each ends. */
  ends: readonly (JournalMark | undefined)[];
  records: number;
  bytes: number;
  /** False when the disk was too full: then some of it is in the write cache. */
  isFlushed: boolean;
}

/** Rejects a checkpoint that does not belong to these journals, such as an outdated copy. */
export async function checkJournals(disk: Disk, directories: readonly JournalDirectory[], { marks, lastCommits }: Checkpoint): Promise<void> {
  if (marks.length !== directories.length) {
    const why = `it has marks for ${marks.length} journals, there are ${directories.length} journalDirectories`;
    throw bookieErrors.CHECKPOINT_CORRUPT('lastMark', why);
  }
  for (const [i, directory] of directories.entries()) {
    await directory.load();
    await checkJournal({ disk, directory, mark: marks[i], lastCommit: lastCommits[i] });
  }
}

/** Replays all journals from the marks of the last checkpoint, and flushes everything (rule "replay before anybody is told"). */
export async function replayJournals(
  disk: Disk,
  storage: LedgerStorage,
  directories: readonly JournalDirectory[],
  lacs: Lacs,
): Promise<ReplayedJournals> {
  const marks = storage.lastCheckpoint?.marks;
  const replay = replayInto(storage, marks ?? directories.map(() => ({ fileId: 1, offset: fileHeaderBytes })), lacs);
  const ends: (JournalMark | undefined)[] = [];
  for (const [i, directory] of directories.entries()) {
    await directory.load();
    ends.push(
      await replayJournal({ disk, directory, mark: marks?.[i], lastCommit: storage.lastCheckpoint?.lastCommits[i], onRecord: replay.onRecord }),
    );
  }
  const isFlushed = await replay.finish();
  return { ends, records: replay.records, bytes: replay.bytes, isFlushed };
}
