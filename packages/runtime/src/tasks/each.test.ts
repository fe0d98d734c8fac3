import t from 'tap';
import { forEachOf } from './each.ts';

t.test('for each of: many items → each once, never more at a time than allowed', async (t) => {
  const done: number[] = [];
  let running = 0;
  let most = 0;
  await forEachOf(Array(10).keys(), 3, async (item) => {
    most = Math.max(most, ++running);
    await Promise.resolve();
    running--;
    done.push(item);
  });
  t.same(done, [0, 1, 2, 3, 4, 5, 6, 7, 8, 9]);
  t.equal(most, 3);
});

t.test('for each of: one fails → nothing new is begun, and it rejects when the others have ended', async (t) => {
  const begun: number[] = [];
  const ended: number[] = [];
  const all = forEachOf([0, 1, 2, 3, 4], 2, async (item) => {
    begun.push(item);
    if (item === 0) throw new Error('no');
    await new Promise((resolve) => setImmediate(resolve));
    ended.push(item);
  });
  await t.rejects(all, { message: 'no' });
  t.same([begun, ended], [[0, 1], [1]]);
});
