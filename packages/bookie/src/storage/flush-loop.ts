import { type Clock, diskErrors, type Logger, type Timer } from '@daybook/runtime';
import type { JournalMarks } from '../journal/journal-mark.ts';
import type { JournalBypass } from '../journal-bypass.ts';
import type { FlushPacing } from './flush.ts';
import type { LedgerStorage } from './ledger-storage.ts';

export interface FlushLoopOptions {
  clock: Clock;
  storage: LedgerStorage;
  bypass: Pick<JournalBypass, 'needsFlush' | 'beginFlush' | 'journalAll'>;
  /** How old something in the write cache gets before it is flushed; nothing happens while nothing is new. */
  intervalMs: number;
  marks(): JournalMarks;
  /** The checkpoint is published: journal files before the marks are free. */
  onCheckpoint(marks: JournalMarks): Promise<void>;
  /** Room in the write cache again. */
  onRoom(): void;
  /** Whether something waits for room: then the cache is flushed, however little is in it. */
  isRoomNeeded(): boolean;
  onFatal(error: unknown): void;
  /** No room on the disk. When it resolves, space that was kept back may have been given away. */
  onFull(isForEntries: boolean): Promise<void>;
  onFlush?(flush: { durationMs: number; entries: number; bytes: number }): void;
  logger: Logger;
}

const fullnessToFlush = 0.75;
const retryDelayMs = 1000;
/** Entries that took this long to arrive leave time for a gentle flush. */
const gentleAfterMs = 1000;
/** A gentle flush speeds up when the other half of the write cache is this full. */
const gentleFullnessMax = 0.25;
/** While appends arrive, a gentle flush leaves the disk to the journal between its writes, but only within `pausingMsMax` of its start. */
const pauseMs = 20;
const pausingMsMax = 2000;
const urgentPacing: FlushPacing = { pace: () => 'urgent' };

/** Decides when the write cache is flushed: when it fills up, when appends wait for it, when something in it gets old, and at the end. One flush at a time. */
export class FlushLoop {
  readonly #options: FlushLoopOptions;
  #timer: Timer | undefined;
  #running: Promise<void> | undefined;
  #isDirty = false;
  #dirtySinceMs = 0;
  #isFailing = false;
  /** The next flush became due during this one, or during its failed attempts. */
  #isOverdue = false;
  #waitersCount = 0;
  #isClosed = false;
  /** How much of a cache half was flushed since the last `onCheckpoint`. The small flushes of a bypass share one call. */
  #uncheckedShare = 0;

  constructor(options: FlushLoopOptions) {
    this.#options = options;
  }

  /** A flush has found no room, and none has succeeded since. */
  get isFailing(): boolean {
    return this.#isFailing;
  }

  /** To be called after each change of the storage. */
  noteChange(): void {
    if (!this.#isDirty) {
      this.#isDirty = true;
      this.#dirtySinceMs = this.#options.clock.monoMs();
      this.#schedule(this.#options.intervalMs);
    }
    this.startIfNeeded();
  }

  /** A checkpoint could not be published at start: tries it soon. */
  noteUnpublished(): void {
    this.#isDirty = true;
    this.#schedule(retryDelayMs);
  }

  /** Starts a flush when the cache is rather full, or appends wait for room or for a checkpoint. */
  startIfNeeded(): void {
    if (this.#running === undefined && !this.#isFailing && this.#isNeeded) this.#start(false);
  }

  /** Waits for a flush that begins after this call. Under load, one follows another without a gap. */
  async flush(): Promise<void> {
    this.#waitersCount++;
    try {
      if (this.#running !== undefined) await this.#running;
      if (this.#running === undefined && this.#isDirty) this.#start(true);
      await this.#running;
    } finally {
      this.#waitersCount--;
    }
  }

  /** The last flush; later changes are left to the journal. */
  async close(): Promise<void> {
    await this.flush();
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  /** Stops at once: the bookie failed. */
  stop(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  get #isNeeded(): boolean {
    const { storage, isRoomNeeded, bypass } = this.#options;
    return storage.fullness >= fullnessToFlush || bypass.needsFlush || (storage.isDirty && isRoomNeeded());
  }

  #schedule(delayMs: number): void {
    this.#timer?.cancel();
    this.#timer = this.#options.clock.after(delayMs, () => {
      if (this.#running === undefined) this.#start(true);
      else this.#isOverdue = true;
    });
  }

  #start(mayIdle: boolean): void {
    if (this.#isClosed) return;
    // Not in this turn of the caller: a flush makes room, which would call back into whoever adds right now.
    const run = Promise.resolve().then(() => this.#run(mayIdle));
    this.#running = run.finally(() => {
      this.#running = undefined;
      // What came meanwhile may have filled the other half; a flush tried again leaves that one behind.
      if (this.#isDirty || this.#options.storage.isDirty) this.noteChange();
      else this.startIfNeeded();
      if (this.#isDirty && this.#isOverdue) this.#schedule(0);
      this.#isOverdue = false;
    });
  }

  #backgroundPacing(startMs: number): FlushPacing {
    const { storage, clock, isRoomNeeded } = this.#options;
    const hasTime = startMs - this.#dirtySinceMs >= gentleAfterMs && !isRoomNeeded();
    let lastFullness = 0;
    return {
      pace: () => {
        if (this.#isNeeded) return 'urgent';
        return hasTime && storage.fullness < gentleFullnessMax ? 'gentle' : 'shared';
      },
      pause: async () => {
        const { fullness } = storage;
        // Pauses end early enough for the rest of the flush to stay gentle.
        const isLightlyLoaded = fullness > lastFullness && fullness < gentleFullnessMax / 2;
        lastFullness = fullness;
        const isAwaited = this.#waitersCount > 0 || storage.hasWaiters || this.#isOverdue || this.#isNeeded;
        if (isLightlyLoaded && !isAwaited && clock.monoMs() - startMs < pausingMsMax) await clock.sleep(pauseMs);
      },
    };
  }

  async #run(mayIdle: boolean): Promise<void> {
    const { storage, clock, logger, onFlush, bypass } = this.#options;
    const startMs = clock.monoMs();
    const { writeCacheBytes, writeCacheEntries } = storage.stats();
    this.#timer?.cancel();
    // A retry covers only the marks of its first attempt. Without another flush, the journal after them would never be released.
    this.#isDirty = storage.hasUnfinishedFlush;
    let areEntriesWritten = false;
    try {
      // A retry writes the older half, which lacks the pending batches.
      if (storage.hasUnfinishedFlush) bypass.journalAll();
      const acknowledge = bypass.beginFlush();
      const { pace, pause } = acknowledge === undefined ? this.#backgroundPacing(startMs) : urgentPacing;
      this.#uncheckedShare += acknowledge === undefined || mayIdle ? 1 : storage.fullness;
      // The marks come first (rule "synced before it is relied on"): everything before them is in the half that is flushed now, or was flushed before.
      const flushing = storage.flush(this.#options.marks(), { mayIdle, pace, pause });
      this.#options.onRoom();
      const marks = await flushing;
      areEntriesWritten = true;
      this.#options.onRoom();
      await storage.publish(marks, { mayOverwrite: acknowledge !== undefined });
      acknowledge?.();
      this.#isOverdue ||= this.#isFailing;
      this.#isFailing = false;
      onFlush?.({ durationMs: clock.monoMs() - startMs, entries: writeCacheEntries, bytes: writeCacheBytes });
      if (this.#uncheckedShare < fullnessToFlush) return this.noteChange();
      this.#uncheckedShare = 0;
      await this.#options.onCheckpoint(marks);
    } catch (error) {
      if (!diskErrors.FULL.is(error)) {
        this.stop();
        this.#options.onFatal(error);
        return;
      }
      const isFirst = !this.#isFailing;
      if (isFirst) logger.error({ error }, 'the disk is full: entries wait in memory and in the journal until there is room');
      this.#isFailing = true;
      bypass.journalAll();
      this.#isDirty = true;
      await this.#options.onFull(!areEntriesWritten);
      this.#isOverdue = false;
      this.#schedule(isFirst ? 0 : retryDelayMs);
    }
  }
}
