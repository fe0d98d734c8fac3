import { comparePositions, type EntryId, type LedgerId, type MessageRange, type Position } from '@daybook/proto';
import { LazyMap } from '../../contract/lazy-map.js';
import { BatchAcks, type BatchPart } from './batch-acks.js';
import { popcount } from './popcount.js';

/** What an ack set has to know about the log; a {@link LedgerChain} does. */
export interface PositionOrder {
  /** The first existing position after `position`; at the end, where the next entry will be. */
  next(position: Position): Position;
  /** Whether the entry is stored and confirmed. */
  has(position: Position): boolean;
  countBetween(after: Position, upTo: Position): number;
}

/**
 * What was acknowledged: everything up to the mark, single entries above it, and parts of batches. Pure. The mark is always as far as it can be: the entry after it is
 * not acknowledged. An acknowledgement in order touches no bitmap.
 */
export class AckSet {
  /** Of entries that are not acknowledged as a whole. */
  readonly batches = new BatchAcks();
  readonly #order: PositionOrder;
  #mark: Position;
  #bits = new LazyMap<LedgerId, EntryBits>();
  #aboveCount = 0;

  constructor(order: PositionOrder, mark: Position) {
    this.#order = order;
    this.#mark = mark;
  }

  get mark(): Position {
    return this.#mark;
  }

  /** Entries acknowledged one by one above the mark. */
  get aboveCount(): number {
    return this.#aboveCount;
  }

  has(position: Position): boolean {
    return comparePositions(position, this.#mark) <= 0 || this.#bits.get(position.ledgerId)?.has(position.entryId) === true;
  }

  /** False when it was acknowledged before or is no stored entry. */
  add(position: Position): boolean {
    if (comparePositions(position, this.#mark) <= 0 || !this.#order.has(position)) return false;
    if (!this.batches.isEmpty) this.batches.forget(position);
    if (comparePositions(position, this.#order.next(this.#mark)) === 0) {
      if (this.#bits.get(position.ledgerId)?.has(position.entryId) === true) return false;
      this.#moveMark(position);
      return true;
    }
    let bits = this.#bits.get(position.ledgerId);
    if (bits === undefined) {
      bits = new EntryBits();
      this.#bits.set(position.ledgerId, bits);
    }
    if (!bits.add(position.entryId)) return false;
    this.#aboveCount++;
    return true;
  }

  /** Acknowledges some messages of a batch of `size`; with the last one the entry is. Returns how many were not acknowledged before. */
  addPart(position: Position, part: BatchPart, size: number): number {
    if (this.has(position) || !this.#order.has(position)) return 0;
    const { addedCount, isDone } = this.batches.add(position, part, size);
    if (isDone) this.add(position);
    return addedCount;
  }

  /** Acknowledges everything up to and including `position`; false when the mark was there already. */
  addUpTo(position: Position): boolean {
    if (comparePositions(position, this.#mark) <= 0) return false;
    this.#moveMark(position);
    return true;
  }

  /** Back or forth, forgetting single acknowledgements. */
  reset(mark: Position): void {
    this.#mark = mark;
    this.batches.clear();
    this.#bits.clear();
    this.#aboveCount = 0;
  }

  /** Ledgers before `first` are gone: the mark is at least before the first one that is left. */
  trimmed(beforeFirst: Position): void {
    if (comparePositions(this.#mark, beforeFirst) < 0) this.#moveMark(beforeFirst);
  }

  /** Puts back what was stored; {@link settle} has to follow. */
  restoreRange(ledgerId: LedgerId, first: number, last: number): void {
    this.#restore(ledgerId, (bits) => bits.addRange(first, last));
  }

  restoreWord(ledgerId: LedgerId, wordIndex: number, word: number): void {
    this.#restore(ledgerId, (bits) => bits.setWord(wordIndex, word));
  }

  /** Drops what lies at or below the mark and moves the mark as far as it can be. */
  settle(): void {
    this.#moveMark(this.#mark);
  }

  backlog(lastConfirmed: Position): number {
    return Math.max(0, this.#order.countBetween(this.#mark, lastConfirmed) - this.#aboveCount);
  }

  /** The ledgers with single acknowledgements, ascending. */
  ledgers(): [LedgerId, EntryBits][] {
    return [...this.#bits].sort((a, b) => a[0] - b[0]);
  }

  /** At most `rangesMax` ranges, ascending. */
  ranges(rangesMax = Number.POSITIVE_INFINITY): MessageRange[] {
    const out: MessageRange[] = [];
    for (const [ledgerId, bits] of this.ledgers()) {
      for (const run of bits.runs(rangesMax - out.length)) {
        out.push({ lower: { ledgerId, entryId: (run.first - 1) as EntryId }, upper: { ledgerId, entryId: run.last as EntryId } });
      }
      if (out.length >= rangesMax) break;
    }
    return out;
  }

  /** How many ranges there are, without making them. */
  rangesCount(): number {
    let count = 0;
    for (const bits of this.#bits.values()) count += bits.runsCount();
    return count;
  }

  #restore(ledgerId: LedgerId, change: (bits: EntryBits) => void): void {
    let bits = this.#bits.get(ledgerId);
    if (bits === undefined) {
      bits = new EntryBits();
      this.#bits.set(ledgerId, bits);
    }
    this.#aboveCount -= bits.count;
    change(bits);
    this.#aboveCount += bits.count;
  }

  /** To `mark`, then on over what is acknowledged one by one; bits that are passed are dropped. */
  #moveMark(mark: Position): void {
    this.#mark = mark;
    if (!this.batches.isEmpty) this.batches.forgetUpTo(mark);
    if (this.#bits.size === 0) return;
    this.#forget(mark);
    for (;;) {
      const next = this.#order.next(this.#mark);
      const bits = this.#bits.get(next.ledgerId);
      const unset = bits?.firstUnset(next.entryId) ?? next.entryId;
      if (unset === next.entryId) return;
      this.#mark = { ledgerId: next.ledgerId, entryId: (unset - 1) as EntryId };
      this.#forget(this.#mark);
    }
  }

  #forget(upTo: Position): void {
    for (const [ledgerId, bits] of this.#bits) {
      if (ledgerId > upTo.ledgerId) continue;
      this.#aboveCount -= bits.count;
      if (ledgerId === upTo.ledgerId) bits.clearBelow(upTo.entryId + 1);
      if (ledgerId < upTo.ledgerId || bits.count === 0) this.#bits.delete(ledgerId);
      else this.#aboveCount += bits.count;
    }
  }
}

const bitsPerChunk = 4096;
const wordsPerChunk = bitsPerChunk / 32;

interface Chunk {
  readonly words: Uint32Array;
  count: number;
}

/** Which entries of one ledger are acknowledged: bits in chunks of 4096, so that a million scattered ones cost a bit or few each. */
export class EntryBits {
  #chunks = new Map<number, Chunk>();
  #count = 0;

  /** How many bits are set. */
  get count(): number {
    return this.#count;
  }

  /** How many runs of set bits there are: where a bit is set and the one before is not, a run begins. */
  runsCount(): number {
    let runs = 0;
    for (const [index, { words }] of this.#chunks) {
      let before = this.has(index * bitsPerChunk - 1) ? 1 : 0;
      for (const word of words) {
        runs += popcount(word & ~((word << 1) | before));
        before = word >>> 31;
      }
    }
    return runs;
  }

  has(entryId: number): boolean {
    const chunk = this.#chunks.get(Math.floor(entryId / bitsPerChunk));
    if (chunk === undefined) return false;
    const bit = entryId % bitsPerChunk;
    return ((chunk.words[bit >>> 5] as number) & (1 << (bit & 31))) !== 0;
  }

  /** False when it was set already. */
  add(entryId: number): boolean {
    const chunk = this.#chunk(Math.floor(entryId / bitsPerChunk));
    const bit = entryId % bitsPerChunk;
    const mask = 1 << (bit & 31);
    if (((chunk.words[bit >>> 5] as number) & mask) !== 0) return false;
    chunk.words[bit >>> 5] = (chunk.words[bit >>> 5] as number) | mask;
    chunk.count++;
    this.#count++;
    return true;
  }

  /** Sets all of `first`..`last`. */
  addRange(first: number, last: number): void {
    for (let id = first; id <= last; ) {
      const bit = id % bitsPerChunk;
      if ((bit & 31) === 0 && id + 31 <= last) {
        this.setWord(id / 32, 0xffffffff);
        id += 32;
      } else {
        this.add(id);
        id++;
      }
    }
  }

  /** Sets the bits of `word` for the entries from 32 x `wordIndex` on. */
  setWord(wordIndex: number, word: number): void {
    if (word === 0) return;
    const chunk = this.#chunk(Math.floor(wordIndex / wordsPerChunk));
    const at = wordIndex % wordsPerChunk;
    const before = chunk.words[at] as number;
    const added = popcount((before | word) >>> 0) - popcount(before);
    chunk.words[at] = (before | word) >>> 0;
    chunk.count += added;
    this.#count += added;
  }

  /** The first entry from `from` on whose bit is not set. */
  firstUnset(from: number): number {
    let id = from;
    for (;;) {
      const chunk = this.#chunks.get(Math.floor(id / bitsPerChunk));
      if (chunk === undefined) return id;
      const base = id - (id % bitsPerChunk);
      for (let word = (id % bitsPerChunk) >>> 5; word < wordsPerChunk; word++) {
        // Bits below the start count as set.
        const below = word === (id % bitsPerChunk) >>> 5 && (id & 31) !== 0 ? (1 << (id & 31)) - 1 : 0;
        const unset = ~((chunk.words[word] as number) | below) >>> 0;
        if (unset !== 0) return base + word * 32 + (31 - Math.clz32(unset & -unset));
      }
      id = base + bitsPerChunk;
    }
  }

  /** Forgets the bits of all entries below `limit`. */
  clearBelow(limit: number): void {
    const limitChunk = Math.floor(limit / bitsPerChunk);
    for (const [index, chunk] of this.#chunks) {
      if (index < limitChunk) this.#remove(index, chunk);
    }
    const chunk = this.#chunks.get(limitChunk);
    if (chunk === undefined) return;
    const bit = limit % bitsPerChunk;
    for (let word = 0; word <= bit >>> 5; word++) {
      const keep = word < bit >>> 5 ? 0 : -1 << (bit & 31);
      const before = chunk.words[word] as number;
      const after = (before & keep) >>> 0;
      const removed = popcount(before) - popcount(after);
      chunk.words[word] = after;
      chunk.count -= removed;
      this.#count -= removed;
    }
    if (chunk.count === 0) this.#remove(limitChunk, chunk);
  }

  /** Calls `visit` with each non-empty word in ascending order; the word covers the entries from 32 x `wordIndex` on. */
  forEachWord(visit: (wordIndex: number, word: number) => void): void {
    for (const index of [...this.#chunks.keys()].sort((a, b) => a - b)) {
      const { words } = this.#chunks.get(index) as Chunk;
      for (let word = 0; word < wordsPerChunk; word++) {
        if (words[word] !== 0) visit(index * wordsPerChunk + word, words[word] as number);
      }
    }
  }

  /** Runs of set bits, ascending, both ends included; stops after `runsMax`. */
  runs(runsMax = Number.POSITIVE_INFINITY): { first: number; last: number }[] {
    const out: { first: number; last: number }[] = [];
    let open: { first: number; last: number } | undefined;
    this.forEachWord((wordIndex, word) => {
      if (out.length > runsMax) return;
      if (word === 0xffffffff && open?.last === wordIndex * 32 - 1) {
        open.last += 32;
        return;
      }
      for (let bit = 0; bit < 32; bit++) {
        if ((word & (1 << bit)) === 0) continue;
        const id = wordIndex * 32 + bit;
        if (open !== undefined && open.last === id - 1) open.last = id;
        else {
          open = { first: id, last: id };
          out.push(open);
        }
      }
    });
    return out.length > runsMax ? out.slice(0, runsMax) : out;
  }

  #chunk(index: number): Chunk {
    let chunk = this.#chunks.get(index);
    if (chunk === undefined) {
      chunk = { words: new Uint32Array(wordsPerChunk), count: 0 };
      this.#chunks.set(index, chunk);
    }
    return chunk;
  }

  #remove(index: number, chunk: Chunk): void {
    this.#count -= chunk.count;
    this.#chunks.delete(index);
  }
}
