import { oncePerTurn } from '../base/end-of-turn.js';
import { badArgument, ClientError } from '../base/errors.js';
import { checkOptions } from '../base/options.js';
import type { CallOptions, Message, ReaderOptions } from '../base/types.js';
import { queryText, topicPath } from '../base/url.js';
import { comparePlaces, type Place, placeOf } from '../messages/message-ids.js';
import type { Brokers } from '../sockets/brokers.js';
import { Commands } from '../sockets/commands.js';
import { Connection } from '../sockets/connection.js';
import { Reader } from './reader.js';

export type InboxOptions<T = unknown> = Pick<ReaderOptions<T>, 'last' | 'filter' | 'schema'>;

/** Between the cursors `from` and `to`, every message but the unread ones is read. A partition without `from` is covered from its start. */
interface Marks {
  readonly from: readonly Place[];
  readonly to: readonly Place[];
  readonly unread: ReadonlySet<string>;
}

const retryMs = 100;

/** A user's notifications. Every device receives all of them, and the devices share their read marks. */
export class UserInbox<T = unknown> implements AsyncIterable<Message<T>> {
  readonly topic: string;
  readonly #brokers: Brokers;
  readonly #reader: Reader<T>;
  readonly #connection: Connection;
  readonly #commands: Commands;
  readonly #listeners = new Set<() => void>();
  #marks: Marks | undefined;
  /** The listeners run after the program has handled the notifications of this turn. */
  readonly #changed = oncePerTurn(() => {
    for (const listener of this.#listeners) queueMicrotask(listener);
  });
  #failure: ClientError | undefined;

  /** @internal Made by `client.inbox()`. */
  constructor(brokers: Brokers, topic: string, options: InboxOptions<T>) {
    checkOptions('inbox', options);
    const path = `/ws/v2/inbox/${topicPath(topic)}${queryText({ filter: options.filter ?? '' })}`;
    this.topic = topic;
    this.#brokers = brokers;
    this.#reader = new Reader(brokers, topic, { ...options, last: options.last ?? 50 });
    this.#connection = new Connection(brokers, {
      name: `inbox of ${topic}`,
      topics: [topic],
      path: () => path,
      userChanged: () => {
        this.#marks = undefined;
      },
      opened: () => {},
      isReady: () => this.#marks !== undefined,
      message: (data) => {
        if (typeof data === 'string' && !this.#commands.received(data)) this.#received(data);
      },
      lost: (error) => {
        this.#commands.lost(error);
        return false;
      },
      unreachable: () => {},
      ended: (error) => {
        this.#failure = error;
        void this.close();
      },
    });
    this.#commands = new Commands(this.#connection);
    brokers.receiving.add(this);
  }

  /** Resolves once the inbox is connected, and knows the read marks. */
  async ready(options?: CallOptions): Promise<void> {
    await this.#connection.ready(options);
    await this.#reader.ready(options);
  }

  /** Returns the next notification, or undefined on timeout or when the inbox is closed. */
  async receive({ timeoutMs = Number.POSITIVE_INFINITY, ...options }: CallOptions = {}): Promise<Message<T> | undefined> {
    const deadlineMs = performance.now() + timeoutMs;
    // The first notification must not look unread because the marks are still on their way.
    const isKnown = this.#marks !== undefined || (await this.#connection.ready({ ...options, timeoutMs }).then(() => true, isPassing));
    const message = isKnown ? await this.#reader.receive({ ...options, timeoutMs: Math.max(0, deadlineMs - performance.now()) }) : undefined;
    if (message === undefined && this.#failure !== undefined) throw this.#failure;
    if (message !== undefined) this.#changed();
    return message;
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Message<T>, void, undefined> {
    try {
      for (let message = await this.receive(); message !== undefined; message = await this.receive()) yield message;
    } finally {
      await this.close();
    }
  }

  /** Whether any device has marked it, as far as this one has been told. It also takes messages from `client.history`. */
  isRead({ id }: { readonly id: string }): boolean {
    return this.#isBefore('to', id) && !this.#isBefore('from', id) && !this.#marks?.unread.has(id);
  }

  /** Resolves when the mark is durable. */
  async markRead(message: { readonly id: string }): Promise<void> {
    if (typeof message?.id !== 'string') throw badArgument('markRead takes a message');
    await this.#ask({ type: 'markRead', messageId: message.id });
  }

  /** Marks every stored notification that passes the filter. */
  async markAllRead(): Promise<void> {
    await this.#ask({ type: 'markAllRead' });
  }

  /** Counts the unread notifications that pass the filter, up to 1,000. */
  unread(): Promise<number> {
    return this.#ask({ type: 'unread' });
  }

  /** Calls the listener when the marks may have changed on any device, and after notifications have been received. Returns a function that stops it. */
  onChange(listener: () => void): () => void {
    if (typeof listener !== 'function') throw badArgument('onChange takes a function');
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  async close(): Promise<void> {
    this.#commands.lost(new ClientError('CLOSED', 'the inbox was closed'));
    await Promise.all([this.#reader.close(), this.#connection.close()]);
    this.#brokers.receiving.delete(this);
  }

  /** Every command can be repeated. */
  async #ask(command: { readonly type: string; readonly messageId?: string }): Promise<number> {
    for (const deadlineMs = performance.now() + this.#brokers.timeoutMs; ; await new Promise((resolve) => setTimeout(resolve, retryMs))) {
      try {
        return (await this.#commands.send(command, Math.max(1, deadlineMs - performance.now()))).unread as number;
      } catch (error) {
        if ((error as ClientError).code !== 'UNREACHABLE' || performance.now() + retryMs > deadlineMs) throw error;
      }
    }
  }

  #isBefore(edge: 'from' | 'to', id: string): boolean {
    const place = placeOf(id);
    return this.#marks?.[edge].some((cursor) => cursor.partition === place.partition && comparePlaces(place, cursor) < 0) === true;
  }

  #received(frame: string): void {
    const { marks } = JSON.parse(frame) as { marks: { from: string; to: string; unread: string[]; isChanged: boolean } };
    const placesIn = (cursors: string): Place[] => (cursors === '' ? [] : cursors.split(',').map(placeOf));
    const isChanged = marks.isChanged || `${marks.unread}` !== `${[...(this.#marks?.unread ?? [])]}`;
    this.#marks = { from: placesIn(marks.from), to: placesIn(marks.to), unread: new Set(marks.unread) };
    this.#connection.release();
    if (isChanged) this.#changed();
  }
}

/** A timeout or a close makes `receive` return nothing. */
function isPassing(error: unknown): false {
  if (error instanceof ClientError && (error.code === 'TIMEOUT' || (error.code === 'CLOSED' && error.status === undefined))) return false;
  throw error;
}
