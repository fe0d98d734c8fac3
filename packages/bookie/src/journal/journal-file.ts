import { type Disk, type DiskFile, diskErrors } from '@daybook/runtime';
import { alignedBufferBytes, alignedMemory, directBlockBytes } from '@daybook/runtime/internal';
import {
  alignUp,
  commitAlignmentBytes,
  encodeFileHeader,
  endsInZerosAt,
  type FileHeader,
  fileHeaderBytes,
  journalFileName,
} from './journal-format.ts';

export interface JournalFileOptions {
  disk: Disk;
  directory: string;
  bytesMax: number;
  /** Commits end at multiples of this, so that no later write touches a block with acknowledged data. */
  blockBytes: number;
  /** Zeros are written up to this far ahead of the data, beside the commits, so that none of them changes the file's size: a third cheaper than growing writes. */
  prefillBytes: number;
  /** False while the disk is full: the room that is left is for what must be written. */
  mayFill(): boolean;
  /** False only for `journalSyncData=false`. */
  syncEachWrite: boolean;
  /** Zeros could not be written or synced, and not because the disk is full: the file cannot be trusted any more. Perhaps while no commit is under way. */
  onFillFailure(error: unknown): void;
}

/** Zeros written at a time: a commit that needs them has to wait for one such step, and shares the disk with it. */
const fillStepBytesMin = 128 * 1024;
/** Under load, a step covers several commits. */
const fillStepCommits = 4;

/** The journal file being written. One call at a time. */
export class JournalFile {
  readonly fileId: number;
  readonly #file: DiskFile;
  /** The same file, for zeros: a commit must not wait for those it does not need yet. */
  readonly #filler: DiskFile;
  readonly #options: JournalFileOptions;
  #end = fileHeaderBytes;
  /** Up to here commits change no size. */
  #filledTo: number;
  /** As its header says: see {@link FileHeader.endsInZeros}. */
  #endsInZeros = false;
  #lastCommitBytes = 0;
  #step: Promise<void> | undefined;
  /** Zeros are only there to make commits cheaper: without room for them there are none. */
  #mayFill: boolean;
  #fillFailure: { readonly error: unknown } | undefined;

  private constructor(fileId: number, files: { file: DiskFile; filler: DiskFile }, options: JournalFileOptions, filledTo: number) {
    this.fileId = fileId;
    this.#file = files.file;
    this.#filler = files.filler;
    this.#options = options;
    this.#filledTo = filledTo;
    this.#mayFill = options.prefillBytes > 0;
  }

  /**
   * Makes a file durable under its name, its header included, before anything is put into it. `spare` is the path of a file to recycle:
   * its old records carry another file id. When the disk is too full (`DISK_FULL`) nothing of the new file is left.
   */
  static async create(options: JournalFileOptions, header: Omit<FileHeader, 'endsInZeros'>, spare?: string): Promise<JournalFile> {
    const { disk, directory } = options;
    const path = `${directory}/${journalFileName(header.fileId)}`;
    if ((await disk.fileBytes(path)) !== undefined) throw diskErrors.EXISTS(path);
    try {
      if (spare !== undefined) {
        await writeHeader(disk, spare, header, 'write');
        await disk.rename(spare, path);
      } else {
        await writeHeader(disk, path, header, 'create');
      }
      await disk.syncDirectory(directory);
    } catch (error) {
      if (!diskErrors.FULL.is(error)) throw error;
      // Nobody counts on it yet. The id is used again, so its remains must not be there at a replay: they would be a link in the wrong chain.
      for (const remains of [path, spare]) if (remains !== undefined) await disk.remove(remains);
      await disk.syncDirectory(directory);
      throw error;
    }
    const file = await disk.open(path, { mode: 'write', syncEachWrite: options.syncEachWrite });
    const filler = await disk.open(path, { mode: 'write' });
    return new JournalFile(header.fileId, { file, filler }, options, await file.bytes());
  }

  /** Where the next commit goes. */
  get end(): number {
    return this.#end;
  }

  hasRoomFor(bytes: number): boolean {
    return this.#end + bytes + commitAlignmentBytes <= this.#options.bytesMax;
  }

  /** Whole blocks are written past the page cache, where the system allows that. */
  get isDirect(): boolean {
    return this.#options.blockBytes % directBlockBytes === 0;
  }

  /** The length of the next commit if its records take so many bytes. The last commit of a file may end within a block. */
  paddedLength(bytes: number): number {
    const { blockBytes, bytesMax } = this.#options;
    return Math.min(alignUp(this.#end + bytes, blockBytes), bytesMax - commitAlignmentBytes) - this.#end;
  }

  /** Makes the bytes durable (unless sync is off). After a rejection, nothing beyond {@link end} may be trusted, and the file must not be written again. */
  async commit(bytes: Uint8Array): Promise<void> {
    const { length } = bytes;
    const end = this.#end + length;
    this.#lastCommitBytes = length;
    // Also for a step that nobody would begin any more: it must not write over this commit.
    while (end + commitAlignmentBytes > this.#filledTo && (this.#step !== undefined || this.#canFill)) await (this.#step ?? this.#fill());
    // Whatever it had to wait for: a file of which a sync failed is not written again.
    if (this.#fillFailure !== undefined) throw this.#fillFailure.error;
    this.#fillAhead(end);
    const endsInZeros = this.#options.syncEachWrite && end + commitAlignmentBytes <= this.#filledTo;
    // A disk without room for the zeros may have it for the commit: from now on zeros go behind it, never over it.
    this.#filledTo = Math.max(this.#filledTo, end);
    if (endsInZeros !== this.#endsInZeros) {
      await this.#file.writeAt(endsInZerosAt, Uint8Array.of(endsInZeros ? 1 : 0));
      this.#endsInZeros = endsInZeros;
    }
    await this.#file.writeAt(this.#end, bytes, { isDirect: this.isDirect });
    this.#end = end;
  }

  async close(): Promise<void> {
    this.#mayFill = false;
    await this.#step;
    await this.#filler.close();
    await this.#file.close();
  }

  get #canFill(): boolean {
    return this.#mayFill && this.#filledTo < this.#options.bytesMax && this.#options.mayFill();
  }

  /** A burst of steps would delay commits, so zeros are replaced as they are used, and their lead grows with the file. */
  #fillAhead(end: number): void {
    const leadBytes = Math.min(this.#options.prefillBytes - this.#stepBytes / 2, end + this.#stepBytes);
    if (this.#step === undefined && this.#filledTo - end < leadBytes && this.#canFill) void this.#fill();
  }

  get #stepBytes(): number {
    return Math.min(this.#options.prefillBytes, Math.ceil((fillStepCommits * this.#lastCommitBytes) / fillStepBytesMin) * fillStepBytesMin);
  }

  /** One step. Never rejects: `onFillFailure` is told, and commits reject. */
  #fill(): Promise<void> {
    const from = this.#filledTo;
    const { blockBytes, bytesMax } = this.#options;
    const bytes = Math.min(alignUp(from + this.#stepBytes, blockBytes), bytesMax) - from;
    this.#step = this.#writeZeros(from, bytes)
      .catch((error: unknown) => {
        this.#mayFill = false;
        // Only zeros are missing: there may still be room for the commit itself.
        if (diskErrors.FULL.is(error)) return;
        this.#fillFailure = { error };
        this.#options.onFillFailure(error);
      })
      .finally(() => {
        this.#step = undefined;
      });
    return this.#step;
  }

  async #writeZeros(from: number, bytes: number): Promise<void> {
    const aligned = this.isDirect && bytes <= alignedBufferBytes ? alignedMemory.take() : undefined;
    try {
      await this.#filler.writeAt(from, aligned?.subarray(0, bytes).fill(0) ?? Buffer.alloc(bytes), { isDirect: this.isDirect });
    } catch (error) {
      // What could be written of them may be the last room there was.
      if (diskErrors.FULL.is(error)) await this.#filler.truncate(from);
      throw error;
    } finally {
      if (aligned !== undefined) alignedMemory.give(aligned);
    }
    if (this.#options.syncEachWrite) await this.#filler.sync();
    this.#filledTo = from + bytes;
  }
}

async function writeHeader(disk: Disk, path: string, header: Omit<FileHeader, 'endsInZeros'>, mode: 'write' | 'create'): Promise<void> {
  const file = await disk.open(path, { mode });
  try {
    await file.writeAt(0, encodeFileHeader(header));
    await file.sync();
  } finally {
    await file.close();
  }
}
