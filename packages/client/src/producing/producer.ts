import { AdminClient } from '../admin/admin.js';
import { ClientError } from '../base/errors.js';
import { checkOptions } from '../base/options.js';
import { within } from '../base/time-limit.js';
import type { CallOptions, Payload, ProducerOptions, Schema, SendOptions, SendResult } from '../base/types.js';
import { queryText, topicPath } from '../base/url.js';
import type { TaggedSendOptions } from '../messages/message-batch.js';
import type { Brokers } from '../sockets/brokers.js';
import { SendQueue } from './send-queue.js';
import { type SharedQueue, sharedQueue } from './shared-queues.js';

const topicDeleted = 4404;

/**
 * Publishes to one topic. Connects and reconnects automatically, and resends unconfirmed messages in order.
 *
 * Programs write `client.producer(topic).send(...)` and never close that producer. Producers that send in the turn of their creation therefore
 * share one connection per topic and options. It closes when it is idle, unless the program has used one of them again.
 */
export class Producer<T = Payload> {
  readonly topic: string;
  /** @internal Resolves with the first connection. */
  readonly connected: Promise<void>;
  readonly #brokers: Brokers;
  readonly #options: ProducerOptions & { schema?: Schema<unknown> };
  readonly #closesCount: number;
  #queue: SendQueue<unknown>;
  #shared: SharedQueue | undefined;
  #isNew = true;
  #isUsed = false;
  #isHolding = false;
  #isClosed = false;

  /** @internal Made by `client.producer()`. */
  constructor(brokers: Brokers, topic: string, options: ProducerOptions & { schema?: Schema<unknown> }) {
    checkOptions('producer', options);
    this.topic = topic;
    this.#brokers = brokers;
    this.#options = options;
    this.#closesCount = brokers.closesCount;
    this.#queue = new SendQueue(brokers, topic, options);
    this.connected = this.#queue.ready({ timeoutMs: Number.POSITIVE_INFINITY });
    // Its calls report a failure. Nobody awaits a producer that repeats a send.
    this.connected.catch(() => undefined);
    queueMicrotask(() => {
      this.#isNew = false;
    });
  }

  /** The producer name, which the broker uses for deduplication. */
  get name(): string {
    return this.#queue.name;
  }

  /** Resolves once the producer is connected. Optional before `send`: use it to detect errors early. */
  async ready(options?: CallOptions): Promise<void> {
    await this.#use(false).ready(options);
  }

  /**
   * Resolves to the message id once the message is stored durably. Calls in the same event loop turn are batched, so
   * send many before awaiting them. Do not modify the payload's bytes until the promise settles.
   */
  send(payload: T, options: SendOptions = {}): Promise<SendResult> {
    if (this.#isClosed) return Promise.reject(this.#closedError());
    const { sequenceId, txnId }: TaggedSendOptions = options ?? {};
    // An earlier connection may be about to break, which a transactional send does not survive.
    const sent = this.#use(sequenceId === undefined, txnId === undefined).send(payload, options);
    if (!this.#isNew || this.#shared?.isUsedByOne !== false) return sent;
    // A producer of its own would not have met the deletion that ends the earlier one.
    return sent.catch((error: ClientError) =>
      error.status === topicDeleted ? new Producer<T>(this.#brokers, this.topic, this.#options).send(payload, options) : Promise.reject(error),
    );
  }

  /**
   * Sends all payloads of a list or stream, with backpressure. Resolves to their count once all are stored, or rejects
   * with the first error. `timeoutMs` covers the whole call and has no default.
   */
  async sendAll(payloads: Iterable<T> | AsyncIterable<T>, options: Omit<SendOptions, 'sequenceId' | 'idempotencyKey'> = {}): Promise<number> {
    if (this.#isClosed) throw this.#closedError();
    const queue = this.#use(true);
    // A stream may pause for longer than an idle queue lives.
    const shared = this.#shared;
    shared?.hold(1);
    return await queue.sendAll(payloads, options).finally(() => shared?.hold(-1));
  }

  /**
   * Waits for pending sends, then terminates the topic for good: readers' loops end, and later sends fail with `REFUSED` and status 412.
   * It needs an exclusive `accessMode`, and fails without effect if another producer has replaced this one. Unless the token is a tenant
   * admin's, the topic must have no subscription, and no other role may have published to it.
   */
  async terminate(options: CallOptions = {}): Promise<void> {
    if (this.#isClosed) throw this.#closedError();
    const limits = { timeoutMs: this.#brokers.timeoutMs, ...options };
    const topicEpochs = await within(this.#queue.finalEpochs(), limits, () => `the producer of ${this.topic} has pending sends or no access yet`);
    const path = `/admin/v2/${topicPath(this.topic)}/terminate/exclusive${queryText({ topicEpochs })}`;
    await new AdminClient(this.#brokers).call('PUT', path, undefined, limits);
  }

  /** Waits until everything is stored or has failed, then closes. */
  async close(options: Pick<CallOptions, 'timeoutMs'> = {}): Promise<void> {
    const shared = this.#shared;
    if (this.#isHolding && !this.#isClosed) shared?.hold(-1);
    this.#isClosed = true;
    await (shared === undefined || shared.isUsedByOne ? this.#queue.close(options) : this.#queue.drain(options));
  }

  #use(mayShare: boolean, mayJoin = false): SendQueue<unknown> {
    const { name, accessMode = 'Shared' } = this.#options;
    if (this.#isNew && !this.#isUsed && mayShare && name === undefined && accessMode === 'Shared' && this.#queue.isOpen) this.#share(mayJoin);
    this.#isUsed = true;
    if (this.#shared === undefined || this.#isNew || this.#isHolding || this.#isClosed) return this.#queue;
    if (this.#shared.hasLapsed && this.#closesCount === this.#brokers.closesCount) {
      this.#queue = new SendQueue(this.#brokers, this.topic, this.#options);
      this.#shared = undefined;
    }
    this.#shared?.hold(1);
    this.#isHolding = true;
    return this.#queue;
  }

  /** Its own queue has not begun to connect yet. */
  #share(mayJoin: boolean): void {
    this.#shared = sharedQueue(this.#brokers, this.#queue, this.#options, mayJoin);
    if (this.#shared.queue !== this.#queue) void this.#queue.close();
    this.#queue = this.#shared.queue;
  }

  #closedError(): ClientError {
    return new ClientError('CLOSED', `the producer of ${this.topic} was closed`);
  }
}
