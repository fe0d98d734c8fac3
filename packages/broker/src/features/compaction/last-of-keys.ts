import { type BatchedMessage, comparePositions, type Position, type StoredMessage } from '@daybook/proto';
import { isPlainBatch } from '../../common/codecs/decompress.ts';
import type { DeletedKeys } from '../../common/contract/scalable-topics.ts';
import type { Work } from '../../common/contract/work.ts';
import { chunkedMessageKey, isLeadingChunk } from '../../common/payloads/chunks.ts';
import { eachMessage, readUnpacked } from '../../common/payloads/unpack.ts';
import { inWorker } from '../../common/workers/in-worker.ts';
import { indexesExcept } from '../subscriptions/base/batch-indexes.ts';
import { EntryDelivery } from '../subscriptions/base/decoded-entry.ts';
import type { CompactedEntry } from '../subscriptions/reading/compacted-entry.ts';

/** A larger batch stays as it is, because it might outgrow an entry with the broker's codec. */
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

/** Keys whose values up to a position were replaced by messages in other logs of the topic. */
export interface ReplacedKeys {
  readonly keys: ReadonlySet<string>;
  readonly upTo: Position;
}

/** Finds the last message of each key in entries that are shown twice, in the same order: first to {@link note}, then to {@link keep}. */
export class LastOfKeys {
  removedCount = 0;
  /** Those of the {@link deleted} keys whose last tombstones stay for every reader. */
  keysWithOlderValues: ReadonlySet<string> | undefined;
  replaced: ReplacedKeys | undefined;
  /**
   * Set in a partition or segment. A key's last tombstone then stays for erasures, even behind a new value, until it has expired and
   * its key is in this set.
   */
  keysWithoutOlderValues: ReadonlySet<string> | undefined;
  /** The expired tombstones of the previous view, as far as memory allows. */
  readonly expired: DeletedKeys[number][] = [];
  #expiredBytes = 0;
  readonly #work: Work;
  readonly #keyBytesMax: number;
  readonly #tombstonesAfter: Position;
  /** The number of each key's last message. */
  readonly #last = new Map<string, number>();
  /** Each key's last tombstone that readers still get. */
  readonly #tombstones = new Map<string, { readonly number: number; readonly storedAtMs: number }>();
  #keyBytes = 0;
  readonly #noting = new Numbering();
  readonly #keeping = new Numbering();
  /** Any key may be in an earlier batch that only clients can read. Tombstones then stay for every reader. */
  #hasUnknownKeys = false;

  /** Tombstones up to `tombstonesAfter` are removed. */
  constructor(work: Work, keyBytesMax: number, tombstonesAfter: Position) {
    this.#work = work;
    this.#keyBytesMax = keyBytesMax;
    this.#tombstonesAfter = tombstonesAfter;
  }

  /** After the first pass. */
  get deleted(): DeletedKeys {
    return Array.from(this.#tombstones, ([key, { number, storedAtMs }]) => [key, storedAtMs, this.#last.get(key) !== number]);
  }

  /** False if the passes saw different entries. Their message numbers then disagree, and the result is invalid. */
  get passesMatch(): boolean {
    return this.#noting.entriesCount === this.#keeping.entriesCount;
  }

  async note(entry: CompactedEntry): Promise<void> {
    const isOld = maskOf(entry.tombstoneIndexes);
    const storedAtMs = entry.entry.stamp?.storedAtMs ?? Number.MAX_SAFE_INTEGER;
    await this.#noting.visit(this.#work, entry, ({ index, key, number, isLeadingChunk, isTombstone }) => {
      if (key === undefined || isLeadingChunk) return;
      // The previous view has no earlier message with the key of a tombstone, so that key needs no memory.
      if (isOld[index]) return this.#noteOld(key, entry.entry.position, storedAtMs);
      if (!this.#last.has(key)) this.#keyBytes += 2 * key.length + 64;
      if (this.#keyBytes > this.#keyBytesMax) throw new Error(`its keys take more than ${this.#keyBytesMax} bytes of memory`);
      this.#last.set(key, number);
      if (isTombstone) this.#tombstones.set(key, { number, storedAtMs });
    });
  }

  #noteOld(key: string, position: Position, storedAtMs: number): void {
    if (this.keysWithoutOlderValues === undefined || comparePositions(position, this.#tombstonesAfter) > 0) return;
    this.#expiredBytes += 2 * key.length + 64;
    if (this.#expiredBytes <= this.#keyBytesMax) this.expired.push([key, storedAtMs]);
  }

  /** Undefined if nothing is left. An entry whose messages cannot be read stays. */
  async keep(compacted: CompactedEntry): Promise<KeptEntry | undefined> {
    const { position, payload } = compacted.entry;
    const isOld = maskOf(compacted.tombstoneIndexes);
    const isRecent = comparePositions(position, this.#tombstonesAfter) > 0;
    const replaced = this.replaced !== undefined && comparePositions(position, this.replaced.upTo) <= 0 ? this.replaced.keys : undefined;
    const kept: number[] = [];
    const tombstoneIndexes: number[] = [];
    let visitedCount = 0;
    const { message, isReadable } = await this.#keeping.visit(this.#work, compacted, (one) => {
      const isLast = this.#isLast(one) && (one.isTombstone || !replaced?.has(one.key as string));
      visitedCount++;
      if ((isLast && (!one.isTombstone || this.#hasUnknownKeys)) || this.#deletesOlderValue(one)) {
        kept.push(one.index);
        return;
      }
      if (!isOld[one.index]) this.removedCount++;
      if ((isLast && isRecent) || this.#mayDeleteOlderValue(one, isRecent, isOld[one.index] === 1)) tombstoneIndexes.push(one.index);
    });
    const publishTimeMs = message?.metadata.publishTimeMs ?? 0;
    if (message === undefined || !isReadable) {
      this.#hasUnknownKeys ||= message !== undefined;
      return { ...compacted, isLive: true, publishTimeMs };
    }
    const isLive = kept.length > 0 && !isLeadingChunk(message.metadata);
    const keptCount = kept.length + tombstoneIndexes.length;
    if (keptCount === 0) return undefined;
    const droppedIndexes = indexesExcept(message.metadata.messagesInBatch ?? 0, kept.concat(tombstoneIndexes));
    const rewritten =
      keptCount < visitedCount ? await inWorker(this.#work, 'withoutMessages', payload, droppedIndexes, rewrittenBytesMax) : undefined;
    return { entry: { ...compacted.entry, payload: rewritten ?? payload }, droppedIndexes, tombstoneIndexes, isLive, publishTimeMs };
  }

  #deletesOlderValue({ key = '', number, isTombstone }: KeyedMessage): boolean {
    return isTombstone && this.keysWithOlderValues?.has(key) === true && this.#tombstones.get(key)?.number === number;
  }

  #mayDeleteOlderValue({ key, number, isTombstone }: KeyedMessage, isRecent: boolean, isOld: boolean): boolean {
    if (!isTombstone || key === undefined || this.keysWithoutOlderValues === undefined) return false;
    if ((this.#tombstones.get(key)?.number ?? number) !== number) return false;
    return isRecent || (isOld && !this.keysWithoutOlderValues.has(key));
  }

  #isLast({ key, number, isLeadingChunk }: KeyedMessage): boolean {
    if (key === undefined) return false;
    // Its last chunk may still come.
    if (isLeadingChunk && this.#noting.isIncomplete(number)) return true;
    return (this.#last.get(key) ?? (isLeadingChunk ? -1 : number)) === number;
  }
}

/** Those of the keys whose last message among the entries is a value stored at their time or earlier. An unreadable batch may have any key. */
export async function keysWithValues(work: Work, entries: AsyncIterable<CompactedEntry>, keys: DeletedKeys): Promise<string[]> {
  const deletedMs = new Map(keys.map(([key, storedAtMs]) => [key, storedAtMs]));
  const found = new Set<string>();
  const numbering = new Numbering();
  for await (const entry of entries) {
    const { message, isReadable } = await numbering.visit(work, entry, ({ key, isTombstone }) => {
      if (key === undefined || !deletedMs.has(key)) return;
      if (isTombstone || (entry.entry.stamp?.storedAtMs ?? 0) > (deletedMs.get(key) as number)) found.delete(key);
      else found.add(key);
    });
    if (message !== undefined && !isReadable) return [...deletedMs.keys()];
  }
  return [...found];
}

/** Numbers the messages of one pass. A uuid alone does not identify a chunked message: a restarted producer reuses it. */
export class Numbering {
  entriesCount = 0;
  #count = 0;
  /** The chunked messages whose last chunk has not been seen, by uuid. */
  readonly #open = new Map<string, { readonly number: number; nextChunkId: number }>();
  #openNumbers: ReadonlySet<number> | undefined;

  /** Only after the pass. */
  isIncomplete(number: number): boolean {
    this.#openNumbers ??= new Set(Array.from(this.#open.values(), (open) => open.number));
    return this.#openNumbers.has(number);
  }

  /** Nothing is visited for bytes that are no message, or for a batch that is encrypted, corrupt or too large. */
  async visit(
    work: Work,
    { entry, droppedIndexes }: CompactedEntry,
    visit: (message: KeyedMessage) => void,
  ): Promise<{ message: StoredMessage | undefined; isReadable: boolean }> {
    this.entriesCount++;
    const { message } = new EntryDelivery(entry);
    // A redriven message repeats an old value.
    if (message?.metadata.onlyForSubscription !== undefined) return { message, isReadable: true };
    const isSingle = message !== undefined && message.metadata.messagesInBatch === undefined;
    if (isSingle) visit(this.#single(message));
    if (message === undefined || !isPlainBatch(message)) return { message, isReadable: isSingle };
    const isDropped = maskOf(droppedIndexes);
    const visitBatched = ({ metadata: { partitionKey: key, isCompactedOut, isNullValue }, payload }: BatchedMessage, index: number): void => {
      if (isDropped[index] || isCompactedOut) return;
      const isTombstone = isNullValue === true || payload.length === 0;
      visit({ index, key, isTombstone, number: this.#count++, isLeadingChunk: false });
    };
    return readUnpacked(work, message, function* (unpacked) {
      if (unpacked?.batch !== undefined) yield* eachMessage(unpacked.batch, visitBatched);
      return { message, isReadable: unpacked?.batch !== undefined };
    });
  }

  #single({ metadata, payload }: StoredMessage): KeyedMessage {
    const { partitionKey: key, chunkId, compression = 'NONE', encryptionKeys, uncompressedBytes, isNullValue } = metadata;
    const isEncoded = compression !== 'NONE' || encryptionKeys.length > 0;
    const isLeading = isLeadingChunk(metadata);
    const isTombstone = !isLeading && (isNullValue === true || payload.length === 0 || (isEncoded && uncompressedBytes === 0));
    const number = chunkId === undefined ? this.#count++ : this.#chunkNumber(chunkedMessageKey(metadata), chunkId, isLeading);
    return { index: 0, key: number < 0 ? undefined : key, isTombstone, number, isLeadingChunk: isLeading };
  }

  /** -1 for a chunk that continues no message, as when a producer resends the last chunks of a stored one. */
  #chunkNumber(uuid: string, chunkId: number, isLeading: boolean): number {
    const open = chunkId === 0 ? { number: this.#count++, nextChunkId: 0 } : this.#open.get(uuid);
    if (open === undefined || chunkId > open.nextChunkId) return -1;
    if (chunkId === open.nextChunkId) open.nextChunkId++;
    if (isLeading) this.#open.set(uuid, open);
    else this.#open.delete(uuid);
    return open.number;
  }
}

/** Has a 1 at each of the ascending indexes. */
function maskOf(indexes: readonly number[]): Uint8Array {
  const mask = new Uint8Array((indexes.at(-1) ?? -1) + 1);
  for (const index of indexes) mask[index] = 1;
  return mask;
}
