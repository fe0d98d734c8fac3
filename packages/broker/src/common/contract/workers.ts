import type { MessageRef } from './dead-letters.js';

/* A worker is a consumer that says which jobs it runs: docs/internals/jobs.md. */

/** Longer keys are told apart by their beginning. */
export const jobKeyLengthMax = 256;

/** One attempt at a job, as its worker knows it. */
export interface Attempt {
  readonly ref: MessageRef;
  /** The redelivery count of its delivery. */
  readonly count: number;
  readonly key?: string | undefined;
  /** What is left of its timeout. Undefined: all of it. */
  readonly leftMs?: number | undefined;
  /** The worker handles nothing else meanwhile. */
  readonly isAlone?: boolean | undefined;
  /** Set if it has failed. Without `delayMs`, the consumer's backoff applies. */
  readonly failure?:
    | { readonly reason?: string | undefined; readonly isFinal?: boolean | undefined; readonly delayMs?: number | undefined }
    | undefined;
}

/**
 * - `update`: these attempts have begun or failed. Without any, it is a sign of life.
 * - `release`: the worker has not begun these jobs, and has dropped them. `serial` answers a `lost` notice.
 * - `reclaim`: the answer to the notice with this `serial`. The worker has only these attempts.
 * - `leave`: the same without a notice, and the worker takes no more jobs.
 */
export interface WorkerReport<A = Attempt> {
  readonly kind: 'update' | 'release' | 'reclaim' | 'leave';
  readonly attempts: readonly A[];
  readonly serial?: number | undefined;
}

export type LossCause = 'timeout' | 'cancelled' | 'taken' | 'failed';

/** With `key`, a `lost` notice asks the worker to release the jobs of that key that it has not begun. */
export type WorkerNotice =
  | { readonly kind: 'reclaim'; readonly serial: number }
  | {
      readonly kind: 'lost';
      readonly ref: MessageRef;
      readonly count: number;
      readonly cause: LossCause;
      readonly key?: string | undefined;
      readonly serial?: number | undefined;
    };
