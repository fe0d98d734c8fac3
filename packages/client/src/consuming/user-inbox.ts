import { oncePerTurn } from '../base/end-of-turn.ts';
import { badArgument, ClientError, noMoreMessages } from '../base/errors.ts';
import { Handle, HandleStatus, type ReceiverEvents, watchStatus } from '../base/handle.ts';
import { checkOptions } from '../base/options.ts';
import { acceptProxies } from '../base/proxies.ts';
import type { CallOptions, Message, ReaderOptions, ReceiveOptions } from '../base/types.ts';
import { queryText, topicPath } from '../base/url.ts';
import type { ReceivedMessage } from '../messages/message.ts';
import { placeOf } from '../messages/message-ids.ts';
import type { Brokers } from '../sockets/brokers.ts';
import { type Command, Commands } from '../sockets/commands.ts';
import { Connection } from '../sockets/connection.ts';
import { DelayedNotifications } from './delayed-notifications.ts';
import { readHistory } from './history.ts';
import { type MarksFrame, ReadMarks } from './read-marks.ts';
import { Reader } from './reader.ts';
import { ReceiveQueue } from './receive-queue.ts';

export type InboxOptions<T = unknown> = Pick<ReaderOptions<T>, 'last' | 'filter' | 'schema'>;

export interface InboxEvents extends ReceiverEvents {
  /** The marks or the count may have changed, or notifications have been received. */
  change: undefined;
}

const untilClosed: ReceiveOptions = { timeoutMs: Number.POSITIVE_INFINITY };

/** A user's notifications. Every device receives all of them, and the devices share their read marks. */
export class UserInbox<T = unknown> extends Handle<InboxEvents> implements AsyncIterable<Message<T>> {
  readonly topic: string;
  readonly #brokers: Brokers;
  readonly #status: HandleStatus;
  readonly #marksStatus = new HandleStatus();
  readonly #reader: Reader<T>;
  readonly #connection: Connection;
  readonly #commands: Commands;
  readonly #due = new ReceiveQueue();
  readonly #delayed: DelayedNotifications;
  /** The listeners run after the program has handled the notifications of this turn. */
  readonly #changed = oncePerTurn(() => this.#status.emit('change'));
  #marks: ReadMarks | undefined;
  /** The marks have come on the present connection. Earlier ones may be for a narrower token. */
  #areMarksCurrent = false;
  #isReading = false;

  /** @internal Made by `client.inbox()`. */
  constructor(brokers: Brokers, topic: string, options: InboxOptions<T>) {
    const status = new HandleStatus('change', 'gap', 'reset');
    super(status);
    checkOptions('inbox', options);
    const path = `/ws/v2/inbox/${topicPath(topic)}`;
    this.topic = topic;
    this.#brokers = brokers;
    this.#status = status;
    this.#delayed = new DelayedNotifications({
      fetch: (id) => this.#fetch(id, options),
      due: (message) => {
        if (message !== undefined) this.#due.put(message);
        else if (!this.#isReading) void this.#read();
      },
    });
    this.#reader = new Reader(brokers, topic, { ...options, last: options.last ?? 50 });
    this.#reader[watchStatus](() => this.#updateState());
    this.#reader.on('gap', () => status.notify('gap'));
    this.#reader.on('reset', () => {
      this.#due.clear();
      this.#delayed.clear();
      status.notify('reset');
    });
    this.#marksStatus.on('status', () => this.#updateState());
    this.#connection = new Connection(brokers, {
      name: `inbox of ${topic}`,
      status: this.#marksStatus,
      topics: [topic],
      path: () => `${path}${queryText({ filter: options.filter ?? '', changes: true, sentAt: Math.floor(performance.now()) })}`,
      userChanged: () => {
        this.#marks = undefined;
        this.#areMarksCurrent = false;
      },
      opened: () => {},
      isReady: () => this.#areMarksCurrent,
      message: (data) => {
        if (typeof data === 'string' && !this.#commands.received(data)) this.#received(JSON.parse(data));
      },
      lost: (error) => {
        this.#areMarksCurrent = false;
        this.#commands.lost(error);
        return false;
      },
      unreachable: (error) => this.#due.failTakers(error),
      ended: (error) => this.#fail(error),
    });
    this.#commands = new Commands(this.#connection);
    brokers.receiving.add(this);
  }

  /** The count of {@link unread}, as the broker has last sent it. Undefined until the inbox is ready. */
  get unreadCount(): number | undefined {
    return this.#marks?.count;
  }

  /** Resolves once the inbox is connected, and knows the read marks. */
  async ready(options?: CallOptions): Promise<void> {
    try {
      await this.#connection.ready(options);
      await this.#reader.ready(options);
    } catch (error) {
      throw this.#causeOf(error as ClientError);
    }
  }

  /** Waits for the next notification that is due. It fails with `CLOSED` once the inbox is closed or its topic has ended. */
  receive(options?: ReceiveOptions & { timeoutMs?: undefined }): Promise<Message<T>>;
  /** With a `timeoutMs`, it returns undefined after that time, and in place of `CLOSED`. */
  receive(options: ReceiveOptions): Promise<Message<T> | undefined>;
  async receive(options: ReceiveOptions = {}): Promise<Message<T> | undefined> {
    // A notification must not look unread or read only because its marks are still on their way.
    const taken = this.#due.take(options, ({ id }) => this.#areMarksCurrent || this.#marks?.isRead(id) === false);
    if (!this.#isReading) void this.#read();
    const message = await taken;
    if (message !== undefined) this.#changed();
    else if (options.timeoutMs === undefined) throw noMoreMessages();
    return message as Message<T> | undefined;
  }

  /** Yields notifications until the inbox is closed. Leaving the loop leaves the inbox open. */
  async *messages(): AsyncGenerator<Message<T>, void, undefined> {
    for (let message = await this.receive(untilClosed); message !== undefined; message = await this.receive(untilClosed)) yield message;
  }

  /** As {@link messages}, but leaving the loop closes the inbox. */
  async *[Symbol.asyncIterator](): AsyncGenerator<Message<T>, void, undefined> {
    try {
      yield* this.messages();
    } finally {
      await this.close();
    }
  }

  /** Whether any device has marked it, as far as this one has been told. It also takes messages from `client.history`. */
  isRead(message: { readonly id: string }): boolean {
    if (typeof message?.id !== 'string') throw badArgument('isRead takes a message');
    return this.#marks?.isRead(message.id) === true;
  }

  /** Resolves when the mark is durable. */
  async markRead(message: { readonly id: string }): Promise<void> {
    if (typeof message?.id !== 'string') throw badArgument('markRead takes a message');
    await this.#ask({ type: 'markRead', messageId: message.id });
    this.#marks?.marked(message.id);
  }

  /** Marks every notification that passes the filter, and is stored and due at the time of this call. */
  async markAllRead(): Promise<void> {
    await this.#ask({ type: 'markAllRead', calledAt: performance.now() });
    this.#marks?.marked();
  }

  /** Asks the broker for the number of unread notifications that pass the filter, up to 1,000. */
  unread(): Promise<number> {
    return this.#ask({ type: 'unread' });
  }

  /** The same as `on('change', listener)`. */
  onChange(listener: () => void): () => void {
    if (typeof listener !== 'function') throw badArgument('onChange takes a function');
    return this.on('change', listener);
  }

  async close(): Promise<void> {
    this.#status.enter('closed');
    this.#due.end('closed');
    this.#delayed.clear();
    this.#commands.lost(new ClientError('CLOSED', 'the inbox was closed'));
    await Promise.all([this.#reader.close(), this.#connection.close()]);
    this.#brokers.receiving.delete(this);
  }

  #fail(error: ClientError): void {
    this.#status.enter('failed', error);
    this.#due.end(error);
    void this.close();
  }

  /** The failure of one connection closes the other. */
  #causeOf(error: ClientError): ClientError {
    return this.state === 'failed' ? (this.error as ClientError) : error;
  }

  /** The reader of a terminated topic closes, but the marks go on. */
  #updateState(): void {
    const { state, error } = this.#reader;
    const marks = this.#marksStatus;
    if (state === 'failed') this.#fail(error as ClientError);
    else if (marks.state !== 'connected') this.#status.enter(marks.state, marks.error);
    else this.#status.enter(state === 'closed' ? 'connected' : state === 'connecting' ? 'reconnecting' : state, error);
  }

  /** Takes from the reader only while a call waits, so that its window holds. */
  async #read(): Promise<void> {
    this.#isReading = true;
    try {
      while (this.#due.takersCount > 0 && this.#due.count === 0) {
        const message = (await this.#reader.receive(untilClosed)) as ReceivedMessage | undefined;
        if (message === undefined) {
          if (this.#delayed.count + this.#due.count === 0) this.#due.end('closed');
          break;
        }
        this.#marks?.received(message.id);
        const dueInMs = this.#marks?.isDue(message.id) ? 0 : message.dueMs - performance.now();
        this.#delayed.add(message, dueInMs, message.dueMs > 0 && this.isRead(message));
      }
    } catch (error) {
      this.#due.failTakers(error as ClientError);
    }
    this.#isReading = false;
  }

  async #fetch(id: string, { filter = '', schema }: InboxOptions<T>): Promise<ReceivedMessage | undefined> {
    const { ledger, entry, partition, index } = placeOf(id);
    const before = index < 0 ? `@${ledger}:${entry + 1}:${partition}:0` : `@${ledger}:${entry}:${partition}:${index + 1}`;
    const { messages } = await readHistory(this.#brokers, this.topic, { count: 1, before, filter, ...(schema && { schema }) });
    return messages.find((message) => message.id === id) as ReceivedMessage | undefined;
  }

  /** Every command can be repeated. */
  async #ask(command: Command): Promise<number> {
    try {
      return (await this.#commands.repeat(() => ({ ...command, sentAt: performance.now() }), this.#brokers.timeoutMs)).unread as number;
    } catch (error) {
      throw this.#causeOf(error as ClientError);
    }
  }

  #received({ marks, change }: { marks?: MarksFrame & { isChanged: boolean }; change: MarksFrame }): void {
    const frame = marks ?? change;
    const countBefore = this.unreadCount;
    this.#marks ??= new ReadMarks();
    if (marks !== undefined) this.#marks.replace(marks);
    const isChanged = marks === undefined ? this.#marks.apply(change) : marks.isChanged || this.unreadCount !== countBefore;
    // The reader may start after these.
    for (const [id, dueInMs] of Object.entries(frame.delayed ?? {}))
      if (this.#marks.isOld(id) || this.#reader.state === 'connecting') this.#delayed.expect(id, dueInMs);
    this.#delayed.doubt((id) => this.isRead({ id }), frame.removed);
    for (const id of frame.unread) if (this.#marks.isDue(id)) this.#delayed.release(id);
    this.#areMarksCurrent = true;
    this.#connection.release();
    this.#due.serve();
    if (!this.#isReading) void this.#read();
    if (isChanged) this.#changed();
  }
}

acceptProxies(UserInbox);
