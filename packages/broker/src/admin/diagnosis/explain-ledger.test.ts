import type { RegisteredBookie } from '@daybook/metadata';
import type { BookieId, EntryId, LedgerId, LedgerMetadata } from '@daybook/proto';
import t from 'tap';
import { explainLedger } from './explain-ledger.ts';

const ids = (...names: string[]) => names as BookieId[];
const closed = {
  ensembleSize: 3,
  writeQuorumSize: 2,
  ackQuorumSize: 2,
  state: 'CLOSED',
  lastEntryId: 99 as EntryId,
  segments: [
    { firstEntryId: 0 as EntryId, ensemble: ids('b1', 'b2', 'b3') },
    { firstEntryId: 50 as EntryId, ensemble: ids('b1', 'b4', 'b3') },
  ],
} as unknown as LedgerMetadata;
const open: LedgerMetadata = { ...closed, state: 'OPEN', lastEntryId: -1 as EntryId };

/** `b2-`: up, and takes nothing. */
function bookies(...up: string[]) {
  const list = up.map((name) => ({ bookieId: name.replace('-', ''), isWritable: !name.endsWith('-') }) as RegisteredBookie);
  return { list: () => list, get: (id: BookieId) => list.find(({ bookieId }) => bookieId === id) };
}

const cases: [string, LedgerMetadata, string[], object[]][] = [
  ['all are up', closed, ['b1', 'b2', 'b3', 'b4'], [{ code: 'healthy' }]],
  ['one copy less', closed, ['b1', 'b3', 'b4'], [{ code: 'fewer-copies', bookies: ['b2'] }]],
  [
    'both copies of some are down',
    closed,
    ['b1', 'b4'],
    [{ code: 'unreadable', bookies: ['b2', 'b3'], firstEntryId: 0, text: /^1 of 3 entries from 0 to 49/ }],
  ],
  ['no bookie for the open one', open, ['b1', 'b3'], [{ code: 'write-quorum-lost', bookies: ['b4'], text: /b4 \(down\)/ }]],
  ['a full one', open, ['b1', 'b3', 'b4-', 'b2-'], [{ code: 'write-quorum-lost', text: /b4 \(read-only\)/, wayOut: /add 1 more/ }]],
  ['another one takes its place', open, ['b1', 'b2', 'b3', 'b5'], [{ code: 'fewer-copies', bookies: ['b4'] }]],
];

for (const [name, metadata, up, expected] of cases) {
  t.test(`explain a ledger: ${name}`, async (t) => {
    const reasons = explainLedger(7 as LedgerId, metadata, bookies(...up));
    t.match(reasons, expected);
    t.equal(reasons.length, expected.length);
  });
}
