import { badArgument, ClientError, FinalError } from '../base/errors.js';
import { checkOptions } from '../base/options.js';
import { within } from '../base/time-limit.js';
import type { CallOptions, ConsumerMessage, ConsumerOptions, RunOptions } from '../base/types.js';
import { queryText } from '../base/url.js';
import { type MessageOwner, messagesIn, ReceivedMessage } from '../messages/message.js';
import type { Brokers } from '../sockets/brokers.js';
import type { Socket } from '../sockets/channel.js';
import { Commands } from '../sockets/commands.js';
import { Connection } from '../sockets/connection.js';
import { Acknowledgements } from './acknowledgements.js';
import { BusyKeys } from './busy-keys.js';
import { DelayedMessages } from './delayed-messages.js';
import { HandedOut } from './handed-out.js';
import type { Claim } from './inbox.js';
import { Inbox } from './inbox.js';
import { Permits } from './permits.js';
import { type ResetNotice, Resets } from './resets.js';

/** Close codes of the broker. */
const commandRefused = 4008;
const commandFailed = [4003, commandRefused];
const subscriptionDeleted = 4405;

/** A command whose end the broker tells. */
interface Asked {
  readonly text: string;
  readonly hasMessageId?: boolean;
  resolve(): void;
  reject(error: ClientError): void;
}

export interface ConsumerTarget {
  readonly name: string;
  readonly subscription: string;
  readonly topic: string;
  /** Set for a list, and empty for a pattern. */
  readonly topics?: readonly string[];
  readonly path: string;
  /** Query parameters. */
  readonly parameters: Record<string, string>;
  readonly options: ConsumerOptions;
}

/**
 * Receives the messages of a subscription. Connects and reconnects automatically. Unacknowledged messages are
 * redelivered to this or another consumer.
 */
export class Consumer<T = unknown> implements AsyncIterable<ConsumerMessage<T>> {
  readonly subscription: string;
  readonly #brokers: Brokers;
  readonly #topic: string;
  readonly #connection: Connection;
  readonly #inbox = new Inbox();
  /** Undefined where the broker holds them. */
  readonly #delayed: DelayedMessages | undefined;
  /** Undefined where `ackUpToHere` does not apply. */
  readonly #handedOut: HandedOut | undefined;
  readonly #acknowledgements: Acknowledgements;
  readonly #permits: Permits;
  readonly #commands: Commands;
  readonly #options: ConsumerOptions;
  /** Messages that somebody works on: they are not taken twice when they come again meanwhile, and `close` waits for them. */
  readonly #inWork = new Map<string | ReceivedMessage, ReceivedMessage>();
  /** Those of them that came again, with the number of that connection. */
  readonly #arrivedAgain = new WeakMap<ReceivedMessage, number>();
  /** Messages of non-persistent topics all have the same id. */
  readonly #hasOwnIds: boolean;
  #idle: (() => void)[] = [];
  #seek: Asked | undefined;
  #unsubscribe: Pick<Asked, 'resolve' | 'reject'> | undefined;
  readonly #resets: Resets;
  /** Replaced at each reset and connection, so a message's owner knows which resets followed its arrival. */
  #owner: MessageOwner;
  #isEnded = false;
  #originsCount = 0;
  #connectionsCount = 0;

  /** @internal Made by `client.consumer()`. */
  constructor(brokers: Brokers, given: ConsumerTarget) {
    const { options } = given;
    const { retryDelayMs = 1_000, deadLetters } = options;
    checkOptions('consumer', options);
    if (deadLetters !== undefined) checkOptions('deadLetters', { ...deadLetters, maxRetries: deadLetters.maxRetries ?? 0 });
    if (given.topic.startsWith('non-persistent') && (deadLetters ?? options.ackTimeoutMs) !== undefined)
      throw badArgument('deadLetters and ackTimeoutMs have no effect on a non-persistent topic, which never redelivers');
    this.subscription = given.subscription;
    this.#topic = given.topic;
    this.#resets = new Resets(given.topic === '');
    this.#hasOwnIds = !/non-persistent/.test(`${given.path} ${Object.values(given.parameters)}`);
    this.#brokers = brokers;
    this.#options = options;
    this.#permits = new Permits(options.prefetchCount ?? 1_000, options.ackTimeoutMs);
    const isOrdered = options.type !== 'Shared' && options.type !== 'Key_Shared';
    if (isOrdered && this.#hasOwnIds) {
      this.#delayed = new DelayedMessages(options.ackTimeoutMs, (message) => this.#due(message));
      this.#handedOut = new HandedOut();
    }
    const isDurable = options.isDurable !== false;
    const parameters = {
      ...{ binary: true, pullMode: true, subscriptionType: options.type, consumerName: options.name, ackTimeoutMillis: options.ackTimeoutMs },
      subscriptionInitialPosition: options.start && (options.start === 'earliest' ? 'Earliest' : 'Latest'),
      subscriptionMode: isDurable ? 'Durable' : 'NonDurable',
      resetNotices: true,
      redeliveryNotices: true,
      negativeAckRedeliveryDelay: retryDelayMs,
      negativeAckRedeliveryDelayMax: Math.max(retryDelayMs, options.retryDelayMaxMs ?? 60_000),
      maxRedeliverCount: deadLetters?.maxRetries,
      deadLetterTopic: deadLetters?.topic,
      filter: options.filter,
      ...given.parameters,
    };
    this.#connection = new Connection(brokers, {
      name: given.name,
      topics: given.topics ?? [given.topic],
      path: () => given.path + queryText(parameters),
      receiver: { forgetIds: () => this.#forgetIds() },
      opened: (socket) => {
        // Matching topics that are created between two connections must be read from their start.
        if (isDurable && 'topicsPattern' in given.parameters) parameters.subscriptionInitialPosition = 'Earliest';
        this.#opened(socket);
      },
      message: (data) => (typeof data === 'string' ? this.#answered(data) : this.#arrived(messagesIn(data, this.#owner), data.length)),
      lost: (error) => this.#lost(error),
      unreachable: (error) => this.#inbox.failTakers(error),
      ended: (error) => {
        this.#unsubscribe?.reject(error);
        this.#seek?.reject(error);
        this.#end(error);
      },
    });
    this.#commands = new Commands(this.#connection);
    this.#acknowledgements = new Acknowledgements(() => this.#connection.socket);
    this.#owner = this.#newOwner();
    brokers.receiving.add(this);
  }

  /** Resolves once the consumer is connected and its subscription exists. Messages published later are delivered. */
  async ready(options?: CallOptions): Promise<void> {
    await this.#connection.ready(options);
  }

  /** Returns the next message, or undefined on timeout or when the consumer is closed. */
  async receive(options: CallOptions = {}): Promise<ConsumerMessage<T> | undefined> {
    const { tracing, timeoutMs } = this.#brokers;
    const begun = new Date();
    const message = await this.#take({ timeoutMs, ...options });
    if (message !== undefined) tracing?.received(message, begun, this.subscription);
    return message as ConsumerMessage<T> | undefined;
  }

  /** Yields messages until the consumer is closed. Acknowledge each one, or it is redelivered. */
  [Symbol.asyncIterator](): AsyncGenerator<ConsumerMessage<T>, void, undefined> {
    return this.#messages(undefined);
  }

  async *#messages(keys: BusyKeys | undefined): AsyncGenerator<ConsumerMessage<T>, void, undefined> {
    for (;;) {
      const message = await this.#take(undefined, keys?.claim);
      if (message === undefined) return;
      this.#inWork.set(this.#keyOf(message), message);
      try {
        yield message as ConsumerMessage<T>;
      } finally {
        this.#done(message);
        keys?.release(message);
      }
    }
  }

  /**
   * Calls the handler for each message. The message is acknowledged if the handler succeeds, and negatively
   * acknowledged if it fails. Resolves when the consumer is closed. A handler must not await `close`, which waits for
   * it.
   */
  async run(handler: (message: ConsumerMessage<T>) => unknown, options: RunOptions = {}): Promise<void> {
    if (typeof handler !== 'function') throw badArgument('run takes a function that is called for each message');
    checkOptions('run', options);
    const { concurrency = 1, onError = (error, { id }) => this.#printError(error, id) } = options;
    const { tracing } = this.#brokers;
    // Shared subscriptions promise no order.
    const keys = concurrency > 1 && this.#options.type !== 'Shared' ? new BusyKeys() : undefined;
    const work = async () => {
      for await (const message of this.#messages(keys)) {
        try {
          await (tracing === undefined ? handler(message) : tracing.process(message, this.subscription, () => handler(message)));
          message.ack();
        } catch (error) {
          (message as ReceivedMessage).fail(error);
          onError(error, message);
        }
      }
    };
    await Promise.all(Array.from({ length: concurrency }, work));
  }

  #printError(error: unknown, id: string): void {
    const fate = this.#options.deadLetters ? 'becomes a dead letter' : 'will be redelivered, because the consumer has no deadLetters';
    console.error(`a handler failed, and message ${id} ${error instanceof FinalError ? fate : 'will be redelivered'}:`, error);
  }

  /** Stops delivery until `resume`. Prefetched messages stay queued. */
  pause(): void {
    this.#inbox.pause();
  }

  resume(): void {
    this.#inbox.resume();
    this.#ask();
  }

  /** Resets the subscription, for all its consumers, to a message, a time or either end of the topic. */
  async seek(to: 'earliest' | 'latest' | Date | { id: string }, options: CallOptions = {}): Promise<void> {
    const { id, topic, getTime } = Object(to) as { id?: string; topic?: string; getTime?: () => number };
    const place = getTime?.call(to) ?? id ?? (typeof to === 'string' ? to : '');
    if (place === '' || Number.isNaN(place)) throw badArgument(`seek to 'earliest', 'latest', a valid Date or a message, not to ${to}`);
    await this.ready(options);
    if (to instanceof ReceivedMessage && to.owner.isForeign?.()) throw foreignMessage();
    if (this.#seek !== undefined) throw badArgument('a seek is already in progress: wait for it to finish');
    const target = typeof place === 'number' ? { publishTime: place } : { messageId: place, topic };
    const done = new Promise<void>((resolve, reject) => {
      this.#seek = { text: JSON.stringify({ type: 'seek', ...target }), hasMessageId: id !== undefined, resolve, reject };
    });
    // A seek to a message leaves the other partitions where they are.
    this.#acknowledgements.flush();
    // On a new connection no message from before can be under way.
    this.#connection.restart();
    const text = () => `the seek on ${this.subscription} timed out and may or may not take effect${this.#connection.trouble}`;
    await within(done, { timeoutMs: this.#brokers.timeoutMs, ...options }, text).finally(() => {
      this.#seek = undefined;
    });
  }

  /** Deletes the subscription and closes the consumer. Fails while other consumers are connected. */
  async unsubscribe(options: CallOptions = {}): Promise<void> {
    await this.ready(options);
    const { timeoutMs = this.#brokers.timeoutMs } = options;
    // The topic remembers what was consumed.
    this.#acknowledgements.flush();
    const done = new Promise<void>((resolve, reject) => {
      this.#unsubscribe = { resolve, reject };
      // Only a refusal has a response. Success closes the channel, and so does a refusal by a broker before 0.7.0.
      this.#commands.send({ type: 'unsubscribe' }, timeoutMs).catch(({ code, message }: ClientError) => {
        if (code !== 'REFUSED') return;
        this.#unsubscribe = undefined;
        reject(new ClientError(code, message, commandRefused));
      });
    });
    await within(done, { ...options, timeoutMs }, () => `unsubscribe timed out: ${this.subscription} may still exist`);
    await this.close();
  }

  /** Stops delivery, waits for messages in progress, flushes acknowledgements and closes the connection. */
  async close({ timeoutMs = this.#brokers.timeoutMs }: Pick<CallOptions, 'timeoutMs'> = {}): Promise<void> {
    this.#end('closed');
    if (this.#inWork.size > 0) {
      const idle = new Promise<void>((resolve) => this.#idle.push(resolve));
      await within(idle, { timeoutMs }, () => 'they come again').catch(() => undefined);
    }
    this.#acknowledgements.flush();
    await this.#connection.close();
    this.#brokers.receiving.delete(this);
  }

  #take(options?: CallOptions, claim?: Claim): Promise<ReceivedMessage | undefined> {
    const taken = this.#inbox.take(options, this.#handedOut ? (message) => this.#handsOut(message, claim) : claim);
    this.#ask();
    return taken;
  }

  #handsOut(message: ReceivedMessage, claim: Claim | undefined): boolean {
    if (claim?.(message) === false) return false;
    this.#handedOut?.add(message);
    return true;
  }

  #end(reason: ClientError | 'closed'): void {
    this.#isEnded = true;
    this.#inbox.end(reason);
    this.#discard(() => true);
  }

  #discard(matches: (message: ReceivedMessage) => boolean): void {
    this.#inbox.discard(matches);
    this.#delayed?.discard(matches);
  }

  #due(message: ReceivedMessage): void {
    this.#inbox.put(message);
    this.#ask();
  }

  #opened(socket: Socket): void {
    this.#nextConnection();
    this.#permits.reset();
    if (this.#seek === undefined) {
      this.#acknowledgements.flush();
      this.#ask();
      return;
    }
    this.#resetAll();
    socket.send(this.#seek.text);
  }

  #nextConnection(): void {
    this.#connectionsCount++;
    this.#owner = this.#newOwner();
  }

  #forgetIds(): void {
    this.#originsCount++;
    this.#resetAll();
    if (!this.#seek?.hasMessageId) return;
    this.#seek.reject(foreignMessage());
    this.#seek = undefined;
  }

  #resetAll(): void {
    const { count } = this.#resets;
    this.#resets.addAll();
    this.#dropBefore(count);
  }

  #reset(notice: ResetNotice): void {
    const { count } = this.#resets;
    this.#resets.add(notice);
    // Other partitions need the queued acknowledgements, but none may be resent after a reconnect.
    this.#acknowledgements.flush();
    this.#dropBefore(count);
    this.#ask();
  }

  /** The partition has moved, and delivers its unacknowledged messages again. */
  #dropPrefetched(notice: ResetNotice): void {
    this.#discard((message) => this.#resets.isFrom(message, notice));
    this.#ask();
  }

  /** Drops the messages and acknowledgements that a reset after `count` has made stale. */
  #dropBefore(count: number): void {
    this.#owner = this.#newOwner();
    this.#acknowledgements.clear();
    this.#handedOut?.discard((message) => this.#resets.affects(message, count));
    this.#discard((message) => this.#resets.affects(message, count));
    for (const [key, message] of [...this.#inWork]) {
      if (!this.#resets.affects(message, count)) continue;
      // `close` still waits for it, but its id no longer suppresses the replay.
      this.#inWork.delete(key);
      this.#inWork.set(message, message);
    }
  }

  #arrived(messages: readonly ReceivedMessage[], frameBytes: number): void {
    for (const message of messages) {
      this.#permits.used(frameBytes / messages.length);
      const inWork = this.#inWork.get(this.#keyOf(message));
      if (inWork !== undefined) this.#arrivedAgain.set(inWork, this.#connectionsCount);
      else if (!this.#isEnded && !this.#delayed?.holds(message)) this.#inbox.put(message);
    }
    this.#ask();
  }

  /** A text frame is a response or a notice. */
  #answered(text: string): void {
    if (text.startsWith('{"reset"')) return void this.#reset((JSON.parse(text) as { reset: ResetNotice }).reset);
    if (text.startsWith('{"redelivering"')) return void this.#dropPrefetched((JSON.parse(text) as { redelivering: ResetNotice }).redelivering);
    if (this.#commands.received(text)) return;
    this.#seek?.resolve();
    this.#seek = undefined;
    this.#ask();
  }

  #lost(error: ClientError): boolean {
    // They come again, to this consumer or to another one.
    this.#discard(() => true);
    // The subscription may be reset before the next connection, without a notice.
    this.#handedOut?.discard(() => true);
    this.#nextConnection();
    this.#acknowledgements.lost();
    this.#commands.lost(error);
    const asked = this.#unsubscribe ?? this.#seek;
    if (error.status === subscriptionDeleted && this.#unsubscribe !== undefined) {
      // As this program wanted: loops and `run` end without an error.
      this.#end('closed');
      this.#unsubscribe.resolve();
      return false;
    }
    if (!commandFailed.includes(error.status ?? 0) || asked === undefined) return false;
    asked.reject(new ClientError('REFUSED', error.message, error.status));
    this.#unsubscribe = undefined;
    this.#seek = undefined;
    return true;
  }

  #ask(): void {
    const { socket } = this.#connection;
    if (socket === undefined || this.#seek !== undefined || this.#delayed?.isFull) return;
    const count = this.#permits.next({ waitingCount: this.#inbox.count, takersCount: this.#inbox.takersCount });
    if (count > 0) socket.send(`{"type":"permit","permitMessages":${count}}`);
  }

  #newOwner(): MessageOwner {
    const { count } = this.#resets;
    const [originsCount, connectionsCount] = [this.#originsCount, this.#connectionsCount];
    const isStale = (message: ReceivedMessage): boolean => this.#resets.affects(message, count);
    return {
      topic: this.#topic,
      schema: this.#options.schema,
      isForeign: () => originsCount !== this.#originsCount,
      acknowledge: (message) => {
        if (isStale(message)) return void this.#done(message);
        this.#acknowledgements.add(message.id);
        this.#settled(message);
      },
      acknowledgeUpTo: (message) => {
        const { type = 'Exclusive' } = this.#options;
        if (type === 'Shared' || type === 'Key_Shared')
          throw badArgument(`ackUpToHere is not supported on ${type} subscriptions: other consumers may hold earlier messages`);
        if (this.#delayed?.hasOvertaken(message))
          throw badArgument('ackUpToHere would acknowledge a delayed message that this one has passed: use ack');
        if (isStale(message)) return void this.#done(message);
        for (const id of this.#handedOut?.takeUpTo(message) ?? []) this.#acknowledgements.add(id);
        this.#acknowledgements.addUpTo(message, connectionsCount === this.#connectionsCount);
        this.#settled(message);
      },
      reserve: (message, txnId) => {
        this.#handedOut?.delete(message);
        return this.#send(message, isStale, { type: 'acknowledge', messageId: message.id, txnId });
      },
      extend: async (message, timeoutMs) => {
        if (this.#options.ackTimeoutMs === undefined) return;
        await this.#send(message, isStale, { type: 'extendAckTimeout', id: message.id, timeoutMs });
      },
      hasDeadLetters: this.#options.deadLetters !== undefined,
      giveBack: (message, options) => {
        if (isStale(message)) return void this.#done(message);
        // In the order of the calls.
        this.#acknowledgements.flush();
        const command = { type: 'negativeAcknowledge', messageId: message.id, ...options };
        const isHeld = (this.#arrivedAgain.get(message) ?? connectionsCount) === this.#connectionsCount;
        if (isHeld && this.#keepsOrderOf(message)) this.#retry(message, command);
        // Without a connection it comes again anyway.
        else this.#connection.socket?.send(JSON.stringify(command));
        this.#settled(message);
      },
    };
  }

  /** A command about a message that has a response. */
  async #send(message: ReceivedMessage, isStale: (message: ReceivedMessage) => boolean, command: Parameters<Commands['send']>[0]): Promise<unknown> {
    // The next connection may lead to another origin.
    while (this.#connection.socket === undefined) await this.ready();
    if (isStale(message)) throw new ClientError('REFUSED', 'the subscription was reset after the message was received');
    return await this.#commands.send(command, this.#brokers.timeoutMs);
  }

  #keepsOrderOf({ key }: ReceivedMessage): boolean {
    return key !== undefined && this.#options.type !== 'Shared' && this.#hasOwnIds && this.#connection.socket !== undefined;
  }

  /** The broker counts the failure, and decides on the delay or a dead letter. */
  #retry(message: ReceivedMessage, command: { type: string }): void {
    const confirmed = this.#commands.send({ ...command, isKept: true }, this.#brokers.timeoutMs).then(
      ({ retry }) => retry?.delayMs,
      (error: ClientError) => {
        // The broker may or may not hold the message for this consumer. A new connection starts from what is unacknowledged.
        if (error.code === 'TIMEOUT') this.#connection.socket?.close();
        return undefined;
      },
    );
    const again = message.again(this.#owner);
    this.#delayed?.retried(message, again);
    this.#inbox.retry(again, confirmed);
  }

  #keyOf(message: ReceivedMessage): string | ReceivedMessage {
    return this.#hasOwnIds ? message.id : message;
  }

  #settled(message: ReceivedMessage): void {
    this.#permits.settled();
    this.#handedOut?.delete(message);
    this.#done(message);
  }

  #done(message: ReceivedMessage): void {
    const key = this.#keyOf(message);
    this.#inWork.delete(this.#inWork.get(key) === message ? key : message);
    if (this.#inWork.size === 0) for (const wake of this.#idle.splice(0)) wake();
  }
}

function foreignMessage(): ClientError {
  return new ClientError('REFUSED', 'the message is from another cluster, or from an earlier topic or subscription of this name');
}
