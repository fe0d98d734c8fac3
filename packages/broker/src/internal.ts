// Shared with Daybook's other packages. Not public API: any release may change it.

export { encodePage } from './admin/backup/page-format.ts';
export { loadable } from './admin/backup/topic-load.ts';
export { waitingReport } from './admin/diagnosis/cluster-findings.ts';
export { reconcile } from './admin/reconcile/reconcile.ts';
export { describeReconciliation, type Reconciliation } from './admin/reconcile/reconciliation.ts';
export { isIssuerName, issuerPem, issuersMax } from './cluster/auth/tenant-issuers.ts';
export { type UserClaim, userOf } from './cluster/auth/user-claim.ts';
export { checkQuotaBelowRetention, quotaTypes } from './cluster/policies/backlog-quota.ts';
export { deletionRules } from './cluster/policies/deletion-rules.ts';
export { actions } from './cluster/policies/grants.ts';
export { checkEntityName, checkNewEntityName, checkNewSubscriptionName, checkSubscriptionName, isSystemTopic } from './cluster/policies/names.ts';
export { checkAllowedClusters, checkReplicationClusters } from './cluster/policies/namespace-policies.ts';
export { schemaStrategy } from './cluster/policies/schema-strategy.ts';
export { globalKey, resolvedPolicies } from './cluster/policies/topic-policies.ts';
export { plainBytesMax } from './common/codecs/decompress.ts';
export { parseOffsetTime } from './common/codecs/iso-time.ts';
export type { CompletedBackup, RestorePlan, RestoreRequest } from './common/contract/backups.ts';
export type { Problem, ProblemReport } from './common/contract/diagnosis.ts';
export { topicErrors } from './common/contract/errors.ts';
export { quotaNames } from './common/contract/quotas.ts';
export type { Schema, SchemaStrategy, StoredSchema } from './common/contract/schemas.ts';
export { partitionsMax } from './common/contract/topic-groups.ts';
export { filterProperty } from './common/filters/message-filter.ts';
export { parseFilter, storedFilterLimits } from './common/filters/parse-filter.ts';
export { qualifiedUuid } from './common/payloads/chunks.ts';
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
} from './common/payloads/message-line-format.ts';
export { activeSegmentsMax } from './common/rules/segment-layout.ts';
export { checkSchema, identityDigest, objectionTo } from './common/schemas/compatibility.ts';
export { isInline } from './common/schemas/inline-pair.ts';
export { type PayloadCodec, payloadCodecOf } from './common/schemas/payload-codec.ts';
export { compactionWantedKey } from './features/compaction/compaction.ts';
export type { ClusterAccess } from './features/replication/remote/cluster-access.ts';
export { remoteErrors } from './features/replication/remote/errors.ts';
export { PulsarClient } from './features/replication/remote/pulsar-client.ts';
export type { ConnectionListener, PulsarConnection } from './features/replication/remote/pulsar-connection.ts';
export { encodeCompactedEntry } from './features/subscriptions/reading/compacted-entry.ts';
export { replicatedMark } from './features/subscriptions/replication-role.ts';
export { statusOf } from './front-ends/shared/error-mapping.ts';
export { stampOfTime } from './storage/entry-stamp.ts';
export { compactionCursor, deduplicationCursor, isBrokersCursor } from './storage/stored-state.ts';
