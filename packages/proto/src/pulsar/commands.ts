import type { Fields, Shape } from '../wire/fields.ts';

const serverErrors = [
  'UnknownError',
  'MetadataError',
  'PersistenceError',
  'AuthenticationError',
  'AuthorizationError',
  'ConsumerBusy',
  'ServiceNotReady',
  'ProducerBlockedQuotaExceededError',
  'ProducerBlockedQuotaExceededException',
  'ChecksumError',
  'UnsupportedVersionError',
  'TopicNotFound',
  'SubscriptionNotFound',
  'ConsumerNotFound',
  'TooManyRequests',
  'TopicTerminatedError',
  'ProducerBusy',
  'InvalidTopicName',
  'IncompatibleSchema',
  'ConsumerAssignError',
  'TransactionCoordinatorNotFound',
  'InvalidTxnStatus',
  'NotAllowedError',
  'TransactionConflict',
  'TransactionNotFound',
  'ProducerFenced',
] as const;

/** Under the names of the REST API. */
const schemaTypes = [
  'NONE',
  'STRING',
  'JSON',
  'PROTOBUF',
  'AVRO',
  'BOOLEAN',
  'INT8',
  'INT16',
  'INT32',
  'INT64',
  'FLOAT',
  'DOUBLE',
  'DATE',
  'TIME',
  'TIMESTAMP',
  'KEY_VALUE',
  'INSTANT',
  'LOCAL_DATE',
  'LOCAL_TIME',
  'LOCAL_DATE_TIME',
  'PROTOBUF_NATIVE',
  'AUTO_CONSUME',
  'EXTERNAL',
  'UNKNOWN',
] as const;

const keyValue = { key: [1, 'string', '!'], value: [2, 'string', '!'] } as const;
const authData = { authMethodName: [1, 'string'], authData: [2, 'bytes'] } as const;
const range = { start: [1, 'int', '!'], end: [2, 'int', '!'] } as const;
const keySharedMeta = {
  keySharedMode: [1, ['AUTO_SPLIT', 'STICKY'], '!'],
  hashRanges: [3, range, '*'],
  allowOutOfOrderDelivery: [4, 'bool'],
  entryBucketDispatch: [5, 'bool'],
} as const;
const schema = { name: [1, 'string', '!'], schemaData: [3, 'bytes', '!'], type: [4, schemaTypes], properties: [5, keyValue, '*'] } as const;
const featureFlags = {
  supportsAuthRefresh: [1, 'bool'],
  supportsTopicWatchers: [4, 'bool'],
  supportsGetPartitionedMetadataWithoutAutoCreation: [5, 'bool'],
  supportsReplDedupByLidAndEid: [6, 'bool'],
  supportsScalableTopics: [8, 'bool'],
  supportsTcMetadataDiscovery: [9, 'bool'],
} as const;
/** In `ackSet`, message i of a batch is bit i mod 64 of word i div 64, and a set bit means "not acknowledged". */
const messageId = {
  ledgerId: [1, 'number', '!'],
  entryId: [2, 'number', '!'],
  partition: [3, 'int'],
  batchIndex: [4, 'int'],
  ackSet: [5, 'long', '*'],
  batchSize: [6, 'int'],
} as const;

const aboutTransaction = { requestId: [1, 'long', '!'], txnidLeastBits: [2, 'long'], txnidMostBits: [3, 'long'] } as const;
const transactionResponse = { ...aboutTransaction, error: [4, serverErrors], message: [5, 'string'] } as const;

const segmentRange = { segmentId: [1, 'number', '!'], hashStart: [2, 'int', '!'], hashEnd: [3, 'int', '!'] } as const;
const segment = {
  ...segmentRange,
  state: [4, ['ACTIVE', 'SEALED'], '!'],
  parentIds: [5, 'number', '*'],
  childIds: [6, 'number', '*'],
  createdAtEpoch: [7, 'number', '!'],
  sealedAtEpoch: [8, 'number'],
  createdAtMs: [9, 'number', '!'],
  sealedAtMs: [10, 'number'],
  legacyTopicName: [11, 'string'],
  entryBucketSplits: [12, 'int', '*'],
} as const;
const assignedSegment = { ...segmentRange, segmentTopic: [4, 'string', '!'], bucketRanges: [5, range, '*'] } as const;
const assignment = { layoutEpoch: [1, 'number', '!'], segments: [2, assignedSegment, '*'] } as const;
const coordinator = { tcId: [1, 'number', '!'], brokerServiceUrl: [2, 'string'], brokerServiceUrlTls: [3, 'string'] } as const;
const watch = { watchId: [1, 'long', '!'] } as const;

/** The commands of Pulsar's binary protocol: type number, and the fields that Daybook reads or writes. */
export const commandTable = {
  CONNECT: [
    2,
    {
      clientVersion: [1, 'string', '!'],
      authData: [3, 'bytes'],
      protocolVersion: [4, 'int'],
      authMethodName: [5, 'string'],
      proxyToBrokerUrl: [6, 'string'],
      originalPrincipal: [7, 'string'],
      originalAuthData: [8, 'string'],
      featureFlags: [10, featureFlags],
    },
  ],
  CONNECTED: [3, { serverVersion: [1, 'string', '!'], protocolVersion: [2, 'int'], maxMessageSize: [3, 'int'], featureFlags: [4, featureFlags] }],
  SUBSCRIBE: [
    4,
    {
      topic: [1, 'string', '!'],
      subscription: [2, 'string', '!'],
      subType: [3, ['Exclusive', 'Shared', 'Failover', 'Key_Shared'], '!'],
      consumerId: [4, 'long', '!'],
      requestId: [5, 'long', '!'],
      consumerName: [6, 'string'],
      priorityLevel: [7, 'int'],
      durable: [8, 'bool'],
      startMessageId: [9, messageId],
      metadata: [10, keyValue, '*'],
      readCompacted: [11, 'bool'],
      schema: [12, schema],
      initialPosition: [13, ['Latest', 'Earliest']],
      replicateSubscriptionState: [14, 'bool'],
      forceTopicCreation: [15, 'bool'],
      startMessageRollbackDurationSec: [16, 'number'],
      keySharedMeta: [17, keySharedMeta],
      subscriptionProperties: [18, keyValue, '*'],
      consumerEpoch: [19, 'long'],
    },
  ],
  PRODUCER: [
    5,
    {
      topic: [1, 'string', '!'],
      producerId: [2, 'long', '!'],
      requestId: [3, 'long', '!'],
      producerName: [4, 'string'],
      encrypted: [5, 'bool'],
      metadata: [6, keyValue, '*'],
      schema: [7, schema],
      producerAccessMode: [10, ['Shared', 'Exclusive', 'WaitForExclusive', 'ExclusiveWithFencing']],
      topicEpoch: [11, 'number'],
      initialSubscriptionName: [13, 'string'],
    },
  ],
  SEND: [
    6,
    {
      producerId: [1, 'long', '!'],
      sequenceId: [2, 'long', '!'],
      numMessages: [3, 'int'],
      txnidLeastBits: [4, 'long'],
      txnidMostBits: [5, 'long'],
      highestSequenceId: [6, 'long'],
      isChunk: [7, 'bool'],
      marker: [8, 'bool'],
      messageId: [9, messageId],
    },
  ],
  SEND_RECEIPT: [7, { producerId: [1, 'long', '!'], sequenceId: [2, 'long', '!'], messageId: [3, messageId], highestSequenceId: [4, 'long'] }],
  SEND_ERROR: [8, { producerId: [1, 'long', '!'], sequenceId: [2, 'long', '!'], error: [3, serverErrors, '!'], message: [4, 'string', '!'] }],
  MESSAGE: [
    9,
    {
      consumerId: [1, 'long', '!'],
      messageId: [2, messageId, '!'],
      redeliveryCount: [3, 'int'],
      ackSet: [4, 'long', '*'],
      consumerEpoch: [5, 'long'],
    },
  ],
  ACK: [
    10,
    {
      consumerId: [1, 'long', '!'],
      ackType: [2, ['Individual', 'Cumulative'], '!'],
      messageId: [3, messageId, '*'],
      validationError: [4, ['UncompressedSizeCorruption', 'DecompressionError', 'ChecksumMismatch', 'BatchDeSerializeError', 'DecryptionError']],
      txnidLeastBits: [6, 'long'],
      txnidMostBits: [7, 'long'],
      requestId: [8, 'long'],
    },
  ],
  FLOW: [11, { consumerId: [1, 'long', '!'], messagePermits: [2, 'number', '!'] }],
  UNSUBSCRIBE: [12, { consumerId: [1, 'long', '!'], requestId: [2, 'long', '!'], force: [3, 'bool'] }],
  SUCCESS: [13, { requestId: [1, 'long', '!'] }],
  ERROR: [14, { requestId: [1, 'long', '!'], error: [2, serverErrors, '!'], message: [3, 'string', '!'] }],
  CLOSE_PRODUCER: [15, { producerId: [1, 'long', '!'], requestId: [2, 'long', '!'] }],
  CLOSE_CONSUMER: [16, { consumerId: [1, 'long', '!'], requestId: [2, 'long', '!'] }],
  PRODUCER_SUCCESS: [
    17,
    {
      requestId: [1, 'long', '!'],
      producerName: [2, 'string', '!'],
      lastSequenceId: [3, 'long'],
      schemaVersion: [4, 'bytes'],
      topicEpoch: [5, 'number'],
      producerReady: [6, 'bool'],
      /** Daybook's own field, for an authorised replicator: by how much its frames may exceed the usual limit. */
      extraFrameBytes: [100, 'int'],
    },
  ],
  PING: [18, {}],
  PONG: [19, {}],
  REDELIVER_UNACKNOWLEDGED_MESSAGES: [20, { consumerId: [1, 'long', '!'], messageIds: [2, messageId, '*'], consumerEpoch: [3, 'long'] }],
  PARTITIONED_METADATA: [21, { topic: [1, 'string', '!'], requestId: [2, 'long', '!'], metadataAutoCreationEnabled: [6, 'bool'] }],
  PARTITIONED_METADATA_RESPONSE: [
    22,
    { partitions: [1, 'int'], requestId: [2, 'long', '!'], response: [3, ['Success', 'Failed']], error: [4, serverErrors], message: [5, 'string'] },
  ],
  LOOKUP: [23, { topic: [1, 'string', '!'], requestId: [2, 'long', '!'], authoritative: [3, 'bool'], advertisedListenerName: [7, 'string'] }],
  LOOKUP_RESPONSE: [
    24,
    {
      brokerServiceUrl: [1, 'string'],
      brokerServiceUrlTls: [2, 'string'],
      response: [3, ['Redirect', 'Connect', 'Failed']],
      requestId: [4, 'long', '!'],
      authoritative: [5, 'bool'],
      error: [6, serverErrors],
      message: [7, 'string'],
      proxyThroughServiceUrl: [8, 'bool'],
    },
  ],
  CONSUMER_STATS: [25, { requestId: [1, 'long', '!'], consumerId: [4, 'long', '!'] }],
  CONSUMER_STATS_RESPONSE: [
    26,
    {
      requestId: [1, 'long', '!'],
      error: [2, serverErrors],
      message: [3, 'string'],
      msgRateOut: [4, 'double'],
      msgThroughputOut: [5, 'double'],
      msgRateRedeliver: [6, 'double'],
      consumerName: [7, 'string'],
      availablePermits: [8, 'number'],
      unackedMessages: [9, 'number'],
      blockedConsumerOnUnackedMsgs: [10, 'bool'],
      address: [11, 'string'],
      connectedSince: [12, 'string'],
      type: [13, 'string'],
      msgRateExpired: [14, 'double'],
      msgBacklog: [15, 'number'],
      messageAckRate: [16, 'double'],
    },
  ],
  REACHED_END_OF_TOPIC: [27, { consumerId: [1, 'long', '!'] }],
  TOPIC_MIGRATED: [
    68,
    {
      resourceId: [1, 'long', '!'],
      resourceType: [2, ['Producer', 'Consumer'], '!'],
      brokerServiceUrl: [3, 'string'],
      brokerServiceUrlTls: [4, 'string'],
    },
  ],
  SEEK: [28, { consumerId: [1, 'long', '!'], requestId: [2, 'long', '!'], messageId: [3, messageId], messagePublishTime: [4, 'number'] }],
  GET_LAST_MESSAGE_ID: [29, { consumerId: [1, 'long', '!'], requestId: [2, 'long', '!'] }],
  GET_LAST_MESSAGE_ID_RESPONSE: [30, { lastMessageId: [1, messageId, '!'], requestId: [2, 'long', '!'], consumerMarkDeletePosition: [3, messageId] }],
  ACTIVE_CONSUMER_CHANGE: [31, { consumerId: [1, 'long', '!'], isActive: [2, 'bool'] }],
  GET_TOPICS_OF_NAMESPACE: [
    32,
    {
      requestId: [1, 'long', '!'],
      namespace: [2, 'string', '!'],
      mode: [3, ['PERSISTENT', 'NON_PERSISTENT', 'ALL']],
      topicsPattern: [4, 'string'],
      topicsHash: [5, 'string'],
    },
  ],
  GET_TOPICS_OF_NAMESPACE_RESPONSE: [
    33,
    { requestId: [1, 'long', '!'], topics: [2, 'string', '*'], filtered: [3, 'bool'], topicsHash: [4, 'string'], changed: [5, 'bool'] },
  ],
  GET_SCHEMA: [34, { requestId: [1, 'long', '!'], topic: [2, 'string', '!'], schemaVersion: [3, 'bytes'] }],
  GET_SCHEMA_RESPONSE: [
    35,
    { requestId: [1, 'long', '!'], error: [2, serverErrors], message: [3, 'string'], schema: [4, schema], schemaVersion: [5, 'bytes'] },
  ],
  AUTH_CHALLENGE: [36, { challenge: [2, authData], protocolVersion: [3, 'int'] }],
  AUTH_RESPONSE: [37, { response: [2, authData] }],
  ACK_RESPONSE: [38, { consumerId: [1, 'long', '!'], error: [4, serverErrors], message: [5, 'string'], requestId: [6, 'long'] }],
  GET_OR_CREATE_SCHEMA: [39, { requestId: [1, 'long', '!'], topic: [2, 'string', '!'], schema: [3, schema, '!'] }],
  GET_OR_CREATE_SCHEMA_RESPONSE: [40, { requestId: [1, 'long', '!'], error: [2, serverErrors], message: [3, 'string'], schemaVersion: [4, 'bytes'] }],
  NEW_TXN: [50, { requestId: [1, 'long', '!'], timeoutMs: [2, 'number'], tcId: [3, 'number'] }],
  NEW_TXN_RESPONSE: [51, transactionResponse],
  ADD_PARTITION_TO_TXN: [52, { ...aboutTransaction, partitions: [4, 'string', '*'] }],
  ADD_PARTITION_TO_TXN_RESPONSE: [53, transactionResponse],
  ADD_SUBSCRIPTION_TO_TXN: [54, { ...aboutTransaction, subscriptions: [4, { topic: [1, 'string', '!'], subscription: [2, 'string', '!'] }, '*'] }],
  ADD_SUBSCRIPTION_TO_TXN_RESPONSE: [55, transactionResponse],
  END_TXN: [56, { ...aboutTransaction, txnAction: [4, ['COMMIT', 'ABORT']] }],
  END_TXN_RESPONSE: [57, transactionResponse],
  END_TXN_ON_PARTITION: [58, { requestId: [1, 'long', '!'] }],
  END_TXN_ON_SUBSCRIPTION: [60, { requestId: [1, 'long', '!'] }],
  TC_CLIENT_CONNECT_REQUEST: [62, { requestId: [1, 'long', '!'], tcId: [2, 'number'] }],
  TC_CLIENT_CONNECT_RESPONSE: [63, { requestId: [1, 'long', '!'], error: [2, serverErrors], message: [3, 'string'] }],
  WATCH_TOPIC_LIST: [
    64,
    {
      requestId: [1, 'long', '!'],
      watcherId: [2, 'long', '!'],
      namespace: [3, 'string', '!'],
      topicsPattern: [4, 'string', '!'],
      topicsHash: [5, 'string'],
    },
  ],
  WATCH_TOPIC_LIST_SUCCESS: [
    65,
    { requestId: [1, 'long', '!'], watcherId: [2, 'long', '!'], topic: [3, 'string', '*'], topicsHash: [4, 'string', '!'] },
  ],
  WATCH_TOPIC_UPDATE: [
    66,
    { watcherId: [1, 'long', '!'], newTopics: [2, 'string', '*'], deletedTopics: [3, 'string', '*'], topicsHash: [4, 'string', '!'] },
  ],
  WATCH_TOPIC_LIST_CLOSE: [67, { requestId: [1, 'long', '!'], watcherId: [2, 'long', '!'] }],
  SCALABLE_TOPIC_LOOKUP: [70, { sessionId: [1, 'long', '!'], topic: [2, 'string', '!'], createIfMissing: [3, 'bool'] }],
  SCALABLE_TOPIC_UPDATE: [
    71,
    {
      sessionId: [1, 'long', '!'],
      dag: [2, { epoch: [1, 'number', '!'], segments: [2, segment, '*'] }],
      error: [3, serverErrors],
      message: [4, 'string'],
      resolvedTopicName: [5, 'string'],
    },
  ],
  SCALABLE_TOPIC_CLOSE: [72, { sessionId: [1, 'long', '!'] }],
  SCALABLE_TOPIC_SUBSCRIBE: [
    73,
    {
      requestId: [1, 'long', '!'],
      topic: [2, 'string', '!'],
      subscription: [3, 'string', '!'],
      consumerName: [4, 'string', '!'],
      consumerId: [5, 'long', '!'],
      consumerType: [6, ['STREAM', 'CHECKPOINT'], '!'],
    },
  ],
  SCALABLE_TOPIC_SUBSCRIBE_RESPONSE: [
    74,
    { requestId: [1, 'long', '!'], error: [2, serverErrors], message: [3, 'string'], assignment: [4, assignment] },
  ],
  SCALABLE_TOPIC_ASSIGNMENT_UPDATE: [75, { consumerId: [1, 'long', '!'], assignment: [2, assignment, '!'] }],
  WATCH_SCALABLE_TOPICS: [76, { ...watch, namespace: [2, 'string', '!'], propertyFilters: [3, keyValue, '*'], currentHash: [4, 'string'] }],
  WATCH_SCALABLE_TOPICS_UPDATE: [
    77,
    {
      ...watch,
      snapshot: [2, { topics: [1, 'string', '*'] }],
      diff: [3, { added: [1, 'string', '*'], removed: [2, 'string', '*'] }],
      error: [4, serverErrors],
      message: [5, 'string'],
    },
  ],
  WATCH_SCALABLE_TOPICS_CLOSE: [78, watch],
  WATCH_TC_ASSIGNMENTS: [79, watch],
  WATCH_TC_ASSIGNMENTS_UPDATE: [
    80,
    {
      ...watch,
      snapshot: [2, { parallelism: [1, 'int', '!'], assignments: [2, coordinator, '*'] }],
      error: [3, serverErrors],
      message: [4, 'string'],
    },
  ],
  WATCH_TC_ASSIGNMENTS_CLOSE: [81, watch],
  SCALABLE_TOPIC_UNSUBSCRIBE: [82, { requestId: [1, 'long', '!'], consumerId: [2, 'long', '!'] }],
  /** Between Daybook brokers only. The payload is attachments of these sizes, followed by a JSON body. */
  DAYBOOK_PEER: [1000, { channelId: [1, 'number', '!'], requestId: [2, 'number'], name: [3, 'string', '!'], sizes: [4, 'int', '*'] }],
} as const satisfies Fields;

export type CommandType = keyof typeof commandTable;
export type Command<T extends CommandType> = Shape<(typeof commandTable)[T][1]>;
export type ServerError = (typeof serverErrors)[number];
export type WireMessageId = Shape<typeof messageId>;
export type WireSchema = Shape<typeof schema>;
