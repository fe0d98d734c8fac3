import type { EntryId, LedgerId, Position } from '@daybook/proto';
import t from 'tap';
import { PositionMap } from './position-map.ts';

const at = (entryId: number, ledgerId = 1): Position => ({ ledgerId: ledgerId as LedgerId, entryId: entryId as EntryId });

t.test('position map: set, overwritten, deleted, over several ledgers → as a map would', async (t) => {
  const map = new PositionMap<string>();
  map.set(at(1, 1), 'a');
  map.set(at(1, 2), 'b');
  map.set(at(1, 1), 'c');
  t.equal(map.size, 2);
  t.equal(map.get(at(1, 1)), 'c');
  t.equal(map.get(at(2, 1)), undefined);
  t.equal(map.delete(at(1, 1)), 'c');
  t.equal(map.delete(at(1, 1)), undefined);
  map.set(at(1, 1), 'd');
  t.same([map.size, map.has(at(1, 1)), map.has(at(1, 3))], [2, true, false]);
  map.forEach((position) => {
    map.delete(position);
  });
  t.equal(map.size, 0);
  map.set(at(4, 4), 'e');
  map.clear();
  t.same([map.size, map.get(at(4, 4))], [0, undefined]);
});
