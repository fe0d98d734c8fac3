import t from 'tap';
import { KeyLanes, laneEntriesMax } from './key-lanes.ts';

const at = (entryId) => ({ ledgerId: 1, entryId });
const called = (lanes, count) => lanes.giveTurns(count, () => true).positions.map(({ entryId }) => entryId);

t.test('a key with a long backlog → it keeps a few positions, and takes turns within its limit', async (t) => {
  const lanes = new KeyLanes();
  lanes.configure(2, false);
  for (let entry = 0; entry < 100_000; entry++) lanes.add('big', at(entry));
  lanes.add('small', at(100_000));
  t.same(called(lanes, 10), [0, 100_000, 1]);
  for (const entry of [0, 1]) lanes.took(at(entry), 'big');
  t.same(called(lanes, 10), []);
  lanes.configure(1000, false);
  const { positions, empty } = lanes.giveTurns(1000, () => true);
  t.equal(positions.length, laneEntriesMax - 2);
  t.match(empty, [{ key: 'big', overflow: { after: at(laneEntriesMax - 1), upTo: at(99_999) } }]);
});

t.test('a block → only later messages of its key wait, and nothing is kept afterwards', async (t) => {
  const lanes = new KeyLanes();
  const inBatch = (index) => ({ ...at(5), batch: { index, size: 3 } });
  lanes.block('k', 'failed', inBatch(1));
  t.same(
    [at(4), inBatch(1), inBatch(2), at(6)].map((ref) => lanes.admits('k', ref, 0)),
    [true, true, false, false],
  );
  t.ok(lanes.admits('other', at(6), 0));
  lanes.add('k', inBatch(2));
  t.same(called(lanes, 10), []);
  lanes.unblock('k', 'failed');
  t.same(called(lanes, 10), [5]);
  t.notOk(lanes.isActive);
});
