import { ledgerErrors } from '@daybook/ledger';
import { metadataErrors } from '@daybook/metadata';
import { protoErrors } from '@daybook/proto';
import { byteBudgetErrors, casErrors, DaybookError, diskErrors } from '@daybook/runtime';
import { type Status, statusOfCode } from '../../common/contract/request-errors.ts';
import { codeOfStatus } from '../../common/sockets/hang-up.ts';
import { managedLedgerErrors } from '../../storage/errors.ts';
import { objectErrors } from '../../storage/offload/objects/object-store.ts';

/** Ends the handling of a request with a status and its reason: for what concerns that request alone. */
export class Refused extends Error {
  readonly status: number;
  readonly code: string;
  constructor(status: number, reason: string, code = codeOfStatus(status)) {
    super(reason);
    this.status = status;
    this.code = code;
  }
}

/** Gives a status to each error of a lower layer. A new code does not compile before it has a row. */
function add<Key extends string>(errors: Record<Key, { readonly code: string }>, statuses: Record<NoInfer<Key>, Status>): void {
  for (const key of Object.keys(errors) as Key[]) statusOfCode.set(errors[key].code, statuses[key]);
}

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
  CURSOR_HISTORY_STAYS: 503,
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

/** The HTTP status of an expected error, whose text then goes to the client; undefined for everything else: 500, logged, no text. */
export function statusOf(error: unknown): number | undefined {
  if (error instanceof Refused) return error.status;
  if (!(error instanceof DaybookError)) return undefined;
  const status = statusOfCode.get(error.code);
  return status === 'internal' ? undefined : status;
}
