import t from 'tap';
import { LogSweep } from './log-sweep.ts';

function sweepOf(count: number) {
  const logs = Array.from({ length: count }, () => ({
    ticksCount: 0,
    isBusy: false,
    tick(): boolean {
      this.ticksCount++;
      return this.isBusy;
    },
  }));
  const sweep = new LogSweep();
  for (const log of logs) sweep.add(log);
  /** Returns the distinct numbers of ticks that the logs got. */
  const run = (sweepsCount: number): number[] => {
    for (const log of logs) log.ticksCount = 0;
    for (let index = 0; index < sweepsCount; index++) sweep.run(0);
    return [...new Set(logs.map(({ ticksCount }) => ticksCount))];
  };
  return { logs, sweep, run };
}

t.test('few quiet logs → each is visited in every sweep; many → once in 30 sweeps', async (t) => {
  t.same(sweepOf(0).run(3), []);
  t.same(sweepOf(100).run(3), [3]);
  t.same(sweepOf(6_000).run(60), [2]);
});

t.test('a busy log → visited in every sweep until it is quiet; a deleted one → never again', async (t) => {
  const { logs, sweep, run } = sweepOf(6_000);
  const last = logs.at(-1);
  last.isBusy = true;
  sweep.hurry(last);
  run(5);
  t.equal(last.ticksCount, 5);
  last.isBusy = false;
  run(5);
  t.equal(last.ticksCount, 1);
  sweep.hurry(last);
  sweep.delete(last);
  sweep.hurry(last);
  run(60);
  t.equal(last.ticksCount, 0);
});
