import { entryHeaderBytes } from '@daybook/proto';
import { crc32cFromDigest, writeUint32 } from '@daybook/proto/internal';
import { crc32c } from '@daybook/runtime';
import { BufferViews } from '@daybook/runtime/internal';
import { readId } from '../files/batch-bytes.ts';
import { headerBytes, headerCodec } from '../files/file-header.ts';

/**
 * Bytes of an entry log, `<16 hex digits of the log id>.log`. All integers big endian. Never changed once written.
 *
 * Header, {@link logHeaderBytes}:
 *
 * | offset | size | field |
 * |---|---|---|
 * | 0 | 4 | `DBLG` |
 * | 4 | 4 | format version, 1 (persisted) |
 * | 8 | 8 | log id, as in the name; never used twice |
 * | 16 | 44 | 0 |
 * | 60 | 4 | CRC32C of the bytes before |
 *
 * Then records, one after another, sorted by (ledger, entry) within a flush:
 *
 * | offset | size | field |
 * |---|---|---|
 * | 0 | 4 | CRC32C of the bytes from 4 to the end |
 * | 4 | 4 | bytes of the entry |
 * | 8 | | the entry: ledger id, entry id, last-add-confirmed, length, digest, payload |
 */
export const logHeaderBytes = headerBytes;
export const logRecordHeaderBytes = 8;
const formatVersion = 1; // persisted
const magic = 0x44424c47; // 'DBLG', persisted

const sources = new BufferViews();
const sizeField = Buffer.alloc(4);

export function logFileName(logId: number): string {
  return `${logId.toString(16).padStart(16, '0')}.log`;
}

export function logIdIn(name: string): number | undefined {
  const match = /^([0-9a-f]{16})\.(log|idx)$/.exec(name);
  const id = match === null ? Number.NaN : Number.parseInt(match[1] as string, 16);
  return Number.isSafeInteger(id) && id > 0 ? id : undefined;
}

export const { encode: encodeLogHeader, decode: decodeLogHeader } = headerCodec(magic, formatVersion);

/** The entry in `source[start, end)`. */
export interface EntryRange {
  readonly source: Buffer;
  readonly start: number;
  readonly end: number;
  /** The record's CRC is derived from the entry's digest. An entry that does not match its digest is stored as a damaged record. */
  readonly hasCrc32cDigest?: boolean;
}

/** Puts the record of an entry at `at` and returns where the next one goes. */
export function encodeLogRecord(target: Buffer, at: number, entry: EntryRange): number {
  const bytes = entry.end - entry.start;
  const end = at + logRecordHeaderBytes + bytes;
  writeUint32(target, at + 4, bytes);
  writeUint32(sizeField, 0, bytes);
  const view = sources.of(entry.source, entry.start, entry.end);
  target.set(view, at + logRecordHeaderBytes);
  const seed = crc32c(sizeField);
  writeUint32(target, at, entry.hasCrc32cDigest === true ? crc32cFromDigest(view, seed) : crc32c(view, seed));
  return end;
}

interface RecordRange {
  readonly start: number;
  readonly end: number;
  /** The ledger client verifies the entry's digest instead. */
  readonly skipsChecksum?: boolean | undefined;
}

/** The entry in the record that fills `range`, if the record is whole and is that of this very entry. */
export function decodeLogRecord(
  bytes: Buffer,
  ledgerId: number,
  entryId: number,
  range: RecordRange = { start: 0, end: bytes.length },
): Buffer | undefined {
  return isLogRecord(bytes, range, ledgerId, entryId) ? sources.of(bytes, range.start + logRecordHeaderBytes, range.end) : undefined;
}

/** Whether the record of this very entry, whole, fills `bytes[start, end)`. */
export function isLogRecord(bytes: Buffer, { start, end, skipsChecksum }: RecordRange, ledgerId: number, entryId: number): boolean {
  if (end > bytes.length || end - start < logRecordHeaderBytes + entryHeaderBytes) return false;
  if (bytes.readUInt32BE(start + 4) !== end - start - logRecordHeaderBytes) return false;
  if (readId(bytes, start + 8) !== ledgerId || readId(bytes, start + 16) !== entryId) return false;
  return skipsChecksum === true || crc32c(sources.of(bytes, start + 4, end)) === bytes.readUInt32BE(start);
}
