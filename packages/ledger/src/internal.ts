// Shared with Daybook's other packages. Not public API: any release may change it.

export { parseLocation } from './placement/rack-placement.js';
export { forEachLedger } from './repair/for-each-ledger.js';
export { type LedgerSurvey, readFirstEntry, surveyLedger } from './repair/ledger-survey.js';
export { bytesByBookie } from './repair/rebalance.js';
export { firstMarkedLedger, isOnlyMisplaced } from './repair/under-replication.js';
