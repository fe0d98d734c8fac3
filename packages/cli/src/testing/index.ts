// The commands' code that the simulator runs.

export { connectLedgers } from '../members/connect-ledgers.ts';
export { awaitCurrentMetadata } from '../servers/current-metadata.ts';
export { applyText, exportedState } from '../tools/apply/apply.ts';
export { BrokerCalls, type Surroundings } from '../tools/backup/broker-calls.ts';
export { Repository } from '../tools/backup/repository.ts';
export { restoreBackup } from '../tools/backup/restore-backup.ts';
export { takeBackup } from '../tools/backup/take-backup.ts';
