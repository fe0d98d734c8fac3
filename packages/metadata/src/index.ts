export { isCurrentApacheBookie } from './bookies/apache-bookies.js';
export {
  type BookieRack,
  type BookieRacks,
  bookieRackOf,
  readBookieRacks,
  updateBookieRacks,
  withBookieRack,
  withoutBookieRack,
} from './bookies/bookie-racks.js';
export { decodeBookieRecord, inProcessBookie, type RegisteredBookie } from './bookies/bookie-record.js';
export { registerBookie } from './bookies/bookie-registration.js';
export { type BookieRegistry, type BookieRegistryOptions, createBookieRegistry } from './bookies/bookie-registry.js';
export { type BookieTopology, createBookieTopology } from './bookies/bookie-topology.js';
export {
  type BookieMember,
  type Departure,
  type DepartureProgress,
  type DepartureReason,
  Departures,
  departureObstacle,
  listBookieMembers,
} from './bookies/departures.js';
export { type Rebalancing, RebalancingRecord } from './bookies/rebalancing.js';
export { EmbeddedStore, openEmbeddedStore } from './embedded/embedded-store.js';
export { type CookieRecords, checkLedgerLayout, createCookieRecords, initialiseCluster, readInstanceId } from './ledgers/cluster.js';
export { blockOfLedgerId, LedgerIds } from './ledgers/ledger-ids.js';
export { createLedgerRecords, type LedgerRecords, type VersionedLedger } from './ledgers/ledger-records.js';
export { withLedgerStore } from './ledgers/ledger-store.js';
export { type RepairLock, RepairLocks } from './ledgers/repair-locks.js';
export { type MemoryFaults, type MemorySessionOptions, MemoryStore, MemoryTree } from './memory/memory-store.js';
export { type OpenStoreOptions, openMetadataStore } from './open-store.js';
export { deleteKey } from './store/delete-key.js';
export { clusterErrors, metadataErrors } from './store/errors.js';
export { type Feature, ownFeatureLevel } from './store/feature-levels.js';
export { LeaderElection } from './store/leader-election.js';
export { decodeHolder, encodeHolder } from './store/lock-holder.js';
export type * from './store/metadata-store.js';
export { deleteOwnKey, watchOwnKey } from './store/own-key.js';
export { isOlderLedgersPart, ledgerIdOfPath, nameOfPart, paths, segmentSequenceOfPart, sequenceOfPath } from './store/paths.js';
export { valueBytesMax } from './store/put-checks.js';
