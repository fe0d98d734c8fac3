import { partitionedTopicOf } from '@daybook/proto';
import type { TopicCalls } from '../../common/contract/admin-calls.ts';
import type { BodyOf, TopicRef } from '../../common/contract/calls.ts';
import type { FoundKeys } from '../../common/contract/idempotency.ts';
import type { PersistentTopic } from '../../topics/topic/persistent-topic.ts';
import type { AdminParts } from './admin-parts.ts';

/** Answers another partition's lookup. A partition that is being unloaded answers too, or two of them could wait for each other. */
export async function findKeys(
  { topics, partitionedTopics }: AdminParts['broker'],
  ref: TopicRef,
  { digests, partitions }: BodyOf<TopicCalls['findKeys']>,
): Promise<FoundKeys> {
  const ending = topics.ending(ref.name) as PersistentTopic | undefined;
  const topic = ending?.state === 'closing' ? ending : ((await topics.loadExisting(ref)) as PersistentTopic);
  // From now on, this partition has to ask the new one too.
  const known = await partitionedTopics.recent(partitionedTopicOf(ref.name));
  if (known !== undefined && known.partitions < partitions) await partitionedTopics.refreshPolicies(ref.name);
  try {
    return await topic.publishing.repeats.findKeys(digests);
  } catch (error) {
    // The caller tries again if the partition has closed meanwhile.
    topic.assertOpen();
    throw error;
  }
}
