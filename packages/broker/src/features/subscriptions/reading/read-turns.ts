import type { Clock } from '@daybook/runtime';
import { OneAtATime, within } from '@daybook/runtime/internal';

/** Slow storage holds up the next task no longer than this. */
const turnMaxMs = 50;

const queues = new WeakMap<Clock, OneAtATime>();

/** Runs the reads of one party one after another, on all topics of a broker. Its many readers then weigh as much as one. */
export function inTurn<T>(clock: Clock, party: string, read: () => Promise<T>): Promise<T> {
  if (!queues.has(clock)) queues.set(clock, new OneAtATime());
  return new Promise((resolve) => {
    void (queues.get(clock) as OneAtATime).run(party, async () => {
      const result = read();
      resolve(result);
      await within(clock, turnMaxMs, result).catch(() => undefined);
    });
  });
}
