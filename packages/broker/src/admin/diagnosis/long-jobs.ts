import type { KnownJob } from '../../common/contract/jobs.ts';
import { refText } from '../../common/payloads/letter-format.ts';
import type { Subscription } from '../../features/subscriptions/subscription.ts';

/** Workers that end so many attempts in a row without an acknowledgement are failing, not busy. */
const fruitlessAttemptsMax = 3;

/** Tells workers that are busy from those that are stalled. It follows one attempt at a time, while nothing is acknowledged. */
export class LongJobs {
  #followed: KnownJob | undefined;
  #fruitlessCount: number = 0;

  /** Whether a job is running within its timeout, and none that was followed has timed out. */
  isOneRunning(subscription: Pick<Subscription, 'knownJobs'>, nowMs: number): boolean {
    if (this.#fruitlessCount >= fruitlessAttemptsMax) return false;
    const running = subscription.knownJobs().filter(({ state, untilMs = 0 }) => state === 'running' && untilMs > nowMs && Number.isFinite(untilMs));
    const before = this.#followed;
    const same = before && running.find(({ ref, failuresCount }) => failuresCount === before.failuresCount && refText(ref) === refText(before.ref));
    if (before !== undefined && same === undefined) this.#fruitlessCount += (before.untilMs ?? 0) <= nowMs ? fruitlessAttemptsMax : 1;
    this.#followed = same ?? running[0];
    return this.#followed !== undefined && this.#fruitlessCount < fruitlessAttemptsMax;
  }
}
