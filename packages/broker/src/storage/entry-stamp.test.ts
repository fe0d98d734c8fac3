import t from 'tap';
import { blankStamp, LedgerStamp, stampIn } from './entry-stamp.ts';

t.test('a stamp reads back unchanged on both sides of every varint boundary', async (t) => {
  for (let bits = 7; bits <= 49; bits += 7) {
    for (const value of [2 ** (bits - 7), 2 ** bits - 1]) {
      const entry = Buffer.from(blankStamp);
      const messagesCount = Math.min(value, 2 ** 35 - 1);
      new LedgerStamp().add(entry, { messagesCount, publishTimeMs: value }, value);
      t.same(stampIn(entry), { storedAtMs: value, messagesCount, publishTimeMaxMs: value, hasChunks: false, hasDelays: false });
    }
  }
});

t.test('a stamp keeps its stored format', async (t) => {
  const entry = Buffer.from(blankStamp);
  new LedgerStamp().add(entry, { messagesCount: 300, publishTimeMs: 2 ** 28 }, 2 ** 42 + 1);
  t.equal(entry.toString('hex'), ['0e0200000018', '0881808080808001', '68ac82808000', '7080808080818000', '7802'].join(''));
});

t.test('a stamp tells of delays from the first on, and says nothing about them beside chunks or from an earlier release', async (t) => {
  const stamp = new LedgerStamp();
  const stamped = [{ dueMs: 9 }, {}, { messagesCount: 0 }].map((facts) => {
    const entry = Buffer.from(blankStamp);
    stamp.add(entry, { messagesCount: 1, publishTimeMs: 1, ...facts }, 1);
    return entry;
  });
  t.strictSame(
    [...stamped, blankStamp].map((entry) => stampIn(entry)?.hasDelays),
    [true, true, undefined, undefined],
  );
});
