import t from 'tap';
import { evictFairly } from './fair-eviction.ts';

const holdings = (...names: string[]) => names.map((name) => ({ name, owner: name[0], weight: 1 }));

t.test('fair eviction: only owners above an equal share lose their oldest names', async (t) => {
  t.same(evictFairly(holdings('a1', 'b1', 'b2'), 3), []);
  t.same(evictFairly(holdings('a1', 'b1', 'b2', 'b3', 'b4'), 3), ['b1', 'b2']);
  t.same(evictFairly(holdings('a1', 'b1', 'b2', 'b3', 'c1', 'c2', 'c3', 'c4'), 5), ['b1', 'c1', 'c2']);
  t.same(evictFairly(holdings('a1', 'b1', 'c1'), 2), ['a1'], 'more owners than room');
});
