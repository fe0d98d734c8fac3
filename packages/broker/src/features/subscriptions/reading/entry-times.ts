import { comparePositions, type EntryId, type Position } from '@daybook/proto';
import { partitionPointAsync } from '@daybook/runtime/internal';
import type { ChainLedger } from '../../../storage/chain/ledger-chain.ts';
import type { EntryStamp } from '../../../storage/entry-stamp.ts';
import type { ManagedLedger, StoredEntry } from '../../../storage/managed-ledger-api.ts';
import { entriesOf } from '../../../storage/read/entries-of.ts';
import { EntryDelivery } from '../base/decoded-entry.ts';

/* Finds entries by time. Deletion follows the broker's clock, and seeking follows the producers' publish times. */

/** How far ahead a producer's clock may have been for a seek to find its messages in a ledger without stamps. */
const clockLeadMaxMs = 60_000;

/** The latest time at which an entry of this ledger can have been stored; Infinity if nothing records it. */
function storedByMs({ lastStamp, closedAtMs }: ChainLedger): number {
  return lastStamp?.storedAtMs ?? (closedAtMs || Number.POSITIVE_INFINITY);
}

/** When the broker stored the entry. Without a stamp, it is as young as the end of its ledger. */
export function storedAtMs(log: Pick<ManagedLedger, 'ledger'>, { position, stamp }: StoredEntry): number {
  if (stamp !== undefined) return stamp.storedAtMs;
  const ledger = log.ledger(position.ledgerId);
  return ledger === undefined ? Number.POSITIVE_INFINITY : storedByMs(ledger);
}

/** The end of the oldest ledgers whose entries were all stored before this time. It takes no reads. */
export function lastLedgerStoredBefore(log: ManagedLedger, timeMs: number): Position {
  let last = log.beforeFirst;
  for (const ledger of log.ledgers()) {
    if (ledger.entries === 0) continue;
    if (storedByMs(ledger) >= timeMs) break;
    last = lastOf(ledger);
  }
  return last;
}

/** The last entry that, like all before it, was certainly stored before this time. */
export async function lastStoredBefore(log: ManagedLedger, timeMs: number): Promise<Position> {
  const ledger = log.ledgers().find((one) => one.entries > 0 && storedByMs(one) >= timeMs);
  if (ledger === undefined) return log.lastConfirmed;
  const count = await countBelow(log, ledger, (stamp) => stamp.storedAtMs < timeMs);
  return log.previous(at(ledger, count));
}

/**
 * The position before the first entry that was published at this time or later; the end of the log if there is none.
 * A cursor with this mark misses no such entry, in whatever order the publish times are.
 */
export async function beforeFirstPublished(log: ManagedLedger, timeMs: number): Promise<Position> {
  const { lastConfirmed } = log;
  const isMatch = (entry: StoredEntry | undefined): boolean => entry !== undefined && (publishTimeOf(entry) ?? -1) >= timeMs;
  let previousClosedMs = 0;
  for (const ledger of log.ledgers()) {
    const { lastStamp, entries } = ledger;
    const isAllLater = previousClosedMs >= timeMs;
    previousClosedMs = ledger.closedAtMs;
    if (entries === 0 || (lastStamp?.publishTimeMaxMs ?? storedByMs(ledger) + clockLeadMaxMs) < timeMs) continue;
    // A restore or import has stored old messages late. Sampling them spares reading the whole log.
    if (lastStamp === undefined && isAllLater && !isMatch(await log.readOne(at(ledger, 0))) && !isMatch(await log.readOne(lastOf(ledger)))) continue;
    const count = await countBelow(log, ledger, (stamp) => stamp.publishTimeMaxMs < timeMs);
    if (count < entries && isMatch(await log.readOne(at(ledger, count)))) return log.previous(at(ledger, count));
    for await (const entry of entriesOf(log, at(ledger, count - 1), lastOf(ledger))) if (isMatch(entry)) return log.previous(entry.position);
  }
  return comparePositions(lastConfirmed, log.beforeFirst) < 0 ? log.beforeFirst : lastConfirmed;
}

export function publishTimeOf(entry: StoredEntry): number | undefined {
  return new EntryDelivery(entry).message?.metadata.publishTimeMs;
}

/** Undefined unless the entry was stored before its time. */
export function dueMsOf(entry: StoredEntry): number | undefined {
  const deliverAtMs = new EntryDelivery(entry).message?.metadata.deliverAtMs ?? 0;
  return deliverAtMs > (entry.stamp?.storedAtMs ?? 0) ? deliverAtMs : undefined;
}

/** How many of the ledger's first entries are certain to be below a bound. An entry without a stamp proves nothing. */
function countBelow(log: ManagedLedger, ledger: ChainLedger, isBelow: (stamp: EntryStamp) => boolean): Promise<number> {
  return partitionPointAsync(0, ledger.lastStamp === undefined ? 0 : ledger.entries, async (entryId) => {
    const stamp = (await log.readOne(at(ledger, entryId)))?.stamp;
    return stamp !== undefined && isBelow(stamp);
  });
}

function at({ ledgerId }: ChainLedger, entryId: number): Position {
  return { ledgerId, entryId: entryId as EntryId };
}

function lastOf(ledger: ChainLedger): Position {
  return at(ledger, ledger.entries - 1);
}
