import type { EntryId } from '@daybook/proto';
import { Queue } from '@daybook/runtime/internal';

interface Waiter {
  readonly entryId: EntryId;
  readonly resolve: (entryId: EntryId) => void;
  readonly reject: (error: Error) => void;
}

/** Promises of single appends, answered from the front as lastConfirmed moves on. */
export class AppendWaiters {
  readonly #waiters = new Queue<Waiter>();

  add(entryId: EntryId): Promise<EntryId> {
    return new Promise((resolve, reject) => {
      this.#waiters.push({ entryId, resolve, reject });
    });
  }

  confirmed(upTo: EntryId): void {
    for (let waiter = this.#waiters.first; waiter !== undefined && waiter.entryId <= upTo; waiter = this.#waiters.first) {
      this.#waiters.shift();
      waiter.resolve(waiter.entryId);
    }
  }

  failed(error: Error): void {
    for (const waiter of this.#waiters.takeAll()) waiter.reject(error);
  }
}
