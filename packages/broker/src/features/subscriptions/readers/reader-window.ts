import { comparePositions, type Position } from '@daybook/proto';
import type { Delivery, MessageIds } from '../../../common/contract/topic.ts';

/** A delivered entry that is not acknowledged yet. */
export interface HeldEntry extends Position {
  /** `done` has the indexes that are acknowledged, or were not delivered. */
  readonly batch?: { readonly size: number; readonly done: Set<number> };
}

/** Limits how many unacknowledged messages a reader has. An acknowledgement only makes room: no message is ever delivered again. */
export class ReaderWindow {
  size: number;
  /** In messages. A batch goes out whole, so this can exceed the size. */
  usedCount = 0;
  /** In the order of the log. */
  readonly held: HeldEntry[] = [];

  constructor(size: number) {
    this.size = size;
  }

  get available(): number {
    return this.size - this.usedCount;
  }

  add({ entry: { position }, message, messagesCount, acknowledgedIndexes }: Delivery): void {
    // Only the last chunk of a message takes room.
    if (messagesCount === 0) return;
    const size = message?.metadata.messagesInBatch;
    this.held.push(size === undefined ? position : { ...position, batch: { size, done: new Set(acknowledgedIndexes) } });
    this.usedCount += messagesCount;
  }

  /** Returns how many of these messages it held. */
  release(ids: readonly MessageIds[]): number {
    const { held, usedCount } = this;
    // Clients acknowledge in order, so the finished entries at the front are removed in one step.
    let first = 0;
    for (const id of ids) {
      let at = first;
      while (at < held.length && comparePositions(held[at] as HeldEntry, id) < 0) at++;
      const entry = held[at];
      if (entry === undefined || comparePositions(entry, id) !== 0 || !this.#releaseFrom(entry, id.batchIndexes)) continue;
      if (at === first) first++;
      else held.splice(at, 1);
    }
    held.splice(0, first);
    return usedCount - this.usedCount;
  }

  /** True once nothing of the entry is held. */
  #releaseFrom({ batch }: HeldEntry, indexes: readonly number[] | undefined): boolean {
    if (batch === undefined || indexes === undefined) {
      this.usedCount -= batch === undefined ? 1 : batch.size - batch.done.size;
      return true;
    }
    const doneCount = batch.done.size;
    for (const index of indexes) if (index < batch.size) batch.done.add(index);
    this.usedCount -= batch.done.size - doneCount;
    return batch.done.size === batch.size;
  }
}
