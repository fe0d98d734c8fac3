import { type Disk, type DiskFile, diskErrors, invariant } from '@daybook/runtime';
import { bookieErrors } from '../../errors.ts';
import { covers } from '../../journal/journal-mark.ts';
import { readWholeFile, removeFile, replaceFile } from '../files/replace-file.ts';
import { type CheckpointDirectories, fatally, isNewestKnown } from './checkpoint-directories.ts';
import { type Checkpoint, checkpointFileName, decodeCheckpoint, encodeCheckpoint } from './checkpoint-format.ts';

/** How far numbers jump past an unreadable copy, which may hold an uncommitted checkpoint. Far more than the attempts between two commits. */
const unseenNumbers = 1 << 20;

export interface PublishOptions {
  /** Appends wait for this checkpoint: its copies are overwritten where that is safe, which is cheaper than replacing them. */
  readonly mayOverwrite?: boolean;
}

/**
 * The published checkpoint: the one pointer that says what of the ledger directories counts, and from where on the journals are needed. Only ever moves
 * forward. It is in every directory that had room, journal directories included, so that a start never takes an older one for it: see
 * {@link CheckpointDirectories}.
 */
export class Checkpoints {
  readonly #disk: Disk;
  readonly #directories: CheckpointDirectories;
  #latest: Checkpoint | undefined;
  #lastNumber: number;
  readonly #hasUnreadCopy: boolean;
  /** The size of `#latest`, if this process has written it to every directory and nothing since. */
  #intactBytes: number | undefined;
  /** The copies that are open for overwriting, by directory. */
  readonly #files = new Map<string, DiskFile>();

  private constructor(disk: Disk, directories: CheckpointDirectories, latest: Checkpoint | undefined, hasUnreadCopy: boolean) {
    this.#disk = disk;
    this.#directories = directories;
    this.#latest = latest;
    this.#hasUnreadCopy = hasUnreadCopy;
    this.#lastNumber = (latest?.number ?? 0) + (hasUnreadCopy ? unseenNumbers : 0);
  }

  /**
   * The newest one counts, wherever it is: everything a checkpoint names was durable before its first copy was written, and nothing that an older one needs
   * is given up before it counts. Rejects with `BOOKIE_CHECKPOINT_CORRUPT` when a newer one than those that can be read may be hidden in the others.
   */
  static async load(disk: Disk, directories: CheckpointDirectories): Promise<Checkpoints> {
    const found: Checkpoint[] = [];
    const damaged: string[] = [];
    const unread = await directories.read(async (directory) => {
      const path = `${directory}/${checkpointFileName}`;
      const bytes = await readWholeFile(disk, path);
      if (bytes === undefined) return;
      const checkpoint = decodeCheckpoint(bytes, path);
      if (checkpoint === undefined) damaged.push(directory);
      else found.push(checkpoint);
    });
    for (const directory of damaged) directories.noteUnread(directory, unread);
    const latest = found.sort((a, b) => a.number - b.number).at(-1);
    const [path = unread.inJournals[0]] = damaged;
    if (path !== undefined && (latest === undefined || !isNewestKnown(unread))) {
      const others = [...unread.inLedgers, ...unread.inJournals].filter((other) => other !== path);
      const why = latest === undefined || others.length === 0 ? '' : `, and a newer one than those elsewhere may be in ${others.join(', ')}`;
      throw bookieErrors.CHECKPOINT_CORRUPT(`${path}/${checkpointFileName}`, `its checksum is wrong, or it cannot be read${why}`);
    }
    return new Checkpoints(disk, directories, latest, unread.inLedgers.length + unread.inJournals.length > 0);
  }

  /**
   * An unreadable copy may hold a newer, uncommitted checkpoint, which a later startup could read. Republishing the loaded one outranks it.
   * False if the disks are too full for that: the ends of the open logs must then stay unchanged, because that copy may list them.
   */
  async supersedeUnreadCopies(): Promise<boolean> {
    if (!this.#hasUnreadCopy || this.#latest === undefined) return true;
    try {
      await this.publish({ ...this.#latest, number: this.takeNumber() });
      return true;
    } catch (error) {
      if (!diskErrors.FULL.is(error)) throw error;
      return false;
    }
  }

  get latest(): Checkpoint | undefined {
    return this.#latest;
  }

  /** A process that died before it published may have left files with this number: never may another file have it, as the newest is told by its number. */
  noteTaken(number: number): void {
    this.#lastNumber = Math.max(this.#lastNumber, number);
  }

  /** The number of the next one; each is taken for one attempt only, as an attempt that fails may leave copies behind. */
  takeNumber(): number {
    return ++this.#lastNumber;
  }

  /**
   * Publishes, in every directory. Everything it names must be durable. When it resolves, journal files before the marks are no longer needed, nor is anything
   * that only the checkpoint before names. Rejects with `DISK_FULL` when too few have room.
   */
  async publish(checkpoint: Checkpoint, { mayOverwrite = false }: PublishOptions = {}): Promise<void> {
    const before = this.#latest;
    invariant(before === undefined || covers(checkpoint.marks, before.marks), 'no mark ever moves back');
    const bytes = encodeCheckpoint(checkpoint);
    const fits = mayOverwrite && this.#intactBytes === bytes.length;
    this.#intactBytes = undefined;
    if ((fits && (await this.#overwrite(bytes))) || (await this.#replace(bytes))) this.#intactBytes = bytes.length;
    this.#latest = checkpoint;
  }

  async close(): Promise<void> {
    const files = [...this.#files.values()];
    this.#files.clear();
    for (const file of files) await file.close();
  }

  /** True if every directory took it. */
  async #replace(bytes: Buffer): Promise<boolean> {
    await this.close();
    const skipped = new Set(this.#directories.all);
    await this.#directories.write(async (directory) => {
      await replaceFile(this.#disk, directory, checkpointFileName, bytes);
      skipped.delete(directory);
    });
    // Startup would fall back to a journal directory's outdated copy if it could not read the new ones.
    for (const directory of skipped) {
      if (!this.#directories.ledgers.all.includes(directory)) await fatally(directory, () => removeFile(this.#disk, directory, checkpointFileName));
    }
    return skipped.size === 0;
  }

  /**
   * A crash can tear the copy that is being written. The copies are written one after another, so the others then hold this
   * checkpoint or the previous one, and {@link load} takes one of them. False if the copies have to be replaced.
   */
  async #overwrite(bytes: Buffer): Promise<boolean> {
    const { all, toleratesTornCopy, ledgers } = this.#directories;
    if (!toleratesTornCopy) return false;
    try {
      for (const directory of all) {
        if (ledgers.isStopped) return false;
        const file = this.#files.get(directory) ?? (await this.#disk.open(`${directory}/${checkpointFileName}`, { syncEachWrite: true }));
        this.#files.set(directory, file);
        await file.writeAt(0, bytes);
      }
      return true;
    } catch (error) {
      if (diskErrors.FULL.is(error)) return false;
      throw error;
    }
  }
}
