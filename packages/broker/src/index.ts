export type { Features } from '@daybook/metadata/internal';
export { type Broker, type BrokerParts, openBroker } from './broker.js';
export { checkBrokerConfig } from './check-config.js';
export { directoryErrors } from './cluster/policies/errors.js';
export { policyRows } from './cluster/policies/policy-table.js';
export { type BrokerConfig, brokerConfigSchema } from './common/config/config.js';
export type { BrokerApi, Directory, Owner, TenantInfo, Topics } from './common/contract/broker.js';
export type { RedriveStatus } from './common/contract/dead-letters.js';
export { topicErrors } from './common/contract/errors.js';
export type {
  AccessMode,
  BacklogAnalysis,
  Caller,
  CompactionStatus,
  ConsumerSession,
  CreditPool,
  Delivery,
  EndReason,
  Flow,
  InitialPosition,
  KeyRange,
  MessageFacts,
  MessageIds,
  ProducerOptions,
  ProducerSession,
  ReadEntry,
  SeekTarget,
  SessionOrigin,
  SkipTarget,
  SubscribeOptions,
  SubscriptionNotes,
  SubscriptionReading,
  SubscriptionType,
  Topic,
  TopicAdministration,
  TopicConsumer,
  TopicInternalStats,
  TopicProducer,
  TopicStorage,
} from './common/contract/topic.js';
export type { ConsumerStats, PublisherStats, SubscriptionStats, TopicStats } from './common/contract/topic-stats.js';
export type { Obstacle } from './features/subscriptions/explain.js';
export { isLoopback } from './front-ends/shared/access.js';
export { brokerConfigErrors } from './limits.js';
export { type FrontEnd, type FrontEndLimits, type FrontEndOptions, frontEndLimitsDefault, startFrontEnd } from './start-front-end.js';
export { managedLedgerErrors } from './storage/errors.js';
export type {
  Cursor,
  CursorBacklog,
  CursorStats,
  compactedLogNames,
  compactionCursor,
  deadLetterCursor,
  deduplicationCursor,
  isBrokersCursor,
  LedgerPlace,
  LogDescription,
  logOfCompacted,
  ManagedAppendListener,
  ManagedLedger,
  ManagedLedgerOptions,
  ManagedLedgerStats,
  ManagedLedgers,
  positionText,
  StoredEntry,
  storesAllBatchesKey,
  transactionLogName,
  Visibility,
} from './storage/managed-ledger-api.js';
export { createManagedLedgers, type ManagedLedgersMetrics, type ManagedLedgersParts } from './storage/managed-ledgers.js';
export { defaultSettings as managedLedgersSettingsDefault, type ManagedLedgersSettings } from './storage/settings.js';
