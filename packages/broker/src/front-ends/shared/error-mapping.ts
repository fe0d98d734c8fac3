import { ledgerErrors } from '@daybook/ledger';
import { metadataErrors } from '@daybook/metadata';
import { protoErrors } from '@daybook/proto';
import { byteBudgetErrors, casErrors, DaybookError, diskErrors } from '@daybook/runtime';
import { directoryErrors } from '../../cluster/policies/errors.js';
import { authErrors } from '../../common/contract/auth-errors.js';
import { backupErrors } from '../../common/contract/backups.js';
import { bookieOperationErrors } from '../../common/contract/bookie-operations.js';
import { topicErrors } from '../../common/contract/errors.js';
import { quotaErrors } from '../../common/contract/quotas.js';
import { scalableErrors } from '../../common/contract/scalable-topics.js';
import { transactionErrors } from '../../common/contract/transactions.js';
import { schemaErrors } from '../../common/schemas/errors.js';
import { codeOfStatus } from '../../common/sockets/hang-up.js';
import { replicationErrors } from '../../features/replication/errors.js';
import { remoteErrors } from '../../features/replication/remote/errors.js';
import { managedLedgerErrors } from '../../storage/errors.js';
import { objectErrors } from '../../storage/offload/objects/object-store.js';
import { accessErrors } from './access.js';

/** Ends the handling of a request with a status and its reason: for what concerns that request alone. Expected errors of the broker have their rows below. */
export class Refused extends Error {
  readonly status: number;
  readonly code: string;
  constructor(status: number, reason: string, code = codeOfStatus(status)) {
    super(reason);
    this.status = status;
    this.code = code;
  }
}

/** `internal`: never the fault of the request, so that its text is not for the client: 500 without details, logged. */
type Status = 400 | 401 | 403 | 404 | 405 | 406 | 409 | 412 | 413 | 422 | 429 | 503 | 'internal';

export const statusOfCode: Map<string, Status> = new Map();

/** One row for each error a request can meet; a new code does not compile before it has a row. */
function add<Key extends string>(errors: Record<Key, { readonly code: string }>, statuses: Record<NoInfer<Key>, Status>): void {
  for (const key of Object.keys(errors) as Key[]) statusOfCode.set(errors[key].code, statuses[key]);
}

add(topicErrors, {
  NOT_FOUND: 404,
  EXISTS: 409,
  NAMESPACE_NOT_FOUND: 404,
  RECENTLY_DELETED: 409,
  IN_USE: 412,
  PRODUCER_BUSY: 409,
  TAKEN: 409,
  PRODUCER_FENCED: 409,
  ENCRYPTION_REQUIRED: 403,
  FILTER_INVALID: 400,
  FILTER_DISCARDS: 412,
  UNCONSUMED: 412,
  CONSUMER_BUSY: 409,
  QUOTA_EXCEEDED: 503,
  PRODUCER_OVER_QUOTA: 503,
  POLICIES_CHANGED: 412,
  UPGRADE_PENDING: 412,
  TOO_MANY_PRODUCERS: 409,
  TOO_MANY_CONSUMERS: 409,
  TOO_MANY_CONSUMERS_OF_SUBSCRIPTION: 409,
  SUBSCRIBED_TOO_OFTEN: 409,
  TOO_MANY_SUBSCRIPTIONS: 409,
  TOO_MANY_TOPICS: 412,
  TYPE_DISABLED: 403,
  SUBSCRIPTION_EXISTS: 409,
  SUBSCRIPTION_NOT_FOUND: 404,
  OTHER_INCARNATION: 404,
  NOTHING_TO_EXPIRE: 409,
  FOREIGN_MESSAGE_ID: 409,
  NOT_ONE_MESSAGE: 400,
  SUBSCRIPTION_IN_USE: 412,
  CUMULATIVE_REFUSED: 412,
  NOT_CREATED: 404,
  NOT_PARTITIONED: 409,
  IS_PARTITIONED: 409,
  LIST_TOO_LARGE: 422,
  PARTITIONS_INVALID: 406,
  FEWER_PARTITIONS: 422,
  COMPACTION_RUNNING: 409,
  REDRIVE_RUNNING: 409,
  BEING_LOADED: 409,
  NO_DEAD_LETTERS: 412,
  SCHEMA_GONE: 409,
  NOT_PERSISTENT: 405,
  ONLY_BY_CLIENTS: 400,
  TERMINATED: 503,
  MIGRATING: 503,
  MIGRATED: 503,
  UNSUPPORTED: 405,
  UNAVAILABLE: 503,
  BROKER_CUT_OFF: 503,
  OWNED_ELSEWHERE: 503,
  DELAY_TOO_LONG: 412,
  TOO_LARGE: 413,
  FRAME_TOO_LARGE: 413,
  METADATA_TOO_LARGE: 413,
  MESSAGE_INVALID: 400,
  SYSTEM_TOPIC: 403,
  INITIAL_SUBSCRIPTION_REFUSED: 412,
  DEAD_LETTERS_TAKEN: 409,
});

add(transactionErrors, {
  DISABLED: 405,
  ID_INVALID: 400,
  NOT_FOUND: 404,
  NOT_OPEN: 409,
  NOT_OWNER: 403,
  CONFLICT: 409,
  TIMEOUT_INVALID: 400,
  TOO_MANY: 429,
  TOO_MANY_OF_ROLE: 429,
  QUOTA_REACHED: 429,
  TOO_LARGE: 413,
  COORDINATOR_TOPIC: 405,
});

add(scalableErrors, { INVALID: 412, SEGMENT_NOT_FOUND: 404, CHANGING: 409, NOT_APPLICABLE: 405 });

add(quotaErrors, { QUOTA_REACHED: 412, STORAGE_QUOTA_REACHED: 503 });

add(bookieOperationErrors, {
  STANDALONE: 412,
  BOOKIE_UNKNOWN: 404,
  NOT_REMOVABLE: 409,
  NOT_LEAVING: 409,
  NO_AUTORECOVERY: 412,
  TOO_FEW_BOOKIES: 412,
});

add(backupErrors, {
  NOT_FOUND: 'internal',
  NOT_CHOSEN: 'internal',
  DAMAGED: 'internal',
  TRIMMED: 409,
  TARGET_NOT_EMPTY: 409,
  TOPIC_NOT_EMPTY: 409,
  RESTORE_UNFINISHED: 409,
  LOAD_CONFLICT: 409,
  ENTRY_TOO_LARGE: 413,
  INVALID: 400,
});

add(authErrors, {
  NOT_FOR_USERS: 403,
  KEY_FORBIDDEN: 403,
  USER_REVOKED: 403,
  TOO_MANY_REVOKED_USERS: 409,
  OTHERS_SUBSCRIPTION: 403,
  USER_BUSY: 429,
  USER_LIMIT: 403,
  MISSING: 401,
  REFUSED: 401,
  ISSUER_UNREACHABLE: 503,
  TOO_MANY_FAILED: 429,
  FORBIDDEN: 403,
  TOO_MANY_REVOKED: 409,
});

add(accessErrors, {
  ORIGIN_REFUSED: 403,
  HOST_REFUSED: 403,
  TOO_MANY_CONNECTIONS: 503,
  TOO_MANY_CONNECTIONS_OF_ADDRESS: 503,
});

add(directoryErrors, {
  CLUSTER_EXISTS: 409,
  CLUSTER_NOT_FOUND: 404,
  CLUSTER_IN_USE: 412,
  TENANT_EXISTS: 409,
  TENANT_NOT_FOUND: 404,
  TENANT_NOT_EMPTY: 409,
  NAMESPACE_EXISTS: 409,
  NAMESPACE_NOT_FOUND: 404,
  NAMESPACE_NOT_EMPTY: 409,
  TOO_MANY_TENANTS: 412,
  TOO_MANY_NAMESPACES: 412,
  CLUSTER_NOT_ALLOWED: 403,
  POLICY_UNSUPPORTED: 405,
  POLICY_MALFORMED: 400,
  INVALID: 412,
});

add(schemaErrors, {
  INVALID: 422,
  INCOMPATIBLE: 409,
  NOT_FOUND: 404,
  UPDATES_DISABLED: 409,
  REQUIRED: 409,
  UNWRITABLE: 422,
  VALUE_INVALID: 422,
  TOO_MANY_VERSIONS: 409,
});

add(metadataErrors, {
  EXISTS: 409,
  NOT_FOUND: 404,
  BAD_VERSION: 409,
  NOT_EMPTY: 409,
  FENCED: 503,
  // The names in the request are too long for a path.
  BAD_PATH: 412,
  TOO_LARGE: 413,
  UNAVAILABLE: 503,
  NOT_ALLOWED: 503,
  CLOSED: 503,
  CORRUPT: 'internal',
});

add(ledgerErrors, {
  NOT_FOUND: 'internal',
  EXISTS: 'internal',
  DUPLICATE_ENTRY: 'internal',
  OVERLOADED: 503,
  FORCE_FAILED: 503,
  CLOSED: 503,
  CLIENT_CLOSED: 503,
  LAC_UNKNOWN: 503,
  FENCED: 503,
  UNAUTHORIZED: 'internal',
  WRONG_DIGEST: 'internal',
  BAD_QUORUM: 'internal',
  BAD_RANGE: 'internal',
  NO_SUCH_ENTRY: 'internal',
  READ_FAILED: 503,
  NOT_ENOUGH_BOOKIES: 503,
  RECOVERY_FAILED: 503,
  APPEND_FAILED: 503,
  TOO_LARGE: 413,
});

add(managedLedgerErrors, {
  FENCED: 503,
  CLOSED: 503,
  IN_USE: 412,
  APPEND_TIMED_OUT: 503,
  CURSOR_TIMED_OUT: 503,
  LOST_ENTRIES: 'internal',
  PROPERTIES_TOO_LARGE: 413,
  OFFLOAD_RUNNING: 409,
  NO_OFFLOAD_DRIVER: 503,
  WRONG_OFFLOAD_TARGET: 503,
  BAD_CURSOR_STATE: 'internal',
});

add(objectErrors, {
  NOT_FOUND: 503,
  CORRUPT: 503,
  NEWER_FORMAT: 503,
  STORE_FAILED: 503,
  KEY_INVALID: 'internal',
});

add(protoErrors, {
  COMMAND_MALFORMED: 400,
  ENTRY_TOO_SHORT: 'internal',
  ENTRY_DIGEST_MISMATCH: 'internal',
  ENTRY_MISPLACED: 'internal',
  ENTRY_OUT_OF_RANGE: 'internal',
  BATCH_MALFORMED: 'internal',
  FRAME_MALFORMED: 'internal',
  LEDGER_METADATA_MALFORMED: 'internal',
  LEDGER_METADATA_UNWRITABLE: 'internal',
  SERVICE_INFO_MALFORMED: 'internal',
  COOKIE_MALFORMED: 'internal',
  MESSAGE_MALFORMED: 'internal',
  MESSAGE_CHECKSUM_MISMATCH: 'internal',
  MESSAGE_ID_MALFORMED: 400,
  MANAGED_LEDGER_MALFORMED: 'internal',
  TOPIC_NAME_INVALID: 412,
  JSON_MALFORMED: 400,
  JSON_TOO_DEEP: 400,
  JSON_TOO_LONG: 413,
});

add(diskErrors, {
  NOT_FOUND: 'internal',
  EXISTS: 'internal',
  FULL: 503,
  IO: 'internal',
  LOCKED: 'internal',
});

add(byteBudgetErrors, { TOO_LARGE: 413, STOPPED: 503 });

add(casErrors, { CONTENDED: 409 });

add(remoteErrors, { CLUSTER_INVALID: 412, UNREACHABLE: 503, REFUSED: 503 });

add(replicationErrors, {
  ENTRY_UNREADABLE: 503,
  ENTRY_REFUSED: 503,
  SCHEMA_REFUSED: 503,
  PARTITIONS_DIFFER: 412,
  UNCONFIRMED: 503,
});

/** The HTTP status of an expected error, whose text then goes to the client; undefined for everything else: 500, logged, no text. */
export function statusOf(error: unknown): number | undefined {
  if (error instanceof Refused) return error.status;
  if (!(error instanceof DaybookError)) return undefined;
  const status = statusOfCode.get(error.code);
  return status === 'internal' ? undefined : status;
}
