import * as fc from 'fast-check';
import t from 'tap';
import { SentEntries, sendsIn } from './sent-entries.ts';

const entry = fc.record({
  skipsId: fc.constantFrom(0, 0, 0, 3, 16_380),
  skipsEntry: fc.constantFrom(0, 0, 0, 2),
  rolls: fc.constantFrom(false, false, false, true),
  distances: fc.constantFrom([0], [0], [0, 1], [0, 1, 2], [0, 2, 5]),
});

t.test('any entries of a producer → the records name exactly the entries of the wanted ids', async () => {
  await fc.assert(
    fc.property(fc.array(entry, { maxLength: 40 }), fc.nat(60), fc.nat(40_000), (entries, from, length) => {
      const sent = new SentEntries('p');
      const first = 10 ** 15 + from;
      const last = 10 ** 15 + from + length;
      const expected = [];
      let ledgerId = 5;
      let entryId = 0;
      let id = 10 ** 15;
      for (const { skipsId, skipsEntry, rolls, distances } of entries) {
        if (rolls) {
          ledgerId = ledgerId + 1;
          entryId = 0;
        }
        entryId += skipsEntry;
        const ids = distances.map((distance) => id + skipsId + distance);
        const batched = ids.map((one) => ({ sequenceId: BigInt(one) }));
        const batch = ids.length > 1 && { messagesInBatch: ids.length, highestSequenceId: batched.at(-1).sequenceId, batched };
        sent.published(Buffer.alloc(0), { sequenceId: batched[0].sequenceId, ...batch });
        sent.stored(ledgerId, entryId, 1);
        if (ids[0] <= last && ids.at(-1) >= first) expected.push([ledgerId, entryId, ids.map((one) => one - first)]);
        entryId = entryId + 1;
        id = ids.at(-1) + 1;
      }
      return JSON.stringify(sent.take().flatMap(([, record]) => [...sendsIn(record, first, last)])) === JSON.stringify(expected);
    }),
  );
});

t.test('entries in flight and failed ones → not recorded; like entries → one repeated step', async (t) => {
  const sent = new SentEntries('p');
  for (let id = 0n; id < 1003n; id++) sent.published(Buffer.alloc(0), { sequenceId: id });
  sent.stored(1, 0, 1000);
  sent.failed(2);
  t.same(sent.take(), [[0, '[[1,0,0,1],1,-998]']]);
  sent.stored(2, 0, 1);
  t.same(sent.take(), [[0, '[[2,0,1002,1]]']]);
});
