import { uuid } from '@daybook/runtime';
import { type Requester, resultsOf, type TopicRef } from '../../common/contract/calls.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import { partitionRefs } from '../../common/contract/topic-groups.ts';
import { deletionPrefix } from '../../topics/partitions/partition-record.ts';
import type { PersistentTopic } from '../../topics/topic/persistent-topic.ts';
import { type AdminParts, callerOf } from './admin-parts.ts';
import { partitionDeleter } from './deletions.ts';
import { checkConsumed } from './loss-checks.ts';
import { Operations } from './operations.ts';

/**
 * Deletes a partitioned or scalable topic unless it has unconsumed messages. Its partitions admit no producer while the record names
 * this operation, and the record is marked as deleted only if it still does. The operation has no plan, so another broker ends it.
 */
export async function deleteIfConsumed(parts: AdminParts, { name, incarnation }: TopicRef, force: boolean, requester: Requester): Promise<void> {
  const { cluster, partitionedTopics } = parts.broker;
  const topic = await new Operations(parts).complete(name);
  if (topic === undefined || topic.incarnation !== incarnation) throw topicErrors.NOT_FOUND(name.full);
  const operationId = `${deletionPrefix}${uuid(parts.random)}`;
  if (!(await partitionedTopics.beginOperation(name, topic, operationId))) throw topicErrors.UNAVAILABLE(name.full, 'another operation came first');
  try {
    resultsOf(await cluster.atEach(partitionRefs(name, topic), requester).call('prepareDeletion', () => ({ operationId, force })));
    await partitionedTopics.delete(name, { force, incarnation, operationId }, partitionDeleter(parts, requester), requester.caller);
  } catch (error) {
    await partitionedTopics.endOperation(name, operationId);
    throw error;
  }
}

/** At a partition's owner. Once this resolves, the partition confirms no message until the operation has ended. */
export async function prepareDeletion(
  { broker: { topics, partitionedTopics } }: AdminParts,
  ref: TopicRef,
  { operationId, force }: { readonly operationId: string; readonly force: boolean },
  requester: Requester,
): Promise<void> {
  let topic = (await topics.loadExisting(ref)) as PersistentTopic;
  if (topic.publishing.pendingDeletionId !== operationId) await partitionedTopics.refreshPolicies(ref.name);
  if (force && producersCountOf(topic) > 0) {
    await topics.unload(ref.name, callerOf(requester));
    topic = (await topics.loadExisting(ref)) as PersistentTopic;
  }
  topic.assertOpen();
  if (topic.publishing.pendingDeletionId !== operationId) throw topicErrors.UNAVAILABLE(ref.name.full, 'its deletion was interrupted');
  checkConsumed(topic);
  if (producersCountOf(topic) > 0) throw topicErrors.IN_USE(producersCountOf(topic));
}

function producersCountOf({ publishing: { producers } }: PersistentTopic): number {
  return producers.list().length + producers.replicators.size;
}
