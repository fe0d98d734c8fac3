import { type BatchedMessage, comparePositions, type Position, type StoredMessage } from '@daybook/proto';
import { inOneSlice } from '@daybook/runtime/internal';
import { codecOf, isPlainBatch } from '../../../common/codecs/decompress.ts';
import type { Search } from '../../../common/contract/log-index.ts';
import { type ScanCursor, type ScanDirection, scanLimits } from '../../../common/contract/scan.ts';
import type { Delivery } from '../../../common/contract/topic.ts';
import { type MessageFilter, Subject } from '../../../common/filters/message-filter.ts';
import { ChunkJoiner, isLeadingChunk, qualifiedUuid } from '../../../common/payloads/chunks.ts';
import { batchedMetadata, plainMetadata } from '../../../common/payloads/message-line-format.ts';
import { readUnpacked, type Unpacked, type UnpackWork } from '../../../common/payloads/unpack.ts';
import { beforeAll, justBefore, type ManagedLedger, type StoredEntry } from '../../../storage/managed-ledger-api.ts';
import { earliestOf } from '../../../storage/position-order.ts';
import { isAbortedOrTrimmed } from '../../../storage/visibility.ts';
import { EntryDelivery } from '../base/decoded-entry.ts';
import { storedAtMs } from './entry-times.ts';
import { anyEntry, type IndexedLog, walkLog, windowLimits } from './log-walk.ts';
import { readPositions } from './read-positions.ts';

/** A step takes at most this much of a batch. */
const stepMax = { messages: 500, bytes: 256 * 1024 };

type Described = Pick<StoredMessage['metadata'], 'properties' | 'partitionKey'>;
type Content = Pick<StoredMessage, 'metadata' | 'payload'>;

/** A message as a consumer would get it: out of its batch, joined from its chunks and decompressed. */
export interface ScannedMessage extends Content {
  readonly position: Position;
  /** -1 and 0 outside a batch. */
  readonly batchIndex: number;
  readonly batchSize: number;
  /** Outside a batch, its entries as they are stored. */
  readonly stored: readonly (Content & { readonly position: Position })[];
  /** Why `payload` is not the message's value. */
  readonly fault?: string | undefined;
}

export interface ScanStep {
  readonly messages: readonly ScannedMessage[];
  /** Where the scan continues after them. */
  readonly cursor: ScanCursor;
  /** Set if there are messages. */
  readonly storedAtMs?: number;
}

export interface ScanRange extends Pick<Search, 'user' | 'isSkipped'> {
  readonly direction: ScanDirection;
  readonly from: ScanCursor;
  /** Only entries in (after, upTo] are read. */
  readonly after: Position;
  readonly upTo: Position;
  /** Leaves out the other messages. */
  readonly filter?: MessageFilter | undefined;
  /** Only narrows the entries that are read. Default: the filter's terms. */
  readonly terms?: Search['filter'] | undefined;
  /** How many entries the first search of the index looks for. */
  readonly expectedCount?: number;
}

export function cursorAfter({ ledgerId, entryId }: Position): ScanCursor {
  return { ledgerId, entryId: entryId + 1, index: 0 } as ScanCursor;
}

/** Reads a log's messages in short steps. It keeps no state that a later scan from a step's cursor would need. */
export class MessageReader {
  /** What has been read, including aborted entries and the search for chunks. */
  readonly cost = { messages: 0, bytes: 0 };
  /** The entries that the topic's index had to read first. */
  indexedCount = 0;
  readonly #log: ManagedLedger;
  readonly #source: IndexedLog;
  readonly #work: UnpackWork;

  constructor(source: IndexedLog, work: UnpackWork) {
    this.#log = source.log;
    this.#source = source;
    this.#work = work;
  }

  /** Whether it has used up its share of the limits of one request. */
  isSpent(sharesCount: number): boolean {
    const { messages, bytes } = this.cost;
    const isIndexSpent = this.indexedCount * sharesCount >= scanLimits.indexedEntries;
    return isIndexSpent || messages * sharesCount >= scanLimits.scannedMessages || bytes * sharesCount >= scanLimits.scannedBytes;
  }

  steps(range: ScanRange): AsyncGenerator<ScanStep> {
    return this.#steps(this.#entries(range), range);
  }

  /** Reads only the entries at these ascending positions. */
  stepsAt(positions: readonly Position[], filter: ScanRange['filter'], from: ScanCursor = cursorAfter(beforeAll)): AsyncGenerator<ScanStep> {
    return this.#steps(this.#entriesAt(positions), { direction: 'forward', from, filter });
  }

  async *#steps(
    entries: AsyncIterable<StoredEntry | Position>,
    { direction, from, filter }: Pick<ScanRange, 'direction' | 'from' | 'filter'>,
  ): AsyncGenerator<ScanStep> {
    const isForward = direction === 'forward';
    for await (const entry of entries) {
      if (!('payload' in entry)) {
        yield { messages: [], cursor: cursorAfter(entry) };
        continue;
      }
      const { position } = entry;
      const cursor = isForward ? cursorAfter(position) : { index: 0, ...position };
      const message = (await this.#decode(entry))?.message;
      if (message === undefined || isLeadingChunk(message.metadata)) yield { messages: [], cursor };
      else if (isPlainBatch(message)) yield* this.#batchSteps(entry, message, { isForward, cursor, from, filter });
      // An encrypted batch has the key of only one of its messages.
      else if (filter !== undefined && (message.metadata.messagesInBatch !== undefined || !filter.matches(new Subject(message.metadata))))
        yield { messages: [], cursor };
      // A cursor inside an entry that is no batch lies after its only message.
      else if (isForward && from.index > 0 && comparePositions(position, from) === 0) yield { messages: [], cursor };
      else
        yield { messages: [asStored(position, message) ?? (await this.#single(entry, message))], cursor, storedAtMs: storedAtMs(this.#log, entry) };
    }
  }

  /** Where the chunked message with this id begins. Undefined for any other entry, or if its first chunk is not found. */
  async firstChunkOf(position: Position): Promise<Position | undefined> {
    const entry = await this.#log.readOne(position);
    const message = entry && (await this.#decode(entry))?.message;
    for await (const part of message === undefined ? [] : this.#chunksBefore(position, message))
      if (part.message?.metadata.chunkId === 0) return part.entry.position;
    return undefined;
  }

  /** The earlier chunks of the message at this position, as far as one scan may search for them. */
  async leadingChunksOf(position: Position, message: StoredMessage): Promise<Position[]> {
    const chunks: Position[] = [];
    for await (const { entry } of this.#chunksBefore(position, message)) chunks.push(entry.position);
    return chunks;
  }

  async *#entriesAt(positions: readonly Position[]): AsyncGenerator<StoredEntry> {
    for (let at = 0; at < positions.length;) {
      const { entries, count } = await readPositions(this.#log, positions.slice(at, at + windowLimits.entriesMax), windowLimits);
      yield* entries;
      at += count;
    }
  }

  /** After each window, it yields the position next to which the following one begins. */
  async *#entries({
    direction,
    from,
    after,
    upTo,
    filter,
    terms,
    user,
    isSkipped,
    expectedCount,
  }: ScanRange): AsyncGenerator<StoredEntry | Position> {
    const isBackward = direction === 'backward';
    const last = this.#log.previous(from.index > 0 ? cursorAfter(from) : from);
    const range = isBackward ? { after, upTo: earliestOf(last, upTo) } : { after: justBefore(from), upTo };
    const search = { ...range, filter: terms ?? filter ?? anyEntry, isBackward, user, isSkipped };
    for await (const { entries, edge, indexedCount } of walkLog(this.#source, search, expectedCount)) {
      yield* entries;
      this.indexedCount += indexedCount;
      yield edge;
    }
  }

  /** Undefined for an entry that consumers do not get. */
  #decode(entry: StoredEntry): Promise<Delivery | undefined> {
    this.cost.messages++;
    this.cost.bytes += entry.payload.length;
    return inOneSlice(this.#work.clock, this.#work.owner, () => {
      const delivery = isAbortedOrTrimmed(this.#log, entry.position) ? undefined : new EntryDelivery(entry);
      return delivery?.message && delivery;
    });
  }

  async #single(entry: StoredEntry, message: StoredMessage): Promise<ScannedMessage> {
    const place = { position: entry.position, batchIndex: -1, batchSize: 0 };
    const isChunked = message.metadata.chunkId !== undefined;
    if (isChunked && (message.metadata.totalChunkBytes ?? 0) > scanLimits.chunkedBytes) return unreadable(place, message, tooLarge);
    const parts = isChunked ? await this.#chunksOf(entry, message) : [];
    const whole = isChunked ? new ChunkJoiner(() => {}).join(parts)[0]?.message : message;
    if (whole === undefined) return unreadable(place, message, 'its chunks are missing, or too large to join');
    const stored = isChunked
      ? parts.map((part) => ({ position: part.entry.position, ...(part.message as StoredMessage) }))
      : [{ position: entry.position, ...message }];
    if (whole.metadata.encryptionKeys.length > 0) return { stored, fault: 'it is encrypted', ...whole, ...place };
    // biome-ignore lint/correctness/useYield: one short step.
    const plain = await readUnpacked(this.#work, whole, function* (unpacked) {
      return unpacked?.message;
    });
    if (plain === undefined) return unreadable(place, message, corrupt);
    this.cost.bytes += Math.max(0, plain.payload.length - whole.payload.length);
    return { stored, metadata: plainMetadata(plain.metadata), payload: plain.payload, ...place };
  }

  /** The chunks that end with this one, oldest first. */
  async #chunksOf(last: StoredEntry, message: StoredMessage): Promise<Delivery[]> {
    const parts: Delivery[] = [new EntryDelivery(last)];
    let joinedBytes = message.payload.length;
    for await (const part of this.#chunksBefore(last.position, message)) {
      joinedBytes += part.message?.payload.length ?? 0;
      if (joinedBytes > scanLimits.chunkedBytes) break;
      parts.push(part);
    }
    return parts.reverse();
  }

  /** The earlier chunks of a message, newest first, as far as one scan may search for them. */
  async *#chunksBefore(position: Position, { metadata }: StoredMessage): AsyncGenerator<Delivery> {
    const { messages, bytes } = this.cost;
    let wantedId = (metadata.chunkId ?? 0) - 1;
    const range = { direction: 'backward', from: { ...position, index: 0 }, after: this.#log.beforeFirst, upTo: position } as const;
    for await (const entry of wantedId < 0 ? [] : this.#entries(range)) {
      const part = 'payload' in entry ? await this.#decode(entry) : undefined;
      if (part?.message?.metadata.chunkId === wantedId && qualifiedUuid(part.message.metadata) === qualifiedUuid(metadata)) {
        yield part;
        if (--wantedId < 0) return;
      }
      if (this.cost.messages - messages >= scanLimits.scannedMessages || this.cost.bytes - bytes >= scanLimits.scannedBytes) return;
    }
  }

  async *#batchSteps(entry: StoredEntry, message: StoredMessage, { isForward, cursor, from, filter }: BatchScan): AsyncGenerator<ScanStep> {
    const { position } = entry;
    const time = { storedAtMs: storedAtMs(this.#log, entry) };
    const size = message.metadata.messagesInBatch ?? 0;
    let gap = comparePositions(position, from) === 0 ? Math.min(from.index, size) : isForward ? 0 : size;
    const isDone = (): boolean => gap === (isForward ? size : 0);
    function* take({ batch }: Partial<Unpacked> = {}): Generator<void, ScannedMessage[] | undefined> {
      const taken: ScannedMessage[] = [];
      for (let count = 0, bytes = 0; batch !== undefined && !isDone() && taken.length < stepMax.messages && bytes < stepMax.bytes; count++) {
        const batchIndex = isForward ? gap++ : --gap;
        const one = batch.at(batchIndex) as BatchedMessage;
        if (!one.metadata.isCompactedOut && filter?.matches(new Subject(one.metadata)) !== false) {
          const metadata = batchedMetadata(message.metadata, one.metadata, batchIndex);
          taken.push({ position, batchIndex, batchSize: size, stored: [], metadata, payload: one.payload });
          bytes += bytesOf(one);
        }
        if (count % 50 === 49) yield;
      }
      return batch && taken;
    }
    this.cost.bytes += Math.max(0, (message.metadata.uncompressedBytes ?? 0) - message.payload.length);
    // The entry has been counted as one message.
    if (size > 0) this.cost.messages--;
    do {
      const before = gap;
      const messages = await readUnpacked(this.#work, message, take);
      this.cost.messages += Math.max(1, Math.abs(gap - before));
      if (messages === undefined)
        return yield { ...time, messages: filter ? [] : [unreadable({ position, batchIndex: -1, batchSize: 0 }, message, corrupt)], cursor };
      yield { messages, cursor: isDone() ? cursor : { index: gap, ...position }, ...time };
    } while (!isDone());
  }
}

interface BatchScan extends Pick<ScanRange, 'filter'> {
  readonly isForward: boolean;
  /** Where the scan continues after the whole batch. */
  readonly cursor: ScanCursor;
  readonly from: ScanCursor;
}

/** Undefined if the message has to be joined or decompressed, or is encrypted. */
function asStored(position: Position, { metadata, payload }: StoredMessage): ScannedMessage | undefined {
  if (metadata.chunkId !== undefined || metadata.encryptionKeys.length > 0 || codecOf(metadata) !== undefined) return undefined;
  return { position, batchIndex: -1, batchSize: 0, stored: [{ position, metadata, payload }], metadata: plainMetadata(metadata), payload };
}

const corrupt = 'its payload is corrupt, or too large to unpack';
const tooLarge = `it is larger than ${scanLimits.chunkedBytes} bytes`;

function unreadable(
  place: Pick<ScannedMessage, 'position' | 'batchIndex' | 'batchSize'>,
  { metadata }: StoredMessage,
  fault: string,
): ScannedMessage {
  return { ...place, metadata, payload: Buffer.alloc(0), stored: [], fault };
}

/** The bytes of the payload, key and properties. */
export function bytesOf({
  metadata: { properties, partitionKey = '' },
  payload,
}: {
  readonly metadata: Described;
  readonly payload: Uint8Array;
}): number {
  return properties.reduce((sum, { key, value }) => sum + key.length + value.length + 8, payload.length + partitionKey.length);
}
