import { type AppendBatch, type BookieCode, bookkeeper, type LedgerId } from '@daybook/proto';
import type { Clock } from '@daybook/runtime';
import { Queue } from '@daybook/runtime/internal';
import type { Channel, Reply } from './channel.ts';

interface Append {
  readonly batch: AppendBatch;
  readonly done: (code: BookieCode) => void;
  pendingCount: number;
  code: BookieCode;
}

const outstandingBytesMax = 128 * 1024 * 1024;
/** A bookie rejects adds beyond 10,000 per thread, from all its clients together. */
const inFlightEntriesMax = 2_000;

/**
 * Sends a batch as one add per entry, and completes the batches of each ledger in order. Deferred sync is never
 * requested: after a restart, an Apache bookie would confirm a force without noticing that it lost entries.
 */
export class Appends {
  readonly #clock: Clock;
  readonly #channel: Channel;
  readonly #unsent = new Queue<Append>();
  readonly #byLedger = new Map<LedgerId, Append[]>();
  #inFlightCount = 0;
  #bytes = 0;

  constructor(clock: Clock, channel: Channel) {
    this.#clock = clock;
    this.#channel = channel;
  }

  append(batch: AppendBatch, done: (code: BookieCode) => void): void {
    if (this.#bytes + batch.bytes.length > outstandingBytesMax) {
      this.#clock.endOfTurn(() => done('TOO_MANY_REQUESTS'));
      return;
    }
    const append: Append = { batch, done, pendingCount: batch.count, code: 'OK' };
    const queue = this.#byLedger.getOrInsertComputed(batch.ledgerId, () => []);
    queue.push(append);
    this.#bytes += batch.bytes.length;
    this.#unsent.push(append);
    this.#sendMore();
  }

  #sendMore(): void {
    while (this.#inFlightCount < inFlightEntriesMax && this.#unsent.length > 0) {
      const append = this.#unsent.shift() as Append;
      const { batch } = append;
      const shared = { ledgerId: batch.ledgerId, masterKey: batch.masterKey(), ...(batch.isRecovery && { flag: bookkeeper.addFlag.RECOVERY_ADD }) };
      const replied = (reply: Reply) => this.#replied(append, reply);
      this.#inFlightCount += batch.count;
      for (let index = 0; index < batch.count; index++) {
        const offset = batch.offsetAt(index);
        const addRequest = { entryId: batch.entryIdAt(index), body: batch.bytes.subarray(offset, offset + batch.lengthAt(index)), ...shared };
        this.#channel.send({ operation: 'ADD_ENTRY', body: { addRequest }, isHighPriority: batch.isRecovery }, replied);
      }
    }
  }

  #replied(append: Append, { code, response }: Reply): void {
    this.#inFlightCount--;
    // EBADREQ stands for any unexpected exception in the bookie, which is a reason to replace it.
    if (append.code === 'OK' || code === 'FENCED') append.code = code === 'BAD_REQUEST' ? 'IO_ERROR' : code;
    // Batches behind a broken connection fail with it, instead of each waiting for its own timeout.
    if (response === undefined) for (const unsent of this.#unsent.takeAll()) this.#complete(Object.assign(unsent, { code, pendingCount: 0 }));
    if (--append.pendingCount === 0) this.#complete(append);
    this.#sendMore();
  }

  #complete({ batch: { ledgerId } }: Append): void {
    const queue = this.#byLedger.get(ledgerId) ?? [];
    while (queue[0]?.pendingCount === 0) {
      const { batch, done, code } = queue.shift() as Append;
      if (queue.length === 0) this.#byLedger.delete(ledgerId);
      this.#bytes -= batch.bytes.length;
      done(code);
    }
  }
}
