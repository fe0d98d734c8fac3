import { uint32At } from '../base/bytes.js';
import { badArgument, ClientError, FinalError } from '../base/errors.js';
import { parseExact } from '../base/exact-json.js';
import { checkOptions } from '../base/options.js';
import type { ConsumerMessage, NackOptions, Schema } from '../base/types.js';
import type { Job } from './job.js';

/** Where a message is from, and goes back to. */
export interface MessageOwner {
  /** Of those that do not say it themselves. */
  readonly topic: string;
  readonly schema?: Schema<unknown> | undefined;
  /** Whether its messages are from an origin that the consumer has left. */
  isForeign?(): boolean;
  acknowledge(message: ReceivedMessage): void;
  acknowledgeUpTo(message: ReceivedMessage): void;
  readonly hasDeadLetters?: boolean;
  giveBack(message: ReceivedMessage, options: NackOptions): void;
  extend?(message: ReceivedMessage, ms: number): Promise<unknown> | undefined;
  reserve(message: ReceivedMessage, txnId: string): Promise<unknown>;
}

/** Of messages that are read without a subscription: nobody waits for their acknowledgement. */
export const withoutSubscription: Omit<MessageOwner, 'topic'> = {
  acknowledge: () => undefined,
  acknowledgeUpTo: () => undefined,
  giveBack: () => undefined,
  reserve: () => Promise.reject(badArgument("a transaction cannot acknowledge a reader's message: use a consumer")),
};

/** As it stands in the list of a binary frame. */
export interface Listed {
  messageId: string;
  /** When the consumer has several. */
  topic?: string;
  size: number;
  key?: string;
  properties?: Record<string, string>;
  publishTime: string;
  eventTime?: string;
  redeliveryCount?: number;
  schemaVersion?: number;
  /** It may have killed earlier workers. */
  isSuspect?: boolean;
  /** A reader has got it before its time. */
  dueInMs?: number;
  /** From its publication until it is due. */
  delayMs?: number;
}

const decoder = new TextDecoder();

/** Brokers write a year after 9999 as Java does, but JavaScript needs six digits. */
function dateOf(time: string): Date {
  return new Date(time[0] === '+' && time[6] === '-' ? `+0${time.slice(1)}` : time);
}

export class ReceivedMessage implements ConsumerMessage {
  readonly id: string;
  readonly payload: Uint8Array;
  /** @internal Set when a consumer hands the message out. */
  job: Job | undefined;
  /** @internal By `performance.now()`, or 0 if it was due when it arrived. */
  readonly dueMs: number;
  readonly #listed: Listed;
  readonly #owner: MessageOwner;
  #isSettled = false;
  #value: { readonly parsed: unknown } | undefined;

  constructor(listed: Listed, payload: Uint8Array, owner: MessageOwner) {
    this.id = listed.messageId;
    this.payload = payload;
    this.dueMs = listed.dueInMs === undefined ? 0 : performance.now() + listed.dueInMs;
    this.#listed = listed;
    this.#owner = owner;
  }

  /** @internal Undefined without a delay. */
  get delayMs(): number | undefined {
    return this.#listed.delayMs;
  }

  get topic(): string {
    return this.#listed.topic ?? this.#owner.topic;
  }

  get text(): string {
    return decoder.decode(this.payload);
  }

  json<T = unknown>(): T {
    return JSON.parse(this.text) as T;
  }

  get value(): unknown {
    this.#value ??= { parsed: this.#parsed() };
    return this.#value.parsed;
  }

  get schemaVersion(): number | undefined {
    return this.#listed.schemaVersion;
  }

  get key(): string | undefined {
    return this.#listed.key;
  }

  get properties(): Readonly<Record<string, string>> {
    return this.#listed.properties ?? {};
  }

  get publishTime(): Date {
    return dateOf(this.#listed.publishTime);
  }

  get eventTime(): Date | undefined {
    const { eventTime } = this.#listed;
    return eventTime === undefined ? undefined : dateOf(eventTime);
  }

  get redeliveryCount(): number {
    return this.#listed.redeliveryCount ?? 0;
  }

  get signal(): AbortSignal {
    return this.job?.signal as AbortSignal;
  }

  ack(): void {
    this.#settle(() => this.#owner.acknowledge(this));
  }

  ackUpToHere(): void {
    this.#settle(() => this.#owner.acknowledgeUpTo(this));
  }

  nack({ delayMs, reason, isFinal }: NackOptions = {}): void {
    checkOptions('nack', { reason, isFinal });
    if (delayMs !== undefined && !(delayMs >= 0 && delayMs <= Number.MAX_SAFE_INTEGER))
      throw badArgument(`delayMs must be a number of milliseconds, not ${delayMs}`);
    if (isFinal && !this.#owner.hasDeadLetters) throw badArgument('isFinal needs a consumer with deadLetters, or the message would be lost');
    // One character more than the broker keeps, so that it marks the cut.
    this.#settle(() => this.#owner.giveBack(this, { delayMs, reason: reason?.slice(0, 1_001), isFinal }));
  }

  async extend(ms: number): Promise<void> {
    await this.#owner.extend?.(this, ms);
  }

  /** @internal Gives the message back because of what a program has thrown. */
  fail(error: unknown): void {
    const isFinal = error instanceof FinalError && this.#owner.hasDeadLetters === true;
    this.nack({ reason: reasonOf(error, causesMax), isFinal });
  }

  /** @internal */
  get owner(): MessageOwner {
    return this.#owner;
  }

  /** @internal */
  get isSuspect(): boolean {
    return this.#listed.isSuspect === true;
  }

  /** @internal Acknowledges the message in a transaction. */
  reserve(txnId: string): Promise<unknown> {
    return this.#owner.reserve(this, txnId);
  }

  #parsed(): unknown {
    const { schema } = this.#owner;
    try {
      const value = schema?.acceptsBigints ? parseExact(this.text) : this.json();
      return schema === undefined ? value : schema.parse(value);
    } catch (error) {
      const what = schema === undefined ? 'not valid JSON' : 'not valid for the schema';
      throw new ClientError('BAD_VALUE', `message ${this.id} of ${this.topic} is ${what}: ${(error as Error).message}`, undefined, { cause: error });
    }
  }

  /** The first word counts. */
  #settle(task: () => void): void {
    if (this.#isSettled) return;
    task();
    this.#isSettled = true;
  }
}

const causesMax = 4;

/** `fetch` and others keep the real reason in `cause`, or in the first of several `errors`. */
function reasonOf(error: unknown, causesLeft: number): string | undefined {
  if (Object(error) !== error) return String(error);
  const { message, name, cause, errors } = error as Partial<AggregateError>;
  const inner: unknown = cause ?? errors?.[0];
  const why = inner === undefined || causesLeft === 0 ? undefined : reasonOf(inner, causesLeft - 1);
  const own = message || (why === undefined ? name : undefined);
  if (typeof own !== 'string') return why;
  return why === undefined || own.includes(why) ? own : `${own}: ${why}`;
}

const sizeBytes = 4;

/** The messages of a binary frame: the size of the list, the list as JSON, the payloads one after another. */
export function messagesIn(frame: Uint8Array, owner: MessageOwner): ReceivedMessage[] {
  let at = sizeBytes + uint32At(frame, 0);
  const list = JSON.parse(decoder.decode(frame.subarray(sizeBytes, at))) as Listed[];
  return list.map((listed) => {
    at += listed.size;
    return new ReceivedMessage(listed, frame.subarray(at - listed.size, at), owner);
  });
}
