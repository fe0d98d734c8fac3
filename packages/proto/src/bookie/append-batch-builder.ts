import { invariant } from '@daybook/runtime';
import type { Digest } from '../digest.ts';
import { encodeEntry, entryEntryId, entryHeaderBytes } from '../entry.ts';
import type { EntryId } from '../ids.ts';
import {
  type AppendBatch,
  type BatchHead,
  batchBytesDefault,
  batchHeaderBytes,
  batchTableEntryBytes,
  entriesCountMax,
  entryBytesInBatch,
  viewAppendBatch,
  writeBatchHead,
  writeTableEntry,
} from './append-batch.ts';

/** The small remainder of a turn is usually followed by a full batch, which would have to grow. */
const hintDecay = 0.75;

export interface AppendBatchBuilderOptions extends BatchHead {
  readonly digest: Digest;
  /** Soft limit of a batch's bytes; a single larger entry still makes a batch. Default {@link batchBytesDefault}. */
  readonly batchBytesLimit?: number;
  /** Returns at least so many bytes, with any content. Default `Buffer.allocUnsafe`. */
  readonly allocate?: (bytes: number) => Buffer;
  /** Takes back a result of `allocate` that a batch has outgrown. */
  readonly release?: (buffer: Buffer) => void;
}

/**
 * Collects the entries of one ledger into one blob after another, each entry written (and digested) straight into its final place: the hottest code of a
 * broker, so nothing is allocated per entry. Entries are written from `#entriesStart` on, with room for the table in front; `finish` puts header and table
 * right before them, wherever that is, so nothing moves. Room for both grows by doubling and starts from what the last batch needed.
 *
 * One builder per writer, used again after each `finish`; an empty one holds no memory. It never touches a blob that it has handed out.
 */
export class AppendBatchBuilder {
  readonly #head: BatchHead;
  readonly #digest: Digest;
  readonly #bytesLimit: number;
  readonly #allocate: (bytes: number) => Buffer;
  readonly #release: ((buffer: Buffer) => void) | undefined;
  #buffer: Buffer | undefined;
  #entriesStart = 0;
  #end = 0;
  #count = 0;
  #lastEntryId = -1;
  #firstEntryId = -1;
  /** Last entry of the batch before; -1 for none. */
  #previousEntryId = -1;
  /** Where each entry after the first begins, relative to the first. Undefined for a single entry. */
  #starts: number[] | undefined;
  /** Room to make for the next batch, half as much again as recent ones needed. A run of single entries predicts exactly one. */
  #tableEntriesHint = 1;
  #entriesBytesHint = 0;

  constructor(options: AppendBatchBuilderOptions) {
    const { ledgerId, masterKey, isRecovery, isDeferredSync = false } = options;
    this.#head = { ledgerId, masterKey, isRecovery, isDeferredSync };
    this.#digest = options.digest;
    this.#bytesLimit = options.batchBytesLimit ?? batchBytesDefault;
    this.#allocate = options.allocate ?? Buffer.allocUnsafe;
    this.#release = options.release;
  }

  get count(): number {
    return this.#count;
  }

  /** Bytes of the batch as it stands; 0 when it is empty. */
  get bytes(): number {
    return this.#count === 0 ? 0 : batchHeaderBytes + this.#count * batchTableEntryBytes + this.#end - this.#entriesStart;
  }

  /** Whether an entry with that payload belongs into this batch; always true for an empty one. Otherwise `finish` first. */
  hasRoomFor(payloadBytes: number): boolean {
    if (this.#count === 0) return true;
    return this.#count < entriesCountMax && this.bytes + entryBytesInBatch(this.#digest, payloadBytes) <= this.#bytesLimit;
  }

  /** Copies the payload. Ids ascend; {@link hasRoomFor} was asked. `length` is that of the entry header: all payload bytes up to and including this one. */
  add(entryId: EntryId, lastAddConfirmed: EntryId, length: number, payload: Uint8Array, checkedFrom?: number): void {
    invariant(entryId > this.#lastEntryId || this.#count === 0, 'entries are added in ascending order');
    const buffer = this.#makeRoom(entryHeaderBytes + this.#digest.bytes + payload.length);
    if (this.#count++ === 0) this.#firstEntryId = entryId;
    else {
      this.#starts ??= [];
      this.#starts.push(this.#end - this.#entriesStart);
    }
    this.#lastEntryId = entryId;
    this.#end = encodeEntry(buffer, this.#end, this.#head.ledgerId, entryId, lastAddConfirmed, length, payload, this.#digest, checkedFrom);
  }

  /** The batch; the builder is empty again. */
  finish(): AppendBatch {
    const buffer = this.#buffer;
    invariant(buffer !== undefined && this.#count > 0, 'a batch has at least one entry');
    const entriesOffset = batchHeaderBytes + this.#count * batchTableEntryBytes;
    const start = this.#entriesStart - entriesOffset;
    const distance = this.#head.isDeferredSync === true && this.#previousEntryId >= 0 ? this.#firstEntryId - this.#previousEntryId : 0;
    writeBatchHead(buffer, start, this.#head, this.#count, distance);
    this.#previousEntryId = this.#lastEntryId;
    this.#writeTable(buffer, start, entriesOffset);
    const bytes = this.#end - start === buffer.length ? buffer : buffer.subarray(start, this.#end);
    this.#tableEntriesHint = Math.max(this.#count + (this.#count >> 1), Math.floor(this.#tableEntriesHint * hintDecay));
    this.#entriesBytesHint = Math.min(Math.ceil(((this.#end - this.#entriesStart) * this.#tableEntriesHint) / this.#count), this.#bytesLimit);
    this.#buffer = undefined;
    this.#starts = undefined;
    this.#count = 0;
    return viewAppendBatch(bytes, this.#digest.type === 'CRC32C');
  }

  #writeTable(buffer: Buffer, start: number, entriesOffset: number): void {
    const entriesBytes = this.#end - this.#entriesStart;
    let entryStart = 0;
    for (let index = 0, at = start + batchHeaderBytes; index < this.#count; index++, at += batchTableEntryBytes) {
      const next = index + 1 < this.#count ? (this.#starts?.[index] as number) : entriesBytes;
      writeTableEntry(buffer, at, entryEntryId(buffer, this.#entriesStart + entryStart), entriesOffset + entryStart, next - entryStart);
      entryStart = next;
    }
  }

  /** A buffer with room for one more line in the table and `entryBytes` after the last entry. */
  #makeRoom(entryBytes: number): Buffer {
    const buffer = this.#buffer;
    if (buffer === undefined) return this.#begin(entryBytes);
    const hasTableRoom = batchHeaderBytes + (this.#count + 1) * batchTableEntryBytes <= this.#entriesStart;
    if (hasTableRoom && this.#end + entryBytes <= buffer.length) return buffer;
    const used = this.#end - this.#entriesStart;
    const room = this.#end + entryBytes <= buffer.length ? buffer.length - this.#entriesStart : Math.max(2 * used, used + entryBytes);
    const tableEntries = hasTableRoom ? (this.#entriesStart - batchHeaderBytes) / batchTableEntryBytes : Math.min(2 * this.#count, entriesCountMax);
    const entriesStart = batchHeaderBytes + tableEntries * batchTableEntryBytes;
    const grown = this.#allocate(entriesStart + room);
    buffer.copy(grown, entriesStart, this.#entriesStart, this.#end);
    this.#release?.(buffer);
    this.#buffer = grown;
    this.#entriesStart = entriesStart;
    this.#end = entriesStart + used;
    return grown;
  }

  #begin(entryBytes: number): Buffer {
    this.#entriesStart = batchHeaderBytes + this.#tableEntriesHint * batchTableEntryBytes;
    this.#end = this.#entriesStart;
    this.#buffer = this.#allocate(this.#entriesStart + Math.max(this.#entriesBytesHint, entryBytes));
    return this.#buffer;
  }
}
