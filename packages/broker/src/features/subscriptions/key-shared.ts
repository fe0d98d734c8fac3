import { type MessageMetadata, murmur3, type Position } from '@daybook/proto';
import { wholeMurmur3 } from '@daybook/proto/internal';
import { partitionPoint } from '@daybook/runtime/internal';
import { keyRangesConflict, topicErrors } from '../../common/contract/errors.js';
import type { KeyRange, MessageFacts, ReadEntry } from '../../common/contract/topic.js';
import { chunkedMessageKey, isLeadingChunk } from '../../common/payloads/chunks.js';
import type { Consumer } from './consumer.js';
import type { Dispatcher } from './dispatcher.js';
import { KeySlots, type KeyWait } from './key-slots.js';
import { coversSlot, SlotOwners, slotsCount } from './slot-owners.js';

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
    if (this.consumers.length === 0) return undefined;
    const owner = this.ready.next(message.entry.position, this.#buckets === undefined ? slotOf(message) : bucketOf(message, this.#buckets));
    return owner !== undefined && owner.roomCount > 0 ? owner : 'later';
  }

  gave(position: Position, consumer: Consumer, facts?: MessageFacts): void {
    this.ready.gave(position, consumer, facts?.uuid === undefined ? undefined : { uuid: chunkedMessageKey(facts), isLeading: isLeadingChunk(facts) });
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
  return murmur3(keyOf(message.metadata) ?? Buffer.from(`${producerName}-${sequenceId}`)) % slotsCount || 1;
}

/** The index of an entry's bucket. Without a stated hash or a key, it is the first. */
function bucketOf({ message }: ReadEntry, buckets: readonly KeyRange[]): number {
  const key = message && keyOf(message.metadata);
  const hash = (message?.metadata.entryHashMin ?? (key === undefined ? 0 : wholeMurmur3(key))) & 0xffff;
  return partitionPoint(0, buckets.length, (index) => (buckets[index] as KeyRange).last < hash);
}

function keyOf({ orderingKey, partitionKey, isPartitionKeyBase64 }: MessageMetadata): Uint8Array | undefined {
  return orderingKey ?? (partitionKey === undefined ? undefined : Buffer.from(partitionKey, isPartitionKeyBase64 ? 'base64' : 'utf8'));
}
