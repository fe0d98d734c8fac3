import type { Queue, SlotsAnswer, SlotsQuestion } from '../contract/jobs.ts';

/* A limit per key across the partitions and topics of one queue: docs/internals/jobs.md#a-limit-across-partitions. */

export interface KeyDemand {
  readonly heldCount: number;
  /** The slots that this partition's own jobs leave. */
  readonly freeCount: number;
  /** How many of those its waiting jobs could take. */
  readonly wantedCount: number;
}

/** A subscription on one partition, as its {@link KeySlots} see it. */
export interface LocalKeys {
  readonly lanes: {
    /** Whether a consumer holds any job with a key. */
    readonly holdsJobs: boolean;
    demandOf(key: string): KeyDemand;
    /** The key's room has changed. */
    changed(key: string): void;
  };
  /** Whether a job that gets a slot could go out now. */
  canDeliver(): boolean;
  /** Resolves when the previous owner's workers have said which jobs they run. */
  whenKnown(): Promise<void>;
  wake(): void;
}

/** The slots that the other partitions of its queue leave to a subscription. */
export interface KeySlots {
  /** True while a key waits for a turn, or has slots that it has not used. */
  readonly hasWork: boolean;
  /** How many more jobs of this key may go out. */
  roomOf(key: string): number;
  /** The key's slots are taken elsewhere, or another partition cannot be asked. */
  isRefused(key: string): boolean;
  /** The key has jobs that wait for a slot. */
  want(key: string): void;
  took(key: string): void;
  /** Consumers have room for so many jobs, and none is on its way to them. */
  turn(countMax: number): void;
  /** The queues of the connected consumers. */
  setQueues(queues: readonly Queue[]): void;
  answer(question: SlotsQuestion): Promise<SlotsAnswer>;
  close(): void;
}
