// Shared with Daybook's other packages. Not public API: any release may change it.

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
} from './backup/message-line-format.js';
export { encodePage } from './backup/page-format.js';
export { loadable } from './backup/topic-load.js';
export { encodeCompactedEntry } from './compaction/compacted-entry.js';
export { compactionWantedKey } from './compaction/compaction.js';
export type { CompletedBackup, RestorePlan, RestoreRequest } from './contract/backups.js';
export type { Problem, ProblemReport } from './contract/diagnosis.js';
export type { StoredSchema } from './contract/schemas.js';
export { waitingReport } from './diagnosis/cluster-findings.js';
export { parseOffsetTime } from './front-end/iso-time.js';
export { stampOfTime } from './managed-ledger/entry-stamp.js';
export { compactionCursor, deduplicationCursor } from './managed-ledger/managed-ledger-api.js';
export { qualifiedUuid } from './payloads/chunks.js';
export { plainBytesMax } from './payloads/decompress.js';
export { isSystemTopic } from './policies/names.js';
export { type ReconcileParts, reconcile } from './reconcile/reconcile.js';
export { describeReconciliation, type Reconciliation } from './reconcile/reconciliation.js';
export { type ClusterAccess, clusterAccess } from './replication/remote/cluster-access.js';
export { remoteErrors, serverErrorOf } from './replication/remote/errors.js';
export { PulsarClient } from './replication/remote/pulsar-client.js';
export type { ConnectionListener, PulsarConnection } from './replication/remote/pulsar-connection.js';
export { isInline } from './schemas/inline-pair.js';
export { type PayloadCodec, payloadCodecOf } from './schemas/payload-codec.js';
export { replicatedMark } from './subscription/replication-role.js';
