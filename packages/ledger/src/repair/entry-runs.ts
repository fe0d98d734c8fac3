import type { EntryId } from '@daybook/proto';
import { invariant } from '@daybook/runtime';
import { mergeRuns, partitionPoint, subtractRuns } from '@daybook/runtime/internal';
import { storesEntry } from '../base/distribution.ts';
import type { QuorumSizes } from '../base/quorum.ts';

/** Entries first..last, both included. */
export interface EntryRun {
  readonly first: number;
  readonly last: number;
}

/** `whole` without `held` (ascending, apart): ascending runs. */
export function runsWithout(whole: EntryRun, held: readonly EntryRun[]): EntryRun[] {
  return subtractRuns([whole], held);
}

/** How many of the entries first..last the member at `index` stores. */
export function ownCount(sizes: QuorumSizes, index: number, { first, last }: EntryRun): number {
  return last < first ? 0 : ownBelow(sizes, index, last + 1) - ownBelow(sizes, index, first);
}

/** How many of the entries 0..end-1 the member at `index` stores. */
function ownBelow({ ensembleSize, writeQuorumSize }: QuorumSizes, index: number, end: number): number {
  const cycles = Math.floor(end / ensembleSize);
  let count = cycles * writeQuorumSize;
  for (let entry = cycles * ensembleSize; entry < end; entry++) if (storesEntry({ ensembleSize, writeQuorumSize }, index, entry)) count++;
  return count;
}

export function ownCountOf(sizes: QuorumSizes, index: number, runs: readonly EntryRun[]): number {
  return runs.reduce((sum, run) => sum + ownCount(sizes, index, run), 0);
}

/** The entries of ascending runs that the member at `index` stores, a few at a time: a long ledger is never spelt out as a whole. */
export class OwnEntries {
  readonly #sizes: QuorumSizes;
  readonly #index: number;
  readonly #runs: readonly EntryRun[];
  #place = 0;
  #next: number;

  constructor(sizes: QuorumSizes, index: number, runs: readonly EntryRun[]) {
    this.#sizes = sizes;
    this.#index = index;
    this.#runs = runs;
    this.#next = runs[0]?.first ?? 0;
  }

  /** The next entries, at most `count`; none at the end. */
  take(count: number): EntryId[] {
    invariant(count > 0, 'at least one entry is taken');
    const ids: EntryId[] = [];
    for (let run = this.#runs[this.#place]; run !== undefined && ids.length < count; run = this.#runs[this.#place]) {
      while (this.#next <= run.last && ids.length < count) {
        if (storesEntry(this.#sizes, this.#index, this.#next)) ids.push(this.#next as EntryId);
        this.#next++;
      }
      if (this.#next <= run.last) break;
      this.#place++;
      this.#next = this.#runs[this.#place]?.first ?? 0;
    }
    return ids;
  }
}

/** Whether one of ascending runs has this entry. */
export function runsHave(runs: readonly EntryRun[], entry: number): boolean {
  const run = runs[partitionPoint(0, runs.length, (index) => (runs[index] as EntryRun).last < entry)];
  return run !== undefined && run.first <= entry;
}

/** Single entries as ascending runs, joined with others. */
export function runsWith(runs: readonly EntryRun[], entries: readonly number[]): EntryRun[] {
  return mergeRuns([...runs, ...entries.map((entry) => ({ first: entry, last: entry }))]);
}
