import * as fc from 'fast-check';
import t from 'tap';
import { type SourceEntry, SourceHistory } from './source-history.ts';

const steps = fc.array(fc.record({ rolls: fc.integer({ min: 0, max: 40 }).map((n) => n === 0), gap: fc.nat(2), lateMs: fc.nat(50) }), {
  minLength: 1,
  maxLength: 600,
  size: 'max',
});

/** A log whose producers' clocks differ by up to 50 ms. */
function logOf(list: { rolls: boolean; gap: number; lateMs: number }[], ledgerId: number, startMs: number, salt: number): SourceEntry[] {
  let entryId = -1;
  return list.map(({ rolls, gap, lateMs }, index) => {
    if (rolls) {
      ledgerId = ledgerId + 1;
      entryId = -1;
    }
    entryId += 1 + gap;
    return { ledgerId, entryId, checksum: salt + index, publishTimeMs: startMs + index - lateMs };
  });
}

function reloaded(history: SourceHistory): SourceHistory {
  const copy = new SourceHistory();
  for (const [text, checksum] of history.snapshot().reverse()) copy.restore(text, checksum);
  return copy;
}

t.test('a source resends, is restored, and goes on in any ledger → only the resent entries are known', async (t) => {
  await fc.assert(
    fc.property(steps, steps, fc.nat(), fc.nat(25), (before, after, cut, ledgerId) => {
      const old = logOf(before, 5, 1000, 0);
      const first = new SourceHistory();
      for (const entry of old) first.add(entry);
      const history = reloaded(first);
      const replayed = old.slice(cut % old.length);
      for (const entry of replayed) history.add(entry);
      if (!old.every((entry) => history.has(entry))) return false;
      return logOf(after, ledgerId, 2000, 10_000).every((entry) => {
        const wasKnown = history.has(entry);
        history.add(entry);
        return !wasKnown && history.has(entry);
      });
    }),
    { seed: Number(process.env.TEST_SEED ?? 1) },
  );
  t.pass();
});

t.test('the same positions and times with other contents, or a position that never came → unknown; the size is bounded', async (t) => {
  const history = new SourceHistory();
  const entry = (ledgerId: number, entryId: number, checksum = 1): SourceEntry => ({ ledgerId, entryId, checksum, publishTimeMs: 1 });
  for (let ledgerId = 0; ledgerId < 500; ledgerId++) for (let entryId = 0; entryId < 400; entryId += 2) history.add(entry(ledgerId, entryId));
  t.same(
    [entry(499, 0), entry(499, 390), entry(499, 0, 2), entry(499, 390, 2), entry(499, 391), entry(0, 0)].map((one) => history.has(one)),
    [true, true, false, false, false, false],
  );
  t.ok(history.snapshot().length <= 144);
});
