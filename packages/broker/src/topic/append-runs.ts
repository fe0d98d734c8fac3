import { invariant } from '@daybook/runtime';

interface Run<Owner> {
  readonly owner: Owner;
  /** Already stored, so the log does not get them. They only wait for their turn. */
  readonly areDuplicates: boolean;
  count: number;
  next: Run<Owner> | undefined;
}

/** The publishes in flight, oldest first, as runs of one owner each. The log confirms in order and by count, so nothing is kept per message. */
export class AppendRuns<Owner> {
  #first: Run<Owner> | undefined;
  #last: Run<Owner> | undefined;
  #total = 0;

  /** Appends in flight, without duplicates. */
  get count(): number {
    return this.#total;
  }

  push(owner: Owner): void {
    this.#total++;
    this.#add(owner, false);
  }

  pushDuplicate(owner: Owner): void {
    this.#add(owner, true);
  }

  /**
   * Removes the oldest `count` appends, and all duplicates up to the next one. `each` gets them run by run, with the run's offset in
   * these appends, or undefined for duplicates.
   */
  shift(count: number, each: (owner: Owner, count: number, offset: number | undefined) => void): void {
    invariant(count <= this.#total, 'the log answers only what was appended');
    let offset = 0;
    for (let run = this.#first; run !== undefined; run = this.#first) {
      const taken = run.areDuplicates ? run.count : Math.min(run.count, count - offset);
      if (taken === 0) return;
      run.count -= taken;
      if (run.count === 0) this.#removeFirst(run);
      if (run.areDuplicates) each(run.owner, taken, undefined);
      else {
        this.#total -= taken;
        offset += taken;
        each(run.owner, taken, offset - taken);
      }
    }
  }

  #removeFirst(run: Run<Owner>): void {
    this.#first = run.next;
    if (run.next === undefined) this.#last = undefined;
    // A removed run in V8's old generation would otherwise keep all later ones alive until a full collection.
    run.next = undefined;
  }

  #add(owner: Owner, areDuplicates: boolean): void {
    const last = this.#last;
    if (last !== undefined && last.owner === owner && last.areDuplicates === areDuplicates) return void last.count++;
    this.#last = { owner, areDuplicates, count: 1, next: undefined };
    if (last === undefined) this.#first = this.#last;
    else last.next = this.#last;
  }
}
