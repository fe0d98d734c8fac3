import { comparePositions } from '@daybook/proto';
import { type Clock, forEachOf, isoTime } from '@daybook/runtime';
import { within } from '@daybook/runtime/internal';
import type { SubscriptionReading, TopicInternalStats } from '../../common/contract/topic.ts';
import {
  noPublisherStats,
  noReplicationStats,
  noSubscriptionStats,
  noTopicStats,
  type PublisherStats,
  type SubscriptionStats,
  type TopicStats,
} from '../../common/contract/topic-stats.ts';
import type { Inflow } from '../../common/contract/traffic.ts';
import type { Compaction } from '../../features/compaction/compaction.ts';
import { replicatorReading } from '../../features/replication/replicator-status.ts';
import type { ListedSubscription } from '../../features/subscriptions/reading/listed-subscription.ts';
import { subscriptionStats } from '../../features/subscriptions/subscription-stats.ts';
import type { Cursor, ManagedLedger } from '../../storage/managed-ledger-api.ts';
import { compactionCursor } from '../../storage/stored-state.ts';
import type { FigureFailures } from '../base/figure-failures.ts';
import { createdKey } from '../base/log-properties.ts';
import type { MessageTimes } from '../base/oldest-messages.ts';
import { offloadStats } from '../parts/topic-offload.ts';
import type { TopicTransactions } from '../parts/topic-transactions.ts';
import type { Producer } from '../publish/producers.ts';
import type { TopicParts } from './topic-parts.ts';

const countedAtOnceMax = 4;

/** Makes a backlog's counts of messages and of delayed entries exact. Stops reading when `isWanted` returns false. */
export async function countBacklog({ delays }: Pick<TopicParts, 'delays'>, cursor: Cursor, isWanted: () => boolean): Promise<void> {
  await cursor.countBacklog(isWanted);
  if (cursor.isDurable) await delays.load(cursor, { isForFigures: true, isWanted });
}

/** See `PersistentTopic.lookAtAges`. */
export async function lookAtAges(topic: TopicParts, clock: Clock, waitMaxMs: number, ofAll: boolean): Promise<void> {
  if (waitMaxMs <= 0) return;
  let isWanted = true;
  const look = async (): Promise<void> => {
    await topic.policiesApplied();
    const counting = forEachOf(topic.subscriptions.listAll(), countedAtOnceMax, ({ cursor }) => countBacklog(topic, cursor, () => isWanted));
    await Promise.allSettled([counting, ofAll ? topic.oldest.readAll() : topic.oldest.dueMs()]);
  };
  await within(clock, waitMaxMs, look()).catch(() => {});
  isWanted = false;
}

export function persistentTopicStats(topic: TopicParts, figures: FigureFailures, { monoMs, wallMs }: { monoMs: number; wallMs: number }): TopicStats {
  const { log, delays } = topic;
  const subscriptions: Record<string, SubscriptionStats> = {};
  let rateOut = 0;
  let throughputOut = 0;
  let backlogBytes = 0;
  let rangesCount = 0;
  let delayedBytes = 0;
  let oldest: { readonly name: string; readonly times: MessageTimes } | undefined;
  for (const subscription of topic.subscriptions.listAll()) {
    const times = topic.oldest.known(subscription.cursor);
    const read = (): SubscriptionStats =>
      subscriptionStats(subscription, monoMs, {
        backlogBytes: delays.backlogBytes(subscription.cursor),
        earliestMs: times?.publishTimeMs,
        delayedCount: delays.notDueCount(subscription),
      });
    const stats = figures.attempt(topic, read, subscription.name) ?? backlogOnly(subscription);
    // Defined, not assigned: `__proto__` is a legal subscription name.
    Object.defineProperty(subscriptions, subscription.name, { value: stats, enumerable: true, configurable: true, writable: true });
    rateOut += stats.msgRateOut;
    throughputOut += stats.msgThroughputOut;
    rangesCount += stats.nonContiguousDeletedMessagesRanges;
    delayedBytes += stats.delayedMessageIndexSizeInBytes;
    if (!stats.isDurable) continue;
    backlogBytes = Math.max(backlogBytes, stats.backlogSize);
    if (stats.msgBacklog > 0 && times !== undefined && times.dueMs < (oldest?.times.dueMs ?? Number.POSITIVE_INFINITY))
      oldest = { name: subscription.name, times };
  }
  for (const cursor of topic.replication?.cursors ?? []) {
    backlogBytes = Math.max(backlogBytes, delays.backlogBytes(cursor));
    const times = cursor.backlog > 0 ? topic.oldest.known(cursor) : undefined;
    if (times !== undefined && times.dueMs < (oldest?.times.dueMs ?? Number.POSITIVE_INFINITY)) oldest = { name: cursor.name, times };
  }
  const toCompact = log.cursors.get(compactionCursor);
  if (toCompact !== undefined) subscriptions[compactionCursor] = compactionBacklog(toCompact, log);
  const out = topic.subscriptions.outTotals();
  const { bytes: quotaBytes, ageMs: quotaAgeMs } = topic.publishing.control?.quota?.limits ?? noQuota;
  const { lastMonoMs: publishedMs } = topic.inflow;
  return {
    ...noTopicStats,
    ...inflowStats(topic.inflow, monoMs),
    ...offloadStats(log.offload.status),
    msgRateOut: rateOut,
    msgThroughputOut: throughputOut,
    bytesInCounter: topic.inflow.bytesCount,
    msgInCounter: topic.inflow.messagesCount,
    bytesOutCounter: out.bytes,
    msgOutCounter: out.messages,
    storageSize: log.totalBytes,
    backlogSize: backlogBytes,
    backlogQuotaLimitSize: finite(quotaBytes),
    backlogQuotaLimitTime: finite(quotaAgeMs / 1000),
    ...backlogAge(oldest, wallMs),
    earliestMsgPublishTimeInBacklogs: oldest?.times.publishTimeMs ?? 0,
    publishRateLimitedTimes: topic.publishing.control?.rateLimitedCount ?? 0,
    delayedMessageIndexSizeInBytes: delayedBytes,
    publishers: topic.publishing.producers.list().map((producer) => publisherStats(producer, monoMs)),
    subscriptions,
    replication: withInbound(topic.replication?.stats({ monoMs, wallMs }) ?? {}, topic.publishing.producers.replicators, monoMs),
    waitingPublishers: topic.publishing.access.waitingCount,
    deduplicationStatus: topic.publishing.deduplication.status,
    nonContiguousDeletedMessagesRanges: rangesCount,
    compaction: compactionStats(topic.compaction),
    ownerBroker: topic.brokerId,
    ...transactionStats(topic.transactions),
    topicCreationTimeStamp: Number(log.properties.get(createdKey) ?? 0),
    lastPublishTimeStamp: publishedMs === undefined ? 0 : Math.round(wallMs - monoMs + publishedMs),
  };
}

function backlogAge(oldest: { readonly name: string; readonly times: MessageTimes } | undefined, wallMs: number): Partial<TopicStats> {
  if (oldest === undefined || (oldest.times.isDelayed && oldest.times.dueMs > wallMs))
    return { oldestBacklogMessageAgeSeconds: -1, oldestBacklogMessageSubscriptionName: undefined };
  const ageS = Math.max(0, Math.floor((wallMs - oldest.times.dueMs) / 1000));
  return { oldestBacklogMessageAgeSeconds: ageS, oldestBacklogMessageSubscriptionName: oldest.name };
}

function backlogOnly({ cursor: { backlog, isDurable } }: ListedSubscription): SubscriptionStats {
  const reason = 'only its backlog is known, in entries: daybook doctor says why the other figures cannot be computed';
  return { ...noSubscriptionStats, msgBacklog: backlog, backlogMessages: backlog, isDurable, durable: isDurable, reason };
}

/** Adds the connected replicators of remote clusters. Their counters begin with each connection, as in Pulsar. */
function withInbound(outbound: TopicStats['replication'], replicators: ReadonlyMap<string, Producer>, monoMs: number): TopicStats['replication'] {
  const both = new Map(Object.entries(outbound));
  for (const { inflow, caller, connectedSinceMs, claims } of replicators.values()) {
    const cluster = claims.replicatesFrom as string;
    const { msgRateIn, msgThroughputIn } = inflowStats(inflow, monoMs);
    const known = both.get(cluster) ?? noReplicationStats;
    both.set(cluster, {
      ...known,
      msgRateIn: known.msgRateIn + msgRateIn,
      msgThroughputIn: known.msgThroughputIn + msgThroughputIn,
      msgInCount: known.msgInCount + inflow.messagesCount,
      bytesInCount: known.bytesInCount + inflow.bytesCount,
      inboundConnection: caller.address,
      inboundConnectedSince: isoTime(connectedSinceMs),
    });
  }
  return Object.fromEntries(both);
}

/** Shown as Pulsar does, as if it was a subscription; nobody waits for it. */
function compactionBacklog({ backlog, backlogMessages, markDelete }: Cursor, log: ManagedLedger): SubscriptionStats {
  const backlogSize = backlog === 0 ? 0 : log.bytesAfter(markDelete);
  return { ...noSubscriptionStats, msgBacklog: backlog, backlogMessages, msgBacklogNoDelayed: backlog, backlogSize, isDurable: true, durable: true };
}

function compactionStats({ last, failedMs }: Pick<Compaction, 'last' | 'failedMs'>): TopicStats['compaction'] {
  return {
    lastCompactionRemovedEventCount: last?.removedCount ?? 0,
    lastCompactionSucceedTimestamp: last?.endedMs ?? 0,
    lastCompactionFailedTimestamp: failedMs,
    lastCompactionDurationTimeInMills: last?.tookMs ?? 0,
  };
}

function transactionStats({ participant }: TopicTransactions): Partial<TopicStats> {
  if (participant === undefined) return {};
  const { state, counts } = participant;
  return { ongoingTxnCount: state.published.size, committedTxnCount: counts.committed, abortedTxnCount: counts.aborted };
}

const noQuota = { bytes: Number.POSITIVE_INFINITY, ageMs: Number.POSITIVE_INFINITY };

/** -1: no limit. */
function finite(limit: number): number {
  return Number.isFinite(limit) ? limit : -1;
}

export function publisherStats({ inflow, producerId, producerName, caller, connectedSinceMs, accessMode }: Producer, monoMs: number): PublisherStats {
  return {
    ...noPublisherStats,
    ...inflowStats(inflow, monoMs),
    accessMode,
    producerId,
    producerName,
    address: caller.address,
    metadata: { ...caller.metadata },
    connectedSince: isoTime(connectedSinceMs),
    clientVersion: caller.clientVersion ?? '',
  };
}

/** What both have. */
export function inflowStats(inflow: Inflow, monoMs: number) {
  const { countPerSecond, bytesPerSecond } = inflow.rate(monoMs);
  return {
    msgRateIn: countPerSecond,
    msgThroughputIn: bytesPerSecond,
    averageMsgSize: countPerSecond === 0 ? 0 : bytesPerSecond / countPerSecond,
  };
}

export function persistentTopicInternalStats({ subscriptions, replication }: TopicParts, log: ManagedLedger): TopicInternalStats {
  const reading = new Map(subscriptions.listAll().map((one) => [one.name, readingOf(one, log)]));
  for (const replicator of replication?.replicators.values() ?? []) reading.set(replicator.cursor.name, replicatorReading(replicator, log));
  return { log: log.internalStats(), reading };
}

function readingOf({ cursor, reader, traffic, consumers }: ListedSubscription, log: ManagedLedger): SubscriptionReading {
  return {
    position: reader.position,
    entriesSinceMarkDelete: comparePositions(reader.position, cursor.markDelete) > 0 ? log.countBetween(cursor.markDelete, reader.position) : 0,
    isWaitingForAppend: reader.isWaitingForAppend,
    isReading: reader.isReading,
    isReadingAgain: reader.isReadingAgain,
    acknowledgedCount: traffic.acknowledgedCount,
    hasConsumers: consumers.length > 0,
  };
}
