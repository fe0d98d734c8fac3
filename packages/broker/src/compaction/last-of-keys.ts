import { deflateSync } from 'node:zlib';
import { type BatchedMessage, comparePositions, encodeMessage, joinBatch, type Position, type StoredMessage } from '@daybook/proto';
import { chunkedMessageKey, isLeadingChunk } from '../payloads/chunks.js';
import { readableBatch } from '../payloads/decompress.js';
import { EntryDelivery } from '../subscription/consumer.js';
import type { CompactedEntry } from './compacted-entry.js';

/** A larger batch stays as it is, because compressing it would hold the event loop. */
const rewrittenBytesMax = 1024 * 1024;

interface KeyedMessage {
  /** Its index in the entry. */
  readonly index: number;
  readonly key: string | undefined;
  readonly isTombstone: boolean;
  /** Numbers the messages of one pass. The chunks of a message share theirs. */
  readonly number: number;
  readonly isLeadingChunk: boolean;
}

/** What is left of an entry. */
export interface KeptEntry extends CompactedEntry {
  /** It completes a message for new readers. */
  readonly isLive: boolean;
  readonly publishTimeMs: number;
}

/** Finds the last message of each key in entries that are shown twice, in the same order: first to {@link note}, then to {@link keep}. */
export class LastOfKeys {
  removedCount = 0;
  readonly #keyBytesMax: number;
  readonly #tombstonesAfter: Position;
  /** The number of each key's last message. */
  readonly #last = new Map<string, number>();
  #keyBytes = 0;
  readonly #noting = new Numbering();
  readonly #keeping = new Numbering();
  /** The view has a batch that only clients can read. Any key may be in it, so later tombstones stay for every reader. */
  #hasOpaqueBatch = false;

  /** Tombstones up to `tombstonesAfter` are removed. */
  constructor(keyBytesMax: number, tombstonesAfter: Position) {
    this.#keyBytesMax = keyBytesMax;
    this.#tombstonesAfter = tombstonesAfter;
  }

  note(entry: CompactedEntry): void {
    const old = new Set(entry.tombstoneIndexes);
    for (const { index, key, number, isLeadingChunk } of this.#noting.unpack(entry).messages ?? []) {
      // The previous view has no other message with the key of a tombstone, so that key needs no memory.
      if (key === undefined || isLeadingChunk || old.has(index)) continue;
      if (!this.#last.has(key)) this.#keyBytes += 2 * key.length + 64;
      if (this.#keyBytes > this.#keyBytesMax) throw new Error(`its keys take more than ${this.#keyBytesMax} bytes of memory`);
      this.#last.set(key, number);
    }
  }

  /** Undefined if nothing is left. An entry whose messages cannot be read stays. */
  keep(compacted: CompactedEntry): KeptEntry | undefined {
    const { message, batch, messages } = this.#keeping.unpack(compacted);
    const publishTimeMs = message?.metadata.publishTimeMs ?? 0;
    if (message === undefined || messages === undefined) {
      this.#hasOpaqueBatch ||= message !== undefined;
      return { ...compacted, isLive: true, publishTimeMs };
    }
    const old = new Set(compacted.tombstoneIndexes);
    const isRecent = comparePositions(compacted.entry.position, this.#tombstonesAfter) > 0;
    const kept = new Set<number>();
    const tombstoneIndexes: number[] = [];
    for (const one of messages) {
      const isLast = this.#isLast(one);
      if (isLast && (!one.isTombstone || this.#hasOpaqueBatch)) kept.add(one.index);
      else {
        if (!old.has(one.index)) this.removedCount++;
        if (isLast && isRecent) tombstoneIndexes.push(one.index);
      }
    }
    const isLive = kept.size > 0 && !isLeadingChunk(message.metadata);
    for (const index of tombstoneIndexes) kept.add(index);
    if (kept.size === 0) return undefined;
    const droppedIndexes = [...(batch?.keys() ?? [])].filter((index) => !kept.has(index));
    const payload = (batch && kept.size < messages.length && withOnly(kept, batch, message)) || compacted.entry.payload;
    return { entry: { position: compacted.entry.position, payload }, droppedIndexes, tombstoneIndexes, isLive, publishTimeMs };
  }

  #isLast({ key, number, isLeadingChunk }: KeyedMessage): boolean {
    if (key === undefined) return false;
    // Its last chunk may still come.
    if (isLeadingChunk && this.#noting.isIncomplete(number)) return true;
    return (this.#last.get(key) ?? (isLeadingChunk ? -1 : number)) === number;
  }
}

/** Numbers the messages of one pass. A uuid alone does not identify a chunked message: a restarted producer reuses it. */
class Numbering {
  #count = 0;
  /** The chunked messages whose last chunk has not been seen, by uuid. */
  readonly #open = new Map<string, number>();
  #openNumbers: ReadonlySet<number> | undefined;

  /** Only after the pass. */
  isIncomplete(number: number): boolean {
    this.#openNumbers ??= new Set(this.#open.values());
    return this.#openNumbers.has(number);
  }

  /** Without `messages` for bytes that are no message, and for a batch that is encrypted, corrupt or too large. */
  unpack({ entry, droppedIndexes }: CompactedEntry): { message: StoredMessage | undefined; batch?: BatchedMessage[]; messages?: KeyedMessage[] } {
    const { message } = new EntryDelivery(entry);
    if (message === undefined) return { message };
    if (message.metadata.messagesInBatch === undefined) return { message, messages: [this.#single(message)] };
    const batch = readableBatch(message);
    if (batch === undefined) return { message };
    const dropped = new Set(droppedIndexes);
    const messages = batch.flatMap(({ metadata: { partitionKey: key, isCompactedOut, isNullValue }, payload }, index) =>
      dropped.has(index) || isCompactedOut
        ? []
        : { index, key, isTombstone: isNullValue === true || payload.length === 0, number: this.#count++, isLeadingChunk: false },
    );
    return { message, batch, messages };
  }

  #single({ metadata, payload }: StoredMessage): KeyedMessage {
    const { partitionKey: key, chunkId, compression = 'NONE', encryptionKeys, uncompressedBytes, isNullValue } = metadata;
    const uuid = metadata.uuid && chunkedMessageKey(metadata.uuid);
    const isEncoded = compression !== 'NONE' || encryptionKeys.length > 0;
    const isLeading = isLeadingChunk(metadata);
    const isTombstone = !isLeading && (isNullValue === true || payload.length === 0 || (isEncoded && uncompressedBytes === 0));
    const number = (uuid === undefined || chunkId === 0 ? undefined : this.#open.get(uuid)) ?? this.#count++;
    if (uuid !== undefined && isLeading) this.#open.set(uuid, number);
    else if (uuid !== undefined) this.#open.delete(uuid);
    return { index: 0, key, isTombstone, number, isLeadingChunk: isLeading };
  }
}

/**
 * The batch with its other messages emptied and marked, as Pulsar does it. Every message keeps its index, and a client that
 * ignores ack sets sees no superseded value.
 */
function withOnly(kept: ReadonlySet<number>, batch: readonly BatchedMessage[], { metadata }: StoredMessage): Buffer | undefined {
  const emptied = { metadata: { properties: [], isCompactedOut: true }, payload: new Uint8Array(0) };
  const plain = joinBatch(batch.map((message, index) => (kept.has(index) ? message : emptied)));
  if (plain.length > rewrittenBytesMax) return undefined;
  // The broker has no encoder for the other codecs.
  const compression = (metadata.compression ?? 'NONE') === 'NONE' ? 'NONE' : 'ZLIB';
  return encodeMessage({
    metadata: { ...metadata, compression, uncompressedBytes: plain.length },
    payload: compression === 'NONE' ? plain : deflateSync(plain),
  });
}
