import { partitionedTopicOf, type TopicName } from '@daybook/proto';
import { heartbeatBroker } from '../../cluster/ownership/lookup.ts';
import { deletesCaughtUp } from '../../cluster/policies/deletion-rules.ts';
import { resultsOf } from '../../common/contract/calls.ts';
import { partitionRefs } from '../../common/contract/topic-groups.ts';
import { lifeWithoutUseMs } from '../../topics/base/inactive-topics.ts';
import { PersistentTopic } from '../../topics/topic/persistent-topic.ts';
import type { Topic } from '../../topics/topic/topic.ts';
import type { AdminParts } from './admin-parts.ts';

/** Deletes this broker's inactive topics, and the terminated ones that retain nothing, until the broker stops. */
export async function deleteInactiveTopics(parts: AdminParts): Promise<void> {
  const { broker, clock, config, logger, stop } = parts;
  /** Since when each topic was seen without use, and what had been published by then. */
  let unused = new Map<Topic, { readonly sinceMs: number; readonly publishedCount: number }>();
  for (;;) {
    await clock.sleep(config.brokerDeleteInactiveTopicsFrequencySeconds * 1000, stop);
    if (stop.aborted) return;
    const before = unused;
    unused = new Map();
    for (const topic of broker.topics.served().filter(isCandidate)) {
      const lifeMs = lifeMsOf(topic);
      if (lifeMs === undefined) continue;
      const { publishedCount } = topic.usage;
      const known = before.get(topic);
      const seen = known?.publishedCount === publishedCount ? known : { sinceMs: clock.monoMs(), publishedCount };
      unused.set(topic, seen);
      if (clock.monoMs() - seen.sinceMs < lifeMs) continue;
      await deleteIfInactive(parts, topic).catch((error: unknown) => {
        logger.info({ topic: topic.name.full, error }, 'an inactive topic could not be deleted yet');
      });
    }
  }
}

/** A partition goes only with its topic, and what brokers have for themselves is theirs. */
function isCandidate(topic: Topic): boolean {
  return (topic.name.partition === undefined || isLast(topic)) && heartbeatBroker(topic.name) === undefined;
}

function lifeMsOf(topic: Topic): number | undefined {
  if (topic instanceof PersistentTopic) {
    if (topic.isFinished) return topic.deletionRules.finishedTopicMaxMs;
    // This spares most topics the work of finding their rules.
    if (topic.subscriptions.hasDurable && !deletesCaughtUp(topic.effectivePolicies ?? {})) return undefined;
  }
  return lifeWithoutUseMs(topic.usage, topic.deletionRules);
}

/** Rejects when clients are connected. */
async function deleteIfInactive(parts: AdminParts, topic: Topic): Promise<void> {
  const { broker, logger } = parts;
  const { name, usage: before } = topic;
  if (!isLast(topic) && (await hasStoredState(parts, name))) return;
  if (lifeMsOf(topic) === undefined || topic.usage.publishedCount !== before.publishedCount) return;
  const isDeleted = await (name.partition === undefined ? broker.topics.deleteUnused(topic) : deleteIfFinished(parts, name));
  if (!isDeleted) return;
  const caller = { role: undefined, address: broker.brokerId };
  broker.gate.audit.changed({ caller, action: 'delete-inactive-topic', target: { topic: partitionedTopicOf(name).full } });
  logger.info({ topic: name.full }, 'deleted an inactive topic');
}

/** A schema or grants, which the topic itself does not know of. */
async function hasStoredState({ broker: { schemas, directory } }: AdminParts, name: TopicName): Promise<boolean> {
  return (name.domain === 'persistent' && (await schemas.find(name)) !== undefined) || (await directory.hasTopicGrants(name));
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
