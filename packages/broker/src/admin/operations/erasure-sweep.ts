import type { TopicName } from '@daybook/proto';
import { forEachOf } from '@daybook/runtime';
import { takeTurn } from '@daybook/runtime/internal';
import { isUsersTopic } from '../../cluster/ownership/lookup.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import { indexKey } from '../../features/subscriptions/reading/index-store.ts';
import type { KindWhere } from '../../storage/stored-state.ts';
import { overdueTopics, topicsWhose } from '../../topics/registry/overdue-topics.ts';
import { applyLimitsNow } from '../../topics/topic/free-space.ts';
import type { PersistentTopic } from '../../topics/topic/persistent-topic.ts';
import { LaterKeySearch } from '../scalable/later-keys.ts';
import type { AdminParts } from './admin-parts.ts';
import { checkNoDeletedValue, dropReplacedValues, type KeyErasure } from './erasure-of-keys.ts';

const topicsAtOnceMax = 4;
const topicCpuMs = 0.5;
const namedMax = 5;

/**
 * Makes this broker's topics, loaded or not, delete now what their rules allow. It changes no rule, so it discards no message that a
 * subscription or a retention keeps. Resolves with the topics that could not, and why. Unless the sweep is a periodic one, those
 * include the topics that keep a value which a tombstone has deleted.
 */
export async function sweepOwnTopics(parts: AdminParts, isPeriodic: boolean): Promise<string[]> {
  const { broker, clock, stop } = parts;
  const { topics } = broker;
  await topics.deletions.finishOwn();
  const loaded = Array.from(topics.loaded(), ({ name }) => name);
  await topics.idleBacklogs.readAll(stop, (name) => topics.isLoaded(name));
  const idle = topics.idleBacklogs.all();
  const work = { clock, owner: 'idle topics' };
  const compacted = await topicsWhose(broker, work, idle, (_, policies) => Number(policies.compaction_threshold) > 0);
  const withHistory = idle.filter(({ hasSideLogs, hasCursorLedgers, failure }) => hasSideLogs || hasCursorLedgers || failure);
  const due = [...(await overdueTopics(broker, work, idle)), ...compacted, ...withHistory];
  const names = [...loaded, ...[...due, ...topics.loaded()].map(({ name }) => name)].filter(isUsersTopic);
  const obstacles: string[] = [];
  const search = new LaterKeySearch(broker, isPeriodic);
  await forEachOf(new Map(names.map((name) => [name.full, name])).values(), topicsAtOnceMax, async (name) => {
    stop.throwIfAborted();
    await takeTurn(clock, name.tenant, topicCpuMs);
    // The second attempt is for a topic that was unloaded or deleted meanwhile.
    await visit(parts, name, search, isPeriodic)
      .catch(() => visit(parts, name, search, isPeriodic))
      .catch((error: Error) => topicErrors.NOT_FOUND.is(error) || obstacles.push(`${name.full}: ${error.message}`));
  });
  stop.throwIfAborted();
  return obstacles.length > namedMax ? [...obstacles.slice(0, namedMax), `${obstacles.length - namedMax} more topics`] : obstacles;
}

async function visit(parts: AdminParts, name: TopicName, search: LaterKeySearch, isPeriodic: boolean): Promise<void> {
  const { topics } = parts.broker;
  const wasLoaded = topics.isLoaded(name);
  const topic = (await topics.load(name, { create: false })) as PersistentTopic;
  try {
    const erasure = await sweep(parts, topic, search);
    if (erasure !== undefined && !isPeriodic) await checkNoDeletedValue(erasure);
  } finally {
    if (!wasLoaded && topic.connectionsCount === 0) await topics.unload(name);
  }
}

/** These follow the trim. The compacted view is rewritten before it, because its cursor keeps the entries that it has not compacted. */
const rewrites: Record<Exclude<KindWhere<'erasure', 'rewrites'>, 'compactedView'>, (topic: PersistentTopic) => Promise<void>> = {
  // The records of failed jobs have their keys and reasons.
  async attempts({ subscriptions }) {
    for (const cursor of subscriptions.durableCursors()) await cursor.dropHistory();
  },
  async keyIndex({ log, subscriptions }) {
    if (log.properties.has(indexKey)) await subscriptions.index.dropTrimmed();
  },
};

/** Resolves with what it has covered of a compacted topic. */
async function sweep(parts: AdminParts, topic: PersistentTopic, search: LaterKeySearch): Promise<KeyErasure | undefined> {
  if (topic.isLoading) throw new Error('deletion is on hold until its restore or import has ended');
  await topic.policiesApplied();
  if (topic.isHeld) throw new Error('deletion is on hold for a backup, an export, or a recent restore');
  if (topic.deletionRules.isOutdated) throw new Error('deletion is on hold until its changed policies can be read');
  const erasure = topic.isCompacted ? await compact(parts, topic, search) : undefined;
  await applyLimitsNow(topic);
  await topic.log.trimIfConsumed();
  for (const rewrite of Object.values(rewrites)) await rewrite(topic);
  return erasure;
}

async function compact({ clock }: AdminParts, topic: PersistentTopic, search: LaterKeySearch): Promise<KeyErasure> {
  const { name, log, compaction } = topic;
  const laterKeys = await search.of(name);
  const erasure = { topic, laterKeys, work: { clock, owner: name.tenant }, upTo: log.lastConfirmed, startedAtMs: clock.wallMs() };
  // Or later messages would keep superseded values in the current ledger.
  if (log.ledgers().at(-1)?.entries && log.terminatedAt === undefined) await log.roll();
  await compaction.catchUp();
  return { ...erasure, doubtful: await dropReplacedValues(erasure) };
}
