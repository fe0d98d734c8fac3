export { readAuditor } from './auditor.ts';
export {
  type AutoRecovery,
  type AutoRecoveryOptions,
  openRepairTools,
  type RateOptions,
  type RepairParts,
  type RepairTools,
  startAutoRecovery,
} from './auto-recovery.ts';
export { type DecommissionProgress, decommissionBookie } from './decommission.ts';
export { repairErrors } from './errors.ts';
export { deleteCookieOf, type LedgerReport, ledgersNaming, type RecoverProgress, recoverBookies } from './recover-bookies.ts';
export { createRepairPlacement } from './repair-placement.ts';
export { RepairRequests } from './repair-requests.ts';
export { type PeriodicCheck, periodicChecks, RepairSettings } from './repair-settings.ts';
export { countMarkedLedgers, UnderReplication } from './under-replication.ts';
