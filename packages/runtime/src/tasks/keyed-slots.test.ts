import t from 'tap';
import { SimClock } from '../sim/clock.ts';
import { EventQueue } from '../sim/event-queue.ts';
import { KeyedSlots } from './keyed-slots.ts';

t.test('a key waits only for its own work, and not for good behind work that is stuck', async (t) => {
  const queue = new EventQueue({ seed: 1 });
  const clock = new SimClock(queue, { name: 'test' });
  const slots = new KeyedSlots(clock, { slotsMax: 2, holdMaxMs: 1000 });
  const started: string[] = [];
  const run = (key: string, name: string, ms: number) =>
    slots.run(key, () => {
      started.push(name);
      return clock.sleep(ms);
    });
  for (const [name, ms] of Object.entries({ stuck: 60_000, short: 100, next: 60_000, last: 1 })) void run('busy', name, ms);
  void run('other', 'neighbour', 1);
  await queue.runFor(50);
  t.same(started, ['stuck', 'short', 'neighbour']);
  await queue.runFor(900);
  t.same(started.slice(3), ['next']);
  await queue.runFor(100);
  t.same(started.slice(4), ['last']);
});
