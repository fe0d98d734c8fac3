/**
 * The answer of `GET .../stats`. Names, units and order are Pulsar's (compared with what a 4.0.8 answered), misspellings included. Each object here has Pulsar's
 * values for "none", for whoever knows some of them to fill in; rates are per second over the last minute; what is undefined is left out of the answer.
 */
export const noConsumerStats = {
  msgRateOut: 0,
  msgThroughputOut: 0,
  bytesOutCounter: 0,
  msgOutCounter: 0,
  msgRateRedeliver: 0,
  messageAckRate: 0,
  chunkedMessageRate: 0,
  consumerName: '',
  availablePermits: 0,
  unackedMessages: 0,
  avgMessagesPerEntry: 0,
  blockedConsumerOnUnackedMsgs: false,
  drainingHashesCount: 0,
  drainingHashesClearedTotal: 0,
  drainingHashesUnackedMessages: 0,
  address: '',
  connectedSince: '',
  clientVersion: '',
  lastAckedTimestamp: 0,
  lastConsumedTimestamp: 0,
  lastConsumedFlowTimestamp: 0,
  metadata: {},
  lastAckedTime: '',
  lastConsumedTime: '',
};
export type ConsumerStats = typeof noConsumerStats;

export const noSubscriptionStats = {
  msgRateOut: 0,
  msgThroughputOut: 0,
  bytesOutCounter: 0,
  msgOutCounter: 0,
  msgRateRedeliver: 0,
  messageAckRate: 0,
  chunkedMessageRate: 0,
  /** In entries, as in Pulsar: a batch counts once. */
  msgBacklog: 0,
  /** Ours: the backlog in messages. */
  backlogMessages: 0,
  backlogSize: 0,
  earliestMsgPublishTimeInBacklog: 0,
  msgBacklogNoDelayed: 0,
  blockedSubscriptionOnUnackedMsgs: false,
  msgDelayed: 0,
  msgInReplay: 0,
  msgRunning: 0,
  msgRetrying: 0,
  unackedMessages: 0,
  type: 'None' as 'None' | 'Exclusive' | 'Shared' | 'Failover' | 'Key_Shared',
  activeConsumerName: undefined as string | undefined,
  /** Of non-persistent topics: messages per second that nobody had room for. */
  msgDropRate: undefined as number | undefined,
  /** Ours: why messages wait that could be delivered. */
  reason: undefined as string | undefined,
  /** Ours: messages that were removed before a reader got them, as no durable subscription held them. */
  missedMessages: undefined as number | undefined,
  msgRateExpired: 0,
  totalMsgExpired: 0,
  lastExpireTimestamp: 0,
  lastConsumedFlowTimestamp: 0,
  lastConsumedTimestamp: 0,
  lastAckedTimestamp: 0,
  lastMarkDeleteAdvancedTimestamp: 0,
  consumers: [] as ConsumerStats[],
  isDurable: false,
  isReplicated: false,
  allowOutOfOrderDelivery: false,
  /** Of Key_Shared: whether the broker spreads the keys, or consumers say which they want. */
  keySharedMode: undefined as 'AUTO_SPLIT' | 'STICKY' | undefined,
  consumersAfterMarkDeletePosition: {},
  drainingHashesCount: 0,
  drainingHashesClearedTotal: 0,
  drainingHashesUnackedMessages: 0,
  nonContiguousDeletedMessagesRanges: 0,
  nonContiguousDeletedMessagesRangesSerializedSize: 0,
  delayedMessageIndexSizeInBytes: 0,
  subscriptionProperties: {},
  filterProcessedMsgCount: 0,
  filterAcceptedMsgCount: 0,
  filterRejectedMsgCount: 0,
  filterRescheduledMsgCount: 0,
  dispatchThrottledMsgEventsBySubscriptionLimit: 0,
  dispatchThrottledBytesEventsBySubscriptionLimit: 0,
  dispatchThrottledMsgEventsByTopicLimit: 0,
  dispatchThrottledBytesEventsByTopicLimit: 0,
  dispatchThrottledMsgEventsByBrokerLimit: 0,
  dispatchThrottledBytesEventsByBrokerLimit: 0,
  /** The same as `isDurable` and `isReplicated`: Pulsar has both. */
  durable: false,
  replicated: false,
};
export type SubscriptionStats = typeof noSubscriptionStats;

export const noPublisherStats = {
  accessMode: 'Shared',
  msgRateIn: 0,
  msgThroughputIn: 0,
  averageMsgSize: 0,
  chunkedMessageRate: 0,
  producerId: 0,
  supportsPartialProducer: false,
  producerName: '',
  address: '',
  connectedSince: '',
  clientVersion: '',
  metadata: {},
};
export type PublisherStats = typeof noPublisherStats;

/** Both directions between this cluster and one remote cluster. */
export const noReplicationStats = {
  msgRateIn: 0,
  msgInCount: 0,
  msgThroughputIn: 0,
  bytesInCount: 0,
  msgRateOut: 0,
  msgOutCount: 0,
  msgThroughputOut: 0,
  bytesOutCount: 0,
  msgRateExpired: 0,
  /** In entries. */
  replicationBacklog: 0,
  connected: false,
  /** The age of the oldest entry that the remote has not confirmed. */
  replicationDelayInSeconds: 0,
  inboundConnection: undefined as string | undefined,
  inboundConnectedSince: undefined as string | undefined,
  outboundConnection: undefined as string | undefined,
  outboundConnectedSince: undefined as string | undefined,
  msgExpiredCount: 0,
};
export type ReplicationStats = typeof noReplicationStats;

export const noTopicStats = {
  msgRateIn: 0,
  msgThroughputIn: 0,
  msgRateOut: 0,
  msgThroughputOut: 0,
  bytesInCounter: 0,
  msgInCounter: 0,
  systemTopicBytesInCounter: 0,
  bytesOutCounter: 0,
  msgOutCounter: 0,
  bytesOutInternalCounter: 0,
  averageMsgSize: 0,
  msgChunkPublished: false,
  storageSize: 0,
  backlogSize: 0,
  /** -1: no quota. */
  backlogQuotaLimitSize: -1,
  backlogQuotaLimitTime: -1,
  /** Of the first message that a durable subscription has not acknowledged; -1: there is none. */
  oldestBacklogMessageAgeSeconds: -1,
  oldestBacklogMessageSubscriptionName: undefined as string | undefined,
  publishRateLimitedTimes: 0,
  earliestMsgPublishTimeInBacklogs: 0,
  offloadedStorageSize: 0,
  lastOffloadLedgerId: 0,
  lastOffloadSuccessTimeStamp: 0,
  lastOffloadFailureTimeStamp: 0,
  ongoingTxnCount: 0,
  abortedTxnCount: 0,
  committedTxnCount: 0,
  publishers: [] as PublisherStats[],
  waitingPublishers: 0,
  subscriptions: {} as Record<string, SubscriptionStats>,
  replication: {} as Record<string, ReplicationStats>,
  deduplicationStatus: 'Disabled',
  nonContiguousDeletedMessagesRanges: 0,
  nonContiguousDeletedMessagesRangesSerializedSize: 0,
  delayedMessageIndexSizeInBytes: 0,
  compaction: {
    lastCompactionRemovedEventCount: 0,
    lastCompactionSucceedTimestamp: 0,
    lastCompactionFailedTimestamp: 0,
    lastCompactionDurationTimeInMills: 0,
  },
  ownerBroker: '',
  /** When it was made, and published to last; 0: never. */
  topicCreationTimeStamp: 0,
  lastPublishTimeStamp: 0,
  /** Of non-persistent topics, over all subscriptions. */
  msgDropRate: undefined as number | undefined,
};
export type TopicStats = typeof noTopicStats;
