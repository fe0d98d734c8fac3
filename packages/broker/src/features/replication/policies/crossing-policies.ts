import { type TopicName, topicUrlPath } from '@daybook/proto';
import { checkedQuota, quotaTypes } from '../../../cluster/policies/backlog-quota.ts';
import { type Policy, policyTable } from '../../../cluster/policies/policy-table.ts';
import { ownRatesField } from '../../../cluster/policies/rates.ts';
import { entryKey, splitKey } from '../../../cluster/policies/topic-policies.ts';
import type { RemoteRequest } from '../remote/remote-admin.ts';

const quotaField = 'backlog_quota_map';

/**
 * The global topic policies that reach other clusters, with their names in Pulsar's events. The others would make Pulsar delete data
 * (the cluster list), name a cluster's storage, or have no global form in Pulsar.
 */
const eventFields: Readonly<Record<string, string>> = {
  retention_policies: 'retentionPolicies',
  message_ttl_in_seconds: 'messageTTLInSeconds',
  deduplicationEnabled: 'deduplicationEnabled',
  deduplicationSnapshotIntervalSeconds: 'deduplicationSnapshotIntervalSeconds',
  persistence: 'persistence',
  autoSubscriptionCreationOverride: 'autoSubscriptionCreationOverride',
  delayed_delivery_policies: 'delayedDelivery',
  inactive_topic_policies: 'inactiveTopicPolicies',
  max_producers_per_topic: 'maxProducerPerTopic',
  max_consumers_per_topic: 'maxConsumerPerTopic',
  max_consumers_per_subscription: 'maxConsumersPerSubscription',
  max_subscriptions_per_topic: 'maxSubscriptionsPerTopic',
  max_unacked_messages_per_consumer: 'maxUnackedMessagesOnConsumer',
  max_unacked_messages_per_subscription: 'maxUnackedMessagesOnSubscription',
  max_message_size: 'maxMessageSize',
  topicDispatchRate: 'dispatchRate',
  subscriptionDispatchRate: 'subscriptionDispatchRate',
  replicatorDispatchRate: 'replicatorDispatchRate',
  publishMaxMessageRate: 'publishRate',
  clusterSubscribeRate: 'subscribeRate',
  compaction_threshold: 'compactionThreshold',
  subscription_types_enabled: 'subscriptionTypesEnabled',
  dispatcherPauseOnAckStatePersistentEnabled: 'dispatcherPauseOnAckStatePersistentEnabled',
};

const policyOf = (field: string): Policy => policyTable.find((policy) => policy.field === field) as Policy;

/** The changes of one key that cross. A whole map of backlog quotas crosses as one change for each type. */
export function crossingChanges(key: string, value: unknown): [key: string, value: unknown][] {
  const { field, entry } = splitKey(key);
  if (key === quotaField) return quotaTypes.map((type) => [entryKey(key, type), (value as Fields | undefined)?.[type]]);
  return entry !== undefined || Object.hasOwn(eventFields, field) ? [[key, value]] : [];
}

/** The call that makes a change in a remote cluster. Pulsar ignores `updateLocalTopicOnly`, which keeps Daybook from passing it on. */
export function requestFor(name: TopicName, key: string, value: unknown): RemoteRequest {
  const { field, entry = '' } = splitKey(key);
  let route = `${policyOf(field).topic}?`;
  if (field === quotaField) route = `backlogQuota?backlogQuotaType=${entry}&`;
  if (field === ownRatesField) route = `${encodeURIComponent(entry)}/dispatchRate?`;
  if (field === 'message_ttl_in_seconds' && value !== undefined) route += `messageTTL=${value}&`;
  return {
    method: value === undefined ? 'DELETE' : 'POST',
    path: `${topicUrlPath(name)}/${route}isGlobal=true&updateLocalTopicOnly=true`,
    body: value,
  };
}

/** The value as this cluster stores it. Throws what the policy's route would. */
export function checkedValue(key: string, value: unknown): unknown {
  const { field, entry } = splitKey(key);
  if (value === undefined) return undefined;
  return field === quotaField
    ? checkedQuota(value, 'topic', entry)
    : policyOf(field === ownRatesField ? 'topicDispatchRate' : field).kind?.check(value, key);
}

type Fields = Readonly<Record<string, unknown>>;

/** The policies that cross, by key, among those of one of Pulsar's events. */
export function policiesInEvent(event: Fields): Map<string, unknown> {
  const {
    delayedDeliveryEnabled: active,
    delayedDeliveryTickTimeMillis: tickTime,
    delayedDeliveryMaxDelayInMillis: maxDeliveryDelayInMillis,
  } = event;
  const given: Fields = { ...event, delayedDelivery: active == null ? null : { active, tickTime, maxDeliveryDelayInMillis } };
  const all: [string, unknown][] = [
    ...Object.entries(eventFields).map(([field, name]): [string, unknown] => [field, given[name]]),
    ...quotaTypes.map((type): [string, unknown] => [entryKey(quotaField, type), (event.backLogQuotaMap as Fields | null)?.[type]]),
    ...Object.entries(event.subscriptionPolicies ?? {}).map(([name, own]): [string, unknown] => [entryKey(ownRatesField, name), own?.dispatchRate]),
  ];
  return new Map(all.filter(([, value]) => value != null && !(Array.isArray(value) && value.length === 0)));
}
