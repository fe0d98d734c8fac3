import type { TopicName } from '@daybook/proto';
import { hasPartitionMark } from '@daybook/proto';
import type { BrokerApi } from '../../admin/broker-api.ts';
import { topicCreation } from '../../cluster/policies/auto-creation.ts';
import { isSystemTopic } from '../../cluster/policies/names.ts';
import { effectivePolicies } from '../../cluster/policies/policy-table.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import type { Caller } from '../../common/contract/topic.ts';
import { isPolicyEventsTopic } from '../../features/replication/policies/policy-events.ts';
import { findPartitioned } from './scalable-for-client.ts';

/**
 * The partition count for a client that connects to each partition by itself; 0 for a plain topic. Where topics are
 * created as partitioned ones automatically, that has to happen now. `TOPIC_NOT_FOUND` unless `mayCreate`.
 */
export async function partitionsForClient(
  broker: BrokerApi,
  name: TopicName,
  { mayCreate, caller }: { mayCreate: boolean; caller: Caller },
): Promise<number> {
  const { partitionedTopics, topics, directory } = broker;
  const found = name.partition === undefined ? await findPartitioned(broker, name) : undefined;
  if (found !== undefined) return found.isDeleting ? 0 : found.partitions;
  // A replicator of Pulsar asks before it sends policy events.
  if (isPolicyEventsTopic(name) || (await topics.exists(name))) return 0;
  if (!mayCreate) throw topicErrors.NOT_FOUND(name.full);
  const namespace = await directory.namespace(name.namespaceName);
  const rule = namespace && topicCreation(effectivePolicies({ broker: broker.policies, namespace, topic: {} }));
  if (typeof rule !== 'object' || hasPartitionMark(name.local) || isSystemTopic(name)) return 0;
  await partitionedTopics.createAutomatically(name, rule.partitions, caller).then(
    () => broker.gate.audit.created({ caller, action: 'create-topic', target: { topic: name.full, partitions: rule.partitions } }),
    (error: unknown) => (topicErrors.EXISTS.is(error) ? undefined : Promise.reject(error)),
  );
  return (await partitionedTopics.find(name))?.partitions ?? 0;
}
