import { comparePositions, type Position } from '@daybook/proto';
import type { AgeLimits } from '../../cluster/policies/ageing.ts';
import { compactionKey } from '../../features/compaction/compaction.ts';
import { hasUsersFilter } from '../../features/subscriptions/base/subscription-id.ts';
import { isFiltered } from '../../features/subscriptions/reading/backlog-size.ts';
import type { ViewRecord } from '../../features/subscriptions/reading/compacted-view.ts';
import { lastLedgerStoredBefore } from '../../features/subscriptions/reading/entry-times.ts';
import { withheldAfter } from '../../features/subscriptions/withheld-messages.ts';
import { beforeAll, type Cursor, type ManagedLedger } from '../../storage/managed-ledger-api.ts';
import { earliestOf, latestOf } from '../../storage/position-order.ts';
import { deadLetterCursor, isSubscriptionCursor, waitingCursor } from '../../storage/stored-state.ts';
import { lastLedgerBeyond } from './entry-sizes.ts';
import { type Pass, passesIn, waitsIn } from './retention-records.ts';

/* The one rule that says why a topic keeps a message: docs/internals/managed-ledger.md. It reads only what the log stores. */

export type Retention = AgeLimits['retention'];
type CursorState = Pick<Cursor, 'name' | 'markDelete' | 'notes' | 'properties'>;

/** A log, whether it is open or not. */
export interface LogState {
  readonly cursors: ReadonlyMap<string, CursorState>;
  readonly properties: ReadonlyMap<string, string>;
}

/** Such a subscription decides on every message, so none waits beside it. A user's filter says nothing about other users' messages. */
export function endsWaiting(cursor: CursorState): boolean {
  return isSubscriptionCursor(cursor) && !hasUsersFilter(cursor);
}

/** The cursor whose backlog no subscription has been due. Without one, that holds for every message. */
export function waitingCursorOf<C>({ cursors }: { readonly cursors: ReadonlyMap<string, C> }): C | undefined {
  return cursors.get(deadLetterCursor) ?? cursors.get(waitingCursor);
}

/** The position before the oldest waiting message; undefined if none can wait. What has been compacted waits in the view instead. */
export function waitingAfter(log: LogState): Position | undefined {
  for (const cursor of log.cursors.values()) if (endsWaiting(cursor)) return undefined;
  const view = JSON.parse(log.properties.get(compactionKey) ?? 'null') as ViewRecord | null;
  return latestOf(waitingCursorOf(log)?.markDelete ?? beforeAll, view?.upTo);
}

/** No message up to here is waiting, owed or withheld. */
export function releasedUpTo(log: ManagedLedger): Position {
  let released = earliestOf(log.lastConfirmed, waitingAfter(log));
  for (const cursor of log.cursors.values())
    released = earliestOf(released, isSubscriptionCursor(cursor) ? cursor.markDelete : withheldAfter(cursor));
  return latestOf(log.beforeFirst, released);
}

/** Why a stored message is kept under the default retention. An explicit retention treats the last three alike. */
export function stateOf(log: ManagedLedger, position: Position, sinceMs: number): 'owed' | 'withheld' | 'waiting' | 'passed-over' | 'consumed' {
  const behind = [...log.cursors.values()].filter((cursor) => !cursor.isAcknowledged(position));
  const follows = (mark: Position | undefined): boolean => mark !== undefined && comparePositions(mark, position) < 0;
  if (behind.some(isSubscriptionCursor)) return 'owed';
  if (behind.some((cursor) => follows(withheldAfter(cursor)))) return 'withheld';
  if (follows(waitingAfter(log)) && waitingCursorOf(log)?.isAcknowledged(position) !== true) return 'waiting';
  const isPassed = passesIn(log.properties, sinceMs).some(({ after, upTo }) => follows(after) && !follows(upTo));
  return isPassed ? 'passed-over' : 'consumed';
}

/** The position after which trimming keeps the entries, besides those that a cursor holds by itself. */
export function keptAfter(log: ManagedLedger, retention: Retention, nowMs: number, isSpaceShort: boolean): Position {
  if (retention.isDefault) return earliestOf(releasedUpTo(log), keptByDefault(log, retention, nowMs, isSpaceShort));
  const { ageMs, bytes } = retention;
  let kept = ageMs === 0 || bytes === 0 ? log.lastConfirmed : latestOf(lastLedgerStoredBefore(log, nowMs - ageMs), lastLedgerBeyond(log, bytes));
  for (const cursor of log.cursors.values()) kept = earliestOf(kept, withheldAfter(cursor));
  return kept;
}

/** Released messages stay for a time. The size limit and short space apply only to those that somebody has received or discarded. */
function keptByDefault(log: ManagedLedger, { ageMs, bytes }: Retention, nowMs: number, isSpaceShort: boolean): Position {
  const released = releasedUpTo(log);
  const passes = passesIn(log.properties, nowMs - ageMs).filter(({ upTo }) => log.countBetween(log.beforeFirst, upTo) > 0);
  const afterPass = ({ after }: Pass): Position => after;
  if (isSpaceShort) return earliestOf(released, ...passes.filter((pass) => !givesWay(log, pass, released)).map(afterPass));
  const old = earliestOf(lastLedgerStoredBefore(log, nowMs - ageMs), ...waitsIn(log.properties, nowMs - ageMs));
  const surplus = earliestOf(lastLedgerBeyond(log, bytes + log.bytesAfter(released)), receivedUpTo(log));
  return earliestOf(latestOf(old, surplus), ...passes.map(afterPass));
}

/** Ledgers go in order, so a few messages that were passed over must not fill the disks with the consumed ones behind them. */
function givesWay(log: ManagedLedger, { after, upTo, isRequested }: Pass, released: Position): boolean {
  const fromStart = log.bytesAfter(latestOf(log.beforeFirst, after));
  const fromEnd = log.bytesAfter(upTo);
  return isRequested || fromEnd - log.bytesAfter(released) > fromStart - fromEnd;
}

/** Later messages may have been released by filters or by compaction alone, which keep no record of what they pass over. */
function receivedUpTo(log: ManagedLedger): Position | undefined {
  const deciding = [...log.cursors.values()].filter(endsWaiting);
  if (deciding.length === 0) return waitingCursorOf(log)?.markDelete ?? log.beforeFirst;
  return deciding.every(isFiltered) ? log.beforeFirst : undefined;
}
