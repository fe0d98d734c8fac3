import { partitionedTopicOf, type TopicName } from '@daybook/proto';
import type { BrokerApi } from '../../admin/broker-api.ts';
import type { PartitionedTopic } from '../../common/contract/broker.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import { type Layout, scalableErrors } from '../../common/contract/scalable-topics.ts';
import type { Caller } from '../../common/contract/topic.ts';

/** The record of a partitioned or scalable topic. A topic whose own log is open here has none, so that needs no read. */
export async function findPartitioned(
  { topics, partitionedTopics }: Pick<BrokerApi, 'topics' | 'partitionedTopics'>,
  name: TopicName,
): Promise<PartitionedTopic | undefined> {
  return name.domain === 'persistent' && topics.isLoaded(name) ? undefined : partitionedTopics.find(name);
}

/** The layout of a scalable topic, and undefined for any other. A missing `topic://` is created if the policies allow that. */
export async function layoutForClient(broker: BrokerApi, name: TopicName, caller: Caller): Promise<Layout | undefined> {
  const { scalableTopics, topics } = broker;
  if (name.partition !== undefined) return undefined;
  const found = await findPartitioned(broker, name);
  if (found?.layout !== undefined && !found.isDeleting) return found.layout;
  if (!name.isScalable) return undefined;
  if (found?.isDeleting) throw topicErrors.RECENTLY_DELETED(name.full);
  if (found !== undefined || (await topics.exists(name))) throw scalableErrors.INVALID(`${name.full} is not a scalable topic`);
  await topics.creation.checkAutomatic(name);
  await scalableTopics.createAutomatically(name, caller).then(
    () => broker.gate.audit.created({ caller, action: 'create-topic', target: { topic: name.full } }),
    (error: unknown) => (topicErrors.EXISTS.is(error) ? undefined : Promise.reject(error)),
  );
  return scalableTopics.layoutOf(name);
}

/** For what would break a layout. `name` may be a segment. */
export async function refuseOnScalable({ partitionedTopics }: BrokerApi, name: TopicName, what: string): Promise<void> {
  const topic = partitionedTopicOf(name);
  const found = await partitionedTopics.find(topic);
  if (found?.layout !== undefined && !found.isDeleting) throw scalableErrors.NOT_APPLICABLE(what, topic.full);
}
