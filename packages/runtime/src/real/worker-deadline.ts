import { readFileSync } from 'node:fs';
import { callWithin } from '../tasks/call-within.ts';

const extensionMax = 10;

/**
 * Like {@link callWithin}, for a call without side effects in a worker's task. Workers and simulations have a low priority: one that spent
 * most of the time waiting for a core repeats the call once, with a limit that is longer in proportion.
 */
export function callWithinCpu<T>(timeMaxMs: number, call: () => T): T {
  const startMs = threadCpuMs();
  try {
    return callWithin(timeMaxMs, call);
  } catch (error) {
    const isTimeout = (error as { cause?: { code?: unknown } } | undefined)?.cause?.code === 'ERR_SCRIPT_EXECUTION_TIMEOUT';
    const extension = timeMaxMs / (threadCpuMs() - startMs);
    if (isTimeout && extension > 2) return callWithin(Math.ceil(timeMaxMs * Math.min(extension, extensionMax)), call);
    throw error;
  }
}

/** The thread's CPU time. NaN where the kernel reports none or a constant 0. */
function threadCpuMs(): number {
  try {
    return Number.parseInt(readFileSync('/proc/thread-self/schedstat', 'latin1'), 10) / 1e6 || Number.NaN;
  } catch {
    return Number.NaN;
  }
}
