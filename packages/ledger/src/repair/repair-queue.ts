import { type LedgerRecords, metadataErrors } from '@daybook/metadata';
import type { LedgerId, LedgerMetadata } from '@daybook/proto';
import { lastSegment } from '../base/distribution.ts';
import type { RepairWork, UnderReplication } from './under-replication.ts';

/** A small ledger weighs 1. Its repair is mostly metadata calls, which share requests when they are concurrent. */
export const largeWeight = 16;
const smallBytesMax = 256 * 1024;
/** An open ledger has no length yet, and only the entries before its last segment are copied at first. */
const smallOpenEntriesMax = 4;
const readAheadMax = 64;

export interface WeighedWork extends RepairWork {
  readonly weight: number;
}

interface Candidate {
  readonly ledgerId: LedgerId;
  readonly weight: number;
}

/**
 * Hands marked ledgers to one worker, in random order. It lists the marks once for each pass, not for each ledger.
 * What it reads ahead only saves attempts: the mark that counts is read under the lock. One call at a time.
 */
export class RepairQueue {
  readonly #marks: UnderReplication;
  readonly #records: Pick<LedgerRecords, 'read'>;
  #pass: AsyncGenerator<LedgerId> | undefined;
  #candidates: Candidate[] = [];

  constructor(marks: UnderReplication, records: Pick<LedgerRecords, 'read'>) {
    this.#marks = marks;
    this.#records = records;
  }

  /** Locks ledgers until their weights reach `room`, which is positive. The result is empty only if a whole new pass has found no free one. */
  async take(room: number, isSkipped: (id: LedgerId) => boolean = () => false): Promise<WeighedWork[]> {
    for (let isNewPass = false; ;) {
      if (this.#candidates.length > 0) {
        const works = await this.#lock(this.#next(room));
        if (works.length > 0) return works;
      } else if (this.#pass !== undefined) await this.#readAhead(this.#pass, isSkipped);
      else if (isNewPass) return [];
      else {
        this.#pass = this.#marks.shuffled();
        isNewPass = true;
      }
    }
  }

  #next(room: number): Candidate[] {
    let count = 0;
    for (let left = room; left > 0 && count < this.#candidates.length; count++) left -= (this.#candidates[count] as Candidate).weight;
    return this.#candidates.splice(0, count);
  }

  async #readAhead(pass: AsyncGenerator<LedgerId>, isSkipped: (id: LedgerId) => boolean): Promise<void> {
    const locked = await this.#marks.locks.lockedLedgers();
    const ids: LedgerId[] = [];
    while (this.#pass !== undefined && ids.length < readAheadMax) {
      const next = await pass.next();
      if (next.done) this.#pass = undefined;
      else if (!isSkipped(next.value) && !locked.has(BigInt(next.value))) ids.push(next.value);
    }
    this.#candidates = (await Promise.all(ids.map((id) => this.#weigh(id)))).flat();
  }

  /** Empty if another worker has finished the ledger since the listing. */
  async #weigh(ledgerId: LedgerId): Promise<Candidate[]> {
    const weighing = this.#records.read(ledgerId).then(
      (stored) => (stored === undefined || isSmall(stored.metadata) ? 1 : largeWeight),
      // The repair reports it.
      (error: unknown) => (metadataErrors.CORRUPT.is(error) ? largeWeight : Promise.reject(error)),
    );
    const [isListed, weight] = await Promise.all([this.#marks.isListed(ledgerId), weighing]);
    return isListed ? [{ ledgerId, weight }] : [];
  }

  async #lock(candidates: readonly Candidate[]): Promise<WeighedWork[]> {
    const results = await Promise.allSettled(
      candidates.map(({ ledgerId, weight }) => this.#marks.take(ledgerId).then((work) => (work === undefined ? [] : [{ ...work, weight }]))),
    );
    const works = results.flatMap((result) => (result.status === 'fulfilled' ? result.value : []));
    const failure = results.find((result) => result.status === 'rejected');
    if (failure === undefined) return works;
    await Promise.all(works.map(({ lock }) => lock.release()));
    throw failure.reason;
  }
}

function isSmall(metadata: LedgerMetadata): boolean {
  return metadata.state === 'CLOSED' ? metadata.length <= smallBytesMax : lastSegment(metadata).firstEntryId <= smallOpenEntriesMax;
}
