import type { CursorState } from '@daybook/broker/backup';
import { comparePositions, type EntryId, type Position } from '@daybook/proto';

interface Run {
  readonly first: Position;
  readonly beforeCount: number;
  count: number;
}

/** Translates the source's positions into entry numbers, which stay valid when a restore assigns new positions. */
export class EntryNumbering {
  readonly #runs: Run[] = [];

  /** In ascending order. */
  add(position: Position): void {
    const run = this.#runs.at(-1);
    if (run?.first.ledgerId === position.ledgerId && run.first.entryId + run.count === position.entryId) run.count++;
    else this.#runs.push({ first: position, beforeCount: run === undefined ? 0 : run.beforeCount + run.count, count: 1 });
  }

  translate(cursor: CursorState): CursorState<number> {
    const has = (at: Position): boolean => this.#countUpTo(at) > this.#countUpTo({ ...at, entryId: (at.entryId - 1) as EntryId });
    return {
      ...cursor,
      markDelete: this.#countUpTo(cursor.markDelete),
      acknowledged: cursor.acknowledged.map(([after, upTo]) => [this.#countUpTo(after), this.#countUpTo(upTo)]),
      batches: cursor.batches.filter(([entry]) => has(entry)).map(([entry, pending]) => [this.#countUpTo(entry), pending]),
    };
  }

  #countUpTo(position: Position): number {
    let [low, high] = [0, this.#runs.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (comparePositions((this.#runs[middle] as Run).first, position) <= 0) low = middle + 1;
      else high = middle;
    }
    const run = this.#runs[low - 1];
    if (run === undefined) return 0;
    return run.beforeCount + (run.first.ledgerId === position.ledgerId ? Math.min(run.count, position.entryId - run.first.entryId + 1) : run.count);
  }
}
