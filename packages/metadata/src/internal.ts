// Shared with Daybook's other packages. Not public API: any release may change it.

export { type BookieScaling, isScalingStale, readBookieScaling, writeBookieScaling } from './bookies/bookie-scaling.js';
export { type ErasurePart, ErasureRecords, type ErasureReport, type ErasureRequest } from './bookies/erasures.js';
export { watchLedgerMoves } from './bookies/ledger-moves.js';
export { outlastOldMembers } from './bookies/old-members.js';
export {
  keepZoneRecorded,
  locationOfZone,
  type PlacementFacts,
  readPlacementFacts,
  recordZone,
  updatePlacementFacts,
} from './bookies/placement-facts.js';
export { rebalanceRateDefault } from './bookies/rebalancing.js';
export { advanceLedgerIds, blockStartOf, wasAcceptedBetween, whyIdsAreOlder } from './ledgers/ledger-ids.js';
export { catchUpIdsMax, encodeClaim, type IdShare, isInShare } from './rollback/id-shares.js';
export { callForReports, callRoll } from './rollback/roll-call.js';
export {
  acceptRollback,
  type BookieReport,
  declareRollback,
  type HoldRecord,
  leaveBlockOf,
  publishReport,
  type ReportedLedger,
  type Rollback,
  readReport,
  readRollback,
  renewReport,
  resolveRollback,
  withdrawReport,
} from './rollback/rollback.js';
export { RollbackGuard } from './rollback/rollback-guard.js';
export { type AccessState, readAccessState } from './store/access-state.js';
export { deleteEmptyKey } from './store/delete-key.js';
export type { Features } from './store/feature-levels.js';
export { inOneSession, onOneConnection, sessionView, withWrites } from './store/one-connection.js';
export { untilAnswered } from './store/until-answered.js';
export { updateKey } from './store/update-key.js';
export { isZooKeeperServing } from './zookeeper/zookeeper-probe.js';
