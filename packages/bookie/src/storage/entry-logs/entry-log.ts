import { type Disk, type DiskFile, diskErrors, invariant } from '@daybook/runtime';
import { directBlockBytes } from '@daybook/runtime/internal';
import { bookieErrors } from '../../errors.ts';
import { readWholeFile } from '../files/replace-file.ts';
import { syncOrFail } from '../files/sync-or-fail.ts';
import { decodeLogHeader, encodeLogHeader, logFileName, logHeaderBytes } from '../log-index/entry-log-format.ts';
import { checkIndex } from '../log-index/index-check.ts';
import { encodeFrame, encodeIndexHeader, indexFileName, indexHeaderBytes, type LedgerRow, type Run } from '../log-index/index-format.ts';
import { buildIndexTable } from '../log-index/index-table.ts';
import { OpenIndex } from '../log-index/open-index.ts';

export const gentleStepBytes: number = 256 * 1024;

interface Places {
  disk: Disk;
  directory: string;
  logId: number;
  /** What is written is synced after so much, too, before it is committed: journals, which wait for the same disk, wait for that much at most. */
  syncStepBytes: number;
  /** It is for what compaction moves. */
  isCompacted: boolean;
  /** False once its directory was taken out: then nothing is written there any more. */
  isWritable(): boolean;
}

/** Encoded records, in `buffer[start, end)`. */
export interface LogWrite {
  readonly buffer: Buffer;
  readonly start: number;
  readonly end: number;
  /**
   * `gentle` syncs in small steps, which takes longer but hardly delays a journal on the same disk.
   * `direct` bypasses the page cache, and may overwrite the rest of the buffer. It needs `start` to be the offset of `writtenTo` in its block.
   */
  readonly mode: 'cached' | 'gentle' | 'direct';
}

/**
 * The entry log being written, with its index. A flush writes records behind the committed end (`write`), then commits them with their runs: both files
 * are synced. Uncommitted bytes do not exist for anybody; a flush that fails in between starts again at the committed end.
 */
export class OpenLog {
  readonly logId: number;
  readonly directory: string;
  readonly isCompacted: boolean;
  readonly #syncStepBytes: number;
  readonly index = new OpenIndex();
  readonly #isWritable: () => boolean;
  readonly #log: DiskFile;
  readonly #indexFile: DiskFile;
  #logBytes: number;
  #indexBytes: number;
  #writtenTo: number;
  #isTorn = false;
  #unsyncedBytes = 0;
  /** After a direct write: the part of the last block that lies before `#writtenTo`. */
  #lastBlock: Buffer | undefined;

  private constructor(place: Places, files: { log: DiskFile; index: DiskFile }, bytes: { log: number; index: number }) {
    this.logId = place.logId;
    this.directory = place.directory;
    this.isCompacted = place.isCompacted;
    this.#syncStepBytes = place.syncStepBytes;
    this.#isWritable = place.isWritable;
    this.#log = files.log;
    this.#indexFile = files.index;
    this.#logBytes = bytes.log;
    this.#indexBytes = bytes.index;
    this.#writtenTo = bytes.log;
  }

  /** A new, empty log; its names and headers are durable with the first commit (rule "numbers of logs never come twice": the files must not exist yet). */
  static async create(place: Places): Promise<OpenLog> {
    const { disk, directory, logId } = place;
    const paths = [`${directory}/${logFileName(logId)}`, `${directory}/${indexFileName(logId)}`] as const;
    const opened: DiskFile[] = [];
    try {
      for (const path of paths) opened.push(await disk.open(path, { mode: 'create' }));
      const [log, index] = opened as [DiskFile, DiskFile];
      await log.writeAt(0, encodeLogHeader(logId));
      await index.writeAt(0, encodeIndexHeader(logId));
      await syncOrFail(() => disk.syncDirectory(directory));
      return new OpenLog(place, { log, index }, { log: logHeaderBytes, index: indexHeaderBytes });
    } catch (error) {
      for (const file of opened) await file.close();
      if (diskErrors.FULL.is(error)) for (const path of paths) await disk.remove(path);
      throw error;
    }
  }

  /** The log as of the checkpoint; what lies behind is cut off. Rejects with `BOOKIE_LOG_DAMAGED` when it is not what it should be. */
  static async reopen(place: Places, bytes: { log: number; index: number; isReadOnly: boolean }): Promise<OpenLog> {
    const { disk, directory, logId } = place;
    const mode = bytes.isReadOnly ? 'read' : 'write';
    const logPath = `${directory}/${logFileName(logId)}`;
    const indexPath = `${directory}/${indexFileName(logId)}`;
    const frames = await readWholeFile(disk, indexPath);
    if (frames === undefined || frames.length < bytes.index) throw bookieErrors.LOG_DAMAGED(indexPath, `${bytes.index} bytes expected`);
    const log = await openChecked(disk, { path: logPath, logId, bytesMin: bytes.log, mode });
    const index = await disk.open(indexPath, { mode });
    const open = new OpenLog(place, { log, index }, bytes);
    open.#isTorn = bytes.isReadOnly;
    try {
      // Before anything is cut off: if this is not what it should be, it is looked into as it is.
      open.#loadFrames(frames.subarray(0, bytes.index), indexPath);
      if (!bytes.isReadOnly) {
        await log.truncate(bytes.log);
        await index.truncate(bytes.index);
      }
    } catch (error) {
      await open.close();
      throw error;
    }
    return open;
  }

  /** Committed bytes. */
  get logBytes(): number {
    return this.#logBytes;
  }

  get indexBytes(): number {
    return this.#indexBytes;
  }

  /** Where the next `write` goes. */
  get writtenTo(): number {
    return this.#writtenTo;
  }

  /** A sync failed, or the log was reopened read-only. Only its committed part is valid, and it takes no more writes. */
  get isTorn(): boolean {
    return this.#isTorn;
  }

  async write(records: LogWrite): Promise<void> {
    this.#requireWritable();
    const { buffer, start, end, mode } = records;
    // The last step is left to the commit, which syncs the log and the index together.
    if (this.#unsyncedBytes >= Math.min(this.#syncStepBytes, mode === 'gentle' ? gentleStepBytes / 2 : Number.POSITIVE_INFINITY))
      await this.#sync(this.#log);
    if (mode === 'direct') await this.#writeBlocks(records);
    else {
      this.#lastBlock = undefined;
      await this.#log.writeAt(this.#writtenTo, buffer.subarray(start, end));
    }
    this.#writtenTo += end - start;
    this.#unsyncedBytes += end - start;
  }

  /**
   * Extends the records to whole blocks, so that they take one system call instead of three. The first block repeats the bytes
   * that the file already has, as the page cache would, and the last one ends in zeros.
   */
  async #writeBlocks({ buffer, start, end }: LogWrite): Promise<void> {
    invariant(start === this.#writtenTo % directBlockBytes, 'the blocks of the buffer line up with those of the log');
    const from = this.#lastBlock === undefined ? start : 0;
    this.#lastBlock?.copy(buffer);
    const lastBlockBytes = end % directBlockBytes;
    const to = Math.min(buffer.length, end + ((directBlockBytes - lastBlockBytes) % directBlockBytes));
    await this.#log.writeAt(this.#writtenTo - (start - from), buffer.fill(0, end, to).subarray(from, to), { isDirect: true });
    this.#lastBlock = end - lastBlockBytes >= from ? Buffer.from(buffer.subarray(end - lastBlockBytes, end)) : undefined;
  }

  /**
   * Makes the writes since the last commit durable, then findable. `last` is written concurrently with the index.
   * `accept` is asked in the turn in which the records would become findable, and rolls them back by returning false.
   */
  async commit(runs: readonly Run[], accept: () => boolean = () => true, last?: LogWrite): Promise<boolean> {
    this.#requireWritable();
    const logBytesAfter = this.#writtenTo + (last === undefined ? 0 : last.end - last.start);
    const frame = encodeFrame({ logId: this.logId, logBytesBefore: this.#logBytes, logBytesAfter }, runs);
    // Both writes must end before a rollback, and DISK_FULL must not mask an I/O error.
    const results = await Promise.allSettled([last && this.write(last), this.#indexFile.writeAt(this.#indexBytes, frame)]);
    const errors = results.flatMap((result) => (result.status === 'rejected' ? [result.reason as unknown] : []));
    if (errors.length > 0) throw errors.find((error) => !diskErrors.FULL.is(error)) ?? errors[0];
    await this.#sync(...(this.#unsyncedBytes > 0 ? [this.#log] : []), this.#indexFile);
    if (!accept()) {
      this.rollBack();
      return false;
    }
    this.#indexBytes += frame.length;
    this.#logBytes = this.#writtenTo;
    for (const run of runs) this.index.add(run);
    return true;
  }

  /** Forgets what was written since the last commit. */
  rollBack(): void {
    this.#writtenTo = this.#logBytes;
    this.#lastBlock = undefined;
  }

  /** As {@link rollBack}, and gives the space back. */
  async trim(): Promise<void> {
    this.rollBack();
    if (this.#isTorn || !this.#isWritable()) return;
    await shorten(this.#log, this.#logBytes);
    await shorten(this.#indexFile, this.#indexBytes);
  }

  /** Appends the table that makes the index searchable on disk, and says how long the index is with it. The log must not be written any more. */
  async seal(): Promise<{ ledgers: LedgerRow[]; indexBytes: number }> {
    this.#requireWritable();
    // Removes the zeros behind a direct write. They do no harm if a crash brings them back.
    await shorten(this.#log, this.#logBytes);
    const table = buildIndexTable(this.index, this.logId, { offset: this.#indexBytes, logBytes: this.#logBytes });
    await this.#indexFile.writeAt(this.#indexBytes, table.bytes);
    // Nothing was committed to it: its header was left to the first commit.
    await this.#sync(...(this.#logBytes === logHeaderBytes ? [this.#log] : []), this.#indexFile);
    // Not counted here: until its owner calls the log sealed, it is an open one that ends before the table.
    return { ledgers: table.ledgers, indexBytes: this.#indexBytes + table.bytes.length };
  }

  async close(): Promise<void> {
    await this.#log.close();
    await this.#indexFile.close();
  }

  #requireWritable(): void {
    if (!this.#isWritable()) throw diskErrors.IO(this.#log.path, 'its directory is disabled');
  }

  async #sync(...files: DiskFile[]): Promise<void> {
    this.#isTorn = true;
    this.#unsyncedBytes = 0;
    await syncOrFail(() => Promise.all(files.map((file) => file.sync())));
    this.#isTorn = false;
  }

  /** Refuses frames with gaps. They belong to a rebuilt index, whose trailer records the holes and must not be cut off. */
  #loadFrames(bytes: Buffer, path: string): void {
    const { runs, damage } = checkIndex(bytes, { logId: this.logId, logBytes: this.#logBytes, isSealed: false }, path);
    if (damage !== undefined) throw bookieErrors.LOG_DAMAGED(path, damage);
    for (const run of runs) this.index.add(run);
  }
}

/** `truncate` alone would pad a file that has lost its end, and so hide the damage from the length check at startup. */
async function shorten(file: DiskFile, bytes: number): Promise<void> {
  if ((await file.bytes()) > bytes) await file.truncate(bytes);
}

async function openChecked(
  disk: Disk,
  { path, logId, bytesMin, mode }: { path: string; logId: number; bytesMin: number; mode: 'read' | 'write' },
): Promise<DiskFile> {
  const bytes = await disk.fileBytes(path);
  if (bytes === undefined || bytes < bytesMin) throw bookieErrors.LOG_DAMAGED(path, `${bytesMin} bytes expected, ${bytes ?? 'none'} found`);
  const file = await disk.open(path, { mode });
  const header = Buffer.alloc(logHeaderBytes);
  await file.readAt(0, header);
  if (decodeLogHeader(header, path) === logId) return file;
  await file.close();
  throw bookieErrors.LOG_DAMAGED(path, 'no valid header');
}
