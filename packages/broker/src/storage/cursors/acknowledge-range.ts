import { comparePositions, type Position } from '@daybook/proto';
import type { Cursor, ManagedLedger } from '../managed-ledger-api.ts';

/** The entries in (after, upTo]. */
export interface EntryRange {
  readonly after: Position;
  readonly upTo: Position;
}

/** What leaves a backlog: everything up to a position, or the ranges between the delayed entries that stay. */
export type Expired = Position | readonly EntryRange[];

export function acknowledgeExpired(cursor: Cursor, expired: Expired): void {
  if ('ledgerId' in expired) cursor.acknowledgeUpTo(expired);
  else for (const { after, upTo } of expired) cursor.acknowledgeUnread(after, upTo);
}

/** Acknowledges the entries in (after, upTo], and none before them. */
export function acknowledgeRange(log: ManagedLedger, cursor: Cursor, { after, upTo }: EntryRange): void {
  if (comparePositions(cursor.markDelete, after) >= 0) cursor.acknowledgeUpTo(upTo);
  else for (let at = log.next(after), left = log.countBetween(after, upTo); left > 0; left--, at = log.next(at)) cursor.acknowledge(at);
}
