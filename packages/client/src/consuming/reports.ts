import type { ConsumerOptions, NackOptions } from '../base/types.ts';
import type { Job } from '../messages/job.ts';
import type { Socket } from '../sockets/channel.ts';
import type { ResetNotice } from './resets.ts';

/** A frame has at most 64 KiB, and a character takes up to three bytes. */
const frameLengthMax = 12_000;
/** What was sent so shortly before a connection broke may not have arrived, or not be kept yet. */
const uncertainMs = 5_000;
const uncertainFailuresMax = 10_000;
/** Without a timeout, only observers depend on the reports of begun jobs, so a period has few after its first frame. */
const begunBudget = { count: 500, laterCount: 20, periodMs: 100 };

/** As the broker reads it: docs/reference/websocket-extensions.md#workers. */
interface Attempt {
  readonly id: string;
  readonly topic?: string | undefined;
  readonly count: number;
  readonly key?: string | undefined;
  readonly leftMs?: number | undefined;
  readonly isAlone?: boolean | undefined;
  readonly failure?: NackOptions | undefined;
}

type Report = 'update' | 'release' | 'hold' | 'reclaim' | 'leave';

/** The notice that a report answers. */
type Question = ResetNotice & { readonly serial?: number | undefined };

interface Failure {
  readonly job: Job;
  readonly failure: NackOptions;
  /** Infinite while the broker may not know of it. */
  sentMs: number;
}

/** Tells the broker what has happened to jobs. The latest failures are repeated to a partition's next owner, which counts each attempt once. */
export class Reports {
  readonly #options: ConsumerOptions;
  readonly #hasSeveralTopics: boolean;
  readonly #socket: () => Socket | undefined;
  readonly #failures: Map<string, Failure> = new Map();
  readonly #begun: Job[] = [];
  readonly #updates: Attempt[] = [];
  #budget: { count: number; readonly endMs: number } = { count: 0, endMs: 0 };

  constructor(options: ConsumerOptions, hasSeveralTopics: boolean, socket: () => Socket | undefined) {
    this.#options = options;
    this.#hasSeveralTopics = hasSeveralTopics;
    this.#socket = socket;
  }

  get hasUnsentFailures(): boolean {
    return [...this.#failures.values()].some(({ sentMs }) => sentMs === Number.POSITIVE_INFINITY);
  }

  /** When further begun jobs can be reported. Undefined if there are none. */
  get nextMs(): number | undefined {
    return this.#begun.length === 0 ? undefined : this.#budget.endMs;
  }

  begun(job: Job): void {
    this.#begun.push(job);
  }

  failed(job: Job, failure: NackOptions): void {
    const nowMs = performance.now();
    const isSent = this.#socket() !== undefined;
    if (isSent) this.#updates.push({ ...this.attemptOf(job), failure });
    this.#failures.delete(job.id);
    this.#failures.set(job.id, { job, failure, sentMs: isSent ? nowMs : Number.POSITIVE_INFINITY });
    for (const [id, { sentMs }] of this.#failures) {
      if (sentMs > nowMs - uncertainMs && this.#failures.size <= uncertainFailuresMax) break;
      this.#failures.delete(id);
    }
  }

  /** The broker has no timeout for a job that was skipped or has expired, but it answers a report of one. */
  timedOut(job: Job): void {
    this.#updates.push({ ...this.attemptOf(job), leftMs: 0 });
  }

  /** Reports the failures, and the jobs that are still running after the turn in which they began. */
  flush(isForced: boolean = false): void {
    if (this.#begun.length + this.#updates.length === 0 && !isForced) return;
    const attempts = this.#updates.splice(0);
    const nowMs = performance.now();
    if (nowMs >= this.#budget.endMs) this.#budget = { count: begunBudget.count, endMs: nowMs + begunBudget.periodMs };
    let doneCount = 0;
    for (; doneCount < this.#begun.length && this.#budget.count > 0; doneCount++) {
      const job = this.#begun[doneCount] as Job;
      if (job.state !== 'running') continue;
      attempts.push(this.#running(job));
      if (this.#options.ackTimeoutMs === undefined) this.#budget.count--;
    }
    this.#begun.splice(0, doneCount);
    this.#budget.count = Math.min(this.#budget.count, begunBudget.laterCount);
    if (attempts.length > 0 || isForced) this.#send('update', attempts);
  }

  /** The message is back, so the broker knows of its failure. */
  redelivered(id: string): void {
    this.#failures.delete(id);
  }

  /** The owners of these jobs are out of reach. */
  interrupted(matches: (job: Job) => boolean): void {
    const fromMs = performance.now() - uncertainMs;
    for (const one of this.#failures.values()) if (one.sentMs >= fromMs && matches(one.job)) one.sentMs = Number.POSITIVE_INFINITY;
  }

  discard(matches: (job: Job) => boolean): void {
    for (const [id, { job }] of this.#failures) if (matches(job)) this.#failures.delete(id);
  }

  reclaim(question: Question, running: readonly Job[], matches: (job: Job) => boolean): void {
    const unsent = [...this.#failures.values()].filter(({ job, sentMs }) => sentMs === Number.POSITIVE_INFINITY && matches(job));
    for (const one of unsent) one.sentMs = performance.now();
    const failed = unsent.map(({ job, failure }) => ({ ...this.attemptOf(job), failure }));
    this.#send('reclaim', [...failed, ...running.map((job) => this.#running(job))], question);
  }

  send(report: 'release' | 'hold' | 'leave', jobs: readonly Job[], question?: Question): void {
    const attempts = jobs.map((job) => (report === 'leave' ? this.#running(job) : this.attemptOf(job)));
    this.#send(report, attempts, question);
  }

  attemptOf({ id, topic, count, key, isAlone }: Job): Attempt {
    const needsKey = this.#options.type !== 'Shared' || this.#options.concurrencyPerKey !== undefined;
    return { id, topic: this.#hasSeveralTopics ? topic : undefined, count, key: needsKey ? key : undefined, isAlone: isAlone || undefined };
  }

  #running(job: Job): Attempt {
    return { ...this.attemptOf(job), leftMs: this.#options.ackTimeoutMs && Math.ceil(job.deadlineMs - performance.now()) };
  }

  #send(report: Report, attempts: readonly Attempt[], question?: Question): void {
    const socket = this.#socket();
    let list = '';
    const send = (more: object): void => socket?.send(`${JSON.stringify({ report, ...more }).slice(0, -1)},"attempts":[${list.slice(1)}]}`);
    for (const attempt of attempts) {
      if (list.length > frameLengthMax) {
        send({ hasMore: true });
        list = '';
      }
      list += `,${JSON.stringify(attempt)}`;
    }
    send(question === undefined ? {} : { from: { topic: question.topic, partition: question.partition }, serial: question.serial });
  }
}
