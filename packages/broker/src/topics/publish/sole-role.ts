import type { ManagedLedger } from '../../storage/managed-ledger-api.ts';
import { soleRoleKey } from '../base/log-properties.ts';

/* A log records the role of its first producer if that took exclusive access, until a producer of another role connects. */

type Log = Pick<ManagedLedger, 'properties' | 'lastConfirmed' | 'lastTrimmed' | 'entriesCount'>;

/** Keeps a log that has had a producer, but no message, from being taken by a later role. Persisted. */
const noRole = '';

function wasNeverWritten({ lastConfirmed, lastTrimmed, entriesCount }: Log): boolean {
  return lastConfirmed.entryId < 0 && lastTrimmed === undefined && entriesCount === 0;
}

/** Whether the log is known never to have had a producer of another role. */
export function isOnlyOf(log: Log, role: string): boolean {
  const recorded = log.properties.get(soleRoleKey);
  return recorded === undefined ? wasNeverWritten(log) : recorded === role && role !== noRole;
}

/** What the log has to record before a producer of `role` publishes. `isAlone` says that nobody else can be appending. */
export function soleRoleWith(log: Log, role: string | undefined, isAlone: boolean): string | undefined {
  const recorded = log.properties.get(soleRoleKey);
  if (recorded === role || recorded === noRole) return recorded;
  if (!wasNeverWritten(log)) return undefined;
  return recorded === undefined && isAlone ? role : noRole;
}

export function recordSoleRole(all: Map<string, string>, soleRole: string | undefined): void {
  if (soleRole === undefined) all.delete(soleRoleKey);
  else all.set(soleRoleKey, soleRole);
}
