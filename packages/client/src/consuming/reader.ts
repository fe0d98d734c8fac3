import { badArgument, noMoreMessages } from '../base/errors.ts';
import { Handle, HandleStatus, type ReceiverEvents } from '../base/handle.ts';
import { checkOptions } from '../base/options.ts';
import { Origins } from '../base/origins.ts';
import { acceptProxies } from '../base/proxies.ts';
import type { CallOptions, Message, ReaderOptions, ReceiveOptions } from '../base/types.ts';
import { fullTopicName, queryText, topicPath } from '../base/url.ts';
import { type MessageOwner, messagesIn, type ReceivedMessage, withoutSubscription } from '../messages/message.ts';
import { partitionIn } from '../messages/message-ids.ts';
import type { Brokers } from '../sockets/brokers.ts';
import { Connection } from '../sockets/connection.ts';
import { byOption, ReadingPlace } from './reading-place.ts';
import { type Claim, ReceiveQueue } from './receive-queue.ts';

/** How long the broker may count a message that the application has taken. */
const ackDelayMs = 60_000;

/**
 * Reads a topic from any position, without a subscription. After reconnecting, it resumes after the last message that
 * the application received.
 */
export class Reader<T = unknown> extends Handle<ReceiverEvents> implements AsyncIterable<Message<T>> {
  readonly topic: string;
  readonly #brokers: Brokers;
  readonly #connection: Connection;
  readonly #queue = new ReceiveQueue();
  readonly #acksMax: number;
  #acks: string[] = [];
  readonly #origins = new Origins();
  /** `last` or `startTime`, as a part of a query. */
  readonly #search: string;
  #place: ReadingPlace;
  /** The topic is terminated, and its last message has arrived. */
  #isAtEnd = false;

  /** @internal Made by `client.reader()`. */
  constructor(brokers: Brokers, topic: string, options: ReaderOptions) {
    const status = new HandleStatus('gap', 'reset');
    super(status);
    const path = topicPath(topic);
    checkOptions('reader', options);
    const { startAfter, last, startTime, prefetchCount = 100, isCompacted, filter, schema } = options;
    if ([startAfter, last, startTime].filter((start) => start !== undefined).length > 1)
      throw badArgument('a reader takes only one of startAfter, last and startTime');
    // The position of a reader that never was ready still has its option.
    const [, stored] = /^by-option(&(?:last|startTime)=-?\d+)$/.exec(startAfter ?? '') ?? [];
    const search = stored ?? queryText({ last, startTime: startTime && Number(startTime) }).replace('?', '&');
    this.#search = search;
    this.topic = topic;
    this.#brokers = brokers;
    // The broker's window is at most 1,000.
    this.#acksMax = Math.min(prefetchCount, 1000) / 2;
    this.#place = new ReadingPlace(search === '' ? this.#origins.takeFrom(startAfter ?? 'latest') : byOption);
    const owner: MessageOwner = { topic: fullTopicName(topic), schema, ...withoutSubscription };
    brokers.receiving.add(this);
    const query = queryText({
      binary: true,
      receiverQueueSize: prefetchCount,
      readCompacted: isCompacted,
      filter,
      gapNotices: true,
      positionNotices: true,
      endNotice: true,
    });
    this.#connection = new Connection(brokers, {
      name: `reader of ${topic}`,
      status,
      topics: [topic],
      path: () => `/ws/v2/reader/${path}${query}${this.#place.isKnown ? '' : search}&tellStart=${!this.#place.isFixed}`,
      receiver: {
        origins: this.#origins,
        position: () => `${this.#place}`,
        forgetIds: () => {
          this.#queue.clear();
          this.#place = new ReadingPlace('earliest');
        },
      },
      opened: () => {
        this.#acks = [];
      },
      isReady: () => this.#place.isKnown,
      message: (data) => {
        if (typeof data === 'string') {
          const { start, passed, endOfTopic } = JSON.parse(data) as { start?: string; passed: string; endOfTopic?: true };
          if (endOfTopic) {
            this.#isAtEnd = true;
            this.#closeAtEnd();
          } else if (start !== undefined) {
            this.#place.began(start);
            this.#connection.release();
          } else this.#place.passedLater(passed);
          this.#passIfIdle();
        } else for (const message of messagesIn(data, owner)) this.#arrived(message);
      },
      lost: () => {
        // They come again: the next connection begins behind the last one that was taken.
        this.#queue.clear();
        this.#place.cancelLater();
        this.#isAtEnd = false;
        return false;
      },
      unreachable: (error) => this.#queue.failTakers(error),
      ended: (error) => {
        brokers.readerAcks.delete(this.#sendAcks);
        this.#queue.end(error);
        this.#place.cancelLater();
      },
    });
  }

  /** A `startAfter` that continues after the messages received so far, in all partitions. It is opaque. Until the reader is ready, it stands for the reader's own start. */
  get position(): string {
    return this.#place.isKnown ? this.#origins.addedTo(`${this.#place}`) : this.#search ? byOption + this.#search : 'latest';
  }

  /** Resolves once the reader is connected. A reader that starts at `latest` receives messages published later. */
  async ready(options?: CallOptions): Promise<void> {
    if (!this.#isAtEnd) await this.#connection.ready(options);
  }

  /** Waits for the next message. It fails with `CLOSED` once the reader is closed, as it is at the end of a terminated topic. */
  receive(options?: ReceiveOptions & { timeoutMs?: undefined }): Promise<Message<T>>;
  /** With a `timeoutMs`, it returns undefined after that time, and in place of `CLOSED`. */
  receive(options: ReceiveOptions): Promise<Message<T> | undefined>;
  async receive(options: ReceiveOptions = {}): Promise<Message<T> | undefined> {
    const { tracing } = this.#brokers;
    const begun = new Date();
    const message = await this.#take(options);
    if (message !== undefined) tracing?.received(message, begun);
    else if (options.timeoutMs === undefined) throw noMoreMessages();
    return message as Message<T> | undefined;
  }

  /** Yields messages until the reader is closed or a terminated topic ends. Leaving the loop leaves the reader open. */
  async *messages(): AsyncGenerator<Message<T>, void, undefined> {
    for (let message = await this.#take(); message !== undefined; message = await this.#take()) yield message as Message<T>;
  }

  /** As {@link messages}, but leaving the loop closes the reader. */
  async *[Symbol.asyncIterator](): AsyncGenerator<Message<T>, void, undefined> {
    try {
      for (let message = await this.#take(); message !== undefined; message = await this.#take()) yield message as Message<T>;
    } finally {
      void this.close();
    }
  }

  async close(): Promise<void> {
    this.#queue.end('closed');
    this.#place.cancelLater();
    this.#brokers.readerAcks.delete(this.#sendAcks);
    await this.#connection.close();
    this.#brokers.receiving.delete(this);
  }

  async #take(options?: CallOptions): Promise<ReceivedMessage | undefined> {
    const message = await this.#queue.take(options, this.#claim);
    if (message === undefined) return undefined;
    this.#makeRoom(message.id);
    this.#passIfIdle();
    this.#closeAtEnd();
    return message;
  }

  /** Records the place as the message is handed over: after an `await`, the position may be one in another origin. */
  readonly #claim: Claim = ({ id }) => {
    this.#place.passed(id);
    return true;
  };

  #arrived(message: ReceivedMessage): void {
    this.#place.cancelLater(message.id);
    this.#queue.put(message);
  }

  #passIfIdle(): void {
    if (this.#queue.count === 0) this.#place.applyLater();
  }

  #closeAtEnd(): void {
    if (this.#isAtEnd && this.#queue.count === 0) void this.close();
  }

  /** One frame for many messages costs the broker much less. A partition has only a share of the window, so it cannot wait. */
  #makeRoom(messageId: string): void {
    const { socket } = this.#connection;
    if (socket === undefined) return;
    if (partitionIn(messageId) >= 0) socket.send(JSON.stringify({ messageId }));
    else if (this.#acks.push(messageId) >= this.#acksMax) this.#sendAcks();
    else if (this.#acks.length === 1) this.#brokers.readerAcks.add(this.#sendAcks, ackDelayMs);
  }

  readonly #sendAcks = (): void => {
    this.#brokers.readerAcks.delete(this.#sendAcks);
    if (this.#acks.length > 0) this.#connection.socket?.send(JSON.stringify({ messageIds: this.#acks.splice(0) }));
  };
}

acceptProxies(Reader);
