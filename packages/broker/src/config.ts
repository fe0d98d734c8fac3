import { messagePayloadBytesMax } from '@daybook/proto';
import { z } from 'zod';
import { authSettings } from './auth/settings.js';

const count = (max = Number.MAX_SAFE_INTEGER) => z.int().min(1).max(max);
/** 0: none. */
const limit = (max = 0x7fff_ffff) => z.int().min(0).max(max).default(0);
/** Release c878d18 accepted values above `max`. They stay valid and count as `max`. */
const cappedAt = (max: number, accepted: z.ZodInt) => accepted.overwrite((value) => Math.min(value, max));

/** What holds for topics where neither they nor their namespaces have a policy. */
const policySettings = {
  maxProducersPerTopic: limit().describe('Most producers that a topic has at a time; 0: any number.'),
  maxConsumersPerTopic: limit().describe('Most consumers and readers that a topic has at a time; 0: any number.'),
  maxConsumersPerSubscription: limit().describe('Most consumers that a subscription has at a time; 0: any number.'),
  maxSubscriptionsPerTopic: limit().describe('Most subscriptions of a topic; 0: any number.'),
  maxTopicsPerNamespace: limit().describe('Most topics of a namespace; 0: any number.'),
  maxUnackedMessagesPerConsumer: cappedAt(0x7fff_ffff, z.int().min(0))
    .default(50_000)
    .describe('A consumer of a Shared or Key_Shared subscription that holds this many unacknowledged messages gets no more; 0: any number.'),
  maxUnackedMessagesPerSubscription: limit(1_000_000)
    .default(200_000)
    .describe('A subscription with this many delivered and unacknowledged messages delivers no new ones; 0: 1,000,000.'),
  subscriptionTypesEnabled: z
    .array(z.enum(['Exclusive', 'Shared', 'Failover', 'Key_Shared']))
    .min(1)
    .default(['Exclusive', 'Shared', 'Failover', 'Key_Shared'])
    .describe('Types of subscriptions that consumers may have.'),
  maxPublishRatePerTopicInMessages: limit().describe(
    'Messages a second that a topic takes; producers wait then, and nothing is refused; 0: any number.',
  ),
  maxPublishRatePerTopicInBytes: limit(Number.MAX_SAFE_INTEGER).describe('The same in bytes.'),
  dispatchThrottlingRatePerTopicInMsg: limit().describe('Messages a second that all subscriptions of a topic together deliver; 0: any number.'),
  dispatchThrottlingRatePerTopicInByte: limit(Number.MAX_SAFE_INTEGER).describe('The same in bytes.'),
  dispatchThrottlingRatePerSubscriptionInMsg: limit().describe('Messages a second that a subscription delivers; 0: any number.'),
  dispatchThrottlingRatePerSubscriptionInByte: limit(Number.MAX_SAFE_INTEGER).describe('The same in bytes.'),
  subscribeThrottlingRatePerConsumer: limit().describe(
    'How often a consumer, told by its address and `consumerName`, may connect to a topic in `subscribeRatePeriodPerConsumerInSecond`; 0: any number.',
  ),
  subscribeRatePeriodPerConsumerInSecond: count(86_400).default(30).describe('The period for `subscribeThrottlingRatePerConsumer`.'),
  subscriptionExpirationTimeMinutes: limit().describe(
    'A subscription that had no consumers for this long, since its topic was loaded, is deleted with its backlog; 0: never.',
  ),
  delayedDeliveryEnabled: z.boolean().default(true).describe('Messages are held back until the time that their producer gave them.'),
  delayedDeliveryMaxDelayInMillis: limit(Number.MAX_SAFE_INTEGER).describe('A message that is to be delayed for longer is refused; 0: any delay.'),
  backlogQuotaDefaultLimitBytes: z
    .int()
    .min(-1)
    .default(-1)
    .describe('How many bytes a topic may keep for its slowest subscription before `backlogQuotaDefaultRetentionPolicy` applies; -1: any number.'),
  backlogQuotaDefaultLimitSecond: z.int().min(-1).default(-1).describe('How old its oldest unacknowledged message may be; -1: any age.'),
  backlogQuotaDefaultRetentionPolicy: z
    .enum(['producer_request_hold', 'producer_exception', 'consumer_backlog_eviction'])
    .default('producer_request_hold')
    .describe('What happens beyond these: producers wait, producers get errors, or the oldest messages are passed.'),
  brokerServiceCompactionThresholdInBytes: limit(Number.MAX_SAFE_INTEGER).describe(
    'After how many bytes a topic is compacted again; 0: only when somebody asks for it.',
  ),
  brokerDeduplicationEnabled: z.boolean().default(false).describe('Messages that a producer sends again under the same sequence id are stored once.'),
  ttlDurationDefaultInSeconds: limit().describe('Unacknowledged messages older than this are passed; 0: never.'),
  defaultRetentionTimeInMinutes: z.int().min(-1).default(0).describe('How long acknowledged messages are kept; -1: for ever.'),
  allowAutoTopicCreation: z.boolean().default(true).describe('A topic is made when a client connects to it.'),
  allowAutoTopicCreationType: z
    .enum(['non-partitioned', 'partitioned'])
    .default('non-partitioned')
    .describe('What is made then; `partitioned` with `defaultNumPartitions`.'),
  defaultNumPartitions: count(10_000).default(1).describe('Partitions of a topic that is made as clients connect to it.'),
  allowAutoSubscriptionCreation: z.boolean().default(true).describe('A subscription is made when a consumer asks for it.'),
  brokerDeleteInactiveTopicsEnabled: z.boolean().default(true).describe('Topics that nobody uses are deleted.'),
  brokerDeleteInactiveTopicsMode: z
    .enum(['delete_when_no_subscriptions', 'delete_when_subscriptions_caught_up'])
    .default('delete_when_no_subscriptions')
    .describe('Which ones: without a producer and a subscription, or without clients and with nothing left to consume.'),
  brokerDeleteInactiveTopicsMaxInactiveDurationSeconds: count()
    .default(60)
    .describe('For how long nobody has used them then. Where messages are retained, they stay for that time as well.'),
  defaultRetentionSizeInMB: z.int().min(-1).default(0).describe('How many MiB of acknowledged messages a topic keeps; -1: all.'),
};

/** The settings of a broker. Names and meaning are Pulsar's; the command line adds where to listen and where the metadata is. */
export const brokerConfigSchema = z.strictObject({
  loadBalancerEnabled: z.boolean().default(true).describe('Bundles move from a broker that has much more to do than another one.'),
  clusterName: z
    .string()
    .regex(/^[-=:.\w]+$/)
    .default('standalone')
    .describe('Name of this cluster; made at the first start.'),
  defaultNumberOfNamespaceBundles: count(1024)
    .default(4)
    .describe('Into how many bundles (the unit that moves between brokers) the topics of a new namespace are divided.'),
  managedLedgerDefaultEnsembleSize: count(64).default(2).describe('On how many bookies the entries of one ledger are spread.'),
  managedLedgerDefaultWriteQuorum: count(64).default(2).describe('On how many bookies each entry is stored.'),
  managedLedgerDefaultAckQuorum: count(64).default(2).describe('How many bookies must have stored an entry before it is acknowledged.'),
  networkLocation: z
    .string()
    .regex(/^(\/[^/\s]+){1,2}$/)
    .default('/default-region/default-rack')
    .describe('Where this broker stands, `/region/rack` or `/rack`: its ledgers begin there, and it reads there first.'),
  bookkeeperClientMinNumRacksPerWriteQuorum: z
    .int()
    .min(0)
    .max(64)
    .default(2)
    .describe('Each write quorum spans as many racks, where there are so many.'),
  bookkeeperClientEnforceMinNumRacksPerWriteQuorum: z.boolean().default(false).describe('Rather no ledger than one in fewer racks.'),
  managedLedgerMaxEntriesPerLedger: count().default(50_000).describe('After how many entries a topic goes on in a new ledger.'),
  managedLedgerMaxSizePerLedgerMbytes: count(1_000_000).default(2048).describe('After how many MiB a topic goes on in a new ledger.'),
  managedLedgerMinLedgerRolloverTimeMinutes: z.int().min(0).default(10).describe('A ledger is not left before this age, unless a bookie failed.'),
  managedLedgerMaxLedgerRolloverTimeMinutes: count().default(240).describe('At this age a ledger is left, however little is in it.'),
  managedLedgerCacheSizeMB: count(1_000_000).default(64).describe('Memory for entries just written, shared by all topics.'),
  maxMessageSize: cappedAt(messagePayloadBytesMax, count(64 * 1024 * 1024))
    .default(messagePayloadBytesMax)
    .describe('Largest payload of a message in bytes; key, properties and the like may add 64 KiB. Values above 5 MiB count as 5 MiB.'),
  inFlightMaxSizeMB: count(1_000_000)
    .default(256)
    .describe(
      'Memory for messages on their way: being received, stored or delivered. Never more than a quarter of what the process may use; when it is used up, clients are read later.',
    ),
  brokerMaxConnections: limit().describe('Most connections that this broker has at a time, of WebSockets and HTTP; 0: any number.'),
  brokerMaxConnectionsPerIp: limit().describe(
    'Most connections from one address; 0: any number. Not for brokers behind a proxy, where all clients have its address.',
  ),
  allowedOrigins: z
    .array(z.string().regex(/^(?:null|[a-z][a-z0-9+.-]*:\/\/[^/\s]+)$/i, 'write scheme://host[:port], without a path'))
    .default([])
    .describe('Web pages that may use this broker, besides those it knows as its own: `https://console.example`, as browsers say it in `Origin`.'),
  allowedHosts: z
    .array(z.string().regex(/^[^\s:/]+$/, 'write a name without a port'))
    .default([])
    .describe(
      'Names by which clients reach a broker that listens on a loopback address, besides `localhost`: for a proxy on the same machine. Elsewhere any name does.',
    ),
  consoleReadOnly: z
    .boolean()
    .default(false)
    .describe('The page at `/console` shows everything and has no buttons that change something. What its reader may do over REST stays as it is.'),
  ...authSettings,
  ...policySettings,
  topicMetricsMax: limit()
    .default(1000)
    .describe(
      'Maximum number of topics with their own series in `/metrics`. Above it, those with the largest backlogs are kept; 0 disables these series.',
    ),
  brokerPublisherThrottlingMaxMessageRate: limit().describe('Messages a second that this broker takes, over all topics; 0: any number.'),
  brokerPublisherThrottlingMaxByteRate: limit(Number.MAX_SAFE_INTEGER).describe('The same in bytes.'),
  dispatchThrottlingRateInMsg: limit().describe('Messages a second that this broker delivers, over all topics; 0: any number.'),
  dispatchThrottlingRateInByte: limit(Number.MAX_SAFE_INTEGER).describe('The same in bytes.'),
  backlogQuotaCheckIntervalInSeconds: z
    .int()
    .min(1)
    .default(1)
    .describe('How often age-based backlog quotas that stop producers read the oldest message. Size quotas are checked on every publish.'),
  brokerDeleteInactiveTopicsFrequencySeconds: count(86_400).default(60).describe('How often is looked for topics that nobody uses.'),
  brokerDeduplicationProducerInactivityTimeoutMinutes: count()
    .default(360)
    .describe('A producer that was away for so long is forgotten: what it sends again then is stored again.'),
  dispatcherMaxReadBatchSize: count(10_000).default(100).describe('Entries in a first read for a subscription; a backlog raises it tenfold.'),
  dispatcherMaxReadSizeBytes: count(64 * 1024 * 1024)
    .default(5 * 1024 * 1024)
    .describe('Bytes in one read for a subscription.'),
});

export type BrokerConfig = z.output<typeof brokerConfigSchema>;
