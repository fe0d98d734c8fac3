import { type EntryId, type LedgerId, mixed, murmur3, type Position } from '@daybook/proto';
import type { Clock, Random } from '@daybook/runtime';
import { topicErrors } from '../../common/contract/errors.ts';
import type { Reason } from '../../common/contract/explanation.ts';
import type {
  Caller,
  ConsumerSession,
  EndReason,
  MessageIds,
  ReadEntry,
  SubscribeOptions,
  SubscriptionType,
  TopicConsumer,
} from '../../common/contract/topic.ts';
import { countAcknowledged, countDelivered, RateWindow, Traffic } from '../../common/contract/traffic.ts';
import { randomConsumerName } from './base/consumer.ts';
import { EntryDelivery } from './base/decoded-entry.ts';
import { Permits } from './base/permits.ts';
import { isInKeyRanges, slotOf } from './dispatchers/key-shared.ts';
import { coversSlot } from './dispatchers/slot-owners.ts';

/** Messages of a non-persistent topic have no place: all have the same id. */
export const nowhere: Position = { ledgerId: 0 as LedgerId, entryId: 0 as EntryId };

export interface NonPersistentSubscriptionParts {
  readonly name: string;
  readonly type: SubscriptionType;
  readonly isDurable: boolean;
  readonly clock: Clock;
  readonly random: Random;
  /** Its last consumer left, and it ends with it; or somebody deletes it. */
  remove(subscription: NonPersistentSubscription): void;
}

/** Hands on what is published at this moment: whoever has no room for a message never gets it. */
export class NonPersistentSubscription {
  readonly name: string;
  readonly isDurable: boolean;
  readonly traffic = new Traffic();
  /** Messages that nobody had room for. */
  readonly dropRate = new RateWindow();
  readonly #parts: NonPersistentSubscriptionParts;
  #type: SubscriptionType;
  /** Lowest priority level first, then the one that has been connected longest. */
  #consumers: readonly NonPersistentConsumer[] = [];
  #nextIndex = 0;

  constructor(parts: NonPersistentSubscriptionParts) {
    this.#parts = parts;
    this.#type = parts.type;
    this.name = parts.name;
    this.isDurable = parts.isDurable;
  }

  get type(): SubscriptionType {
    return this.#type;
  }

  get consumers(): readonly NonPersistentConsumer[] {
    return this.#consumers;
  }

  /** Gets everything; undefined for types that share. */
  get activeConsumer(): NonPersistentConsumer | undefined {
    return this.#type === 'Exclusive' || this.#type === 'Failover' ? this.#consumers[0] : undefined;
  }

  /** `TOPIC_CONSUMER_BUSY`. */
  add(options: SubscribeOptions, session: ConsumerSession): NonPersistentConsumer {
    if (this.#consumers.length > 0 && options.type !== this.#type) {
      throw topicErrors.CONSUMER_BUSY(`Subscription is of different type: its consumers are ${this.#type}, and this one is ${options.type}`);
    }
    if (this.#consumers.length > 0 && options.type === 'Exclusive') throw topicErrors.CONSUMER_BUSY('Exclusive consumer is already connected');
    this.#type = options.type;
    const consumer = new NonPersistentConsumer(this, this.#parts, options, session);
    this.#consumers = [...this.#consumers, consumer].sort((a, b) => a.priorityLevel - b.priorityLevel);
    return consumer;
  }

  removed(consumer: NonPersistentConsumer): void {
    this.#consumers = this.#consumers.filter((one) => one !== consumer);
    if (this.#consumers.length === 0 && !this.isDurable) this.end();
  }

  /** Returns whether a consumer got the message. */
  publish(message: ReadEntry): boolean {
    const consumer = this.#next(message);
    if (this.#type === 'Exclusive' && !isInKeyRanges(message, consumer?.keyRanges)) return false;
    const hasRoom = consumer !== undefined && consumer.roomCount > 0;
    if (hasRoom) consumer.give(message);
    else this.dropRate.add(this.#parts.clock.monoMs(), 1, message.entry.payload.length);
    return hasRoom;
  }

  end(): void {
    this.#parts.remove(this);
  }

  explain(): Reason {
    if (this.#consumers.length === 0)
      return { code: 'no-consumers', text: 'no consumer is connected: messages are dropped', wayOut: 'connect a consumer' };
    if (this.#consumers.some(({ roomCount }) => roomCount > 0))
      return { code: 'all-delivered', text: 'messages are delivered as they are published', wayOut: undefined };
    const consumers = this.#consumers.map(({ consumerName }) => consumerName);
    return {
      code: 'no-permits',
      text: `no consumer has permits (${consumers.join(', ')}): messages are dropped`,
      wayOut: 'acknowledge received messages, or send more permits',
      consumers,
    };
  }

  close(reason: EndReason): void {
    for (const consumer of this.#consumers) consumer.end(reason);
  }

  #next(message: ReadEntry): NonPersistentConsumer | undefined {
    if (this.activeConsumer !== undefined) return this.activeConsumer;
    if (this.#type === 'Key_Shared') return this.#ownerOf(slotOf(message));
    for (let tried = 0; tried < this.#consumers.length; tried++) {
      const consumer = this.#consumers[this.#nextIndex++ % this.#consumers.length];
      if (consumer !== undefined && consumer.roomCount > 0) return consumer;
    }
    return undefined;
  }

  /** Whoever draws the highest lot, so that others keep their keys when one comes or goes; or who named the slot. */
  #ownerOf(slot: number): NonPersistentConsumer | undefined {
    const lotOf = ({ consumerName }: NonPersistentConsumer) => mixed(Math.imul(slot, 0x9e37_79b1) ^ murmur3(Buffer.from(consumerName)));
    const named = this.#consumers.filter(({ keyRanges }) => keyRanges !== undefined);
    if (named.length > 0) return named.find(({ keyRanges }) => coversSlot(keyRanges, slot));
    return this.#consumers.reduce<NonPersistentConsumer | undefined>(
      (best, one) => (best === undefined || lotOf(one) > lotOf(best) ? one : best),
      undefined,
    );
  }
}

/** A consumer of a non-persistent topic. An acknowledgement makes room for another message, whichever it names. */
export class NonPersistentConsumer implements TopicConsumer {
  readonly consumerName: string;
  readonly priorityLevel: number;
  readonly keyRanges: SubscribeOptions['keyRanges'];
  readonly caller: Caller;
  readonly connectedSinceMs: number;
  readonly traffic = new Traffic();
  readonly permits: Permits;
  readonly markDelete = nowhere;
  heldCount = 0;
  readonly #subscription: NonPersistentSubscription;
  readonly session: ConsumerSession;
  readonly #clock: Clock;
  /** Of this turn. */
  #deliveries: EntryDelivery[] = [];
  #isClosed = false;

  constructor(subscription: NonPersistentSubscription, parts: NonPersistentSubscriptionParts, options: SubscribeOptions, session: ConsumerSession) {
    this.#subscription = subscription;
    this.session = session;
    this.#clock = parts.clock;
    this.consumerName = options.consumerName ?? randomConsumerName(parts.random);
    this.priorityLevel = options.priorityLevel;
    this.keyRanges = options.keyRanges;
    this.caller = options.caller;
    this.connectedSinceMs = parts.clock.wallMs();
    this.permits = new Permits(options.flow);
  }

  get roomCount(): number {
    return this.#isClosed || !this.session.isWritable ? 0 : Math.max(0, this.permits.available);
  }

  /** All messages of a turn go out together. */
  give({ entry, message }: ReadEntry): void {
    const count = message?.metadata.messagesInBatch ?? 1;
    this.permits.take(count);
    this.heldCount += count;
    if (this.#deliveries.push(new EntryDelivery(entry)) === 1) this.#clock.endOfTurn(() => this.#flush());
  }

  permit(count: number): void {
    this.permits.add(count);
  }

  writable(): void {
    // What came meanwhile is gone.
  }

  acknowledge(ids: readonly MessageIds[]): void {
    const count = this.#release(messagesIn(ids));
    if (count > 0) countAcknowledged(count, this.#clock, [this.traffic, this.#subscription.traffic]);
  }

  /** Nothing comes again: it only makes room. */
  negativeAcknowledge(ids: readonly MessageIds[] | 'all'): void {
    this.#release(ids === 'all' ? this.heldCount : messagesIn(ids));
  }

  #release(count: number): number {
    const releasedCount = Math.min(count, this.heldCount);
    this.permits.release(releasedCount);
    this.heldCount -= releasedCount;
    return releasedCount;
  }

  async seek(): Promise<void> {
    throw topicErrors.NOT_PERSISTENT('Seek');
  }

  async unsubscribe(): Promise<void> {
    if (this.#subscription.consumers.length > 1) throw topicErrors.SUBSCRIPTION_IN_USE();
    this.close();
    this.#subscription.end();
  }

  isEndOfTopic(): boolean {
    return false;
  }

  /** Nothing was stored that it could still get. */
  hasPassed(): boolean {
    return true;
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#subscription.removed(this);
  }

  end(reason: EndReason): void {
    if (this.#isClosed) return;
    this.close();
    this.session.ended(reason);
  }

  #flush(): void {
    const deliveries = this.#deliveries;
    this.#deliveries = [];
    if (this.#isClosed) return;
    countDelivered(deliveries, this.#clock, [this.traffic, this.#subscription.traffic]);
    this.session.deliver(deliveries);
  }
}

function messagesIn(ids: readonly MessageIds[]): number {
  return ids.reduce((sum, { batchIndexes }) => sum + (batchIndexes?.length ?? 1), 0);
}
