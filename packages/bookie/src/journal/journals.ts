import { Journal, type JournalOptions, type JournalOutcome, type JournalRecordToWrite } from './journal.ts';
import type { JournalDirectory } from './journal-directory.ts';
import { fileHeaderBytes } from './journal-format.ts';
import { compareMarks, type JournalMark, type JournalMarks } from './journal-mark.ts';

/** What one journal looks like from outside. */
export interface JournalStatus {
  directory: string;
  mark: JournalMark;
  filesCount: number;
  sparesCount: number;
  queuedBytes: number;
}

/**
 * The journals of a bookie, one per journal directory. All records of a ledger go to the same one, so that they stay in order: `ledgerId mod count`. The
 * list of directories is part of the cookie, so it never changes while there are records.
 */
export class Journals {
  readonly #journals: readonly Journal[];

  private constructor(journals: readonly Journal[]) {
    this.#journals = journals;
  }

  /** Starts a new file in each; `ends` are where the replays ended. */
  static async open(
    directories: readonly JournalDirectory[],
    ends: readonly (JournalMark | undefined)[],
    options: Omit<JournalOptions, 'directory'>,
  ): Promise<Journals> {
    const journals: Journal[] = [];
    try {
      for (const [i, directory] of directories.entries()) journals.push(await Journal.open({ ...options, directory }, ends[i]));
    } catch (error) {
      for (const journal of journals) await journal.close();
      throw error;
    }
    return new Journals(journals);
  }

  /** Bytes not yet durable, in all of them. */
  get queuedBytes(): number {
    let sum = 0;
    for (const journal of this.#journals) sum += journal.queuedBytes;
    return sum;
  }

  append(ledgerId: number, record: JournalRecordToWrite, done: (outcome: JournalOutcome) => void): void {
    const journal = this.#journals[ledgerId % this.#journals.length] as Journal;
    journal.append(record, done);
  }

  /** See {@link Journal.afterQueued}. */
  afterQueued(task: () => void): void {
    let left = this.#journals.length;
    for (const journal of this.#journals) journal.afterQueued(() => --left === 0 && task());
  }

  /** All taken in the same turn: see {@link Journal.mark}. */
  marks(): JournalMarks {
    return this.#journals.map((journal) => journal.mark());
  }

  /** See {@link Journal.lastCommit}. */
  lastCommits(): JournalMarks {
    return this.#journals.map((journal) => journal.lastCommit());
  }

  /** Recycles the files that a published checkpoint makes superfluous. */
  async releaseBelow(marks: JournalMarks): Promise<void> {
    for (const [i, journal] of this.#journals.entries()) await journal.directory.releaseBelow((marks[i] as JournalMark).fileId);
  }

  /**
   * On a full disk, after a checkpoint with these marks: files of which nothing is needed any more end, however much they could still take. True when another
   * checkpoint gives them back.
   */
  async endCovered(marks: JournalMarks): Promise<boolean> {
    let hasEnded = false;
    for (const [i, journal] of this.#journals.entries()) {
      const before = journal.mark();
      if (before.offset <= fileHeaderBytes || compareMarks(marks[i] as JournalMark, before) < 0) continue;
      await journal.renew();
      hasEnded ||= journal.mark().fileId > before.fileId;
    }
    return hasEnded;
  }

  /**
   * Removes every record that was written before this call, including those in recycled files. As always, a file goes only once a
   * checkpoint covers it. `checkpoint` publishes one, and resolves with false if no further one should be tried. Resolves with the paths that are left.
   */
  async erase(checkpoint: () => Promise<boolean>): Promise<string[]> {
    const left: string[] = [];
    for (const journal of this.#journals) {
      const { directory } = journal;
      directory.isRecycling = false;
      try {
        await directory.dropSpares();
        const fileId = (await journal.rollOver()) ?? Number.POSITIVE_INFINITY;
        let mayGoOn = Number.isFinite(fileId);
        while (mayGoOn && (directory.fileIds[0] as number) < fileId) mayGoOn = await checkpoint();
        // A checkpoint that was under way may have added one.
        await directory.dropSpares();
        for (const name of await directory.namesBefore(fileId)) left.push(`${directory.path}/${name}`);
      } finally {
        directory.isRecycling = true;
      }
    }
    return left;
  }

  /** Gives the files that wait to be written over back to their disks. */
  async dropSpares(): Promise<void> {
    for (const journal of this.#journals) await journal.directory.dropSpares();
  }

  status(): JournalStatus[] {
    return this.#journals.map((journal) => ({
      directory: journal.directory.path,
      mark: journal.mark(),
      filesCount: journal.directory.fileIds.length,
      sparesCount: journal.directory.sparesCount,
      queuedBytes: journal.queuedBytes,
    }));
  }

  /** Nothing is written or acknowledged any more. */
  stop(): void {
    for (const journal of this.#journals) journal.stop();
  }

  /** Writes what is queued, then ends. */
  async close(): Promise<void> {
    await Promise.all(this.#journals.map((journal) => journal.close()));
  }
}
