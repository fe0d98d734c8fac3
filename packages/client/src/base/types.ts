/** Argument and result types of the client. Start with {@link ClientOptions}; docs/client.md has examples. */

/** Timeout and cancellation of one call. */
export interface CallOptions {
  /** Time after which the call fails with `TIMEOUT`. Default: the client's `timeoutMs`. `Infinity` disables it. */
  timeoutMs?: number;
  /** Cancels the call, which rejects with the signal's reason, as `fetch` does. */
  signal?: AbortSignal;
}

/** How long `receive` waits. */
export interface ReceiveOptions {
  /** Time after which `receive` returns undefined. Default: it waits without a limit, whatever the client's `timeoutMs` is, and never returns undefined. */
  timeoutMs?: number;
  /** Cancels the call, which rejects with the signal's reason, as `fetch` does. */
  signal?: AbortSignal;
}

/** A request to the REST API. */
export interface PlainRequest {
  readonly method: string;
  readonly headers: Record<string, string>;
  readonly body?: string;
  readonly signal: AbortSignal;
  readonly redirect?: 'manual';
}

export interface PlainResponse {
  readonly headers?: { get(name: string): string | null };
  readonly ok: boolean;
  readonly status: number;
  readonly statusText: string;
  text(): Promise<string>;
}

export interface ClientOptions {
  /**
   * Broker URLs, `http://HOST:PORT` or `https://...`. One is enough, because any broker serves every topic. With
   * several, the client fails over between them.
   */
  url: string | readonly string[];
  /** Authentication token (a JSON Web Token), which is trimmed. A function is called when handles connect, and to renew the token. If it throws or hangs, it is called again. */
  token?: string | ((request: TokenRequest) => string | Promise<string>);
  /** Timeout for calls without their own `timeoutMs`. Default 30,000. */
  timeoutMs?: number;
  /**
   * Time after which calls fail with `UNREACHABLE` if no connection was ever established. Default 5,000. After the
   * first connection, the client retries indefinitely.
   */
  connectTimeoutMs?: number;
  /** Whether all producers, consumers and readers share one WebSocket. Default true. */
  isMultiplexed?: boolean;
  /** Called for the connection events of all handles, as for a log. What it throws is logged. To act on one, use the handle's `on`. */
  onConnection?: (event: ConnectionEvent) => void;
  /**
   * The `@opentelemetry/api` module, to propagate traces through messages. It is passed in because bundlers cannot
   * omit an optional package, and its global registration exposes only part of the API.
   */
  openTelemetry?: OpenTelemetryApi;
  /** The `fetch` function for REST calls. Default: the platform's. */
  fetch?: ((url: string, request: PlainRequest) => Promise<PlainResponse>) | undefined;
  /** A class to use in place of the platform's own `WebSocket`. Node needs none. */
  WebSocket?: WebSocketClass;
}

/** What a `token` function is asked for. */
export interface TokenRequest {
  /** The full names of the topics that the client has open or is opening. A token that grants these is enough. */
  readonly topics: readonly string[];
}

/** The subset of `@opentelemetry/api` that the client uses. */
export interface OpenTelemetryApi {
  readonly context: { active(): OpenTelemetryContext; with<Result>(context: OpenTelemetryContext, task: () => Result): Result };
  readonly propagation: {
    inject(context: OpenTelemetryContext, carrier: object): void;
    extract(context: OpenTelemetryContext, carrier: object): OpenTelemetryContext;
  };
  readonly trace: {
    getTracer(name: string): { startSpan(name: string, options: object, context: OpenTelemetryContext): OpenTelemetrySpan };
    setSpan(context: OpenTelemetryContext, span: OpenTelemetrySpan): OpenTelemetryContext;
    getSpanContext(context: OpenTelemetryContext): object | undefined;
  };
}

export interface OpenTelemetryContext {
  getValue(key: symbol): unknown;
  setValue(key: symbol, value: unknown): OpenTelemetryContext;
  deleteValue(key: symbol): OpenTelemetryContext;
}

export interface OpenTelemetrySpan {
  setAttribute(name: string, value: string | number): unknown;
  setStatus(status: { code: number; message?: string }): unknown;
  end(): void;
}

/** A change in the connection of a producer, consumer or reader. */
export interface ConnectionEvent {
  /**
   * - `connected`: the connection is established or restored.
   * - `lost`: the connection broke, and the client is reconnecting.
   * - `failed`: a connection attempt failed and will be retried.
   * - `reset`: the address leads to another cluster, or a topic or subscription was recreated. Earlier message ids are
   *   no longer valid, and messages may repeat.
   * - `gap`: messages were deleted before a reader received them, or its start id is not this topic's. It continues with the oldest stored message.
   * - `ended`: the broker refused permanently; all further calls fail.
   * - `abandoned`: `close` gave up on running handlers. Their messages are not acknowledged.
   */
  kind: 'connected' | 'lost' | 'failed' | 'reset' | 'gap' | 'ended' | 'abandoned';
  /** The connection's owner, such as `producer of orders`. */
  of: string;
  /** The broker's address. */
  url: string;
  /** The cause of a failure. */
  error?: Error;
}

/** Text, bytes, or an object that is sent as JSON. */
export type Payload = string | Uint8Array | object;

/**
 * Describes a topic's values, which are sent as JSON. A zod schema fits this interface; `recordSchema` creates one
 * that is also registered with the topic. Values are validated on send, and when a message's `value` is read.
 */
export interface Schema<T> {
  /** Returns the value, or throws a validation error. */
  parse(value: unknown): T;
  /** The definition to register with the topic. Each message carries its schema version. */
  readonly record?: RecordDefinition;
  /** When true, bigints can be sent, and `parse` receives integers beyond 2^53 as bigints instead of rounded numbers. */
  readonly acceptsBigints?: boolean;
}

/** An Avro record definition. */
export interface RecordDefinition {
  readonly type: 'record';
  readonly name: string;
  readonly namespace?: string;
  readonly doc?: string;
  readonly aliases?: readonly string[];
  readonly fields: readonly RecordField[];
}

export interface RecordField {
  readonly name: string;
  /** For example `'long'`, `['null', 'string']` or `{ type: 'array', items: 'string' }`. */
  readonly type: unknown;
  readonly default?: unknown;
  readonly doc?: string;
  readonly aliases?: readonly string[];
}

export interface ProducerOptions {
  /**
   * A stable producer name, for resuming the work of an earlier process. It must be unique among the topic's connected
   * producers. Default: a generated name.
   */
  name?: string;
  /** The version of the topic's schema with which the program has encoded its payloads. */
  schemaVersion?: number;
  /**
   * - `Shared` (default): other producers may publish too.
   * - `Exclusive`: sole producer; refused while others are connected.
   * - `WaitForExclusive`: sole producer; waits until the others have disconnected.
   * - `ExclusiveWithFencing`: sole producer; disconnects all others.
   *
   * A sole producer that another has replaced fails permanently, even if it was disconnected at the time.
   */
  accessMode?: 'Shared' | 'Exclusive' | 'WaitForExclusive' | 'ExclusiveWithFencing';
  /** Routing of messages without a key on a partitioned topic: round-robin (default), or all to one partition. */
  routing?: 'RoundRobinPartition' | 'SinglePartition';
  /**
   * By default, messages sent in one event loop turn are stored as a batch and delivered to one consumer together. Set
   * false to spread long-running jobs over consumers individually.
   */
  isBatching?: boolean;
  /** Size of the send queue in bytes; beyond it `send` fails with `QUEUE_FULL`. Default 64 MiB. */
  queueBytesMax?: number;
}

export interface SendOptions extends CallOptions {
  /** Messages with the same key keep their order on `Key_Shared` subscriptions and go to the same partition. */
  key?: string;
  /** Application-defined string properties. */
  properties?: Readonly<Record<string, string>>;
  /** The application-defined time of the event. */
  eventTime?: Date;
  /** Consumers get the message after this time, and readers at once. */
  deliverAfterMs?: number;
  /** Delivery time, instead of `deliverAfterMs`. */
  deliverAt?: Date;
  /**
   * Identifies the message in 1 to 256 characters. The broker drops a message whose key it has stored for the same role within its
   * window, one hour by default. Use it with `sendOnce`, which tells whether it has.
   */
  idempotencyKey?: string;
  /**
   * The message's position in a source that is read in strictly ascending order. The broker drops a message unless its id is the
   * highest of this producer name so far. The send fails unless the topic has the deduplication policy.
   */
  sequenceId?: number;
}

/** The id of the stored message. */
export type SendResult = string & {
  /** @deprecated Use `sendOnce`. If `send` has dropped a duplicate, its result is a `String` object with this property. */
  readonly duplicate?: true;
};

/** The result of `sendOnce`. */
export interface Receipt<Id = string> {
  /** The id of the stored message, which is the original for a duplicate. Undefined for a duplicate by `sequenceId`. */
  readonly id: Id;
  /** The broker had stored the message before, and has dropped this one. */
  readonly isDuplicate: boolean;
}

export interface ConsumerOptions<T = unknown> {
  /** Gives messages a typed `value`. */
  schema?: Schema<T>;
  /**
   * The subscription type.
   * - `Exclusive` (default): a single consumer.
   * - `Failover`: one active consumer; another takes over when it disconnects.
   * - `Shared`: each message goes to one of the consumers.
   * - `Key_Shared`: like `Shared`, but messages with the same key stay in order.
   */
  type?: 'Exclusive' | 'Failover' | 'Shared' | 'Key_Shared';
  /** Initial position of a new subscription: the next published message, or the oldest stored one. By default, only a topic's first starts at the oldest. */
  start?: 'latest' | 'earliest';
  /**
   * If false, the subscription is kept in memory and removed when its last consumer disconnects. A reconnect then begins
   * at `start` again, and a move of the topic drops unacknowledged messages. A reader keeps its position in both cases.
   */
  isDurable?: boolean;
  /** The consumer name, shown in statistics. */
  name?: string;
  /**
   * Maximum number of prefetched messages. Default 1,000, or 0 with `concurrencyPerKey` or `isPrioritized`. By default, a `Shared` consumer also
   * prefetches no more than it has begun in the last second. 0 fetches each message on demand.
   */
  prefetchCount?: number;
  /** Redelivery delay after `nack` or a failed handler. Default 1,000. */
  retryDelayMs?: number;
  /** Upper limit of the redelivery delay, which doubles with each negative acknowledgement. Default 60,000. */
  retryDelayMaxMs?: number;
  /**
   * Moves a message to a dead-letter topic after more than `maxRetries` negative acknowledgements. Default topic:
   * `TOPIC-SUBSCRIPTION-DLQ`.
   */
  deadLetters?: { maxRetries: number; topic?: string };
  /**
   * Redelivers a message that gets neither `ack` nor `nack` within this time after the application got it. At least 1,000.
   * By default, such a message is redelivered when the consumer disconnects.
   */
  ackTimeoutMs?: number;
  /** For `Shared`: all consumers together hold at most so many messages of one key, and keys are served in turn. */
  concurrencyPerKey?: number;
  /** For a list of topics: a topic is served only while the earlier ones have nothing to deliver. */
  isPrioritized?: boolean;
  /** Sets the subscription's filter, such as `properties.region = 'eu'`; empty removes it. Other messages are acknowledged unseen. */
  filter?: string;
}

export interface ReaderOptions<T = unknown> {
  /** Gives messages a typed `value`. */
  schema?: Schema<T>;
  /**
   * `earliest`, `latest` (default), a reader's `position`, or a message id to start after. An id positions only its own partition:
   * the others are read from their beginning.
   */
  startAfter?: string;
  /** Starts with the last so many messages that pass the filter, from 1 to 1,000. */
  last?: number;
  /** Starts with the first stored message that was published then or later, or at the end if there is none. */
  startTime?: Date;
  /** Receives only the messages that match, such as `key = 'alice'`. */
  filter?: string;
  /** Reads the compacted view of the topic: only the latest message of each key. */
  isCompacted?: boolean;
  /** Maximum number of prefetched messages. Default 100. */
  prefetchCount?: number;
}

export interface TableViewOptions<T = unknown> {
  /** Gives rows a type. */
  schema?: Schema<T>;
}

/** A change of a table view. */
export interface TableChange<T> {
  key: string;
  /** Undefined if the key was deleted. Throws `BAD_VALUE` if the value is not JSON or does not match the schema. */
  readonly value: T | undefined;
}

/** A consumer's topics: names, or a pattern for the full names in a namespace, including topics created later. */
export type Topics = string | readonly string[] | { pattern: string };

/** The members that parse on demand. They are declared in a class, so that the compiler knows that a copy of a message lacks them. */
declare class ParsedPayload<T> {
  /** The payload, parsed by the schema or else as JSON. Throws `BAD_VALUE` if it is invalid. */
  get value(): T;
  /** The payload, parsed as JSON. Throws a `SyntaxError` if it is invalid. */
  json<T = unknown>(): T;
}

/** A message received by a reader. It can be logged, copied, serialized and kept in reactive state. */
export interface Message<T = unknown> extends ParsedPayload<T> {
  /** An opaque message id, for `startAfter`, `seek` and `cancel`. A redriven job keeps the id that `send` has returned. */
  readonly id: string;
  /** The full topic name: `persistent://TENANT/NAMESPACE/TOPIC`. */
  readonly topic: string;
  readonly payload: Uint8Array;
  /** The payload as text. */
  readonly text: string;
  readonly key: string | undefined;
  readonly properties: Readonly<Record<string, string>>;
  readonly publishTime: Date;
  readonly eventTime: Date | undefined;
  /** The schema version of the message, if its producer has a schema. */
  readonly schemaVersion: number | undefined;
  /** The number of earlier deliveries. */
  readonly redeliveryCount: number;
}

/** A message received by a consumer. It is redelivered until it is acknowledged. */
export interface ConsumerMessage<T = unknown> extends Message<T> {
  /** Fires when this attempt no longer holds the message: it has timed out, was cancelled or has gone to another consumer. */
  readonly signal: AbortSignal;
  /** Acknowledges the message. While disconnected, the acknowledgement is queued for the next connection. */
  ack(): void;
  /** Acknowledges this message, and the unsettled ones that the application got before it from its topic. For `Exclusive` and `Failover` subscriptions. */
  ackUpToHere(): void;
  /**
   * Negatively acknowledges the message. It is redelivered after `delayMs`, or the consumer's `retryDelayMs`. Except on `Shared`
   * subscriptions, later messages with its key wait for it.
   */
  nack(options?: NackOptions): void;
  /**
   * Lets the acknowledgement timeout end no earlier than `ms` from now; at most a day. Rejects with `REFUSED` if the consumer no longer
   * holds the message. Until then, no other consumer gets it, even if this one loses its connection.
   */
  extend(ms: number): Promise<void>;
}

export interface NackOptions {
  delayMs?: number | undefined;
  /** Becomes the dead letter's property `FAILURE_REASON`, if this was the last attempt. Cut to 1,000 characters. */
  reason?: string | undefined;
  /** Moves the message to the dead-letter topic at once. Throws `BAD_ARGUMENT` if the consumer has no `deadLetters`. */
  isFinal?: boolean | undefined;
}

export interface RunOptions {
  /** How many messages are handled at once; default 1. Messages with the same key are handled one at a time, except on Shared subscriptions. */
  concurrency?: number;
  /** Called when the handler fails. Default: prints the error. */
  onError?: (error: unknown, message: ConsumerMessage) => void;
}

/** A class like the `WebSocket` of browsers. */
export type WebSocketClass = new (url: never, protocols: never) => object;

/** What `close` resolves with. It is undefined unless `close` has given up on running handlers, whose jobs it does not acknowledge. */
export type CloseResult = { readonly abandonedIds: readonly string[] } | undefined;
