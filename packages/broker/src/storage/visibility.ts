import { comparePositions, type Position } from '@daybook/proto';
import type { Cursor, ManagedLedger } from './managed-ledger-api.ts';

/* Read-committed isolation. Whatever shows a log's entries to users goes through these. */

const skippedAtOnceMax = 10_000;

/** True from the first entry of the oldest open transaction on. */
export function isHeld({ visibility }: ManagedLedger, position: Position): boolean {
  return visibility?.heldFrom !== undefined && comparePositions(position, visibility.heldFrom) >= 0;
}

export function isAborted({ visibility }: ManagedLedger, position: Position): boolean {
  return visibility?.aborted.has(position) === true;
}

/** Checks an entry that was read in an earlier turn. The log forgets the aborts of a ledger that was trimmed since. */
export function isAbortedOrTrimmed(log: ManagedLedger, position: Position): boolean {
  return isAborted(log, position) || comparePositions(position, log.beforeFirst) <= 0;
}

/** True if the log still knows that every trimmed entry after this position was aborted. */
export function hasOnlyTrimmedAborts({ visibility, lastTrimmed }: ManagedLedger, after: Position): boolean {
  if (visibility === undefined || lastTrimmed?.ledgerId !== after.ledgerId) return false;
  let left = lastTrimmed.entryId - after.entryId;
  if (left > skippedAtOnceMax) return false;
  for (const position of visibility.aborted.after(after)) if (comparePositions(position, lastTrimmed) > 0 || --left === 0) break;
  return left === 0;
}

/** Up to here, every entry is either visible or aborted, permanently. */
export function lastStable(log: ManagedLedger): Position {
  const heldFrom = log.visibility?.heldFrom;
  return heldFrom === undefined ? log.lastConfirmed : log.previous(heldFrom);
}

/** The last visible entry, or a position before the first entry. */
export function lastReadable(log: ManagedLedger): Position {
  let position = lastStable(log);
  while (isAborted(log, position) && comparePositions(position, log.beforeFirst) > 0) position = log.previous(position);
  return position;
}

/** Whether the cursor has nothing to deliver here. An aborted entry is acknowledged on the way. */
export function isPassed(log: ManagedLedger, cursor: Cursor, position: Position): boolean {
  if (isAborted(log, position)) cursor.acknowledge(position);
  return cursor.isAcknowledged(position);
}

/** Takes aborted entries out of the backlog of a new or reset cursor, up to a limit. {@link isPassed} handles the rest. */
export function skipAborted({ visibility }: ManagedLedger, cursor: Cursor): void {
  let left = skippedAtOnceMax;
  for (const position of visibility?.aborted.after(cursor.markDelete) ?? []) {
    if (left-- === 0) return;
    cursor.acknowledge(position);
  }
}
