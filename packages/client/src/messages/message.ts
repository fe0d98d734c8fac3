import { uint32At } from '../base/bytes.ts';
import { badArgument, ClientError, FinalError } from '../base/errors.ts';
import { parseExact } from '../base/exact-json.ts';
import { checkOptions } from '../base/options.ts';
import { decoder } from '../base/text.ts';
import type { ConsumerMessage, NackOptions, Schema } from '../base/types.ts';
import type { Job } from './job.ts';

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
  signalOf?(message: ReceivedMessage): AbortSignal;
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
  /** Of a redriven job: the id that it was sent with. */
  jobId?: string;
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

/** The messages of a batch have the same time, so it is parsed once. */
let lastTime = '';
let lastTimeMs = 0;

function dateOf(time: string): Date {
  if (time !== lastTime) {
    lastTime = time;
    // Brokers write a year after 9999 as Java does, but JavaScript needs six digits.
    lastTimeMs = Date.parse(time[0] === '+' && time[6] === '-' ? `+0${time.slice(1)}` : time);
  }
  return new Date(lastTimeMs);
}

/** A subclass adds its private fields to the given object. */
class Stamp {
  constructor(object: object) {
    // biome-ignore lint/correctness/noConstructorReturn: that is the purpose.
    return object;
  }
}

/**
 * Leads from a payload to its message. A proxy of a message lacks its private fields, but reactive state does not wrap bytes. A property
 * would show in logs and copies, and a `WeakMap` costs more for each message.
 */
class PayloadLink extends Stamp {
  readonly #message: ReceivedMessage;

  constructor(message: ReceivedMessage) {
    super(message.payload);
    this.#message = message;
  }

  static follow(payload: object): ReceivedMessage | undefined {
    return #message in payload ? payload.#message : undefined;
  }
}

/** An own property, so that copies have it. It is decoded on demand, because many payloads are not text. */
const textProperty: PropertyDescriptor = {
  enumerable: true,
  configurable: true,
  get(this: ReceivedMessage): string {
    return decoder.decode(this.payload);
  },
};

/** Its own properties are the message's data, and nothing else. Its public methods also work on a proxy. */
export class ReceivedMessage implements ConsumerMessage {
  readonly id: string;
  readonly topic: string;
  readonly key: string | undefined;
  readonly properties: Readonly<Record<string, string>>;
  readonly publishTime: Date;
  readonly eventTime: Date | undefined;
  readonly schemaVersion: number | undefined;
  readonly redeliveryCount: number;
  readonly payload: Uint8Array;
  declare readonly text: string;
  readonly #listed: Listed;
  readonly #owner: MessageOwner;
  readonly #dueMs: number;
  #job: Job | undefined;
  #isSettled = false;
  #value: { readonly parsed: unknown } | undefined;

  constructor(listed: Listed, payload: Uint8Array, owner: MessageOwner) {
    this.id = listed.jobId ?? listed.messageId;
    this.topic = listed.topic ?? owner.topic;
    this.key = listed.key;
    this.properties = listed.properties ?? {};
    this.publishTime = dateOf(listed.publishTime);
    this.eventTime = listed.eventTime === undefined ? undefined : dateOf(listed.eventTime);
    this.schemaVersion = listed.schemaVersion;
    this.redeliveryCount = listed.redeliveryCount ?? 0;
    this.payload = payload;
    this.#dueMs = listed.dueInMs === undefined ? 0 : performance.now() + listed.dueInMs;
    this.#listed = listed;
    this.#owner = owner;
    Object.defineProperty(this, 'text', textProperty);
    new PayloadLink(this);
  }

  /** @internal The message itself, if this is one, a proxy of one or a shallow copy. */
  static behind(given: unknown): ReceivedMessage | undefined {
    const object: { payload?: unknown } = Object(given);
    return #owner in object ? object : PayloadLink.follow(Object(object.payload));
  }

  /** @internal Set when a consumer hands the message out. */
  get job(): Job | undefined {
    return this.#job;
  }

  set job(job: Job | undefined) {
    this.#job = job;
  }

  /** @internal The id by which the broker knows this delivery. */
  get deliveryId(): string {
    return this.#listed.messageId;
  }

  /** @internal By `performance.now()`, or 0 if it was due when it arrived. */
  get dueMs(): number {
    return this.#dueMs;
  }

  /** @internal Undefined without a delay. */
  get delayMs(): number | undefined {
    return this.#listed.delayMs;
  }

  json<T = unknown>(): T {
    return JSON.parse(this.text.trimStart()) as T;
  }

  get value(): unknown {
    const message = original(this);
    message.#value ??= { parsed: message.#parsed() };
    return message.#value.parsed;
  }

  /** Has `value` if the payload is JSON, and `base64` if `text` cannot hold the payload. */
  toJSON(): object {
    const { payload, ...data } = this as Pick<ReceivedMessage, 'payload' | 'text'>;
    if (data.text.includes('\ufffd')) return { ...data, base64: btoa(Array.from(payload, (byte) => String.fromCharCode(byte)).join('')) };
    try {
      return { ...data, value: JSON.parse(data.text) };
    } catch {
      return data;
    }
  }

  /** A log would show `text` as a getter. */
  [Symbol.for('nodejs.util.inspect.custom')](): object {
    return { ...this };
  }

  get signal(): AbortSignal {
    const message = original(this);
    return message.#owner.signalOf?.(message) as AbortSignal;
  }

  ack(): void {
    const message = original(this);
    message.#settle(() => message.#owner.acknowledge(message));
  }

  ackUpToHere(): void {
    const message = original(this);
    message.#settle(() => message.#owner.acknowledgeUpTo(message));
  }

  nack({ delayMs, reason, isFinal }: NackOptions = {}): void {
    const message = original(this);
    checkOptions('nack', { reason, isFinal });
    if (delayMs !== undefined && !(delayMs >= 0 && delayMs <= Number.MAX_SAFE_INTEGER))
      throw badArgument(`delayMs must be a number of milliseconds, not ${delayMs}`);
    if (isFinal && !message.#owner.hasDeadLetters) throw badArgument('isFinal needs a consumer with deadLetters, or the message would be lost');
    // One character more than the broker keeps, so that it marks the cut.
    message.#settle(() => message.#owner.giveBack(message, { delayMs, reason: reason?.slice(0, 1_001), isFinal }));
  }

  async extend(ms: number): Promise<void> {
    const message = original(this);
    await message.#owner.extend?.(message, ms);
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
  get mustRunAlone(): boolean {
    return this.#listed.isSuspect === true;
  }

  /** @internal Acknowledges the message in a transaction. */
  reserve(txnId: string): Promise<unknown> {
    return this.#owner.reserve(this, txnId);
  }

  #parsed(): unknown {
    const { schema } = this.#owner;
    try {
      const value = schema?.acceptsBigints ? parseExact(this.text.trimStart()) : this.json();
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

function original(message: ReceivedMessage): ReceivedMessage {
  return ReceivedMessage.behind(message) as ReceivedMessage;
}

const causesMax = 4;

/** `fetch` and others keep the real reason in `cause`, or in the first of several `errors`. */
function reasonOf(error: unknown, causesLeft: number): string | undefined {
  if (Object(error) !== error) return String(error);
  const { message, name, cause, errors } = error as Partial<AggregateError>;
  const inner: unknown = cause ?? errors?.[0];
  const why = inner === undefined || causesLeft === 0 ? undefined : reasonOf(inner, causesLeft - 1);
  const own = message || (why === undefined ? name : undefined);
  if (typeof own !== 'string') return why ?? jsonOf(error);
  return why === undefined || own.includes(why) ? own : `${own}: ${why}`;
}

/** Undefined for an object that refers to itself, or has a `bigint`. */
function jsonOf(value: unknown): string | undefined {
  try {
    return JSON.stringify(value);
  } catch {
    return undefined;
  }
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
