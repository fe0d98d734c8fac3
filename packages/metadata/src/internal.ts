// Shared with Daybook's other packages. Not public API: any release may change it.

export { type BookieScaling, isScalingStale, readBookieScaling, writeBookieScaling } from './bookie-scaling.js';
export { deleteEmptyKey } from './delete-key.js';
export type { Features } from './feature-levels.js';
export { advanceLedgerIds, blockStartOf, counterPathOf, wasAcceptedBetween, whyIdsAreOlder } from './ledger-ids.js';
export { checkNoOldMembers } from './old-members.js';
export { inOneSession, onOneConnection, sessionView, withWrites } from './one-connection.js';
export { keepZoneRecorded, locationOfZone, type PlacementFacts, readPlacementFacts, recordZone, updatePlacementFacts } from './placement-facts.js';
export { rebalanceRateDefault } from './rebalancing.js';
export { callForReports, callRoll } from './roll-call.js';
export {
  acceptRollback,
  type BookieReport,
  declareRollback,
  leaveBlockOf,
  publishReport,
  type ReportedLedger,
  type Rollback,
  readReport,
  readRollback,
  renewReport,
  resolveRollback,
  withdrawReport,
} from './rollback.js';
export { RollbackGuard } from './rollback-guard.js';
export { untilAnswered } from './until-answered.js';
export { updateKey } from './update-key.js';
export { isZooKeeperServing } from './zookeeper-probe.js';
