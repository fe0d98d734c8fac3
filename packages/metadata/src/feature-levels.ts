/**
 * The feature level that each stored format needs on every member of a cluster. Persisted: never change a number. Give
 * a new format a level above that of the last release, and add it to docs/internals/stored-formats.md.
 */
export const featureLevels = {
  // Release 0.1.0.
  messages: 1,
  // Release 0.2.0.
  batches: 2,
  delayedDelivery: 2,
  encryption: 2,
  splitLedgerLists: 2,
  partitions: 2,
  compaction: 2,
  deduplication: 2,
  retention: 2,
  schemas: 2,
  termination: 2,
  // Release 0.3.0, the first that advertises its level.
  redrive: 3,
  backups: 3,
  binaryProtocol: 3,
  transactions: 3,
  offload: 3,
  // Release 0.4.0.
  brokerEntryMetadata: 4,
  compactedTombstones: 4,
  exclusiveKeyRanges: 4,
  geoReplication: 4,
  restoredIds: 4,
  webSocketNotices: 4,
  scalableTopics: 4,
  sharedTopicPolicies: 4,
  tenantQuotas: 4,
  // Release 0.5.0.
  adminCalls: 5,
  incarnations: 5,
  topicWideDecisions: 5,
  userTokens: 5,
  grantShards: 5,
  senderStamps: 5,
  filters: 5,
  multiplexing: 5,
  // Release 0.6.0.
  lossChecks: 6,
  idempotencyKeys: 6,
  resendSearch: 6,
  unusedTimes: 6,
  orderedRetries: 6,
} as const;

export type Feature = keyof typeof featureLevels;

/** The level that brokers and bookies of this build advertise in their registrations. */
export const ownFeatureLevel: number = Math.max(...Object.values(featureLevels));

/** The highest level that a member can have without advertising it. */
export const unadvertisedLevelMax: number = 2;

/** The stored formats that every live member of the cluster understands. Cheap enough to ask for each message. */
export interface Features {
  /** The lowest feature level among the registered brokers and bookies. */
  readonly level: number;
  supports(feature: Feature): boolean;
  /** `TOPIC_UPGRADE_PENDING`, naming a member to upgrade; undefined if the feature is supported. */
  refusal(feature: Feature): Error | undefined;
}
