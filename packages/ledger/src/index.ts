export { ledgerErrors } from './base/errors.js';
export type * from './base/ledger-api.js';
export { defaultLedgerClientOptions, type LedgerClientOptions } from './base/ledger-client-options.js';
export { type BookieConnection, BookiePool, type BookiePoolDependencies, type ConnectBookie, type PooledBookie } from './bookies/bookie-pool.js';
export { createLedgerClient, type LedgerClientDependencies } from './ledger-client.js';
export { type BookieGroups, bookieGroupsEntry, bookieGroupsOf, parseBookieGroups } from './placement/bookie-groups.js';
