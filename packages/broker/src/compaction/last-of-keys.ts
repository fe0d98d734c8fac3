import { isLeadingChunk } from '../payloads/chunks.js';
import { readableBatch } from '../payloads/decompress.js';
import { EntryDelivery } from '../subscription/consumer.js';
import type { CompactedEntry } from './compacted-entry.js';

interface KeyedMessage {
  readonly key: string | undefined;
  readonly isEmpty: boolean;
  /** Set for a chunk. All chunks of a message are kept or dropped together. */
  readonly chunk?: { readonly uuid: string; readonly isLeading: boolean } | undefined;
}

/** Finds the last message of each key in entries that are shown twice, in the same order: first to {@link note}, then to {@link keep}. */
export class LastOfKeys {
  readonly #keyBytesMax: number;
  /** The number of each key's last message, counted over all; for a chunked message its uuid. */
  readonly #last = new Map<string, number | string>();
  #keyBytes = 0;
  #notedCount = 0;
  #keptCount = 0;
  /** Messages whose last chunk has not been seen. It may still come, so their chunks stay. */
  readonly #incomplete = new Set<string>();
  removedCount = 0;

  constructor(keyBytesMax: number) {
    this.#keyBytesMax = keyBytesMax;
  }

  note(entry: CompactedEntry): void {
    for (const message of messagesOf(entry) ?? []) {
      const number = this.#notedCount++;
      if (message?.key === undefined) continue;
      if (message.chunk?.isLeading) {
        this.#incomplete.add(message.chunk.uuid);
        continue;
      }
      if (message.chunk !== undefined) this.#incomplete.delete(message.chunk.uuid);
      if (!this.#last.has(message.key)) this.#keyBytes += 2 * message.key.length + 64;
      if (this.#keyBytes > this.#keyBytesMax) throw new Error(`its keys take more than ${this.#keyBytesMax} bytes of memory`);
      this.#last.set(message.key, message.isEmpty ? -1 : (message.chunk?.uuid ?? number));
    }
  }

  /** What is left of the entry; undefined: nothing. One that cannot be looked into stays. */
  keep(entry: CompactedEntry): CompactedEntry | undefined {
    const messages = messagesOf(entry);
    if (messages === undefined) return entry;
    const droppedIndexes: number[] = [];
    for (const [index, message] of messages.entries()) {
      const number = this.#keptCount++;
      const isLast = message?.key !== undefined && this.#last.get(message.key) === (message.chunk?.uuid ?? number);
      if (isLast || (message?.chunk !== undefined && this.#incomplete.has(message.chunk.uuid))) continue;
      droppedIndexes.push(index);
      if (message !== undefined) this.removedCount++;
    }
    return droppedIndexes.length === messages.length ? undefined : { ...entry, droppedIndexes };
  }
}

/** Undefined among them: dropped before. Undefined instead of them: the entry holds no message that can be read, or a batch that only its clients can. */
function messagesOf({ entry, droppedIndexes }: CompactedEntry): (KeyedMessage | undefined)[] | undefined {
  const { message } = new EntryDelivery(entry);
  if (message === undefined) return undefined;
  const { messagesInBatch, partitionKey: key, uuid, compression = 'NONE', encryptionKeys, uncompressedBytes } = message.metadata;
  if (messagesInBatch === undefined) {
    const isEmpty = message.payload.length === 0 || ((compression !== 'NONE' || encryptionKeys.length > 0) && uncompressedBytes === 0);
    return [{ key, isEmpty, chunk: uuid === undefined ? undefined : { uuid, isLeading: isLeadingChunk(message.metadata) } }];
  }
  const dropped = new Set(droppedIndexes);
  return readableBatch(message)?.map(({ metadata, payload }, index) =>
    dropped.has(index) || metadata.isCompactedOut ? undefined : { key: metadata.partitionKey, isEmpty: payload.length === 0 },
  );
}
