import type { Clock } from '../base/clock.ts';

/** Tasks that keep adding tasks continue in the next turn after so many passes. */
const passesMax = 4;

/** A clock has an entry from its first task until its queue is empty again. */
const queues = new WeakMap<Clock, (() => void)[]>();

/**
 * Like `clock.endOfTurn`, for a task that sends or writes what the turn has collected. A flush that such a task asks for runs in
 * the same turn, so data passes through several stages without waiting for the event loop at each. It is not a way to yield.
 */
export function flushAtEndOfTurn(clock: Clock, task: () => void): void {
  const queue = queues.get(clock);
  if (queue === undefined) startQueue(clock, [task]);
  else queue.push(task);
}

function startQueue(clock: Clock, tasks: (() => void)[]): void {
  queues.set(clock, tasks);
  clock.endOfTurn(() => runPasses(clock, tasks));
}

function runPasses(clock: Clock, tasks: (() => void)[]): void {
  let doneCount = 0;
  try {
    for (let pass = 0; pass < passesMax; pass++) for (const end = tasks.length; doneCount < end;) (tasks[doneCount++] as () => void)();
  } finally {
    if (doneCount === tasks.length) queues.delete(clock);
    else {
      tasks.splice(0, doneCount);
      clock.endOfTurn(() => runPasses(clock, tasks));
    }
  }
}
