export { ledgerErrors } from './base/errors.ts';
export type * from './base/ledger-api.ts';
export { defaultLedgerClientOptions, type LedgerClientOptions } from './base/ledger-client-options.ts';
export { type BookieConnection, BookiePool, type BookiePoolDependencies, type ConnectBookie, type PooledBookie } from './bookies/bookie-pool.ts';
export { createLedgerClient, type LedgerClientDependencies } from './ledger-client.ts';
export { type BookieGroups, bookieGroupsEntry, bookieGroupsOf, parseBookieGroups } from './placement/bookie-groups.ts';
