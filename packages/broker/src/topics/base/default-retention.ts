import { comparePositions, type Position } from '@daybook/proto';
import type { AgeLimits } from '../../cluster/policies/ageing.js';
import { lastLedgerStoredBefore } from '../../features/subscriptions/reading/entry-times.js';
import { isSubscriptionCursor } from '../../storage/cursor-kinds.js';
import type { ManagedLedger } from '../../storage/managed-ledger-api.js';
import { lastLedgerBeyond } from './entry-sizes.js';
import { waitedKey } from './log-properties.js';

/*
 * What a topic keeps if nobody has configured a retention: everything without a subscription, and otherwise consumed messages for a while.
 *
 * The time counts from the consumption, so that clearing an old backlog can be undone too. Most messages are consumed at once, and
 * their age is a good enough measure. For the others, the log records that they were still waiting. That record is written
 * before they are consumed, so no acknowledgement waits for it and no crash loses it.
 */

/** The messages after the position may have been unconsumed until the time. Persisted. */
type Wait = readonly [ledgerId: number, entryId: number, untilMs: number];
type Retention = AgeLimits['retention'];

/** A message that is consumed sooner counts as consumed when it was stored. Loaded topics look for later ones this often. */
export const promptMs: number = 30 * 60_000;
/** A backlog costs one metadata write in this time. */
const waitStepMs = 6 * 3_600_000;

/** The position after which the log keeps its entries; undefined if the cursors alone decide. */
export function keptByDefault(log: ManagedLedger, { ageMs, bytes }: Retention, nowMs: number, isSpaceShort: boolean): Position | undefined {
  const consumed = consumedUpTo(log);
  if (consumed === undefined) return log.beforeFirst;
  if (isSpaceShort) return undefined;
  const waited = waitsIn(log.properties).flatMap((wait) => (wait[2] > nowMs - ageMs ? positionOf(wait) : []));
  const old = [lastLedgerStoredBefore(log, nowMs - ageMs), ...waited].sort(comparePositions)[0] as Position;
  const surplus = lastLedgerBeyond(log, bytes + log.bytesAfter(consumed));
  return comparePositions(old, surplus) > 0 ? old : surplus;
}

/** Records that old messages are still unconsumed, unless a record says so already. */
export async function recordWaiting(log: ManagedLedger, { ageMs }: Retention, nowMs: number): Promise<void> {
  const consumed = consumedUpTo(log) ?? log.beforeFirst;
  if (log.countBetween(consumed, lastLedgerStoredBefore(log, nowMs - promptMs)) === 0) return;
  const waits = waitsIn(log.properties);
  if (waits.some((wait) => wait[2] >= nowMs + promptMs && comparePositions(positionOf(wait), consumed) <= 0)) return;
  const earlier = waits.filter((wait) => wait[2] > nowMs - ageMs && comparePositions(positionOf(wait), consumed) < 0);
  const text = JSON.stringify([...earlier, [consumed.ledgerId, consumed.entryId, Math.ceil(nowMs + waitStepMs)]]);
  await log.setProperties((all) => all.set(waitedKey, text));
}

/** The latest time at which a message of this ledger is recorded as unconsumed, or 0. */
export function waitedUntilMs(properties: ReadonlyMap<string, string>, ledgerId: number): number {
  return Math.max(0, ...waitsIn(properties).flatMap((wait) => (wait[0] <= ledgerId ? wait[2] : [])));
}

/** The mark of the slowest durable subscription; undefined without one. */
function consumedUpTo(log: ManagedLedger): Position | undefined {
  let slowest: Position | undefined;
  for (const cursor of log.cursors.values())
    if (isSubscriptionCursor(cursor) && (slowest === undefined || comparePositions(cursor.markDelete, slowest) < 0)) slowest = cursor.markDelete;
  return slowest;
}

function waitsIn(properties: ReadonlyMap<string, string>): Wait[] {
  return JSON.parse(properties.get(waitedKey) ?? '[]') as Wait[];
}

function positionOf([ledgerId, entryId]: Wait): Position {
  return { ledgerId, entryId } as Position;
}
