import type { BookieCode } from '../bookie/service.ts';

/** Status codes of protocol v3. Those of v2 are mapped to these when a frame is decoded. */
export const status = {
  EOK: 0,
  ENOLEDGER: 402,
  ENOENTRY: 403,
  EBADREQ: 404,
  EIO: 501,
  EUA: 502,
  EBADVERSION: 503,
  EFENCED: 504,
  EREADONLY: 505,
  ETOOMANYREQUESTS: 506,
  EUNKNOWNLEDGERSTATE: 507,
} as const;

const statuses = new Map<BookieCode, number>([
  ['OK', status.EOK],
  ['NO_LEDGER', status.ENOLEDGER],
  ['NO_ENTRY', status.ENOENTRY],
  ['BAD_REQUEST', status.EBADREQ],
  ['UNAUTHORIZED', status.EUA],
  ['FENCED', status.EFENCED],
  ['READ_ONLY', status.EREADONLY],
  ['TOO_MANY_REQUESTS', status.ETOOMANYREQUESTS],
  ['UNKNOWN_LEDGER_STATE', status.EUNKNOWNLEDGERSTATE],
]);
const codes = new Map<number, BookieCode>(Array.from(statuses, ([code, value]) => [value, code]));

export function statusOfCode(code: BookieCode): number {
  return statuses.get(code) ?? status.EIO;
}

/** An unknown status is an error, never a negative. */
export function codeOfStatus(value: number): BookieCode {
  return value === status.EBADVERSION ? 'BAD_REQUEST' : (codes.get(value) ?? 'IO_ERROR');
}
