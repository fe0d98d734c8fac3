import { invariant } from '@daybook/runtime';
import { Queue } from '@daybook/runtime/internal';
import type { Original } from '../../common/contract/idempotency.ts';

interface Run<Owner> {
  readonly owner: Owner;
  /** Duplicates are not appended again. Their receipts wait for those of earlier publishes. */
  readonly areDuplicates: boolean;
  /** Set for a duplicate by its idempotency key, which is a run of its own. */
  readonly original: Original | undefined;
  count: number;
}

/** The publishes in flight, oldest first, as runs of one owner each. The log confirms in order and by count, so nothing is kept per message. */
export class AppendRuns<Owner> {
  readonly #runs = new Queue<Run<Owner>>();
  #total = 0;
  #shiftedCount = 0;
  #waiters: Queue<{ readonly shiftedCount: number; resolve(): void }> | undefined;

  /** Appends in flight, without duplicates. */
  get count(): number {
    return this.#total;
  }

  /** Resolves when the appends that are in flight now have their outcome, whatever is appended meanwhile. */
  async settled(): Promise<void> {
    if (this.#total === 0) return;
    this.#waiters ??= new Queue();
    await new Promise<void>((resolve) => this.#waiters?.push({ shiftedCount: this.#shiftedCount + this.#total, resolve }));
  }

  push(owner: Owner): void {
    this.#total++;
    this.#add(owner, false);
  }

  pushDuplicate(owner: Owner, original?: Original): void {
    if (original === undefined) this.#add(owner, true);
    else this.#runs.push({ owner, areDuplicates: true, original, count: 1 });
  }

  /**
   * Removes the oldest `count` appends, and all duplicates up to the next one. `each` gets them run by run, with the run's offset in
   * these appends, or undefined for duplicates.
   */
  shift(count: number, each: (owner: Owner, count: number, offset: number | undefined, original?: Original) => void): void {
    invariant(count <= this.#total, 'the log answers only what was appended');
    this.#shiftedCount += count;
    while (this.#waiters?.first !== undefined && this.#waiters.first.shiftedCount <= this.#shiftedCount) this.#waiters.shift()?.resolve();
    let offset = 0;
    for (let run = this.#runs.first; run !== undefined; run = this.#runs.first) {
      const taken = run.areDuplicates ? run.count : Math.min(run.count, count - offset);
      if (taken === 0) return;
      run.count -= taken;
      if (run.count === 0) this.#runs.shift();
      if (run.areDuplicates) each(run.owner, taken, undefined, run.original);
      else {
        this.#total -= taken;
        offset += taken;
        each(run.owner, taken, offset - taken);
      }
    }
  }

  #add(owner: Owner, areDuplicates: boolean): void {
    const { last } = this.#runs;
    if (last !== undefined && last.owner === owner && last.areDuplicates === areDuplicates && last.original === undefined) last.count++;
    else this.#runs.push({ owner, areDuplicates, original: undefined, count: 1 });
  }
}
