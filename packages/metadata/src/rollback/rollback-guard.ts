import { type Clock, DaybookError, type Timer } from '@daybook/runtime';
import { blockOfLedgerId, LedgerIds, ledgerIdOfDraw, wasAcceptedBetween, whyIdsAreOlder } from '../ledgers/ledger-ids.ts';
import { clusterErrors, metadataErrors } from '../store/errors.ts';
import type { Expected, MetadataStore, PutOptions, PutResult, SessionState, Versioned, Watch, WriteOptions } from '../store/metadata-store.ts';
import { ledgerIdOfPath, paths } from '../store/paths.ts';
import { SessionListeners } from '../store/session-listeners.ts';
import { callRoll } from './roll-call.ts';
import { declareRollback, readRollback } from './rollback.ts';

/** How stale the remembered id counter may be. */
const pollMs = 2_000;
/** Trimming a ledger list or abandoning an upload deletes objects, which may have become the only copy since the metadata was saved. */
const guardedPrefixes = [paths.ledgerIds, paths.longLedgerIds, paths.managedLedgers, paths.offloadedLogs];

/**
 * The store of a broker or of autorecovery, which must never act on older metadata. It remembers the ledger id counter,
 * and after a reconnect withholds every result until it has checked the counter and the rollback marker, and asked the bookies.
 * Until a bookie has responded, the guard refuses writes to ledger, managed-ledger, cursor and offload records.
 *
 * After a rollback the session is `lost` and the store unavailable, for good: all that the process has cached comes from
 * a history that no longer exists.
 */
export class RollbackGuard implements MetadataStore {
  /** Resolves with `CLUSTER_METADATA_OLDER` once the rollback marker exists. */
  readonly halted: Promise<Error>;
  readonly ledgerOwnerId?: string;
  readonly #store: MetadataStore;
  readonly #clock: Clock;
  readonly #listeners: SessionListeners;
  readonly #onHalted: (error: Error) => void;
  #halt: Error | undefined;
  #nextLedgerId = 0;
  /** Counts the events after which the store may be another one. */
  #doubts = 1;
  #checkedDoubts = 0;
  /** The value of `#doubts` for which a bookie has confirmed the metadata. */
  #confirmedDoubts = 0;
  #rollCall: { readonly doubts: number; readonly done: Promise<void> } | undefined;
  #checking: Promise<void> | undefined;
  #timer: Timer | undefined;

  constructor(store: MetadataStore, clock: Clock) {
    this.#store = store;
    this.#clock = clock;
    if (store.ledgerOwnerId !== undefined) this.ledgerOwnerId = store.ledgerOwnerId;
    const { promise, resolve } = Promise.withResolvers<Error>();
    this.halted = promise;
    this.#onHalted = resolve;
    this.#listeners = new SessionListeners(store.session);
    store.onSession((state) => {
      this.#doubts++;
      if (this.#halt === undefined || state === 'closed') this.#listeners.change(state);
      if (state === 'closed') this.#timer?.cancel();
    });
    // The guard checks only after the reconnect. A check that waits for the ledger store would block the broker's own store too.
    store.onLedgerSession?.((state) => {
      if (state === 'connected') this.#doubts++;
    });
    store.watch(paths.rollback.marker, () => this.#poll());
    this.#poll();
  }

  get session(): SessionState {
    return this.#listeners.state;
  }

  get sessionTimeoutMs(): number {
    return this.#store.sessionTimeoutMs;
  }

  onSession(listener: (state: SessionState) => void): Watch {
    return this.#listeners.add(listener);
  }

  watch(path: string, listener: () => void): Watch {
    return this.#store.watch(path, listener);
  }

  get(path: string): Promise<Versioned | undefined> {
    return this.#guarded(() => this.#store.get(path));
  }

  children(path: string): Promise<string[]> {
    return this.#guarded(() => this.#store.children(path));
  }

  delete(path: string, expected: number | 'any', options?: WriteOptions): Promise<void> {
    return this.#write(path, options, (beforeAttempt) => this.#store.delete(path, expected, { ...options, beforeAttempt }));
  }

  async confirmQuorum(): Promise<void> {
    await this.#guarded(async () => this.#store.confirmQuorum?.());
  }

  async dropHistory(): Promise<void> {
    await this.#guarded(async () => this.#store.dropHistory?.());
  }

  put(path: string, value: Uint8Array, expected: Expected, options?: PutOptions): Promise<PutResult> {
    return this.#write(path, options, async (beforeAttempt) => {
      const floor = this.#nextLedgerId;
      const result = await this.#store.put(path, value, expected, { ...options, beforeAttempt });
      const id = options?.sequential === true ? ledgerIdOfDraw(result.path) : undefined;
      if (id === undefined) return result;
      if (id < floor && blockOfLedgerId(id) === blockOfLedgerId(floor)) await this.#stop(whyIdsAreOlder(id, floor));
      this.#nextLedgerId = Math.max(this.#nextLedgerId, id + 1);
      return result;
    });
  }

  close(): Promise<void> {
    return this.#store.close();
  }

  /** A version from the lost history can match by chance, so no write goes out on a connection that has not been checked. */
  #write<T>(path: string, options: PutOptions | undefined, write: (beforeAttempt: () => Promise<void> | undefined) => Promise<T>): Promise<T> {
    const needsBookie = (): boolean => this.#confirmedDoubts !== this.#doubts && locatesMessages(path);
    const beforeAttempt = (): Promise<void> | undefined => {
      if (this.#halt !== undefined) throw this.#halt;
      if (this.#isInDoubt) return this.#settleDoubts();
      return needsBookie() ? this.#requireBookie() : options?.beforeAttempt?.();
    };
    return this.#guarded(async () => {
      while (needsBookie()) await beforeAttempt();
      return write(beforeAttempt);
    });
  }

  async #requireBookie(): Promise<void> {
    const doubts = this.#doubts;
    await this.#askBookies();
    if (doubts === this.#doubts && doubts !== this.#confirmedDoubts)
      throw (
        this.#halt ??
        metadataErrors.UNAVAILABLE('no bookie has reached it to confirm that it is current. Start the bookies, or restore their connection')
      );
  }

  /** Concurrent callers share a roll call, unless it began on an earlier connection. */
  #askBookies(): Promise<void> {
    const doubts = this.#doubts;
    const ask = async (): Promise<void> => {
      try {
        const isConfirmed = await callRoll(this.#store, this.#clock);
        const rollback = await readRollback(this.#store);
        if (rollback !== undefined) await this.#stop(rollback.why, { isDeclared: true });
        else if (isConfirmed && doubts === this.#doubts) this.#confirmedDoubts = doubts;
      } finally {
        if (this.#rollCall?.doubts === doubts) this.#rollCall = undefined;
      }
    };
    if (this.#rollCall?.doubts !== doubts) this.#rollCall = { doubts, done: ask() };
    return this.#rollCall.done;
  }

  async #guarded<T>(operation: () => Promise<T>): Promise<T> {
    if (this.#isInDoubt && this.session === 'connected') await this.#settleDoubts();
    if (this.#halt !== undefined) throw this.#halt;
    let result: T;
    try {
      result = await operation();
    } catch (error) {
      // A conflict or a missing key is evidence too.
      if (this.#isInDoubt && !metadataErrors.UNAVAILABLE.is(error)) await this.#settleDoubts();
      throw this.#halt ?? error;
    }
    if (this.#isInDoubt) await this.#settleDoubts();
    if (this.#halt !== undefined) throw this.#halt;
    return result;
  }

  get #isInDoubt(): boolean {
    return this.#checkedDoubts !== this.#doubts && this.#halt === undefined;
  }

  async #settleDoubts(): Promise<void> {
    while (this.#isInDoubt) {
      this.#checking ??= this.#check().finally(() => {
        this.#checking = undefined;
      });
      await this.#checking;
    }
  }

  #poll(): void {
    this.#timer?.cancel();
    if (this.session === 'closed') return;
    this.#timer = this.#clock.after(pollMs, () => this.#poll());
    if (this.session !== 'connected') return;
    this.#check().catch((error: unknown) => {
      if (!(error instanceof DaybookError)) throw error;
    });
  }

  async #check(): Promise<void> {
    const doubts = this.#doubts;
    const floor = this.#nextLedgerId;
    const ids = new LedgerIds(this.#store);
    let [rollback, next] = await Promise.all([readRollback(this.#store), ids.nextMin()]);
    if (rollback !== undefined) return this.#stop(rollback.why, { isDeclared: true });
    if (next < floor) {
      // A leader without a quorum may have answered.
      await this.#store.confirmQuorum?.();
      next = await ids.nextMin();
    }
    if (next < floor) return this.#stop(whyIdsAreOlder(next, floor));
    // The process was cut off for a whole reconciliation, and its caches are as wrong as if it had seen the marker.
    if (this.#checkedDoubts > 0 && (await wasAcceptedBetween(this.#store, floor, next)) && doubts !== this.#checkedDoubts)
      return this.#stop('it was reconciled while this process was disconnected', { isDeclared: true });
    // The counter says nothing about what this process missed while it was disconnected, or about changed records.
    if (this.#checkedDoubts > 0 && doubts > this.#checkedDoubts) await this.#askBookies();
    this.#nextLedgerId = Math.max(this.#nextLedgerId, next);
    this.#checkedDoubts = Math.max(this.#checkedDoubts, doubts);
  }

  async #stop(why: string, { isDeclared = false } = {}): Promise<void> {
    if (this.#halt !== undefined) return;
    const halt = clusterErrors.METADATA_OLDER(why);
    this.#halt = metadataErrors.UNAVAILABLE(halt.message, { cause: halt });
    this.#listeners.change('lost');
    while (!isDeclared && this.session !== 'closed') {
      try {
        await declareRollback(this.#store, why);
        break;
      } catch (error) {
        if (!(error instanceof DaybookError)) throw error;
        await this.#clock.sleep(pollMs);
      }
    }
    this.#onHalted(halt);
  }
}

function locatesMessages(path: string): boolean {
  return ledgerIdOfPath(path) !== undefined || guardedPrefixes.some((prefix) => path.startsWith(prefix));
}
