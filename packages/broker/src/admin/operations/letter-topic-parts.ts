import { parseTopicName, partitionedTopicOf, protoErrors, type TopicName } from '@daybook/proto';
import type { TopicRef } from '../../common/contract/calls.ts';
import { partitionRefs } from '../../common/contract/topic-groups.ts';
import type { BrokerServices } from './admin-parts.ts';

/** The partitions of a dead-letter topic, or the topic itself. None if it does not exist. */
export async function letterTopicParts(
  { topics, partitionedTopics }: Pick<BrokerServices, 'topics' | 'partitionedTopics'>,
  full: string,
): Promise<TopicRef[]> {
  const name = topicNamed(full);
  if (name === undefined || topics.isLoaded(name)) return name === undefined ? [] : [{ name }];
  const divided = await partitionedTopics.find(partitionedTopicOf(name));
  if (divided !== undefined) return divided.isDeleting ? [] : partitionRefs(partitionedTopicOf(name), divided);
  return (await topics.exists(name)) ? [{ name }] : [];
}

/** The default name of a dead-letter topic can be invalid, for example too long. */
function topicNamed(full: string): TopicName | undefined {
  try {
    return parseTopicName(full);
  } catch (error) {
    if (protoErrors.TOPIC_NAME_INVALID.is(error)) return undefined;
    throw error;
  }
}
