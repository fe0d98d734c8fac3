import { mixed, murmur3, type Position } from '@daybook/proto';
import { keyRangesConflict, topicErrors } from '../contract/errors.js';
import type { KeyRange, ReadEntry } from '../contract/topic.js';
import type { Consumer } from './consumer.js';
import type { Dispatcher } from './dispatcher.js';
import { KeySlots, type KeyWait } from './key-slots.js';

const slotsCount = 65_536;

/** Any number of consumers; the messages of a key go to one of them, in order. Keys are spread by themselves, or as consumers say which slots they take. */
export class KeySharedDispatcher implements Dispatcher {
  readonly type = 'Key_Shared';
  readonly activeConsumer = undefined;
  readonly isOrdered = false;
  readonly ready: KeySlots<Consumer>;
  /** With a number that stays the same as long as the consumer does, and when it comes back under its name. */
  readonly #shares = new Map<Consumer, number>();
  #consumers: readonly Consumer[] | undefined;

  constructor(nowMs: () => number) {
    this.ready = new KeySlots((slot) => this.#ownerOf(slot), nowMs);
  }

  get consumers(): readonly Consumer[] {
    this.#consumers ??= [...this.#shares.keys()];
    return this.#consumers;
  }

  add(consumer: Consumer): void {
    for (const other of this.#shares.keys()) {
      if ((other.keyRanges === undefined) !== (consumer.keyRanges === undefined)) {
        throw topicErrors.CONSUMER_BUSY('Either all consumers of this subscription must specify key ranges, or none');
      }
      if (consumer.keyRanges?.some((range) => other.keyRanges?.some((taken) => range.first <= taken.last && taken.first <= range.last))) {
        throw topicErrors.CONSUMER_BUSY(`These key ranges overlap those of consumer ${other.consumerName}`, { cause: keyRangesConflict });
      }
    }
    // Consumers may share a name.
    const taken = new Set(this.#shares.values());
    let share = murmur3(Buffer.from(consumer.consumerName));
    while (taken.has(share)) share++;
    this.#shares.set(consumer, share);
    this.#consumers = undefined;
    this.ready.reassign();
  }

  remove(consumer: Consumer): void {
    this.#consumers = undefined;
    if (this.#shares.delete(consumer)) this.ready.reassign();
  }

  countRoom(enough: number): number {
    let total = 0;
    for (const consumer of this.#shares.keys()) {
      total += consumer.roomCount;
      if (total >= enough) break;
    }
    return total;
  }

  next(message: ReadEntry): Consumer | 'later' | undefined {
    if (this.#shares.size === 0) return undefined;
    const owner = this.ready.next(message.entry.position, slotOf(message));
    return owner !== undefined && owner.roomCount > 0 ? owner : 'later';
  }

  gave(position: Position, consumer: Consumer): void {
    this.ready.gave(position, consumer);
  }

  released(position: Position): void {
    this.ready.released(position);
  }

  keyWaits(): readonly KeyWait<Consumer>[] {
    return this.ready.waits();
  }

  /** Whoever draws the highest lot for this slot: when one comes or goes, only its own slots change hands. */
  #ownerOf(slot: number): Consumer | undefined {
    let owner: Consumer | undefined;
    let highest = -1;
    for (const [consumer, share] of this.#shares) {
      if (consumer.keyRanges !== undefined) {
        if (isWithin(slot, consumer.keyRanges)) return consumer;
        continue;
      }
      const lot = mixed(Math.imul(slot, 0x9e37_79b1) ^ share);
      if (lot <= highest) continue;
      highest = lot;
      owner = consumer;
    }
    return owner;
  }
}

function isWithin(slot: number, ranges: readonly KeyRange[]): boolean {
  return ranges.some(({ first, last }) => slot >= first && slot <= last);
}

/** Where a message's key lies among all keys; one without a key is a key of its own. */
export function slotOf({ message, entry }: ReadEntry): number {
  // What cannot be read as a message goes to anybody.
  if (message === undefined) return 1 + (entry.position.entryId % (slotsCount - 1));
  const { orderingKey, partitionKey, isPartitionKeyBase64, producerName, sequenceId } = message.metadata;
  let key = orderingKey;
  if (key === undefined && partitionKey !== undefined) key = Buffer.from(partitionKey, isPartitionKeyBase64 ? 'base64' : 'utf8');
  return murmur3(key ?? Buffer.from(`${producerName}-${sequenceId}`)) % slotsCount || 1;
}
