import type { NackOptions } from '../base/types.ts';
import type { Job } from '../messages/job.ts';
import type { Socket } from '../sockets/channel.ts';
import type { ResetNotice } from './resets.ts';

/** A frame has at most 64 KiB, and a character takes up to three bytes. */
const frameLengthMax = 12_000;
/** What was sent so shortly before a connection broke may not have arrived, or not be kept yet. */
const uncertainMs = 5_000;
const uncertainFailuresMax = 10_000;

/** As the broker reads it: docs/reference/websocket-extensions.md#workers. */
export interface Attempt {
  readonly id: string;
  readonly topic?: string | undefined;
  readonly count: number;
  readonly key?: string | undefined;
  readonly leftMs?: number | undefined;
  readonly isAlone?: boolean | undefined;
  readonly failure?: NackOptions | undefined;
}

export interface Report {
  readonly report: 'update' | 'release' | 'hold' | 'reclaim' | 'leave';
  readonly from?: ResetNotice | undefined;
  readonly serial?: number | undefined;
}

export function sendReport(socket: Socket, { report, ...rest }: Report, attempts: readonly Attempt[]): void {
  let list = '';
  const send = (more: object): void => socket.send(`${JSON.stringify({ report, ...more }).slice(0, -1)},"attempts":[${list.slice(1)}]}`);
  for (const attempt of attempts) {
    if (list.length > frameLengthMax) {
      send({ hasMore: true });
      list = '';
    }
    list += `,${JSON.stringify(attempt)}`;
  }
  send(rest);
}

interface Failure {
  readonly job: Job;
  readonly failure: NackOptions;
  /** Infinite while the broker may not know of it. */
  sentMs: number;
}

/** The latest failures, which are said again to a partition's next owner. It counts each attempt once. */
export class RecentFailures {
  readonly #byId: Map<string, Failure> = new Map();

  add(job: Job, failure: NackOptions, isSent: boolean): void {
    const nowMs = performance.now();
    this.#byId.delete(job.id);
    this.#byId.set(job.id, { job, failure, sentMs: isSent ? nowMs : Number.POSITIVE_INFINITY });
    for (const [id, { sentMs }] of this.#byId) {
      if (sentMs > nowMs - uncertainMs && this.#byId.size <= uncertainFailuresMax) break;
      this.#byId.delete(id);
    }
  }

  get hasDoubted(): boolean {
    return [...this.#byId.values()].some(({ sentMs }) => sentMs === Number.POSITIVE_INFINITY);
  }

  /** The message is back, so the broker knows of its failure. */
  forget(id: string): void {
    this.#byId.delete(id);
  }

  /** The owners of these jobs are out of reach. */
  doubt(matches: (job: Job) => boolean): void {
    const fromMs = performance.now() - uncertainMs;
    for (const one of this.#byId.values()) if (one.sentMs >= fromMs && matches(one.job)) one.sentMs = Number.POSITIVE_INFINITY;
  }

  /** The caller sends them. */
  takeDoubted(matches: (job: Job) => boolean): Failure[] {
    const doubted = [...this.#byId.values()].filter(({ job, sentMs }) => sentMs === Number.POSITIVE_INFINITY && matches(job));
    for (const one of doubted) one.sentMs = performance.now();
    return doubted;
  }

  discard(matches: (job: Job) => boolean): void {
    for (const [id, { job }] of this.#byId) if (matches(job)) this.#byId.delete(id);
  }
}
