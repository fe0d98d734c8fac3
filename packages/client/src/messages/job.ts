import { ClientError } from '../base/errors.ts';

/** Brokers tell longer keys apart by their beginning. */
const keyLengthMax = 256;

export function jobKeyOf({ key }: { readonly key: string | undefined }): string | undefined {
  return key?.slice(0, keyLengthMax);
}

/**
 * docs/internals/jobs.md#in-the-client has the diagram.
 * - `running`: the application has it, and has not settled it.
 * - `reserved`: a transaction settles it, and its handler is still running.
 * - `returned`: it comes again, but `ackUpToHere` still covers it.
 * - `failing`: it is over, and the other jobs of its key wait for the broker's answer.
 * - `abandoned`: `close` has given up on it.
 */
export type JobState = 'running' | 'reserved' | 'returned' | 'failing' | 'over' | 'abandoned';

const losses = {
  timeout: 'its acknowledgement timeout has passed',
  cancelled: 'it was cancelled, or finished elsewhere',
  taken: 'it has gone to another attempt',
  failed: 'it has failed',
  unreachable: 'its broker could not be reached in time, and may give it to another worker',
  reset: 'the subscription was reset',
  closed: 'the consumer has ended',
};

export type LossCause = keyof typeof losses;

/** A received message, as far as its job needs it. */
export interface Delivered {
  readonly id: string;
  readonly deliveryId: string;
  readonly topic: string;
  readonly key: string | undefined;
  readonly redeliveryCount: number;
}

/** One attempt at a message that the application has got. It does not keep the payload. Times are those of `performance.now()`. */
export class Job {
  /** The id of its delivery, and the one that the application sees. */
  readonly id: string;
  readonly messageId: string;
  readonly topic: string;
  readonly key: string | undefined;
  /** The redelivery count, which tells attempts apart. */
  readonly count: number;
  /** Its place in the order in which the client has handed out messages, and that of the first unsettled copy. */
  readonly turn: number;
  firstTurn: number;
  state: JobState = 'over';
  /** The number of the connection that brought it. */
  connection: number = 0;
  /** Set only with an acknowledgement timeout. */
  begunMs: number = Number.POSITIVE_INFINITY;
  /** The end of its timeout or of the latest extension that was asked for, and of the latest that the broker has confirmed. */
  deadlineMs: number = 0;
  extendedUntilMs: number = 0;
  /** Its broker is out of reach, and waits for this worker until then. */
  returnByMs: number = Number.POSITIVE_INFINITY;
  isAlone: boolean = false;
  /** Its handler keeps the message's next attempt, and other jobs of its key, from beginning. */
  blocksId: boolean = false;
  blocksKey: boolean = false;
  /** The next attempt, while it waits for that handler. */
  next: Delivered | undefined;
  /** Why it is over, although the application has not settled it. */
  loss: ClientError | undefined;
  lostMs: number = Number.POSITIVE_INFINITY;
  #stop: AbortController | undefined;

  constructor(message: Delivered, turn: number) {
    this.messageId = message.id;
    this.id = message.deliveryId;
    this.topic = message.topic;
    this.key = jobKeyOf(message);
    this.count = message.redeliveryCount;
    this.turn = this.firstTurn = turn;
  }

  /** The broker counts it as this worker's. */
  get isOpen(): boolean {
    return this.state === 'running' || this.state === 'reserved';
  }

  /** The application has read its signal. */
  get isWatched(): boolean {
    return this.#stop !== undefined;
  }

  get signal(): AbortSignal {
    this.#stop ??= new AbortController();
    if (this.loss !== undefined) this.#stop.abort(this.loss);
    return this.#stop.signal;
  }

  /** A handler that has seen its signal fire may return without having finished. */
  get mayBeCutShort(): boolean {
    return this.state === 'abandoned' || this.#stop?.signal.aborted === true;
  }

  lose(cause: LossCause): void {
    this.loss ??= new ClientError('REFUSED', `this attempt no longer holds message ${this.messageId}: ${losses[cause]}`, 409);
    this.lostMs = Math.min(this.lostMs, performance.now());
    this.#stop?.abort(this.loss);
  }
}
