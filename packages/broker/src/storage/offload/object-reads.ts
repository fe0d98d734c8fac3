import type { Position } from '@daybook/proto';
import type { Clock } from '@daybook/runtime';
import { type RecentValues, recentValues, within } from '@daybook/runtime/internal';
import type { StoredEntry } from '../managed-ledger-api.ts';
import type { ReadLimits } from '../read/read-ahead-cache.ts';
import { EntryObject, type WrittenObject } from './objects/entry-object.ts';
import { type Block, decodeBlock } from './objects/entry-object-format.ts';
import { type ObjectStore, objectErrors } from './objects/object-store.ts';

const mebibyte = 1024 * 1024;
/** Blocks that are cached or in flight, over all readers. */
export const cacheBytesMax = 32 * mebibyte;
const aheadBytesMax = 8 * mebibyte;
const requestBytesMax = 4 * mebibyte;
/** The total size of the objects whose indexes are cached. An index takes about 1/2000 of that. */
const indexedBytesMax = 32 * 1024 * mebibyte;
/** The factor by which a reader's read-ahead grows with each block. */
const growth = 8;
const objectsMax = 1024;
const idleMaxMs = 30_000;
/** A waiting read holds dispatch memory that other topics need. The request goes on, and a retry finds its result. */
const waitMaxMs = 10_000;

/** Results that may still be loading. A failure removes itself. */
class LoadCache<T> {
  readonly #held: RecentValues<{ readonly value: Promise<T>; usedMs: number }>;
  readonly #clock: Clock;

  constructor(clock: Clock, bytesMax: number) {
    this.#clock = clock;
    this.#held = recentValues(bytesMax);
  }

  get bytes(): number {
    return this.#held.calculatedSize;
  }

  get(key: string): Promise<T> | undefined {
    const held = this.#held.get(key);
    if (held !== undefined) held.usedMs = this.#clock.monoMs();
    return held?.value;
  }

  /** A result that is larger than the whole cache displaces all others. */
  set(key: string, bytes: number, value: Promise<T>): Promise<T> {
    this.#held.set(key, { value, usedMs: this.#clock.monoMs() }, { size: Math.min(bytes, this.#held.maxSize) });
    value.catch(() => this.#held.peek(key)?.value === value && this.delete(key));
    return value;
  }

  delete(key: string): void {
    this.#held.delete(key);
  }

  dropUnusedSince(limitMs: number): void {
    for (const [key, { usedMs }] of [...this.#held]) if (usedMs < limitMs) this.delete(key);
  }
}

const blockKey = ({ key }: EntryObject, index: number): string => `${key}:${index}`;

/** Reads offloaded ledgers for all logs of a broker. A sequential reader gets a growing share of one read-ahead cache. */
export class ObjectReads {
  readonly totals = { fetchedBytes: 0, failures: 0 };
  readonly #store: ObjectStore;
  readonly #clock: Clock;
  readonly #stop: AbortSignal;
  readonly #objects: LoadCache<EntryObject>;
  readonly #blocks: LoadCache<Buffer>;
  /** By the block that each reader is in. */
  readonly #readers = new Map<string, { readonly aheadBytes: number; readonly usedMs: number }>();

  constructor(store: ObjectStore, clock: Clock, stop: AbortSignal) {
    this.#store = store;
    this.#clock = clock;
    this.#stop = stop;
    this.#objects = new LoadCache(clock, indexedBytesMax);
    this.#blocks = new LoadCache(clock, cacheBytesMax);
  }

  get cachedBytes(): number {
    return this.#blocks.bytes;
  }

  /** At least the entry at `first`. */
  read(written: WrittenObject, first: Position, limits: ReadLimits): Promise<StoredEntry[]> {
    const late = () => objectErrors.STORE_FAILED(`read ${written.key}`, `no response within ${waitMaxMs} ms`);
    return within(this.#clock, waitMaxMs, this.#read(written, first, limits), late).catch((error: Error) => {
      this.totals.failures++;
      throw error;
    });
  }

  sweep(): void {
    const limitMs = this.#clock.monoMs() - idleMaxMs;
    this.#objects.dropUnusedSince(limitMs);
    this.#blocks.dropUnusedSince(limitMs);
    for (const [key, { usedMs }] of this.#readers) if (usedMs < limitMs) this.#readers.delete(key);
  }

  async #read(written: WrittenObject, first: Position, limits: ReadLimits): Promise<StoredEntry[]> {
    const { key } = written;
    const weight = Math.max(written.bytes, indexedBytesMax / objectsMax);
    const object = await (this.#objects.get(key) ?? this.#objects.set(key, weight, EntryObject.open(this.#store, written, this.#stop)));
    const index = object.blockAt(first);
    const loading = this.#block(object, index);
    if (limits.entriesMax > 1) this.#readAhead(object, index);
    const bytes = await loading;
    const entries = decodeBlock(object.blocks[index] as Block, bytes, { from: first.entryId, ...limits });
    const [entry] = entries;
    if (entry?.position.entryId !== first.entryId) throw objectErrors.CORRUPT(key, `entry ${first.entryId} is missing`);
    // A single entry may be held for long, and must not keep its block in memory.
    return limits.entriesMax > 1 ? entries : [{ position: entry.position, payload: Buffer.from(entry.payload) }];
  }

  #block(object: EntryObject, index: number): Promise<Buffer> {
    const alone = (): Promise<Buffer> => this.#fetch(object, index, object.span(index, 0))[0] as Promise<Buffer>;
    // The damage may be in another block of the same request.
    const retryAlone = (error: Error): Promise<Buffer> => (objectErrors.CORRUPT.is(error) ? alone() : Promise.reject(error));
    return this.#blocks.get(blockKey(object, index))?.catch(retryAlone) ?? alone();
  }

  #readAhead(object: EntryObject, index: number): void {
    const here = blockKey(object, index);
    const behind = blockKey(object, index - 1);
    if (this.#readers.has(here)) return;
    const reader = this.#readers.get(behind);
    if (this.#readers.delete(behind)) this.#blocks.delete(behind);
    const following = object.blocks[index + 1];
    if (following === undefined) return;
    const share = cacheBytesMax / 2 / (this.#readers.size + 1);
    const aheadBytes = Math.min(aheadBytesMax, share, reader === undefined ? following.bytes : Math.max(following.bytes, reader.aheadBytes * growth));
    this.#readers.set(here, { aheadBytes, usedMs: this.#clock.monoMs() });
    for (let next = index + 1; next < object.blocks.length; next++) {
      if (this.#blocks.get(blockKey(object, next)) !== undefined) continue;
      const span = object.span(next, Math.min(requestBytesMax, aheadBytes / 2));
      const last = span.at(-1) as Block;
      if (last.offset + last.bytes - following.offset > aheadBytes) return;
      void this.#fetch(object, next, span);
    }
  }

  #fetch(object: EntryObject, index: number, span: readonly Block[]): Promise<Buffer>[] {
    const fetched = object.fetch(span, this.#stop);
    return span.map(({ bytes }, place) => {
      const block = fetched.then((all) => {
        this.totals.fetchedBytes += bytes;
        return all[place] as Buffer;
      });
      return this.#blocks.set(blockKey(object, index + place), bytes, block);
    });
  }
}
