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
  backlogMessages: number;
  backlogSize: number;
  earliestMsgPublishTimeInBacklog: number;
  msgBacklogNoDelayed: number;
  blockedSubscriptionOnUnackedMsgs: boolean;
  msgDelayed: number;
  msgInReplay: number;
  msgRunning: number;
  msgRetrying: number;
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
    /** Lists the clusters */
    "clusters": { query: never; body: undefined; answer: string[] };
    /** Returns a cluster's record, without its secrets */
    "clusters/{cluster}": { query: never; body: undefined; answer: { serviceUrl?: unknown; serviceUrlTls?: unknown; brokerServiceUrl?: unknown; brokerServiceUrlTls?: unknown; authenticationPlugin?: unknown; authenticationParameters?: unknown; brokerClientTlsEnabled?: unknown; brokerClientTrustCertsFilePath?: unknown; replicatorRoles?: string[] | null } | null };
    /** Lists a cluster's peer clusters */
    "clusters/{cluster}/peers": { query: never; body: undefined; answer: unknown };
    /** Failure domains */
    "clusters/{cluster}/failureDomains": { query: never; body: undefined; answer: Record<string, unknown> };
    /** Failure domains: returns one */
    "clusters/{cluster}/failureDomains/{name}": { query: never; body: undefined; answer: { brokers?: string[] } };
    /** Returns the namespace isolation policies of each broker */
    "clusters/{cluster}/namespaceIsolationPolicies/brokers": { query: never; body: undefined; answer: (Record<string, unknown>)[] };
    /** Returns the namespace isolation policies of one broker */
    "clusters/{cluster}/namespaceIsolationPolicies/brokers/{broker}": { query: never; body: undefined; answer: Record<string, unknown> };
    /** Namespace isolation policies */
    "clusters/{cluster}/namespaceIsolationPolicies": { query: never; body: undefined; answer: Record<string, unknown> };
    /** Namespace isolation policies: returns one */
    "clusters/{cluster}/namespaceIsolationPolicies/{name}": { query: never; body: undefined; answer: { namespaces?: string[]; primary?: string[]; secondary?: string[]; auto_failover_policy?: Record<string, unknown> | null } };
    /** Returns this cluster's migration state */
    "clusters/{cluster}/migrate": { query: never; body: undefined; answer: Record<string, unknown> };
    /** Lists the tenants */
    "tenants": { query: never; body: undefined; answer: string[] };
    /** Returns a tenant's admin roles and allowed clusters */
    "tenants/{tenant}": { query: never; body: undefined; answer: { adminRoles?: string[] | null; allowedClusters?: string[] | null } | null };
    /** Returns a tenant's quotas */
    "tenants/{tenant}/quotas": { query: never; body: undefined; answer: { maxNamespaces?: number; maxTopics?: number; maxSubscriptions?: number; maxConnections?: number; maxOpenTransactions?: number; maxSchemaVersions?: number; maxStoredBytes?: number; publishRateInMsgs?: number; publishRateInBytes?: number; dispatchRateInMsgs?: number; dispatchRateInBytes?: number } };
    /** Returns a tenant's usage and limit for each quota */
    "tenants/{tenant}/usage": { query: never; body: undefined; answer: { maxNamespaces?: { used: number; limit: number }; maxTopics?: { used: number; limit: number }; maxSubscriptions?: { used: number; limit: number }; maxConnections?: { used: number; limit: number }; maxOpenTransactions?: { used: number; limit: number }; maxSchemaVersions?: { used: number; limit: number }; maxStoredBytes?: { used: number; limit: number }; publishRateInMsgs?: { used: number; limit: number }; publishRateInBytes?: { used: number; limit: number }; dispatchRateInMsgs?: { used: number; limit: number }; dispatchRateInBytes?: { used: number; limit: number } } };
    /** Lists a tenant's namespaces */
    "namespaces/{tenant}": { query: never; body: undefined; answer: string[] };
    /** Returns all policies of a namespace */
    "namespaces/{tenant}/{namespace}": { query: never; body: undefined; answer: { bundles?: { numBundles?: number | null } | null; replication_clusters?: string[] | null; properties?: Record<string, string> | null } | null };
    /** Lists a namespace's clusters */
    "namespaces/{tenant}/{namespace}/replication": { query: never; body: undefined; answer: string[] };
    /** Lists the full names of a namespace's topics */
    "namespaces/{tenant}/{namespace}/topics": { query: "mode"; body: undefined; answer: string[] };
    /** Returns a namespace's bundles */
    "namespaces/{tenant}/{namespace}/bundles": { query: never; body: undefined; answer: Record<string, unknown> };
    /** Returns a namespace's properties */
    "namespaces/{tenant}/{namespace}/properties": { query: never; body: undefined; answer: Record<string, string> };
    /** Returns a namespace property */
    "namespaces/{tenant}/{namespace}/property/{key}": { query: never; body: undefined; answer: string };
    /** Lists the namespaces of an anti-affinity group, optionally for one tenant */
    "namespaces/{cluster}/antiAffinity/{group}": { query: "tenant" | "property"; body: undefined; answer: string[] };
    /** Returns the hash positions of a bundle's topics */
    "namespaces/{tenant}/{namespace}/{bundle}/topicHashPositions": { query: "topics"; body: undefined; answer: Record<string, unknown> };
    /** Returns the permissions on a namespace, by role */
    "namespaces/{tenant}/{namespace}/permissions": { query: never; body: undefined; answer: Record<string, string[]> };
    /** Lists the subscriptions that are restricted to certain roles */
    "namespaces/{tenant}/{namespace}/permissions/subscription": { query: never; body: undefined; answer: Record<string, string[]> };
    /** Returns the permissions on a topic, by role */
    "persistent/{tenant}/{namespace}/{topic}/permissions": { query: never; body: undefined; answer: Record<string, string[]> };
    /** Returns the permissions on a topic, by role */
    "scalable/{tenant}/{namespace}/{topic}/permissions": { query: never; body: undefined; answer: Record<string, string[]> };
    /** Returns a namespace's effective policies and their sources */
    "namespaces/{tenant}/{namespace}/policies/explain": { query: never; body: undefined; answer: (Record<string, unknown>)[] };
    /** Returns a topic's effective policies and their sources */
    "persistent/{tenant}/{namespace}/{topic}/policies/explain": { query: "partitions"; body: undefined; answer: (Record<string, unknown>)[] };
    /** Returns a subscription's dispatch rate limit */
    "persistent/{tenant}/{namespace}/{topic}/{subscription}/dispatchRate": { query: "applied" | "isGlobal"; body: undefined; answer: unknown };
    /** Returns a namespace's bookie affinity groups */
    "namespaces/{tenant}/{namespace}/persistence/bookieAffinity": { query: never; body: undefined; answer: Record<string, unknown> | undefined };
    /** Returns a namespace policy */
    "namespaces/{tenant}/{namespace}/{policy}": { query: "applied"; body: undefined; answer: unknown | undefined };
    /** Returns a topic policy */
    "persistent/{tenant}/{namespace}/{topic}/{policy}": { query: "applied" | "isGlobal"; body: undefined; answer: unknown | undefined };
    /** Explains why a subscription receives no messages */
    "persistent/{tenant}/{namespace}/{topic}/subscription/{subscription}/explain": { query: never; body: undefined; answer: { topic: string; broker?: string; subscription?: string; backlog?: number; reasons: Reason[] } };
    /** Explains why a message is still kept */
    "persistent/{tenant}/{namespace}/{topic}/message/{message}/explain": { query: never; body: undefined; answer: Record<string, unknown> };
    /** Explains why publishing, delivery or replication on a topic is stalled */
    "persistent/{tenant}/{namespace}/{topic}/explain": { query: never; body: undefined; answer: Record<string, unknown> };
    /** Explains whether a ledger is readable and writable */
    "ledgers/{ledger}/explain": { query: never; body: undefined; answer: Record<string, unknown> };
    /** Lists a topic's subscriptions */
    "persistent/{tenant}/{namespace}/{topic}/subscriptions": { query: never; body: undefined; answer: string[] };
    /** Returns a subscription's properties */
    "persistent/{tenant}/{namespace}/{topic}/subscription/{subscription}/properties": { query: never; body: undefined; answer: Record<string, string | number | boolean> | null };
    /** Returns whether a subscription is marked as replicated */
    "persistent/{tenant}/{namespace}/{topic}/subscription/{subscription}/replicatedSubscriptionStatus": { query: never; body: undefined; answer: Record<string, boolean> };
    /** Counts a subscription's jobs by state, and lists or searches them in pages */
    "persistent/{tenant}/{namespace}/{topic}/subscription/{subscription}/jobs": { query: "state" | "count" | "search" | "after"; body: undefined; answer: { counts: { running: number; retrying: number; waiting: number; delayed: number; dead?: number; cancelled?: number }; lowerBounds: ("running" | "retrying" | "waiting" | "delayed" | "dead" | "cancelled")[]; jobs: ({ id: string; state: "running" | "retrying" | "waiting" | "delayed" | "dead" | "cancelled"; publishTime: string; key?: string; failures?: number; reason?: string; time?: string; consumer?: string; text?: string; base64?: string; size?: number })[]; next?: string } };
    /** Returns a job with its state, properties and payload */
    "persistent/{tenant}/{namespace}/{topic}/subscription/{subscription}/jobs/{id}": { query: never; body: undefined; answer: { id: string; state: "running" | "retrying" | "waiting" | "delayed" | "dead" | "cancelled" | "finished"; key?: string; failures?: number; reason?: string; publishTime?: string; time?: string; consumer?: string; properties?: Record<string, string>; text?: string; base64?: string; size?: number; deadLetterTopic?: string } };
    /** Lists unacknowledged messages as JSON, with batches unpacked; at most 1,000 entries or about 1 MiB per page */
    "persistent/{tenant}/{namespace}/{topic}/subscription/{subscription}/peek": { query: "start" | "startIndex" | "count"; body: undefined; answer: Record<string, unknown> };
    /** Peeks at the nth unacknowledged message of a subscription */
    "persistent/{tenant}/{namespace}/{topic}/subscription/{subscription}/position/{number}": { query: never; body: undefined; answer: string };
    /** Returns a message by its id */
    "persistent/{tenant}/{namespace}/{topic}/ledger/{ledger}/entry/{entry}": { query: never; body: undefined; answer: string };
    /** Returns the number of pending dead letters and the progress of the last redrive */
    "persistent/{tenant}/{namespace}/{topic}/redrive": { query: never; body: undefined; answer: { status: "RUNNING" | "CANCELLED" | "SUCCESS" | "NOT_RUN"; moved: number; skipped: number; pending: number; lastError: string } };
    /** Finds the first message published at or after a time */
    "persistent/{tenant}/{namespace}/{topic}/messageid/{time}": { query: never; body: undefined; answer: { ledgerId: number; entryId: number; partitionIndex: number; batchSize?: number; batchIndex?: number } };
    /** Returns the nth message from the start or end of a topic */
    "persistent/{tenant}/{namespace}/{topic}/examinemessage": { query: "initialPosition" | "messagePosition"; body: undefined; answer: string };
    /** Returns the offload status and the bytes in each tier */
    "persistent/{tenant}/{namespace}/{topic}/offload": { query: never; body: undefined; answer: { status: "NOT_RUN" | "RUNNING" | "SUCCESS" | "ERROR"; lastError: string; bookieBytes: number; offloadedBytes: number; pendingBytes: number } };
    /** Compares a namespace's offloaded ledgers with the objects in tiered storage */
    "namespaces/{tenant}/{namespace}/scanOffloadedLedgers": { query: never; body: undefined; answer: Record<string, unknown> };
    /** Counts a topic's unconsumed messages: the largest backlog, or the pending dead letters */
    "persistent/{tenant}/{namespace}/{topic}/unconsumed": { query: never; body: undefined; answer: { topic?: string; count: number; keptBy?: ("retention" | "compaction" | "unreceived")[] } };
    /** Counts the members of a topic's presence, and lists them by name */
    "persistent/{tenant}/{namespace}/{topic}/presence": { query: "limit" | "after"; body: undefined; answer: { count: number; members: ({ user: string; state: unknown; tabsCount: number })[] } };
    /** Lists a namespace's partitioned topics */
    "persistent/{tenant}/{namespace}/partitioned": { query: never; body: undefined; answer: string[] };
    /** Returns a topic's number of partitions */
    "persistent/{tenant}/{namespace}/{topic}/partitions": { query: "checkAllowAutoCreation"; body: undefined; answer: { partitions: number; deleted: boolean; properties?: Record<string, string>; segmentIds?: number[] } };
    /** Returns aggregated and per-partition statistics */
    "persistent/{tenant}/{namespace}/{topic}/partitioned-stats": { query: "perPartition" | "excludePublishers" | "excludeConsumers" | "getEarliestTimeInBacklog"; body: undefined; answer: { msgRateIn: number; msgThroughputIn: number; msgRateOut: number; msgThroughputOut: number; bytesInCounter: number; msgInCounter: number; systemTopicBytesInCounter: number; bytesOutCounter: number; msgOutCounter: number; bytesOutInternalCounter: number; averageMsgSize: number; msgChunkPublished: boolean; storageSize: number; backlogSize: number; backlogQuotaLimitSize: number; backlogQuotaLimitTime: number; oldestBacklogMessageAgeSeconds: number; oldestBacklogMessageSubscriptionName?: string; publishRateLimitedTimes: number; earliestMsgPublishTimeInBacklogs: number; offloadedStorageSize: number; lastOffloadLedgerId: number; lastOffloadSuccessTimeStamp: number; lastOffloadFailureTimeStamp: number; ongoingTxnCount: number; abortedTxnCount: number; committedTxnCount: number; publishers: PublisherStats[]; waitingPublishers: number; subscriptions: Record<string, SubscriptionStats>; replication: {  }; deduplicationStatus?: string; nonContiguousDeletedMessagesRanges: number; nonContiguousDeletedMessagesRangesSerializedSize: number; delayedMessageIndexSizeInBytes: number; compaction: { lastCompactionRemovedEventCount: number; lastCompactionSucceedTimestamp: number; lastCompactionFailedTimestamp: number; lastCompactionDurationTimeInMills: number }; ownerBroker?: string; topicCreationTimeStamp: number; lastPublishTimeStamp: number; msgDropRate?: number; metadata: { partitions: number; deleted: boolean; properties?: Record<string, string>; segmentIds?: number[] }; partitions: Record<string, TopicStats> } };
    /** Returns the stored ledger and cursor metadata of a topic, or of each partition */
    "persistent/{tenant}/{namespace}/{topic}/internal-info": { query: never; body: undefined; answer: Record<string, unknown> };
    /** Returns the ledgers and cursors of each partition */
    "persistent/{tenant}/{namespace}/{topic}/partitioned-internalStats": { query: never; body: undefined; answer: Record<string, unknown> };
    /** Lists a namespace's scalable topics */
    "scalable/{tenant}/{namespace}": { query: "property"; body: undefined; answer: string[] };
    /** Returns a scalable topic's layout */
    "scalable/{tenant}/{namespace}/{topic}": { query: never; body: undefined; answer: Record<string, unknown> };
    /** Returns a scalable topic's statistics */
    "scalable/{tenant}/{namespace}/{topic}/stats": { query: never; body: undefined; answer: Record<string, unknown> };
    /** Returns one segment's statistics */
    "scalable/{tenant}/{namespace}/{topic}/segments/{id}/stats": { query: never; body: undefined; answer: Record<string, unknown> };
    /** Returns a namespace's scaling policy */
    "namespaces/{tenant}/{namespace}/scalableTopicAutoScalePolicy": { query: never; body: undefined; answer: Record<string, unknown> | undefined };
    /** Returns a topic's scaling policy */
    "scalable/{tenant}/{namespace}/{topic}/autoScalePolicy": { query: "applied"; body: undefined; answer: Record<string, unknown> | undefined };
    /** Returns a topic's statistics and connected clients */
    "persistent/{tenant}/{namespace}/{topic}/stats": { query: "excludePublishers" | "excludeConsumers" | "getEarliestTimeInBacklog"; body: undefined; answer: TopicStats };
    /** Returns a topic's ledgers and cursors */
    "persistent/{tenant}/{namespace}/{topic}/internalStats": { query: "metadata"; body: undefined; answer: Record<string, unknown> };
    /** Returns the compaction status */
    "persistent/{tenant}/{namespace}/{topic}/compaction": { query: never; body: undefined; answer: { status: "NOT_RUN" | "RUNNING" | "SUCCESS" | "ERROR"; lastError: string } };
    /** Returns the id of a topic's last message */
    "persistent/{tenant}/{namespace}/{topic}/lastMessageId": { query: never; body: undefined; answer: { ledgerId: number; entryId: number; partitionIndex: number; batchSize?: number; batchIndex?: number } };
    /** Lists the full names of a namespace's topics */
    "persistent/{tenant}/{namespace}": { query: "bundle"; body: undefined; answer: string[] };
    /** Lists the full names of a bundle's topics */
    "persistent/{tenant}/{namespace}/{bundle}": { query: never; body: undefined; answer: string[] };
    /** Returns the backlog of each of a topic's subscriptions */
    "persistent/{tenant}/{namespace}/{topic}/backlog": { query: never; body: undefined; answer: Record<string, unknown> };
    /** Returns a topic's properties */
    "persistent/{tenant}/{namespace}/{topic}/properties": { query: never; body: undefined; answer: Record<string, string | number | boolean> | null };
    /** Returns the id that tells a tenant from a later one of the same name */
    "tenants/{tenant}/incarnation": { query: never; body: undefined; answer: { incarnation?: string } };
    /** Returns the id that tells a namespace from a later one of the same name */
    "namespaces/{tenant}/{namespace}/incarnation": { query: never; body: undefined; answer: { incarnation?: string } };
    /** Returns the id that tells a topic from a later one of the same name */
    "persistent/{tenant}/{namespace}/{topic}/incarnation": { query: never; body: undefined; answer: { incarnation?: string } };
    /** Returns the id that tells a subscription from a later one of the same name */
    "persistent/{tenant}/{namespace}/{topic}/subscription/{subscription}/incarnation": { query: never; body: undefined; answer: { incarnation?: string } };
    /** Returns a topic's latest schema */
    "schemas/{tenant}/{namespace}/{topic}/schema": { query: never; body: undefined; answer: { version: number; type: string; timestamp: number; data: string; properties: Record<string, string> | null } };
    /** Returns one schema version */
    "schemas/{tenant}/{namespace}/{topic}/schema/{version}": { query: never; body: undefined; answer: { version: number; type: string; timestamp: number; data: string; properties: Record<string, string> | null } };
    /** Returns all schema versions, oldest first */
    "schemas/{tenant}/{namespace}/{topic}/schemas": { query: never; body: undefined; answer: { getSchemaResponses: ({ version: number; type: string; timestamp: number; data: string; properties: Record<string, string> | null })[] } };
    /** Returns the index of schema versions */
    "schemas/{tenant}/{namespace}/{topic}/metadata": { query: never; body: undefined; answer: unknown };
    /** Lists the active brokers */
    "brokers": { query: never; body: undefined; answer: string[] };
    /** Checks health with a test message */
    "brokers/health": { query: "topicVersion" | "brokerId"; body: undefined; answer: string };
    /** Returns the leader broker */
    "brokers/leaderBroker": { query: never; body: undefined; answer: Record<string, unknown> };
    /** Triggers a backlog quota check */
    "brokers/backlog-quota-check": { query: never; body: undefined; answer: undefined };
    /** Lists the dynamic settings */
    "brokers/configuration": { query: never; body: undefined; answer: string[] };
    /** Returns overridden settings */
    "brokers/configuration/values": { query: never; body: undefined; answer: Record<string, unknown> };
    /** Returns the current settings */
    "brokers/configuration/runtime": { query: never; body: undefined; answer: Record<string, unknown> };
    /** Returns the metadata store addresses */
    "brokers/internal-configuration": { query: never; body: undefined; answer: Record<string, unknown> };
    /** Lists the active brokers */
    "brokers/{cluster}": { query: never; body: undefined; answer: string[] };
    /** Lists the bundles that a broker owns */
    "brokers/{cluster}/{broker}/ownedNamespaces": { query: never; body: undefined; answer: Record<string, unknown> };
    /** Checks readiness to serve */
    "brokers/ready": { query: never; body: undefined; answer: string };
    /** Returns the broker's version */
    "brokers/version": { query: never; body: undefined; answer: string };
    /** Returns whether automatic deletion is on hold after a reconciliation */
    "brokers/deletionHold": { query: never; body: undefined; answer: Record<string, unknown> };
    /** Returns each bookie's data, and the progress of decommissions, repair and rebalance */
    "bookies/storage": { query: never; body: undefined; answer: Record<string, unknown> };
    /** Returns which brokers, bookies and stores have confirmed the latest erasure */
    "bookies/erasure": { query: never; body: undefined; answer: Record<string, unknown> };
    /** Lists all bookies with their states */
    "bookies/members": { query: never; body: undefined; answer: (Record<string, unknown>)[] };
    /** Returns the progress of the bookie rebalance */
    "bookies/rebalance": { query: never; body: undefined; answer: Record<string, unknown> };
    /** Lists the available bookies */
    "bookies/all": { query: never; body: undefined; answer: Record<string, unknown> };
    /** Returns the rack placement of all bookies, by group */
    "bookies/racks-info": { query: never; body: undefined; answer: Record<string, unknown> };
    /** Returns a bookie's rack placement */
    "bookies/racks-info/{bookie}": { query: never; body: undefined; answer: { rack?: unknown; hostname?: unknown } | null };
    /** Returns the resource quota for a bundle */
    "resource-quotas": { query: never; body: undefined; answer: { msgRateIn?: number; msgRateOut?: number; bandwidthIn?: number; bandwidthOut?: number; memory?: number; dynamic?: boolean } };
    /** Returns the resource quota for a bundle */
    "resource-quotas/{tenant}/{namespace}/{bundle}": { query: never; body: undefined; answer: { msgRateIn?: number; msgRateOut?: number; bandwidthIn?: number; bandwidthOut?: number; memory?: number; dynamic?: boolean } };
    /** Lists the resource groups */
    "resourcegroups": { query: never; body: undefined; answer: string[] };
    /** Returns a resource group's rate limits, which its namespaces share */
    "resourcegroups/{group}": { query: never; body: undefined; answer: { publishRateInMsgs?: number; publishRateInBytes?: number; dispatchRateInMsgs?: number; dispatchRateInBytes?: number } };
    /** Returns statistics of this broker's topics */
    "broker-stats/topics": { query: never; body: undefined; answer: Record<string, unknown> };
    /** Returns metrics by namespace; /metrics has more */
    "broker-stats/metrics": { query: never; body: undefined; answer: (Record<string, unknown>)[] };
    /** Returns metrics by namespace, for tools that request MBeans */
    "broker-stats/mbeans": { query: never; body: undefined; answer: (Record<string, unknown>)[] };
    /** Returns no content: load reports are not implemented */
    "broker-stats/load-report": { query: never; body: undefined; answer: undefined };
    /** Returns the broker's memory usage, in bytes */
    "broker-stats/allocator-stats/{allocator}": { query: never; body: undefined; answer: Record<string, unknown> };
    /** Returns an empty object: see /metrics for pending bookie operations */
    "broker-stats/bookieops": { query: never; body: undefined; answer: Record<string, unknown> };
    /** Not supported: brokers do not report resource availability */
    "broker-stats/broker-resource-availability/{tenant}/{namespace}": { query: never; body: undefined; answer: Record<string, unknown> };
    /** Returns the load and storage of all brokers and bookies */
    "broker-stats/cluster": { query: never; body: undefined; answer: Record<string, unknown> };
    /** Returns the rates and backlogs of all topics */
    "broker-stats/cluster/topics": { query: "filter" | "mergePartitions" | "max"; body: undefined; answer: Record<string, unknown> };
    /** Returns the rates and backlogs of a tenant's topics */
    "tenants/{tenant}/topics": { query: "filter" | "mergePartitions" | "max"; body: undefined; answer: Record<string, unknown> };
    /** Lists the cluster's problems that the caller may see, worst first, with causes and remedies */
    "broker-stats/cluster/problems": { query: "max" | "minAgeSeconds"; body: undefined; answer: { atMs: number; scope: "cluster" | "permitted"; problems: ({ kind: "metadata-rollback" | "metadata-unavailable" | "broker-unavailable" | "bookie-down" | "deletion-hold" | "disk-full" | "failing-writes" | "replication-stopped" | "stuck-migration" | "tenant-quota" | "backlog-quota" | "blocking-transaction" | "stalled-subscription" | "unreadable" | "unfinished-deletion" | "under-replicated" | "blocked-decommission" | "blocked-scaling" | "shared-zone" | "failing-offload" | "open-metadata" | "stale-backup" | "clock-skew" | "replication-lag" | "unanswered-snapshots" | "dead-letters" | "growing-backlog" | "no-consumers" | "no-subscriptions" | "mixed-versions"; severity: "critical" | "warning" | "info"; subject: Record<string, unknown>; summary: string; cause: string; since: number | null; remedy: Record<string, unknown> })[]; omittedCount: number; incomplete: string[]; scaling?: Record<string, unknown> } };
    /** Lists the subscriptions that the caller may see, with backlog, age and time to drain */
    "broker-stats/cluster/subscriptions": { query: "sort" | "reverse" | "filter" | "max"; body: undefined; answer: Record<string, unknown> };
    /** Returns the last hour of the cluster's rates and backlog */
    "broker-stats/cluster/history": { query: never; body: undefined; answer: Record<string, unknown> };
    /** Returns the last hour of a topic's rates and backlog */
    "persistent/{tenant}/{namespace}/{topic}/history": { query: never; body: undefined; answer: Record<string, unknown> };
    /** Lists the client connections of all brokers; at most 500 */
    "connections": { query: "filter" | "protocol"; body: undefined; answer: { total?: number; connections?: ({ id?: string; broker?: string; protocol?: string; address?: string; role?: string; clientVersion?: string; through?: string; sinceMs?: number; usesCount?: number; uses?: ({ kind?: "producer" | "consumer" | "reader" | "presence"; topic?: string; subscription?: string; name?: string })[] })[]; silent?: string[] } };
    /** Returns the OpenID Connect issuer, client id and scopes for signing in */
    "tokens/sign-in": { query: never; body: undefined; answer: { issuer: string; clientId: string; clientSecret?: string; commandClientId?: string; scopes: string[]; areScopesNamed?: boolean; audiences: string[]; roleClaim: string } };
    /** Lists revoked token ids with their expiry, in Unix seconds */
    "tokens/revoked": { query: never; body: undefined; answer: Record<string, unknown> };
    /** Returns the public keys of a tenant's token issuers, by name */
    "tenants/{tenant}/issuers": { query: never; body: undefined; answer: Record<string, string> };
    /** Lists a tenant's revoked users */
    "tenants/{tenant}/revokedUsers": { query: never; body: undefined; answer: string[] };
    /** Lists the topics that are revoked for a user */
    "tenants/{tenant}/revokedUsers/{user}/topics": { query: never; body: undefined; answer: string[] };
    /** Returns this API as an OpenAPI 3.1 document */
    "openapi.json": { query: never; body: undefined; answer: Record<string, unknown> };
    /** Returns the API reference as an HTML page */
    "docs": { query: never; body: undefined; answer: string };
  };
  PUT: {
    /** Registers a cluster */
    "clusters/{cluster}": { query: never; body: { serviceUrl?: unknown; serviceUrlTls?: unknown; brokerServiceUrl?: unknown; brokerServiceUrlTls?: unknown; authenticationPlugin?: unknown; authenticationParameters?: unknown; brokerClientTlsEnabled?: unknown; brokerClientTrustCertsFilePath?: unknown; replicatorRoles?: string[] | null } | null | undefined; answer: undefined };
    /** Creates a tenant */
    "tenants/{tenant}": { query: never; body: { adminRoles?: string[] | null; allowedClusters?: string[] | null } | null | undefined; answer: undefined };
    /** Replaces a tenant's quotas */
    "tenants/{tenant}/quotas": { query: never; body: { maxNamespaces?: number; maxTopics?: number; maxSubscriptions?: number; maxConnections?: number; maxOpenTransactions?: number; maxSchemaVersions?: number; maxStoredBytes?: number; publishRateInMsgs?: number; publishRateInBytes?: number; dispatchRateInMsgs?: number; dispatchRateInBytes?: number }; answer: undefined };
    /** Creates a namespace */
    "namespaces/{tenant}/{namespace}": { query: never; body: { bundles?: { numBundles?: number | null } | null; replication_clusters?: string[] | null; properties?: Record<string, string> | null } | null | undefined; answer: undefined };
    /** Adds or updates namespace properties */
    "namespaces/{tenant}/{namespace}/properties": { query: never; body: Record<string, string>; answer: undefined };
    /** Sets a namespace property */
    "namespaces/{tenant}/{namespace}/property/{key}/{value}": { query: never; body: undefined; answer: undefined };
    /** Sets a topic's replication clusters, which must include this one */
    "persistent/{tenant}/{namespace}/{topic}/replication": { query: "isGlobal" | "updateLocalTopicOnly"; body: string[]; answer: undefined };
    /** Unloads topics, so that they are assigned to brokers again */
    "namespaces/{tenant}/{namespace}/unload": { query: "destinationBroker"; body: undefined; answer: undefined };
    /** Unloads topics, so that they are assigned to brokers again */
    "namespaces/{tenant}/{namespace}/{bundle}/unload": { query: "destinationBroker"; body: undefined; answer: undefined };
    /** Splits a bundle */
    "namespaces/{tenant}/{namespace}/{bundle}/split": { query: "unload" | "splitAlgorithmName"; body: unknown; answer: undefined };
    /** Sets a policy */
    "namespaces/{tenant}/{namespace}/{policy}": { query: "messageTTL"; body: unknown; answer: undefined };
    /** Sets a policy */
    "persistent/{tenant}/{namespace}/{topic}/{policy}": { query: "messageTTL" | "isGlobal" | "updateLocalTopicOnly"; body: unknown; answer: undefined };
    /** Creates a subscription at the position in the body; by default at the end, or at the beginning if it is the first */
    "persistent/{tenant}/{namespace}/{topic}/subscription/{subscription}": { query: "replicated"; body: string | null | { ledgerId?: unknown; entryId?: unknown; partitionIndex?: unknown; batchIndex?: unknown; excluded?: unknown; properties?: Record<string, string | number | boolean> | null } | undefined; answer: undefined };
    /** Returns the backlog size in bytes after a message */
    "persistent/{tenant}/{namespace}/{topic}/backlogSize": { query: never; body: string | null | { ledgerId?: unknown; entryId?: unknown; partitionIndex?: unknown; batchIndex?: unknown; excluded?: unknown; properties?: Record<string, string | number | boolean> | null } | undefined; answer: number };
    /** Replaces a subscription's properties; a new filter needs discard=true to drop unconsumed messages */
    "persistent/{tenant}/{namespace}/{topic}/subscription/{subscription}/properties": { query: "discard"; body: Record<string, string | number | boolean> | null | undefined; answer: undefined };
    /** Starts moving the closed ledgers before a message to tiered storage */
    "persistent/{tenant}/{namespace}/{topic}/offload": { query: "keepBytes"; body: Record<string, unknown> | string | null | undefined; answer: undefined };
    /** Creates a partitioned topic, also in its remote clusters */
    "persistent/{tenant}/{namespace}/{topic}/partitions": { query: "createLocalTopicOnly"; body: number | { partitions?: number; properties?: Record<string, string> | null }; answer: undefined };
    /** Creates a scalable topic */
    "scalable/{tenant}/{namespace}/{topic}": { query: "numInitialSegments"; body: Record<string, string | number | boolean> | null | undefined; answer: undefined };
    /** Creates a subscription at the start of the active segments, or of all segments if it is the first */
    "scalable/{tenant}/{namespace}/{topic}/subscriptions/{subscription}": { query: "type"; body: undefined; answer: undefined };
    /** Creates a topic */
    "persistent/{tenant}/{namespace}/{topic}": { query: never; body: Record<string, string | number | boolean> | null | undefined; answer: undefined };
    /** Terminates a topic of any shape for its exclusive producer, unless another has replaced it */
    "persistent/{tenant}/{namespace}/{topic}/terminate/exclusive": { query: "topicEpochs"; body: undefined; answer: undefined };
    /** Starts compaction, which lets readers fetch only the latest message of each key */
    "persistent/{tenant}/{namespace}/{topic}/compaction": { query: never; body: undefined; answer: undefined };
    /** Unloads a topic, so that the next broker to open it serves it */
    "persistent/{tenant}/{namespace}/{topic}/unload": { query: never; body: undefined; answer: undefined };
    /** Adds or updates topic properties */
    "persistent/{tenant}/{namespace}/{topic}/properties": { query: never; body: Record<string, string | number | boolean> | null | undefined; answer: undefined };
    /** Starts moving a bookie's replicas to other bookies, if there are enough */
    "bookies/decommission/{bookie}": { query: never; body: undefined; answer: undefined };
    /** Starts a rebalance, which moves old ledgers to bookies with less data */
    "bookies/rebalance": { query: "bytesPerSecond"; body: undefined; answer: undefined };
    /** Sets a bookie's rack placement */
    "bookies/racks-info/{bookie}": { query: "group"; body: { rack?: unknown; hostname?: unknown } | null | undefined; answer: undefined };
    /** Creates or updates a resource group */
    "resourcegroups/{group}": { query: never; body: { publishRateInMsgs?: number; publishRateInBytes?: number; dispatchRateInMsgs?: number; dispatchRateInBytes?: number }; answer: undefined };
    /** Revokes a token */
    "tokens/revoked/{id}": { query: "expires"; body: undefined; answer: undefined };
    /** Adds an issuer of user tokens to a tenant */
    "tenants/{tenant}/issuers/{issuer}": { query: never; body: { publicKey: string }; answer: undefined };
    /** Disconnects a user, and refuses all its tokens for the tenant's topics */
    "tenants/{tenant}/revokedUsers/{user}": { query: never; body: undefined; answer: undefined };
    /** Ends a user's sessions on one topic, and refuses all its tokens for that topic */
    "tenants/{tenant}/revokedUsers/{user}/topics/{namespace}/{topic}": { query: never; body: undefined; answer: undefined };
  };
  POST: {
    /** Replaces a cluster's record; omitted credentials and roles stay */
    "clusters/{cluster}": { query: never; body: { serviceUrl?: unknown; serviceUrlTls?: unknown; brokerServiceUrl?: unknown; brokerServiceUrlTls?: unknown; authenticationPlugin?: unknown; authenticationParameters?: unknown; brokerClientTlsEnabled?: unknown; brokerClientTrustCertsFilePath?: unknown; replicatorRoles?: string[] | null } | null | undefined; answer: undefined };
    /** Sets a cluster's peer clusters */
    "clusters/{cluster}/peers": { query: never; body: string[]; answer: undefined };
    /** Failure domains: sets one */
    "clusters/{cluster}/failureDomains/{name}": { query: never; body: { brokers?: string[] }; answer: undefined };
    /** Namespace isolation policies: sets one */
    "clusters/{cluster}/namespaceIsolationPolicies/{name}": { query: never; body: { namespaces?: string[]; primary?: string[]; secondary?: string[]; auto_failover_policy?: Record<string, unknown> | null }; answer: undefined };
    /** Sends this cluster's clients to another cluster, or stops that */
    "clusters/{cluster}/migrate": { query: "migrated"; body: { serviceUrl?: string | null; serviceUrlTls?: string | null; brokerServiceUrl?: string | null; brokerServiceUrlTls?: string | null } | null | undefined; answer: undefined };
    /** Sends a namespace's clients to another cluster, or stops that */
    "namespaces/{tenant}/{namespace}/migration": { query: never; body: boolean; answer: undefined };
    /** Updates a tenant */
    "tenants/{tenant}": { query: never; body: { adminRoles?: string[] | null; allowedClusters?: string[] | null } | null | undefined; answer: undefined };
    /** Sets a namespace's replication clusters, which must include this one */
    "namespaces/{tenant}/{namespace}/replication": { query: never; body: string[]; answer: undefined };
    /** Sets a namespace's allowed clusters */
    "namespaces/{tenant}/{namespace}/allowedClusters": { query: never; body: string[]; answer: undefined };
    /** Sets a topic's replication clusters, which must include this one */
    "persistent/{tenant}/{namespace}/{topic}/replication": { query: "isGlobal" | "updateLocalTopicOnly"; body: string[]; answer: undefined };
    /** Sets a namespace's anti-affinity group, whose members should not share a broker */
    "namespaces/{tenant}/{namespace}/antiAffinity": { query: never; body: unknown; answer: undefined };
    /** Clears the backlog of the matching subscriptions */
    "namespaces/{tenant}/{namespace}/clearBacklog": { query: never; body: undefined; answer: undefined };
    /** Clears the backlog of the matching subscriptions */
    "namespaces/{tenant}/{namespace}/clearBacklog/{subscription}": { query: never; body: undefined; answer: undefined };
    /** Deletes the named subscription from each topic */
    "namespaces/{tenant}/{namespace}/unsubscribe/{subscription}": { query: never; body: undefined; answer: undefined };
    /** Clears the backlog of the matching subscriptions */
    "namespaces/{tenant}/{namespace}/{bundle}/clearBacklog": { query: never; body: undefined; answer: undefined };
    /** Clears the backlog of the matching subscriptions */
    "namespaces/{tenant}/{namespace}/{bundle}/clearBacklog/{subscription}": { query: never; body: undefined; answer: undefined };
    /** Deletes the named subscription from each topic */
    "namespaces/{tenant}/{namespace}/{bundle}/unsubscribe/{subscription}": { query: never; body: undefined; answer: undefined };
    /** Grants a role permissions on a namespace */
    "namespaces/{tenant}/{namespace}/permissions/{role}": { query: never; body: ("produce" | "consume" | "functions" | "sources" | "sinks" | "packages")[]; answer: undefined };
    /** Grants roles access to a subscription */
    "namespaces/{tenant}/{namespace}/permissions/subscription/{subscription}": { query: never; body: string[]; answer: undefined };
    /** Grants a role permissions on a topic */
    "persistent/{tenant}/{namespace}/{topic}/permissions/{role}": { query: never; body: ("produce" | "consume" | "functions" | "sources" | "sinks" | "packages")[]; answer: undefined };
    /** Grants a role permissions on a topic */
    "scalable/{tenant}/{namespace}/{topic}/permissions/{role}": { query: never; body: ("produce" | "consume" | "functions" | "sources" | "sinks" | "packages")[]; answer: undefined };
    /** Grants permissions on several topics of one namespace; only for admins of its tenant */
    "namespaces/grantPermissionsOnTopics": { query: never; body: ({ topic: string; role: string; actions: ("produce" | "consume" | "functions" | "sources" | "sinks" | "packages")[] })[]; answer: undefined };
    /** Revokes permissions on several topics of one namespace; only for admins of its tenant */
    "namespaces/revokePermissionsOnTopics": { query: never; body: ({ topic: string; role: string })[]; answer: undefined };
    /** Assigns a namespace to a resource group */
    "namespaces/{tenant}/{namespace}/resourcegroup/{group}": { query: never; body: undefined; answer: undefined };
    /** Sets a backlog quota and the action when it is exceeded */
    "namespaces/{tenant}/{namespace}/backlogQuota": { query: "backlogQuotaType"; body: unknown; answer: undefined };
    /** Sets a backlog quota and the action when it is exceeded */
    "persistent/{tenant}/{namespace}/{topic}/backlogQuota": { query: "backlogQuotaType" | "isGlobal" | "updateLocalTopicOnly"; body: unknown; answer: undefined };
    /** Sets a subscription's dispatch rate limit */
    "persistent/{tenant}/{namespace}/{topic}/{subscription}/dispatchRate": { query: "isGlobal" | "updateLocalTopicOnly"; body: unknown; answer: undefined };
    /** Sets a namespace's bookie affinity groups */
    "namespaces/{tenant}/{namespace}/persistence/bookieAffinity": { query: never; body: { bookkeeperAffinityGroupPrimary?: string; bookkeeperAffinityGroupSecondary?: string } | null | undefined; answer: undefined };
    /** Sets a policy */
    "namespaces/{tenant}/{namespace}/{policy}": { query: "messageTTL"; body: unknown; answer: undefined };
    /** Sets a policy */
    "persistent/{tenant}/{namespace}/{topic}/{policy}": { query: "messageTTL" | "isGlobal" | "updateLocalTopicOnly"; body: unknown; answer: undefined };
    /** Clears a subscription's backlog */
    "persistent/{tenant}/{namespace}/{topic}/subscription/{subscription}/skip_all": { query: never; body: undefined; answer: undefined };
    /** Skips the message or entry with that id, or a number of entries; with exact=true a number of messages, also inside a batch */
    "persistent/{tenant}/{namespace}/{topic}/subscription/{subscription}/skip/{what}": { query: "exact"; body: undefined; answer: undefined };
    /** Resets a subscription to a publish time */
    "persistent/{tenant}/{namespace}/{topic}/subscription/{subscription}/resetcursor/{time}": { query: never; body: undefined; answer: undefined };
    /** Resets a subscription to a message, or to just after it */
    "persistent/{tenant}/{namespace}/{topic}/subscription/{subscription}/resetcursor": { query: never; body: string | null | { ledgerId?: unknown; entryId?: unknown; partitionIndex?: unknown; batchIndex?: unknown; excluded?: unknown; properties?: Record<string, string | number | boolean> | null } | undefined; answer: undefined };
    /** Expires a subscription's messages older than the given age */
    "persistent/{tenant}/{namespace}/{topic}/subscription/{subscription}/expireMessages/{seconds}": { query: never; body: undefined; answer: undefined };
    /** Expires a subscription's messages up to a message id */
    "persistent/{tenant}/{namespace}/{topic}/subscription/{subscription}/expireMessages": { query: never; body: string | null | { ledgerId?: unknown; entryId?: unknown; partitionIndex?: unknown; batchIndex?: unknown; excluded?: unknown; properties?: Record<string, string | number | boolean> | null } | undefined; answer: undefined };
    /** Expires messages older than the given age on all subscriptions */
    "persistent/{tenant}/{namespace}/{topic}/all_subscription/expireMessages/{seconds}": { query: never; body: undefined; answer: undefined };
    /** Delivers the messages from a publish time (ms since 1970) or from a message id on again, and skips none */
    "persistent/{tenant}/{namespace}/{topic}/subscription/{subscription}/replay": { query: "timestamp" | "messageId"; body: undefined; answer: Record<string, unknown> | undefined };
    /** Counts a subscription's backlog, optionally from a given message */
    "persistent/{tenant}/{namespace}/{topic}/subscription/{subscription}/analyzeBacklog": { query: never; body: string | null | { ledgerId?: unknown; entryId?: unknown; partitionIndex?: unknown; batchIndex?: unknown; excluded?: unknown; properties?: Record<string, string | number | boolean> | null } | undefined; answer: Record<string, unknown> };
    /** Starts or stops replicating a subscription to the other clusters */
    "persistent/{tenant}/{namespace}/{topic}/subscription/{subscription}/replicatedSubscriptionStatus": { query: never; body: boolean | null | undefined; answer: undefined };
    /** Cancels a job, and returns the state that it had */
    "persistent/{tenant}/{namespace}/{topic}/subscription/{subscription}/jobs/{id}/cancel": { query: never; body: undefined; answer: { state: "waiting" | "running" | "dead" | "cancelled" | "finished" } };
    /** Makes a delayed or retrying job due now, or redrives a dead one */
    "persistent/{tenant}/{namespace}/{topic}/subscription/{subscription}/jobs/{id}/run": { query: never; body: undefined; answer: { state: "running" | "retrying" | "waiting" | "delayed" | "dead" | "cancelled" | "finished" } };
    /** Returns the stored messages that match a filter, from a scan of about 20,000 at most; its cursor continues the scan */
    "persistent/{tenant}/{namespace}/{topic}/scan": { query: never; body: { direction?: "forward" | "backward"; count?: number; format?: "view" | "export"; filter?: { key?: string; properties?: Record<string, string | null>; sinceMs?: number; untilMs?: number; text?: string; field?: { path: string; value?: string } }; cursor?: string; from?: string }; answer: { messages?: (Record<string, unknown>)[]; stoppedBy?: "count" | "scan-limit" | "end"; cursor?: string; end?: string; scannedCount?: number; unreadableCount?: number; startsAfterDeleted?: boolean; heldBy?: (Record<string, unknown>)[] } };
    /** Starts moving dead letters back to their original topics */
    "persistent/{tenant}/{namespace}/{topic}/redrive": { query: never; body: { allowOtherTenants?: boolean; subscription?: string; messageIds?: string[] } | null | undefined; answer: { status: "RUNNING" | "CANCELLED" | "SUCCESS" | "NOT_RUN"; moved: number; skipped: number; pending: number; lastError: string } };
    /** Trims ledgers that are no longer needed, immediately */
    "persistent/{tenant}/{namespace}/{topic}/trim": { query: never; body: undefined; answer: unknown };
    /** Adds partitions; the body is the new total */
    "persistent/{tenant}/{namespace}/{topic}/partitions": { query: "updateLocalTopicOnly"; body: number | { partitions?: number; properties?: Record<string, string> | null }; answer: undefined };
    /** Has no effect: partitions are never missing */
    "persistent/{tenant}/{namespace}/{topic}/createMissedPartitions": { query: never; body: undefined; answer: undefined };
    /** Terminates all partitions of a topic */
    "persistent/{tenant}/{namespace}/{topic}/terminate/partitions": { query: never; body: undefined; answer: Record<string, unknown> };
    /** Splits a segment in two */
    "scalable/{tenant}/{namespace}/{topic}/split/{id}": { query: never; body: undefined; answer: undefined };
    /** Merges two adjacent segments */
    "scalable/{tenant}/{namespace}/{topic}/merge/{id}/{other}": { query: never; body: undefined; answer: undefined };
    /** Replaces a segment by one with another number of entry buckets */
    "scalable/{tenant}/{namespace}/{topic}/rebucket/{id}": { query: "bucketCount"; body: undefined; answer: undefined };
    /** Makes a partitioned topic scalable; requires force if classic clients are connected */
    "scalable/{tenant}/{namespace}/{topic}/migrate": { query: "force"; body: undefined; answer: undefined };
    /** Clears a subscription's backlog in all segments */
    "scalable/{tenant}/{namespace}/{topic}/subscriptions/{subscription}/skip-all": { query: never; body: undefined; answer: undefined };
    /** Moves a subscription to a time */
    "scalable/{tenant}/{namespace}/{topic}/subscriptions/{subscription}/seek": { query: "timestamp"; body: undefined; answer: undefined };
    /** Sets a namespace's scaling policy */
    "namespaces/{tenant}/{namespace}/scalableTopicAutoScalePolicy": { query: never; body: Record<string, unknown>; answer: undefined };
    /** Sets a topic's scaling policy */
    "scalable/{tenant}/{namespace}/{topic}/autoScalePolicy": { query: never; body: Record<string, unknown>; answer: undefined };
    /** Terminates a topic: it permanently stops accepting messages */
    "persistent/{tenant}/{namespace}/{topic}/terminate": { query: never; body: undefined; answer: { ledgerId: number; entryId: number; partitionIndex: number; batchSize?: number; batchIndex?: number } };
    /** Returns the version of a given schema, or -1 if it is not registered */
    "schemas/{tenant}/{namespace}/{topic}/version": { query: never; body: { type?: string; schema?: string | null; properties?: Record<string, string> | null }; answer: { version: number } };
    /** Decodes up to 1,000 payloads of one schema version to text */
    "schemas/{tenant}/{namespace}/{topic}/schema/{version}/decode": { query: never; body: string[]; answer: (Record<string, unknown>)[] };
    /** Registers a schema version, unless it already exists */
    "schemas/{tenant}/{namespace}/{topic}/schema": { query: never; body: { type?: string; schema?: string | null; properties?: Record<string, string> | null }; answer: { version: { version: number } } };
    /** Checks a schema's compatibility */
    "schemas/{tenant}/{namespace}/{topic}/compatibility": { query: never; body: { type?: string; schema?: string | null; properties?: Record<string, string> | null }; answer: { compatibility: boolean; schemaCompatibilityStrategy: string; reason?: string } };
    /** Overrides a dynamic setting on all brokers */
    "brokers/configuration/{setting}/{value}": { query: never; body: undefined; answer: undefined };
    /** Shuts down the broker that gets the request, as SIGTERM does */
    "brokers/shutdown": { query: never; body: undefined; answer: undefined };
    /** Starts erasing deleted, truncated and expired messages from all disks and the offload store */
    "bookies/erasure": { query: never; body: undefined; answer: Record<string, unknown> };
    /** Sets a bookie's rack placement */
    "bookies/racks-info/{bookie}": { query: "group"; body: { rack?: unknown; hostname?: unknown } | null | undefined; answer: undefined };
    /** Sets the resource quota for a bundle (stored only, no effect) */
    "resource-quotas": { query: never; body: { msgRateIn?: number; msgRateOut?: number; bandwidthIn?: number; bandwidthOut?: number; memory?: number; dynamic?: boolean }; answer: undefined };
    /** Sets the resource quota for a bundle (stored only, no effect) */
    "resource-quotas/{tenant}/{namespace}/{bundle}": { query: never; body: { msgRateIn?: number; msgRateOut?: number; bandwidthIn?: number; bandwidthOut?: number; memory?: number; dynamic?: boolean }; answer: undefined };
  };
  DELETE: {
    /** Deletes an unused cluster */
    "clusters/{cluster}": { query: never; body: undefined; answer: undefined };
    /** Failure domains: deletes one */
    "clusters/{cluster}/failureDomains/{name}": { query: never; body: undefined; answer: undefined };
    /** Namespace isolation policies: deletes one */
    "clusters/{cluster}/namespaceIsolationPolicies/{name}": { query: never; body: undefined; answer: undefined };
    /** Deletes an empty tenant; with force, also its namespaces and topics */
    "tenants/{tenant}": { query: "force" | "incarnation"; body: undefined; answer: undefined };
    /** Removes a tenant's quotas */
    "tenants/{tenant}/quotas": { query: never; body: undefined; answer: undefined };
    /** Deletes an empty namespace; with force, also its topics */
    "namespaces/{tenant}/{namespace}": { query: "force" | "incarnation"; body: undefined; answer: undefined };
    /** Deletes all namespace properties */
    "namespaces/{tenant}/{namespace}/properties": { query: never; body: undefined; answer: undefined };
    /** Deletes a namespace property and returns its value */
    "namespaces/{tenant}/{namespace}/property/{key}": { query: never; body: undefined; answer: string };
    /** Revokes the permissions of a role on a namespace */
    "namespaces/{tenant}/{namespace}/permissions/{role}": { query: never; body: undefined; answer: undefined };
    /** Revokes the namespace-level permissions of all roles */
    "namespaces/{tenant}/{namespace}/permissions": { query: never; body: undefined; answer: undefined };
    /** Revokes a role's access to a subscription */
    "namespaces/{tenant}/{namespace}/permissions/{subscription}/{role}": { query: never; body: undefined; answer: undefined };
    /** Revokes the topic-level permissions of all roles */
    "persistent/{tenant}/{namespace}/{topic}/permissions": { query: never; body: undefined; answer: undefined };
    /** Revokes the permissions of a role on a topic */
    "persistent/{tenant}/{namespace}/{topic}/permissions/{role}": { query: never; body: undefined; answer: undefined };
    /** Revokes the topic-level permissions of all roles */
    "scalable/{tenant}/{namespace}/{topic}/permissions": { query: never; body: undefined; answer: undefined };
    /** Revokes the permissions of a role on a topic */
    "scalable/{tenant}/{namespace}/{topic}/permissions/{role}": { query: never; body: undefined; answer: undefined };
    /** Removes a namespace from its resource group */
    "namespaces/{tenant}/{namespace}/resourcegroup": { query: never; body: undefined; answer: undefined };
    /** Removes a backlog quota */
    "namespaces/{tenant}/{namespace}/backlogQuota": { query: "backlogQuotaType"; body: undefined; answer: undefined };
    /** Removes a backlog quota */
    "persistent/{tenant}/{namespace}/{topic}/backlogQuota": { query: "backlogQuotaType" | "isGlobal" | "updateLocalTopicOnly"; body: undefined; answer: undefined };
    /** Removes a subscription's dispatch rate limit */
    "persistent/{tenant}/{namespace}/{topic}/{subscription}/dispatchRate": { query: "isGlobal" | "updateLocalTopicOnly"; body: undefined; answer: undefined };
    /** Removes a namespace's bookie affinity groups */
    "namespaces/{tenant}/{namespace}/persistence/bookieAffinity": { query: never; body: undefined; answer: undefined };
    /** Removes all policies of a topic */
    "persistent/{tenant}/{namespace}/{topic}/policies": { query: never; body: undefined; answer: undefined };
    /** Removes a policy */
    "namespaces/{tenant}/{namespace}/{policy}": { query: never; body: undefined; answer: undefined };
    /** Removes a policy */
    "persistent/{tenant}/{namespace}/{topic}/{policy}": { query: "isGlobal" | "updateLocalTopicOnly"; body: undefined; answer: undefined };
    /** Deletes a subscription; requires force if it has consumers */
    "persistent/{tenant}/{namespace}/{topic}/subscription/{subscription}": { query: "force" | "incarnation" | "ifConsumed"; body: undefined; answer: undefined };
    /** Cancels a running redrive */
    "persistent/{tenant}/{namespace}/{topic}/redrive": { query: never; body: undefined; answer: { status: "RUNNING" | "CANCELLED" | "SUCCESS" | "NOT_RUN"; moved: number; skipped: number; pending: number; lastError: string } };
    /** Truncates a topic: subscriptions continue with the next published message */
    "persistent/{tenant}/{namespace}/{topic}/truncate": { query: never; body: undefined; answer: undefined };
    /** Deletes a partitioned topic; requires force if it is in use or replicated */
    "persistent/{tenant}/{namespace}/{topic}/partitions": { query: "force" | "incarnation" | "ifConsumed"; body: undefined; answer: undefined };
    /** Deletes a scalable topic; requires force if it is in use */
    "scalable/{tenant}/{namespace}/{topic}": { query: "force" | "incarnation" | "ifConsumed"; body: undefined; answer: undefined };
    /** Deletes a subscription without consumers from all segments */
    "scalable/{tenant}/{namespace}/{topic}/subscriptions/{subscription}": { query: "incarnation" | "ifConsumed"; body: undefined; answer: undefined };
    /** Removes a namespace's scaling policy */
    "namespaces/{tenant}/{namespace}/scalableTopicAutoScalePolicy": { query: never; body: undefined; answer: undefined };
    /** Removes a topic's scaling policy */
    "scalable/{tenant}/{namespace}/{topic}/autoScalePolicy": { query: never; body: undefined; answer: undefined };
    /** Deletes a topic; requires force if it is in use or replicated */
    "persistent/{tenant}/{namespace}/{topic}": { query: "force" | "incarnation" | "ifConsumed"; body: undefined; answer: undefined };
    /** Deletes a topic property */
    "persistent/{tenant}/{namespace}/{topic}/properties": { query: "key"; body: undefined; answer: undefined };
    /** Deletes a topic's schema; with force, also its older versions */
    "schemas/{tenant}/{namespace}/{topic}/schema": { query: "force"; body: undefined; answer: { version: number } };
    /** Removes the override of a dynamic setting */
    "brokers/configuration/{setting}": { query: never; body: undefined; answer: undefined };
    /** Resumes expiry, eviction and trimming after a reconciliation */
    "brokers/deletionHold": { query: "final"; body: undefined; answer: Record<string, unknown> };
    /** Removes a stopped bookie that has left: deletes its cookie */
    "bookies/members/{bookie}": { query: never; body: undefined; answer: undefined };
    /** Cancels a bookie's decommission; replicas that have moved stay where they are */
    "bookies/decommission/{bookie}": { query: never; body: undefined; answer: undefined };
    /** Stops the bookie rebalance */
    "bookies/rebalance": { query: never; body: undefined; answer: undefined };
    /** Removes a bookie's rack placement */
    "bookies/racks-info/{bookie}": { query: never; body: undefined; answer: undefined };
    /** Removes the resource quota for a bundle */
    "resource-quotas/{tenant}/{namespace}/{bundle}": { query: never; body: undefined; answer: undefined };
    /** Deletes an unused resource group */
    "resourcegroups/{group}": { query: never; body: undefined; answer: undefined };
    /** Closes a client connection; the client may reconnect */
    "connections/{broker}/{id}": { query: never; body: undefined; answer: undefined };
    /** Closes the connections of a subscription's consumers, on all brokers; the clients may reconnect */
    "persistent/{tenant}/{namespace}/{topic}/subscription/{subscription}/connections": { query: never; body: undefined; answer: undefined };
    /** Removes an issuer, and disconnects the users of its tokens */
    "tenants/{tenant}/issuers/{issuer}": { query: never; body: undefined; answer: undefined };
    /** Lifts the revocation of a user */
    "tenants/{tenant}/revokedUsers/{user}": { query: never; body: undefined; answer: undefined };
    /** Lifts the revocation of a topic for a user */
    "tenants/{tenant}/revokedUsers/{user}/topics/{namespace}/{topic}": { query: never; body: undefined; answer: undefined };
  };
}
