import type { LedgerRecords, VersionedLedger } from '@daybook/metadata';
import type { BookieId, LedgerId } from '@daybook/proto';
import { type Clock, errorCode, forEachOf } from '@daybook/runtime';
import { RateLimit } from '@daybook/runtime/internal';
import { bookieErrors } from '../../errors.ts';
import type { MetadataAge } from '../../metadata-age.ts';
import type { LedgerStorage } from '../ledger-storage.ts';

/** What garbage collection asks the cluster's metadata. */
export type LedgerListing = Pick<LedgerRecords, 'list' | 'read'>;

/** Held while a ledger is looked at and deleted, so that no repair copies it here at the same time. */
export interface ReplicationGuard {
  release(): Promise<void>;
}

export interface DeletedLedgersOptions {
  storage: LedgerStorage;
  clock: Clock;
  bookieId: BookieId;
  ledgers: LedgerListing;
  metadataAge: MetadataAge;
  /** The id of the cluster this bookie belongs to. */
  clusterId: string | undefined;
  /** Resolves to the id of the cluster whose metadata this is, now. */
  instanceId(): Promise<string>;
  /** Undefined when somebody repairs the ledger, or it waits for repair. */
  guardReplication?(ledgerId: LedgerId): Promise<ReplicationGuard | undefined>;
  /** Reads of metadata in a second; 0: no limit. */
  metadataOpsPerSecond: number;
  /** Ledgers this process has known for less are left alone: a check of the bookie writes to one without a record for a moment. */
  ledgerAgeMsMin: number;
  /** Ledgers that entries were copied to more recently are left alone: repair tells the metadata only when it is done. */
  recoveryQuietMs: number;
  onDeleted?(ledgerId: number): void;
}

/** Ids below one branch of the metadata tree, listed with one request. */
const idsPerBranch = 10_000;
/** Concurrent reads share their requests. */
const readsAtOnceMax = 64;
/** Listing so many ids costs the metadata store about as much as reading one record. */
const idsPerRead = 30;
const urgentQuietMs = 60_000;

/**
 * Deletes ledgers that metadata does not know (any more). What is kept in doubt: a ledger goes only after a search that was begun after this bookie's own
 * list was made, and ended without an error, and after the store said of this very ledger that there is none. The first error ends the run.
 */
export class DeletedLedgers {
  readonly #options: DeletedLedgersOptions;
  readonly #rate: RateLimit;
  #deletedCount = 0;
  #keptCount = 0;

  constructor(options: DeletedLedgersOptions) {
    this.#options = options;
    this.#rate = new RateLimit({ clock: options.clock, entriesPerSecond: options.metadataOpsPerSecond });
  }

  /** Ledgers deleted so far. */
  get deletedCount(): number {
    return this.#deletedCount;
  }

  /** Ledgers that turned out to be unknown to older metadata. */
  get keptCount(): number {
    return this.#keptCount;
  }

  /** Deletes ledgers without a record. When older metadata was accepted, those without one are not deleted but unknown to it: they are kept. */
  async collectUnlisted(stop: AbortSignal): Promise<void> {
    const { storage, ledgers, metadataAge } = this.#options;
    const local = storage.states.ledgerIds();
    // A listing of older metadata would also release kept ledgers.
    await metadataAge.confirm();
    const candidates = await this.#unlisted(local, stop);
    if (stop.aborted) return;
    const nextLedgerId = await metadataAge.confirm();
    if (await metadataAge.wasAccepted(nextLedgerId)) {
      for (const ledgerId of candidates) storage.states.keep(ledgerId);
      this.#keptCount += candidates.length;
    }
    metadataAge.note(nextLedgerId);
    for (const ledgerId of candidates) {
      if (stop.aborted) return;
      if (!this.#isOld(ledgerId) || storage.states.isKept(ledgerId)) continue;
      await this.#rate.pass({ entries: 1 }, stop);
      if ((await ledgers.read(ledgerId as LedgerId)) !== undefined) continue;
      await this.#delete(ledgerId, () => this.#isOld(ledgerId));
      if (!storage.states.has(ledgerId)) metadataAge.noteCollected(ledgerId);
    }
  }

  /**
   * Deletes ledgers that are closed and belong to other bookies alone. `isFormer`: the bookie had left the cluster, so nobody was copying anything here before this
   * process began. `isUrgent`: their space is needed, so the grace period after a copy is short. Daybook's repairs hold the guard's lock anyway.
   */
  async collectForeign(stop: AbortSignal, { isFormer = false, isUrgent = false } = {}): Promise<void> {
    const quietMs = isUrgent ? Math.min(urgentQuietMs, this.#options.recoveryQuietMs) : this.#options.recoveryQuietMs;
    const { storage, guardReplication } = this.#options;
    await this.#checkCluster();
    const foreign: number[] = [];
    await forEachOf(storage.states.ledgerIds(), readsAtOnceMax, async (ledgerId) => {
      if (!stop.aborted && this.#isQuiet(ledgerId, quietMs, isFormer) && (await this.#isForeign(ledgerId, stop))) foreign.push(ledgerId);
    });
    for (const ledgerId of foreign) {
      if (stop.aborted) return;
      const guard = guardReplication === undefined ? noGuard : await guardReplication(ledgerId as LedgerId);
      if (guard === undefined) continue;
      try {
        // What was read before the guard was held may be old.
        if (!(await this.#isForeign(ledgerId, stop))) continue;
        await this.#options.metadataAge.confirm();
        await this.#delete(ledgerId, () => this.#isQuiet(ledgerId, quietMs, isFormer));
      } finally {
        await guard.release();
      }
    }
  }

  /**
   * Those of `local` (ascending, and made before the listing begins) that the metadata does not have. The listing grows with the
   * cluster, so it ends when it has cost as much as reading their records, and the remaining ones are read.
   */
  async #unlisted(local: Float64Array, stop: AbortSignal): Promise<number[]> {
    await this.#checkCluster();
    const missing: number[] = [];
    let next = 0;
    let previous = -1;
    let idsLeft = idsPerBranch + idsPerRead * local.length;
    for await (const ledgerId of this.#options.ledgers.list()) {
      if (stop.aborted) return [];
      if (--idsLeft < 0) break;
      if (ledgerId <= previous) throw bookieErrors.LISTING_REFUSED(`ledger ${ledgerId} comes after ledger ${previous}`);
      if (Math.floor(ledgerId / idsPerBranch) !== Math.floor(previous / idsPerBranch)) await this.#rate.pass({ entries: 1 }, stop);
      previous = ledgerId;
      while (next < local.length && (local[next] as number) < ledgerId) missing.push(local[next++] as number);
      if (local[next] !== ledgerId) continue;
      next++;
      // The metadata that knows it was found and put back.
      this.#options.storage.states.release(ledgerId);
    }
    await forEachOf(local.subarray(next), readsAtOnceMax, async (ledgerId) => {
      if (idsLeft < 0 && (await this.#exists(ledgerId, stop))) this.#options.storage.states.release(ledgerId);
      else missing.push(ledgerId);
    });
    // The store may have been replaced by another one meanwhile.
    await this.#checkCluster();
    return missing;
  }

  /** A record that nobody can read exists too. */
  async #exists(ledgerId: number, stop: AbortSignal): Promise<boolean> {
    await this.#rate.pass({ entries: 1 }, stop);
    try {
      return !stop.aborted && (await this.#options.ledgers.read(ledgerId as LedgerId)) !== undefined;
    } catch (error) {
      if (errorCode(error) === 'METADATA_CORRUPT') return true;
      throw error;
    }
  }

  async #checkCluster(): Promise<void> {
    const { clusterId } = this.#options;
    const instanceId = await this.#options.instanceId();
    if (instanceId !== clusterId)
      throw bookieErrors.LISTING_REFUSED(`the metadata belongs to cluster ${instanceId}, but this bookie belongs to ${clusterId}`);
  }

  #isOld(ledgerId: number): boolean {
    const { states } = this.#options.storage;
    return states.has(ledgerId) && states.quietMs(ledgerId).sinceCreated >= this.#options.ledgerAgeMsMin;
  }

  #isQuiet(ledgerId: number, quietMs: number, isFormer: boolean): boolean {
    const { storage } = this.#options;
    if (!storage.states.has(ledgerId)) return false;
    const { sinceCreated, sinceRecovered } = storage.states.quietMs(ledgerId);
    return sinceRecovered >= quietMs && (isFormer || sinceCreated >= quietMs);
  }

  async #isForeign(ledgerId: number, stop: AbortSignal): Promise<boolean> {
    await this.#rate.pass({ entries: 1 }, stop);
    if (stop.aborted) return false;
    let found: VersionedLedger | undefined;
    try {
      found = await this.#options.ledgers.read(ledgerId as LedgerId);
    } catch (error) {
      // A record that nobody can read says nothing about this ledger, and nothing against the others.
      if (errorCode(error) === 'METADATA_CORRUPT') return false;
      throw error;
    }
    if (found === undefined || found.metadata.state !== 'CLOSED') return false;
    return !found.metadata.segments.some(({ ensemble }) => ensemble.includes(this.#options.bookieId));
  }

  async #delete(ledgerId: number, isStillGone: () => boolean): Promise<void> {
    if (!(await this.#options.storage.deleteLedger(ledgerId, isStillGone))) return;
    this.#deletedCount++;
    this.#options.onDeleted?.(ledgerId);
  }
}

const noGuard: ReplicationGuard = { release: async () => undefined };
