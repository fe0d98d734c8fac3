import { type EntryId, type LedgerId, noEntry, type Position } from '@daybook/proto';
import type { ManagedLedger } from '../managed-ledger/managed-ledger-api.js';
import { EntryDelivery } from '../subscription/consumer.js';

/** The last message that was published before a time: a cursor with this mark begins with the first one published then or later. By halves, as times rise. */
export async function lastPublishedBefore(log: ManagedLedger, timeMs: number, { isForTrimming = false } = {}): Promise<Position> {
  const { ledgers } = log.internalStats();
  const { beforeFirst, lastConfirmed } = log;
  const positionAt = (index: number): Position => {
    let rest = index;
    for (const { ledgerId, entries } of ledgers) {
      if (rest < entries) return { ledgerId: ledgerId as LedgerId, entryId: rest as EntryId };
      rest -= entries;
    }
    return lastConfirmed;
  };
  let low = 0;
  let high = lastConfirmed.entryId === noEntry ? 0 : log.countBetween(beforeFirst, lastConfirmed);
  // Offloaded ledgers have their last publish time in the metadata. Only whole ledgers are trimmed, so retention never reads an object.
  for (const { entries, offloaded } of ledgers) {
    if (offloaded?.lastPublishTimeMs === undefined) break;
    if (offloaded.lastPublishTimeMs >= timeMs) {
      high = isForTrimming ? low : low + entries - 1;
      break;
    }
    low += entries;
  }
  while (low < high) {
    const middle = Math.floor((low + high) / 2);
    const entry = await log.readOne(positionAt(middle));
    // What is gone meanwhile was older, and what is no message has no say.
    const publishTimeMs = entry && new EntryDelivery(entry).message?.metadata.publishTimeMs;
    if (publishTimeMs === undefined || publishTimeMs < timeMs) low = middle + 1;
    else high = middle;
  }
  return low === 0 ? beforeFirst : positionAt(low - 1);
}
