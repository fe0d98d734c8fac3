import t from 'tap';
import type { InternalStats } from './answers.ts';
import { ledgerRecord, stretchesOf } from './positions.ts';

/** Ledgers with so many entries each; the last one is open, so that its own number says nothing. */
function statsOf(entries: readonly number[]): Pick<InternalStats, 'ledgers' | 'lastConfirmedEntry'> {
  return {
    ledgers: entries.map((count, index) => ({ ledgerId: 10 * (index + 1), entries: index === entries.length - 1 ? 0 : count, size: 0 })),
    lastConfirmedEntry: `${10 * entries.length}:${(entries.at(-1) ?? 0) - 1}`,
  };
}

t.test('acknowledged with holes, over two ledgers → each stretch with its entries', async (t) => {
  const cursor = { markDeletePosition: '10:1', readPosition: '20:4', individuallyDeletedMessages: '[(10:2..10:3],(20:-1..20:1]]' };
  t.match(stretchesOf(statsOf([5, 4]), cursor), [
    { isAcknowledged: false, entriesCount: 1 },
    { isAcknowledged: true, entriesCount: 1 },
    { isAcknowledged: false, entriesCount: 1 },
    { isAcknowledged: true, entriesCount: 2 },
    { isAcknowledged: false, entriesCount: 2 },
  ]);
});

t.test('the record of a ledger whose bookie was replaced → both ensembles', async (t) => {
  const metadata =
    'LedgerMetadata{formatVersion=3, state=CLOSED, length=9, ensembles={0=[b1:3181, b2:3181], 51=[b1:3181, b3:3181]}, customMetadata={a=b}}';
  t.same(ledgerRecord(metadata), {
    state: 'CLOSED',
    segments: [
      { firstEntryId: 0, bookies: ['b1:3181', 'b2:3181'] },
      { firstEntryId: 51, bookies: ['b1:3181', 'b3:3181'] },
    ],
  });
});
