import { partitionedTopicOf, type TopicName } from '@daybook/proto';
import { heartbeatBroker } from '../../cluster/ownership/lookup.js';
import { resultsOf } from '../../common/contract/calls.js';
import { partitionRefs } from '../../common/contract/topic-groups.js';
import { InactiveTopics } from '../../topics/base/inactive-topics.js';
import { PersistentTopic } from '../../topics/topic/persistent-topic.js';
import type { Topic } from '../../topics/topic/topic.js';
import type { AdminParts } from './admin-parts.js';

/** Deletes this broker's inactive topics, and the terminated ones that retain nothing, until it is closed. */
export function deleteInactiveTopics(parts: AdminParts, frequencyMs: number): InactiveTopics<Topic> {
  const { broker, clock, logger } = parts;
  const { topics, schemas, directory } = broker;
  const hasStoredState = async ({ name }: Topic): Promise<boolean> =>
    (name.domain === 'persistent' && (await schemas.find(name)) !== undefined) || (await directory.hasTopicGrants(name));
  return new InactiveTopics({
    clock,
    logger,
    frequencyMs,
    // A partition goes only with its topic, and what brokers have for themselves is theirs.
    topics: () =>
      topics.served().filter((topic) => (topic.name.partition === undefined || isLast(topic)) && heartbeatBroker(topic.name) === undefined),
    hasStoredState: async (topic) => !isLast(topic) && (await hasStoredState(topic)),
    async delete(topic) {
      const name = partitionedTopicOf(topic.name);
      const isDeleted = await (topic.name.partition === undefined ? topics.deleteUnused(topic) : deleteIfFinished(parts, topic.name));
      const caller = { role: undefined, address: broker.brokerId };
      if (isDeleted) broker.gate.audit.changed({ caller, action: 'delete-inactive-topic', target: { topic: name.full } });
      return isDeleted;
    },
  });
}

/** A sealed segment is terminated too, but its topic goes on. */
function isLast(topic: Topic): boolean {
  return topic instanceof PersistentTopic && topic.isFinished && !topic.isSealed;
}

/** One partition acts for all. A terminated partition stays empty, so the check stays true. */
async function deleteIfFinished({ broker }: AdminParts, partition: TopicName): Promise<boolean> {
  const name = partitionedTopicOf(partition);
  const topic = await broker.partitionedTopics.find(name);
  const partitions = topic === undefined || topic.isDeleting ? [] : partitionRefs(name, topic);
  if (topic === undefined || Math.max(...partitions.map((one) => one.name.partition ?? 0)) !== partition.partition) return false;
  if (!resultsOf(await broker.cluster.atEach(partitions).call('isFinished', () => ({}))).every(Boolean)) return false;
  await broker.cluster.at({ name, incarnation: topic.incarnation }).call('topic', 'deletePartitioned', { force: false, ifConsumed: true });
  return true;
}
