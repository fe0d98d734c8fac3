import type { ReplicationStats, SubscriptionStats, TopicStats } from '../../common/contract/topic-stats.ts';
import { entrySizeBounds, type StorageCounts, storagePeriodMs, writeLatencyBoundsMs } from '../../storage/storage-meter.ts';

/** What a topic's series are computed from. */
export interface TopicReading {
  readonly stats: TopicStats;
  readonly subscriptions: readonly (readonly [name: string, stats: SubscriptionStats])[];
  /** Undefined if the topic is not loaded. */
  readonly storage: { readonly counts: Readonly<StorageCounts>; readonly replicasCount: number } | undefined;
}

/** A remote cluster that only sends to this one has no replicator here. */
export type RemoteReading = ReplicationStats & { readonly hasReplicator: boolean };

/** A metric with Pulsar's name and unit. */
export interface Series<From> {
  /** Without `pulsar_`. */
  readonly name: string;
  readonly help: string;
  /** Undefined if it is not known. */
  readonly of: (from: From) => number | undefined;
}

const series = <From>(name: string, help: string, of: Series<From>['of']): Series<From> => ({ name, help, of });
const ofStats = (name: string, help: string, of: (stats: TopicStats) => number): Series<TopicReading> => series(name, help, ({ stats }) => of(stats));
const ofLoaded = (name: string, help: string, of: (stats: TopicStats) => number): Series<TopicReading> =>
  series(name, help, ({ stats, storage }) => storage && of(stats));
const ofStorage = (name: string, help: string, of: (counts: Readonly<StorageCounts>) => number | undefined): Series<TopicReading> =>
  series(name, help, ({ storage }) => storage && of(storage.counts));
const overSubscriptions = (name: string, help: string, of: (stats: SubscriptionStats) => number): Series<TopicReading> =>
  series(name, help, ({ subscriptions }) => subscriptions.reduce((sum, [, stats]) => sum + of(stats), 0));

const perSecond = (count: number): number => (count * 1000) / storagePeriodMs;
const sizeName = (bytes: number): string => (bytes < 1024 ? `${bytes}` : bytes < 1024 * 1024 ? `${bytes / 1024}_kb` : `${bytes / 1024 / 1024}_mb`);
const latencyBuckets = [...writeLatencyBoundsMs.map((ms) => `le_${String(ms).replace('.', '_')}`), 'overflow'];
const sizeBuckets = [...entrySizeBounds.map(sizeName), 'overflow'];

/** Summed over all topics as `pulsar_broker_…`, too. */
export const brokerSeries: readonly Series<TopicReading>[] = [
  ofStats('rate_in', 'Messages published per second.', (stats) => stats.msgRateIn),
  ofStats('rate_out', 'Messages delivered per second.', (stats) => stats.msgRateOut),
  ofStats('throughput_in', 'Bytes published per second.', (stats) => stats.msgThroughputIn),
  ofStats('throughput_out', 'Bytes delivered per second.', (stats) => stats.msgThroughputOut),
  ofStats('producers_count', 'Connected producers.', (stats) => stats.publishers.length),
  overSubscriptions('consumers_count', 'Connected consumers.', (stats) => stats.consumers.length),
  overSubscriptions('subscriptions_count', 'Subscriptions.', () => 1),
  overSubscriptions('msg_backlog', 'Unacknowledged entries of all subscriptions; a batch counts once.', (stats) => stats.msgBacklog),
  series('storage_size', 'Bytes of stored messages, with replicas.', ({ stats, storage }) => storage && stats.storageSize * storage.replicasCount),
  ofLoaded('storage_logical_size', 'Bytes of stored messages, without replicas.', (stats) => stats.storageSize),
  ofStorage('storage_write_rate', 'Entries written per second.', (counts) => perSecond(counts.writesCount)),
  ofStorage('storage_read_rate', 'Entries read from bookies per second.', (counts) => perSecond(counts.readsCount)),
];

/** Values that add up across topics. */
export const additiveSeries: readonly Series<TopicReading>[] = [
  ...brokerSeries,
  ofLoaded('storage_backlog_size', 'Bytes of the largest backlog.', (stats) => stats.backlogSize),
  ofLoaded('storage_offloaded_size', 'Bytes in tiered storage.', (stats) => stats.offloadedStorageSize),
  ofLoaded('delayed_message_index_size_bytes', 'Memory used to track delayed messages.', (stats) => stats.delayedMessageIndexSizeInBytes),
  ofLoaded('txn_tb_active_total', 'Open transactions that have published here.', (stats) => stats.ongoingTxnCount),
  ...latencyBuckets.map((bucket, index) =>
    ofStorage(
      `storage_write_latency_${bucket}`,
      'Writes of the last minute in this bucket of milliseconds.',
      (counts) => counts.writesByLatency[index],
    ),
  ),
  ofStorage('storage_write_latency_count', 'Writes of the last minute.', (counts) => counts.writesCount),
  ofStorage('storage_write_latency_sum', 'Microseconds that the writes of the last minute took.', (counts) => Math.round(counts.latencySumMs * 1000)),
  ...sizeBuckets.map((bucket, index) =>
    ofStorage(`entry_size_le_${bucket}`, 'Entries of the last minute in this bucket of sizes.', (counts) => counts.writesBySize[index]),
  ),
  ofStorage('entry_size_count', 'Entries of the last minute.', (counts) => counts.writesCount),
  ofStorage('entry_size_sum', 'Bytes of the entries of the last minute.', (counts) => counts.writtenBytes),
];

/** Only for topics with their own series. A sum of counters would fall whenever a topic left it, which `rate()` takes for a reset. */
export const topicOnlySeries: readonly Series<TopicReading>[] = [
  ofLoaded('in_messages_total', 'Messages published since the topic was loaded.', (stats) => stats.msgInCounter),
  ofLoaded('in_bytes_total', 'Bytes published since the topic was loaded.', (stats) => stats.bytesInCounter),
  ofLoaded('average_msg_size', 'Average bytes per published message.', (stats) => stats.averageMsgSize),
  ofLoaded('publish_rate_limit_times', 'Times that a rate limit paused publishing.', (stats) => stats.publishRateLimitedTimes),
  ofLoaded('storage_backlog_quota_limit', 'Backlog quota in bytes; -1: none.', (stats) => stats.backlogQuotaLimitSize),
  ofLoaded('storage_backlog_quota_limit_time', 'Backlog quota in seconds; -1: none.', (stats) => stats.backlogQuotaLimitTime),
  ofStats('storage_backlog_age_seconds', 'Age of the oldest unacknowledged message; -1: none.', (stats) => stats.oldestBacklogMessageAgeSeconds),
  ofLoaded('txn_tb_committed_total', 'Transactions committed since the topic was loaded.', (stats) => stats.committedTxnCount),
  ofLoaded('txn_tb_aborted_total', 'Transactions aborted since the topic was loaded.', (stats) => stats.abortedTxnCount),
];

export const subscriptionSeries: readonly Series<SubscriptionStats>[] = [
  series('subscription_back_log', 'Unacknowledged entries; a batch counts once.', (stats) => stats.msgBacklog),
  series('subscription_back_log_no_delayed', 'Unacknowledged entries, without delayed ones.', (stats) => stats.msgBacklogNoDelayed),
  series('subscription_delayed', 'Entries that wait for their delivery time.', (stats) => stats.msgDelayed),
  series('subscription_unacked_messages', 'Messages delivered and not yet acknowledged.', (stats) => stats.unackedMessages),
  series('subscription_blocked_on_unacked_messages', '1 at the limit of unacknowledged messages.', (stats) =>
    Number(stats.blockedSubscriptionOnUnackedMsgs),
  ),
  series('subscription_consumers_count', 'Connected consumers.', (stats) => stats.consumers.length),
  series('subscription_msg_rate_out', 'Messages delivered per second.', (stats) => stats.msgRateOut),
  series('subscription_msg_throughput_out', 'Bytes delivered per second.', (stats) => stats.msgThroughputOut),
  series('subscription_msg_ack_rate', 'Messages acknowledged per second.', (stats) => stats.messageAckRate),
  series('subscription_msg_rate_redeliver', 'Messages redelivered per second.', (stats) => stats.msgRateRedeliver),
  series('subscription_msg_rate_expired', 'Messages expired per second.', (stats) => stats.msgRateExpired),
  series('subscription_msg_drop_rate', 'Non-persistent messages dropped per second.', (stats) => stats.msgDropRate ?? 0),
  series('subscription_total_msg_expired', 'Messages expired since the topic was loaded.', (stats) => stats.totalMsgExpired),
  series('subscription_last_expire_timestamp', 'Time of the last expiry, in milliseconds.', (stats) => stats.lastExpireTimestamp),
  series('subscription_last_acked_timestamp', 'Time of the last acknowledgement, in milliseconds.', (stats) => stats.lastAckedTimestamp),
  series('subscription_last_consumed_timestamp', 'Time of the last delivery, in milliseconds.', (stats) => stats.lastConsumedTimestamp),
  series('out_messages_total', 'Messages delivered since the topic was loaded.', (stats) => stats.msgOutCounter),
  series('out_bytes_total', 'Bytes delivered since the topic was loaded.', (stats) => stats.bytesOutCounter),
];

/** By remote cluster. Over several topics they add up, except for those with `combine`. */
export const replicationSeries: readonly (Series<RemoteReading> & { readonly combine?: (a: number, b: number) => number })[] = [
  series('replication_rate_in', 'Messages received from the remote cluster per second.', (stats) => stats.msgRateIn),
  series('replication_rate_out', 'Messages sent to the remote cluster per second.', (stats) => stats.msgRateOut),
  series('replication_throughput_in', 'Bytes received from the remote cluster per second.', (stats) => stats.msgThroughputIn),
  series('replication_throughput_out', 'Bytes sent to the remote cluster per second.', (stats) => stats.msgThroughputOut),
  series('replication_backlog', 'Entries that the remote cluster has not confirmed.', (stats) => stats.replicationBacklog),
  series('replication_connected_count', 'Connected replicators.', (stats) => Number(stats.connected)),
  series('replication_disconnected_count', 'Disconnected replicators.', (stats) => Number(stats.hasReplicator && !stats.connected)),
  series('replication_rate_expired', 'Entries that expired before they were replicated, per second.', (stats) => stats.msgRateExpired),
  {
    ...series<RemoteReading>('replication_delay_in_seconds', 'Age of the oldest unconfirmed entry.', (stats) => stats.replicationDelayInSeconds),
    combine: Math.max,
  },
];
