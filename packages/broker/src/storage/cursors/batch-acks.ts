import { type BatchDeletion, batchMessagesMax, comparePositions, type EntryId, type LedgerId, type Position } from '@daybook/proto';
import { LazyMap } from '@daybook/runtime/internal';
import { popcount } from './popcount.ts';

/** The partly acknowledged batches of one entry of a cursor's ledger. */
const storedMax = 10_000;
/** The same for all their bits together. */
const storedWordsMax = 64 * 1024;

/** The size of a batch is only claimed, so the bits of all batches above `smallWordsMax` share a limit: 64 million messages. */
const largeWordsMax = 2 * 1024 * 1024;
const smallWordsMax = 512;

/** Messages of a batch: by their indexes, the first so many, or by their indexes and all from `restFrom` on. */
export type BatchPart = readonly number[] | { readonly firstCount: number } | { readonly indexes: readonly number[]; readonly restFrom: number };

/**
 * Of entries that hold a batch, and of which a part is acknowledged: the messages that are left, a bit each. What is beyond the last bit is acknowledged. Pure.
 */
export class BatchAcks {
  readonly #ledgers = new LazyMap<LedgerId, Map<EntryId, Uint32Array>>();
  /** The batches above `smallWordsMax`, each with the number of its messages that are left. */
  readonly #large = new LazyMap<Uint32Array, number>();

  get isEmpty(): boolean {
    return this.#ledgers.size === 0;
  }

  /** Returns how many of these messages were left before, and whether any is left now. `size`: how many messages the batch has. Beyond `largeWordsMax` nothing is recorded. */
  add(position: Position, part: BatchPart, size: number): { addedCount: number; isDone: boolean } {
    const known = this.#ledgers.get(position.ledgerId)?.get(position.entryId);
    if (known === undefined && !this.#hasRoom(Math.min(size, batchMessagesMax) / 32)) return { addedCount: 0, isDone: false };
    const left = known ?? allOf(Math.min(size, batchMessagesMax));
    const leftCount = known === undefined ? Math.min(size, batchMessagesMax) : this.#countOf(known);
    let addedCount: number;
    if ('firstCount' in part) addedCount = clearRange(left, 0, part.firstCount);
    else if ('restFrom' in part) addedCount = clear(left, part.indexes) + clearRange(left, part.restFrom, left.length * 32);
    else addedCount = clear(left, part);
    const isDone = addedCount > 0 && addedCount === leftCount;
    if (isDone) this.forget(position);
    else if (addedCount > 0) this.#set(position, left, leftCount - addedCount);
    return { addedCount, isDone };
  }

  /** Which messages of a batch are acknowledged. */
  acknowledged(position: Position, size: number): number[] {
    const left = this.#ledgers.get(position.ledgerId)?.get(position.entryId);
    if (left === undefined) return [];
    const indexes = new Array<number>(size);
    let count = 0;
    for (let index = 0; index < size; index++) if (((left[index >>> 5] ?? 0) & (1 << (index & 31))) === 0) indexes[count++] = index;
    indexes.length = count;
    return indexes;
  }

  /** The first `countMax` messages from index `from` on that are not acknowledged. */
  unacknowledged(position: Position, size: number, from: number, countMax: number): number[] {
    const left = this.#ledgers.get(position.ledgerId)?.get(position.entryId);
    const indexes: number[] = [];
    for (let index = from; index < size && indexes.length < countMax; index++) {
      const word = left === undefined ? -1 : (left[index >>> 5] ?? 0);
      if (word === 0) index |= 31;
      else if ((word & (1 << (index & 31))) !== 0) indexes.push(index);
    }
    return indexes;
  }

  /** How many messages are left of each batch, for at most `countMax` of them. */
  *leftCounts(countMax: number): Generator<[Position, number]> {
    let count = 0;
    for (const [ledgerId, entries] of this.#ledgers)
      for (const [entryId, left] of entries) {
        if (count++ === countMax) return;
        yield [{ ledgerId, entryId }, this.#countOf(left)];
      }
  }

  forget({ ledgerId, entryId }: Position): void {
    const entries = this.#ledgers.get(ledgerId);
    if (this.#large.size > 0) this.#large.delete(entries?.get(entryId) as Uint32Array);
    if (entries?.delete(entryId) && entries.size === 0) this.#ledgers.delete(ledgerId);
  }

  forgetRun(ledgerId: LedgerId, first: EntryId, last: EntryId): void {
    const entries = this.#ledgers.get(ledgerId);
    if (entries === undefined) return;
    const ids = entries.size <= last - first ? entries.keys() : Array.from({ length: last - first + 1 }, (_, index) => (first + index) as EntryId);
    for (const entryId of ids) if (entryId >= first && entryId <= last) this.forget({ ledgerId, entryId });
  }

  /** Up to and including `mark` all is acknowledged. */
  forgetUpTo(mark: Position): void {
    for (const [ledgerId, entries] of this.#ledgers) {
      if (ledgerId > mark.ledgerId) continue;
      for (const entryId of entries.keys()) if (ledgerId < mark.ledgerId || entryId <= mark.entryId) this.forget({ ledgerId, entryId });
    }
  }

  clear(): void {
    this.#ledgers.clear();
    this.#large.clear();
  }

  /** One batch as it is stored; undefined if no part of it is acknowledged, or all. */
  recordOf(position: Position): BatchDeletion | undefined {
    const left = this.#ledgers.get(position.ledgerId)?.get(position.entryId);
    return left && { position, deleteSet: wordsOf(left) };
  }

  /** As it is stored, ascending. */
  toRecords(): BatchDeletion[] {
    const [first = []] = this.pages();
    return first;
  }

  /** All of them, in pages that each fit into an entry. */
  *pages(): Generator<BatchDeletion[]> {
    const all: { position: Position; left: Uint32Array }[] = [];
    for (const [ledgerId, entries] of this.#ledgers) for (const [entryId, left] of entries) all.push({ position: { ledgerId, entryId }, left });
    all.sort((a, b) => comparePositions(a.position, b.position));
    let records: BatchDeletion[] = [];
    let wordsCount = 0;
    for (const { position, left } of all) {
      wordsCount += left.length;
      if (records.length === storedMax || wordsCount > storedWordsMax) {
        yield records;
        records = [];
        wordsCount = left.length;
      }
      records.push({ position, deleteSet: wordsOf(left) });
    }
    yield records;
  }

  restore({ position, deleteSet }: BatchDeletion): void {
    const left = new Uint32Array(deleteSet.length * 2);
    for (const [index, word] of deleteSet.entries()) {
      left[index * 2] = Number(BigInt.asUintN(32, word));
      left[index * 2 + 1] = Number(BigInt.asUintN(32, word >> 32n));
    }
    const leftCount = this.#countOf(left);
    this.forget(position);
    if (leftCount > 0) this.#set(position, left, leftCount);
  }

  #countOf(left: Uint32Array): number {
    return this.#large.get(left) ?? left.reduce((sum, word) => sum + popcount(word), 0);
  }

  #hasRoom(wordsCount: number): boolean {
    return wordsCount <= smallWordsMax || [...this.#large.keys()].reduce((sum, { length }) => sum + length, wordsCount) <= largeWordsMax;
  }

  #set({ ledgerId, entryId }: Position, left: Uint32Array, leftCount: number): void {
    if (left.length > smallWordsMax) this.#large.set(left, leftCount);
    let entries = this.#ledgers.get(ledgerId);
    if (entries === undefined) {
      entries = new Map();
      this.#ledgers.set(ledgerId, entries);
    }
    entries.set(entryId, left);
  }
}

/** Returns how many of these bits were set. */
function clear(words: Uint32Array, indexes: readonly number[]): number {
  let count = 0;
  for (let at = 0; at < indexes.length; at++) {
    const index = indexes[at] as number;
    const word = words[index >>> 5] ?? 0;
    const bit = 1 << (index & 31);
    if (index < 0 || (word & bit) === 0) continue;
    words[index >>> 5] = word & ~bit;
    count++;
  }
  return count;
}

/** Clears the bits from `first` up to but excluding `end`, and returns how many were set. */
function clearRange(words: Uint32Array, first: number, end: number): number {
  const below = (bitsCount: number): number => (bitsCount >= 32 ? -1 : bitsCount <= 0 ? 0 : 2 ** bitsCount - 1);
  let count = 0;
  for (let at = Math.floor(first / 32); at < words.length && at * 32 < end; at++) {
    const cleared = (words[at] as number) & below(end - at * 32) & ~below(first - at * 32);
    words[at] = (words[at] as number) & ~cleared;
    count += popcount(cleared);
  }
  return count;
}

function allOf(size: number): Uint32Array {
  const words = new Uint32Array(Math.ceil(size / 32)).fill(0xffff_ffff);
  if (size % 32 !== 0) words[words.length - 1] = 2 ** (size % 32) - 1;
  return words;
}

/** 64 bits each, without those at the end that are 0, as Java's bit sets have them. */
function wordsOf(left: Uint32Array): bigint[] {
  const words: bigint[] = [];
  for (let index = 0; index < left.length; index += 2) {
    words.push(BigInt.asIntN(64, BigInt(left[index] as number) | (BigInt(left[index + 1] ?? 0) << 32n)));
  }
  while (words.at(-1) === 0n) words.pop();
  return words;
}

/** The messages of a stored batch that are not acknowledged. */
export function pendingIndexes({ deleteSet }: BatchDeletion): number[] {
  const indexes: number[] = [];
  for (const [at, word] of deleteSet.entries()) for (let bit = 0; bit < 64; bit++) if ((word >> BigInt(bit)) & 1n) indexes.push(at * 64 + bit);
  return indexes;
}
