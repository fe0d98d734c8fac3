import type { EntryId, Position } from '@daybook/proto';
import { partitionPointAsync } from '@daybook/runtime/internal';
import type { ManagedLedger } from '../../storage/managed-ledger-api.ts';

/* Finds entries by the bytes that follow them. Deletion depends on the results, so none is an estimate. */

/** The end of the newest ledger that holds none of the last `bytesMax` bytes. */
export function lastLedgerBeyond(log: ManagedLedger, bytesMax: number): Position {
  let bytes = 0;
  for (const ledger of log.ledgers().reverse()) {
    if (bytes >= bytesMax) return { ledgerId: ledger.ledgerId, entryId: (ledger.entries - 1) as EntryId };
    bytes += ledger.bytes;
  }
  return log.beforeFirst;
}

/** The first entry after `from` that at most `bytesMax` bytes follow at the time of the call. More than that must follow `from`. */
export async function lastEntryBeyond(log: ManagedLedger, from: Position, bytesMax: number): Promise<Position> {
  const { ledgerId } = log.next(lastLedgerBeyond(log, bytesMax + 1));
  const at = (entryId: number): Position => ({ ledgerId, entryId: entryId as EntryId });
  const first = from.ledgerId === ledgerId ? from.entryId + 1 : 0;
  const last = (log.ledger(ledgerId)?.entries ?? 0) - 1;
  const startBytes = log.bytesAfter(at(-1));
  const isBeyond = async (entryId: number): Promise<boolean> => {
    const bytes = await log.measureBytesAfter(at(entryId));
    const appendedBytes = log.bytesAfter(at(-1)) - startBytes;
    return bytes - appendedBytes > bytesMax;
  };
  return at(await partitionPointAsync(first, last, isBeyond));
}
