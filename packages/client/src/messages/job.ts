import type { ClientError } from '../base/errors.ts';

/** Brokers tell longer keys apart by their beginning. */
const keyLengthMax = 256;

export function jobKeyOf({ key }: { readonly key: string | undefined }): string | undefined {
  return key?.slice(0, keyLengthMax);
}

/** One attempt at a message that the application has got. It does not keep the payload. */
export class Job {
  readonly id: string;
  readonly topic: string;
  readonly key: string | undefined;
  /** The redelivery count, which tells attempts apart. */
  readonly count: number;
  /** Its place in the order in which the client has handed out messages, and that of the first unsettled copy. */
  readonly turn: number;
  firstTurn: number;
  /** The number of the connection that brought it. */
  connection: number = 0;
  /** The end of its timeout, as far as this process knows. */
  deadlineMs: number = 0;
  /** A handler or the body of a loop runs it. */
  isInWork: boolean = false;
  isAlone: boolean = false;
  /** A transaction settles it. */
  isReserved: boolean = false;
  /** `close` has given up on it. */
  isAbandoned: boolean = false;
  /** Why it is over, although the application has not settled it. */
  loss: ClientError | undefined;
  lostMs: number = Number.POSITIVE_INFINITY;
  /** No other handler gets this key meanwhile. */
  busyKey: string | undefined;
  #stop: AbortController | undefined;

  constructor(message: { id: string; topic: string; key: string | undefined; redeliveryCount: number }, turn: number) {
    this.id = message.id;
    this.topic = message.topic;
    this.key = jobKeyOf(message);
    this.count = message.redeliveryCount;
    this.turn = this.firstTurn = turn;
  }

  get signal(): AbortSignal {
    this.#stop ??= new AbortController();
    if (this.loss !== undefined) this.#stop.abort(this.loss);
    return this.#stop.signal;
  }

  /** A handler that has seen its signal fire may return without having finished. */
  get mayBeCutShort(): boolean {
    return this.isAbandoned || this.#stop?.signal.aborted === true;
  }

  lose(error: ClientError): void {
    this.loss ??= error;
    this.lostMs = Math.min(this.lostMs, performance.now());
    this.#stop?.abort(error);
  }
}
