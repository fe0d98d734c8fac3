import type { EntryId, LedgerId } from '@daybook/proto';
import { Queue } from '@daybook/runtime/internal';
import type { StoredEntry } from '../managed-ledger-api.ts';
import { keepRange, type Slab } from './entry-cache.ts';

/** Consecutive entries of one ledger. */
interface Run {
  readonly ledgerId: LedgerId;
  firstEntryId: number;
  count: number;
}

const compactAt = 128;
const usedShareMin = 0.25;
/** An entry's slab, offset and length. */
const cellsPerEntry = 3;

/** Where a log's newest stored entries lie in the {@link Slab}s of the cache. An entry is forgotten when its slab is evicted. */
export class TailIndex {
  /** One array, because entries live long enough for objects to reach V8's old generation. */
  #cells: (Slab | number)[] = [];
  /** Index of the oldest entry. */
  #head = 0;
  #count = 0;
  readonly #runs = new Queue<Run>();
  /** The newest slab that lists this index among its owners. */
  #lastSlab: Slab | undefined;

  get count(): number {
    return this.#count;
  }

  /** Entries are added in the order of their slabs. */
  add(ledgerId: LedgerId, entryId: number, slab: Slab, offset: number, length: number): void {
    // Slabs are evicted oldest first, so skipping this entry leaves no gap. Readers fetch it from the bookies.
    if (slab.isEvicted) return;
    if (slab !== this.#lastSlab) {
      this.#lastSlab = slab;
      slab.owners.push(this);
    }
    const at = (this.#head + this.#count++) * cellsPerEntry;
    this.#cells[at] = slab;
    this.#cells[at + 1] = offset;
    this.#cells[at + 2] = length;
    const run = this.#runs.last;
    if (run?.ledgerId === ledgerId && run.firstEntryId + run.count === entryId) run.count++;
    else this.#runs.push({ ledgerId, firstEntryId: entryId, count: 1 });
  }

  /** Entries from `first` on, as far as their run and the limits go. Undefined if `first` is not here. */
  read(ledgerId: LedgerId, first: EntryId, limits: { entriesMax: number; bytesMax: number }): StoredEntry[] | undefined {
    let index = this.#head;
    for (const run of this.#runs.toArray()) {
      const skipped = first - run.firstEntryId;
      if (run.ledgerId === ledgerId && skipped >= 0 && skipped < run.count) {
        return this.#take(index + skipped, { ledgerId, entryId: first, count: Math.min(run.count - skipped, limits.entriesMax) }, limits.bytesMax);
      }
      index += run.count;
    }
    return undefined;
  }

  /** A ledger's oldest entry that is here. A read from the bookies can stop there. */
  firstOf(ledgerId: LedgerId): number | undefined {
    return this.#runs.toArray().find((run) => run.ledgerId === ledgerId)?.firstEntryId;
  }

  /** Forgets the entries of evicted slabs, which are the oldest. */
  prune(): void {
    let count = 0;
    while (count < this.#count && this.#slabAt(this.#head + count).isEvicted) count++;
    this.#drop(count);
  }

  /** Forgets the entries of ledgers before `ledgerId`. */
  dropBefore(ledgerId: LedgerId): void {
    this.#drop(this.#runs.toArray().reduce((sum, run) => sum + (run.ledgerId < ledgerId ? run.count : 0), 0));
  }

  #slabAt(index: number): Slab {
    return this.#cells[index * cellsPerEntry] as Slab;
  }

  #offsetAt(index: number): number {
    return this.#cells[index * cellsPerEntry + 1] as number;
  }

  #lengthAt(index: number): number {
    return this.#cells[index * cellsPerEntry + 2] as number;
  }

  #take(index: number, from: { ledgerId: LedgerId; entryId: number; count: number }, bytesMax: number): StoredEntry[] {
    let end = index + 1;
    for (let bytes = this.#lengthAt(index); end < index + from.count; end++) {
      bytes += this.#lengthAt(end);
      if (bytes > bytesMax) break;
    }
    const out: StoredEntry[] = [];
    for (let at = index; at < end;) {
      // Adjacent payloads share one copy.
      const slab = this.#slabAt(at);
      const start = this.#offsetAt(at);
      let stop = start;
      let next = at;
      while (next < end && this.#slabAt(next) === slab && this.#offsetAt(next) === stop) stop += this.#lengthAt(next++);
      const kept = keepRange(slab, start, stop);
      for (let offset = 0; at < next; offset += this.#lengthAt(at++)) {
        const position = { ledgerId: from.ledgerId, entryId: (from.entryId + at - index) as EntryId };
        out.push({ position, payload: kept.subarray(offset, offset + this.#lengthAt(at)) });
      }
    }
    return out;
  }

  #drop(count: number): void {
    if (count === 0) return;
    // The slabs must not stay reachable until the array is compacted.
    for (const end = this.#head + count; this.#head < end; this.#head++) this.#cells[this.#head * cellsPerEntry] = 0;
    this.#count -= count;
    for (let left = count; left > 0;) {
      const run = this.#runs.first as Run;
      const dropped = Math.min(left, run.count);
      run.firstEntryId += dropped;
      run.count -= dropped;
      if (run.count === 0) this.#runs.shift();
      left -= dropped;
    }
    if (this.#count === 0) this.#lastSlab = undefined;
    if (this.#count === 0 || this.#head >= Math.max(compactAt, this.#count)) this.#compact();
  }

  /** Moves the entries to the front. A steady load keeps its array, because only a full collection would free it. After a burst it shrinks. */
  #compact(): void {
    const cells = this.#cells;
    const start = this.#head * cellsPerEntry;
    const usedCount = this.#count * cellsPerEntry;
    this.#head = 0;
    if (usedCount < cells.length * usedShareMin) this.#cells = cells.slice(start, start + usedCount);
    else {
      // `copyWithin` is many times slower on plain arrays.
      for (let at = 0; at < usedCount; at++) cells[at] = cells[start + at] as Slab | number;
      cells.fill(0, start, start + usedCount);
    }
  }
}
