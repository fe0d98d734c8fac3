import { comparePositions, type EntryId, type Position } from '@daybook/proto';
import { partitionPointAsync } from '@daybook/runtime/internal';
import { storedAtMs } from '../../features/subscriptions/reading/entry-times.ts';
import type { Cursor, ManagedLedger } from '../../storage/managed-ledger-api.ts';
import type { Cut, Delays } from '../base/delays.ts';

/**
 * The cut that leaves at most `bytesMax` of a backlog with delayed entries. Messages go in the order in which they became due, so a job
 * that has just become due is the last to go, wherever it is stored. The cursor's delays must have been loaded.
 */
export async function cutToSize(log: ManagedLedger, delays: Delays, cursor: Cursor, bytesMax: number, nowMs: number): Promise<Cut> {
  const from = delays.undelayedMark(cursor);
  const share = delays.shareOf(cursor);
  const count = log.countBetween(from, log.lastConfirmed);
  const due = (delays.of(cursor)?.dueBy(nowMs, nowMs) ?? []).sort((a, b) => b.dueMs - a.dueMs || comparePositions(b.position, a.position));
  const undelayedBytesAfter = async (position: Position): Promise<number> => {
    await log.measureBytesAfter(position);
    return share * Math.max(0, log.bytesAfter(position) - delays.bytesAfter(position));
  };
  const leavesTooMuch = async (takenCount: number): Promise<boolean> => {
    const upTo = advance(log, from, takenCount);
    const firstLeft = await log.readOne(log.next(upTo));
    const sinceMs = firstLeft === undefined ? nowMs : storedAtMs(log, firstLeft);
    const dueBytes = due.reduce((sum, { dueMs, bytes }) => (dueMs > sinceMs ? sum + bytes : sum), 0);
    return dueBytes + (await undelayedBytesAfter(upTo)) > bytesMax;
  };
  const upTo = advance(log, from, await partitionPointAsync(0, count, leavesTooMuch));
  let roomBytes = bytesMax - (await undelayedBytesAfter(upTo));
  for (const { position, dueMs, bytes } of due) {
    roomBytes -= bytes;
    if (roomBytes < 0) return { upTo, dueByMs: dueMs, tiesUpTo: position };
  }
  return { upTo, dueByMs: Number.NEGATIVE_INFINITY };
}

/** The position so many entries after another one. */
function advance(log: ManagedLedger, from: Position, count: number): Position {
  let position = from;
  for (let leftCount = count; leftCount > 0 && log.countBetween(position, log.lastConfirmed) > 0;) {
    const { ledgerId, entryId } = log.next(position);
    const stepCount = Math.min(leftCount, (log.ledger(ledgerId)?.entries ?? 0) - entryId);
    position = { ledgerId, entryId: (entryId + stepCount - 1) as EntryId };
    leftCount -= stepCount;
  }
  return position;
}
