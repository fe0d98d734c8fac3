import { partitionedTopicOf, type TopicName } from '@daybook/proto';
import { ageLimits } from '../../cluster/policies/ageing.js';
import { backlogLimits } from '../../cluster/policies/backlog-quota.js';
import type { StoredDirectory } from '../../cluster/policies/directory.js';
import type { Policies } from '../../cluster/policies/namespace-policies.js';
import { effectivePolicies } from '../../cluster/policies/policy-table.js';
import { noPolicies, partitionPolicies, type RevisedPolicies } from '../../cluster/policies/topic-policies.js';
import type { BrokerCore } from '../../common/contract/broker.js';
import { holdIn } from '../../common/rules/deletion-hold.js';
import type { StoredPartitions } from '../partitions/partitioned-topics.js';
import type { IdleTopic } from '../upkeep/idle-backlogs.js';

export interface PolicySources extends Pick<BrokerCore, 'policies'> {
  readonly directory: StoredDirectory;
  readonly partitionedTopics: Pick<StoredPartitions, 'sharedPoliciesOf'>;
}

/** The unloaded topics whose policies seem to allow a deletion. That is only a reason to load them: a loaded topic decides by itself. */
export async function overdueTopics(broker: PolicySources, topics: readonly IdleTopic[], nowMs: number): Promise<IdleTopic[]> {
  if (holdIn(broker.policies) === 'held') return [];
  return topicsWhose(broker, topics, (topic, policies) => isOverdue(topic, policies, nowMs));
}

/** The unloaded topics that have messages, and that pass a test with their effective policies. */
export async function topicsWhose(
  broker: PolicySources,
  topics: readonly IdleTopic[],
  passes: (topic: IdleTopic, policies: Readonly<Policies>) => boolean,
): Promise<IdleTopic[]> {
  const namespaces = new Map<string, Readonly<Policies> | undefined>();
  const shared = new Map<string, RevisedPolicies>();
  const sharedPoliciesOf = async (name: TopicName): Promise<RevisedPolicies> => {
    const { full } = partitionedTopicOf(name);
    // It may be being deleted.
    if (!shared.has(full)) shared.set(full, (await broker.partitionedTopics.sharedPoliciesOf(name).catch(() => undefined))?.initial ?? noPolicies);
    return shared.get(full) as RevisedPolicies;
  };
  const found: IdleTopic[] = [];
  for (const topic of topics) {
    const { name, space, policies: own = noPolicies } = topic;
    if (space === undefined && !topic.isTerminated) continue;
    if (!namespaces.has(name.namespaceName)) namespaces.set(name.namespaceName, await broker.directory.namespace(name.namespaceName));
    const namespace = namespaces.get(name.namespaceName);
    const levels = namespace && { broker: broker.policies, namespace, topic: partitionPolicies(own, await sharedPoliciesOf(name)) };
    if (levels !== undefined && passes(topic, effectivePolicies(levels))) found.push(topic);
  }
  return found;
}

function isOverdue(topic: IdleTopic, policies: Readonly<Policies>, nowMs: number): boolean {
  const { subscriptions, deadLetters, space, waiting, waitedUntilMs = 0 } = topic;
  if (space === undefined) return (policies.inactive_topic_policies as Policies).deleteWhileInactive === true;
  const { ttlMs = Number.POSITIVE_INFINITY, retention } = ageLimits(policies);
  const { bytes: backlogBytesMax, bytesAction } = backlogLimits(policies);
  const backlogs = deadLetters === undefined ? subscriptions : [...subscriptions, deadLetters];
  if (backlogs.some(({ oldestMs }) => oldestMs !== undefined && oldestMs + ttlMs <= nowMs)) return true;
  if (bytesAction === 'consumer_backlog_eviction' && subscriptions.some(({ bytes }) => bytes > backlogBytesMax)) return true;
  const { acknowledgedStoredMs, bytes } = space;
  if (acknowledgedStoredMs === undefined) return false;
  if (!retention.isDefault) return acknowledgedStoredMs + retention.ageMs < nowMs || bytes > retention.bytes;
  const isEvicted = bytesAction === 'consumer_backlog_eviction' && bytes > backlogBytesMax;
  if (waiting === 'known') return acknowledgedStoredMs + ttlMs <= nowMs || isEvicted;
  const consumedBytes = bytes - subscriptions.reduce((most, one) => Math.max(most, one.bytes), 0);
  return Math.max(acknowledgedStoredMs, waitedUntilMs) + retention.ageMs < nowMs || consumedBytes > retention.bytes;
}
