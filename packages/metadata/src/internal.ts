// Shared with Daybook's other packages. Not public API: any release may change it.

export { type BookieScaling, isScalingStale, readBookieScaling, writeBookieScaling } from './bookies/bookie-scaling.ts';
export { type ErasurePart, ErasureRecords, type ErasureReport, type ErasureRequest } from './bookies/erasures.ts';
export { watchLedgerMoves } from './bookies/ledger-moves.ts';
export { outlastOldMembers } from './bookies/old-members.ts';
export {
  keepZoneRecorded,
  locationOfZone,
  type PlacementFacts,
  readPlacementFacts,
  recordZone,
  updatePlacementFacts,
} from './bookies/placement-facts.ts';
export { rebalanceRateDefault } from './bookies/rebalancing.ts';
export { advanceLedgerIds, blockStartOf, wasAcceptedBetween, whyIdsAreOlder } from './ledgers/ledger-ids.ts';
export { catchUpIdsMax, encodeClaim, type IdShare, isInShare } from './rollback/id-shares.ts';
export { callForReports, callRoll } from './rollback/roll-call.ts';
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
} from './rollback/rollback.ts';
export { RollbackGuard } from './rollback/rollback-guard.ts';
export { type AccessState, readAccessState } from './store/access-state.ts';
export { deleteEmptyKey } from './store/delete-key.ts';
export type { Features } from './store/feature-levels.ts';
export { inOneSession, onOneConnection, sessionView, withWrites } from './store/one-connection.ts';
export { untilAnswered } from './store/until-answered.ts';
export { updateKey } from './store/update-key.ts';
export { isZooKeeperServing } from './zookeeper/zookeeper-probe.ts';
