import { paths } from '@daybook/metadata';
import { partitionedTopicOf, type TopicName } from '@daybook/proto';
import type { Policies } from '../../cluster/policies/namespace-policies.ts';
import type { Layout } from '../../common/contract/scalable-topics.ts';
import type { StoredPartitions } from '../../topics/partitions/partitioned-topics.ts';

/*
 * A restore writes a scalable topic's layout before it reaches the segments, and connected clients create those in between. The layout
 * therefore lists the segments that are still to come, and nobody seals, prunes or splits any until that list is empty.
 */

export function markUnrestored(records: Map<string, Policies>, wanted: readonly TopicName[]): void {
  for (const [path, segments] of Map.groupBy(wanted, (name) => paths.partitionedTopic(partitionedTopicOf(name)))) {
    const record = records.get(path);
    const unrestoredIds = segments.flatMap(({ partition }) => partition ?? []);
    if (record?.layout !== undefined) records.set(path, { ...record, layout: { ...record.layout, unrestoredIds } });
  }
}

/** From now on the segment itself refuses clients and changes. */
export async function noteBegun({ broker }: { broker: { readonly partitionedTopics: StoredPartitions } }, segment: TopicName): Promise<void> {
  const name = partitionedTopicOf(segment);
  const topic = segment.partition === undefined ? undefined : await broker.partitionedTopics.find(name);
  if (topic?.layout?.unrestoredIds === undefined) return;
  await broker.partitionedTopics.changeLayout({ name, incarnation: topic.incarnation }, ({ unrestoredIds = [], ...layout }): Layout => {
    const others = unrestoredIds.filter((id) => id !== segment.partition);
    return others.length === 0 ? layout : { ...layout, unrestoredIds: others };
  });
}
