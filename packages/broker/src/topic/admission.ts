import type { TopicName } from '@daybook/proto';
import type { Clock } from '@daybook/runtime';
import { callerIn } from '../contract/defaults.js';
import { topicErrors } from '../contract/errors.js';
import type { SubscribeOptions } from '../contract/topic.js';
import { isBrokersCursor } from '../managed-ledger/managed-ledger-api.js';
import { checkNewSubscriptionName } from '../policies/names.js';
import type { TopicLimits } from '../policies/topic-limits.js';

/** Pulsar names the cursors and producers of geo-replication with this prefix. */
const replicatorPrefix = 'pulsar.repl.';

/** The subscriptions of a topic of either kind. */
export interface SubscribedTopic {
  readonly limits: TopicLimits;
  readonly consumersCount: number;
  /** Includes subscriptions that are being created. */
  readonly subscriptionsCount: number;
}

/** Throws unless the consumer may connect. `existing` is undefined if the consumer would create its subscription. */
export function admitConsumer(
  name: TopicName,
  topic: SubscribedTopic,
  { type, subscription }: SubscribeOptions,
  existing: { readonly consumers: readonly unknown[] } | undefined,
): void {
  const { subscriptionTypes, consumersMax, consumersPerSubscriptionMax } = topic.limits;
  if (!subscriptionTypes.includes(type)) throw topicErrors.TYPE_DISABLED(name.full, type, subscriptionTypes.join(', '));
  // Counting consumers visits every subscription.
  if (Number.isFinite(consumersMax) && topic.consumersCount >= consumersMax) throw topicErrors.TOO_MANY_CONSUMERS(consumersMax);
  if (existing === undefined) admitSubscription(name, topic, subscription);
  else if (existing.consumers.length >= consumersPerSubscriptionMax) {
    throw topicErrors.TOO_MANY_CONSUMERS_OF_SUBSCRIPTION(consumersPerSubscriptionMax);
  }
}

/** Throws unless a subscription with this name may be created. */
export function admitSubscription(name: TopicName, { limits, subscriptionsCount }: SubscribedTopic, subscription: string): void {
  checkNewSubscriptionName(subscription);
  if (isBrokersCursor(subscription) || subscription.startsWith(replicatorPrefix)) {
    throw topicErrors.CONSUMER_BUSY(`${subscription} is reserved by the broker: choose another name for the subscription`);
  }
  if (subscriptionsCount >= limits.subscriptionsMax) throw topicErrors.TOO_MANY_SUBSCRIPTIONS(name.full, limits.subscriptionsMax);
}

/** Enforces the `subscribeRate` policy: how often one consumer, identified by its name and host, may connect in a period. */
export class SubscribeRate {
  #untilMs = 0;
  #counts: Map<string, number> | undefined;

  /** Counts one attempt. Unnamed consumers are exempt, as they cannot be told from others on the same host. */
  count(clock: Clock, { subscribeRate: { count, periodMs } }: TopicLimits, options: SubscribeOptions): void {
    if (count === Number.POSITIVE_INFINITY || options.consumerName === undefined) return;
    const nowMs = clock.monoMs();
    if (this.#counts === undefined || nowMs >= this.#untilMs) {
      this.#untilMs = nowMs + periodMs;
      this.#counts = new Map();
    }
    const consumer = `${options.consumerName} at ${callerIn(options).address.replace(/:\d+$/, '')}`;
    const before = this.#counts.get(consumer) ?? 0;
    if (before >= count) throw topicErrors.SUBSCRIBED_TOO_OFTEN(consumer, count, periodMs / 1000);
    this.#counts.set(consumer, before + 1);
  }
}
