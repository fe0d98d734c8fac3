import { otherUser } from '../base/errors.ts';
import { checkOptions } from '../base/options.ts';
import type { CallOptions, Message, Schema } from '../base/types.ts';
import { fullTopicName, queryText, topicPath } from '../base/url.ts';
import { messagesIn, withoutSubscription } from '../messages/message.ts';
import type { Brokers } from '../sockets/brokers.ts';
import { Connection } from '../sockets/connection.ts';

export interface HistoryOptions<T = unknown> extends CallOptions {
  /** From 1 to 1,000. Default 50. */
  count?: number;
  /** A message id, or the `before` of an earlier page with the same filter. Default: the page ends with the newest message. */
  before?: string | undefined;
  /** Returns only the messages that match, such as `key = 'alice'`. */
  filter?: string;
  /** Gives messages a typed `value`. */
  schema?: Schema<T>;
}

export interface HistoryPage<T = unknown> {
  /** Oldest first. A page of large messages, or for a slow filter, may be short although older messages exist. */
  readonly messages: Message<T>[];
  /** Continues with the older messages. Undefined when none is stored. */
  readonly before: string | undefined;
}

/** Reads one page on a channel of its own, which is opened again after a failure. */
export async function readHistory<T>(brokers: Brokers, topic: string, options: HistoryOptions<T>): Promise<HistoryPage<T>> {
  checkOptions('history', options);
  const { count, before, filter, schema } = options;
  const path = `/ws/v2/history/${topicPath(topic)}${queryText({ binary: true, count, before, filter })}`;
  const owner = { topic: fullTopicName(topic), schema, ...withoutSubscription };
  let messages: Message<T>[] = [];
  let end: { before: string | null } | undefined;
  const connection: Connection = new Connection(brokers, {
    name: `history of ${topic}`,
    topics: [topic],
    path: () => path,
    opened: () => {
      messages = [];
    },
    isReady: () => end !== undefined,
    message: (data) => {
      if (typeof data === 'string') end = JSON.parse(data);
      else messages = messagesIn(data, owner) as Message<T>[];
      connection.release();
    },
    lost: () => false,
    unreachable: () => {},
    ended: () => {},
  });
  brokers.receiving.add(connection);
  try {
    const caller = connection.caller();
    await connection.ready(options);
    if (caller !== connection.caller()) throw otherUser();
    return { messages, before: end?.before ?? undefined };
  } finally {
    brokers.receiving.delete(connection);
    void connection.close();
  }
}
