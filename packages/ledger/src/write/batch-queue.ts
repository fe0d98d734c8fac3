import { invariant } from '@daybook/runtime';
import { Queue } from '@daybook/runtime/internal';

/** What the writer's state machine knows of a batch of consecutive entries; the bytes are the business of who sends it. */
export interface PendingBatch {
  /** Place in the writer's sequence of batches, from 0 without gaps. */
  readonly number: number;
  readonly firstEntryId: number;
  readonly lastEntryId: number;
  /** Memory it holds, all its blobs together. */
  readonly bytes: number;
  /** Payload bytes of the ledger up to and including this batch. */
  readonly lengthUpTo: number;
  /** Monotonic time at which it was built. */
  readonly builtAtMs: number;
}

/** Batches in order, addressed by their number; taken off at the front only. */
export class BatchQueue<B extends PendingBatch> {
  readonly #batches = new Queue<B>();
  #firstNumber = 0;

  /** Number of the oldest batch, or the next one to come when it is empty. */
  get firstNumber(): number {
    return this.#firstNumber;
  }

  /** Number that the next batch must have. */
  get nextNumber(): number {
    return this.#firstNumber + this.count;
  }

  get count(): number {
    return this.#batches.length;
  }

  push(batch: B): void {
    invariant(batch.number === this.nextNumber, 'batches are queued in order');
    this.#batches.push(batch);
  }

  get(number: number): B | undefined {
    return this.#batches.get(number - this.#firstNumber);
  }

  dropFirst(): void {
    this.#batches.shift();
    this.#firstNumber++;
  }

  clear(): void {
    this.#firstNumber += this.#batches.takeAll().length;
  }
}
