import t from 'tap';
import { blockSize, DelayedEntries } from './delayed-entries.ts';

const at = (entryId: number) => ({ ledgerId: 3, entryId });

t.test('more due times than are kept → those of a block count as due with its latest, until earlier blocks are forgotten', async (t) => {
  const entries = new DelayedEntries();
  const append = (entryId: number) => entries.appended({ position: at(entryId), dueMs: entryId, bytes: 10 });
  const dueTimesAt = (entryId: number) =>
    entries
      .blockOf(at(entryId))
      .entries()
      .map(({ dueMs }) => dueMs);
  const coarseId = 2000 * blockSize;
  for (let entryId = 0; entryId < 1_000_000; entryId++) append(entryId);
  for (const offset of [1, 5]) append(coarseId + offset);
  t.same(dueTimesAt(coarseId), [coarseId + 5, coarseId + 5]);
  t.same([entries.has(at(coarseId + 1)), entries.has(at(coarseId + 2))], [true, false]);
  t.same(entries.totalAfter(at(999_998)), { count: 3, bytes: 30 });

  entries.forgetBefore(at(coarseId));
  t.same([entries.knows(at(7)), entries.knows(at(coarseId))], [false, true]);
  for (const offset of [1, 5]) append(coarseId + blockSize + offset);
  t.same(dueTimesAt(coarseId + blockSize), [coarseId + blockSize + 1, coarseId + blockSize + 5]);
});
