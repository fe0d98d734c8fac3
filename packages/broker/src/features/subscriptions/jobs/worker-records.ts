import { LazyMap, within } from '@daybook/runtime/internal';
import { DueTimer } from '../base/due-timer.ts';
import type { Worker } from '../base/worker.ts';
import type { SubscriptionParts } from '../reading/subscription-parts.ts';

/** The cursor's record `@ID` says that this worker may hold jobs. Its value is how long the next owner waits for it. Persisted. */
const recordPrefix = '@';
/** The other consumers wait no longer for a worker's record. */
const storeWaitMs = 1000;
const retryMs = 500;

interface Owner {
  changed(): void;
  isConnected(id: string): boolean;
}

/** Stores each worker before its first job, and waits for those that the topic's previous owner has stored. */
export class WorkerRecords {
  /** The workers that wait for their records. */
  storingCount: number = 0;
  readonly #parts: SubscriptionParts;
  readonly #owner: Owner;
  readonly #timer: DueTimer;
  /** The workers that have no record, with its value. */
  readonly #unstored: LazyMap<Worker, number> = new LazyMap();
  /** The previous owner's workers by id, with the end of the wait. */
  readonly #expected: LazyMap<string, number> = new LazyMap();
  #waitsCount: number = 0;
  #isClosed: boolean = false;

  constructor(parts: SubscriptionParts, owner: Owner) {
    this.#parts = parts;
    this.#owner = owner;
    this.#timer = new DueTimer(parts.clock, () => this.#endWaits());
    for (const [name, waitMs] of parts.cursor.records)
      if (name.startsWith(recordPrefix)) this.expect(name.slice(1), parts.clock.monoMs() + Number(waitMs));
  }

  get expectedCount(): number {
    return this.#expected.size;
  }

  get holdsDeliveries(): boolean {
    return this.#waitsCount > 0 || this.#expected.size > 0;
  }

  /** Nothing is delivered until this worker has returned, or until then. */
  expect(id: string, untilMs: number): void {
    this.#expected.set(id, Math.max(untilMs, this.#expected.get(id) ?? 0));
    this.#timer.arm(untilMs);
  }

  expects(id: string): boolean {
    return this.#expected.has(id);
  }

  /** Resolves when the previous owner's workers have said which jobs they run, or their time has passed. */
  async whenKnown(): Promise<void> {
    while (this.#expected.size > 0 && !this.#isClosed) await this.#parts.clock.sleep(20);
  }

  /** `answerMs`: until when an expected worker may take to name its jobs. */
  joined(worker: Worker, returnMs: number, answerMs: number): void {
    if (this.expects(worker.id)) this.expect(worker.id, answerMs);
    else if (this.#parts.cursor.isDurable) this.#unstored.set(worker, returnMs);
  }

  returned(id: string): void {
    this.#expected.delete(id);
    if (this.#expected.size === 0) this.#arm();
  }

  left(worker: Worker): void {
    this.#unstored.delete(worker);
  }

  /** No connection of this worker holds a job. */
  drop(id: string): void {
    if (!this.#expected.has(id)) this.#parts.cursor.setRecord(recordPrefix + id, undefined);
  }

  /** Call it before deliveries. True if they have to wait. */
  store(): boolean {
    if (this.#unstored.size === 0) return false;
    const workers = [...this.#unstored.keys()];
    for (const [{ id }, returnMs] of this.#unstored) this.#parts.cursor.setRecord(recordPrefix + id, `${returnMs}`);
    this.#unstored.clear();
    this.#waitsCount++;
    const resume = (): void => {
      this.#waitsCount--;
      this.#owner.changed();
    };
    within(this.#parts.clock, storeWaitMs, this.#flush(workers)).then(resume, resume);
    return true;
  }

  async #flush(workers: readonly Worker[]): Promise<void> {
    const { cursor, clock, logger, topicName: topic, name: subscription } = this.#parts;
    this.storingCount += workers.length;
    for (const worker of workers) worker.isBeingRecorded = true;
    for (let tries = 0; !this.#isClosed && workers.some(({ state }) => state.kind !== 'away'); tries++) {
      try {
        await cursor.flush();
        break;
      } catch (error) {
        if (tries === 0 && !this.#isClosed) logger.warn({ topic, subscription, error }, 'cannot store a new worker: it gets no jobs meanwhile');
        await clock.sleep(retryMs);
      }
    }
    this.storingCount -= workers.length;
    for (const worker of workers) worker.isBeingRecorded = false;
    this.#owner.changed();
  }

  close(): void {
    this.#isClosed = true;
    this.#timer.arm(undefined);
  }

  #endWaits(): void {
    for (const [id, dueMs] of this.#expected) {
      if (dueMs > this.#parts.clock.monoMs()) continue;
      this.#expected.delete(id);
      if (!this.#owner.isConnected(id)) this.drop(id);
    }
    this.#arm();
    this.#owner.changed();
  }

  #arm(): void {
    this.#timer.arm([...this.#expected.values()].sort((one, other) => one - other)[0]);
  }
}
