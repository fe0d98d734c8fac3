import { comparePositions, type Position, type TopicName } from '@daybook/proto';
import { LazyMap } from '@daybook/runtime/internal';
import { topicErrors } from '../../common/contract/errors.ts';
import type { Traffic } from '../../common/contract/traffic.ts';
import type { ListedSubscription } from '../../features/subscriptions/reading/listed-subscription.ts';
import { baselineOf } from '../../features/subscriptions/reading/view-position.ts';
import { Subscription } from '../../features/subscriptions/subscription.ts';
import type { Cursor } from '../../storage/managed-ledger-api.ts';
import type { Readers } from './readers.ts';

/** The subscriptions of one topic, by name: those with a durable cursor from the start, transient ones while their consumers live. */
export abstract class SubscriptionTable {
  abstract readonly readers: Readers;
  protected readonly topic: TopicName;
  protected readonly byName = new Map<string, Subscription>();
  protected openingCount = 0;
  /** Periodic tasks concern only these, and must not visit thousands of readers. */
  readonly #durable = new LazyMap<string, Subscription>();
  /** Of subscriptions that are gone. */
  #goneMessagesOut = 0;
  #goneBytesOut = 0;

  constructor(topic: TopicName) {
    this.topic = topic;
  }

  /** Without the readers. */
  [Symbol.iterator](): Iterator<Subscription> {
    return this.byName.values();
  }

  get names(): string[] {
    return [...this.byName.keys(), ...this.readers.names];
  }

  /** Including the readers. */
  listAll(): ListedSubscription[] {
    return [...this.byName.values(), ...this.readers.list()];
  }

  /** The same for their counters and rates, which needs no view of each reader. */
  listMetered(): Pick<ListedSubscription, 'name' | 'traffic' | 'throttle'>[] {
    return [...this.byName.values(), ...this.readers.values()];
  }

  list(): Subscription[] {
    return [...this.byName.values()];
  }

  listDurable(): Subscription[] {
    return [...this.#durable.values()];
  }

  get hasDurable(): boolean {
    return this.#durable.size > 0;
  }

  durableCursors(): Cursor[] {
    return this.listDurable().map(({ cursor }) => cursor);
  }

  /** For each subscription that reads compacted, the position after which it needs tombstones. */
  tombstonesNeededAfter(): Position[] {
    return this.list().flatMap(({ cursor }) => {
      const baseline = baselineOf(cursor);
      if (baseline === undefined) return [];
      return comparePositions(baseline, cursor.markDelete) > 0 ? baseline : cursor.markDelete;
    });
  }

  get consumersCount(): number {
    let count = this.readers.count;
    for (const subscription of this.byName.values()) count += subscription.consumers.length;
    return count;
  }

  get subscriptionsCount(): number {
    return this.byName.size + this.openingCount + this.readers.count;
  }

  outTotals(): { messages: number; bytes: number } {
    const total = { messages: this.#goneMessagesOut, bytes: this.#goneBytesOut };
    for (const subscription of this.listMetered()) {
      total.messages += subscription.traffic.messagesOutCount;
      total.bytes += subscription.traffic.bytesOutCount;
    }
    return total;
  }

  find(name: string): Subscription | undefined {
    return this.byName.get(name);
  }

  /** `TOPIC_SUBSCRIPTION_NOT_FOUND`, or `TOPIC_UNSUPPORTED` for a reader. */
  get(name: string): Subscription {
    const found = this.listed(name);
    if (found instanceof Subscription) return found;
    throw topicErrors.UNSUPPORTED('This operation on a reader');
  }

  findListed(name: string): ListedSubscription | undefined {
    return this.byName.get(name) ?? this.readers.find(name);
  }

  /** A subscription or a reader. `TOPIC_SUBSCRIPTION_NOT_FOUND`. */
  listed(name: string): ListedSubscription {
    const found = this.findListed(name);
    if (found === undefined) throw topicErrors.SUBSCRIPTION_NOT_FOUND(name, this.topic.full);
    return found;
  }

  protected remember(subscription: Subscription): void {
    this.byName.set(subscription.name, subscription);
    if (subscription.cursor.isDurable) this.#durable.set(subscription.name, subscription);
  }

  protected forget(subscription: Subscription): void {
    this.byName.delete(subscription.name);
    this.#durable.delete(subscription.name);
    this.countGone(subscription.traffic);
  }

  countGone({ messagesOutCount, bytesOutCount }: Traffic): void {
    this.#goneMessagesOut += messagesOutCount;
    this.#goneBytesOut += bytesOutCount;
  }
}
