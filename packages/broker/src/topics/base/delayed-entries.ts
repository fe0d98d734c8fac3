import { comparePositions, type EntryId, type LedgerId, type Position } from '@daybook/proto';
import { partitionPoint } from '@daybook/runtime/internal';
import type { DelayedEntry } from '../../storage/managed-ledger-api.ts';

/** A ledger is read, kept and forgotten in blocks of so many entries. */
export const blockSize = 512;
/** So many due times are kept for a topic, at 16 bytes each. */
const exactCountMax = 1_000_000;

/** The delayed entries of one block. */
export class DelayBlock {
  /** The last entry that the block has room for. */
  readonly end: Position;
  count = 0;
  bytes = 0;
  readonly #bits: number[] = new Array<number>(blockSize / 16).fill(0);
  /** The due time and size of each entry; undefined in a coarse block. */
  #values: number[] | undefined;
  #dueMaxMs = 0;

  constructor(position: Position, isExact: boolean) {
    this.end = endOfBlock(position);
    this.#values = isExact ? [] : undefined;
  }

  get exactCount(): number {
    return this.#values === undefined ? 0 : this.count;
  }

  add({ position, dueMs, bytes }: DelayedEntry): void {
    const offset = position.entryId % blockSize;
    this.#bits[offset >> 4] = (this.#bits[offset >> 4] as number) | (1 << (offset & 15));
    this.#values?.push(dueMs, bytes);
    this.#dueMaxMs = Math.max(this.#dueMaxMs, dueMs);
    this.count++;
    this.bytes += bytes;
  }

  has(entryId: number): boolean {
    const offset = entryId % blockSize;
    return ((this.#bits[offset >> 4] as number) & (1 << (offset & 15))) !== 0;
  }

  /** In order. Those of a coarse block are all due with the latest, so none is taken for due too early. */
  entries(): DelayedEntry[] {
    const { ledgerId, entryId: lastId } = this.end;
    const entries: DelayedEntry[] = [];
    for (let entryId = lastId + 1 - blockSize; entries.length < this.count; entryId++) {
      if (!this.has(entryId)) continue;
      const dueMs = this.#values?.[2 * entries.length] ?? this.#dueMaxMs;
      const bytes = this.#values?.[2 * entries.length + 1] ?? this.bytes / this.count;
      entries.push({ position: { ledgerId, entryId: entryId as EntryId }, dueMs, bytes });
    }
    return entries;
  }
}

/** Which entries of a log are delayed, as far as that is known. It reads nothing. */
export class DelayedEntries {
  /** Those that have delayed entries, in order. */
  #blocks: DelayBlock[] = [];
  /** For each ledger, the numbers of the blocks that have been read, and the first block of those that were seen being appended. */
  readonly #known = new Map<LedgerId, { readonly read: Set<number>; appendedFrom: number }>();
  #exactCount = 0;

  get isEmpty(): boolean {
    return this.#known.size === 0;
  }

  /** Every delayed entry of a ledger is told, in order. True if this one begins a block. */
  appended(entry: DelayedEntry): boolean {
    this.#known.getOrInsertComputed(entry.position.ledgerId, () => ({ read: new Set(), appendedFrom: 0 }));
    return this.#add(entry).count === 1;
  }

  /** The block of this position has been read, and these are all its delayed entries. */
  read(position: Position, entries: readonly DelayedEntry[]): void {
    if (this.knows(position)) return;
    const known = this.#known.getOrInsertComputed(position.ledgerId, () => ({ read: new Set(), appendedFrom: Number.POSITIVE_INFINITY }));
    known.read.add(numberOf(position));
    for (const entry of entries) this.#add(entry);
  }

  knows(position: Position): boolean {
    const known = this.#known.get(position.ledgerId);
    return known !== undefined && (numberOf(position) >= known.appendedFrom || known.read.has(numberOf(position)));
  }

  has(position: Position): boolean {
    return this.blockOf(position)?.has(position.entryId) === true;
  }

  blockOf(position: Position): DelayBlock | undefined {
    const block = this.#blocks[this.#countBefore(position)];
    return block?.end.ledgerId === position.ledgerId && numberOf(block.end) === numberOf(position) ? block : undefined;
  }

  hasAnyAfter(position: Position): boolean {
    const last = this.#blocks.at(-1);
    return last !== undefined && comparePositions(last.end, position) > 0;
  }

  /** The blocks that may have entries in (after, upTo]. */
  blocksBetween(after: Position, upTo?: Position): DelayBlock[] {
    return this.#blocks.slice(this.#countBefore(after), upTo && this.#countBefore(upTo) + 1);
  }

  /** How many delayed entries follow a position, and their bytes. */
  totalAfter(after: Position): { count: number; bytes: number } {
    const [first, ...later] = this.blocksBetween(after);
    const inFirst = first?.entries().filter(({ position }) => comparePositions(position, after) > 0) ?? [];
    return {
      count: later.reduce((sum, { count }) => sum + count, inFirst.length),
      bytes: [...inFirst, ...later].reduce((sum, { bytes }) => sum + bytes, 0),
    };
  }

  /** Forgets the blocks that end before this position. */
  forgetBefore(position: Position): void {
    for (const { exactCount } of this.#blocks.splice(0, this.#countBefore(position))) this.#exactCount -= exactCount;
    for (const ledgerId of this.#known.keys()) if (ledgerId < position.ledgerId) this.#known.delete(ledgerId);
    const known = this.#known.get(position.ledgerId);
    if (known === undefined) return;
    known.appendedFrom = Math.max(known.appendedFrom, numberOf(position));
    for (const number of known.read) if (number < numberOf(position)) known.read.delete(number);
  }

  #add(entry: DelayedEntry): DelayBlock {
    let block = this.blockOf(entry.position);
    if (block === undefined) {
      block = new DelayBlock(entry.position, this.#exactCount < exactCountMax);
      this.#blocks.splice(this.#countBefore(entry.position), 0, block);
    }
    block.add(entry);
    if (block.exactCount > 0) this.#exactCount++;
    return block;
  }

  /** How many blocks end before this position. */
  #countBefore(position: Position): number {
    return partitionPoint(0, this.#blocks.length, (index) => comparePositions((this.#blocks[index] as DelayBlock).end, position) < 0);
  }
}

export function endOfBlock(position: Position): Position {
  return { ledgerId: position.ledgerId, entryId: ((numberOf(position) + 1) * blockSize - 1) as EntryId };
}

function numberOf({ entryId }: Position): number {
  return Math.floor(entryId / blockSize);
}
