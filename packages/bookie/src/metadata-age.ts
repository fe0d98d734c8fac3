import { blockOfLedgerId, type LedgerIds, type LedgerRecords } from '@daybook/metadata';
import type { LedgerId } from '@daybook/proto';
import type { Clock, Logger } from '@daybook/runtime';
import { bookieErrors } from './errors.js';
import type { MetadataMark } from './storage/checkpoint-format.js';

/** What a bookie asks to tell whether the metadata is as new as its disks. */
export interface MetadataHistory {
  ids: Pick<LedgerIds, 'next' | 'nextMin' | 'goOnAbove'>;
  ledgers: Pick<LedgerRecords, 'read'>;
  /** See `MetadataStore.position`; 0 where nobody can say. */
  readonly position: number;
}

export interface AgeCheck {
  clock: Clock;
  isOlderAccepted: boolean;
  logger: Logger;
}

/** A metadata server may be behind the others: what looks old is looked at again for so long. */
const serverLagMs = 3_000;
const retryMs = 500;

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
   * At a start, before anything is published. `held` are the ledgers on the disks, ascending. Rejects with `BOOKIE_METADATA_OLDER` unless an operator accepts it;
   * then ids go on above all that were ever given away.
   */
  async check(held: Float64Array, { clock, isOlderAccepted, logger }: AgeCheck): Promise<void> {
    if (this.#history === undefined) return;
    let why = await this.#whyOlder(held);
    for (let waitedMs = 0; why !== undefined && this.#history.position === 0 && waitedMs < serverLagMs; waitedMs += retryMs) {
      await clock.sleep(retryMs);
      why = await this.#whyOlder(held);
    }
    if (why === undefined) return;
    if (!isOlderAccepted) throw bookieErrors.METADATA_OLDER(why);
    await this.#history.ids.goOnAbove(Math.max(this.#seen.nextLedgerId, held.at(-1) ?? 0));
    this.#isAccepted = true;
    logger.warn({ why }, 'accepted older metadata: ledgers missing from it are kept, see `daybook shell unknownledgers`');
  }

  /**
   * How far ids are now. Rejects with `BOOKIE_LISTING_REFUSED` when they were further already. What is read from the metadata afterwards is as new as this call: where
   * several servers answer, an id is taken, as a write of one's own is what makes a server that is behind catch up.
   */
  async nextLedgerId(): Promise<number> {
    if (this.#history === undefined) return this.#seen.nextLedgerId;
    const { ids, position } = this.#history;
    const next = position > 0 ? await ids.nextMin() : (await ids.next()) + 1;
    if (next < this.#seen.nextLedgerId) throw bookieErrors.LISTING_REFUSED(whyIds(next, this.#seen.nextLedgerId));
    return next;
  }

  /** An operator has accepted older metadata since the last {@link note}. */
  isNewBlock(nextLedgerId: number): boolean {
    return blockOfLedgerId(nextLedgerId) > blockOfLedgerId(this.#seen.nextLedgerId);
  }

  note(nextLedgerId: number): void {
    this.#seen = { ...this.#seen, nextLedgerId };
  }

  /** Undefined when it is not; then what it says is noted. */
  async #whyOlder(held: Float64Array): Promise<string | undefined> {
    const { ids, position, ledgers } = this.#history as MetadataHistory;
    const next = await ids.nextMin();
    const seen = this.#seen;
    if (next < seen.nextLedgerId) return whyIds(next, seen.nextLedgerId);
    this.#isAccepted = this.isNewBlock(next);
    if (this.#isAccepted) return undefined;
    if (position < seen.position) return `its last ${seen.position - position} changes are missing`;
    // Made since the last checkpoint. The highest ones: they are the latest.
    const later = held.filter((id) => id >= next && blockOfLedgerId(id) === blockOfLedgerId(next)).slice(-lookedUpMax);
    for (const id of later.reverse()) {
      if ((await ledgers.read(id as LedgerId)) === undefined) return `it lacks ledger ${id}, which is on the disks, and would reuse that id`;
    }
    this.note(next);
    return undefined;
  }
}

function whyIds(next: number, before: number): string {
  return `the next ledger would get id ${next}, although ids up to ${before - 1} are already allocated`;
}
