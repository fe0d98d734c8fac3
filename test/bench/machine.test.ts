import t from 'tap';
import { untilQuiet, watchMachine } from './machine.ts';

t.test('a turn waits until the machine is idle, and no longer', async (t) => {
  const conditions = watchMachine();
  const idleShares = [0.1, 0.69, 0.7, 1];
  await untilQuiet(async () => idleShares.shift());
  t.same(idleShares, [1]);
  t.notMatch(conditions(), /busy/);
});

t.test('a caption counts the turns of its own section that started on a busy machine', async (t) => {
  const conditions = watchMachine();
  await untilQuiet(async () => 0.5);
  t.match(conditions(), /\b1 turn started on a busy machine/);
  await untilQuiet(async () => 0.5);
  t.match(conditions(), /\b2 turns started on a busy machine/);
  t.notMatch(watchMachine()(), /busy/);
});
