import type { Position } from '@daybook/proto';
import type { MessageRef } from '../../../common/contract/dead-letters.ts';
import type { AttemptsRecord, KnownJob } from '../../../common/contract/jobs.ts';
import type { Consumer } from '../base/consumer.ts';

/** A single lost connection is usually the network's fault, and should not slow the subscription down. */
const crashesBeforeIsolation = 2;

/** The consumers that have vanished while they held a job. */
export interface Crashes {
  readonly count: number;
  /** The last ones, at which the consumer held other jobs too, so that none could be blamed. */
  readonly sharedCount: number;
}

/** Entries that went to one consumer, and of which nothing else is known. They share this object, so a plain delivery allocates nothing. */
export class Handout {
  readonly holder: Consumer;
  state: 'waiting' | 'running';
  dueMs: number | undefined;
  count: number = 0;
  /** Up to half of them have left it. */
  positions: Position[] = [];

  constructor(holder: Consumer, state: 'waiting' | 'running', dueMs: number | undefined) {
    this.holder = holder;
    this.state = state;
    this.dueMs = dueMs;
  }
}

/**
 * What a subscription knows of one unacknowledged message, or of all messages of a batch until they part ways. Only `JobTable.move` changes
 * `state`, `holder` and `dueMs`.
 */
export class Job {
  readonly ref: MessageRef;
  state: KnownJob['state'] = 'waiting';
  /** A waiting job with a holder is prefetched. A running one without a holder belongs to a worker that is out of reach. */
  holder: Consumer | undefined;
  /** When a running or prefetched job times out, or a retrying one is due, on the monotonic clock. */
  dueMs: number | undefined;
  /** How many of its holder's slots it takes. */
  messagesCount: number = 1;
  /** The redelivery count, which tells its attempts apart. */
  failuresCount: number;
  /** What the crash of its worker adds to that, unless the worker returns. */
  pendingFailuresCount: number = 0;
  crashes: Crashes | undefined;
  /** Its worker runs nothing else. */
  isAlone: boolean = false;
  /** Its last worker, which is empty if only an earlier owner knew it, and the key that this has reported. */
  workerId: string | undefined;
  key: string | undefined;
  /** The part that the topic's next owner gets. */
  record: AttemptsRecord | undefined;
  /** The counter of the consumer whose statistics include it while it is retrying. */
  countedIn: { count: number } | undefined;
  batch: Batch | undefined;

  /** A message of a batch starts with the history of its entry. */
  constructor(ref: MessageRef, entry?: Job) {
    this.ref = ref;
    this.failuresCount = entry?.failuresCount ?? 0;
    this.crashes = entry?.crashes;
  }

  /** It can be delivered. */
  get isFree(): boolean {
    return this.state === 'waiting' && this.holder === undefined;
  }

  /** It may have killed its consumers, so this one should get no other job with it. */
  mustRunAlone({ deadLetters }: Consumer): boolean {
    return deadLetters !== undefined && (this.crashes?.count ?? -1) >= Math.min(crashesBeforeIsolation, deadLetters.maxRedeliverCount);
  }
}

export interface Batch {
  readonly size: number;
  /** An encrypted or very large batch is redelivered as a whole. */
  isOpaque: boolean;
  /** The messages that have gone their own ways, by index. Any other unacknowledged one is in the state of its entry. */
  parts: Map<number, Job> | undefined;
  /** The key gate keeps the messages' keys here, or only one if they are all the same. */
  keys: readonly (string | undefined)[] | undefined;
}
