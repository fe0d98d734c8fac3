import type { KnownJob } from '../../common/contract/jobs.ts';
import { refText } from '../../common/payloads/letter-format.ts';
import type { Subscription } from '../../features/subscriptions/subscription.ts';

/** Workers that end so many attempts in a row without an acknowledgement are failing, not busy. */
const fruitlessAttemptsMax = 3;
/** A handler without a timeout that runs for longer counts as hung. docs/monitoring.md states it. */
const untimedMaxMs = 3_600_000;

/** Tells workers that are busy from those that are stalled. It follows one attempt at a time, while nothing is acknowledged. */
export class LongJobs {
  #followed: { readonly job: KnownJob; readonly untilMs: number } | undefined;
  #fruitlessCount: number = 0;

  get isFailing(): boolean {
    return this.#fruitlessCount >= fruitlessAttemptsMax;
  }

  /** Whether a job is running within its time, and none that was followed has exceeded that. */
  isOneRunning(subscription: Pick<Subscription, 'knownJobs' | 'consumers'>, nowMs: number): boolean {
    if (this.isFailing) return false;
    // Any other consumer does not say whether it has begun with a message.
    const workers = new Set(subscription.consumers.flatMap(({ worker, consumerName }) => (worker === undefined ? [] : consumerName)));
    const isInTime = ({ untilMs, consumerName = '' }: KnownJob): boolean =>
      untilMs === undefined ? workers.has(consumerName) : untilMs > nowMs && Number.isFinite(untilMs);
    const running = subscription.knownJobs().filter((job) => job.state === 'running' && isInTime(job));
    const before = this.#followed;
    const same =
      before && running.find(({ ref, failuresCount }) => failuresCount === before.job.failuresCount && refText(ref) === refText(before.job.ref));
    const job = same ?? running[0];
    this.#followed = job && { job, untilMs: job.untilMs ?? (before !== undefined && same !== undefined ? before.untilMs : nowMs + untimedMaxMs) };
    const isLate = before !== undefined && (same?.untilMs ?? before.untilMs) <= nowMs;
    if (isLate) this.#fruitlessCount = fruitlessAttemptsMax;
    else if (before !== undefined && same === undefined) this.#fruitlessCount++;
    return job !== undefined && !this.isFailing;
  }
}
