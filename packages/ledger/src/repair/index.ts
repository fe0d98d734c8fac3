export { readAuditor } from './auditor.js';
export {
  type AutoRecovery,
  type AutoRecoveryOptions,
  openRepairTools,
  type RateOptions,
  type RepairParts,
  type RepairTools,
  startAutoRecovery,
} from './auto-recovery.js';
export { type DecommissionProgress, decommissionBookie } from './decommission.js';
export { repairErrors } from './errors.js';
export { deleteCookieOf, type LedgerReport, ledgersNaming, type RecoverProgress, recoverBookies } from './recover-bookies.js';
export { createRepairPlacement } from './repair-placement.js';
export { RepairRequests } from './repair-requests.js';
export { type PeriodicCheck, periodicChecks, RepairSettings } from './repair-settings.js';
export { countMarkedLedgers, UnderReplication } from './under-replication.js';
