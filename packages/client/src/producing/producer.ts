import { AdminClient } from '../admin/admin.ts';
import { badArgument, ClientError } from '../base/errors.ts';
import { Handle, type HandleEvents, type HandleState, HandleStatus } from '../base/handle.ts';
import { checkOptions } from '../base/options.ts';
import { acceptProxies } from '../base/proxies.ts';
import { within } from '../base/time-limit.ts';
import type { CallOptions, Payload, Receipt, SendOptions, SendResult } from '../base/types.ts';
import { queryText, topicPath } from '../base/url.ts';
import type { TaggedSendOptions } from '../messages/message-batch.ts';
import type { Brokers } from '../sockets/brokers.ts';
import { isShareable, type QueueOptions, SharedQueue } from './shared-queues.ts';

const topicDeleted = 4404;

/**
 * Publishes to one topic. Connects and reconnects automatically, and resends unconfirmed messages in order.
 *
 * Programs write `client.producer(topic).send(...)` and never close that producer. Producers without a `name` or an exclusive `accessMode`
 * therefore share one connection per topic and options. It closes when it is idle, unless the program has kept one of them.
 */
export class Producer<T = Payload> extends Handle {
  readonly topic: string;
  /** @internal Resolves with the first connection. */
  readonly connected: Promise<void>;
  readonly #brokers: Brokers;
  readonly #options: QueueOptions;
  readonly #status: HandleStatus;
  readonly #closesCount: number;
  #shared: SharedQueue;
  /** It has joined an earlier connection, which has not confirmed any of its messages yet and may be about to end. */
  #isUnproven: boolean;
  /** Set while it keeps the connection open. */
  #release: (() => void) | undefined;
  /** True in the turn of its creation. A producer that only sends in that turn does not keep the connection open. */
  #isNew = true;
  #hasSent = false;
  #isClosed = false;

  /** @internal Made by `client.producer()`. */
  constructor(brokers: Brokers, topic: string, options: QueueOptions) {
    const status = new HandleStatus();
    super(status);
    checkOptions('producer', options);
    this.topic = topic;
    this.#brokers = brokers;
    this.#options = options;
    this.#status = status;
    this.#closesCount = brokers.closesCount;
    this.#shared = SharedQueue.join(brokers, topic, options);
    this.#isUnproven = this.#shared.producersCount > 1;
    this.connected = Promise.resolve().then(() => {
      this.#isNew = false;
      if (!this.#hasSent || !isShareable(options)) this.#hold();
      return this.#shared.queue.ready({ timeoutMs: Number.POSITIVE_INFINITY });
    });
    // Its calls report a failure.
    this.connected.catch(() => undefined);
  }

  override get state(): HandleState {
    if (this.#isClosed) return 'closed';
    return this.#mayReopen ? 'connecting' : this.#shared.queue.status.state;
  }

  override get error(): ClientError | undefined {
    return this.#isClosed ? undefined : this.#shared.queue.status.error;
  }

  override on<Name extends 'state'>(name: Name, listener: (value: HandleEvents[Name]) => void): () => void {
    const stop = super.on(name, listener);
    this.#hold();
    return stop;
  }

  /** The producer name, which the broker uses for deduplication. */
  get name(): string {
    return this.#shared.queue.name;
  }

  /** Resolves once the producer is connected. Optional before `send`: use it to detect errors early. */
  async ready(options?: CallOptions): Promise<void> {
    if (this.#isClosed) throw this.#closedError();
    this.#hold();
    await this.#shared.queue.ready(options);
  }

  /**
   * Resolves to the message id once the message is stored durably. Calls in the same event loop turn are batched, so
   * send many before awaiting them. Do not modify the payload's bytes until the promise settles.
   */
  send(payload: T, options: SendOptions = {}): Promise<SendResult> {
    if (this.#isClosed) return Promise.reject(this.#closedError());
    const { sequenceId, txnId }: TaggedSendOptions = options ?? {};
    // Sequence ids count per producer. An earlier connection may be about to break, which a transactional send does not survive.
    const needsOwn = sequenceId === undefined ? txnId !== undefined && this.#isUnproven && !this.#hasSent : !this.#shared.takeOver();
    if (needsOwn && this.state !== 'closed') this.#moveTo(new SharedQueue(this.#brokers, this.topic, this.#options));
    const shared = this.#forSend();
    const mayRetry = this.#isUnproven && shared.queue.isOpen;
    const sent = shared.queue.send(payload, options);
    if (!mayRetry) return sent;
    const proven = (id: SendResult): SendResult => {
      this.#isUnproven = false;
      return id;
    };
    return sent.then(proven, (error: ClientError) => {
      // A connection of its own would not have met the deletion that ends the earlier one.
      if (error.status !== topicDeleted || this.#isClosed) throw error;
      if (this.#shared === shared) this.#moveTo(SharedQueue.join(this.#brokers, this.topic, this.#options));
      return this.#shared.queue.send(payload, options);
    });
  }

  /** Sends a message that the broker drops if it has stored it before, and tells whether it has. */
  sendOnce(payload: T, options: SendOptions & { idempotencyKey: string }): Promise<Receipt>;
  sendOnce(payload: T, options: SendOptions & { sequenceId: number }): Promise<Receipt<string | undefined>>;
  async sendOnce(payload: T, options: SendOptions): Promise<Receipt<string | undefined>> {
    if ((options?.idempotencyKey ?? options?.sequenceId) === undefined) throw badArgument('sendOnce needs an idempotencyKey or a sequenceId');
    const result = await this.send(payload, options);
    const isDuplicate = typeof result !== 'string';
    return { id: isDuplicate && options.idempotencyKey === undefined ? undefined : String(result), isDuplicate };
  }

  /**
   * Sends all payloads of a list or stream, with backpressure. Resolves to their count once all are stored, or rejects
   * with the first error. `timeoutMs` covers the whole call and has no default.
   */
  async sendAll(payloads: Iterable<T> | AsyncIterable<T>, options: Omit<SendOptions, 'sequenceId' | 'idempotencyKey'> = {}): Promise<number> {
    if (this.#isClosed) throw this.#closedError();
    const shared = this.#forSend();
    // A stream may pause for longer than an idle queue lives.
    return await shared.queue.sendAll(payloads, options).finally(shared.hold());
  }

  /**
   * Waits for pending sends, then terminates the topic for good: readers' loops end, and later sends fail with `REFUSED` and status 412.
   * It needs an exclusive `accessMode`, and fails without effect if another producer has replaced this one. Unless the token is a tenant
   * admin's, the topic must have no subscription, and no other role may have published to it.
   */
  async terminate(options: CallOptions = {}): Promise<void> {
    if (this.#isClosed) throw this.#closedError();
    const limits = { timeoutMs: this.#brokers.timeoutMs, ...options };
    const topicEpochs = await within(
      this.#shared.queue.finalEpochs(),
      limits,
      () => `the producer of ${this.topic} has pending sends or no access yet`,
    );
    const path = `/admin/v2/${topicPath(this.topic)}/terminate/exclusive${queryText({ topicEpochs })}`;
    await new AdminClient(this.#brokers).call('PUT', path, undefined, limits);
  }

  /** Waits until everything is stored or has failed, then closes. */
  async close(options: Pick<CallOptions, 'timeoutMs'> = {}): Promise<void> {
    this.#isClosed = true;
    this.#release?.();
    this.#release = undefined;
    this.#status.enter('closed');
    await this.#shared.leave(options);
  }

  /** Its connection was closed because nobody used it, and not with the client. */
  get #mayReopen(): boolean {
    return this.#shared.hasLapsed && this.#closesCount === this.#brokers.closesCount;
  }

  #forSend(): SharedQueue {
    this.#hasSent = true;
    if (!this.#isNew || this.#mayReopen) this.#hold();
    return this.#shared;
  }

  #hold(): void {
    if (this.#release !== undefined || this.#isClosed) return;
    if (this.#mayReopen) this.#moveTo(SharedQueue.join(this.#brokers, this.topic, this.#options));
    const { status } = this.#shared.queue;
    const follow = (): void => {
      const willRetry = this.#isUnproven && this.#hasSent && status.error?.status === topicDeleted;
      if (!willRetry) this.#status.enter(status.state, status.error);
    };
    const release = this.#shared.hold();
    const stop = status.on('state', follow);
    this.#release = () => {
      stop();
      release();
    };
    follow();
  }

  #moveTo(shared: SharedQueue): void {
    const release = this.#release;
    release?.();
    this.#shared = shared;
    this.#release = undefined;
    this.#isUnproven = false;
    if (release !== undefined) this.#hold();
  }

  #closedError(): ClientError {
    return new ClientError('CLOSED', `the producer of ${this.topic} was closed`);
  }
}

acceptProxies(Producer);
