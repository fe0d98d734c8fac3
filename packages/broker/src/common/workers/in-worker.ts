import { inOneSlice, WorkerPool } from '@daybook/runtime/internal';
import { RealClock } from '@daybook/runtime/real';
import type { Work } from '../contract/work.ts';
import { tasks } from './tasks.ts';

type Tasks = typeof tasks;

const smallInputBytes = 8 * 1024;

const pool = new WorkerPool<Tasks>(new URL('./worker-thread.ts', import.meta.url));

/** Runs a task off the event loop. Under a simulated clock it runs in place, which keeps the simulation deterministic. */
export async function inWorker<Name extends keyof Tasks>(
  { clock, owner }: Work,
  name: Name,
  ...args: Parameters<Tasks[Name]>
): Promise<Awaited<ReturnType<Tasks[Name]>>> {
  if (clock instanceof RealClock) return await pool.run(owner, name, ...args);
  return await inPlace(name, args);
}

/** For a task whose time is linear in the size of its input. A small one is not worth a thread. */
export async function inWorkerIfLarge<Name extends keyof Tasks>(
  work: Work,
  inputBytes: number,
  name: Name,
  ...args: Parameters<Tasks[Name]>
): Promise<Awaited<ReturnType<Tasks[Name]>>> {
  return await (inputBytes > smallInputBytes ? inWorker(work, name, ...args) : inOneSlice(work.clock, work.owner, () => inPlace(name, args)));
}

function inPlace<Name extends keyof Tasks>(name: Name, args: Parameters<Tasks[Name]>): ReturnType<Tasks[Name]> {
  return (tasks[name] as (...args: unknown[]) => ReturnType<Tasks[Name]>)(...args);
}
