import { comparePositions, type Position } from '@daybook/proto';
import type { Cursor, ManagedLedger } from '../managed-ledger-api.ts';

/** Acknowledges the entries in (after, upTo], and none before them. */
export function acknowledgeRange(log: ManagedLedger, cursor: Cursor, { after, upTo }: { after: Position; upTo: Position }): void {
  if (comparePositions(cursor.markDelete, after) >= 0) cursor.acknowledgeUpTo(upTo);
  else for (let at = log.next(after), left = log.countBetween(after, upTo); left > 0; left--, at = log.next(at)) cursor.acknowledge(at);
}
