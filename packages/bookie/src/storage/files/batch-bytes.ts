import { readInt64, readUint32 } from '@daybook/proto/internal';
import { partitionPoint } from '@daybook/runtime/internal';

/**
 * Looks into an append batch's bytes (AppendBatch in proto has the field table) where they lie, in the write cache or in a journal record, without an
 * object per entry. `at` is where the batch starts in `bytes`.
 */
const tableOffset = 40;
const rowBytes = 16;

export function countIn(bytes: Buffer, at: number): number {
  return readUint32(bytes, at + 4);
}

export function entryIdIn(bytes: Buffer, at: number, index: number): number {
  return readInt64(bytes, at + tableOffset + index * rowBytes);
}

/** Where the entry starts in `bytes`. */
export function entryStartIn(bytes: Buffer, at: number, index: number): number {
  return at + readUint32(bytes, at + tableOffset + index * rowBytes + 8);
}

export function entryBytesIn(bytes: Buffer, at: number, index: number): number {
  return readUint32(bytes, at + tableOffset + index * rowBytes + 12);
}

/** The row of `entryId`, or -1. */
export function indexOfEntry(bytes: Buffer, at: number, entryId: number): number {
  const count = countIn(bytes, at);
  const dense = entryId - entryIdIn(bytes, at, 0);
  if (dense >= 0 && dense < count && entryIdIn(bytes, at, dense) === entryId) return dense;
  const index = partitionPoint(0, count, (row) => entryIdIn(bytes, at, row) < entryId);
  return index < count && entryIdIn(bytes, at, index) === entryId ? index : -1;
}

/** Reads an id of 64 bits; ids above 2^53 come out inexact and match nothing. */
export function readId(bytes: Buffer, at: number): number {
  return bytes.readUInt32BE(at) * 0x1_0000_0000 + bytes.readUInt32BE(at + 4);
}

export function writeId(target: Buffer, id: number, at: number): void {
  target.writeUInt32BE(Math.floor(id / 0x1_0000_0000), at);
  target.writeUInt32BE(id % 0x1_0000_0000, at + 4);
}
