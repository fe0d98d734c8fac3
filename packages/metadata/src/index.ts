export { isCurrentApacheBookie } from './bookies/apache-bookies.ts';
export {
  type BookieRack,
  type BookieRacks,
  bookieRackOf,
  readBookieRacks,
  updateBookieRacks,
  withBookieRack,
  withoutBookieRack,
} from './bookies/bookie-racks.ts';
export { decodeBookieRecord, inProcessBookie, type RegisteredBookie } from './bookies/bookie-record.ts';
export { registerBookie } from './bookies/bookie-registration.ts';
export { type BookieRegistry, type BookieRegistryOptions, createBookieRegistry } from './bookies/bookie-registry.ts';
export { type BookieTopology, createBookieTopology } from './bookies/bookie-topology.ts';
export {
  type BookieMember,
  type Departure,
  type DepartureProgress,
  type DepartureReason,
  Departures,
  departureObstacle,
  listBookieMembers,
} from './bookies/departures.ts';
export { type Rebalancing, RebalancingRecord } from './bookies/rebalancing.ts';
export { EmbeddedStore, openEmbeddedStore } from './embedded/embedded-store.ts';
export { type CookieRecords, checkLedgerLayout, createCookieRecords, initialiseCluster, readInstanceId } from './ledgers/cluster.ts';
export { blockOfLedgerId, LedgerIds } from './ledgers/ledger-ids.ts';
export { createLedgerRecords, type LedgerRecords, type VersionedLedger } from './ledgers/ledger-records.ts';
export { withLedgerStore } from './ledgers/ledger-store.ts';
export { type RepairLock, RepairLocks } from './ledgers/repair-locks.ts';
export { type MemoryFaults, type MemorySessionOptions, MemoryStore, MemoryTree } from './memory/memory-store.ts';
export { type OpenStoreOptions, openMetadataStore } from './open-store.ts';
export { deleteKey } from './store/delete-key.ts';
export { clusterErrors, metadataErrors } from './store/errors.ts';
export { type Feature, ownFeatureLevel } from './store/feature-levels.ts';
export { LeaderElection } from './store/leader-election.ts';
export { decodeHolder, encodeHolder } from './store/lock-holder.ts';
export type * from './store/metadata-store.ts';
export { deleteOwnKey, watchOwnKey } from './store/own-key.ts';
export { cursorOfPagePart, isCursorPart, ledgerIdOfPath, nameOfPart, paths, segmentSequenceOfPart, sequenceOfPath } from './store/paths.ts';
export { valueBytesMax } from './store/put-checks.ts';
