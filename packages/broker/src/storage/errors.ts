import { defineErrors } from '@daybook/runtime';

export const managedLedgerErrors = defineErrors('MANAGED_LEDGER', {
  FENCED: { retry: 'later', text: (name: string) => `the log ${name} was taken over by another broker: look its owner up again` },
  CLOSED: { retry: 'later', text: (name: string) => `the log ${name} was closed here: look its owner up again` },
  IN_USE: { retry: 'never', text: (name: string) => `the log ${name} is open and cannot be deleted from outside: close it first` },
  APPEND_TIMED_OUT: {
    retry: 'later',
    text: (name: string, waitedMs: number, why: string) =>
      `the message, or an earlier one, could not be stored in ${name} within ${waitedMs} ms (it may still have been written): ${why}`,
  },
  CURSOR_TIMED_OUT: {
    retry: 'later',
    text: (name: string, cursor: string) => `acknowledgements of ${cursor} on ${name} could not be stored in time: the messages may be redelivered`,
  },
  CURSOR_HISTORY_STAYS: {
    retry: 'later',
    text: (name: string, cursor: string) =>
      `the keys and reasons of earlier jobs of ${cursor} on ${name} stay until a new ledger can be created: free the bookies' disks`,
  },
  LOST_ENTRIES: {
    retry: 'never',
    text: (name: string, ledger: number, end: number, confirmed: number) =>
      `ledger ${ledger} of ${name} ended at entry ${end} although entry ${confirmed} was acknowledged: disks of more bookies than the quorum allows lost data`,
  },
  PROPERTIES_TOO_LARGE: {
    retry: 'never',
    text: (bytes: number, max: number) =>
      `the properties of a topic or subscription are limited to ${max} bytes in total, and would have ${bytes}: shorten or remove some`,
  },
  OFFLOAD_RUNNING: { retry: 'later', text: (name: string) => `Offload already in progress for ${name}: wait until it has finished` },
  WRONG_OFFLOAD_TARGET: {
    retry: 'later',
    text: (location: string, why: string, marker: string) =>
      `${location} is not this cluster's offload target (${why}), so ledgers stay on the bookies: mount or configure the right one. ` +
      `If that is lost for good, accept this one by creating the empty file or object ${location}/${marker}`,
  },
  NO_OFFLOAD_DRIVER: {
    retry: 'later',
    text: (ledger: number) => `ledger ${ledger} is in tiered storage: set managedLedgerOffloadDriver and its bucket or folder on every broker`,
  },
  BAD_CURSOR_STATE: { retry: 'never', text: (detail: string) => `a stored cursor state cannot be read: ${detail}` },
});
