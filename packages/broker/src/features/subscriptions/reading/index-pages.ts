import { partitionPoint } from '@daybook/runtime/internal';
import type { Field } from '../../../common/filters/message-filter.ts';

/** Stands for the terms of an entry that cannot be read, or has too many. Every search finds such entries. */
export const anyTerm = 0;

const postingBytes = 6;
/** The pages of a block are split in two when they have more postings on average. */
const pagePostingsMax = 4096;

/** FNV-1a over UTF-16 code units, with the finalizer of MurmurHash3. Never {@link anyTerm}. Persisted. */
export function hashOf(field: Field, value: string): number {
  let hash = 0x811c9dc5 ^ field.length;
  for (let at = 0; at < field.length; at++) hash = Math.imul(hash ^ field.charCodeAt(at), 0x01000193);
  for (let at = 0; at < value.length; at++) hash = Math.imul(hash ^ value.charCodeAt(at), 0x01000193);
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
  return hash ^ (hash >>> 16) || 1;
}

/** Postings in the order of their entries. A posting is the hash of a term, and the offset in the block of an entry that has it. */
export class Page {
  #hashes: Int32Array;
  #offsets: Uint16Array;
  #count = 0;

  constructor(capacity = 8) {
    this.#hashes = new Int32Array(capacity);
    this.#offsets = new Uint16Array(capacity);
  }

  /** All hashes, then all offsets, little-endian. Persisted. */
  static decode(bytes: Buffer): Page {
    const count = bytes.length / postingBytes;
    const page = new Page(count);
    Buffer.from(page.#hashes.buffer).set(bytes.subarray(0, 4 * count));
    Buffer.from(page.#offsets.buffer).set(bytes.subarray(4 * count));
    page.#count = count;
    return page;
  }

  /** Returns twice as many pages if these have become too large. A hash belongs to the page that its lowest bits name. */
  static balanced(pages: Page[], postingsCount: number): Page[] {
    if (postingsCount <= pages.length * pagePostingsMax) return pages;
    const halves = Array.from({ length: 2 * pages.length }, () => new Page());
    for (const page of pages)
      for (let at = 0; at < page.#count; at++) {
        const hash = page.#hashes[at] as number;
        (halves[hash & (halves.length - 1)] as Page).add(hash, page.#offsets[at] as number);
      }
    return Page.balanced(halves, postingsCount);
  }

  /** Of its memory. */
  get bytes(): number {
    return this.#hashes.length * postingBytes;
  }

  encode(): Buffer {
    return Buffer.concat([Buffer.from(this.#hashes.buffer, 0, 4 * this.#count), Buffer.from(this.#offsets.buffer, 0, 2 * this.#count)]);
  }

  add(hash: number, offset: number): void {
    if (this.#count === this.#hashes.length) this.#resize(2 * this.#count);
    this.#hashes[this.#count] = hash;
    this.#offsets[this.#count++] = offset;
  }

  /** Frees the room for further postings. */
  seal(): void {
    this.#resize(this.#count);
  }

  /** The first offset with this hash that a walk from `from` meets; infinite in the walk's direction if there is none. */
  seek(hash: number, from: number, step: 1 | -1): number {
    const offsets = this.#offsets;
    const edge = partitionPoint(0, this.#count, (at) => (offsets[at] as number) < (step > 0 ? from : from + 1));
    const at = step > 0 ? this.#hashes.indexOf(hash, edge) : edge > 0 ? this.#hashes.lastIndexOf(hash, edge - 1) : -1;
    return at >= 0 && at < this.#count ? (offsets[at] as number) : step * Number.POSITIVE_INFINITY;
  }

  #resize(capacity: number): void {
    const hashes = new Int32Array(capacity);
    const offsets = new Uint16Array(capacity);
    hashes.set(this.#hashes.subarray(0, this.#count));
    offsets.set(this.#offsets.subarray(0, this.#count));
    this.#hashes = hashes;
    this.#offsets = offsets;
  }
}

/** Walks from one offset to another, both included, and yields the entries that have a hash of each list. `pages` has those of the hashes. */
export function* offsetsWith(
  lists: readonly (readonly number[])[],
  pages: readonly (Page | undefined)[],
  { from, to, step }: { from: number; to: number; step: 1 | -1 },
): Generator<number, void> {
  const walks = lists.map((hashes) => hashes.map((hash) => ({ hash, offset: from - step })));
  for (let wanted = from; step * wanted <= step * to;) {
    let furthest = step * wanted;
    for (const list of walks) {
      let nearest = Number.POSITIVE_INFINITY;
      for (const walk of list) {
        if (step * walk.offset < furthest) walk.offset = (pages[walk.hash & (pages.length - 1)] as Page).seek(walk.hash, step * furthest, step);
        nearest = Math.min(nearest, step * walk.offset);
      }
      if (nearest === Number.POSITIVE_INFINITY) return;
      furthest = nearest;
    }
    if (furthest > step * wanted) wanted = step * furthest;
    else {
      yield wanted;
      wanted += step;
    }
  }
}
