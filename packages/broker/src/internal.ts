// Shared with Daybook's other packages. Not public API: any release may change it.

export { encodePage } from './admin/backup/page-format.js';
export { loadable } from './admin/backup/topic-load.js';
export { waitingReport } from './admin/diagnosis/cluster-findings.js';
export { reconcile } from './admin/reconcile/reconcile.js';
export { describeReconciliation, type Reconciliation } from './admin/reconcile/reconciliation.js';
export { isIssuerName, issuerPem, issuersMax } from './cluster/auth/tenant-issuers.js';
export { type UserClaim, userOf } from './cluster/auth/user-claim.js';
export { checkQuotaBelowRetention, quotaTypes } from './cluster/policies/backlog-quota.js';
export { deletionRules } from './cluster/policies/deletion-rules.js';
export { actions } from './cluster/policies/grants.js';
export { checkEntityName, checkNewEntityName, checkNewSubscriptionName, checkSubscriptionName, isSystemTopic } from './cluster/policies/names.js';
export { checkAllowedClusters, checkReplicationClusters } from './cluster/policies/namespace-policies.js';
export { schemaStrategy } from './cluster/policies/schema-strategy.js';
export { globalKey, resolvedPolicies } from './cluster/policies/topic-policies.js';
export { plainBytesMax } from './common/codecs/decompress.js';
export { parseOffsetTime } from './common/codecs/iso-time.js';
export type { CompletedBackup, RestorePlan, RestoreRequest } from './common/contract/backups.js';
export type { Problem, ProblemReport } from './common/contract/diagnosis.js';
export { topicErrors } from './common/contract/errors.js';
export { quotaNames } from './common/contract/quotas.js';
export type { Schema, SchemaStrategy, StoredSchema } from './common/contract/schemas.js';
export { partitionsMax } from './common/contract/topic-groups.js';
export { filterProperty } from './common/filters/message-filter.js';
export { parseFilter, storedFilterLimits } from './common/filters/parse-filter.js';
export { qualifiedUuid } from './common/payloads/chunks.js';
export {
  batchedMetadata,
  decodeMessageLine,
  encodeMessageLine,
  isObject,
  type Json,
  LineFault,
  type LineMessage,
  messagesCountOf,
  plainMetadata,
  versionBytes,
  versionNumber,
} from './common/payloads/message-line-format.js';
export { activeSegmentsMax } from './common/rules/segment-layout.js';
export { checkSchema, identityDigest, objectionTo } from './common/schemas/compatibility.js';
export { isInline } from './common/schemas/inline-pair.js';
export { type PayloadCodec, payloadCodecOf } from './common/schemas/payload-codec.js';
export { compactionWantedKey } from './features/compaction/compaction.js';
export type { ClusterAccess } from './features/replication/remote/cluster-access.js';
export { remoteErrors } from './features/replication/remote/errors.js';
export { PulsarClient } from './features/replication/remote/pulsar-client.js';
export type { ConnectionListener, PulsarConnection } from './features/replication/remote/pulsar-connection.js';
export { encodeCompactedEntry } from './features/subscriptions/reading/compacted-entry.js';
export { replicatedMark } from './features/subscriptions/replication-role.js';
export { statusOf } from './front-ends/shared/error-mapping.js';
export { stampOfTime } from './storage/entry-stamp.js';
export { compactionCursor, deduplicationCursor, isBrokersCursor } from './storage/managed-ledger-api.js';
