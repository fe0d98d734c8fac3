import t from 'tap';
import { recentMonoMs, recentWallMs } from './recent-time.ts';

const ticking = (nowMs) => ({ monoMs: () => ++nowMs, wallMs: () => 1000 + ++nowMs });

t.test('recent time: calls in one callback → share a reading, and a later callback gets a new one', async (t) => {
  const clock = ticking(0);
  const read = () => [recentWallMs(clock), recentMonoMs(clock), recentWallMs(clock), recentMonoMs(clock)];
  t.same(read(), [1001, 2, 1001, 2]);
  await new Promise(setImmediate);
  t.same(read(), [1003, 4, 1003, 4]);
});

t.test('recent time: two clocks → neither gets the reading of the other', async (t) => {
  const clocks = [ticking(0), ticking(100)];
  t.same([...clocks, ...clocks].map(recentMonoMs), [1, 101, 2, 102]);
});
