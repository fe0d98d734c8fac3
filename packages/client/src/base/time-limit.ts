import { ClientError } from './errors.ts';
import type { CallOptions } from './types.ts';

/** The longest that a timer can wait. */
export const timerMsMax = 2 ** 31 - 1;

/** No timer where there is no limit, or one that no timer can wait for. */
export function afterLimit(timeoutMs: number | undefined, task: () => void): ReturnType<typeof setTimeout> | undefined {
  return timeoutMs === undefined || timeoutMs > timerMsMax ? undefined : setTimeout(task, timeoutMs);
}

/** The task's result, unless the time is up or the signal says so before. The task itself goes on. */
export function within<T>(task: Promise<T>, { timeoutMs, signal }: CallOptions, timeoutText: () => string): Promise<T> {
  return new Promise((resolve, reject) => {
    const abort = () => end(() => reject(signal?.reason));
    const timer = afterLimit(timeoutMs, () => end(() => reject(new ClientError('TIMEOUT', timeoutText()))));
    const end = (settle: () => void) => {
      clearTimeout(timer);
      signal?.removeEventListener('abort', abort);
      settle();
    };
    signal?.addEventListener('abort', abort);
    if (signal?.aborted) abort();
    task.then(
      (value) => end(() => resolve(value)),
      (error: unknown) => end(() => reject(error)),
    );
  });
}

export function pause(delayMs: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, delayMs));
}
