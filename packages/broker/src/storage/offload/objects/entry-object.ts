import { comparePositions, type Position } from '@daybook/proto';
import { crc32c } from '@daybook/runtime';
import { partitionPoint } from '@daybook/runtime/internal';
import type { StoredEntry } from '../../managed-ledger-api.ts';
import {
  type Block,
  checkBlock,
  checkTrailer,
  decodeBlock,
  decodeTrailer,
  type ObjectDescription,
  ObjectEncoder,
  objectHeader,
  type Trailer,
  trailerBytesOf,
  uncheckedBytes,
} from './entry-object-format.ts';
import { type ListedObject, type ObjectStore, objectErrors } from './object-store.ts';

const blockBytesDefault = 256 * 1024;
/** Usually holds the whole trailer, so that opening takes one request. */
const tailBytes = 64 * 1024;
const scanBytesMax = 4 * 1024 * 1024;

/** What to record about an object, to open it and to detect that it was replaced. */
export interface WrittenObject extends ListedObject {
  readonly checksum: number;
  readonly entriesCount: number;
}

export interface ObjectContent {
  readonly description: ObjectDescription;
  /** In ascending position order. They may span ledgers and have gaps. */
  readonly batches: AsyncIterable<readonly StoredEntry[]> | Iterable<readonly StoredEntry[]>;
  readonly blockBytesMax?: number;
}

/** Streams entries into an object. */
export async function writeEntryObject(store: ObjectStore, key: string, content: ObjectContent, stop?: AbortSignal): Promise<WrittenObject> {
  const written = { key, bytes: 0, checksum: 0, entriesCount: 0 };
  const counted = (chunks: Buffer[]): Buffer[] => {
    for (const chunk of chunks) written.bytes += chunk.length;
    return chunks;
  };
  async function* encode(): AsyncGenerator<Buffer> {
    const encoder = new ObjectEncoder(content.blockBytesMax ?? blockBytesDefault);
    yield* counted([objectHeader]);
    for await (const batch of content.batches) {
      written.entriesCount += batch.length;
      yield* counted(encoder.add(batch));
    }
    const { chunks, checksum } = encoder.finish(content.description);
    written.checksum = checksum;
    yield* counted(chunks);
  }
  await store.put(key, encode(), stop);
  return written;
}

/** Reads an object with ranged requests. Every call rejects with `OBJECT_CORRUPT` rather than return damaged data. */
export class EntryObject {
  readonly key: string;
  readonly description: ObjectDescription;
  readonly blocks: readonly Block[];
  readonly checksum: number;
  readonly #store: ObjectStore;

  private constructor(store: ObjectStore, key: string, { description, blocks, checksum }: Trailer) {
    this.#store = store;
    this.key = key;
    this.description = description;
    this.blocks = blocks;
    this.checksum = checksum;
  }

  /** Takes a result of {@link writeEntryObject} or of `store.list`. */
  static async open(
    store: ObjectStore,
    { key, bytes, checksum }: ListedObject & { readonly checksum?: number },
    stop?: AbortSignal,
  ): Promise<EntryObject> {
    const readLast = async (count: number): Promise<Buffer> => {
      if (count > bytes) throw objectErrors.CORRUPT(key, 'its footer is invalid');
      // The extra byte reveals an object that is too long.
      const found = await store.get(key, { offset: bytes - count, bytes: count + 1 }, stop);
      if (found.length !== count) throw objectErrors.CORRUPT(key, `its size is not ${bytes} bytes`);
      return found;
    };
    const tail = await readLast(Math.min(bytes, tailBytes));
    const trailerBytes = trailerBytesOf(key, tail);
    // A damaged footer can declare any size, so a large trailer is checked in pieces before it is loaded.
    if (trailerBytes > scanBytesMax && trailerBytes <= bytes) {
      let sum = 0;
      for (let offset = bytes - trailerBytes, end = bytes - uncheckedBytes; offset < end; offset += scanBytesMax)
        sum = crc32c(await store.get(key, { offset, bytes: Math.min(scanBytesMax, end - offset) }, stop), sum);
      checkTrailer(key, tail, sum);
    }
    const trailer = decodeTrailer(key, trailerBytes <= tail.length ? tail.subarray(-trailerBytes) : await readLast(trailerBytes), bytes);
    if (checksum !== undefined && checksum !== trailer.checksum) throw objectErrors.CORRUPT(key, 'it is not the object that was written');
    return new EntryObject(store, key, trailer);
  }

  /** The index of the last block that starts at or before `position`; -1 if there is none. */
  blockAt(position: Position): number {
    return partitionPoint(0, this.blocks.length, (index) => comparePositions((this.blocks[index] as Block).first, position) <= 0) - 1;
  }

  /** The blocks from `index` on that fit in `bytesMax`, and at least one. */
  span(index: number, bytesMax: number): Block[] {
    const start = (this.blocks[index] as Block).offset;
    const fits = (block: Block | undefined): boolean => block !== undefined && block.offset + block.bytes - start <= bytesMax;
    let end = index + 1;
    while (fits(this.blocks[end])) end++;
    return this.blocks.slice(index, end);
  }

  /** Fetches adjacent blocks with one request and checks them. */
  async fetch(span: readonly Block[], stop?: AbortSignal): Promise<Buffer[]> {
    const { offset } = span[0] as Block;
    const found = await this.#store.get(this.key, { offset, bytes: span.reduce((sum, { bytes }) => sum + bytes, 0) }, stop);
    return span.map((block) => {
      const bytes = found.subarray(block.offset - offset, block.offset - offset + block.bytes);
      checkBlock(this.key, block, bytes);
      return bytes;
    });
  }

  /** All entries, a block at a time. */
  async *batches(stop?: AbortSignal): AsyncGenerator<StoredEntry[]> {
    for await (const [block, bytes] of this.#scan(stop)) yield decodeBlock(block, bytes);
  }

  /** Reads and checks every byte. `onBlock` can report progress or set the pace. */
  async verify(stop?: AbortSignal, onBlock?: (bytes: number) => Promise<void> | void): Promise<void> {
    const header = await this.#store.get(this.key, { offset: 0, bytes: objectHeader.length }, stop);
    if (!header.equals(objectHeader)) throw objectErrors.CORRUPT(this.key, 'its header is invalid');
    for await (const [block] of this.#scan(stop)) await onBlock?.(block.bytes);
  }

  async *#scan(stop: AbortSignal | undefined): AsyncGenerator<[Block, Buffer]> {
    for (let index = 0; index < this.blocks.length;) {
      for (const bytes of await this.fetch(this.span(index, scanBytesMax), stop)) yield [this.blocks[index++] as Block, bytes];
    }
  }
}
