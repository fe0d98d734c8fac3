import { ByteBudget } from '@daybook/runtime';
import { within } from '@daybook/runtime/internal';
import { RealClock } from '@daybook/runtime/real';
import { objectErrors } from './object-store.ts';

/**
 * A call on a hung network mount keeps its thread of Node's pool until the server is back. The journal and DNS use the
 * same pool, so all folders of a process together get at most half of it.
 */
const threads = new ByteBudget(Math.max(1, Math.floor((Number(process.env.UV_THREADPOOL_SIZE) || 4) / 2)));
const clock = new RealClock();
/** Short, because a broker that is shutting down waits for it. */
const cleanupWaitMaxMs = 2_000;

export interface CallLimits {
  /** Includes the wait for a thread. */
  readonly timeoutMs: number;
  readonly stop: AbortSignal | undefined;
}

/**
 * Runs `work`, which makes one file system call at a time, and rejects with `OBJECT_STORE_FAILED`. Work that is given up
 * goes on in the background and keeps its thread.
 */
export function callFolder<T>(action: string, { timeoutMs, stop }: CallLimits, work: () => Promise<T>): Promise<T> {
  return new Promise<T>((resolve, reject) => {
    const waiting = new AbortController();
    const end = (): void => {
      timer.cancel();
      stop?.removeEventListener('abort', cancel);
    };
    const fail = (cause: Error): void => {
      end();
      waiting.abort();
      reject(objectErrors.STORE_FAILED(action, cause.message, { cause }));
    };
    const cancel = (): void => fail(new Error('cancelled'));
    const timer = clock.after(timeoutMs, () => fail(new Error(`no response within ${timeoutMs} ms`)));
    if (stop?.aborted) return cancel();
    stop?.addEventListener('abort', cancel);
    onFolderThread(work, waiting.signal).then(resolve, fail).finally(end);
  });
}

/** Cleans up after `opening`, however late that ends, but waits only briefly. Never rejects. */
export async function cleanUpAfter<T>(opening: Promise<T>, work: (opened: T) => Promise<void>): Promise<void> {
  const done = opening.then((opened) => onFolderThread(() => work(opened)));
  await within(clock, cleanupWaitMaxMs, done).catch(() => undefined);
}

async function onFolderThread<T>(work: () => Promise<T>, stop?: AbortSignal): Promise<T> {
  await threads.acquire(1, stop);
  return work().finally(() => threads.release(1));
}
