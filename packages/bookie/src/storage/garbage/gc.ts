import { type Clock, DaybookError, type Logger, TaskSet, type Timer } from '@daybook/runtime';
import { bookieErrors } from '../../errors.ts';
import type { LogExtent } from '../checkpoint/checkpoint-format.ts';
import type { OpenLog } from '../entry-logs/entry-log.ts';
import type { LedgerStorage } from '../ledger-storage.ts';
import type { CompactionOutcome, Compactor } from './compaction.ts';
import type { DeletedLedgers } from './deleted-ledgers.ts';
import { type CompactionKind, type GarbageLog, type GarbageStatus, GarbageTally, garbageLogs } from './garbage-status.ts';

export interface GarbageSettings {
  waitMs: number;
  foreignWaitMs: number;
  rollIdleMs: number;
  minor: CompactionSettings;
  major: CompactionSettings;
}

/** Off when threshold or interval is 0. */
export interface CompactionSettings {
  threshold: number;
  intervalMs: number;
  durationMsMax: number;
}

export interface GarbageCollectorOptions {
  storage: LedgerStorage;
  compactor: Compactor;
  clock: Clock;
  settings: GarbageSettings;
  /** Undefined without a metadata store: then no ledger is ever deleted. */
  deletedLedgers: DeletedLedgers | undefined;
  /** Writes out and publishes what there is, so that no replay brings a deleted ledger back. */
  flush(): Promise<void>;
  onRun?(run: { kind: 'periodic' | 'forced'; durationMs: number; isComplete: boolean }): void;
  onFatal(error: unknown): void;
  logger: Logger;
}

/** Who holds compaction up: an operator, or a disk that is filling up. Each lets it go on for himself alone. */
export type Suspender = 'operator' | 'disk';

/** A major compaction does what a minor one does, and more. */
const kinds = ['major', 'minor'] as const;
/** How long the fence of a deleted ledger is remembered. */
const deletedFenceAgeMs = 7 * 24 * 3_600_000;
const unknownLedgersText = 'these ledgers are on disk but missing from the accepted older metadata: they are kept until they are dropped';
/** On a full disk, between two rounds: so many times as long as one takes, and at most this long; that long at least between compactions that nothing new calls for. */
const hurryPauseFactor = 20;
const hurryPauseMsMin = 1_000;
const hurryPauseMsMax = 60_000;
/** An open log that is written now and then is sealed after so many times `rollIdleMs`. */
const rollAgeFactor = 6;
/** Rounds after the last sign of moves. Together they outlast the grace period of a ledger that was copied here just before. */
const moveRounds = 5;
const movePauseMsMin = 20_000;

/**
 * Gives space back: deletes ledgers that are gone from metadata, removes entry logs without anything live, and has sparse ones rewritten. A round runs every
 * `waitMs`, and on demand; compaction goes on beside later rounds, as at its rates it may take long.
 */
export class GarbageCollector {
  readonly #options: GarbageCollectorOptions;
  readonly #tasks: TaskSet;
  readonly #tally: GarbageTally;
  readonly #suspended = { minor: new Set<Suspender>(), major: new Set<Suspender>() };
  #timer: Timer | undefined;
  #round: Promise<void> | undefined;
  #compaction: Promise<void> | undefined;
  #closing: Promise<void> | undefined;
  #forcedCount = 0;
  #suspendCalls = 0;
  #lastForeignMs: number;
  /** Something from before this bookie left and came back may still be here. */
  #hasFormer = false;
  #moveRoundsLeft = 0;
  #hurryNotBeforeMs = Number.NEGATIVE_INFINITY;
  #lastHurriedCompactionMs = Number.NEGATIVE_INFINITY;
  /** When the open logs were last seen to grow. */
  readonly #openSince = new Map<number, { logBytes: number; idleSinceMs: number; knownSinceMs: number }>();

  constructor(options: GarbageCollectorOptions) {
    this.#options = options;
    this.#tally = new GarbageTally(options.clock);
    this.#lastForeignMs = options.clock.monoMs();
    this.#tasks = new TaskSet((error) => options.onFatal(error));
  }

  /** `isDue`: with a round at once. */
  start({ isDue = false } = {}): void {
    this.#schedule();
    if (isDue) void this.#begin('periodic');
  }

  /** Ends what is under way, between two steps. */
  async close(): Promise<void> {
    this.stop();
    await this.#closing;
  }

  /** Nothing is begun any more, and what is under way is told to end. */
  stop(): void {
    this.#timer?.cancel();
    this.#closing ??= this.#tasks.close();
  }

  /**
   * A round now, with both compactions unless they are suspended or `compactions` says otherwise, whatever the intervals are; resolves when all of it is
   * over. Logs that are being written are sealed if something in them can go, however recently they were written.
   */
  force(wanted: Partial<Record<CompactionKind, boolean>> = {}): Promise<void> {
    return this.#force(() => this.#forcedCompaction(wanted));
  }

  async #force(chooseCompaction: () => CompactionKind | undefined): Promise<void> {
    this.#forcedCount++;
    try {
      while (this.#round !== undefined) await this.#round;
      await this.#begin('forced');
      while (this.#compaction !== undefined) await this.#compaction;
      await this.#beginCompaction(chooseCompaction());
    } finally {
      this.#forcedCount--;
    }
  }

  /** A round that begins after this call. Resolves with the reason if it could not find out which ledgers are gone. */
  async collect(): Promise<string | undefined> {
    while (this.#round !== undefined) await this.#round;
    await this.#begin('forced');
    const { isLastRunComplete, lastError } = this.#tally.status();
    return isLastRunComplete ? undefined : lastError;
  }

  /** Runs `task` while nothing is compacted. An expected failure is only logged, so the caller checks what has become of it. */
  async betweenCompactions(task: (stop: AbortSignal) => Promise<void>): Promise<void> {
    while (this.#compaction !== undefined) await this.#compaction;
    await this.#compacting(task);
  }

  /** Compacts a sealed log, whatever its live share. A compaction that is due goes first, because it frees more space. */
  async rewrite(logId: number): Promise<CompactionOutcome['is']> {
    const isSuspended = (): boolean => this.#isSuspended('major');
    const unlimited = Number.POSITIVE_INFINITY;
    let outcome: CompactionOutcome | undefined;
    await this.betweenCompactions(async (stop) => {
      const due = this.#dueCompaction();
      if (due !== undefined) await this.#compact(due, stop);
      outcome = await this.#options.compactor.run({ logId, threshold: unlimited, durationMsMax: unlimited, stop, isSuspended });
      this.#tally.noteRewrite(outcome);
    });
    return outcome?.is ?? 'stopped';
  }

  /** A round that begins after this call, in the background. */
  collectSoon(): void {
    this.#tasks.run('garbage collection', async () => {
      await this.#round;
      await this.#begin('periodic');
    });
  }

  /** The bookie had left the cluster and is back: what it kept from before belongs to others, and goes now. */
  collectFormer(): void {
    this.#hasFormer = true;
    this.#tasks.run('garbage collection of over-replicated ledgers', () => this.#begin('periodic'));
  }

  /**
   * Ledgers are being moved to other bookies, and take their space twice until they are collected here. That must not wait for the daily scan and
   * compaction. The caller repeats this call while the moves continue; the rounds take a small share of the time.
   */
  expectMoves(): void {
    const { clock, deletedLedgers } = this.#options;
    const isRunning = this.#moveRoundsLeft > 0;
    this.#moveRoundsLeft = moveRounds;
    if (isRunning) return;
    this.#tasks.run('garbage collection of moved ledgers', async (stop) => {
      for (let pauseMs = movePauseMsMin; this.#moveRoundsLeft > 0; this.#moveRoundsLeft--) {
        await clock.sleep(pauseMs, stop);
        if (stop.aborted) return;
        while (this.#round !== undefined) await this.#round;
        const startMs = clock.monoMs();
        const deletedBefore = deletedLedgers?.deletedCount;
        await this.#begin('forced');
        pauseMs = Math.max(movePauseMsMin, (clock.monoMs() - startMs) * hurryPauseFactor);
        if (deletedLedgers?.deletedCount === deletedBefore) continue;
        while (this.#compaction !== undefined) await this.#compaction;
        await this.#beginCompaction(this.#forcedCompaction({}));
      }
    });
  }

  /**
   * A disk is full: what is deleted gives its space back within seconds. To be called again and again; it takes a small share of the time, however long a round
   * takes.
   */
  hurry(): void {
    const { clock, deletedLedgers } = this.#options;
    const startMs = clock.monoMs();
    if (startMs < this.#hurryNotBeforeMs || this.#forcedCount > 0) return;
    const deletedBefore = deletedLedgers?.deletedCount;
    const chooseCompaction = (): CompactionKind | undefined => {
      const isDue = startMs - this.#lastHurriedCompactionMs >= hurryPauseMsMax;
      if (!isDue && deletedLedgers?.deletedCount === deletedBefore) return undefined;
      this.#lastHurriedCompactionMs = startMs;
      return this.#forcedCompaction({});
    };
    this.#tasks.run('garbage collection on a full disk', async () => {
      await this.#force(chooseCompaction);
      const nowMs = clock.monoMs();
      this.#hurryNotBeforeMs = nowMs + Math.min(hurryPauseMsMax, Math.max(hurryPauseMsMin, (nowMs - startMs) * hurryPauseFactor));
    });
  }

  suspend(kinds: readonly CompactionKind[], by: Suspender = 'operator'): void {
    this.#suspendCalls++;
    for (const kind of kinds) this.#suspended[kind].add(by);
  }

  resume(kinds: readonly CompactionKind[], by: Suspender = 'operator'): void {
    for (const kind of kinds) this.#suspended[kind].delete(by);
  }

  status(): GarbageStatus {
    return {
      ...this.#tally.status(),
      isForceGcRunning: this.#forcedCount > 0,
      isRunning: this.#round !== undefined,
      suspended: { minor: this.#isSuspended('minor'), major: this.#isSuspended('major') },
      failedLogs: this.#options.compactor.failures(),
    };
  }

  /** Each entry log with its live share, as of the last round. */
  logs(): GarbageLog[] {
    return garbageLogs(this.#options.storage);
  }

  #schedule(): void {
    const { clock, settings } = this.#options;
    this.#timer = clock.after(settings.waitMs, () => {
      this.#tasks.run('garbage collection', async () => {
        await this.#begin('periodic');
        if (this.#compaction === undefined) void this.#beginCompaction(this.#dueCompaction());
      });
      this.#schedule();
    });
  }

  /** Starts a round unless one runs; resolves when it is over. */
  #begin(kind: 'periodic' | 'forced'): Promise<void> {
    this.#round ??= this.#inTask((stop) => this.#run(kind, stop)).finally(() => {
      this.#round = undefined;
    });
    return this.#round;
  }

  /** Starts a compaction, when there is one to start and none runs; resolves when it is over. */
  #beginCompaction(kind: CompactionKind | undefined): Promise<void> {
    return kind === undefined ? Promise.resolve() : this.#compacting((stop) => this.#compact(kind, stop));
  }

  /** Whoever writes the log for compaction: one at a time; resolves when this one, or the one that runs already, is over. */
  #compacting(task: (stop: AbortSignal) => Promise<void>): Promise<void> {
    this.#compaction ??= this.#inTask(task).finally(() => {
      this.#compaction = undefined;
    });
    return this.#compaction;
  }

  /** Resolves when the task is over, however it ends. */
  #inTask(task: (stop: AbortSignal) => Promise<void>): Promise<void> {
    return new Promise((resolve) => {
      const guarded = (stop: AbortSignal) => this.#guarded('the run was interrupted', () => task(stop)).then(() => undefined);
      const isRun = this.#tasks.run('garbage collection', (stop) => guarded(stop).finally(resolve));
      if (!isRun) resolve();
    });
  }

  async #run(kind: 'periodic' | 'forced', stop: AbortSignal): Promise<void> {
    const { clock, onRun, logger } = this.#options;
    const startMs = clock.monoMs();
    const isComplete = await this.#guarded('ledgers could not be collected', () =>
      this.#collectLedgers(stop, kind === 'forced' && this.#moveRoundsLeft > 0),
    );
    await this.#guarded('space could not be reclaimed', () => this.#collectLogs(kind === 'forced', stop));
    const durationMs = clock.monoMs() - startMs;
    this.#tally.noteRound({ durationMs, isComplete });
    onRun?.({ kind, durationMs, isComplete });
    logger.debug({ kind, durationMs, isComplete }, 'garbage collection finished');
  }

  /** False when the step failed and is tried again in the next round. Rejects when the bookie must stop. */
  async #guarded(text: string, step: () => Promise<void>): Promise<boolean> {
    try {
      await step();
      return true;
    } catch (error) {
      if (!(error instanceof DaybookError) || bookieErrors.FAILED.is(error)) throw error;
      this.#tally.noteError(error);
      this.#options.logger.warn({ error }, `${text}; retrying in the next run`);
      return false;
    }
  }

  async #collectLedgers(stop: AbortSignal, isUrgent: boolean): Promise<void> {
    const { deletedLedgers, storage, settings, clock, flush, logger } = this.#options;
    storage.states.forgetDeleted(deletedFenceAgeMs);
    if (deletedLedgers === undefined) return;
    const { deletedCount, keptCount } = deletedLedgers;
    try {
      await deletedLedgers.collectUnlisted(stop);
      if (settings.foreignWaitMs > 0 && (this.#hasFormer || isUrgent || clock.monoMs() - this.#lastForeignMs >= settings.foreignWaitMs)) {
        await deletedLedgers.collectForeign(stop, { isFormer: this.#hasFormer, isUrgent });
        this.#lastForeignMs = clock.monoMs();
        this.#hasFormer = false;
      }
    } finally {
      const deleted = deletedLedgers.deletedCount - deletedCount;
      const kept = deletedLedgers.keptCount - keptCount;
      this.#tally.noteLedgers(deleted);
      if (deleted > 0) logger.info({ deleted }, 'ledgers deleted');
      if (kept > 0) logger.warn({ kept }, `${unknownLedgersText}: \`daybook shell unknownledgers list\``);
      if (deleted > 0 || kept > 0) await flush();
    }
  }

  /** Removes logs without anything live; seals those that would otherwise never be looked at. */
  async #collectLogs(isForced: boolean, stop: AbortSignal): Promise<void> {
    const { storage, compactor, logger } = this.#options;
    const { entryLogs: logs, usage } = storage;
    if (logs.current !== undefined && this.#isWorthSealing(logs.current, isForced)) await this.#seal(logs.current);
    // Nobody may be writing that one: in the place of a compaction.
    if (this.#compaction === undefined && logs.compacted !== undefined && this.#isWorthSealing(logs.compacted, isForced)) {
      const { compacted } = logs;
      await this.#compacting(() => this.#seal(compacted));
    }
    await usage.refresh({
      stop,
      skip: (logId) => compactor.hasGivenUp(logId),
      onError: (logId, error) => compactor.noteFailure(logId, error),
    });
    let removed = 0;
    for (const log of logs.sealed()) if (await this.#retireIfDead(log)) removed++;
    if (removed > 0) {
      await storage.publishLogs();
      logger.info({ removed }, 'removed entry logs without live data');
    }
    await storage.map.tidy(() => logs.sealed(), stop);
  }

  #seal(log: OpenLog): Promise<void> {
    const { storage } = this.#options;
    return storage.publishLogs(async () => {
      if (storage.entryLogs.openLogs().includes(log)) await storage.entryLogs.seal(log.isCompacted);
    });
  }

  async #retireIfDead({ logId, logBytes }: LogExtent): Promise<boolean> {
    const { storage, compactor } = this.#options;
    const { entryLogs: logs, usage } = storage;
    if (usage.known(logId)?.liveBytes !== 0 || logs.hasHoles(logId)) return false;
    let isRetired = false;
    try {
      // Measured once more, so that it is true in the very turn in which the log goes (a ledger may have come back).
      await usage.measure(logId, ({ liveBytes }) => {
        isRetired = liveBytes === 0 && logs.isSealed(logId) && !logs.hasHoles(logId);
        if (isRetired) logs.retire(logId);
      });
    } catch (error) {
      if (!(error instanceof DaybookError)) throw error;
      if (logs.has(logId)) compactor.noteFailure(logId, error);
    }
    if (isRetired) this.#tally.noteRemovedLog(logBytes);
    return isRetired;
  }

  /** An open log whose dead share would be compacted if it were sealed, when nothing was written to it for a while, or it is written too slowly to fill up. */
  #isWorthSealing(log: OpenLog, isForced: boolean): boolean {
    const { storage, settings, clock } = this.#options;
    const nowMs = clock.monoMs();
    let seen = this.#openSince.get(log.logId);
    if (seen === undefined || seen.logBytes !== log.logBytes) {
      seen = { logBytes: log.logBytes, idleSinceMs: nowMs, knownSinceMs: seen?.knownSinceMs ?? nowMs };
      this.#openSince.set(log.logId, seen);
    }
    for (const logId of this.#openSince.keys()) if (!storage.entryLogs.openLogs().some((open) => open.logId === logId)) this.#openSince.delete(logId);
    const isDue = nowMs - seen.idleSinceMs >= settings.rollIdleMs || nowMs - seen.knownSinceMs >= settings.rollIdleMs * rollAgeFactor;
    const { bytes, liveBytes } = storage.usage.measureOpen(log);
    return (isForced || isDue) && bytes > 0 && (liveBytes === 0 || liveBytes < bytes * settings.major.threshold);
  }

  #dueCompaction(): CompactionKind | undefined {
    return kinds.find((kind) => {
      const { threshold, intervalMs } = this.#options.settings[kind];
      if (threshold <= 0 || intervalMs <= 0 || this.#isSuspended(kind)) return false;
      return this.#tally.sinceCompactionMs(kind) >= intervalMs;
    });
  }

  #forcedCompaction(wanted: Partial<Record<CompactionKind, boolean>>): CompactionKind | undefined {
    return kinds.find((kind) => this.#options.settings[kind].threshold > 0 && (wanted[kind] ?? !this.#isSuspended(kind)));
  }

  #isSuspended(kind: CompactionKind): boolean {
    return this.#suspended[kind].size > 0;
  }

  async #compact(kind: CompactionKind, stop: AbortSignal): Promise<void> {
    const { compactor, settings, logger } = this.#options;
    const { threshold, durationMsMax } = settings[kind];
    const callsBefore = this.#suspendCalls;
    this.#tally.beginCompaction(kind);
    let outcome: CompactionOutcome | undefined;
    // Asked for by name although suspended: only a suspension that comes later ends it.
    const isSuspended = (): boolean => this.#isSuspended(kind) && this.#suspendCalls !== callsBefore;
    await this.#guarded(`${kind} compaction was interrupted`, async () => {
      outcome = await compactor.run({ threshold, durationMsMax, stop, isSuspended });
    });
    this.#tally.endCompaction(kind, outcome);
    if (outcome !== undefined && (outcome.logs > 0 || outcome.is !== 'done')) logger.info({ kind, ...outcome }, 'compaction finished');
  }
}
