import assert from 'node:assert/strict';
import { ledgerId } from '@daybook/proto';
import * as fc from 'fast-check';
import t from 'tap';
import { makeBatch } from './testing/batches.ts';
import { UndurableEntries } from './undurable-entries.ts';

const ledger = ledgerId(5);
const batch = (first: number, count: number) => makeBatch({ ledger: 5, first, count });
const all = [{ first: 0, last: 99 }];

t.test('undurable entries: on their way → not told; durable → told', async (t) => {
  const entries = new UndurableEntries();
  const ids = entries.handed(batch(10, 5));
  t.strictSame(entries.without(ledger, all), [
    { first: 0, last: 9 },
    { first: 15, last: 99 },
  ]);
  t.strictSame(entries.without(ledgerId(6), all), all, 'another ledger');
  entries.settled(batch(10, 5), ids, true);
  t.strictSame(entries.without(ledger, all), all);
});

t.test('undurable entries: refused → not told until the same come again and get through', async (t) => {
  const entries = new UndurableEntries();
  const refused = entries.handed(batch(90, 10));
  entries.settled(batch(90, 10), refused, false);
  const others = entries.handed(batch(0, 10));
  entries.settled(batch(0, 10), others, true);
  t.strictSame(entries.without(ledger, all), [{ first: 0, last: 89 }]);
  entries.settled(batch(90, 10), entries.handed(batch(90, 10)), true);
  t.strictSame(entries.without(ledger, all), all);
});

t.test('undurable entries: the ledger is deleted → refused entries are forgotten, those in flight are not', async (t) => {
  const entries = new UndurableEntries();
  entries.settled(batch(80, 10), entries.handed(batch(80, 10)), false);
  entries.handed(batch(90, 10));
  entries.forget(ledger);
  t.strictSame(entries.without(ledger, all), [{ first: 0, last: 89 }]);
});

t.test('undurable entries: a durable batch with gaps → covers its own entries, not refused ones in the gaps', async (t) => {
  const entries = new UndurableEntries();
  const settle = (one, isDurable) => entries.settled(one, entries.handed(one), isDurable);
  const even = makeBatch({ ledger: 5, first: 0, count: 10, step: 2 });
  settle(even, false);
  settle(batch(5, 1), false);
  settle(even, true);
  t.strictSame(entries.without(ledger, all), [
    { first: 0, last: 4 },
    { first: 6, last: 99 },
  ]);
});

t.test('undurable entries: more than a run, at its edges → cut out of each', async (t) => {
  const entries = new UndurableEntries();
  entries.handed(batch(5, 20));
  t.strictSame(
    entries.without(ledger, [
      { first: 0, last: 5 },
      { first: 7, last: 9 },
      { first: 24, last: 30 },
    ]),
    [
      { first: 0, last: 4 },
      { first: 25, last: 30 },
    ],
  );
});

t.test('undurable entries: a refused batch is written again in parts → each part is listed', async (t) => {
  const entries = new UndurableEntries();
  const settle = (one, isDurable) => entries.settled(one, entries.handed(one), isDurable);
  settle(batch(90, 10), false);
  settle(batch(90, 4), true);
  t.strictSame(entries.without(ledger, all), [{ first: 0, last: 93 }]);
  settle(batch(94, 6), true);
  t.strictSame(entries.without(ledger, all), all);
});

t.test('undurable entries: any order of striped batches and outcomes → the same as a set of ids', async () => {
  const idsOf = (runs) => runs.flatMap(({ first, last }) => Array.from({ length: last - first + 1 }, (_, i) => first + i));
  const listed = [3, 20, 40, 60].map((first) => ({ first, last: first + 14 }));
  const append = fc.record({ first: fc.nat(60), count: fc.integer({ min: 1, max: 9 }), step: fc.integer({ min: 1, max: 3 }) });
  const settle = fc.record({ which: fc.nat(3), isDurable: fc.boolean() });
  await fc.assert(
    fc.property(fc.array(fc.oneof(append, settle, settle), { maxLength: 300, size: 'max' }), (steps) => {
      const entries = new UndurableEntries();
      const inFlight = [];
      const refused = new Set();
      for (const step of steps) {
        if ('first' in step) {
          const one = makeBatch({ ledger: 5, ...step });
          inFlight.push({ one, span: entries.handed(one), ids: Array.from({ length: step.count }, (_, i) => step.first + i * step.step) });
        } else if (inFlight.length > 0) {
          const [{ one, span, ids }] = inFlight.splice(step.which % inFlight.length, 1);
          entries.settled(one, span, step.isDurable);
          for (const id of ids) refused[step.isDurable ? 'delete' : 'add'](id);
        }
        const isDurable = (id) => !refused.has(id) && !inFlight.some(({ ids }) => ids[0] <= id && id <= ids.at(-1));
        assert.deepEqual(idsOf(entries.without(ledger, listed)), idsOf(listed).filter(isDurable));
      }
    }),
    { numRuns: 300 },
  );
});
