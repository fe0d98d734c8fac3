import { comparePositions, type Position } from '@daybook/proto';
import type { Clock, Logger, Timer } from '@daybook/runtime';
import { managedLedgerErrors } from './errors.ts';
import type { Cursor, ManagedLedger, StoredEntry } from './managed-ledger-api.ts';
import { latestOf } from './position-order.ts';
import { entriesOf } from './read/entries-of.ts';
import { stateKinds } from './state-kinds.ts';
import type { SnapshotKind } from './stored-state.ts';

export type Snapshot = ReadonlyMap<string, bigint>;

/** A state that follows from the entries of a log. Replaying an entry that the snapshot already covers must do no harm. */
export interface SnapshotState {
  /** Starts a recovery. It is called again if the recovery fails. */
  restore(snapshot: Snapshot): void;
  replay(entry: StoredEntry): void;
  /** The entries up to here make no difference any more, so a recovery skips them. */
  readonly expiredUpTo?: Position;
  /** A long replay, as after a restore, stores a snapshot whenever this is true. */
  readonly isOverfull?: boolean;
  /** Ends a recovery, in the turn in which the replay reaches the end of the log. */
  recovered?(): void;
  /** The snapshot covers at least the entries that are confirmed at the time of the call. */
  snapshot(): Snapshot | Promise<Snapshot>;
  readonly records?: SnapshotRecords;
  /** If true, the cursor is deleted. The next use creates it again. */
  readonly isUnused?: boolean;
}

/** Records that expire. A snapshot holds the latest ones, and says where the others are stored. */
interface SnapshotRecords {
  snapshotStored(): Promise<void>;
  readonly expiresAtMs: number | undefined;
  /** Deletes what an unused state has stored elsewhere, before its cursor goes. */
  discard(): Promise<void>;
}

/** When a snapshot is due. It bounds the replay after a crash. */
export interface SnapshotPace {
  /** The delay after the first new entry. */
  readonly idleMs: number;
  /** The delay once there are `busyEntries` new entries, or many new bytes. */
  readonly busyMs: number;
  readonly busyEntries: number;
}

export interface SnapshotHost {
  readonly clock: Clock;
  readonly logger: Pick<Logger, 'info' | 'warn'>;
  readonly log: ManagedLedger;
}

export interface SnapshotCursorOptions {
  readonly kind: SnapshotKind;
  readonly pace: SnapshotPace;
}

const busyBytes = 16 * 1024 * 1024;
const retryMs = 10_000;
const timerMaxMs = 24 * 60 * 60_000;

/**
 * Keeps a state as durable as the log that it follows from. The properties of a cursor hold a snapshot, and the entries after its
 * mark are replayed. A trim asks for a new snapshot first, so the cursor does not keep consumed entries.
 */
export class SnapshotCursor {
  readonly #host: SnapshotHost;
  readonly #name: string;
  readonly #pace: SnapshotPace;
  readonly #state: SnapshotState;
  #cursor: Cursor | undefined;
  #recovery: Promise<void> | undefined;
  #removal: Promise<void> | undefined;
  #writing: Promise<void> | undefined;
  #nextWrite: Promise<void> | undefined;
  #timer: Timer | undefined;
  #dueMs = Number.POSITIVE_INFINITY;
  #newCount = 0;
  #bytesAtSnapshot = 0;
  #isBusy = false;
  /** The state may have changed since the last snapshot. The backlog does not tell, because a trim may have passed the cursor. */
  #hasChanged = false;
  #isReady = false;
  #isStopped = false;

  constructor(host: SnapshotHost, { kind, pace }: SnapshotCursorOptions, state: SnapshotState) {
    this.#host = host;
    this.#name = stateKinds[kind].cursor;
    this.#pace = pace;
    this.#state = state;
    this.#adopt(host.log.cursors.get(this.#name));
  }

  /** The state has been recovered. */
  get isReady(): boolean {
    return this.#isReady;
  }

  /** The cursor is stored, so entries that are appended from now on are replayed after a crash. */
  get exists(): boolean {
    return this.#cursor !== undefined;
  }

  /** Creates the cursor, or recovers the state from it. After a rejection, the next call tries again. */
  ready(): Promise<void> {
    this.#recovery ??= this.#recover().catch((error: unknown) => {
      this.#recovery = undefined;
      throw error;
    });
    return this.#recovery;
  }

  /** The log has confirmed so many entries. */
  stored(count: number): void {
    if (count === 0) return;
    this.#hasChanged = true;
    if (this.#isBusy || (this.#cursor === undefined && !this.#isReady)) return;
    const pace = this.#pace;
    const { totalBytes } = this.#host.log;
    const isFirst = this.#newCount === 0;
    this.#newCount += count;
    // A trim lowers the total.
    if (isFirst || totalBytes < this.#bytesAtSnapshot) this.#bytesAtSnapshot = totalBytes;
    this.#isBusy = this.#newCount >= pace.busyEntries || totalBytes - this.#bytesAtSnapshot >= busyBytes;
    if (isFirst || this.#isBusy) this.#arm(this.#isBusy ? pace.busyMs : pace.idleMs);
  }

  /** Stores a snapshot that covers the confirmed entries. Never rejects: after a failure, it tries again later. */
  release(): Promise<void> {
    if (this.#writing === undefined) {
      this.#writing = this.#write().finally(() => {
        this.#writing = undefined;
      });
      return this.#writing;
    }
    this.#nextWrite ??= this.#writing.then(() => {
      this.#nextWrite = undefined;
      return this.release();
    });
    return this.#nextWrite;
  }

  /** Stores a change of the state that no entry has caused. Resolves with false if that has failed. */
  async storeChange(): Promise<boolean> {
    await this.ready();
    this.#hasChanged = true;
    await this.release();
    return !this.#hasChanged && !this.#isStopped;
  }

  /** Stops. A last snapshot, which is stored when the log closes, spares the next owner the replay. */
  finish(snapshot: Snapshot | undefined): void {
    const cursor = this.#isReady && !this.#isStopped ? this.#cursor : undefined;
    this.stop();
    if (snapshot !== undefined && cursor !== undefined && (this.#hasChanged || this.#writing !== undefined))
      cursor.checkpoint(snapshot, this.#host.log.lastConfirmed).catch(() => {});
  }

  stop(): void {
    this.#isStopped = true;
    this.#disarm();
  }

  #adopt(cursor: Cursor | undefined): void {
    this.#cursor = cursor;
    if (cursor !== undefined) cursor.snapshots = { release: () => this.release() };
  }

  async #create(): Promise<void> {
    const { log } = this.#host;
    this.#adopt(await log.openCursor(this.#name, log.lastConfirmed));
  }

  async #recover(): Promise<void> {
    const { log } = this.#host;
    // This always yields, so `ready` has stored the promise before a removal clears it.
    await this.#removal;
    this.#assertRunning();
    if (this.#cursor === undefined) await this.#create();
    this.#state.restore(this.#cursor?.properties ?? new Map());
    const start = latestOf(this.#cursor?.markDelete ?? log.lastConfirmed, this.#state.expiredUpTo);
    for (let after = start; comparePositions(after, log.lastConfirmed) < 0;) {
      const upTo = log.lastConfirmed;
      for await (const entry of entriesOf(log, after, upTo)) {
        this.#assertRunning();
        this.#state.replay(entry);
        if (this.#state.isOverfull) await this.#cursor?.checkpoint(await this.#state.snapshot(), entry.position);
      }
      after = upTo;
    }
    this.#assertRunning();
    this.#state.recovered?.();
    this.#isReady = true;
    this.stored(this.#cursor?.backlog ?? 0);
    this.#armExpiry();
    this.#removeIfUnused();
  }

  async #write(): Promise<void> {
    const { log, logger } = this.#host;
    if (this.#isStopped || (this.#cursor === undefined && !this.#isReady)) return;
    try {
      await this.ready();
      this.#disarm();
      this.#newCount = 0;
      this.#isBusy = false;
      if (this.#isReady && this.#isOutdated) await this.#checkpoint();
      this.#armExpiry();
      this.#removeIfUnused();
    } catch (error) {
      this.#hasChanged = true;
      if (this.#isStopped) return;
      logger.info({ log: log.name, cursor: this.#name, error }, 'could not store a snapshot for deduplication: retrying');
      this.#arm(retryMs);
    }
  }

  /** A new snapshot is due then without any new entry. */
  get #expiresAtMs(): number | undefined {
    return this.#cursor && this.#state.records?.expiresAtMs;
  }

  get #isOutdated(): boolean {
    return this.#hasChanged || (this.#expiresAtMs ?? Number.POSITIVE_INFINITY) <= this.#host.clock.wallMs();
  }

  async #checkpoint(): Promise<void> {
    if (this.#cursor === undefined) await this.#create();
    const upTo = this.#host.log.lastConfirmed;
    this.#hasChanged = false;
    const snapshot = await this.#state.snapshot();
    this.#assertRunning();
    await this.#cursor?.checkpoint(snapshot, upTo);
    await this.#state.records?.snapshotStored();
  }

  #removeIfUnused(): void {
    if (this.#isStopped || !this.#isReady || !this.#state.isUnused) return;
    const { log } = this.#host;
    this.#disarm();
    this.#isReady = false;
    this.#isBusy = false;
    this.#newCount = 0;
    this.#recovery = undefined;
    this.#cursor = undefined;
    this.#removal = this.#remove().catch(() => this.#adopt(log.cursors.get(this.#name)));
  }

  async #remove(): Promise<void> {
    await this.#state.records?.discard();
    await this.#host.log.deleteCursor(this.#name, { keepsOnFailure: true });
  }

  #armExpiry(): void {
    const expiresAtMs = this.#expiresAtMs;
    if (expiresAtMs !== undefined) this.#arm(Math.min(timerMaxMs, expiresAtMs - this.#host.clock.wallMs()));
  }

  #arm(delayMs: number): void {
    const { clock } = this.#host;
    const dueMs = clock.monoMs() + delayMs;
    if (this.#isStopped || dueMs >= this.#dueMs) return;
    this.#timer?.cancel();
    this.#dueMs = dueMs;
    this.#timer = clock.after(Math.max(1, Math.ceil(delayMs)), () => {
      this.#disarm();
      void this.release();
    });
  }

  #disarm(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#dueMs = Number.POSITIVE_INFINITY;
  }

  #assertRunning(): void {
    if (this.#isStopped) throw managedLedgerErrors.CLOSED(this.#host.log.name);
  }
}
