import type { EntryId, LedgerId } from '@daybook/proto';
import { invariant } from '@daybook/runtime';
import { BufferViews, Queue } from '@daybook/runtime/internal';
import type { EntryFacts, LedgerStamp } from '../entry-stamp.ts';
import type { DelayedEntry } from '../managed-ledger-api.ts';
import type { Slab } from '../read/entry-cache.ts';
import { TailIndex } from '../read/tail-index.ts';
import type { StorageMeter } from '../storage-meter.ts';

interface Payload {
  slab: Slab;
  offset: number;
  readonly length: number;
  readonly messagesCount: number;
  readonly publishTimeMs: number;
  readonly dueMs: number | undefined;
  readonly addedAtMonoMs: number;
  readonly checkedFrom: number;
}

interface Confirmed {
  readonly bytes: number;
  readonly messagesCount: number;
  /** So many of them were reported as failed. */
  readonly failedBefore: number;
  readonly delayed: readonly DelayedEntry[] | undefined;
}

const views = new BufferViews();
const privateSlabs = new WeakSet<Slab>();

/**
 * A log's payloads from their append until a ledger confirms them, in order:
 *
 *     | pushed, but reported as failed | pushed to the current ledger | waiting for room or for a new ledger |
 *
 * What a ledger has not confirmed when it ends waits again, and goes to the next one. Payloads lie in the cache's {@link Slab}s,
 * and keep them from being reused.
 */
export class PayloadQueue {
  /** The confirmed payloads. */
  readonly tail = new TailIndex();
  #payloads = new Queue<Payload>();
  #pushedCount = 0;
  /** The oldest pushed payloads, whose publishers were told that they failed. The ledger may still confirm them. */
  #failedCount = 0;
  #bytes = 0;
  #delayedBytes = 0;

  /** How many publishers wait for a response. */
  get unansweredCount(): number {
    return this.#payloads.length - this.#failedCount;
  }

  get failedCount(): number {
    return this.#failedCount;
  }

  get pushedCount(): number {
    return this.#pushedCount;
  }

  get waitingCount(): number {
    return this.#payloads.length - this.#pushedCount;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get delayedBytes(): number {
    return this.#delayedBytes;
  }

  add(slab: Slab, offset: number, length: number, facts?: EntryFacts, addedAtMonoMs = 0, checkedFrom = 0): void {
    slab.pendingCount++;
    const messagesCount = facts?.messagesCount ?? 1;
    const dueMs = facts?.dueMs;
    this.#payloads.push({ slab, offset, length, messagesCount, publishTimeMs: facts?.publishTimeMs ?? 0, dueMs, addedAtMonoMs, checkedFrom });
    this.#bytes += length;
    if (dueMs !== undefined) this.#delayedBytes += length;
  }

  /** The oldest waiting payload, stamped as the next entry of a ledger. The view is valid until the payload is confirmed or dropped. */
  nextWaiting(stamp?: LedgerStamp, nowMs = 0): Buffer {
    invariant(this.waitingCount > 0, 'there is an append to push');
    const waiting = this.#at(this.#pushedCount);
    const { slab, offset, length } = waiting;
    const payload = views.of(slab.bytes, offset, offset + length);
    stamp?.add(payload, waiting, nowMs);
    return payload;
  }

  /** For `LedgerWriter.pushChecked` of the oldest waiting payload. 0 if it has no verified checksum. */
  get nextCheckedFrom(): number {
    return this.#at(this.#pushedCount).checkedFrom;
  }

  markPushed(): void {
    this.#pushedCount++;
  }

  /** Records the `count` oldest pushed payloads as written at `nowMs`. */
  measure(count: number, meter: StorageMeter, nowMs: number): void {
    for (let index = 0; index < count; index++) {
      const { length, addedAtMonoMs } = this.#at(index);
      meter.addWrite(nowMs, length, nowMs - addedAtMonoMs);
    }
  }

  /** The `count` oldest pushed payloads are the entries from `first` on. */
  confirm(ledgerId: LedgerId, first: number, count: number): Confirmed {
    invariant(count <= this.#pushedCount, 'only what was pushed is confirmed');
    let bytes = 0;
    let messagesCount = 0;
    let delayed: DelayedEntry[] | undefined;
    for (let index = 0; index < count; index++) {
      const payload = this.#payloads.shift() as Payload;
      bytes += payload.length;
      messagesCount += payload.messagesCount;
      payload.slab.pendingCount--;
      this.tail.add(ledgerId, first + index, payload.slab, payload.offset, payload.length);
      if (payload.dueMs === undefined) continue;
      this.#delayedBytes -= payload.length;
      delayed ??= [];
      delayed.push({ position: { ledgerId, entryId: (first + index) as EntryId }, dueMs: payload.dueMs, bytes: payload.length });
    }
    const failedBefore = Math.min(count, this.#failedCount);
    this.#failedCount -= failedBefore;
    this.#pushedCount -= count;
    this.#bytes -= bytes;
    return { bytes, messagesCount, failedBefore, delayed };
  }

  /** The ledger has ended. What it did not confirm waits again, unless it was reported as failed. Returns the bytes dropped. */
  requeue(): number {
    const failedCount = this.#failedCount;
    this.#failedCount = 0;
    this.#pushedCount = 0;
    return this.#drop(0, failedCount);
  }

  /** Drops all payloads. Returns how many publishers to tell, and the bytes dropped. */
  failAll(): { count: number; bytes: number } {
    const count = this.unansweredCount;
    this.#failedCount = 0;
    this.#pushedCount = 0;
    return { count, bytes: this.#drop(0, this.#payloads.length) };
  }

  /**
   * Fails all payloads once the oldest has waited for `waitMaxMs`, so that none is stored after a gap. Waiting ones are dropped.
   * Pushed ones stay, because their ledger may still confirm them. Returns how many publishers to tell, and the bytes dropped.
   */
  failOlder(nowMs: number, waitMaxMs: number): { count: number; bytes: number } {
    const count = this.unansweredCount;
    if (count === 0 || this.#at(this.#failedCount).addedAtMonoMs > nowMs - waitMaxMs) return { count: 0, bytes: 0 };
    this.#failedCount = this.#pushedCount;
    return { count, bytes: this.#drop(this.#pushedCount, this.waitingCount) };
  }

  /** Copies payloads out of evicted slabs. Otherwise a stalled log would retain the traffic of all other logs, outside any limit. */
  releaseEvictedSlabs(): void {
    const moved: Payload[] = [];
    for (let index = 0; index < this.#payloads.length && this.#at(index).slab.isEvicted; index++) {
      const payload = this.#at(index);
      if (2 * payload.length < payload.slab.bytes.length && !privateSlabs.has(payload.slab)) moved.push(payload);
    }
    if (moved.length === 0) return;
    const bytes = Buffer.allocUnsafeSlow(moved.reduce((sum, { length }) => sum + length, 0));
    const target: Slab = { bytes, usedBytes: 0, pendingCount: moved.length, isEvicted: true, lastUsedMs: 0, owners: [] };
    privateSlabs.add(target);
    for (const payload of moved) {
      const { slab, offset, length } = payload;
      slab.pendingCount--;
      payload.slab = target;
      payload.offset = target.usedBytes;
      target.usedBytes += slab.bytes.copy(bytes, target.usedBytes, offset, offset + length);
    }
  }

  #at(index: number): Payload {
    return this.#payloads.get(index) as Payload;
  }

  /** Returns the bytes dropped. */
  #drop(from: number, count: number): number {
    if (count === 0) return 0;
    const kept = this.#payloads.takeAll();
    let bytes = 0;
    for (const { slab, length, dueMs } of kept.splice(from, count)) {
      bytes += length;
      if (dueMs !== undefined) this.#delayedBytes -= length;
      slab.pendingCount--;
    }
    this.#payloads = new Queue(kept);
    this.#bytes -= bytes;
    return bytes;
  }
}
