/** What the client's calls take and give back. Begin with {@link ClientOptions}; the page docs/client.md shows each of them at work. */

/** Limits of one call. */
export interface CallOptions {
  /** After so long the call fails with the code `TIMEOUT`. Without it the `timeoutMs` of the client counts; `Infinity`: no limit. */
  timeoutMs?: number;
  /** Ends the call early: it rejects with the signal's reason, as `fetch` does. */
  signal?: AbortSignal;
}

/** What a call to the REST API is made of. */
export interface PlainRequest {
  readonly method: string;
  readonly headers: Record<string, string>;
  readonly body?: string;
  readonly signal: AbortSignal;
}

export interface PlainResponse {
  readonly ok: boolean;
  readonly status: number;
  readonly statusText: string;
  text(): Promise<string>;
}

export interface ClientOptions {
  /** Where brokers are, `http://HOST:PORT` or `https://...`. One is enough, as any broker of a cluster serves every topic; with several the client goes on when one dies. */
  url: string | readonly string[];
  /** Who this program is, when the cluster asks: a JSON Web Token. A function is called for each new connection, so that a token may be renewed. */
  token?: string | (() => string | Promise<string>);
  /** How long a call may take that has no `timeoutMs` of its own. Default 30,000. */
  timeoutMs?: number;
  /** While no connection has ever been made, calls fail with `UNREACHABLE` after so long. Default 5,000. Later the client tries for as long as it takes. */
  connectTimeoutMs?: number;
  /** Told of everything that happens to a connection. */
  onConnection?: (event: ConnectionEvent) => void;
  /**
   * The module `@opentelemetry/api`, for traces that go on through messages. It is handed in, as bundlers cannot leave out a package that may be missing, and as the global by
   * which its copies find each other has nothing but parts of it.
   */
  openTelemetry?: OpenTelemetryApi;
  /** For calls to the REST API; default: the platform's. */
  fetch?: ((url: string, request: PlainRequest) => Promise<PlainResponse>) | undefined;
  /** A class to use in place of the platform's own `WebSocket`. Node needs none. */
  WebSocket?: WebSocketClass;
}

/** What is used of the module `@opentelemetry/api`. */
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

/** What happened to the connection of a producer, a consumer or a reader. */
export interface ConnectionEvent {
  /**
   * `connected`: it works, for the first time or again. `lost`: it broke, and a new one is being made. `failed`: a try to connect failed, and there will be another one.
   * `ended`: the server said no for good; calls fail from now on.
   */
  kind: 'connected' | 'lost' | 'failed' | 'ended';
  /** Whose connection, as `producer of orders`. */
  of: string;
  /** The broker's address. */
  url: string;
  /** What went wrong, when something did. */
  error?: Error;
}

/** Text, bytes, or an object that is sent as JSON. */
export type Payload = string | Uint8Array | object;

/**
 * What the values of a topic are, sent as JSON. Schemas of zod are such objects; `recordSchema` makes one that is also kept with the topic. Values are checked when they are sent,
 * and when somebody asks for a message's `value`.
 */
export interface Schema<T> {
  /** Gives the value back, or throws what is wrong with it. */
  parse(value: unknown): T;
  /** Its versions are kept with the topic, and messages say theirs. */
  readonly record?: RecordDefinition;
  /** When true, bigints can be sent, and `parse` receives integers beyond 2^53 as bigints instead of rounded numbers. */
  readonly acceptsBigints?: boolean;
}

/** A record as Avro defines it. */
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
  /** As `'long'`, `['null', 'string']` or `{ type: 'array', items: 'string' }`. */
  readonly type: unknown;
  readonly default?: unknown;
  readonly doc?: string;
  readonly aliases?: readonly string[];
}

export interface ProducerOptions {
  /**
   * A name of its own, for one that goes on where an earlier process left off. Only one producer of a topic may have it at a time. Without one each producer gets a new
   * name.
   */
  name?: string;
  /**
   * Who else may publish. `Shared` (default): everybody. `Exclusive`: nobody, and it is refused while others are there. `WaitForExclusive`: nobody, and it waits for its turn.
   * `ExclusiveWithFencing`: nobody, and it sends all others away.
   */
  accessMode?: 'Shared' | 'Exclusive' | 'WaitForExclusive' | 'ExclusiveWithFencing';
  /** Of a partitioned topic, where messages without a key go: to each partition in turn (default), or all to one. */
  routing?: 'RoundRobinPartition' | 'SinglePartition';
  /**
   * Messages of one turn are stored together (default), and a subscription's consumer gets them together. False: each alone, for jobs that take long and are to be spread over
   * consumers one by one.
   */
  isBatching?: boolean;
  /** Bytes that may wait to be stored; beyond it `send` fails with `QUEUE_FULL`. Default 64 MiB. */
  queueBytesMax?: number;
}

export interface SendOptions extends CallOptions {
  /** Messages with the same key keep their order on `Key_Shared` subscriptions and go to the same partition. */
  key?: string;
  /** Whatever goes with the payload, names and texts. */
  properties?: Readonly<Record<string, string>>;
  /** When it happened, if that matters. */
  eventTime?: Date;
  /** `Shared` and `Key_Shared` subscriptions get it so much later. */
  deliverAfterMs?: number;
  /** The same as a point in time. */
  deliverAt?: Date;
  /** The message's place in the source it is from, counting upwards. With deduplication on, a message whose number is no higher than the last one's is not stored again. */
  sequenceId?: number;
}

export interface ConsumerOptions<T = unknown> {
  /** Gives messages a typed `value`. */
  schema?: Schema<T>;
  /**
   * How consumers share the subscription. `Exclusive` (default): there is one. `Failover`: one gets everything, another takes over when it is gone. `Shared`: each message goes
   * to one of them. `Key_Shared`: the same, and messages of one key stay in order.
   */
  type?: 'Exclusive' | 'Failover' | 'Shared' | 'Key_Shared';
  /** Where a subscription begins that is new: with the next message (default), or with the first one that is there. */
  start?: 'latest' | 'earliest';
  /** False: the subscription lives in memory, and ends with its last consumer. */
  isDurable?: boolean;
  /** Shown in statistics. */
  name?: string;
  /** Messages that may wait in this process, ready for the next call. Default 1,000. With slow work take few, so that other consumers get the rest; 0: each is fetched when somebody asks. */
  prefetchCount?: number;
  /** When a message comes again that was given back, with `nack` or as its handler failed. Default 1,000. */
  retryDelayMs?: number;
  /** The delay doubles each time a message is given back, up to this. Default 60,000. */
  retryDelayMaxMs?: number;
  /** A message that was given back more than `maxRetries` times goes to another topic. Default `TOPIC-SUBSCRIPTION-DLQ`. */
  deadLetters?: { maxRetries: number; topic?: string };
  /** A message that is neither acknowledged nor given back within this time comes again. From 1,000; without it that happens when the consumer is gone. */
  ackTimeoutMs?: number;
}

export interface ReaderOptions<T = unknown> {
  /** Gives messages a typed `value`. */
  schema?: Schema<T>;
  /**
   * `earliest`, `latest` (default), or the id of a message: reading begins after it. Of a partitioned topic `earliest` or `latest`, which the id of a message may follow for each
   * partition that begins after one: `earliest,ID,ID`.
   */
  startAfter?: string;
  /** Of a compacted topic: only the last message of each key. */
  isCompacted?: boolean;
  /** Messages that may wait in this process. Default 100. */
  prefetchCount?: number;
}

export interface TableViewOptions<T = unknown> {
  /** Gives rows a type. */
  schema?: Schema<T>;
}

/** A change of a table view. */
export interface TableChange<T> {
  key: string;
  /** Undefined: the key was deleted. Throws `BAD_VALUE` when it is not what the schema says, or no JSON. */
  readonly value: T | undefined;
}

/** Several topics for one consumer: by name, or all of a namespace whose full name matches, also those that come later. */
export type Topics = string | readonly string[] | { pattern: string };

/** A message as a reader gets it. */
export interface Message<T = unknown> {
  /** Opaque. Begin a reader after it, or seek to it. */
  readonly id: string;
  /** @deprecated Use `id`. */
  readonly messageId: string;
  /** In full: `persistent://TENANT/NAMESPACE/TOPIC`. */
  readonly topic: string;
  readonly payload: Uint8Array;
  /** The payload as text. */
  readonly text: string;
  /** The payload as the schema has it, without one parsed as JSON. Throws `BAD_VALUE` when it is something else. */
  readonly value: T;
  /** The payload, parsed as JSON. Throws a `SyntaxError` when it is none. */
  json<T = unknown>(): T;
  readonly key: string | undefined;
  readonly properties: Readonly<Record<string, string>>;
  readonly publishTime: Date;
  readonly eventTime: Date | undefined;
  /** Which of the topic's schemas it was written with, if its producer has one. */
  readonly schemaVersion: number | undefined;
  /** How often it was delivered before. */
  readonly redeliveryCount: number;
}

/** A message as a consumer gets it: it comes again until it is acknowledged. */
export interface ConsumerMessage<T = unknown> extends Message<T> {
  /** Done: it will not come again. Without a connection the acknowledgement waits for the next one. */
  ack(): void;
  /** Done with this one and all before it. For `Exclusive` and `Failover`. */
  ackUpToHere(): void;
  /** Not done: it comes again, after the consumer's `retryDelayMs` or its own. */
  nack(options?: { delayMs?: number }): void;
}

export interface RunOptions {
  /** How many messages are handled at once; default 1. Messages with the same key are handled one at a time, except on Shared subscriptions. */
  concurrency?: number;
  /** Told when the handler failed; the message comes again. Default: the error is printed. */
  onError?: (error: unknown, message: ConsumerMessage) => void;
}

/** A class like the `WebSocket` of browsers. */
export type WebSocketClass = new (url: never, protocols: never) => object;
