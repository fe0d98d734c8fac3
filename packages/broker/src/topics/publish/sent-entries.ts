import { batchIn, decodeMessage, type EntryId, type LedgerId } from '@daybook/proto';
import type { StoredSends } from '../../common/contract/resends.js';
import type { MessageFacts } from '../../common/contract/topic.js';

/** The number of an entry's messages if their sequence ids are consecutive, or else the distance of each id from the first. */
type Shape = number | readonly number[];

/** A producer's sequence ids are filed in blocks of this size. An entry belongs to the block of its first message. Persisted. */
export const blockSize = 16_384;
/** Keeps a record far below the size limit of an entry. */
const fieldsPerRecordMax = 40_000;

/*
 * A record is a JSON list with five fields for each series of entries that are consecutive in the log and in their sequence ids, and
 * have one shape: the ledger id, entry id and sequence id of the first, each as the difference from the series before; the shape;
 * and the number of entries. Persisted.
 */
const fieldsPerSeries = 5;

/** The entries of one producer since the last snapshot. Publishing allocates nothing here, unless the ids of a batch have gaps. */
export class SentEntries {
  readonly producerName: string;
  /** Both have an item for each entry, also for those in flight. */
  readonly #firstIds: number[] = [];
  readonly #shapes: Shape[] = [];
  /** The ledger id, first entry id and count of each run of confirmed entries. */
  #runs: number[] = [];
  #confirmedCount = 0;

  constructor(producerName: string) {
    this.producerName = producerName;
  }

  get confirmedCount(): number {
    return this.#confirmedCount;
  }

  published(entry: Uint8Array, facts: MessageFacts): void {
    const firstId = Number(facts.sequenceId);
    this.#firstIds.push(firstId);
    this.#shapes.push(facts.messagesInBatch === undefined ? 1 : batchShape(entry, facts, firstId));
  }

  /** The oldest `count` entries in flight are stored. */
  stored(ledgerId: LedgerId, first: EntryId, count: number): void {
    this.#runs.push(ledgerId, first, count);
    this.#confirmedCount += count;
  }

  failed(count: number): void {
    this.#firstIds.splice(this.#confirmedCount, count);
    this.#shapes.splice(this.#confirmedCount, count);
  }

  /** Removes the confirmed entries, and returns them as records, each with its block. */
  take(): [block: number, record: string][] {
    const encoder = new SeriesEncoder();
    const runs = this.#runs;
    let index = 0;
    for (let at = 0; at < runs.length; at += 3)
      for (let offset = 0; offset < (runs[at + 2] as number); offset++, index++)
        encoder.add(runs[at] as number, (runs[at + 1] as number) + offset, this.#firstIds[index] as number, this.#shapes[index] as Shape);
    this.#firstIds.splice(0, index);
    this.#shapes.splice(0, index);
    this.#runs = [];
    this.#confirmedCount = 0;
    return encoder.records.map(({ block, fields }) => [block, JSON.stringify(fields)]);
  }
}

function batchShape(entry: Uint8Array, { messagesInBatch = 1, highestSequenceId, batched }: MessageFacts, firstId: number): Shape {
  if (Number(highestSequenceId ?? firstId) - firstId + 1 === messagesInBatch) return messagesInBatch;
  const messages = batched ?? batchIn(decodeMessage(Buffer.from(entry.buffer, entry.byteOffset, entry.length)))?.map(({ metadata }) => metadata);
  return messages?.map(({ sequenceId }) => Number(sequenceId ?? firstId) - firstId) ?? 1;
}

class SeriesEncoder {
  readonly records: { readonly block: number; readonly fields: Shape[] }[] = [];
  #fields: Shape[] = [];
  #size = 0;
  #block = Number.NaN;
  /** Of the current series. */
  #ledgerId = 0;
  #entryId = 0;
  #firstId = 0;
  #shape: Shape = 0;
  #count = 0;

  add(ledgerId: number, entryId: number, firstId: number, shape: Shape): void {
    const block = Math.floor(firstId / blockSize);
    if (block !== this.#block || this.#size >= fieldsPerRecordMax) this.#beginRecord(block);
    const isNext = ledgerId === this.#ledgerId && entryId === this.#entryId + this.#count && shape === this.#shape;
    if (isNext && firstId === this.#firstId + this.#count * (shape as number)) {
      this.#fields[this.#fields.length - 1] = ++this.#count;
      return;
    }
    this.#fields.push(ledgerId - this.#ledgerId, entryId - this.#entryId, firstId - this.#firstId, shape, 1);
    this.#size += fieldsPerSeries + (typeof shape === 'number' ? 0 : shape.length);
    this.#ledgerId = ledgerId;
    this.#entryId = entryId;
    this.#firstId = firstId;
    this.#shape = shape;
    this.#count = 1;
  }

  #beginRecord(block: number): void {
    this.#fields = [];
    this.records.push({ block, fields: this.#fields });
    this.#size = 0;
    this.#block = block;
    this.#ledgerId = 0;
    this.#entryId = 0;
    this.#firstId = 0;
    this.#shape = 0;
  }
}

/** The entries of a record that hold any sequence id from `firstWanted` to `lastWanted`. */
export function* sendsIn(record: string, firstWanted: number, lastWanted: number): Generator<StoredSends> {
  const fields = JSON.parse(record) as Shape[];
  let [ledgerId, entryId, firstId] = [0, 0, 0];
  for (let at = 0; at < fields.length; at += fieldsPerSeries) {
    ledgerId += fields[at] as number;
    entryId += fields[at + 1] as number;
    firstId += fields[at + 2] as number;
    const shape = fields[at + 3] as Shape;
    const span = typeof shape === 'number' ? shape : (shape.at(-1) ?? 0) + 1;
    for (let index = Math.max(0, Math.floor((firstWanted - firstId) / span)); index < (fields[at + 4] as number); index++) {
      const start = firstId + index * span;
      if (start > lastWanted) break;
      const distances = typeof shape === 'number' ? [...Array(shape).keys()] : shape;
      yield [ledgerId as LedgerId, (entryId + index) as EntryId, distances.map((distance) => start + distance - firstWanted)];
    }
  }
}
