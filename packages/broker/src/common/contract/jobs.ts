import type { Position } from '@daybook/proto';
import type { MessageRef } from './dead-letters.ts';
import type { ScanCursor } from './scan.ts';

/** A message that a consumer holds, or that has failed before. Every other unacknowledged message is waiting or delayed. */
export interface KnownJob {
  /** Without `batch`, it stands for all unacknowledged messages of its entry. */
  readonly ref: MessageRef;
  /** A `waiting` job is prefetched, or due again. A `dead` one is on its way to a dead-letter topic. */
  readonly state: 'running' | 'retrying' | 'waiting' | 'dead';
  readonly failuresCount: number;
  /** Of the last failure. */
  readonly reason: string | undefined;
  /** The time of the next try, or the end of a running job's timeout or extension. */
  readonly untilMs: number | undefined;
  /** Undefined while no connected consumer holds the job. */
  readonly consumerName: string | undefined;
}

/** What a job was when it was cancelled. A delayed or retrying job counts as `waiting`. */
export type CancelledJob = 'waiting' | 'running' | 'dead' | 'finished';

/** In the order of a listing. */
export const openJobStates = ['running', 'retrying', 'waiting', 'delayed'] as const;
/** The states of a job that its subscription has not acknowledged. */
export type OpenJobState = (typeof openJobStates)[number];
export const listedStates = [...openJobStates, 'dead', 'cancelled'] as const;
export type ListedState = (typeof listedStates)[number];
export const jobStates = [...listedStates, 'finished'] as const;
export type JobState = (typeof jobStates)[number];

export interface ListedJob {
  /** The original id, which `send` has returned. */
  readonly id: string;
  readonly key: string | undefined;
  readonly state: JobState;
  /** Only an open job has them. */
  readonly failures?: number | undefined;
  readonly reason?: string | undefined;
  readonly publishTime: string;
  /** When a delayed job is due, a retrying one is tried again, a running one times out, or another one has ended. */
  readonly time: string | undefined;
  readonly consumer?: string | undefined;
  /** The start of the payload, if it is UTF-8. */
  readonly text?: string | undefined;
  /** The start of any other payload. */
  readonly base64?: string | undefined;
  /** Of the whole payload, in bytes. */
  readonly size?: number | undefined;
}

/** A payload is cut after this many bytes. docs/reference/rest-api.md states it. */
export const jobPayloadBytesMax = 64 * 1024;

/** One job. If its message is no longer stored, it has only `id` and `state`. Only an open job has `failures`. */
export interface JobDetails extends Partial<Omit<ListedJob, 'id' | 'state'>>, Pick<ListedJob, 'id' | 'state'> {
  readonly properties?: Readonly<Record<string, string>> | undefined;
  /** Where a dead job's letter is. */
  readonly deadLetterTopic?: string | undefined;
}

export interface JobList {
  readonly counts: Readonly<Partial<Record<ListedState, number>>>;
  /** The states that may have more jobs than were counted. */
  readonly lowerBounds: readonly ListedState[];
  readonly jobs: readonly ListedJob[];
  /** Set unless the listing is complete. */
  readonly next?: string | undefined;
}

/** Where the jobs of each state go on in one partition. Absent: at the first. Null: there are no more. */
export type JobPlaces = Partial<Record<ListedState, ScanCursor | null>>;

export interface JobsRequest {
  readonly subscription: string;
  readonly state: ListedState | undefined;
  readonly count: number;
  /** How many partitions share the limits of the request. */
  readonly partitions: number;
  /** Release 0.7.0 neither sends nor knows these two. */
  readonly search?: string | undefined;
  readonly from?: JobPlaces | undefined;
}

export interface DeadJobsRequest extends JobsRequest {
  /** The full name of the subscription's topic, or of one of its partitions. */
  readonly queue: string;
}

/** The next jobs of one state in one partition. */
export interface JobPage {
  readonly jobs: readonly ListedJob[];
  /** For each job, where a page begins that has it first. */
  readonly places: readonly ScanCursor[];
  /** Where the next page begins, or null. */
  readonly end: ScanCursor | null;
}

/** It has `jobs` only for or from release 0.7.0, and `pages` otherwise. */
export interface PartitionJobs extends Omit<JobList, 'next'> {
  /** It lacks the states that were not read. */
  readonly pages?: Partial<Record<ListedState, JobPage>> | undefined;
  readonly letterTopics?: readonly string[] | undefined;
  /** A dead-letter topic names the letters that it has counted. */
  readonly letters?: readonly CountedLetter[] | undefined;
}

export interface CountedLetter {
  /** Of its job. */
  readonly id: string;
  /** The id of the message that failed, which may be a redriven one. */
  readonly origin: string | undefined;
  readonly place: ScanCursor;
  readonly timeMs: number;
}

/** What `cancel` says that a job was. A delayed or retrying job counts as `waiting`. */
export const cancelAnswers = ['waiting', 'running', 'dead', 'cancelled', 'finished'] as const;
export type CancelAnswer = (typeof cancelAnswers)[number];

/** A job by its original id. `batchIndex` is as in `AnyMessageId`. */
export interface JobAddress {
  readonly subscription: string;
  readonly position: Position;
  readonly batchIndex: number;
}

export interface JobRequest extends JobAddress {
  /** `cancel` and `run` change only a job that is open in this partition. */
  readonly action: 'describe' | 'cancel' | 'run';
  /** The id names another segment, so only redriven messages count. */
  readonly isAway?: boolean | undefined;
}

/** What one partition knows of a job. */
export interface JobAtPartition {
  /** Where the message is that the id names. `trimmed`: it may have been here. */
  readonly place: 'stored' | 'trimmed' | 'elsewhere';
  /** The id names a redriven message, and this is the id of its job. Nothing was changed. */
  readonly redrivenId?: string | undefined;
  /** Undefined if no message of the job is stored here. Only `describe` gives more than `id` and `state`. */
  readonly job?: JobDetails | undefined;
  /** It has been cancelled, whether or not a message is stored. */
  readonly isCancelled: boolean;
  /** Of its redriven messages. */
  readonly copiesCount: number;
  readonly letterTopics: readonly string[];
  /** The ids of its trimmed messages may be those of another cluster. */
  readonly isRestored: boolean;
}

export interface LetterRequest extends JobAddress {
  /** The full name of the job's topic, without a partition. */
  readonly queue: string;
  /** Both `cancel` and `withhold` keep every redrive from moving the letters. After `withhold`, the job does not count as cancelled. */
  readonly action: 'find' | 'describe' | 'cancel' | 'withhold';
}

/** A job's letter in one partition of a dead-letter topic: the newest pending one, or else the newest. */
export interface JobLetter {
  readonly position: Position;
  /** It is `finished` if the letter was consumed or redriven. */
  readonly job: JobDetails;
}

/** The calls to a topic's owner about one job. */
export interface OneJobCalls {
  job(body: JobRequest): Promise<JobAtPartition>;
  /** Cancels all that a partition has or will get of a job that was open elsewhere, or dead. Resolves with whether it was running. */
  forbidJob(body: { readonly subscription: string; readonly id: string; readonly isDead: boolean }): Promise<boolean>;
  jobLetter(body: LetterRequest): Promise<JobLetter | null>;
}

/** The calls to a topic's owner. */
export interface JobCalls extends OneJobCalls {
  jobs(body: JobsRequest): Promise<PartitionJobs>;
  /** At a dead-letter topic. It needs the feature `jobPages`. */
  deadJobs(body: DeadJobsRequest): Promise<PartitionJobs>;
  /** Resolves with the ids whose messages are stored here and unacknowledged. It needs the feature `jobPages`. */
  openMessages(body: { readonly subscription: string; readonly ids: readonly string[] }): Promise<string[]>;
  /** Only acknowledges the message, as 0.7.0 does, until `jobIds` is supported. Resolves with null if the id is not from this log. */
  cancelJob(body: JobAddress): Promise<CancelledJob | null>;
}

/* A worker is a consumer that says which jobs it runs: docs/reference/websocket-extensions.md#workers. */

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
 * - `hold`: the keys of these jobs wait for an earlier segment. The broker answers with `lost` notices, and blocks each key until their answers.
 * - `reclaim`: the answer to the notice with this `serial`. The worker has only these attempts.
 * - `leave`: the same without a notice, and the worker takes no more jobs.
 */
export interface WorkerReport<A = Attempt> {
  readonly kind: 'update' | 'release' | 'hold' | 'reclaim' | 'leave';
  readonly attempts: readonly A[];
  readonly serial?: number | undefined;
}

export type LossCause = 'timeout' | 'cancelled' | 'taken' | 'failed';

/** With `key`, a `lost` notice asks the worker to release the jobs of that key that it has not begun. */
export type WorkerNotice =
  | { readonly kind: 'reclaim'; readonly serial: number }
  /** The keys that wait for a retry in a sealed segment, as changes. With `isFirst`, no others do. */
  | { readonly kind: 'keys'; readonly isFirst: boolean; readonly added: readonly string[]; readonly removed: readonly string[] }
  | {
      readonly kind: 'lost';
      readonly ref: MessageRef;
      readonly count: number;
      readonly cause: LossCause;
      readonly key?: string | undefined;
      readonly serial?: number | undefined;
    };

/** Persisted as JSON, in the cursor's record `LEDGER:ENTRY` or `LEDGER:ENTRY:INDEX`. */
export interface AttemptsRecord {
  /** The failures so far. */
  readonly count?: number | undefined;
  readonly reason?: string | undefined;
  readonly isFinal?: boolean | undefined;
  /** It was told to run now, so its producer's delay no longer applies. */
  readonly isDue?: boolean | undefined;
  /** No other attempt begins before this time of the wall clock: the end of a retry delay or of an extension. */
  readonly untilMs?: number | undefined;
  /** The time is the end of an extension. */
  readonly isExtended?: true | undefined;
  /** Set if the later messages of this key wait for the job. */
  readonly key?: string | undefined;
  /** Of its batch. */
  readonly size?: number | undefined;
  /** The texts that an earlier owner could not store, because it could not write to a ledger. A text that is present overrides this. */
  readonly omitted?: readonly ('key' | 'reason')[] | undefined;
}

/* What partitions tell each other to keep a limit per key: docs/internals/jobs.md#a-limit-across-partitions. */

/** The topics of one consumer. */
export interface Queue {
  /** Full names, without partitions. */
  readonly topics: readonly string[];
  /** The earlier topics are more urgent. */
  readonly isPrioritized: boolean;
}

export interface SlotsQuestion {
  readonly subscription: string;
  /** The full name of the partition that asks. */
  readonly from: string;
  /** A consumer of that partition also consumes the topic that is asked. */
  readonly isInQueue: boolean;
  /**
   * The keys whose slots it has reserved. `sinceMs` is the time of the wall clock since which it waits, and `count` the slots that it holds
   * or has reserved. That is null after a refusal, so that the rank decides.
   */
  readonly keys: readonly (readonly [key: string, sinceMs: number, count: number | null])[];
}

/** For each key, the slots that are not available. `idle`: all are, and this partition will ask before it takes one. */
export type SlotsAnswer = readonly number[] | 'idle';
