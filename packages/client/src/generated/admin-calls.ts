// Made from the routes of the REST API, as its OpenAPI document is, by `npm run docs`; do not edit.

export interface Reason {
  code: string;
  text: string;
  wayOut?: string;
}

export interface PublisherStats {
  accessMode: string;
  msgRateIn: number;
  msgThroughputIn: number;
  averageMsgSize: number;
  chunkedMessageRate: number;
  producerId: number;
  supportsPartialProducer: boolean;
  producerName: string;
  address: string;
  connectedSince: string;
  clientVersion: string;
  metadata: Record<string, string>;
}

export interface ConsumerStats {
  msgRateOut: number;
  msgThroughputOut: number;
  bytesOutCounter: number;
  msgOutCounter: number;
  msgRateRedeliver: number;
  messageAckRate: number;
  chunkedMessageRate: number;
  consumerName: string;
  availablePermits: number;
  unackedMessages: number;
  avgMessagesPerEntry: number;
  blockedConsumerOnUnackedMsgs: boolean;
  drainingHashesCount: number;
  drainingHashesClearedTotal: number;
  drainingHashesUnackedMessages: number;
  address: string;
  connectedSince: string;
  clientVersion: string;
  lastAckedTimestamp: number;
  lastConsumedTimestamp: number;
  lastConsumedFlowTimestamp: number;
  metadata: Record<string, string>;
  lastAckedTime: string;
  lastConsumedTime: string;
}

export interface SubscriptionStats {
  msgRateOut: number;
  msgThroughputOut: number;
  bytesOutCounter: number;
  msgOutCounter: number;
  msgRateRedeliver: number;
  messageAckRate: number;
  chunkedMessageRate: number;
  msgBacklog: number;
  backlogSize: number;
  earliestMsgPublishTimeInBacklog: number;
  msgBacklogNoDelayed: number;
  blockedSubscriptionOnUnackedMsgs: boolean;
  msgDelayed: number;
  msgInReplay: number;
  unackedMessages: number;
  type: "None" | "Exclusive" | "Shared" | "Failover" | "Key_Shared";
  activeConsumerName?: string;
  msgDropRate?: number;
  reason?: string;
  missedMessages?: number;
  msgRateExpired: number;
  totalMsgExpired: number;
  lastExpireTimestamp: number;
  lastConsumedFlowTimestamp: number;
  lastConsumedTimestamp: number;
  lastAckedTimestamp: number;
  lastMarkDeleteAdvancedTimestamp: number;
  consumers: ConsumerStats[];
  isDurable: boolean;
  isReplicated: boolean;
  allowOutOfOrderDelivery: boolean;
  keySharedMode?: "AUTO_SPLIT" | "STICKY";
  consumersAfterMarkDeletePosition: {  };
  drainingHashesCount: number;
  drainingHashesClearedTotal: number;
  drainingHashesUnackedMessages: number;
  nonContiguousDeletedMessagesRanges: number;
  nonContiguousDeletedMessagesRangesSerializedSize: number;
  delayedMessageIndexSizeInBytes: number;
  subscriptionProperties: Record<string, string>;
  filterProcessedMsgCount: number;
  filterAcceptedMsgCount: number;
  filterRejectedMsgCount: number;
  filterRescheduledMsgCount: number;
  dispatchThrottledMsgEventsBySubscriptionLimit: number;
  dispatchThrottledBytesEventsBySubscriptionLimit: number;
  dispatchThrottledMsgEventsByTopicLimit: number;
  dispatchThrottledBytesEventsByTopicLimit: number;
  dispatchThrottledMsgEventsByBrokerLimit: number;
  dispatchThrottledBytesEventsByBrokerLimit: number;
  durable: boolean;
  replicated: boolean;
}

export interface TopicStats {
  msgRateIn: number;
  msgThroughputIn: number;
  msgRateOut: number;
  msgThroughputOut: number;
  bytesInCounter: number;
  msgInCounter: number;
  systemTopicBytesInCounter: number;
  bytesOutCounter: number;
  msgOutCounter: number;
  bytesOutInternalCounter: number;
  averageMsgSize: number;
  msgChunkPublished: boolean;
  storageSize: number;
  backlogSize: number;
  backlogQuotaLimitSize: number;
  backlogQuotaLimitTime: number;
  oldestBacklogMessageAgeSeconds: number;
  oldestBacklogMessageSubscriptionName?: string;
  publishRateLimitedTimes: number;
  earliestMsgPublishTimeInBacklogs: number;
  offloadedStorageSize: number;
  lastOffloadLedgerId: number;
  lastOffloadSuccessTimeStamp: number;
  lastOffloadFailureTimeStamp: number;
  ongoingTxnCount: number;
  abortedTxnCount: number;
  committedTxnCount: number;
  publishers: PublisherStats[];
  waitingPublishers: number;
  subscriptions: Record<string, SubscriptionStats>;
  replication: {  };
  deduplicationStatus: string;
  nonContiguousDeletedMessagesRanges: number;
  nonContiguousDeletedMessagesRangesSerializedSize: number;
  delayedMessageIndexSizeInBytes: number;
  compaction: { lastCompactionRemovedEventCount: number; lastCompactionSucceedTimestamp: number; lastCompactionFailedTimestamp: number; lastCompactionDurationTimeInMills: number };
  ownerBroker: string;
  topicCreationTimeStamp: number;
  lastPublishTimeStamp: number;
  msgDropRate?: number;
}

/** By method, and by path below /admin/v2/. */
export interface AdminCalls {
  GET: {
    /** Names of all clusters */
    "clusters": { query: never; body: undefined; answer: string[] };
    /** A cluster's addresses */
    "clusters/{cluster}": { query: never; body: undefined; answer: { serviceUrl?: unknown; serviceUrlTls?: unknown; brokerServiceUrl?: unknown; brokerServiceUrlTls?: unknown } | null };
    /** Its peer clusters */
    "clusters/{cluster}/peers": { query: never; body: undefined; answer: unknown };
    /** Brokers that fail together */
    "clusters/{cluster}/failureDomains": { query: never; body: undefined; answer: Record<string, unknown> };
    /** Brokers that fail together: one of them */
    "clusters/{cluster}/failureDomains/{name}": { query: never; body: undefined; answer: { brokers?: string[] } };
    /** What they say of each broker */
    "clusters/{cluster}/namespaceIsolationPolicies/brokers": { query: never; body: undefined; answer: (Record<string, unknown>)[] };
    /** What they say of one broker */
    "clusters/{cluster}/namespaceIsolationPolicies/brokers/{broker}": { query: never; body: undefined; answer: Record<string, unknown> };
    /** Which brokers serve which namespaces */
    "clusters/{cluster}/namespaceIsolationPolicies": { query: never; body: undefined; answer: Record<string, unknown> };
    /** Which brokers serve which namespaces: one of them */
    "clusters/{cluster}/namespaceIsolationPolicies/{name}": { query: never; body: undefined; answer: { namespaces?: string[]; primary?: string[]; secondary?: string[]; auto_failover_policy?: Record<string, unknown> | null } };
    /** Where a cluster has moved: none has */
    "clusters/{cluster}/migrate": { query: never; body: undefined; answer: Record<string, unknown> };
    /** Names of all tenants */
    "tenants": { query: never; body: undefined; answer: string[] };
    /** Who administers a tenant, and which clusters it may use */
    "tenants/{tenant}": { query: never; body: undefined; answer: { adminRoles?: string[] | null; allowedClusters?: string[] | null } | null };
    /** Namespaces of a tenant */
    "namespaces/{tenant}": { query: never; body: undefined; answer: string[] };
    /** All policies of a namespace */
    "namespaces/{tenant}/{namespace}": { query: never; body: undefined; answer: { bundles?: { numBundles?: number | null } | null; replication_clusters?: string[] | null; properties?: Record<string, string> | null } | null };
    /** Full names of its topics */
    "namespaces/{tenant}/{namespace}/topics": { query: "mode"; body: undefined; answer: string[] };
    /** The parts by which brokers share its topics */
    "namespaces/{tenant}/{namespace}/bundles": { query: never; body: undefined; answer: Record<string, unknown> };
    /** Clusters that have it */
    "namespaces/{tenant}/{namespace}/replication": { query: never; body: undefined; answer: string[] };
    /** Its properties */
    "namespaces/{tenant}/{namespace}/properties": { query: never; body: undefined; answer: Record<string, string> };
    /** One of them */
    "namespaces/{tenant}/{namespace}/property/{key}": { query: never; body: undefined; answer: string };
    /** Namespaces of an anti-affinity group, of all tenants or of one */
    "namespaces/{cluster}/antiAffinity/{group}": { query: "tenant" | "property"; body: undefined; answer: string[] };
    /** Where its topics lie in the hash space */
    "namespaces/{tenant}/{namespace}/{bundle}/topicHashPositions": { query: never; body: undefined; answer: Record<string, unknown> };
    /** What each role may do in a namespace */
    "namespaces/{tenant}/{namespace}/permissions": { query: never; body: undefined; answer: Record<string, string[]> };
    /** Subscriptions that only some roles may use */
    "namespaces/{tenant}/{namespace}/permissions/subscription": { query: never; body: undefined; answer: Record<string, string[]> };
    /** What each role may do with a topic */
    "persistent/{tenant}/{namespace}/{topic}/permissions": { query: never; body: undefined; answer: Record<string, string[]> };
    /** What holds in a namespace, and who says so */
    "namespaces/{tenant}/{namespace}/policies/explain": { query: never; body: undefined; answer: (Record<string, unknown>)[] };
    /** What holds for a topic, and who says so */
    "persistent/{tenant}/{namespace}/{topic}/policies/explain": { query: never; body: undefined; answer: (Record<string, unknown>)[] };
    /** How fast a subscription gets messages */
    "persistent/{tenant}/{namespace}/{topic}/{subscription}/dispatchRate": { query: never; body: undefined; answer: unknown };
    /** Which groups of bookies hold the messages of a namespace */
    "namespaces/{tenant}/{namespace}/persistence/bookieAffinity": { query: never; body: undefined; answer: Record<string, unknown> | undefined };
    /** What a policy of a namespace says */
    "namespaces/{tenant}/{namespace}/{policy}": { query: "applied"; body: undefined; answer: unknown | undefined };
    /** What a policy of a topic says */
    "persistent/{tenant}/{namespace}/{topic}/{policy}": { query: "applied"; body: undefined; answer: unknown | undefined };
    /** Why a subscription gets no messages */
    "persistent/{tenant}/{namespace}/{topic}/subscription/{subscription}/explain": { query: never; body: undefined; answer: { topic: string; broker?: string; subscription?: string; backlog?: number; reasons: Reason[] } };
    /** Why a topic takes or gives no messages */
    "persistent/{tenant}/{namespace}/{topic}/explain": { query: never; body: undefined; answer: Record<string, unknown> };
    /** Whether a ledger can be read and written */
    "ledgers/{ledger}/explain": { query: never; body: undefined; answer: Record<string, unknown> };
    /** Names of a topic's subscriptions */
    "persistent/{tenant}/{namespace}/{topic}/subscriptions": { query: never; body: undefined; answer: string[] };
    /** A subscription's properties */
    "persistent/{tenant}/{namespace}/{topic}/subscription/{subscription}/properties": { query: never; body: undefined; answer: Record<string, string | number | boolean> | null };
    /** Whether other clusters should have it */
    "persistent/{tenant}/{namespace}/{topic}/subscription/{subscription}/replicatedSubscriptionStatus": { query: never; body: undefined; answer: Record<string, boolean> };
    /** Lists unacknowledged messages as JSON, with batches unpacked; at most 1,000 entries or about 1 MiB per page */
    "persistent/{tenant}/{namespace}/{topic}/subscription/{subscription}/peek": { query: "start" | "count"; body: undefined; answer: Record<string, unknown> };
    /** The first, second, ... message that a subscription has not acknowledged */
    "persistent/{tenant}/{namespace}/{topic}/subscription/{subscription}/position/{number}": { query: never; body: undefined; answer: string };
    /** One message by its id */
    "persistent/{tenant}/{namespace}/{topic}/ledger/{ledger}/entry/{entry}": { query: never; body: undefined; answer: string };
    /** Returns the number of pending dead letters and the progress of the last redrive */
    "persistent/{tenant}/{namespace}/{topic}/redrive": { query: never; body: undefined; answer: { status: "RUNNING" | "CANCELLED" | "SUCCESS" | "NOT_RUN"; moved: number; skipped: number; pending: number; lastError: string } };
    /** The first message that was published then or later */
    "persistent/{tenant}/{namespace}/{topic}/messageid/{time}": { query: never; body: undefined; answer: { ledgerId: number; entryId: number; partitionIndex: number; batchSize?: number; batchIndex?: number } };
    /** One message, counted from the first or the last one */
    "persistent/{tenant}/{namespace}/{topic}/examinemessage": { query: "initialPosition" | "messagePosition"; body: undefined; answer: string };
    /** Why nothing was offloaded */
    "persistent/{tenant}/{namespace}/{topic}/offload": { query: never; body: undefined; answer: { status: "NOT_RUN" | "RUNNING" | "SUCCESS" | "ERROR"; lastError: string } };
    /** Those that are partitioned */
    "persistent/{tenant}/{namespace}/partitioned": { query: never; body: undefined; answer: string[] };
    /** How many partitions a topic has */
    "persistent/{tenant}/{namespace}/{topic}/partitions": { query: "checkAllowAutoCreation"; body: undefined; answer: { partitions: number; deleted: boolean; properties?: Record<string, string> } };
    /** Statistics of all partitions together, and of each */
    "persistent/{tenant}/{namespace}/{topic}/partitioned-stats": { query: "perPartition"; body: undefined; answer: { msgRateIn: number; msgThroughputIn: number; msgRateOut: number; msgThroughputOut: number; bytesInCounter: number; msgInCounter: number; systemTopicBytesInCounter: number; bytesOutCounter: number; msgOutCounter: number; bytesOutInternalCounter: number; averageMsgSize: number; msgChunkPublished: boolean; storageSize: number; backlogSize: number; backlogQuotaLimitSize: number; backlogQuotaLimitTime: number; oldestBacklogMessageAgeSeconds: number; oldestBacklogMessageSubscriptionName?: string; publishRateLimitedTimes: number; earliestMsgPublishTimeInBacklogs: number; offloadedStorageSize: number; lastOffloadLedgerId: number; lastOffloadSuccessTimeStamp: number; lastOffloadFailureTimeStamp: number; ongoingTxnCount: number; abortedTxnCount: number; committedTxnCount: number; publishers: PublisherStats[]; waitingPublishers: number; subscriptions: Record<string, SubscriptionStats>; replication: {  }; deduplicationStatus?: string; nonContiguousDeletedMessagesRanges: number; nonContiguousDeletedMessagesRangesSerializedSize: number; delayedMessageIndexSizeInBytes: number; compaction: { lastCompactionRemovedEventCount: number; lastCompactionSucceedTimestamp: number; lastCompactionFailedTimestamp: number; lastCompactionDurationTimeInMills: number }; ownerBroker?: string; topicCreationTimeStamp: number; lastPublishTimeStamp: number; msgDropRate?: number; metadata: { partitions: number; deleted: boolean; properties?: Record<string, string> }; partitions: Record<string, TopicStats> } };
    /** What the metadata says of its ledgers and cursors, or of those of each partition */
    "persistent/{tenant}/{namespace}/{topic}/internal-info": { query: never; body: undefined; answer: Record<string, unknown> };
    /** Ledgers and cursors of each partition */
    "persistent/{tenant}/{namespace}/{topic}/partitioned-internalStats": { query: never; body: undefined; answer: Record<string, unknown> };
    /** Full names of a namespace's topics */
    "persistent/{tenant}/{namespace}": { query: "bundle"; body: undefined; answer: string[] };
    /** What goes through a topic, and who is connected */
    "persistent/{tenant}/{namespace}/{topic}/stats": { query: "excludePublishers" | "excludeConsumers" | "getEarliestTimeInBacklog"; body: undefined; answer: TopicStats };
    /** Its ledgers and cursors */
    "persistent/{tenant}/{namespace}/{topic}/internalStats": { query: "metadata"; body: undefined; answer: Record<string, unknown> };
    /** How far that is */
    "persistent/{tenant}/{namespace}/{topic}/compaction": { query: never; body: undefined; answer: { status: "NOT_RUN" | "RUNNING" | "SUCCESS" | "ERROR"; lastError: string } };
    /** The id of its last message */
    "persistent/{tenant}/{namespace}/{topic}/lastMessageId": { query: never; body: undefined; answer: { ledgerId: number; entryId: number; partitionIndex: number; batchSize?: number; batchIndex?: number } };
    /** A topic's properties */
    "persistent/{tenant}/{namespace}/{topic}/properties": { query: never; body: undefined; answer: Record<string, string | number | boolean> | null };
    /** A topic's newest schema */
    "schemas/{tenant}/{namespace}/{topic}/schema": { query: never; body: undefined; answer: { version: number; type: string; timestamp: number; data: string; properties: Record<string, string> | null } };
    /** A version of it */
    "schemas/{tenant}/{namespace}/{topic}/schema/{version}": { query: never; body: undefined; answer: { version: number; type: string; timestamp: number; data: string; properties: Record<string, string> | null } };
    /** All versions, the oldest first */
    "schemas/{tenant}/{namespace}/{topic}/schemas": { query: never; body: undefined; answer: { getSchemaResponses: ({ version: number; type: string; timestamp: number; data: string; properties: Record<string, string> | null })[] } };
    /** Which versions there are */
    "schemas/{tenant}/{namespace}/{topic}/metadata": { query: never; body: undefined; answer: unknown };
    /** Brokers that are up */
    "brokers": { query: never; body: undefined; answer: string[] };
    /** Publishes and reads one message */
    "brokers/health": { query: "topicVersion"; body: undefined; answer: string };
    /** Whether the broker can serve */
    "brokers/ready": { query: never; body: undefined; answer: string };
    /** Its version */
    "brokers/version": { query: never; body: undefined; answer: string };
    /** The broker that leads the others */
    "brokers/leaderBroker": { query: never; body: undefined; answer: Record<string, unknown> };
    /** Looks for backlogs beyond their quota */
    "brokers/backlog-quota-check": { query: never; body: undefined; answer: undefined };
    /** Names of settings that can be changed while brokers run */
    "brokers/configuration": { query: never; body: undefined; answer: string[] };
    /** Those that were changed so */
    "brokers/configuration/values": { query: never; body: undefined; answer: Record<string, unknown> };
    /** What all of them say */
    "brokers/configuration/runtime": { query: never; body: undefined; answer: Record<string, unknown> };
    /** Where the metadata is */
    "brokers/internal-configuration": { query: never; body: undefined; answer: Record<string, unknown> };
    /** Brokers that are up */
    "brokers/{cluster}": { query: never; body: undefined; answer: string[] };
    /** Bundles that a broker serves */
    "brokers/{cluster}/{broker}/ownedNamespaces": { query: never; body: undefined; answer: Record<string, unknown> };
    /** Every bookie with its state */
    "bookies/members": { query: never; body: undefined; answer: (Record<string, unknown>)[] };
    /** How far the moving of old ledgers is */
    "bookies/rebalance": { query: never; body: undefined; answer: Record<string, unknown> };
    /** Bookies that are up */
    "bookies/all": { query: never; body: undefined; answer: Record<string, unknown> };
    /** Where bookies stand, by group */
    "bookies/racks-info": { query: never; body: undefined; answer: Record<string, unknown> };
    /** Where a bookie stands */
    "bookies/racks-info/{bookie}": { query: never; body: undefined; answer: { rack?: unknown; hostname?: unknown } | null };
    /** What a bundle is expected to need */
    "resource-quotas": { query: never; body: undefined; answer: { msgRateIn?: number; msgRateOut?: number; bandwidthIn?: number; bandwidthOut?: number; memory?: number; dynamic?: boolean } };
    /** What a bundle is expected to need */
    "resource-quotas/{tenant}/{namespace}/{bundle}": { query: never; body: undefined; answer: { msgRateIn?: number; msgRateOut?: number; bandwidthIn?: number; bandwidthOut?: number; memory?: number; dynamic?: boolean } };
    /** Names of the resource groups */
    "resourcegroups": { query: never; body: undefined; answer: string[] };
    /** Rates that namespaces share */
    "resourcegroups/{group}": { query: never; body: undefined; answer: { publishRateInMsgs?: number; publishRateInBytes?: number; dispatchRateInMsgs?: number; dispatchRateInBytes?: number } };
    /** Statistics of its topics */
    "broker-stats/topics": { query: never; body: undefined; answer: Record<string, unknown> };
    /** Sums by namespace; /metrics has more */
    "broker-stats/metrics": { query: never; body: undefined; answer: (Record<string, unknown>)[] };
    /** The same, for tools that ask for it */
    "broker-stats/mbeans": { query: never; body: undefined; answer: (Record<string, unknown>)[] };
    /** Nothing: load is not reported */
    "broker-stats/load-report": { query: never; body: undefined; answer: undefined };
    /** Memory of the broker's process, in bytes */
    "broker-stats/allocator-stats/{allocator}": { query: never; body: undefined; answer: Record<string, unknown> };
    /** Nothing waits beyond what /metrics shows */
    "broker-stats/bookieops": { query: never; body: undefined; answer: Record<string, unknown> };
    /** Not known here */
    "broker-stats/broker-resource-availability/{tenant}/{namespace}": { query: never; body: undefined; answer: Record<string, unknown> };
    /** Brokers and bookies with what they do and hold */
    "broker-stats/cluster": { query: never; body: undefined; answer: Record<string, unknown> };
    /** Rates and backlogs of all topics */
    "broker-stats/cluster/topics": { query: "filter" | "mergePartitions" | "max"; body: undefined; answer: Record<string, unknown> };
    /** Ids of revoked tokens, with the second since 1970 when each expires */
    "tokens/revoked": { query: never; body: undefined; answer: Record<string, unknown> };
    /** This API as an OpenAPI 3.1 document */
    "openapi.json": { query: never; body: undefined; answer: Record<string, unknown> };
    /** The same to read */
    "docs": { query: never; body: undefined; answer: string };
  };
  PUT: {
    /** Makes a cluster known */
    "clusters/{cluster}": { query: never; body: { serviceUrl?: unknown; serviceUrlTls?: unknown; brokerServiceUrl?: unknown; brokerServiceUrlTls?: unknown } | null; answer: undefined };
    /** Makes a tenant */
    "tenants/{tenant}": { query: never; body: { adminRoles?: string[] | null; allowedClusters?: string[] | null } | null; answer: undefined };
    /** Makes a namespace */
    "namespaces/{tenant}/{namespace}": { query: never; body: { bundles?: { numBundles?: number | null } | null; replication_clusters?: string[] | null; properties?: Record<string, string> | null } | null; answer: undefined };
    /** Sets some of them */
    "namespaces/{tenant}/{namespace}/properties": { query: never; body: Record<string, string>; answer: undefined };
    /** Sets one */
    "namespaces/{tenant}/{namespace}/property/{key}/{value}": { query: never; body: undefined; answer: undefined };
    /** Topics are served anew, by whichever broker has room */
    "namespaces/{tenant}/{namespace}/unload": { query: "destinationBroker"; body: undefined; answer: undefined };
    /** Topics are served anew, by whichever broker has room */
    "namespaces/{tenant}/{namespace}/{bundle}/unload": { query: "destinationBroker"; body: undefined; answer: undefined };
    /** Makes two bundles of one */
    "namespaces/{tenant}/{namespace}/{bundle}/split": { query: "unload" | "splitAlgorithmName"; body: unknown; answer: undefined };
    /** Sets a policy */
    "namespaces/{tenant}/{namespace}/{policy}": { query: never; body: unknown; answer: undefined };
    /** Sets a policy */
    "persistent/{tenant}/{namespace}/{topic}/{policy}": { query: never; body: unknown; answer: undefined };
    /** Makes a subscription; it begins at the end, or where the body says */
    "persistent/{tenant}/{namespace}/{topic}/subscription/{subscription}": { query: "replicated"; body: null | "latest" | "earliest" | { ledgerId?: unknown; entryId?: unknown; partitionIndex?: unknown; batchIndex?: unknown; excluded?: unknown; properties?: Record<string, string | number | boolean> | null }; answer: undefined };
    /** Bytes after a message */
    "persistent/{tenant}/{namespace}/{topic}/backlogSize": { query: never; body: null | "latest" | "earliest" | { ledgerId?: unknown; entryId?: unknown; partitionIndex?: unknown; batchIndex?: unknown; excluded?: unknown; properties?: Record<string, string | number | boolean> | null }; answer: number };
    /** Sets them, in place of those there were */
    "persistent/{tenant}/{namespace}/{topic}/subscription/{subscription}/properties": { query: never; body: Record<string, string | number | boolean> | null; answer: undefined };
    /** Has no effect: GET says why */
    "persistent/{tenant}/{namespace}/{topic}/offload": { query: never; body: Record<string, unknown> | null; answer: undefined };
    /** Makes a partitioned topic */
    "persistent/{tenant}/{namespace}/{topic}/partitions": { query: never; body: number | { partitions?: number; properties?: Record<string, string> | null }; answer: undefined };
    /** Makes a topic */
    "persistent/{tenant}/{namespace}/{topic}": { query: never; body: Record<string, string | number | boolean> | null; answer: undefined };
    /** Begins to compact a topic: readers may then have the last message of each key alone */
    "persistent/{tenant}/{namespace}/{topic}/compaction": { query: never; body: undefined; answer: undefined };
    /** Hands a topic over to whichever broker opens it next */
    "persistent/{tenant}/{namespace}/{topic}/unload": { query: never; body: undefined; answer: undefined };
    /** Adds to them */
    "persistent/{tenant}/{namespace}/{topic}/properties": { query: never; body: Record<string, string | number | boolean> | null; answer: undefined };
    /** Moves old ledgers to bookies that have less */
    "bookies/rebalance": { query: "bytesPerSecond"; body: undefined; answer: undefined };
    /** Says where a bookie stands */
    "bookies/racks-info/{bookie}": { query: "group"; body: { rack?: unknown; hostname?: unknown } | null; answer: undefined };
    /** Makes or changes a group */
    "resourcegroups/{group}": { query: never; body: { publishRateInMsgs?: number; publishRateInBytes?: number; dispatchRateInMsgs?: number; dispatchRateInBytes?: number }; answer: undefined };
    /** Revokes a token */
    "tokens/revoked/{id}": { query: "expires"; body: undefined; answer: undefined };
  };
  POST: {
    /** Changes its addresses */
    "clusters/{cluster}": { query: never; body: { serviceUrl?: unknown; serviceUrlTls?: unknown; brokerServiceUrl?: unknown; brokerServiceUrlTls?: unknown } | null; answer: undefined };
    /** Says which clusters may take over */
    "clusters/{cluster}/peers": { query: never; body: string[]; answer: undefined };
    /** Brokers that fail together: sets one */
    "clusters/{cluster}/failureDomains/{name}": { query: never; body: { brokers?: string[] }; answer: undefined };
    /** Which brokers serve which namespaces: sets one */
    "clusters/{cluster}/namespaceIsolationPolicies/{name}": { query: never; body: { namespaces?: string[]; primary?: string[]; secondary?: string[]; auto_failover_policy?: Record<string, unknown> | null }; answer: undefined };
    /** Changes a tenant */
    "tenants/{tenant}": { query: never; body: { adminRoles?: string[] | null; allowedClusters?: string[] | null } | null; answer: undefined };
    /** Says which clusters have it */
    "namespaces/{tenant}/{namespace}/replication": { query: never; body: string[]; answer: undefined };
    /** Says which clusters may have it */
    "namespaces/{tenant}/{namespace}/allowedClusters": { query: never; body: string[]; answer: undefined };
    /** Says that it has moved to another cluster */
    "namespaces/{tenant}/{namespace}/migration": { query: never; body: boolean; answer: undefined };
    /** Puts it into a group of namespaces that should not share a broker */
    "namespaces/{tenant}/{namespace}/antiAffinity": { query: never; body: unknown; answer: undefined };
    /** All of its subscriptions go on with what is published from now on */
    "namespaces/{tenant}/{namespace}/clearBacklog": { query: never; body: undefined; answer: undefined };
    /** All of its subscriptions go on with what is published from now on */
    "namespaces/{tenant}/{namespace}/clearBacklog/{subscription}": { query: never; body: undefined; answer: undefined };
    /** Deletes the subscriptions of that name */
    "namespaces/{tenant}/{namespace}/unsubscribe/{subscription}": { query: never; body: undefined; answer: undefined };
    /** All of its subscriptions go on with what is published from now on */
    "namespaces/{tenant}/{namespace}/{bundle}/clearBacklog": { query: never; body: undefined; answer: undefined };
    /** All of its subscriptions go on with what is published from now on */
    "namespaces/{tenant}/{namespace}/{bundle}/clearBacklog/{subscription}": { query: never; body: undefined; answer: undefined };
    /** Deletes the subscriptions of that name */
    "namespaces/{tenant}/{namespace}/{bundle}/unsubscribe/{subscription}": { query: never; body: undefined; answer: undefined };
    /** Says what a role may do in a namespace */
    "namespaces/{tenant}/{namespace}/permissions/{role}": { query: never; body: ("produce" | "consume" | "functions" | "sources" | "sinks" | "packages")[]; answer: undefined };
    /** Says which roles may use a subscription */
    "namespaces/{tenant}/{namespace}/permissions/subscription/{subscription}": { query: never; body: string[]; answer: undefined };
    /** Says what a role may do with a topic */
    "persistent/{tenant}/{namespace}/{topic}/permissions/{role}": { query: never; body: ("produce" | "consume" | "functions" | "sources" | "sinks" | "packages")[]; answer: undefined };
    /** Puts a namespace into a resource group */
    "namespaces/{tenant}/{namespace}/resourcegroup/{group}": { query: never; body: undefined; answer: undefined };
    /** Sets how much may be unacknowledged, and what happens beyond */
    "namespaces/{tenant}/{namespace}/backlogQuota": { query: "backlogQuotaType"; body: unknown; answer: undefined };
    /** Sets how much may be unacknowledged, and what happens beyond */
    "persistent/{tenant}/{namespace}/{topic}/backlogQuota": { query: "backlogQuotaType"; body: unknown; answer: undefined };
    /** Sets that */
    "persistent/{tenant}/{namespace}/{topic}/{subscription}/dispatchRate": { query: never; body: unknown; answer: undefined };
    /** Says which clusters have a topic; without effect until clusters replicate */
    "persistent/{tenant}/{namespace}/{topic}/replication": { query: never; body: string[]; answer: undefined };
    /** Says so */
    "namespaces/{tenant}/{namespace}/persistence/bookieAffinity": { query: never; body: { bookkeeperAffinityGroupPrimary?: string; bookkeeperAffinityGroupSecondary?: string } | null; answer: undefined };
    /** Sets a policy */
    "namespaces/{tenant}/{namespace}/{policy}": { query: never; body: unknown; answer: undefined };
    /** Sets a policy */
    "persistent/{tenant}/{namespace}/{topic}/{policy}": { query: never; body: unknown; answer: undefined };
    /** Goes on with what is published from now on */
    "persistent/{tenant}/{namespace}/{topic}/subscription/{subscription}/skip_all": { query: never; body: undefined; answer: undefined };
    /** Begins again with what was published at that time or later */
    "persistent/{tenant}/{namespace}/{topic}/subscription/{subscription}/resetcursor/{time}": { query: never; body: undefined; answer: undefined };
    /** Begins again with a message, or after it */
    "persistent/{tenant}/{namespace}/{topic}/subscription/{subscription}/resetcursor": { query: never; body: null | "latest" | "earliest" | { ledgerId?: unknown; entryId?: unknown; partitionIndex?: unknown; batchIndex?: unknown; excluded?: unknown; properties?: Record<string, string | number | boolean> | null }; answer: undefined };
    /** Goes on without messages older than that */
    "persistent/{tenant}/{namespace}/{topic}/subscription/{subscription}/expireMessages/{seconds}": { query: never; body: undefined; answer: undefined };
    /** Goes on after a message */
    "persistent/{tenant}/{namespace}/{topic}/subscription/{subscription}/expireMessages": { query: never; body: null | "latest" | "earliest" | { ledgerId?: unknown; entryId?: unknown; partitionIndex?: unknown; batchIndex?: unknown; excluded?: unknown; properties?: Record<string, string | number | boolean> | null }; answer: undefined };
    /** The same for all subscriptions */
    "persistent/{tenant}/{namespace}/{topic}/all_subscription/expireMessages/{seconds}": { query: never; body: undefined; answer: undefined };
    /** Skips the entry with that id, or a number of entries; with exact=true a number of messages, also inside a batch */
    "persistent/{tenant}/{namespace}/{topic}/subscription/{subscription}/skip/{what}": { query: "exact"; body: undefined; answer: undefined };
    /** Counts what a subscription has not acknowledged, or what there is from a message on */
    "persistent/{tenant}/{namespace}/{topic}/subscription/{subscription}/analyzeBacklog": { query: never; body: null | "latest" | "earliest" | { ledgerId?: unknown; entryId?: unknown; partitionIndex?: unknown; batchIndex?: unknown; excluded?: unknown; properties?: Record<string, string | number | boolean> | null }; answer: Record<string, unknown> };
    /** Says so; without effect until clusters replicate */
    "persistent/{tenant}/{namespace}/{topic}/subscription/{subscription}/replicatedSubscriptionStatus": { query: never; body: boolean | null; answer: undefined };
    /** Starts moving dead letters back to their original topics */
    "persistent/{tenant}/{namespace}/{topic}/redrive": { query: never; body: { subscription?: string; messageIds?: string[] } | null; answer: { status: "RUNNING" | "CANCELLED" | "SUCCESS" | "NOT_RUN"; moved: number; skipped: number; pending: number; lastError: string } };
    /** Gives back what nobody needs, at once */
    "persistent/{tenant}/{namespace}/{topic}/trim": { query: never; body: undefined; answer: unknown };
    /** Adds partitions: the body says how many there are then */
    "persistent/{tenant}/{namespace}/{topic}/partitions": { query: never; body: number | { partitions?: number; properties?: Record<string, string> | null }; answer: undefined };
    /** Nothing: no partition is ever missing */
    "persistent/{tenant}/{namespace}/{topic}/createMissedPartitions": { query: never; body: undefined; answer: undefined };
    /** Ends a partitioned topic: no partition takes more messages */
    "persistent/{tenant}/{namespace}/{topic}/terminate/partitions": { query: never; body: undefined; answer: Record<string, unknown> };
    /** Ends a topic: it takes no more messages, for good */
    "persistent/{tenant}/{namespace}/{topic}/terminate": { query: never; body: undefined; answer: { ledgerId: number; entryId: number; partitionIndex: number; batchSize?: number; batchIndex?: number } };
    /** Which version a schema is; -1: none */
    "schemas/{tenant}/{namespace}/{topic}/version": { query: never; body: { type?: string; schema?: string | null; properties?: Record<string, string> | null }; answer: { version: number } };
    /** Adds a version, unless it is there already */
    "schemas/{tenant}/{namespace}/{topic}/schema": { query: never; body: { type?: string; schema?: string | null; properties?: Record<string, string> | null }; answer: { version: { version: number } } };
    /** Whether a schema could be added */
    "schemas/{tenant}/{namespace}/{topic}/compatibility": { query: never; body: { type?: string; schema?: string | null; properties?: Record<string, string> | null }; answer: { compatibility: boolean; schemaCompatibilityStrategy: string; reason?: string } };
    /** Changes a setting of all brokers while they run */
    "brokers/configuration/{setting}/{value}": { query: never; body: undefined; answer: undefined };
    /** Says where a bookie stands */
    "bookies/racks-info/{bookie}": { query: "group"; body: { rack?: unknown; hostname?: unknown } | null; answer: undefined };
    /** Says what a bundle is expected to need (kept, without effect) */
    "resource-quotas": { query: never; body: { msgRateIn?: number; msgRateOut?: number; bandwidthIn?: number; bandwidthOut?: number; memory?: number; dynamic?: boolean }; answer: undefined };
    /** Says what a bundle is expected to need (kept, without effect) */
    "resource-quotas/{tenant}/{namespace}/{bundle}": { query: never; body: { msgRateIn?: number; msgRateOut?: number; bandwidthIn?: number; bandwidthOut?: number; memory?: number; dynamic?: boolean }; answer: undefined };
  };
  DELETE: {
    /** Forgets a cluster that nobody uses */
    "clusters/{cluster}": { query: never; body: undefined; answer: undefined };
    /** Brokers that fail together: deletes one */
    "clusters/{cluster}/failureDomains/{name}": { query: never; body: undefined; answer: undefined };
    /** Which brokers serve which namespaces: deletes one */
    "clusters/{cluster}/namespaceIsolationPolicies/{name}": { query: never; body: undefined; answer: undefined };
    /** Deletes a tenant without namespaces */
    "tenants/{tenant}": { query: "force"; body: undefined; answer: undefined };
    /** Deletes a namespace without topics */
    "namespaces/{tenant}/{namespace}": { query: "force"; body: undefined; answer: undefined };
    /** Deletes all of them */
    "namespaces/{tenant}/{namespace}/properties": { query: never; body: undefined; answer: undefined };
    /** Deletes one, and answers what it was */
    "namespaces/{tenant}/{namespace}/property/{key}": { query: never; body: undefined; answer: string };
    /** Takes that back */
    "namespaces/{tenant}/{namespace}/permissions/{role}": { query: never; body: undefined; answer: undefined };
    /** Revokes the namespace-level permissions of all roles */
    "namespaces/{tenant}/{namespace}/permissions": { query: never; body: undefined; answer: undefined };
    /** Takes that back for one role */
    "namespaces/{tenant}/{namespace}/permissions/{subscription}/{role}": { query: never; body: undefined; answer: undefined };
    /** Revokes the topic-level permissions of all roles */
    "persistent/{tenant}/{namespace}/{topic}/permissions": { query: never; body: undefined; answer: undefined };
    /** Takes that back */
    "persistent/{tenant}/{namespace}/{topic}/permissions/{role}": { query: never; body: undefined; answer: undefined };
    /** Takes it out again */
    "namespaces/{tenant}/{namespace}/resourcegroup": { query: never; body: undefined; answer: undefined };
    /** Takes that back */
    "namespaces/{tenant}/{namespace}/backlogQuota": { query: "backlogQuotaType"; body: undefined; answer: undefined };
    /** Takes that back */
    "persistent/{tenant}/{namespace}/{topic}/backlogQuota": { query: "backlogQuotaType"; body: undefined; answer: undefined };
    /** Takes that back */
    "persistent/{tenant}/{namespace}/{topic}/{subscription}/dispatchRate": { query: never; body: undefined; answer: undefined };
    /** Takes that back */
    "namespaces/{tenant}/{namespace}/persistence/bookieAffinity": { query: never; body: undefined; answer: undefined };
    /** Takes back all policies of a topic */
    "persistent/{tenant}/{namespace}/{topic}/policies": { query: never; body: undefined; answer: undefined };
    /** Takes back what was set */
    "namespaces/{tenant}/{namespace}/{policy}": { query: never; body: undefined; answer: undefined };
    /** Takes back what was set */
    "persistent/{tenant}/{namespace}/{topic}/{policy}": { query: never; body: undefined; answer: undefined };
    /** Deletes a subscription without consumers, or any with force */
    "persistent/{tenant}/{namespace}/{topic}/subscription/{subscription}": { query: "force"; body: undefined; answer: undefined };
    /** Cancels a running redrive */
    "persistent/{tenant}/{namespace}/{topic}/redrive": { query: never; body: undefined; answer: { status: "RUNNING" | "CANCELLED" | "SUCCESS" | "NOT_RUN"; moved: number; skipped: number; pending: number; lastError: string } };
    /** Empties a topic: subscriptions go on with what is published from now on */
    "persistent/{tenant}/{namespace}/{topic}/truncate": { query: never; body: undefined; answer: undefined };
    /** Deletes a partitioned topic that nobody uses, or any with force */
    "persistent/{tenant}/{namespace}/{topic}/partitions": { query: "force"; body: undefined; answer: undefined };
    /** Deletes a topic that nobody uses, or any with force */
    "persistent/{tenant}/{namespace}/{topic}": { query: "force"; body: undefined; answer: undefined };
    /** Takes one away */
    "persistent/{tenant}/{namespace}/{topic}/properties": { query: "key"; body: undefined; answer: undefined };
    /** The topic has no schema any more; with force older versions go, too */
    "schemas/{tenant}/{namespace}/{topic}/schema": { query: "force"; body: undefined; answer: { version: number } };
    /** Takes that back */
    "brokers/configuration/{setting}": { query: never; body: undefined; answer: undefined };
    /** Ends that */
    "bookies/rebalance": { query: never; body: undefined; answer: undefined };
    /** Forgets that */
    "bookies/racks-info/{bookie}": { query: never; body: undefined; answer: undefined };
    /** Takes that back */
    "resource-quotas/{tenant}/{namespace}/{bundle}": { query: never; body: undefined; answer: undefined };
    /** Deletes a group that no namespace is in */
    "resourcegroups/{group}": { query: never; body: undefined; answer: undefined };
  };
}
