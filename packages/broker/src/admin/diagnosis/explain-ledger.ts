import type { BookieRegistry } from '@daybook/metadata';
import type { BookieId, LedgerId, LedgerMetadata, LedgerSegment } from '@daybook/proto';
import type { Reason } from '../../common/contract/explanation.ts';

type Bookies = Pick<BookieRegistry, 'get' | 'list'>;

/** Whether a ledger can be read, and written if it is open: from its record and the bookies that are up. */
export function explainLedger(ledgerId: LedgerId, metadata: LedgerMetadata, bookies: Bookies): Reason[] {
  const { state, segments } = metadata;
  const reasons = segments.flatMap((segment, index) => unreadable(metadata, segment, segments[index + 1], bookies));
  const last = segments.at(-1);
  if (state === 'OPEN' && last !== undefined) reasons.push(...unwritable(metadata, last, bookies));
  if (reasons.length > 0) return reasons;
  const missing = [...new Set(segments.flatMap(({ ensemble }) => ensemble))].filter((one) => bookies.get(one) === undefined);
  if (missing.length > 0) {
    const text = `ledger ${ledgerId} is readable but under-replicated: ${missing.join(', ')} down`;
    return [{ code: 'fewer-copies', text, wayOut: 'restart these bookies; daybook autorecovery restores replicas automatically', bookies: missing }];
  }
  return [
    {
      code: 'healthy',
      text: `ledger ${ledgerId} is fully replicated, and is ${state === 'OPEN' ? 'open for writes' : 'complete'}`,
      wayOut: undefined,
    },
  ];
}

/** The bookies of one write set after the other: entry n is on those from n on, around the ensemble. */
function writeSets({ writeQuorumSize }: LedgerMetadata, { ensemble }: LedgerSegment): BookieId[][] {
  return ensemble.map((_, first) => Array.from({ length: writeQuorumSize }, (_one, i) => ensemble[(first + i) % ensemble.length] as BookieId));
}

function unreadable(metadata: LedgerMetadata, segment: LedgerSegment, next: LedgerSegment | undefined, bookies: Bookies): Reason[] {
  const lost = writeSets(metadata, segment).filter((set) => set.every((one) => bookies.get(one) === undefined));
  const lastEntryId = next === undefined ? metadata.lastEntryId : next.firstEntryId - 1;
  if (lost.length === 0 || (metadata.state === 'CLOSED' && lastEntryId < segment.firstEntryId)) return [];
  const missing = [...new Set(lost.flat())];
  const share = lost.length === segment.ensemble.length ? 'entries' : `${lost.length} of ${segment.ensemble.length} entries`;
  const range = `from ${segment.firstEntryId} to ${lastEntryId < 0 ? 'the end' : lastEntryId}`;
  return [
    {
      code: 'unreadable',
      text: `${share} ${range} cannot be read: every bookie that has them is down (${missing.join(', ')})`,
      wayOut: 'restart one of these bookies with its disks',
      bookies: missing,
      firstEntryId: segment.firstEntryId,
    },
  ];
}

function unwritable(metadata: LedgerMetadata, segment: LedgerSegment, bookies: Bookies): Reason[] {
  const { ackQuorumSize } = metadata;
  const takes = (one: BookieId) => bookies.get(one)?.isWritable === true;
  const missing = segment.ensemble.filter((one) => !takes(one));
  const spares = bookies.list().filter(({ bookieId, isWritable }) => isWritable && !segment.ensemble.includes(bookieId));
  const isLost = writeSets(metadata, segment).some((set) => set.filter(takes).length < ackQuorumSize);
  if (!isLost || spares.length >= missing.length) return [];
  const names = missing.map((one) => `${one} (${bookies.get(one) === undefined ? 'down' : 'read-only'})`).join(', ');
  return [
    {
      code: 'write-quorum-lost',
      text: `writes are blocked: the ack quorum is ${ackQuorumSize}, and of ${segment.ensemble.join(', ')} these are not writable: ${names}`,
      wayOut: `start these bookies, free space on their disks, or add ${missing.length - spares.length} more`,
      bookies: missing,
      ackQuorumSize,
    },
  ];
}
