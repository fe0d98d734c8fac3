import type { ManagedLedger } from '../../storage/managed-ledger-api.ts';
import { soleRoleKey } from '../base/log-properties.ts';

/* A log records the role that took exclusive access before its first message, until a producer of another role connects. */

type Log = Pick<ManagedLedger, 'properties' | 'lastConfirmed' | 'lastTrimmed' | 'entriesCount'>;

function wasNeverWritten({ lastConfirmed, lastTrimmed, entriesCount }: Log): boolean {
  return lastConfirmed.entryId < 0 && lastTrimmed === undefined && entriesCount === 0;
}

/** Whether the log is known never to have had a message of another role. */
export function isOnlyOf(log: Log, role: string): boolean {
  return log.properties.get(soleRoleKey) === role || wasNeverWritten(log);
}

/** What the log has to record before a producer of `role` publishes. `isAlone` says that nobody else can be appending. */
export function soleRoleWith(log: Log, role: string | undefined, isAlone: boolean): string | undefined {
  return log.properties.get(soleRoleKey) === role || (isAlone && wasNeverWritten(log)) ? role : undefined;
}
