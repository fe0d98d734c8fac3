import type { SubscriptionType } from '../../common/contract/topic.ts';
import type { Policies } from './namespace-policies.ts';

/** How much of everything a topic allows. Where a policy sets no limit, it is infinite. */
export interface TopicLimits {
  readonly producersMax: number;
  readonly consumersMax: number;
  readonly consumersPerSubscriptionMax: number;
  readonly subscriptionsMax: number;
  /** In its namespace. */
  readonly topicsMax: number;
  /** Shared and Key_Shared: how many unacknowledged messages one consumer may hold. */
  readonly unackedPerConsumerMax: number;
  /** Delivered and not acknowledged, wherever they are: bounds a subscription's table of jobs, and so it is never infinite. */
  readonly unackedPerSubscriptionMax: number;
  readonly payloadBytesMax: number;
  /** Messages wait for the time that their producer gave them. */
  readonly isDelaying: boolean;
  /** For how long they may. */
  readonly delayMaxMs: number;
  /** How often one consumer may connect in a period. */
  readonly subscribeRate: { readonly count: number; readonly periodMs: number };
  readonly subscriptionTypes: readonly SubscriptionType[];
  /** Only producers that encrypt may publish. */
  readonly isEncryptionRequired: boolean;
  /** Where the topic has a schema, producers need one, too. */
  readonly isSchemaEnforced: boolean;
  /** Each message gets a property with its producer's authenticated role. */
  readonly stampsSender: boolean;
}

/** What one subscription's table of jobs may hold, whatever the policies say. */
export const unackedMax = 1_000_000;

/** Topics with the same policies share them. */
const known = new WeakMap<Readonly<Policies>, TopicLimits>();

/** Of policies that hold for a topic: they were checked when they were written. */
export function topicLimits(policies: Readonly<Policies>): TopicLimits {
  return known.getOrInsertComputed(policies, () => limitsOf(policies));
}

function limitsOf(policies: Readonly<Policies>): TopicLimits {
  const limit = (field: string) => Number(policies[field] ?? 0) || Number.POSITIVE_INFINITY;
  const part = (field: string, name: string) => ((policies[field] ?? {}) as Policies)[name];
  const subscribes = Number(part('clusterSubscribeRate', 'subscribeThrottlingRatePerConsumer') ?? 0);
  return {
    producersMax: limit('max_producers_per_topic'),
    consumersMax: limit('max_consumers_per_topic'),
    consumersPerSubscriptionMax: limit('max_consumers_per_subscription'),
    subscriptionsMax: limit('max_subscriptions_per_topic'),
    topicsMax: limit('max_topics_per_namespace'),
    unackedPerConsumerMax: limit('max_unacked_messages_per_consumer'),
    unackedPerSubscriptionMax: Math.min(limit('max_unacked_messages_per_subscription'), unackedMax),
    payloadBytesMax: limit('max_message_size'),
    isDelaying: part('delayed_delivery_policies', 'active') !== false,
    delayMaxMs: Number(part('delayed_delivery_policies', 'maxDeliveryDelayInMillis') ?? 0) || Number.POSITIVE_INFINITY,
    subscribeRate: {
      count: subscribes > 0 ? subscribes : Number.POSITIVE_INFINITY,
      periodMs: Number(part('clusterSubscribeRate', 'ratePeriodInSecond') ?? 30) * 1000,
    },
    isEncryptionRequired: policies.encryption_required === true,
    isSchemaEnforced: policies.schema_validation_enforced === true,
    stampsSender: policies.stamp_sender === true,
    subscriptionTypes: policies.subscription_types_enabled as readonly SubscriptionType[],
  };
}
