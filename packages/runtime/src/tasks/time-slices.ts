import type { Clock } from '../base/clock.ts';
import { recentMonoMs } from './recent-time.ts';

/** How long all sliced work together runs before the event loop polls for I/O again. One step may overrun it. */
const sliceMs = 2;
/** So many waiting jobs are a burst. */
const burstJobsMin = 5;
/** A burst gets a slice after so many busy turns at the latest. */
const skippedTurnsMax = 8;
/** An owner that has no waiting jobs is a bystander for so long after its latest traffic. */
const bystanderMs = 1000;
/** With a bystander, a burst has shorter slices, and each slice or busy turn is followed by a pause as long as so many of them. */
const sharing = { sliceMs: 0.5, pausedTurns: 2, pauseMsMax: 30 };

/** Runs one step, and returns whether the job has ended. */
type Job = () => boolean;

const schedulers = new WeakMap<Clock, Scheduler>();

/**
 * Runs CPU work that grows with its input without holding the event loop. The work yields about every millisecond or more
 * often. Owners, usually tenants, take turns step by step. The jobs of one owner run one after another, so only one holds
 * intermediate results. If nothing else is waiting, the first slice runs before this function returns.
 */
export function inSlices<T>(clock: Clock, owner: string, steps: Iterator<void, T>): Promise<T> {
  return new Promise((resolve, reject) => {
    schedulerOf(clock).add(owner, () => {
      try {
        const step = steps.next();
        if (step.done === true) resolve(step.value);
        return step.done === true;
      } catch (error) {
        reject(error);
        return true;
      }
    });
  });
}

/** Like {@link inSlices} for one short step, of which many may arrive at once. */
export function inOneSlice<T>(clock: Clock, owner: string, work: () => T): Promise<T> {
  return inSlices(clock, owner, { next: () => ({ done: true, value: work() }) });
}

/** Admits asynchronous work, whose steps cannot be timed, as if it took `estimatedMs`. */
export function takeTurn(clock: Clock, owner: string, estimatedMs: number): Promise<void> {
  return inOneSlice(clock, owner, () => schedulerOf(clock).charge(estimatedMs));
}

/** Reports traffic of `owner` that needs quick responses. The bursts of other owners then leave part of the event loop idle. */
export function noteTraffic(clock: Clock, owner: string): void {
  schedulerOf(clock).noteTraffic(owner);
}

/** Visits every item as part of a sliced job, `stepCount` items in each step. */
export function* eachInSteps<T>(items: Iterable<T>, stepCount: number, visit: (item: T) => void): Generator<void, void> {
  let count = 0;
  for (const item of items) {
    visit(item);
    if (++count % stepCount === 0) yield;
  }
}

/** `Array.map` as part of a sliced job. */
export function* mapInSteps<T, U>(items: readonly T[], stepCount: number, map: (item: T, index: number) => U): Generator<void, U[]> {
  const mapped: U[] = [];
  yield* eachInSteps(items, stepCount, (item) => mapped.push(map(item, mapped.length)));
  return mapped;
}

/** Runs all steps at once. */
export function atOnce<T>(steps: Iterator<void, T>): T {
  for (let step = steps.next(); ; step = steps.next()) if (step.done === true) return step.value;
}

function schedulerOf(clock: Clock): Scheduler {
  if (!schedulers.has(clock)) schedulers.set(clock, new Scheduler(clock));
  return schedulers.get(clock) as Scheduler;
}

class Scheduler {
  readonly #clock: Clock;
  /** In the order in which the owners get their next step. */
  readonly #queues = new Map<string, Set<Job>>();
  #jobsCount = 0;
  #usedMs = 0;
  #isRunning = false;
  #isTurnOpen = false;
  #sliceMs = sliceMs;
  #bystander = '';
  #bystanderAtMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  add(owner: string, job: Job): void {
    this.#queues.set(owner, (this.#queues.get(owner) ?? new Set()).add(job));
    this.#jobsCount++;
    this.#run();
  }

  charge(ms: number): void {
    this.#usedMs += ms;
  }

  noteTraffic(owner: string): void {
    if (this.#queues.has(owner)) return;
    this.#bystander = owner;
    this.#bystanderAtMs = recentMonoMs(this.#clock);
  }

  #run(): void {
    if (this.#isRunning) return;
    this.#isRunning = true;
    for (const [owner, jobs] of this.#queues) {
      if (this.#usedMs >= this.#sliceMs) break;
      const [job] = jobs as unknown as [Job];
      const startMs = this.#clock.monoMs();
      if (job() && jobs.delete(job)) this.#jobsCount--;
      this.charge(this.#clock.monoMs() - startMs);
      this.#queues.delete(owner);
      if (jobs.size > 0) this.#queues.set(owner, jobs);
    }
    this.#isRunning = false;
    if (this.#usedMs === 0 || this.#isTurnOpen) return;
    this.#isTurnOpen = true;
    this.#resumeAfterTurn(0);
  }

  /** Steps leave work for later turns, such as I/O callbacks and garbage collection. During a burst, that work finishes first. */
  #resumeAfterTurn(skippedCount: number): void {
    const startMs = this.#clock.monoMs();
    this.#clock.endOfTurn(() => {
      const nowMs = this.#clock.monoMs();
      const turnMs = nowMs - startMs;
      const isBurst = this.#jobsCount >= burstJobsMin;
      const isSharing = isBurst && nowMs - this.#bystanderAtMs < bystanderMs && !this.#queues.has(this.#bystander);
      // Admitted work has yet to run, so a short turn says nothing about it. It gets its estimated time before more is admitted.
      const owedMs = isSharing && skippedCount === 0 ? this.#usedMs : 0;
      if (owedMs === 0 && (!isBurst || turnMs <= sliceMs)) return this.#startSlice(isSharing ? sharing.sliceMs : sliceMs);
      // The loop is busy without the burst, which must not starve.
      if (skippedCount >= skippedTurnsMax) return this.#startSlice(sliceMs);
      if (!isSharing) return this.#resumeAfterTurn(skippedCount + 1);
      const pause = this.#clock.sleep(Math.min(sharing.pausedTurns * Math.max(turnMs, owedMs), sharing.pauseMsMax));
      void pause.then(() => this.#resumeAfterTurn(skippedCount + 1 + sharing.pausedTurns));
    });
  }

  #startSlice(ms: number): void {
    this.#sliceMs = ms;
    this.#isTurnOpen = false;
    this.#usedMs = 0;
    this.#run();
  }
}
