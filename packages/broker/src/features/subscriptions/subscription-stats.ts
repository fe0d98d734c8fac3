import { isoTime } from '@daybook/runtime';
import { type ConsumerStats, noConsumerStats, noSubscriptionStats, type SubscriptionStats } from '../../common/contract/topic-stats.ts';
import type { Traffic } from '../../common/contract/traffic.ts';
import type { ListedConsumer, ListedSubscription } from './reading/listed-subscription.ts';
import { reasonOf } from './reasons.ts';
import { isReplicated } from './replication-role.ts';

/** What the log knows: the backlog's size, when its first message was published, and how many of its entries are not due. */
export interface Behind {
  readonly backlogBytes: number;
  readonly earliestMs: number | undefined;
  readonly delayedCount: number;
}

/** What the figures of a consumer are made from; those of a non-persistent topic have no limit, and get nothing back. */
export type MeasuredConsumer = Omit<ListedConsumer, 'session' | 'end'>;

/** `monoMs`: now. */
export function subscriptionStats(
  subscription: ListedSubscription,
  monoMs: number,
  { backlogBytes, earliestMs = 0, delayedCount }: Behind,
): SubscriptionStats {
  const { cursor, traffic, consumers } = subscription;
  return {
    ...noSubscriptionStats,
    ...trafficStats(traffic, monoMs),
    msgBacklog: cursor.backlog,
    backlogMessages: cursor.backlogMessages,
    backlogSize: cursor.backlog === 0 ? 0 : backlogBytes,
    earliestMsgPublishTimeInBacklog: cursor.backlog === 0 ? 0 : earliestMs,
    msgBacklogNoDelayed: cursor.backlog - delayedCount,
    msgDelayed: delayedCount,
    delayedMessageIndexSizeInBytes: subscription.delayed?.bytesCount ?? 0,
    blockedSubscriptionOnUnackedMsgs: subscription.isBlockedOnUnacked ?? false,
    msgInReplay: subscription.replayCount ?? 0,
    msgRunning: subscription.jobCounts?.running.messagesCount ?? 0,
    msgRetrying: subscription.jobCounts?.retrying.messagesCount ?? 0,
    unackedMessages: subscription.unackedCount,
    type: consumers.length === 0 ? 'None' : (subscription.type ?? 'None'),
    activeConsumerName: subscription.activeConsumer?.consumerName,
    reason: reasonOf(subscription.explain()),
    missedMessages: cursor.isDurable ? undefined : subscription.missedCount,
    lastMarkDeleteAdvancedTimestamp: subscription.lastMarkDeleteAdvancedMs,
    consumers: consumers.map((consumer) => consumerStats(consumer, monoMs)),
    keySharedMode: subscription.type === 'Key_Shared' ? keySharedMode(consumers) : undefined,
    allowOutOfOrderDelivery: consumers.some(({ allowsOutOfOrder }) => allowsOutOfOrder),
    isDurable: cursor.isDurable,
    durable: cursor.isDurable,
    isReplicated: isReplicated(cursor),
    replicated: isReplicated(cursor),
    subscriptionProperties: Object.fromEntries(cursor.notes),
    ...subscription.throttle.waits,
    msgRateExpired: subscription.expireRate?.read(monoMs).countPerSecond ?? 0,
    totalMsgExpired: subscription.expiredCount ?? 0,
    lastExpireTimestamp: subscription.lastExpiredMs ?? 0,
    nonContiguousDeletedMessagesRanges: cursor.stats().individuallyDeletedRangesCount,
  };
}

function keySharedMode(consumers: readonly ListedConsumer[]): 'AUTO_SPLIT' | 'STICKY' {
  return consumers.some(({ keyRanges, entryBuckets }) => (keyRanges ?? entryBuckets) !== undefined) ? 'STICKY' : 'AUTO_SPLIT';
}

export function consumerStats(consumer: MeasuredConsumer, monoMs: number): ConsumerStats {
  const { traffic, caller } = consumer;
  return {
    ...noConsumerStats,
    ...trafficStats(traffic, monoMs),
    consumerName: consumer.consumerName,
    // A batch may have taken more than there were.
    availablePermits: Math.max(0, consumer.permits.available),
    unackedMessages: consumer.heldCount + (consumer.retrying?.count ?? 0),
    avgMessagesPerEntry: Math.round(traffic.messagesOutCount / Math.max(1, traffic.entriesOutCount)),
    blockedConsumerOnUnackedMsgs: consumer.unackedMax !== undefined && consumer.heldCount >= consumer.unackedMax,
    address: caller.address,
    metadata: { ...caller.metadata },
    connectedSince: isoTime(consumer.connectedSinceMs),
    clientVersion: caller.clientVersion ?? '',
    lastAckedTime: isoTime(traffic.lastAckedMs),
    lastConsumedTime: isoTime(traffic.lastConsumedMs),
  };
}

/** What both have. */
export function trafficStats(traffic: Traffic, monoMs: number) {
  const out = traffic.outRate.read(monoMs);
  return {
    msgRateOut: out.countPerSecond,
    msgThroughputOut: out.bytesPerSecond,
    bytesOutCounter: traffic.bytesOutCount,
    msgOutCounter: traffic.messagesOutCount,
    msgRateRedeliver: traffic.redeliverRate?.read(monoMs).countPerSecond ?? 0,
    messageAckRate: traffic.ackRate.read(monoMs).countPerSecond,
    lastConsumedFlowTimestamp: traffic.lastFlowMs,
    lastConsumedTimestamp: traffic.lastConsumedMs,
    lastAckedTimestamp: traffic.lastAckedMs,
  };
}
