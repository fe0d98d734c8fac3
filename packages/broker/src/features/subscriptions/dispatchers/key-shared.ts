import { type BatchedMessage, batchIn, murmur3, type Position, type SingleMessageMetadata, type StoredMessage } from '@daybook/proto';
import { wholeMurmur3 } from '@daybook/proto/internal';
import { partitionPoint } from '@daybook/runtime/internal';
import { codecOf, decompress, isLoaded, isPlainBatch, loadCodec } from '../../../common/codecs/decompress.ts';
import { keyRangesConflict, topicErrors } from '../../../common/contract/errors.ts';
import type { KeyRange, MessageFacts, ReadEntry } from '../../../common/contract/topic.ts';
import { chunkedMessageKey, isLeadingChunk } from '../../../common/payloads/chunks.ts';
import { isSmall } from '../../../common/payloads/unpack.ts';
import type { Consumer } from '../base/consumer.ts';
import type { Dispatcher } from './dispatcher.ts';
import { KeySlots, type KeyWait } from './key-slots.ts';
import { coversSlot, SlotOwners, slotsCount } from './slot-owners.ts';

/** Any number of consumers; the messages of a key go to one of them, in order. Keys are spread by themselves, or as consumers say which slots they take. */
export class KeySharedDispatcher implements Dispatcher {
  readonly type = 'Key_Shared';
  readonly activeConsumer = undefined;
  readonly isOrdered = false;
  readonly ready: KeySlots<Consumer>;
  readonly #owners = new SlotOwners<Consumer>();
  /** Set if entries are dispatched by bucket. A bucket is then one slot, and the consumers get the buckets in turn. */
  #buckets: readonly KeyRange[] | undefined;

  constructor(nowMs: () => number) {
    this.ready = new KeySlots(
      (slot) => (this.#buckets === undefined ? this.#owners.ownerOf(slot) : this.consumers[slot % this.consumers.length]),
      nowMs,
    );
  }

  get consumers(): readonly Consumer[] {
    return this.#owners.members;
  }

  add(consumer: Consumer): void {
    const { entryBuckets } = consumer;
    if (this.consumers.length > 0 && JSON.stringify(entryBuckets) !== JSON.stringify(this.#buckets)) {
      const cause = entryBuckets && this.#buckets && keyRangesConflict;
      throw topicErrors.CONSUMER_BUSY('All consumers of this subscription must specify the same entry buckets, or none', { cause });
    }
    for (const other of this.consumers) {
      if ((other.keyRanges === undefined) !== (consumer.keyRanges === undefined)) {
        throw topicErrors.CONSUMER_BUSY('Either all consumers of this subscription must specify key ranges, or none');
      }
      if (other.allowsOutOfOrder !== consumer.allowsOutOfOrder)
        throw topicErrors.CONSUMER_BUSY('Either all consumers of this subscription must allow out-of-order delivery, or none');
      if (consumer.keyRanges === undefined) break;
      if (consumer.keyRanges.some((range) => other.keyRanges?.some((taken) => range.first <= taken.last && taken.first <= range.last))) {
        throw topicErrors.CONSUMER_BUSY(`These key ranges overlap those of consumer ${other.consumerName}`, { cause: keyRangesConflict });
      }
    }
    if (this.consumers.length === 0 && JSON.stringify(entryBuckets) !== JSON.stringify(this.#buckets)) this.ready.forgetSlots();
    this.#buckets = entryBuckets;
    this.#owners.add(consumer);
    this.ready.keepsOrder = !consumer.allowsOutOfOrder;
    this.ready.reassign();
  }

  remove(consumer: Consumer): void {
    if (this.#owners.remove(consumer)) this.ready.reassign();
  }

  countRoom(enough: number): number {
    let total = 0;
    for (const consumer of this.consumers) {
      total += consumer.roomCount;
      if (total >= enough) break;
    }
    return total;
  }

  next(message: ReadEntry): Consumer | 'later' | undefined {
    if (this.consumers.length === 0 || awaitsCodec(message)) return undefined;
    const owner = this.ready.next(message.entry.position, this.#buckets === undefined ? this.#slotFor(message) : bucketOf(message, this.#buckets));
    return owner !== undefined && owner.roomCount > 0 ? owner : 'later';
  }

  /** Consumers that choose their ranges, or need no order, get a batch by the key of its entry, as in Pulsar. */
  #slotFor(read: ReadEntry): number {
    const followsInnerKeys = this.ready.keepsOrder && this.consumers[0]?.keyRanges === undefined && !this.ready.knows(read.entry.position);
    const slots = followsInnerKeys && read.message?.metadata.messagesInBatch !== undefined ? slotsInBatch(read.message) : [];
    if (slots.length > 1) this.ready.join(slots);
    return slots[0] ?? slotOf(read);
  }

  gave(position: Position, consumer: Consumer, facts?: MessageFacts): void {
    this.ready.gave(position, consumer, facts?.uuid === undefined ? undefined : { uuid: chunkedMessageKey(facts), isLeading: isLeadingChunk(facts) });
  }

  admits(position: Position, consumer: Consumer, key: string | undefined): boolean {
    const slot = key === undefined ? 1 + (position.entryId % (slotsCount - 1)) : slotOfKey(Buffer.from(key));
    return this.ready.admits(position, this.#buckets === undefined ? slot : 0, consumer);
  }

  released(position: Position): void {
    this.ready.released(position);
  }

  keyWaits(): readonly KeyWait<Consumer>[] {
    return this.ready.waits();
  }
}

/** Undefined ranges cover all keys. A batch has the key in its own metadata, as in Pulsar. */
export function isInKeyRanges(entry: ReadEntry, ranges: readonly KeyRange[] | undefined): boolean {
  return ranges === undefined || coversSlot(ranges, slotOf(entry));
}

/** Where a message's key lies among all keys; one without a key is a key of its own. */
export function slotOf({ message, entry }: ReadEntry): number {
  // What cannot be read as a message goes to anybody.
  if (message === undefined) return 1 + (entry.position.entryId % (slotsCount - 1));
  const { producerName, sequenceId } = message.metadata;
  return slotOfKey(keyOf(message.metadata) ?? Buffer.from(`${producerName}-${sequenceId}`));
}

function slotOfKey(key: Uint8Array): number {
  return murmur3(key) % slotsCount || 1;
}

/** True for the first batches of a codec that the process still has to load. They are read again. */
export function awaitsCodec({ message }: ReadEntry): boolean {
  const codec = message?.metadata.messagesInBatch === undefined ? undefined : codecOf(message.metadata);
  if (codec === undefined || isLoaded(codec)) return false;
  void loadCodec(codec);
  return true;
}

/** Undefined if the batch cannot be read without delaying others. */
export function messagesInSmallBatch(message: StoredMessage): readonly BatchedMessage[] | undefined {
  const codec = codecOf(message.metadata);
  if (!isPlainBatch(message) || !isSmall(message)) return undefined;
  const payload = codec === undefined ? message.payload : decompress(codec, message.payload, message.metadata.uncompressedBytes ?? 0);
  return payload && batchIn({ metadata: message.metadata, payload });
}

/** The slots of a batch's keys. Empty if it has none, or cannot be read without delaying others. */
function slotsInBatch(message: StoredMessage): number[] {
  const slots = new Set<number>();
  let previous: SingleMessageMetadata | undefined;
  for (const { metadata } of messagesInSmallBatch(message) ?? []) {
    const isRepeat = (metadata.orderingKey ?? previous?.orderingKey) === undefined && metadata.partitionKey === previous?.partitionKey;
    const key = isRepeat ? undefined : keyOf(metadata);
    if (key !== undefined) slots.add(slotOfKey(key));
    previous = metadata;
  }
  return [...slots];
}

/** The index of an entry's bucket. Without a stated hash or a key, it is the first. */
function bucketOf({ message }: ReadEntry, buckets: readonly KeyRange[]): number {
  const key = message && keyOf(message.metadata);
  const hash = (message?.metadata.entryHashMin ?? (key === undefined ? 0 : wholeMurmur3(key))) & 0xffff;
  return partitionPoint(0, buckets.length, (index) => (buckets[index] as KeyRange).last < hash);
}

function keyOf({ orderingKey, partitionKey, isPartitionKeyBase64 }: SingleMessageMetadata): Uint8Array | undefined {
  return orderingKey ?? (partitionKey === undefined ? undefined : Buffer.from(partitionKey, isPartitionKeyBase64 ? 'base64' : 'utf8'));
}
