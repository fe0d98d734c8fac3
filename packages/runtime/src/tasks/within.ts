import type { Clock } from '../base/clock.ts';

/** Settles like `work`, unless that takes longer than `waitMaxMs`: then it rejects with `late()`, or resolves to undefined. The work is not cancelled. */
export function within<T>(clock: Clock, waitMaxMs: number, work: Promise<T>): Promise<T | undefined>;
export function within<T>(clock: Clock, waitMaxMs: number, work: Promise<T>, late: () => Error): Promise<T>;
export function within<T>(clock: Clock, waitMaxMs: number, work: Promise<T>, late?: () => Error): Promise<T | undefined> {
  return new Promise((resolve, reject) => {
    const timer = clock.after(waitMaxMs, () => (late === undefined ? resolve(undefined) : reject(late())));
    work.finally(() => timer.cancel()).then(resolve, reject);
  });
}
