import { type BookieCode, type EntryId, isNegative, type LedgerMetadata } from '@daybook/proto';
import { writeSet } from '../base/distribution.ts';
import { negativesNeeded, type QuorumSizes } from '../base/quorum.ts';

/** What one replica said about one entry: `damaged` is an answer whose digest or ids are wrong, `pending` no answer yet. */
export type ReplicaAnswer = BookieCode | 'DAMAGED' | 'PENDING';

/**
 * - `found`: one valid copy is enough, it is going to be written to Qa again;
 * - `absent`: enough explicit negatives that it was never acknowledged and, as they come from fenced bookies, never will be (rule "every read of a recovery fences" and "enough negatives");
 * - `undecided`: wait for more answers;
 * - `unknown`: all have answered and it is neither: recovery fails and is tried later.
 */
export type EntryVerdict = 'found' | 'absent' | 'undecided' | 'unknown';

/** Decides about an entry from the answers of its write set. */
export function judgeEntry(sizes: QuorumSizes, answers: readonly ReplicaAnswer[]): EntryVerdict {
  let negativesCount = 0;
  let isOpen = false;
  for (const answer of answers) {
    if (answer === 'OK') return 'found';
    if (answer === 'PENDING') isOpen = true;
    else if (answer !== 'DAMAGED' && isNegative(answer)) negativesCount++;
  }
  if (negativesCount >= negativesNeeded(sizes)) return 'absent';
  return isOpen ? 'undecided' : 'unknown';
}

/**
 * Whether fence replies prove what reading and rewriting would find: `newest` is the last entry, and an ack quorum has it. `ends` has
 * the last entry of each index that has stated `isEnd`: -1 for none, and undefined without such a statement. Only that one entry may be
 * unconfirmed, because a bookie's last entry says nothing about those before it.
 */
export function isProvenEnd(sizes: QuorumSizes, ends: readonly (number | undefined)[], known: { lastConfirmed: number; newest: number }): boolean {
  const { lastConfirmed, newest } = known;
  const statedFor = (entryId: number): number[] => writeSet(sizes, entryId as EntryId).flatMap((index) => ends[index] ?? []);
  if (newest > lastConfirmed + 1 || statedFor(newest + 1).length < negativesNeeded(sizes)) return false;
  if (newest === lastConfirmed) return true;
  const stated = statedFor(newest);
  // A replica that is known to lack the entry gets it from the rewrite.
  return stated.length >= sizes.ackQuorumSize && stated.every((end) => end === newest);
}

/** The closing record: recovery's own ensembles become visible only together with the end (rule "recovery keeps its changes to itself"). */
export function closedRecord(privateMetadata: LedgerMetadata, end: { lastEntryId: EntryId; length: number }): LedgerMetadata {
  return { ...privateMetadata, state: 'CLOSED', ...end };
}
