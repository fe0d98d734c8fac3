import { type Clock, DaybookError, type Disk } from '@daybook/runtime';
import type { Parts } from '../bookie-parts.ts';
import { bookieErrors } from '../errors.ts';
import type { LogUse } from '../storage/entry-logs/log-usage.ts';
import type { LedgerDirectories } from '../storage/files/ledger-directories.ts';
import { syncOrFail } from '../storage/files/sync-or-fail.ts';
import { logHeaderBytes, logIdIn } from '../storage/log-index/entry-log-format.ts';

export interface PassParts extends Pick<Parts, 'storage' | 'journals' | 'flushLoop' | 'garbageCollector' | 'limbo'> {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly ledgers: LedgerDirectories;
  /** Garbage collection leaves younger ledgers alone. */
  readonly ledgerAgeMsMin: number;
}

export interface PassOptions {
  /** Whether the copies that a repair has left may be removed. */
  readonly removesSetAside: boolean;
  /** Asked between steps. */
  isCancelled(): boolean;
  onProgress(detail: string): void;
}

export interface PassOutcome {
  /** What may still hold deleted ledgers, and why. Empty if nothing does. */
  readonly obstacles: readonly string[];
  /** It has got as far as rewriting logs, so another attempt may be costly. */
  readonly hasRewritten: boolean;
}

/** The logs at one moment. Those made later hold no ledger that was deleted by then. */
interface Survey {
  readonly nextLogId: number;
  readonly clean: Set<number>;
  readonly sealed: readonly number[];
}

/** What `daybook shell journal repair` and `entrylog repair` leave behind. */
const setAsideName = /\.(journal|log|idx)\.(damaged\d*|repaired)$/;
/** Under a heavy load, only some checkpoints release journal files. */
const checkpointsMax = 100;
const namedMax = 3;
const cancelled = 'the erasure was interrupted';

/**
 * Removes every trace of the ledgers that were deleted before it began: docs/internals/erasure.md. It only hurries garbage collection,
 * compaction and checkpoints, whose rules stay as they are. Its outcome rests on a listing of the directories, not on the steps' success.
 */
export class ErasurePass {
  readonly #parts: PassParts;
  readonly #options: PassOptions;
  readonly #obstacles: string[] = [];
  #hasRewritten = false;

  constructor(parts: PassParts, options: PassOptions) {
    this.#parts = parts;
    this.#options = options;
  }

  /** Rejects only if the bookie must stop. */
  async run(stop: AbortSignal): Promise<PassOutcome> {
    try {
      await this.#run(stop);
    } catch (error) {
      if (!(error instanceof DaybookError) || error.code === bookieErrors.FAILED.code) throw error;
      this.#obstacles.push(error.message);
    }
    return { obstacles: this.#options.isCancelled() ? [cancelled] : this.#obstacles, hasRewritten: this.#hasRewritten };
  }

  async #run(stop: AbortSignal): Promise<void> {
    const { clock, storage, garbageCollector, ledgerAgeMsMin } = this.#parts;
    const { isCancelled } = this.#options;
    await clock.sleep(ledgerAgeMsMin + 1, stop);
    if (isCancelled()) return;
    const refusal = await garbageCollector.collect();
    if (refusal !== undefined) {
      this.#obstacles.push(`deletion is on hold: ${refusal}`);
      return;
    }
    const keptCount = storage.states.keptIds().length;
    if (keptCount > 0) this.#obstacles.push(`${keptCount} ledgers that older metadata lacks are kept: run \`daybook shell unknownledgers list\``);
    if (!isCancelled()) await this.#eraseJournals();
    const survey = isCancelled() ? undefined : await this.#sealAndSurvey();
    if (survey === undefined) {
      this.#obstacles.push(`the open entry logs cannot be sealed: ${garbageCollector.status().lastError}`);
      return;
    }
    const why = await this.#rewrite(await this.#dirtyOf(survey));
    if (isCancelled()) return;
    await storage.publishLogs();
    await storage.removeLeftovers();
    await this.#removeSetAside();
    await this.#checkLogsGone(survey, why);
  }

  async #eraseJournals(): Promise<void> {
    const { journals, flushLoop } = this.#parts;
    let count = 0;
    const left = await journals.erase(async () => {
      flushLoop.noteChange();
      await flushLoop.flush();
      return ++count < checkpointsMax && !flushLoop.isFailing && !this.#options.isCancelled();
    });
    this.#noteLeft(left, 'no checkpoint could replace these journal files, as on a full disk');
  }

  /** No log is being created or written meanwhile. */
  async #sealAndSurvey(): Promise<Survey | undefined> {
    const { storage, garbageCollector } = this.#parts;
    const { entryLogs: logs, usage } = storage;
    let survey: Survey | undefined;
    await garbageCollector.betweenCompactions(() =>
      storage.publishLogs(async () => {
        const clean = new Set<number>();
        for (const log of [...logs.openLogs()]) {
          if (await this.#isClean(usage.measureOpen(log))) clean.add(log.logId);
          else if (log === logs.current || log === logs.compacted) await logs.seal(log.isCompacted);
        }
        survey = { nextLogId: logs.nextLogId, clean, sealed: logs.sealed().map(({ logId }) => logId) };
      }),
    );
    return survey;
  }

  /** Measures each log anew, and adds the others to `clean`. */
  async #dirtyOf({ sealed, clean }: Survey): Promise<number[]> {
    const { entryLogs: logs, usage } = this.#parts.storage;
    const dirty: number[] = [];
    for (const logId of sealed) {
      if (this.#options.isCancelled()) break;
      // One that cannot be measured counts as dirty, and its compaction names the cause.
      const isClean = await usage
        .measure(logId)
        .then((use) => this.#isClean(use))
        .catch(falseUnlessFatal);
      if (isClean && !logs.hasHoles(logId)) clean.add(logId);
      else dirty.push(logId);
    }
    return dirty;
  }

  /** An abandoned write leaves entries behind the end of a log. Their truncation is not synced, so a power cut can undo it. */
  async #isClean({ logId, bytes, liveBytes }: LogUse): Promise<boolean> {
    const { disk, storage } = this.#parts;
    if (liveBytes < bytes || !storage.isWritable(storage.files.directoryOf(logId))) return false;
    const file = await disk.open(storage.files.logPath(logId), { mode: 'read' });
    try {
      if ((await file.bytes()) > logHeaderBytes + bytes) return false;
      await syncOrFail(() => file.sync());
      return true;
    } finally {
      await file.close();
    }
  }

  /** Resolves with the reason if it has stopped early. */
  async #rewrite(dirty: readonly number[]): Promise<string | undefined> {
    for (const [index, logId] of dirty.entries()) {
      if (this.#options.isCancelled()) return cancelled;
      this.#options.onProgress(`${dirty.length - index} entry logs to rewrite`);
      const outcome = await this.#parts.garbageCollector.rewrite(logId);
      if (outcome === 'suspended') return 'compaction is suspended';
      if (outcome === 'no space') return 'there is too little space to copy their live entries';
      this.#hasRewritten = true;
    }
    return undefined;
  }

  async #removeSetAside(): Promise<void> {
    const { disk, limbo } = this.#parts;
    const paths = await this.#pathsOf(this.#directories, (name) => setAsideName.test(name));
    if (limbo.extent !== 'nothing') this.#noteLeft(paths, 'the bookie is in limbo, and keeps what a repair has set aside');
    else if (!this.#options.removesSetAside) this.#noteLeft(paths, 'a recent repair has set these aside');
    else for (const path of paths) await disk.remove(path, { isPaced: true });
  }

  async #checkLogsGone({ nextLogId, clean }: Survey, why: string | undefined): Promise<void> {
    const { disk, ledgers, journals, garbageCollector } = this.#parts;
    // Or a power cut could bring the files back.
    await ledgers.each((path) => syncOrFail(() => disk.syncDirectory(path)));
    for (const { directory } of journals.status()) await syncOrFail(() => disk.syncDirectory(directory));
    const left = await this.#pathsOf(ledgers.working, (name) => {
      const logId = logIdIn(name) ?? nextLogId;
      return logId < nextLogId && !clean.has(logId);
    });
    const [failure] = garbageCollector.status().failedLogs;
    this.#noteLeft(left, why ?? failure?.why ?? 'these entry logs are damaged or cannot be removed');
    const failed = ledgers.failed.map(({ path }) => path);
    this.#noteLeft(failed, 'these directories have failed');
  }

  get #directories(): Set<string> {
    return new Set([...this.#parts.ledgers.working, ...this.#parts.journals.status().map(({ directory }) => directory)]);
  }

  async #pathsOf(directories: Iterable<string>, isWanted: (name: string) => boolean): Promise<string[]> {
    const paths: string[] = [];
    for (const directory of directories)
      for (const name of await this.#parts.disk.list(directory)) if (isWanted(name)) paths.push(`${directory}/${name}`);
    return paths;
  }

  #noteLeft(paths: readonly string[], why: string): void {
    const more = paths.length > namedMax ? ` and ${paths.length - namedMax} more` : '';
    if (paths.length > 0) this.#obstacles.push(`${paths.slice(0, namedMax).join(', ')}${more}: ${why}`);
  }
}

function falseUnlessFatal(error: unknown): false {
  if (!(error instanceof DaybookError) || bookieErrors.FAILED.is(error)) throw error;
  return false;
}
