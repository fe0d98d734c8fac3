// The deprecated API of release 0.1.0, as a layer over the current classes. docs/upgrading.md lists the replacements.
import { AdminClient as CurrentAdminClient } from './admin.js';
import { Brokers } from './brokers.js';
import { type ConsumerTarget, Consumer as CurrentConsumer } from './consumer.js';
import { badArgument, ClientError } from './errors.js';
import { ReceivedMessage } from './message.js';
import { checkAgainst, type Kinds } from './options.js';
import { Producer as CurrentProducer } from './producer.js';
import { Reader as CurrentReader } from './reader.js';
import type * as current from './types.js';
import { fullTopicName } from './url.js';

interface DeprecatedProducerOptions {
  /** @deprecated Use `name`. */
  producerName?: string;
  /** @deprecated Use `queueBytesMax` or `sendAll`. Limits the messages in flight and disables batching. */
  unansweredMax?: number;
}

interface DeprecatedConsumerOptions {
  /** @deprecated Use `type`. */
  subscriptionType?: 'Exclusive' | 'Failover' | 'Shared' | 'Key_Shared';
  /** @deprecated Use `start`. */
  subscriptionInitialPosition?: 'Latest' | 'Earliest';
  /** @deprecated Use `prefetchCount`. Limits the messages that are delivered and not yet acknowledged. */
  receiverQueueSize?: number;
  /** @deprecated Use `ackTimeoutMs`. */
  ackTimeoutMillis?: number;
  /** @deprecated Use `retryDelayMs`. This delay does not grow. */
  negativeAckRedeliveryDelay?: number;
  /** @deprecated Use `name`. */
  consumerName?: string;
}

export interface ProducerOptions extends current.ProducerOptions, DeprecatedProducerOptions {}
export interface ConsumerOptions<T = unknown> extends current.ConsumerOptions<T>, DeprecatedConsumerOptions {}
export interface ReaderOptions<T = unknown> extends current.ReaderOptions<T> {
  /** @deprecated Use `prefetchCount`. */
  receiverQueueSize?: number;
}

const producerKinds: Kinds<DeprecatedProducerOptions> = { producerName: 'string', unansweredMax: 1 };
const consumerKinds: Kinds<DeprecatedConsumerOptions> = {
  subscriptionType: ['Exclusive', 'Failover', 'Shared', 'Key_Shared'],
  subscriptionInitialPosition: ['Latest', 'Earliest'],
  receiverQueueSize: 0,
  ackTimeoutMillis: 0,
  negativeAckRedeliveryDelay: 0,
  consumerName: 'string',
};

/** Validates the deprecated options and replaces them with `translated`. A current option takes precedence. */
function translate<Options extends object>(of: string, options: Options, kinds: Kinds<object>, translated: object): Options {
  const given = Object.entries(options).filter(([, value]) => value !== undefined);
  checkAgainst(kinds, of, Object.fromEntries(given.filter(([name]) => name in kinds)));
  return { ...translated, ...Object.fromEntries(given.filter(([name]) => !(name in kinds))) } as Options;
}

function brokersAt(url: string, token: string | undefined): Brokers {
  return new Brokers({ url: url.replace(/^ws/, 'http'), ...(token !== undefined && { token }) });
}

interface SocketAddress {
  readonly brokers: Brokers;
  readonly topic: string;
  readonly path: string;
  readonly subscription: string;
  readonly parameters: Record<string, string>;
}

/** Takes apart the WebSocket URL that the deprecated constructors are given. */
function parseSocketUrl(url: string, token: unknown): SocketAddress {
  const match = /^(.+?)\/ws\/v2\/\w+\/((?:[^/?]+\/){3}[^/?]+)(?:\/([^/?]+))?(?:\?(.*))?$/.exec(url);
  if (match === null) throw badArgument(`"${url}" is not the WebSocket URL of a topic: use the methods of Client`);
  const [, base = '', path = '', subscription = '', query] = match;
  return {
    brokers: brokersAt(base, token as string | undefined),
    topic: fullTopicName(decodeURIComponent(path).replace('/', '://')),
    path,
    subscription: decodeURIComponent(subscription),
    parameters: Object.fromEntries(new URLSearchParams(query)),
  };
}

export class AdminClient extends CurrentAdminClient {
  /** @deprecated Use `client.admin`. */
  constructor(url: string, token?: string);
  /** @internal */
  constructor(brokers: Brokers);
  constructor(given: Brokers | string, token?: string) {
    super(given instanceof Brokers ? given : brokersAt(given, token));
  }
}

export class Producer<T = current.Payload> extends CurrentProducer<T> {
  /** @deprecated Use `client.producer()`. */
  constructor(url: string, token: string | undefined, options?: ProducerOptions);
  /** @internal */
  constructor(brokers: Brokers, topic: string, options: ProducerOptions);
  constructor(given: Brokers | string, topicOrToken: string | undefined, options: ProducerOptions = {}) {
    const address = given instanceof Brokers ? undefined : parseSocketUrl(given, topicOrToken);
    const { producerName = address?.parameters.producerName, unansweredMax } = options;
    // Above the limit `send` waits instead of failing.
    const limited = unansweredMax !== undefined && { isBatching: false, queueBytesMax: Number.MAX_SAFE_INTEGER };
    const translated = translate('producer', options, producerKinds, { name: producerName, ...limited });
    super(address?.brokers ?? (given as Brokers), address?.topic ?? (topicOrToken as string), translated, unansweredMax);
  }

  /** @deprecated Use `ready`. */
  open(): Promise<void> {
    return attach(this);
  }
}

export class Consumer<T = unknown> extends CurrentConsumer<T> {
  /** @deprecated Use `client.consumer()`. */
  constructor(url: string, token: string | undefined);
  /** @internal */
  constructor(brokers: Brokers, target: ConsumerTarget);
  constructor(given: Brokers | string, targetOrToken: ConsumerTarget | string | undefined) {
    const address = given instanceof Brokers ? undefined : parseSocketUrl(given, targetOrToken);
    super(address?.brokers ?? (given as Brokers), address === undefined ? translateTarget(targetOrToken as ConsumerTarget) : targetAt(address));
  }

  /** @deprecated Use `ready`. */
  open(): Promise<void> {
    return attach(this);
  }

  /** @deprecated Use `message.ack()`. */
  acknowledge(message: { readonly messageId: string } | string): void {
    this.settle('acknowledge', messageOrId(message));
  }

  /** @deprecated Use `message.nack()`. */
  negativeAcknowledge(message: { readonly messageId: string } | string): void {
    this.settle('giveBack', messageOrId(message));
  }
}

function translateTarget(target: ConsumerTarget): ConsumerTarget {
  const given: ConsumerOptions = target.options;
  const options = translate('consumer', given, consumerKinds, {
    type: given.subscriptionType,
    start: given.subscriptionInitialPosition && (given.subscriptionInitialPosition === 'Earliest' ? 'earliest' : 'latest'),
    ackTimeoutMs: given.ackTimeoutMillis || undefined,
    retryDelayMs: given.negativeAckRedeliveryDelay,
    retryDelayMaxMs: given.negativeAckRedeliveryDelay,
    name: given.consumerName,
  });
  const hasWindow = given.receiverQueueSize !== undefined && given.prefetchCount === undefined;
  const window = hasWindow && { pullMode: 'false', receiverQueueSize: String(given.receiverQueueSize) };
  return { ...target, options, parameters: { ...target.parameters, ...window } };
}

function targetAt({ topic, path, subscription, parameters }: SocketAddress): ConsumerTarget {
  const delay = parameters.negativeAckRedeliveryDelay ?? '60000';
  return {
    ...{ name: `consumer of ${topic}`, topic, subscription, options: {} },
    path: `/ws/v2/consumer/${path}/${encodeURIComponent(subscription)}`,
    parameters: { pullMode: 'false', negativeAckRedeliveryDelay: delay, negativeAckRedeliveryDelayMax: delay, ...parameters },
  };
}

function messageOrId(message: { readonly messageId: string } | string): ReceivedMessage | string {
  if (message instanceof ReceivedMessage) return message;
  const id = typeof message === 'string' ? message : message?.messageId;
  if (typeof id !== 'string' || id === '') throw badArgument('a message id must not be empty');
  return id;
}

export class Reader<T = unknown> extends CurrentReader<T> {
  /** @deprecated Use `client.reader()`. */
  constructor(urlAfter: (messageId: string) => string, token: string | undefined, startAfter: string);
  /** @internal */
  constructor(brokers: Brokers, topic: string, options: ReaderOptions);
  constructor(given: Brokers | ((messageId: string) => string), topicOrToken: string | undefined, start: ReaderOptions | string) {
    const address = given instanceof Brokers ? undefined : parseSocketUrl(given(start as string), topicOrToken);
    const options =
      address === undefined
        ? (start as ReaderOptions)
        : { startAfter: start as string, receiverQueueSize: Number(address.parameters.receiverQueueSize ?? 1_000) };
    const translated = translate('reader', options, { receiverQueueSize: 0 }, { prefetchCount: options.receiverQueueSize });
    super(address?.brokers ?? (given as Brokers), address?.topic ?? (topicOrToken as string), translated);
  }

  /** @deprecated Use `ready`. */
  open(): Promise<void> {
    return attach(this);
  }
}

interface Attachable {
  ready(options?: current.CallOptions): Promise<void>;
  close(): Promise<void>;
}

/** A caller that gets an error has nothing to close, so the reconnect loop must not keep its process alive. */
async function attach(handle: Attachable): Promise<void> {
  try {
    await handle.ready();
  } catch (error) {
    if (error instanceof ClientError && error.code === 'CLOSED' && error.status === undefined) return;
    await handle.close();
    throw error;
  }
}

/** Usable at once. Awaiting it waits until it has attached for the first time, and closes it if that fails. */
export type Awaitable<Handle> = Handle & Promise<Handle>;

export function awaitable<Handle extends Attachable>(handle: Handle): Awaitable<Handle> {
  let attached: Promise<void> | undefined;
  let isResolving = false;
  // Once it has attached, an `await` must neither wait for a reconnect nor close it.
  handle.ready({ timeoutMs: Number.POSITIVE_INFINITY }).then(
    () => {
      attached ??= Promise.resolve();
    },
    () => undefined,
  );
  const then = (onAttached?: (handle: Handle) => unknown, onFailed?: (error: unknown) => unknown): Promise<unknown> => {
    attached ??= attach(handle);
    return attached.then(() => {
      // A promise that is resolved with a thenable calls its `then` again, without end, unless that is hidden.
      isResolving = true;
      try {
        return onAttached ? onAttached(handle) : handle;
      } finally {
        isResolving = false;
      }
    }, onFailed);
  };
  return Object.defineProperties(handle, {
    // biome-ignore lint/suspicious/noThenProperty: being awaitable is the purpose.
    then: { get: () => (isResolving ? undefined : then) },
    catch: { value: (onFailed: (error: unknown) => unknown) => then(undefined, onFailed) },
    finally: { value: (onSettled: () => void) => then().finally(onSettled) },
  }) as Awaitable<Handle>;
}
