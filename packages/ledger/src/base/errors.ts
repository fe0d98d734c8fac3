import { defineErrors } from '@daybook/runtime';

export const ledgerErrors = defineErrors('LEDGER', {
  NOT_FOUND: { retry: 'never', text: (id: number) => `there is no ledger ${id}: it was deleted, or never created` },
  EXISTS: { retry: 'never', text: (id: number) => `ledger ${id} already exists: choose another id, or let the client allocate one` },
  DUPLICATE_ENTRY: {
    retry: 'never',
    text: (ledger: number, entry: number) => `ledger ${ledger} already has entry ${entry}: each entry id is written once`,
  },
  OVERLOADED: {
    retry: 'later',
    text: (id: number, bytesMax: number) =>
      `ledger ${id} is overloaded, with ${bytesMax} bytes waiting for its bookies: wait for pending appends first`,
  },
  FORCE_FAILED: {
    retry: 'later',
    text: (id: number, why: string) =>
      `not every bookie of ledger ${id} confirmed that its entries are durable; the last-add-confirmed is unchanged, try again: ${why}`,
  },
  CLOSED: { retry: 'never', text: (id: number) => `ledger ${id} is closed and accepts no entries: create a new ledger` },
  CLIENT_CLOSED: { retry: 'never', text: () => 'the ledger client was closed: this process is shutting down' },
  FENCED: { retry: 'never', text: (id: number) => `ledger ${id} was taken over by another writer: this one must stop` },
  UNAUTHORIZED: { retry: 'never', text: (id: number) => `the password for ledger ${id} is wrong: use the one it was created with` },
  WRONG_DIGEST: {
    retry: 'never',
    text: (id: number, is: string, asked: string) => `ledger ${id} uses digest ${is}, not ${asked}: omit the digest type`,
  },
  BAD_QUORUM: { retry: 'never', text: (detail: string) => `ensemble size >= write quorum >= ack quorum >= 1 must hold: ${detail}` },
  BAD_RANGE: { retry: 'never', text: (detail: string) => `invalid entry range: ${detail}` },
  NO_SUCH_ENTRY: {
    retry: 'never',
    text: (ledger: number, entry: number) => `ledger ${ledger} has no entry ${entry} on any replica: read up to the last-add-confirmed`,
  },
  READ_FAILED: {
    retry: 'later',
    text: (ledger: number, entry: number, why: string) => `entry ${entry} of ledger ${ledger} could not be read now, try again: ${why}`,
  },
  LAC_UNKNOWN: {
    retry: 'later',
    text: (ledger: number, why: string) => `cannot determine the last entry of ledger ${ledger} because too few bookies respond; try again: ${why}`,
  },
  NOT_ENOUGH_BOOKIES: {
    retry: 'later',
    text: (need: number, up: string, missing: string) =>
      `${need} writable bookies are needed; up: ${up}${missing ? `; not usable: ${missing}` : ''}. Restore the unavailable bookies, or add new ones`,
  },
  RECOVERY_FAILED: { retry: 'later', text: (id: number, why: string) => `ledger ${id} could not be recovered now, try again: ${why}` },
  APPEND_FAILED: { retry: 'later', text: (id: number, why: string) => `ledger ${id} accepts no more entries; continue in a new ledger: ${why}` },
  TOO_LARGE: { retry: 'never', text: (bytes: number, max: number) => `the entry has ${bytes} bytes, but the limit is ${max}: split it` },
});
