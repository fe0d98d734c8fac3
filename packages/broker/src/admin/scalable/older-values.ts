import { partitionedTopicOf, partitionOf, type TopicName } from '@daybook/proto';
import type { PartitionedTopic } from '../../common/contract/broker.ts';
import type { DeletedKeys } from '../../common/contract/scalable-topics.ts';
import { ancestorsOf } from '../../common/rules/segment-layout.ts';
import type { StoredPartitions } from '../../topics/partitions/partitioned-topics.ts';
import type { ClusterScalableTopics } from './cluster-scalable-topics.ts';

/** Each question reads the whole log of the other partition. Beyond this many, tombstones simply stay. */
const questionsMax = 64;
const keyBytesPerQuestion = 1024 * 1024;

/**
 * Those of a partition's or segment's deleted keys that may have an older value elsewhere. If that cannot be found out, all of them.
 * Clients hash keys in different ways, so `everywhere` asks the other partitions even if none was ever added, however many they are.
 */
export async function olderValuesAmong(
  { partitionedTopics, scalableTopics }: { readonly partitionedTopics: StoredPartitions; readonly scalableTopics: ClusterScalableTopics },
  partition: TopicName,
  deleted: DeletedKeys,
  everywhere: boolean = false,
): Promise<ReadonlySet<string>> {
  const name = partitionedTopicOf(partition);
  const topic = await partitionedTopics.find(name);
  const logs = topic === undefined ? [] : olderLogs(everywhere ? { ...topic, hasGrown: true } : topic, partition.partition as number);
  // The ancestors were asked when the tombstone was new.
  const others = everywhere ? logs.filter(({ isAncestor }) => !isAncestor) : logs;
  if (others.length === 0) return new Set();
  // A new value replaces an ancestor's by itself. In another partition, only the tombstone does.
  const keys = others.some(({ isAncestor }) => isAncestor) ? deleted.filter(([, , hasNewValue]) => !hasNewValue) : deleted;
  const all = new Set(keys.map(([key]) => key));
  const pages = pagesOf(keys);
  if (!everywhere && others.length * pages.length > questionsMax) return all;
  const found = new Set<string>();
  try {
    for (const { index, isAncestor } of others)
      for (const page of pages) {
        // An ancestor's values are older, whatever the clocks say.
        const body = { keys: isAncestor ? page.map(([key]) => [key, Number.MAX_SAFE_INTEGER] as const) : page };
        for (const key of await scalableTopics.call(partitionOf(name, index), 'keysWithValues', body, topic?.incarnation)) found.add(key);
      }
    return found;
  } catch {
    return all;
  }
}

/** The other logs that may have had a key before this one. */
export function olderLogs({ layout, partitions, hasGrown }: PartitionedTopic, own: number): { index: number; isAncestor: boolean }[] {
  const former = layout?.segments.flatMap(({ segmentId, isLegacy }) => (isLegacy ? segmentId : [])) ?? [...new Array(partitions).keys()];
  if (layout !== undefined && !former.includes(own)) return Array.from(ancestorsOf(layout, [own]), (index) => ({ index, isAncestor: true }));
  return hasGrown ? former.flatMap((index) => (index === own ? [] : { index, isAncestor: false })) : [];
}

function pagesOf(keys: DeletedKeys): DeletedKeys[] {
  const pages: DeletedKeys[number][][] = [];
  let bytes = keyBytesPerQuestion;
  for (const one of keys) {
    if (bytes >= keyBytesPerQuestion) {
      pages[pages.length] = [];
      bytes = 0;
    }
    pages.at(-1)?.push(one);
    bytes += 2 * one[0].length + 32;
  }
  return pages;
}
