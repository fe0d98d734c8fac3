/*
 * An object that holds entries in ascending position order. Persisted; integers are big-endian.
 *
 *   header       8   "DBEO", u32 version
 *   blocks           per entry: u32 entry id minus the block's first, u32 length, payload. One ledger per block.
 *   description      a JSON object in UTF-8
 *   index       28   per block: u64 ledger id, u64 first entry id, u32 entries, u32 bytes, u32 CRC-32C of the block
 *   footer      20   u32 description bytes, u32 blocks, u32 CRC-32C from the description up to here, the header again
 */
import { comparePositions, type EntryId, type LedgerId, type Position } from '@daybook/proto';
import { crc32c, invariant } from '@daybook/runtime';
import { jsonShapeFault } from '@daybook/runtime/internal';
import type { StoredEntry } from '../../managed-ledger-api.ts';
import { objectErrors } from './object-store.ts';

const version = 1;
export const objectHeader: Buffer = Buffer.from([...Buffer.from('DBEO'), 0, 0, 0, version]);
const entryHeaderBytes = 8;
const indexRowBytes = 28;
const footerBytes = 20;
/** The end of the footer, which the trailer's checksum does not cover. It begins with that checksum. */
export const uncheckedBytes = 12;
const trailerBytesMax = 512 * 1024 * 1024;
/** Written blocks are much smaller. */
const blockBytesLimit = 128 * 1024 * 1024;

/** Says what the entries are, for a reader that has only the object. */
export type ObjectDescription = Readonly<Record<string, unknown>>;

export interface Block {
  readonly first: Position;
  readonly entriesCount: number;
  readonly offset: number;
  readonly bytes: number;
  readonly checksum: number;
}

export interface Trailer {
  readonly description: ObjectDescription;
  readonly blocks: readonly Block[];
  /** Covers the description and, through the index, every entry. */
  readonly checksum: number;
}

/** Produces an object's bytes after the header: call `add` any number of times, then `finish`. */
export class ObjectEncoder {
  readonly #blockBytesMax: number;
  readonly #index: Buffer[] = [];
  #pending: StoredEntry[] = [];
  #pendingBytes = 0;

  /** An entry larger than `blockBytesMax` gets a block of its own. */
  constructor(blockBytesMax: number) {
    this.#blockBytesMax = blockBytesMax;
  }

  /** Returns the blocks that these entries complete. */
  add(entries: readonly StoredEntry[]): Buffer[] {
    const blocks: Buffer[] = [];
    for (const entry of entries) {
      const last = this.#pending.at(-1)?.position;
      const bytes = entryHeaderBytes + entry.payload.length;
      if (last !== undefined) {
        invariant(comparePositions(last, entry.position) < 0, 'the entries of an object must ascend');
        if (last.ledgerId !== entry.position.ledgerId || this.#pendingBytes + bytes > this.#blockBytesMax) blocks.push(this.#block());
      }
      this.#pending.push(entry);
      this.#pendingBytes += bytes;
    }
    return blocks;
  }

  finish(description: ObjectDescription): { chunks: Buffer[]; checksum: number } {
    const blocks = this.#pending.length > 0 ? [this.#block()] : [];
    const text = Buffer.from(JSON.stringify(description));
    const trailer = Buffer.concat([text, ...this.#index, Buffer.alloc(12), objectHeader]);
    const footer = trailer.length - footerBytes;
    trailer.writeUInt32BE(text.length, footer);
    trailer.writeUInt32BE(this.#index.length, footer + 4);
    const checksum = crc32c(trailer.subarray(0, footer + 8));
    trailer.writeUInt32BE(checksum, footer + 8);
    return { chunks: [...blocks, trailer], checksum };
  }

  #block(): Buffer {
    const first = (this.#pending[0] as StoredEntry).position;
    const block = Buffer.allocUnsafe(this.#pendingBytes);
    let offset = 0;
    for (const { position, payload } of this.#pending) {
      block.writeUInt32BE(position.entryId - first.entryId, offset);
      block.writeUInt32BE(payload.length, offset + 4);
      block.set(payload, offset + entryHeaderBytes);
      offset += entryHeaderBytes + payload.length;
    }
    const row = Buffer.alloc(indexRowBytes);
    row.writeBigUInt64BE(BigInt(first.ledgerId), 0);
    row.writeBigUInt64BE(BigInt(first.entryId), 8);
    row.writeUInt32BE(this.#pending.length, 16);
    row.writeUInt32BE(block.length, 20);
    row.writeUInt32BE(crc32c(block), 24);
    this.#index.push(row);
    this.#pending = [];
    this.#pendingBytes = 0;
    return block;
  }
}

/** The size of description, index and footer, from the last bytes of an object. */
export function trailerBytesOf(key: string, tail: Buffer): number {
  const footer = tail.subarray(-footerBytes);
  if (footer.length < footerBytes || footer.compare(objectHeader, 0, 4, 12, 16) !== 0) throw objectErrors.CORRUPT(key, 'it has no footer');
  if (footer.readUInt32BE(16) !== version) throw objectErrors.NEWER_FORMAT(key, footer.readUInt32BE(16));
  const bytes = footer.readUInt32BE(0) + footer.readUInt32BE(4) * indexRowBytes + footerBytes;
  if (bytes > trailerBytesMax) throw objectErrors.CORRUPT(key, 'its footer is invalid');
  return bytes;
}

export function checkTrailer(key: string, tail: Buffer, checksum: number): void {
  if (tail.readUInt32BE(tail.length - uncheckedBytes) !== checksum) throw objectErrors.CORRUPT(key, 'checksum mismatch in the index');
}

export function decodeTrailer(key: string, trailer: Buffer, objectBytes: number): Trailer {
  const footer = trailer.length - footerBytes;
  const checksum = trailer.readUInt32BE(footer + 8);
  checkTrailer(key, trailer, crc32c(trailer.subarray(0, -uncheckedBytes)));
  const descriptionBytes = trailer.readUInt32BE(footer);
  const blocks: Block[] = [];
  let offset = objectHeader.length;
  for (let row = descriptionBytes; row < footer; row += indexRowBytes) {
    const first = { ledgerId: Number(trailer.readBigUInt64BE(row)) as LedgerId, entryId: Number(trailer.readBigUInt64BE(row + 8)) as EntryId };
    const bytes = trailer.readUInt32BE(row + 20);
    if (bytes > blockBytesLimit) throw objectErrors.CORRUPT(key, 'its index is invalid');
    blocks.push({ first, entriesCount: trailer.readUInt32BE(row + 16), offset, bytes, checksum: trailer.readUInt32BE(row + 24) });
    offset += bytes;
  }
  if (offset + trailer.length !== objectBytes) throw objectErrors.CORRUPT(key, 'its size does not match its index');
  const excess = jsonShapeFault(trailer.subarray(0, descriptionBytes), { depth: 1000 });
  if (excess !== undefined) throw objectErrors.CORRUPT(key, excess);
  return { description: JSON.parse(trailer.toString('utf8', 0, descriptionBytes)), blocks, checksum };
}

export function checkBlock(key: string, block: Block, bytes: Buffer): void {
  if (bytes.length !== block.bytes || crc32c(bytes) !== block.checksum)
    throw objectErrors.CORRUPT(key, `checksum mismatch in the block at byte ${block.offset}`);
}

/** The entries of a checked block from entry id `from` on; at least one if there is any. Payloads are views of `bytes`. */
export function decodeBlock({ first }: Block, bytes: Buffer, { from = 0, entriesMax = Infinity, bytesMax = Infinity } = {}): StoredEntry[] {
  const entries: StoredEntry[] = [];
  for (let offset = 0, takenBytes = 0; offset < bytes.length;) {
    const entryId = (first.entryId + bytes.readUInt32BE(offset)) as EntryId;
    const start = offset + entryHeaderBytes;
    offset = start + bytes.readUInt32BE(offset + 4);
    if (entryId < from) continue;
    takenBytes += offset - start;
    if (entries.length > 0 && (entries.length >= entriesMax || takenBytes > bytesMax)) break;
    entries.push({ position: { ledgerId: first.ledgerId, entryId }, payload: bytes.subarray(start, offset) });
  }
  return entries;
}
