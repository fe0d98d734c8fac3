import { incarnationOf } from '../../cluster/policies/incarnation.ts';
import type { Policies } from '../../cluster/policies/namespace-policies.ts';
import type { Growth, PartitionedTopic } from '../../common/contract/broker.ts';
import type { Layout } from '../../common/contract/scalable-topics.ts';

/** Starts the id of an operation that deletes a topic if it is consumed. Persisted. */
export const deletionPrefix = 'deletion-';

export function topicOfRecord(record: Readonly<Record<string, unknown>>): PartitionedTopic {
  const { partitions, deleted, properties, growths, policies, layout, operation, growthFence, hasGrown, formerCounts, isAutomatic } = record;
  return {
    incarnation: incarnationOf(record),
    ...(operation !== undefined && { operationId: String(operation) }),
    ...(growthFence !== undefined && { growthFence: Number(growthFence) }),
    partitions: Number(partitions),
    isDeleting: deleted === true,
    ...(growths !== undefined && { growths: growths as Growth[] }),
    ...(hasGrown === true && { hasGrown }),
    ...(formerCounts !== undefined && { formerCounts: formerCounts as NonNullable<PartitionedTopic['formerCounts']> }),
    ...(isAutomatic === true && { isAutomatic }),
    ...(layout !== undefined && { layout: layout as Layout }),
    ...(policies !== undefined && { policies: policies as Policies }),
    properties: new Map(Object.entries((properties ?? {}) as Record<string, string>)),
  };
}

/** No partition has been added, and no operation has begun. */
export function isUnchanged(now: PartitionedTopic, before: PartitionedTopic): boolean {
  return now.incarnation === before.incarnation && now.partitions === before.partitions && now.growthFence === before.growthFence;
}
