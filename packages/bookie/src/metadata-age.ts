import { blockOfLedgerId, type LedgerIds, type LedgerRecords, type MetadataStore } from '@daybook/metadata';
import { leaveBlockOf, wasAcceptedBetween, whyIdsAreOlder } from '@daybook/metadata/internal';
import type { LedgerId } from '@daybook/proto';
import type { Logger } from '@daybook/runtime';
import { bookieErrors } from './errors.ts';
import type { RollbackWatch } from './rollback/rollback-watch.ts';
import type { MetadataMark } from './storage/checkpoint/checkpoint-format.ts';

/** What a bookie asks to tell whether the metadata is as new as its disks. */
export interface MetadataHistory {
  ids: Pick<LedgerIds, 'next' | 'nextMin' | 'goOnAbove'>;
  ledgers: Pick<LedgerRecords, 'read'>;
  /** See `MetadataStore.position`; 0 where nobody can say. */
  readonly position: number;
  /** Without it, a rollback is noticed only by the ids, and other processes are not told. */
  readonly store?: MetadataStore;
}

export interface AgeCheck {
  watch: RollbackWatch | undefined;
  isOlderAccepted: boolean;
  /** Starts in spite of a rollback, without accepting it. */
  isInspecting: boolean;
  logger: Logger;
}

/** Of the ledgers whose ids the metadata did not give away yet, so many are looked up: there are some only when their creators choose ids themselves. */
const lookedUpMax = 100;

/**
 * Notices that the metadata is older than the disks of this bookie, because a backup of it was put back or its log lost its end: it would give ids of ledgers
 * away a second time, and garbage collection would take the ledgers that it does not know for deleted ones.
 *
 * The ids of ledgers are the clock: they only rise, and each checkpoint of the bookie says how far they were. When an operator accepts an older state, ids go on in
 * a new block. By that every bookie learns of it, and keeps what this metadata does not know: see {@link DeletedLedgers}.
 */
export class MetadataAge {
  readonly #history: MetadataHistory | undefined;
  #seen: MetadataMark = { nextLedgerId: 0, position: 0 };
  #isAccepted = false;
  #watch: RollbackWatch | undefined;

  constructor(history: MetadataHistory | undefined) {
    this.#history = history;
  }

  /** For the next checkpoint. */
  get mark(): MetadataMark {
    return { nextLedgerId: this.#seen.nextLedgerId, position: this.#history?.position ?? this.#seen.position };
  }

  /** At this start: older metadata was accepted, here or at another bookie, and garbage collection has yet to set apart what it does not know. */
  get isAccepted(): boolean {
    return this.#isAccepted;
  }

  /** From the last checkpoint. */
  restore(mark: MetadataMark): void {
    this.#seen = mark;
  }

  /**
   * At startup, before new progress is published. `held` are the ledgers on the disks, ascending. Rejects with `BOOKIE_METADATA_OLDER` unless an operator accepts it;
   * then ids go on above all that were ever given away.
   */
  async check(held: Float64Array, { watch, isOlderAccepted, isInspecting, logger }: AgeCheck): Promise<void> {
    if (this.#history === undefined) return;
    this.#watch = watch;
    const { store, ids } = this.#history;
    await store?.confirmQuorum?.();
    const ownWhy = await this.#whyOlder(held);
    const rollback = await watch?.open(ownWhy);
    const why = ownWhy ?? rollback?.why;
    if (why === undefined || isInspecting) return;
    if (!isOlderAccepted && rollback?.isAccepted !== true) throw bookieErrors.METADATA_OLDER(why);
    const ledgerIdMax = Math.max(this.#seen.nextLedgerId, held.at(-1) ?? 0);
    await watch?.accept(ledgerIdMax);
    if (ownWhy !== undefined && (await this.#whyOlder(held)) !== undefined)
      await (store === undefined ? ids.goOnAbove(ledgerIdMax) : leaveBlockOf(store, ledgerIdMax));
    this.#isAccepted = true;
    logger.warn({ why }, 'accepted older metadata: nothing is deleted until `daybook shell reconcile` or a broker has reconciled it');
  }

  /** Proves that everything read before this call came from current metadata, and returns its next ledger id. Rejects with `BOOKIE_LISTING_REFUSED`. */
  async confirm(): Promise<number> {
    if (this.#history === undefined) return this.#seen.nextLedgerId;
    await this.#watch?.confirm();
    const next = await this.#history.ids.nextMin();
    if (next < this.#seen.nextLedgerId) throw bookieErrors.LISTING_REFUSED(whyIdsAreOlder(next, this.#seen.nextLedgerId));
    return next;
  }

  /** An operator has accepted older metadata since the last {@link note}. */
  async wasAccepted(nextLedgerId: number): Promise<boolean> {
    const store = this.#history?.store;
    if (store !== undefined) return wasAcceptedBetween(store, this.#seen.nextLedgerId, nextLedgerId);
    return blockOfLedgerId(nextLedgerId) > blockOfLedgerId(this.#seen.nextLedgerId);
  }

  /** The first entry or fence of a ledger has arrived. */
  noteHeld(ledgerId: number): void {
    this.#watch?.noteHeld(ledgerId);
  }

  /** Garbage collection has deleted a ledger that had no record. */
  noteCollected(ledgerId: number): void {
    this.#watch?.noteCollected(ledgerId);
  }

  note(nextLedgerId: number): void {
    this.#seen = { ...this.#seen, nextLedgerId };
  }

  /** Undefined when it is not; then what it says is noted. */
  async #whyOlder(held: Float64Array): Promise<string | undefined> {
    const { ids, position, ledgers } = this.#history as MetadataHistory;
    const next = await ids.nextMin();
    const seen = this.#seen;
    if (next < seen.nextLedgerId) return whyIdsAreOlder(next, seen.nextLedgerId);
    this.#isAccepted = await this.wasAccepted(next);
    if (this.#isAccepted) return undefined;
    if (position < seen.position) return 'its last changes are missing';
    // Made since the last checkpoint. The highest ones: they are the latest.
    const later = held.filter((id) => id >= next && blockOfLedgerId(id) === blockOfLedgerId(next)).slice(-lookedUpMax);
    for (const id of later.reverse()) {
      if ((await ledgers.read(id as LedgerId)) === undefined) return `it lacks ledger ${id}, which is on the disks, and would reuse that id`;
    }
    this.note(next);
    return undefined;
  }
}
