import { partitionedTopicOf, type TopicName } from '@daybook/proto';
import { forEachOf } from '@daybook/runtime';
import { eachInSteps, inSlices, takeTurn } from '@daybook/runtime/internal';
import { ageLimits } from '../../cluster/policies/ageing.ts';
import { backlogLimits } from '../../cluster/policies/backlog-quota.ts';
import type { StoredDirectory } from '../../cluster/policies/directory.ts';
import type { Policies } from '../../cluster/policies/namespace-policies.ts';
import type { PolicyLevels } from '../../cluster/policies/policy-table.ts';
import { effectivePolicies } from '../../cluster/policies/policy-table.ts';
import { unlessCorrupt } from '../../cluster/policies/records.ts';
import { noPolicies, partitionPolicies, type RevisedPolicies } from '../../cluster/policies/topic-policies.ts';
import type { BrokerCore } from '../../common/contract/broker.ts';
import type { Work } from '../../common/contract/work.ts';
import { holdIn } from '../../common/rules/deletion-hold.ts';
import type { StoredPartitions } from '../partitions/partitioned-topics.ts';
import type { IdleTopic } from '../upkeep/idle-backlogs.ts';

export interface PolicySources extends Pick<BrokerCore, 'policies'> {
  readonly directory: StoredDirectory;
  readonly partitionedTopics: Pick<StoredPartitions, 'sharedPoliciesOf'>;
}

const readsAtOnceMax = 16;

/** The unloaded topics whose policies seem to allow a deletion. That is only a reason to load them: a loaded topic decides by itself. */
export async function overdueTopics(broker: PolicySources, work: Work, topics: readonly IdleTopic[]): Promise<IdleTopic[]> {
  if (holdIn(broker.policies) === 'held') return [];
  const nowMs = work.clock.wallMs();
  return topicsWhose(broker, work, topics, (topic, policies) => isOverdue(topic, policies, nowMs));
}

/** The unloaded topics that have messages, and that pass a test with their policies. Those of a deleted or corrupt namespace are left out. */
export async function topicsWhose(
  broker: PolicySources,
  { clock, owner }: Work,
  topics: readonly IdleTopic[],
  passes: (topic: IdleTopic, effective: Readonly<Policies>, levels: PolicyLevels) => boolean,
): Promise<IdleTopic[]> {
  const namespaces = new Map<string, Readonly<Policies> | undefined>();
  const partitions = new Map<string, TopicName>();
  const shared = new Map<string, RevisedPolicies | undefined>();
  const stored = topics.filter(({ space, isTerminated }) => space !== undefined || isTerminated);
  const collect = ({ name }: IdleTopic): void => {
    namespaces.set(name.namespaceName, undefined);
    if (name.partition !== undefined) partitions.set(partitionedTopicOf(name).full, name);
  };
  await inSlices(clock, owner, eachInSteps(stored, 200, collect));
  await forEachOf(namespaces.keys(), readsAtOnceMax, async (name) => {
    await takeTurn(clock, owner, 0.02);
    namespaces.set(name, await broker.directory.namespace(name).catch(unlessCorrupt));
  });
  await forEachOf(partitions, readsAtOnceMax, async ([full, partition]) => {
    await takeTurn(clock, owner, 0.02);
    // The topic may have been deleted since.
    shared.set(full, (await broker.partitionedTopics.sharedPoliciesOf(partition).catch(() => undefined))?.initial);
  });
  const found: IdleTopic[] = [];
  const test = (topic: IdleTopic): void => {
    const { name, policies: own = noPolicies } = topic;
    const namespace = namespaces.get(name.namespaceName);
    const levels = namespace && {
      broker: broker.policies,
      namespace,
      topic: partitionPolicies(own, shared.get(partitionedTopicOf(name).full) ?? noPolicies),
    };
    if (levels !== undefined && passes(topic, effectivePolicies(levels), levels)) found.push(topic);
  };
  await inSlices(clock, owner, eachInSteps(stored, 100, test));
  return found;
}

function isOverdue(topic: IdleTopic, policies: Readonly<Policies>, nowMs: number): boolean {
  const { subscriptions, deadLetters, space, waiting, unsubscribed, waitedUntilMs = 0 } = topic;
  if (space === undefined) return (policies.inactive_topic_policies as Policies).deleteWhileInactive === true;
  const { ttlMs = Number.POSITIVE_INFINITY, retention } = ageLimits(policies);
  const { bytes: backlogBytesMax, bytesAction } = backlogLimits(policies);
  const backlogs = deadLetters === undefined ? subscriptions : [...subscriptions, deadLetters];
  if (backlogs.some(({ oldestMs }) => oldestMs !== undefined && oldestMs + ttlMs <= nowMs)) return true;
  if (bytesAction === 'consumer_backlog_eviction' && subscriptions.some(({ bytes }) => bytes > backlogBytesMax)) return true;
  const { acknowledgedStoredMs, bytes } = space;
  if (acknowledgedStoredMs === undefined) return false;
  if (!retention.isDefault) return acknowledgedStoredMs + retention.ageMs < nowMs || bytes > retention.bytes;
  const isEvicted = bytesAction === 'consumer_backlog_eviction' && (unsubscribed?.bytes ?? bytes) > backlogBytesMax;
  if (waiting === 'known') return Math.max(acknowledgedStoredMs, unsubscribed?.oldestMs ?? 0) + ttlMs <= nowMs || isEvicted;
  const consumedBytes = bytes - subscriptions.reduce((most, one) => Math.max(most, one.bytes), 0);
  return Math.max(acknowledgedStoredMs, waitedUntilMs) + retention.ageMs < nowMs || consumedBytes > retention.bytes;
}
