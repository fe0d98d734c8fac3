import type { EntryId, Position } from '@daybook/proto';
import type { Clock } from '@daybook/runtime';
import { anyTerm, Page } from './index-pages.ts';

/** A block ends at any of these. Its offsets have 16 bits. */
export const blockMax = { entries: 65_536, postings: 256 * 1024, bytes: 64 * 1024 * 1024 };
/** For the pages of all topics of a broker. */
const cacheBytesMax = 64 * 1024 * 1024;
/** The estimated memory of a page, beside its postings. */
const pageOverheadBytes = 500;

/** The blocks that have pages in memory, the least recently used first. */
export class PageCache {
  static readonly #byClock = new WeakMap<Clock, PageCache>();
  readonly #bytesMax: number;
  readonly #sizes = new Map<IndexBlock, number>();
  #bytes = 0;

  constructor(bytesMax = cacheBytesMax) {
    this.#bytesMax = bytesMax;
  }

  /** That of the broker. */
  static of(clock: Clock): PageCache {
    if (!PageCache.#byClock.has(clock)) PageCache.#byClock.set(clock, new PageCache());
    return PageCache.#byClock.get(clock) as PageCache;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** Notes a use of the block, whose pages may have changed. */
  touch(block: IndexBlock): void {
    this.#forget(block);
    const size = block.pages.reduce((sum, page) => sum + (page === undefined ? 0 : page.bytes + pageOverheadBytes), 0);
    for (const oldest of this.#sizes.keys()) {
      if (this.#bytes + size <= this.#bytesMax) break;
      this.evict(oldest);
    }
    this.#sizes.set(block, size);
    this.#bytes += size;
  }

  evict(block: IndexBlock): void {
    this.#forget(block);
    block.pages = block.pages.map(() => undefined);
    block.isOpen = false;
  }

  #forget(block: IndexBlock): void {
    this.#bytes -= this.#sizes.get(block) ?? 0;
    this.#sizes.delete(block);
  }
}

/** The index of consecutive entries of one ledger. */
export class IndexBlock {
  readonly first: Position;
  /** The entry before the first. It shows whether two blocks are adjacent, also after their ledgers were trimmed. */
  readonly after: Position;
  count = 0;
  /** Their number is a power of two. Those that are not in memory are undefined. */
  pages: (Page | undefined)[] = [new Page()];
  hasAnyTerm = false;
  /** It takes further entries. */
  isOpen = true;
  /** Where its first page is in the stored index. */
  storedAt: Position | undefined;
  /** Set while entries are being added. */
  growing: Promise<void> | undefined;
  /** Of the entries. Both are 0 for a block that an earlier owner has built. */
  entryBytes = 0;
  postingsCount = 0;

  constructor(first: Position, after: Position) {
    this.first = first;
    this.after = after;
  }

  /** {@link after} while it is empty. */
  get last(): Position {
    return this.count === 0 ? this.after : this.at(this.count - 1);
  }

  get isFull(): boolean {
    return this.count >= blockMax.entries || this.postingsCount >= blockMax.postings || this.entryBytes >= blockMax.bytes;
  }

  /** It has to be built again. */
  get isLost(): boolean {
    return this.storedAt === undefined && this.pages.includes(undefined);
  }

  at(offset: number): Position {
    return { ledgerId: this.first.ledgerId, entryId: (this.first.entryId + offset) as EntryId };
  }

  has({ ledgerId, entryId }: Position): boolean {
    return ledgerId === this.first.ledgerId && entryId >= this.first.entryId && entryId < this.first.entryId + this.count;
  }

  /** Adds the next entry. */
  add(hashes: readonly number[], bytes: number): void {
    this.postingsCount += hashes.length;
    this.pages = Page.balanced(this.pages as Page[], this.postingsCount);
    for (const hash of hashes) (this.pages[hash & (this.pages.length - 1)] as Page).add(hash, this.count);
    this.hasAnyTerm ||= hashes[0] === anyTerm;
    this.entryBytes += bytes;
    this.count++;
  }

  /** The numbers of the pages that these hashes need and that are not in memory. */
  missingFor(lists: readonly (readonly number[])[]): number[] {
    if (!this.pages.includes(undefined)) return [];
    return [...new Set(lists.flat().map((hash) => hash & (this.pages.length - 1)))].filter((number) => this.pages[number] === undefined);
  }
}
