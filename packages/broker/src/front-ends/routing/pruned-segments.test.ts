import t from 'tap';
import { begun, completed, newLayout, pruned } from '../../common/rules/segment-layout.ts';
import { hasMissedPruned } from './pruned-segments.ts';

const at = (ledgerId: number, entryId: number) => ({ ledgerId, entryId });
const split = (layout, segmentId: number) => completed(begun(layout, { kind: 'split', segmentId }, 0), 0);
/** 0 has the children 1 and 2, and 1 has 3 and 4. */
const twice = split(split(newLayout(1, 0), 0), 1);
const withoutRoot = pruned(twice, 0, { lastTrimmed: at(10, 5) });
const misses = (layout, starts: object) =>
  hasMissedPruned(layout, new Map(Object.entries(starts).map(([id, position]) => [Number(id), { position, isInclusive: false }])));

t.test('a position in a pruned segment is a gap only before its last message', async (t) => {
  t.equal(misses(withoutRoot, { 0: at(10, 5) }), false);
  t.equal(misses(withoutRoot, { 0: at(10, 4) }), true);
  t.equal(misses(withoutRoot, { 0: { ...at(10, 5), batchIndexes: [0], batchSize: 2 } }), true);
  t.equal(misses(withoutRoot, { 0: at(10, 4), 2: at(12, 0) }), false, 'it has gone on to a child');
});

t.test('a pruned descendant that the reader has not begun is a gap if it had messages', async (t) => {
  const written = pruned(withoutRoot, 1, { lastTrimmed: at(11, 0) });
  t.equal(misses(written, { 0: at(10, 5), 2: at(12, 0) }), true);
  t.equal(misses(pruned(withoutRoot, 1, {}), { 0: at(10, 5) }), false);
  t.equal(misses(written, { 0: at(10, 5), 3: at(13, 0) }), false);
  t.equal(misses(written, { 2: at(12, 0) }), false, 'the reader began later');
});

t.test('without a record of the segment, only begun descendants rule a gap out', async (t) => {
  t.equal(misses(pruned(twice, 0), { 0: at(10, 5) }), true);
  t.equal(misses(pruned(twice, 0), { 0: at(10, 5), 1: at(11, 0), 2: at(12, 0) }), false);
});
