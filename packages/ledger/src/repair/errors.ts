import { defineErrors } from '@daybook/runtime';

export const repairErrors = defineErrors('REPAIR', {
  BOOKIE_SILENT: {
    retry: 'later',
    text: (bookieId: string, ledgerId: number, code: string) =>
      `bookie ${bookieId} answered ${code} for ledger ${ledgerId}, so it is unknown which entries it holds: check that bookie and try again`,
  },
  UNKNOWN_LAYOUT: {
    retry: 'never',
    text: (layout: string) => `the list of under-replicated ledgers has an unsupported layout (${layout}); Daybook supports BASIC, version 1`,
  },
  DISABLED: { retry: 'later', text: () => 'repair is disabled in this cluster: enable autorecovery first' },
  LEDGER_LOCKED: {
    retry: 'later',
    text: (id: number, holder: string) => `ledger ${id} is being repaired by ${holder}: wait for it, or try again later`,
  },
  LOCK_LOST: { retry: 'later', text: (id: number) => `the lock on ledger ${id} was lost with the metadata session: the repair restarts` },
  ENTRY_UNREADABLE: {
    retry: 'later',
    text: (ledger: number, entry: number, answers: string) =>
      `entry ${entry} of ledger ${ledger} cannot be read from any replica (${answers}): restore one of these bookies`,
  },
  NO_TARGET: {
    retry: 'later',
    text: (ledger: number, bookie: string, usable: string) =>
      `no bookie can replace ${bookie} in ledger ${ledger}: add a bookie (writable now: ${usable})`,
  },
  TARGET_FAILED: {
    retry: 'later',
    text: (ledger: number, bookie: string, why: string) => `bookie ${bookie} did not accept the replicas of ledger ${ledger} (${why})`,
  },
  MEMBER_UNKNOWN: {
    retry: 'later',
    text: (ledger: number, bookie: string, why: string) => `bookie ${bookie} cannot currently list its entries of ledger ${ledger} (${why})`,
  },
  STILL_BAD: {
    retry: 'later',
    text: (ledger: number, what: string) => `ledger ${ledger} is still under-replicated after repair: ${what}`,
  },
  LEDGER_MISPLACED: {
    retry: 'later',
    text: (ledger: number) => `ledger ${ledger} is still open and could span more zones: it must be closed before its replicas move`,
  },
  LEDGER_OPEN: {
    retry: 'later',
    text: (ledger: number, bookies: string) => `ledger ${ledger} is still open and references ${bookies}: it must be closed before it is repaired`,
  },
  NEEDS_PASSWORD: {
    retry: 'never',
    text: (id: number) => `the metadata of ledger ${id} lacks its digest type and password, so its entries can be neither verified nor copied`,
  },
  STOPPED: { retry: 'later', text: () => 'the repair was stopped before it was done' },
  WANTED_AGAIN: {
    retry: 'never',
    text: (bookie: string) => `decommissioning of bookie ${bookie} was cancelled: it keeps its remaining data`,
  },
  BOOKIE_UP: { retry: 'never', text: (bookie: string) => `bookie ${bookie} is up: stop it before its cookie is deleted` },
  STILL_NAMED: {
    retry: 'later',
    text: (bookie: string, count: number, example: number) =>
      `bookie ${bookie} is still referenced by ${count} ledgers, including ledger ${example}: its cookie is kept`,
  },
  RECORD_UNREADABLE: {
    retry: 'later',
    text: (ledger: number, bookie: string) =>
      `the metadata of ledger ${ledger} is corrupt and may reference bookie ${bookie}: restore the metadata, or delete the ledger`,
  },
  TOO_MANY_LOST: {
    retry: 'later',
    text: (lost: number, known: number, names: string) =>
      `${lost} of ${known} bookies are unavailable at once (${names}): this suggests a network failure, so nothing is re-replicated. ` +
      'Restore them, or trigger an audit if their data is lost',
  },
});
