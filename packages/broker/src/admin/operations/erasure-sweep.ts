import type { TopicName } from '@daybook/proto';
import { forEachOf } from '@daybook/runtime';
import { takeTurn } from '@daybook/runtime/internal';
import { isUsersTopic } from '../../cluster/ownership/lookup.js';
import { topicErrors } from '../../common/contract/errors.js';
import { indexKey } from '../../features/subscriptions/reading/index-store.js';
import { overdueTopics } from '../../topics/registry/overdue-topics.js';
import type { PersistentTopic } from '../../topics/topic/persistent-topic.js';
import type { AdminParts } from './admin-parts.js';

const topicsAtOnceMax = 4;
const topicCpuMs = 0.5;
const namedMax = 5;

/**
 * Makes this broker's topics, loaded or not, delete now what their rules allow. It changes no rule, so it discards no message that a
 * subscription or a retention keeps. Resolves with the topics that could not, and why.
 */
export async function sweepOwnTopics(parts: AdminParts): Promise<string[]> {
  const { broker, clock, stop } = parts;
  const { topics } = broker;
  await topics.finishDeletions();
  const loaded = Array.from(topics.loaded(), ({ name }) => name);
  await topics.idleBacklogs.readAll(stop, (name) => topics.isLoaded(name));
  const idle = topics.idleBacklogs.all();
  const due = [...(await overdueTopics(broker, idle, clock.wallMs())), ...idle.filter(({ hasSideLogs, isStale }) => hasSideLogs || isStale)];
  const names = [...loaded, ...[...due, ...topics.loaded()].map(({ name }) => name)].filter(isUsersTopic);
  const obstacles: string[] = [];
  await forEachOf(new Map(names.map((name) => [name.full, name])).values(), topicsAtOnceMax, async (name) => {
    stop.throwIfAborted();
    await takeTurn(clock, name.tenant, topicCpuMs);
    // The second attempt is for a topic that was unloaded or deleted meanwhile.
    await visit(parts, name)
      .catch(() => visit(parts, name))
      .catch((error: Error) => topicErrors.NOT_FOUND.is(error) || obstacles.push(`${name.full}: ${error.message}`));
  });
  stop.throwIfAborted();
  return obstacles.length > namedMax ? [...obstacles.slice(0, namedMax), `${obstacles.length - namedMax} more topics`] : obstacles;
}

async function visit({ broker: { topics } }: AdminParts, name: TopicName): Promise<void> {
  const wasLoaded = topics.isLoaded(name);
  const topic = (await topics.load(name, { create: false })) as PersistentTopic;
  try {
    await sweep(topic);
  } finally {
    if (!wasLoaded && topic.connectionsCount === 0) await topics.unload(name);
  }
}

async function sweep(topic: PersistentTopic): Promise<void> {
  const { log, compaction } = topic;
  if (topic.isLoading) throw new Error('deletion is on hold until its restore or import has ended');
  await topic.policiesApplied();
  if (topic.isHeld) throw new Error('deletion is on hold for a backup, an export, or a recent restore');
  if (topic.deletionRules.isOutdated) throw new Error('deletion is on hold until its changed policies can be read');
  if (compaction.cursor !== undefined) {
    // Or later messages would keep superseded values in the current ledger.
    if (log.ledgers().at(-1)?.entries && log.terminatedAt === undefined) await log.roll();
    await compaction.catchUp();
  }
  await topic.applyLimitsNow();
  await log.trimIfConsumed();
  if (log.properties.has(indexKey)) await topic.subscriptions.index.dropTrimmed();
}
