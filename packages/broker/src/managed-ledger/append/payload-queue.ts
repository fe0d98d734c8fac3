import type { EntryId, LedgerId } from '@daybook/proto';
import { invariant } from '@daybook/runtime';
import { BufferViews } from '@daybook/runtime/internal';
import type { EntryFacts, LedgerStamp } from '../entry-stamp.js';
import type { StoredEntry } from '../managed-ledger-api.js';
import { keepRange, type Slab } from '../read/entry-cache.js';
import type { StorageCounts } from '../storage-meter.js';

/** Consecutive entries of one ledger. */
interface Run {
  readonly ledgerId: LedgerId;
  firstEntryId: number;
  count: number;
}

const compactAt = 128;
const usedShareMin = 0.25;
const columns = { offset: 0, length: 1, messagesCount: 2, publishTimeMs: 3, addedAtMonoMs: 4, checkedFrom: 5 } as const;
const columnsCount = 6;
const views = new BufferViews();

/** In place of one that nobody needs any more, until the list of them is made shorter: a thousand large messages would stay in memory. */
const noSlab: Slab = { bytes: Buffer.alloc(0), usedBytes: 0, pendingCount: 0, isEvicted: true, lastUsedMs: 0, owners: [] };

/**
 * A log's newest payloads, in order, from the append until nobody needs them in memory any more. No object per append: what happens to them moves a border.
 *
 *     | stored: here for readers at the tail | pushed, failed | pushed to the current ledger | waiting for room or for a new ledger |
 *
 * When a ledger ends, what it did not confirm waits again and goes to the next one, in the same order. Payloads lie in the {@link Slab}s of all logs, which are
 * dropped oldest first: what is stored goes with them, what is not answered keeps its slab.
 */
export class PayloadQueue {
  #slabs: Slab[] = [];
  /** One row per payload. A single array costs fewer cache misses than one per column when many logs take turns. */
  #rows: number[] = [];
  /** Index of the oldest one. */
  #head = 0;
  /** Index after the newest one. The arrays may be longer. */
  #end = 0;
  #storedCount = 0;
  /** Their positions. */
  #runs: Run[] = [];
  #pushedCount = 0;
  /** The oldest pushed ones whose publishers have been told that they failed; the ledger may confirm them all the same. */
  #failedCount = 0;
  /** Of all that is not stored. */
  #bytes = 0;
  /** The newest slab that knows of this queue. */
  #lastSlab: Slab | undefined;

  get storedCount(): number {
    return this.#storedCount;
  }

  /** How many publishers wait for an answer. */
  get unansweredCount(): number {
    return this.#pushedCount + this.waitingCount - this.#failedCount;
  }

  get pushedCount(): number {
    return this.#pushedCount;
  }

  get waitingCount(): number {
    return this.#end - this.#head - this.#storedCount - this.#pushedCount;
  }

  get bytes(): number {
    return this.#bytes;
  }

  add(slab: Slab, offset: number, length: number, facts?: EntryFacts, nowMs = 0, checkedFrom = 0): void {
    slab.pendingCount++;
    const rows = this.#rows;
    const row = this.#end * columnsCount;
    this.#slabs[this.#end++] = slab;
    rows[row + columns.offset] = offset;
    rows[row + columns.length] = length;
    rows[row + columns.messagesCount] = facts?.messagesCount ?? 1;
    rows[row + columns.publishTimeMs] = facts?.publishTimeMs ?? 0;
    rows[row + columns.addedAtMonoMs] = nowMs;
    rows[row + columns.checkedFrom] = checkedFrom;
    this.#bytes += length;
  }

  /** The oldest waiting payload, stamped as the next entry of a ledger. The view is valid until the payload is confirmed or dropped. */
  nextWaiting(stamp?: LedgerStamp, nowMs = 0): Buffer {
    invariant(this.waitingCount > 0, 'there is an append to push');
    const index = this.#firstPushed + this.#pushedCount;
    const offset = this.#cell(index, columns.offset);
    const payload = views.of((this.#slabs[index] as Slab).bytes, offset, offset + this.#cell(index, columns.length));
    stamp?.add(payload, this.#cell(index, columns.messagesCount), this.#cell(index, columns.publishTimeMs), nowMs);
    return payload;
  }

  /** For `LedgerWriter.pushChecked` of the oldest waiting payload. 0 if it has no verified checksum. */
  get nextCheckedFrom(): number {
    return this.#cell(this.#firstPushed + this.#pushedCount, columns.checkedFrom);
  }

  markPushed(): void {
    this.#pushedCount++;
  }

  /** Records the `count` oldest pushed payloads as written at `nowMs`. */
  measure(count: number, counts: StorageCounts, nowMs: number): void {
    const from = this.#firstPushed;
    for (let index = from; index < from + count; index++)
      counts.addWrite(this.#cell(index, columns.length), nowMs - this.#cell(index, columns.addedAtMonoMs));
  }

  /** The `count` oldest pushed ones are entries from `first` on. Returns their bytes and messages, and how many of them nobody waits for any more. */
  confirm(ledgerId: LedgerId, first: number, count: number): { bytes: number; messagesCount: number; failedBefore: number } {
    invariant(count <= this.#pushedCount, 'only what was pushed is confirmed');
    const from = this.#firstPushed;
    let bytes = 0;
    let messagesCount = 0;
    for (let index = from; index < from + count; index++) {
      bytes += this.#cell(index, columns.length);
      messagesCount += this.#cell(index, columns.messagesCount);
      const slab = this.#slabs[index] as Slab;
      slab.pendingCount--;
      if (slab !== this.#lastSlab) {
        this.#lastSlab = slab;
        if (!slab.isEvicted) slab.owners.push(this);
      }
    }
    const run = this.#runs.at(-1);
    if (run !== undefined && run.ledgerId === ledgerId && run.firstEntryId + run.count === first) run.count += count;
    else this.#runs.push({ ledgerId, firstEntryId: first, count });
    const failedBefore = Math.min(count, this.#failedCount);
    this.#failedCount -= failedBefore;
    this.#pushedCount -= count;
    this.#storedCount += count;
    this.#bytes -= bytes;
    if ((this.#slabs[this.#head] as Slab).isEvicted) this.prune();
    return { bytes, messagesCount, failedBefore };
  }

  /** The ledger ended: what it did not confirm waits again, except what was answered as failed. Returns the bytes dropped. */
  requeue(): number {
    const failed = this.#failedCount;
    this.#failedCount = 0;
    this.#pushedCount = 0;
    return this.#forget(this.#firstPushed, failed);
  }

  /** Answers all as failed and forgets them. Returns how many were unanswered and the bytes dropped. */
  failAll(): { count: number; bytes: number } {
    const count = this.unansweredCount;
    this.#failedCount = 0;
    this.#pushedCount = 0;
    return { count, bytes: this.#forget(this.#firstPushed, this.waitingCount) };
  }

  /**
   * Called regularly with the time: everything added `waitMaxMs` ago or earlier counts as failed. What waits is forgotten; what was pushed stays, as its ledger
   * may still confirm it. Returns how many publishers to tell and the bytes dropped.
   */
  failOlder(nowMs: number, waitMaxMs: number): { count: number; bytes: number } {
    const unstoredCount = this.#pushedCount + this.waitingCount;
    let old = this.#failedCount;
    while (old < unstoredCount && this.#cell(this.#firstPushed + old, columns.addedAtMonoMs) <= nowMs - waitMaxMs) old++;
    if (old === this.#failedCount) return { count: 0, bytes: 0 };
    const before = this.#failedCount;
    this.#failedCount = Math.min(old, this.#pushedCount);
    return { count: old - before, bytes: this.#forget(this.#firstPushed + this.#pushedCount, old - this.#failedCount) };
  }

  /** Stored entries from `first` on, as far as the run and the limits go; undefined when `first` is not here. */
  read(ledgerId: LedgerId, first: EntryId, limits: { entriesMax: number; bytesMax: number }): StoredEntry[] | undefined {
    let index = this.#head;
    for (const run of this.#runs) {
      const skipped = first - run.firstEntryId;
      if (run.ledgerId === ledgerId && skipped >= 0 && skipped < run.count) {
        return this.#take(index + skipped, { ledgerId, entryId: first, count: Math.min(run.count - skipped, limits.entriesMax) }, limits.bytesMax);
      }
      index += run.count;
    }
    return undefined;
  }

  /** The oldest stored entry of a ledger that is here: reading before it has to stop there. */
  firstOf(ledgerId: LedgerId): number | undefined {
    return this.#runs.find((run) => run.ledgerId === ledgerId)?.firstEntryId;
  }

  /** Forgets stored entries whose slabs were dropped; they are the oldest. */
  prune(): void {
    let count = 0;
    while (count < this.#storedCount && (this.#slabs[this.#head + count] as Slab).isEvicted) count++;
    this.#dropStored(count);
  }

  /** Forgets stored entries of ledgers before `ledgerId`. */
  dropBefore(ledgerId: LedgerId): void {
    let count = 0;
    for (const run of this.#runs) {
      if (run.ledgerId >= ledgerId) break;
      count += run.count;
    }
    this.#dropStored(count);
  }

  #cell(index: number, column: number): number {
    return this.#rows[index * columnsCount + column] as number;
  }

  get #firstPushed(): number {
    return this.#head + this.#storedCount;
  }

  #take(index: number, from: { ledgerId: LedgerId; entryId: number; count: number }, bytesMax: number): StoredEntry[] {
    let end = index + 1;
    for (let bytes = this.#cell(index, columns.length); end < index + from.count; end++) {
      bytes += this.#cell(end, columns.length);
      if (bytes > bytesMax) break;
    }
    const out: StoredEntry[] = [];
    for (let at = index; at < end; ) {
      // Adjacent payloads share one copy.
      const slab = this.#slabs[at] as Slab;
      const start = this.#cell(at, columns.offset);
      let stop = start;
      let next = at;
      while (next < end && this.#slabs[next] === slab && this.#cell(next, columns.offset) === stop) stop += this.#cell(next++, columns.length);
      const kept = keepRange(slab, start, stop);
      for (let offset = 0; at < next; offset += this.#cell(at++, columns.length)) {
        const position = { ledgerId: from.ledgerId, entryId: (from.entryId + at - index) as EntryId };
        out.push({ position, payload: kept.subarray(offset, offset + this.#cell(at, columns.length)) });
      }
    }
    return out;
  }

  /** Takes some that are not stored out; returns their bytes. */
  #forget(from: number, count: number): number {
    if (count === 0) return 0;
    let bytes = 0;
    for (let index = from; index < from + count; index++) {
      bytes += this.#cell(index, columns.length);
      (this.#slabs[index] as Slab).pendingCount--;
    }
    this.#bytes -= bytes;
    this.#end -= count;
    this.#slabs.splice(from, count);
    this.#rows.splice(from * columnsCount, count * columnsCount);
    this.#release();
    return bytes;
  }

  #dropStored(count: number): void {
    if (count === 0) return;
    this.#slabs.fill(noSlab, this.#head, this.#head + count);
    this.#head += count;
    this.#storedCount -= count;
    for (let left = count; left > 0; ) {
      const run = this.#runs[0] as Run;
      const dropped = Math.min(left, run.count);
      run.firstEntryId += dropped;
      run.count -= dropped;
      if (run.count === 0) this.#runs.shift();
      left -= dropped;
    }
    this.#release();
  }

  /** Moves the payloads to the front. A steady load keeps its arrays, because only a full collection would free them. After a burst they shrink. */
  #release(): void {
    const head = this.#head;
    const count = this.#end - head;
    if (count > 0 && (head < compactAt || head < count)) return;
    const [slabs, rows] = [this.#slabs, this.#rows];
    if (count < slabs.length * usedShareMin) {
      this.#slabs = slabs.slice(head, this.#end);
      this.#rows = rows.slice(head * columnsCount, this.#end * columnsCount);
    } else {
      // `copyWithin` is many times slower on plain arrays.
      for (let at = 0; at < count; at++) slabs[at] = slabs[head + at] as Slab;
      for (let at = 0; at < count * columnsCount; at++) rows[at] = rows[head * columnsCount + at] as number;
      slabs.fill(noSlab, head, this.#end);
    }
    this.#head = 0;
    this.#end = count;
    if (count === 0) this.#lastSlab = undefined;
  }
}
