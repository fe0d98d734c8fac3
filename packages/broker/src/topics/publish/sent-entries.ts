import { batchIn, decodeMessage, type EntryId, type LedgerId } from '@daybook/proto';
import type { StoredSends } from '../../common/contract/idempotency.ts';
import type { MessageFacts } from '../../common/contract/topic.ts';

/** The number of an entry's messages if their sequence ids are consecutive, or else the distance of each id from the first. */
type Shape = number | readonly number[];

/** A producer's sequence ids are filed in blocks of this size. An entry belongs to the block of its first message. Persisted. */
export const blockSize = 16_384;
/** Keeps a record far below the size limit of an entry. */
const numbersPerRecordMax = 40_000;
const idBytes = 8;
const idsMin = 8;

/**
 * A record is a JSON list of steps, each from one entry to the next. A list holds the differences of the ledger ids, entry ids and first
 * sequence ids, and the new shape. A positive number is the difference of the sequence ids, for the next entry in the log with the same
 * shape. A negative number repeats such a step so many times. Persisted.
 */
type Step = number | readonly [ledgerIds: number, entryIds: number, sequenceIds: number, Shape];

/** The entries of one producer since the last snapshot. Publishing allocates nothing here, unless the ids of a batch have gaps. */
export class SentEntries {
  readonly producerName: string;
  /** Both have an item for each entry, also for those in flight. Storing a bigint is much cheaper than converting it. */
  #firstIds = new DataView(new ArrayBuffer(idsMin * idBytes));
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
    const offset = this.#shapes.length * idBytes;
    if (offset === this.#firstIds.byteLength) this.#moveIds(0, this.#shapes.length);
    this.#firstIds.setBigInt64(offset, facts.sequenceId, true);
    this.#shapes.push(facts.messagesInBatch === undefined ? 1 : batchShape(entry, facts));
  }

  /** The oldest `count` entries in flight are stored. */
  stored(ledgerId: LedgerId, first: EntryId, count: number): void {
    this.#runs.push(ledgerId, first, count);
    this.#confirmedCount += count;
  }

  failed(count: number): void {
    new Uint8Array(this.#firstIds.buffer).copyWithin(this.#confirmedCount * idBytes, (this.#confirmedCount + count) * idBytes);
    this.#shapes.splice(this.#confirmedCount, count);
  }

  /** Removes the confirmed entries, and returns them as records, each with its block. */
  take(): [block: number, record: string][] {
    const encoder = new StepEncoder();
    const runs = this.#runs;
    const ids = this.#firstIds;
    let index = 0;
    for (let at = 0; at < runs.length; at += 3)
      for (let offset = 0; offset < (runs[at + 2] as number); offset++, index++) {
        const firstId = ids.getInt32(index * idBytes + 4, true) * 2 ** 32 + ids.getUint32(index * idBytes, true);
        encoder.add(runs[at] as number, (runs[at + 1] as number) + offset, firstId, this.#shapes[index] as Shape);
      }
    this.#shapes.splice(0, index);
    this.#moveIds(index, this.#shapes.length);
    this.#runs = [];
    this.#confirmedCount = 0;
    return encoder.records.map(({ block, steps }) => [block, JSON.stringify(steps)]);
  }

  /** Keeps `count` ids from this index on, with room for as many more. */
  #moveIds(first: number, count: number): void {
    const bytes = new Uint8Array(Math.max(idsMin, 2 * count) * idBytes);
    bytes.set(new Uint8Array(this.#firstIds.buffer, first * idBytes, count * idBytes));
    this.#firstIds = new DataView(bytes.buffer);
  }
}

function batchShape(entry: Uint8Array, { messagesInBatch = 1, sequenceId: first, highestSequenceId = first, batched }: MessageFacts): Shape {
  if (Number(highestSequenceId - first) + 1 === messagesInBatch) return messagesInBatch;
  const messages = batched ?? batchIn(decodeMessage(Buffer.from(entry.buffer, entry.byteOffset, entry.length)))?.map(({ metadata }) => metadata);
  if (highestSequenceId - first >= 2n ** 31n) return messages?.map(({ sequenceId = first }) => Number(sequenceId - first)) ?? 1;
  const firstBits = lowBitsOf(first);
  return messages?.map(({ sequenceId = first }) => (lowBitsOf(sequenceId) - firstBits) | 0) ?? 1;
}

const scratch = new DataView(new ArrayBuffer(idBytes));

/** Unlike arithmetic on bigints, this allocates nothing. */
function lowBitsOf(id: bigint): number {
  scratch.setBigInt64(0, id, true);
  return scratch.getInt32(0, true);
}

class StepEncoder {
  readonly records: { readonly block: number; readonly steps: Step[] }[] = [];
  #steps: Step[] = [];
  #numbersCount = 0;
  #blockStart = Number.NaN;
  /** Of the entry before. */
  #ledgerId = 0;
  #entryId = 0;
  #firstId = 0;
  #shape: Shape = 0;
  /** The last step if it is a number, and how often it has been repeated. */
  #stride = 0;
  #repeatsCount = 0;

  add(ledgerId: number, entryId: number, firstId: number, shape: Shape): void {
    const isInBlock = firstId >= this.#blockStart && firstId < this.#blockStart + blockSize;
    if (!isInBlock || this.#numbersCount >= numbersPerRecordMax) this.#beginRecord(Math.floor(firstId / blockSize));
    const stride = firstId - this.#firstId;
    if (ledgerId === this.#ledgerId && entryId === this.#entryId + 1 && shape === this.#shape && stride > 0) this.#addStride(stride | 0);
    else {
      this.#steps.push([ledgerId - this.#ledgerId, entryId - this.#entryId, stride, shape]);
      this.#numbersCount += 4 + (typeof shape === 'number' ? 0 : shape.length);
      this.#stride = 0;
    }
    this.#ledgerId = ledgerId;
    this.#entryId = entryId;
    this.#firstId = firstId;
    this.#shape = shape;
  }

  #addStride(stride: number): void {
    this.#repeatsCount = stride === this.#stride ? this.#repeatsCount + 1 : 0;
    this.#stride = stride;
    if (this.#repeatsCount > 1) this.#steps[this.#steps.length - 1] = -this.#repeatsCount;
    else {
      this.#steps.push(this.#repeatsCount === 0 ? stride : -1);
      this.#numbersCount++;
    }
  }

  #beginRecord(block: number): void {
    this.#steps = [];
    this.records.push({ block, steps: this.#steps });
    this.#numbersCount = 0;
    this.#blockStart = block * blockSize;
    this.#ledgerId = 0;
    this.#entryId = 0;
    this.#firstId = 0;
    this.#shape = 0;
  }
}

/** The entries of a record that hold any sequence id from `firstWanted` to `lastWanted`. */
export function* sendsIn(record: string, firstWanted: number, lastWanted: number): Generator<StoredSends> {
  let ledgerId = 0;
  let entryId = 0;
  let firstId = 0;
  let stride = 0;
  let shape: Shape = 1;
  for (const step of JSON.parse(record) as Step[]) {
    const isNumber = typeof step === 'number';
    if (!isNumber) {
      ledgerId = ledgerId + step[0];
      entryId = entryId + step[1] - 1;
      stride = step[2];
      shape = step[3];
    } else if (step > 0) stride = step;
    for (let left = isNumber && step < 0 ? -step : 1; left > 0; left--) {
      entryId++;
      firstId += stride;
      const lastId = firstId + (typeof shape === 'number' ? shape - 1 : (shape.at(-1) ?? 0));
      if (firstId > lastWanted || lastId < firstWanted) continue;
      const distances = typeof shape === 'number' ? [...Array(shape).keys()] : shape;
      yield [ledgerId as LedgerId, entryId as EntryId, distances.map((distance) => firstId + distance - firstWanted)];
    }
  }
}
