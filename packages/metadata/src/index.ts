export { isCurrentApacheBookie } from './apache-bookies.js';
export {
  type BookieRack,
  type BookieRacks,
  bookieRackOf,
  readBookieRacks,
  updateBookieRacks,
  withBookieRack,
  withoutBookieRack,
} from './bookie-racks.js';
export { decodeBookieRecord, inProcessBookie, type RegisteredBookie } from './bookie-record.js';
export { registerBookie } from './bookie-registration.js';
export { type BookieRegistry, type BookieRegistryOptions, createBookieRegistry } from './bookie-registry.js';
export { type BookieTopology, createBookieTopology } from './bookie-topology.js';
export { type CookieRecords, checkLedgerLayout, createCookieRecords, initialiseCluster, readInstanceId } from './cluster.js';
export { deleteKey } from './delete-key.js';
export {
  type BookieMember,
  type Departure,
  type DepartureProgress,
  type DepartureReason,
  Departures,
  departureObstacle,
  listBookieMembers,
} from './departures.js';
export { EmbeddedStore, openEmbeddedStore } from './embedded-store.js';
export { clusterErrors, metadataErrors } from './errors.js';
export { type Feature, ownFeatureLevel } from './feature-levels.js';
export { LeaderElection } from './leader-election.js';
export { blockOfLedgerId, LedgerIds } from './ledger-ids.js';
export { createLedgerRecords, type LedgerRecords, type VersionedLedger } from './ledger-records.js';
export { withLedgerStore } from './ledger-store.js';
export { decodeHolder, encodeHolder } from './lock-holder.js';
export { type MemoryFaults, type MemorySessionOptions, MemoryStore, MemoryTree } from './memory-store.js';
export type * from './metadata-store.js';
export { type OpenStoreOptions, openMetadataStore } from './open-store.js';
export { deleteOwnKey, watchOwnKey } from './own-key.js';
export { isOlderLedgersPart, ledgerIdOfPath, nameOfPart, paths, segmentSequenceOfPart, sequenceOfPath } from './paths.js';
export { valueBytesMax } from './put-checks.js';
export { type Rebalancing, RebalancingRecord } from './rebalancing.js';
export { type RepairLock, RepairLocks } from './repair-locks.js';
