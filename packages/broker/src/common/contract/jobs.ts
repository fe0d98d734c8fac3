import type { MessageRef } from './dead-letters.js';

/** A message that a consumer holds, or that has failed before. Every other unacknowledged message is waiting or delayed. */
export interface KnownJob {
  /** Without `batch`, it stands for all unacknowledged messages of its entry. */
  readonly ref: MessageRef;
  /** A `waiting` job has failed before, and is due again. */
  readonly state: 'running' | 'retrying' | 'waiting';
  readonly failuresCount: number;
  /** Of the last failure. */
  readonly reason: string | undefined;
  /** The time of the next try, or the end of a running job's timeout. */
  readonly untilMs: number | undefined;
  /** Undefined while no connected consumer holds the job. */
  readonly consumerName: string | undefined;
}

/** What a job was when it was cancelled. A delayed or retrying job counts as `waiting`. */
export type CancelledJob = 'waiting' | 'running' | 'finished';
