import type { Message, ReaderOptions } from '../base/types.ts';
import type { Client } from '../client.ts';
import { type ListOptions, MessageList, reloader } from './message-list.ts';
import { OlderPages } from './older-pages.ts';
import { type Session, type Status, Store, useStore } from './store.ts';

export interface UseReaderOptions<T = unknown> extends ReaderOptions<T>, ListOptions {}

export interface UseReaderResult<T = unknown> extends Status {
  /** Oldest first. */
  readonly messages: readonly Message<T>[];
  /** The list began with `last`, older messages are stored, and `messagesMax` leaves room for them. */
  readonly hasOlder: boolean;
  /** Adds a page of older messages. It never rejects: a failure becomes `error`, and the call can be repeated. */
  loadOlder(): Promise<void>;
}

type Data<T> = Omit<UseReaderResult<T>, keyof Status>;

interface ReaderSession<T> extends Session<Data<T>> {
  loadOlder(): Promise<void>;
}

/** The last 50 messages of a topic, unless the options name another start, and all that follow. */
export function useReader<T = unknown>(client: Client | undefined, topic: string, options: UseReaderOptions<T> = {}): UseReaderResult<T> {
  return useStore([client, topic, options], () => readerStore(client, topic, options))[0];
}

function readerStore<T>(client: Client | undefined, topic: string, given: UseReaderOptions<T>): Store<Data<T>, ReaderSession<T>> {
  const { messagesMax, ...options } = given;
  if ((options.startAfter ?? options.startTime) === undefined) options.last ??= 50;
  const loadOlder = (): Promise<void> => store.call((session) => session.loadOlder()).catch(() => {});
  const watch = reloader((cause) => {
    // The position is from another topic or cluster.
    if (cause === 'reset' && options.startAfter !== undefined) options.startAfter = 'earliest';
    store.reopen();
  });
  const open = (client: Client): ReaderSession<T> => {
    const list = new MessageList<T>(messagesMax);
    const reader = client.reader<T>(topic, options);
    const older = new OlderPages(list, (before, count) => client.history<T>(topic, { before, count, ...selectionOf(options) }), store.changed);
    watch(reader, list);
    void list.follow(reader, () => {
      // After another start, the first message need not be the oldest of all partitions.
      if (options.last !== undefined) older.start();
      store.changed();
    });
    return {
      handle: reader,
      loadOlder: () => older.load(options.last as number),
      read: () => ({ messages: [...list.messages], hasOlder: older.canLoad, loadOlder, error: older.error }),
    };
  };
  const store: Store<Data<T>, ReaderSession<T>> = new Store<Data<T>, ReaderSession<T>>(
    { messages: [], hasOlder: false, loadOlder },
    client && (() => open(client)),
  );
  return store;
}

function selectionOf<T>({ filter, schema }: ReaderOptions<T>): Pick<ReaderOptions<T>, 'filter' | 'schema'> {
  return { ...(filter !== undefined && { filter }), ...(schema && { schema }) };
}
