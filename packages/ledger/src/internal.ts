// Shared with Daybook's other packages. Not public API: any release may change it.

export { parseLocation } from './placement/rack-placement.ts';
export { forEachLedger } from './repair/for-each-ledger.ts';
export { type LedgerSurvey, readFirstEntry, surveyLedger } from './repair/ledger-survey.ts';
export { bytesByBookie } from './repair/rebalance.ts';
export { firstMarkedLedger, isOnlyMisplaced } from './repair/under-replication.ts';
