import { partitionedTopicOf, partitionOf, type TopicName } from '@daybook/proto';
import type { BrokerApi } from '../../common/contract/broker.js';
import { topicErrors } from '../../common/contract/errors.js';
import type { StoredKey } from '../../common/contract/idempotency.js';
import type { DeletedKeys } from '../../common/contract/scalable-topics.js';
import { ancestorsOf } from '../../common/rules/segment-layout.js';
import { olderValuesAmong } from './older-values.js';

interface Ancestry {
  inheritedKeys(segment: TopicName): AsyncIterable<readonly StoredKey[]>;
  olderValuesAmong(partition: TopicName, keys: DeletedKeys): Promise<ReadonlySet<string>>;
}

/** What a segment or partition asks the logs that had its keys before it. */
export function segmentAncestry(broker: Pick<BrokerApi, 'partitionedTopics' | 'scalableTopics'>): Ancestry {
  return {
    inheritedKeys: (segment) => inheritedKeys(broker, segment),
    olderValuesAmong: (partition, keys) => olderValuesAmong(broker, partition, keys),
  };
}

/** The idempotency keys of a segment's ancestors, one ancestor at a time. After a split or merge, their repeats are routed to the segment. */
async function* inheritedKeys(
  { partitionedTopics, scalableTopics }: Pick<BrokerApi, 'partitionedTopics' | 'scalableTopics'>,
  segment: TopicName,
): AsyncGenerator<readonly StoredKey[]> {
  const name = partitionedTopicOf(segment);
  const topic = await partitionedTopics.find(name);
  if (topic?.layout === undefined) return;
  for (const id of [...ancestorsOf(topic.layout, [segment.partition as number])].sort((a, b) => a - b)) {
    yield await scalableTopics
      .call(partitionOf(name, id), 'idempotencyKeys', {}, topic.incarnation)
      // It has just been pruned.
      .catch((error: unknown) => (topicErrors.NOT_FOUND.is(error) ? [] : Promise.reject(error)));
  }
}
