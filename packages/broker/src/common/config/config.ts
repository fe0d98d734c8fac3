import { messagePayloadBytesMax } from '@daybook/proto';
import { z } from 'zod';
import { offloadSettings } from '../../storage/offload/offload-config.ts';
import { authSettings } from './auth-settings.ts';
import { scalingSettings } from './scaling-policy.ts';

const count = (max = Number.MAX_SAFE_INTEGER) => z.int().min(1).max(max);
/** 0: none. */
const limit = (max = 0x7fff_ffff) => z.int().min(0).max(max).default(0);
/** Release 0.1.0 accepted values above `max`. They stay valid and count as `max`. */
const cappedAt = (max: number, accepted: z.ZodInt) => accepted.overwrite((value) => Math.min(value, max));

/** What holds for topics where neither they nor their namespaces have a policy. */
const policySettings = {
  maxProducersPerTopic: limit().describe('Maximum number of producers per topic; 0: no limit.'),
  maxConsumersPerTopic: limit().describe('Maximum number of consumers and readers per topic; 0: no limit.'),
  maxConsumersPerSubscription: limit().describe('Maximum number of consumers per subscription; 0: no limit.'),
  maxSubscriptionsPerTopic: limit().describe('Maximum number of subscriptions per topic; 0: no limit.'),
  maxTopicsPerNamespace: limit().describe('Maximum number of topics per namespace; 0: no limit.'),
  maxUnackedMessagesPerConsumer: cappedAt(0x7fff_ffff, z.int().min(0))
    .default(50_000)
    .describe('Unacknowledged messages at which delivery to a Shared or Key_Shared consumer pauses; 0: no limit.'),
  maxUnackedMessagesPerSubscription: limit(1_000_000)
    .default(200_000)
    .describe('Delivered, unacknowledged messages at which a Shared or Key_Shared subscription stops delivering new ones; 0: 1,000,000.'),
  subscriptionTypesEnabled: z
    .array(z.enum(['Exclusive', 'Shared', 'Failover', 'Key_Shared']))
    .min(1)
    .default(['Exclusive', 'Shared', 'Failover', 'Key_Shared'])
    .describe('Allowed subscription types.'),
  maxPublishRatePerTopicInMessages: limit().describe(
    'Publish rate limit per topic, in messages per second. Producers are throttled, not refused; 0: no limit.',
  ),
  maxPublishRatePerTopicInBytes: limit(Number.MAX_SAFE_INTEGER).describe('Publish rate limit per topic, in bytes per second; 0: no limit.'),
  dispatchThrottlingRatePerTopicInMsg: limit().describe(
    'Dispatch rate limit per topic, across its subscriptions, in messages per second; 0: no limit.',
  ),
  dispatchThrottlingRatePerTopicInByte: limit(Number.MAX_SAFE_INTEGER).describe('Dispatch rate limit per topic, in bytes per second; 0: no limit.'),
  dispatchThrottlingRatePerSubscriptionInMsg: limit().describe('Dispatch rate limit per subscription, in messages per second; 0: no limit.'),
  dispatchThrottlingRatePerSubscriptionInByte: limit(Number.MAX_SAFE_INTEGER).describe(
    'Dispatch rate limit per subscription, in bytes per second; 0: no limit.',
  ),
  dispatchThrottlingRatePerReplicatorInMsg: limit().describe('Rate limit per replicator, in entries per second; 0: no limit.'),
  dispatchThrottlingRatePerReplicatorInByte: limit(Number.MAX_SAFE_INTEGER).describe('Rate limit per replicator, in bytes per second; 0: no limit.'),
  subscribeThrottlingRatePerConsumer: limit().describe(
    'Maximum connections to a topic per consumer (identified by address and `consumerName`) in each `subscribeRatePeriodPerConsumerInSecond`; 0: no limit.',
  ),
  subscribeRatePeriodPerConsumerInSecond: count(86_400).default(30).describe('The period for `subscribeThrottlingRatePerConsumer`.'),
  subscriptionExpirationTimeMinutes: limit().describe(
    'A subscription that had no consumers for this long, since its topic was loaded, is deleted with its backlog; 0: never.',
  ),
  delayedDeliveryEnabled: z.boolean().default(true).describe('Enable delayed delivery: hold messages until the time set by their producer.'),
  delayedDeliveryMaxDelayInMillis: limit(Number.MAX_SAFE_INTEGER).describe(
    'Maximum delivery delay. Messages with a longer delay are refused; 0: no limit.',
  ),
  backlogQuotaDefaultLimitBytes: z
    .int()
    .min(-1)
    .default(-1)
    .describe(
      "Backlog quota in bytes, measured on a topic's slowest subscription. Above it, `backlogQuotaDefaultRetentionPolicy` applies; -1: no limit.",
    ),
  backlogQuotaDefaultLimitSecond: z
    .int()
    .min(-1)
    .default(-1)
    .describe("Backlog quota as the age of a topic's oldest unacknowledged message; -1: no limit."),
  backlogQuotaDefaultRetentionPolicy: z
    .enum(['producer_request_hold', 'producer_exception', 'consumer_backlog_eviction'])
    .default('producer_request_hold')
    .describe('Action when a backlog quota is exceeded: block producers, return errors to them, or evict the oldest messages.'),
  brokerServiceCompactionThresholdInBytes: limit(Number.MAX_SAFE_INTEGER).describe(
    'Bytes published after which a topic is compacted again; 0: on request only.',
  ),
  brokerDeduplicationEnabled: z.boolean().default(false).describe('Enable deduplication: a message resent with the same sequence id is stored once.'),
  ttlDurationDefaultInSeconds: limit().describe('Message TTL: unacknowledged messages older than this expire; 0: never.'),
  defaultRetentionTimeInMinutes: z
    .int()
    .min(-1)
    .optional()
    .describe('Retention time for acknowledged messages; -1: no limit. Either retention setting replaces the [default retention](retention.md).'),
  defaultRetentionSizeInMB: z.int().min(-1).optional().describe('Retention size for acknowledged messages, in MiB per partition; -1: no limit.'),
  forceDeleteNamespaceAllowed: z
    .boolean()
    .default(false)
    .describe('Allow deleting a namespace together with its topics by name alone (`?force=true` without `incarnation`).'),
  forceDeleteTenantAllowed: z
    .boolean()
    .default(false)
    .describe(
      'Allow deleting a tenant together with its namespaces by name alone (`?force=true` without `incarnation`). Also needs `forceDeleteNamespaceAllowed`.',
    ),
  createTopicToRemoteClusterForReplication: z
    .boolean()
    .default(true)
    .describe('Create the partitions of a replicated topic in its remote clusters, through their REST API.'),
  allowAutoTopicCreation: z.boolean().default(true).describe('Create a topic automatically when a client connects to it.'),
  allowAutoTopicCreationType: z
    .enum(['non-partitioned', 'partitioned'])
    .default('non-partitioned')
    .describe('Type of automatically created topics; `partitioned` uses `defaultNumPartitions`.'),
  defaultNumPartitions: count(10_000).default(1).describe('Number of partitions of an automatically created topic.'),
  allowAutoSubscriptionCreation: z.boolean().default(true).describe('Create a subscription automatically when a consumer connects to it.'),
  brokerDeleteInactiveTopicsEnabled: z.boolean().default(true).describe('Delete inactive topics.'),
  brokerDeleteInactiveTopicsMode: z
    .enum(['delete_when_no_subscriptions', 'delete_when_subscriptions_caught_up'])
    .default('delete_when_no_subscriptions')
    .describe('When a topic is inactive: with no producers and no subscriptions, or with no clients and no backlog.'),
  brokerDeleteInactiveTopicsMaxInactiveDurationSeconds: count()
    .default(60)
    .describe('Inactive time before a topic is deleted. A topic is kept while it retains messages.'),
};

/** The settings of a broker. Names and meaning are Pulsar's; the command line adds where to listen and where the metadata is. */
export const brokerConfigSchema = z.strictObject({
  loadBalancerEnabled: z
    .boolean()
    .default(true)
    .describe('Enable load balancing: split large bundles, and move bundles from a broker with much more load than another.'),
  clusterName: z
    .string()
    .regex(/^[-=:.\w]+$/)
    .default('standalone')
    .describe('Name of this cluster, which is created at the first start.'),
  defaultNumberOfNamespaceBundles: count(1024)
    .default(4)
    .describe('Number of bundles in a new namespace. A bundle is a group of topics that moves between brokers as a unit.'),
  managedLedgerDefaultEnsembleSize: count(64).default(2).describe('Ensemble size: the number of bookies over which a ledger is striped.'),
  managedLedgerDefaultWriteQuorum: count(64).default(2).describe('Write quorum: the number of replicas of each entry.'),
  managedLedgerDefaultAckQuorum: count(64)
    .default(2)
    .describe('Ack quorum: the number of bookies that must store an entry before it is acknowledged.'),
  networkLocation: z
    .string()
    .regex(/^(\/[^/\s]+){1,2}$/)
    .default('/default-region/default-rack')
    .describe(
      'Location of this broker, `/region/rack` or `/rack`. Ensembles start there, and reads prefer bookies there. In Kubernetes, the default is the zone of its node.',
    ),
  bookkeeperClientMinNumRacksPerWriteQuorum: z
    .int()
    .min(0)
    .max(64)
    .default(2)
    .describe('Minimum number of racks per write quorum, if that many are available.'),
  bookkeeperClientEnforceMinNumRacksPerWriteQuorum: z
    .boolean()
    .default(false)
    .describe('Refuse to create a ledger that would span fewer than the minimum number of racks.'),
  journalAdaptiveGroupWrites: z
    .boolean()
    .default(true)
    .describe(
      'Send a steady stream of small entries to the bookies every 2 ms, unless that slows the producers. Saves syncs and CPU, and raises the median latency.',
    ),
  managedLedgerMaxEntriesPerLedger: count().default(50_000).describe('Entries after which a topic rolls over to a new ledger.'),
  managedLedgerMaxSizePerLedgerMbytes: count(1_000_000).default(2048).describe('MiB after which a topic rolls over to a new ledger.'),
  managedLedgerMinLedgerRolloverTimeMinutes: z.int().min(0).default(10).describe('Minimum age of a ledger before rollover, unless a bookie fails.'),
  managedLedgerMaxLedgerRolloverTimeMinutes: count().default(240).describe('Age at which a ledger rolls over, regardless of its size.'),
  managedLedgerCacheSizeMB: count(1_000_000).default(64).describe('Size of the cache for recently written entries, shared by all topics.'),
  maxMessageSize: cappedAt(messagePayloadBytesMax, count(64 * 1024 * 1024))
    .default(messagePayloadBytesMax)
    .describe(
      'Largest payload of a message in bytes; key and properties may add 64 KiB, and larger ones share this limit with the payload. Values above 5 MiB count as 5 MiB.',
    ),
  inFlightMaxSizeMB: count(1_000_000)
    .default(256)
    .describe(
      "Memory for in-flight messages (being received, stored or delivered), capped at a quarter of the process's limit. " +
        'Tenants share it fairly. When it is full, the broker pauses reading and disconnects stalled clients. Pending writes to bookies use at most 64 MiB of it.',
    ),
  maxTenants: limit().describe('Maximum number of tenants, including `public` and `pulsar`; 0: no limit.'),
  maxNamespacesPerTenant: limit().describe('Maximum number of namespaces per tenant, unless the tenant has the quota `maxNamespaces`; 0: no limit.'),
  brokerMaxConnections: limit().describe('Maximum number of concurrent connections to this broker; 0: no limit.'),
  brokerMaxConnectionsPerIp: limit().describe(
    'Maximum number of connections per address; 0: no limit. Do not use behind a proxy, where all clients share one address.',
  ),
  allowedOrigins: z
    .array(z.string().regex(/^(?:null|[a-z][a-z0-9+.-]*:\/\/[^/\s]+)$/i, 'expected scheme://host[:port], without a path'))
    .default([])
    .describe("Web origins allowed in addition to the broker's own (CORS), as in the `Origin` header: `https://console.example`."),
  allowedHosts: z
    .array(z.string().regex(/^[^\s:/]+$/, 'expected a host name without a port'))
    .default([])
    .describe(
      'Host names accepted besides `localhost` when the broker listens on loopback, as behind a local proxy. On other addresses, any name is accepted.',
    ),
  consoleReadOnly: z.boolean().default(false).describe('Hide the controls in `/console` that make changes. REST permissions are unaffected.'),
  ...authSettings,
  ...policySettings,
  ...offloadSettings,
  ...scalingSettings,
  replicationStartAt: z
    .enum(['latest', 'earliest'])
    .default('latest')
    .describe('Where a new replicator starts: at the end of its topic, or at the oldest retained message.'),
  replicatedSubscriptionsSnapshotFrequencyMillis: count(60_000)
    .min(20)
    .default(500)
    .describe('Interval between the snapshots of replicated subscriptions. A failover repeats about twice this much.'),
  clusterMigrationAutoResourceCreation: z
    .boolean()
    .default(true)
    .describe("Create a migrated topic's subscriptions in the new cluster before its producers move there."),
  replicationProducerQueueSize: count(10_000).default(1000).describe('Entries that one replicator may send ahead of their receipts.'),
  transactionCoordinatorEnabled: z.boolean().default(true).describe('Allow clients to begin transactions. They cost nothing until the first one.'),
  maxActiveTransactionsPerCoordinator: z
    .int()
    .min(0)
    .default(10_000)
    .describe('Maximum number of unfinished transactions per coordinator, of which one role can take about 90 %; 0: no limit.'),
  transactionMaxTimeoutMs: count(2_000_000_000).default(86_400_000).describe('The longest timeout that a transaction may ask for.'),
  scalableTopicConsumerSessionGracePeriodSeconds: limit()
    .default(60)
    .describe('For how long a disconnected stream or checkpoint consumer keeps its segments.'),
  topicMetricsMax: limit()
    .default(1000)
    .describe(
      'Maximum number of topics with their own series in `/metrics`. Above it, those with the largest backlogs are kept; 0 disables these series.',
    ),
  brokerPublisherThrottlingMaxMessageRate: limit().describe(
    'Publish rate limit of this broker, across all topics, in messages per second; 0: no limit.',
  ),
  brokerPublisherThrottlingMaxByteRate: limit(Number.MAX_SAFE_INTEGER).describe(
    'Publish rate limit of this broker, in bytes per second; 0: no limit.',
  ),
  dispatchThrottlingRateInMsg: limit().describe('Dispatch rate limit of this broker, across all topics, in messages per second; 0: no limit.'),
  dispatchThrottlingRateInByte: limit(Number.MAX_SAFE_INTEGER).describe('Dispatch rate limit of this broker, in bytes per second; 0: no limit.'),
  backlogQuotaCheckIntervalInSeconds: z
    .int()
    .min(1)
    .default(1)
    .describe('How often age-based backlog quotas that stop producers read the oldest message. Size quotas are checked on every publish.'),
  brokerDeleteInactiveTopicsFrequencySeconds: count(86_400).default(60).describe('Interval between checks for inactive topics.'),
  brokerDeduplicationProducerInactivityTimeoutMinutes: count()
    .default(360)
    .describe('Time after which the deduplication state of a disconnected producer is dropped. Messages resent later are stored again.'),
  idempotencyWindowMinutes: count().default(60).describe('How long a topic remembers an `idempotencyKey`.'),
  dispatcherMaxReadBatchSize: count(10_000).default(100).describe('Entries in a first read for a subscription; a backlog raises it tenfold.'),
  dispatcherMaxReadSizeBytes: count(64 * 1024 * 1024)
    .default(1024 * 1024)
    .describe('Bytes in one read for a subscription. Larger reads delay the clients of other topics.'),
  backlogReadYieldMs: z
    .int()
    .min(0)
    .max(100)
    .default(4)
    .describe('Under a light publish load, how long each 256 KiB of a backlog may wait for publishes in flight; 0: backlogs drain at full speed.'),
});

export type BrokerConfig = z.output<typeof brokerConfigSchema>;
