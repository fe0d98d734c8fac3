import type { Job } from '../messages/job.ts';
import type { Socket } from '../sockets/channel.ts';
import type { HeldJobs } from './held-jobs.ts';

/** How long a broker keeps the jobs of a worker that is out of reach: docs/reference/jobs.md#reconnecting-workers. */
const returnMs = { crash: { plain: 1_000, timed: 5_000 }, restart: { plain: 3_000, timed: 10_000 } };
/** The broker may have noticed the loss of a connection so much earlier. */
const leadMs = 100;
/** The broker's notice of a timeout takes no longer, if it comes. */
const noticeMs = 1_000;
const pulseMsMax = 1_000;
/** Heartbeats make a broker say something more often than this. */
const silenceMsMax = 20_000;
const checkPauseMs = 10;

/** Ends the attempts whose time has passed. A signal fires before the broker can give its job to another worker. */
export class Deadlines {
  /** How often a busy worker shows that it is alive. */
  readonly pulseMs: number;
  readonly #jobs: HeldJobs;
  readonly #timeoutMs: number | undefined;
  readonly #socket: () => Socket | undefined;
  readonly #changed: () => void;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #checkMs: number = Number.POSITIVE_INFINITY;
  /** When the oldest unanswered ping was sent. */
  #pingedMs: number = Number.POSITIVE_INFINITY;

  constructor(jobs: HeldJobs, timeoutMs: number | undefined, socket: () => Socket | undefined, changed: () => void) {
    this.#jobs = jobs;
    this.#timeoutMs = timeoutMs;
    this.#socket = socket;
    this.#changed = changed;
    this.pulseMs = Math.min((timeoutMs ?? Number.POSITIVE_INFINITY) / 3, pulseMsMax);
  }

  /** Until when a broker that was lost just now waits for this worker. */
  returnByMs(after: keyof typeof returnMs): number {
    return performance.now() + returnMs[after][this.#timeoutMs === undefined ? 'plain' : 'timed'] - leadMs;
  }

  /** Whether the broker may have taken this worker for dead. */
  isOutOfTouch(nowMs: number): boolean {
    const silenceMs = nowMs - (this.#socket()?.heardAtMs ?? nowMs);
    return silenceMs > Math.min(silenceMsMax, (this.#timeoutMs ?? Number.POSITIVE_INFINITY) - this.pulseMs);
  }

  /** The application has read the job's signal for the first time. */
  watch(job: Job): void {
    this.#check(job, performance.now());
  }

  /** Finds out whether the broker has heard a pulse. */
  ping(): void {
    this.#noteAnswer();
    this.#socket()?.ping();
    this.#pingedMs = Math.min(this.#pingedMs, performance.now());
  }

  /** A handler that ignores its signal holds nothing back after one more timeout. */
  checkAll(): void {
    const nowMs = performance.now();
    this.stop();
    for (const job of this.#jobs.open) this.#check(job, nowMs);
    for (const job of this.#jobs.inHandlers) {
      if (nowMs < job.lostMs + (this.#timeoutMs ?? Number.POSITIVE_INFINITY)) continue;
      this.#jobs.freeId(job);
      this.#jobs.freeKey(job);
    }
    this.#changed();
  }

  stop(): void {
    clearTimeout(this.#timer);
    this.#checkMs = Number.POSITIVE_INFINITY;
  }

  #check(job: Job, nowMs: number): void {
    if (job.state !== 'running') return;
    const dueMs = job.isWatched ? this.#signalDueMs(job) : Number.POSITIVE_INFINITY;
    if (nowMs >= Math.max(job.returnByMs, dueMs)) this.#jobs.lose(job, 'unreachable');
    else if (nowMs >= dueMs || (this.#timeoutMs !== undefined && nowMs > job.deadlineMs + noticeMs)) this.#jobs.timeOut(job);
    else if (dueMs < this.#checkMs) {
      this.stop();
      this.#checkMs = dueMs;
      this.#timer = setTimeout(() => this.checkAll(), Math.max(checkPauseMs, Math.ceil(dueMs - nowMs)));
    }
  }

  /** A broker that has not heard of a job's beginning counts the timeout from the last pulse that it has heard. */
  #signalDueMs({ begunMs, returnByMs, extendedUntilMs }: Job): number {
    this.#noteAnswer();
    const timeoutEndMs = Math.min(begunMs, this.#pingedMs - this.pulseMs) + (this.#timeoutMs ?? Number.POSITIVE_INFINITY);
    return Math.max(extendedUntilMs, Math.min(timeoutEndMs, returnByMs));
  }

  #noteAnswer(): void {
    if ((this.#socket()?.heardAtMs ?? 0) >= this.#pingedMs) this.#pingedMs = Number.POSITIVE_INFINITY;
  }
}
