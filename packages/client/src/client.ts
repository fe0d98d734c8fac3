import { AdminClient } from './admin/admin.ts';
import { type Awaitable, awaitable } from './awaitable.ts';
import { badArgument } from './base/errors.ts';
import { checkOptions } from './base/options.ts';
import { acceptProxies, markTarget } from './base/proxies.ts';
import { within } from './base/time-limit.ts';
import type {
  CallOptions,
  ClientOptions,
  CloseResult,
  ConsumerOptions,
  Payload,
  ProducerOptions,
  ReaderOptions,
  Schema,
  TableViewOptions,
  Topics,
} from './base/types.ts';
import { topicPath } from './base/url.ts';
import { Consumer } from './consuming/consumer.ts';
import { type HistoryOptions, type HistoryPage, readHistory } from './consuming/history.ts';
import { Presence, type PresenceOptions } from './consuming/presence.ts';
import { Reader } from './consuming/reader.ts';
import { TableView } from './consuming/table-view.ts';
import { type InboxOptions, UserInbox } from './consuming/user-inbox.ts';
import { Producer } from './producing/producer.ts';
import { Brokers } from './sockets/brokers.ts';
import type { Transaction, TransactionOptions } from './transaction.ts';
import { TransactionRunner } from './transaction.ts';

/**
 * Creates producers, consumers and readers, which share one connection, and calls the REST API. Runs in Node, Deno,
 * Bun and browsers.
 */
export class Client {
  readonly admin: AdminClient;
  readonly #brokers: Brokers;
  #transactions: TransactionRunner | undefined;
  readonly #running = new Set<Promise<unknown>>();

  /** `given` is a broker URL (`http://HOST:PORT`), a list of URLs, or an options object. */
  constructor(given: string | readonly string[] | ClientOptions) {
    this.#brokers = new Brokers(typeof given === 'string' || Array.isArray(given) ? { url: given } : ((given ?? {}) as ClientOptions));
    markTarget(this);
    this.admin = new AdminClient(this.#brokers);
  }

  /**
   * Creates a producer for `TOPIC`, `TENANT/NAMESPACE/TOPIC` or `persistent://TENANT/NAMESPACE/TOPIC`. A missing topic
   * is created. With a schema, `null` sends a tombstone: an empty message that deletes its key in table views.
   */
  producer<T>(topic: string, options: ProducerOptions & { schema: Schema<T> }): Awaitable<Producer<T | null>>;
  producer<T extends Payload = Payload>(topic: string, options?: ProducerOptions): Awaitable<Producer<T>>;
  producer(topic: string, options: ProducerOptions = {}): Awaitable<Producer> {
    const producer = new Producer(this.#brokers, topic, options);
    return awaitable(producer, producer.connected);
  }

  /** Creates a consumer, and the subscription if it does not exist. */
  consumer<T = unknown>(topics: Topics, subscription: string, options: ConsumerOptions<T> = {}): Awaitable<Consumer<T>> {
    return awaitable(new Consumer<T>(this.#brokers, topics, subscription, options));
  }

  reader<T = unknown>(topic: string, options: ReaderOptions<T> = {}): Awaitable<Reader<T>> {
    return awaitable(new Reader<T>(this.#brokers, topic, options));
  }

  /** Returns the newest messages, or those before a message or an earlier page. */
  history<T = unknown>(topic: string, options: HistoryOptions<T> = {}): Promise<HistoryPage<T>> {
    return readHistory(this.#brokers, topic, options);
  }

  /** Receives the last 50 notifications and all later ones, with read marks that the user's devices share. */
  inbox<T = unknown>(topic: string, options: InboxOptions<T> = {}): Awaitable<UserInbox<T>> {
    return awaitable(new UserInbox<T>(this.#brokers, topic, options));
  }

  /** Joins a topic as the token's user, and watches who else is there. */
  presence<T = unknown>(topic: string, options: PresenceOptions<T> = {}): Awaitable<Presence<T>> {
    return awaitable(new Presence<T>(this.#brokers, topic, options));
  }

  /** The newest value of each key, in memory and kept up to date. Values are JSON; a message without a payload deletes its key. */
  tableView<T = unknown>(topic: string, options: TableViewOptions<T> = {}): Awaitable<TableView<T>> {
    return awaitable(new TableView(this.#brokers, topic, topicPath(topic), options));
  }

  /** Cancels a job by the id from `send` or `message.id`, and says what it was. A delayed or retrying job is `waiting`. */
  async cancel(
    topic: string,
    subscription: string,
    id: string,
    options?: CallOptions,
  ): Promise<'waiting' | 'running' | 'dead' | 'cancelled' | 'finished'> {
    const path = 'persistent/{tenant}/{namespace}/{topic}/subscription/{subscription}/jobs/{id}/cancel';
    return (await this.admin.post(path, undefined, { ...options, topic, subscription, id })).state;
  }

  /**
   * Runs `work` in a transaction, commits, and resolves to its result. If `work` or one of its sends or acknowledgements
   * fails, the transaction aborts and this rejects. After `TIMEOUT` or `UNREACHABLE`, it may have committed.
   */
  async transaction<R>(work: (transaction: Transaction) => R | Promise<R>, options: TransactionOptions = {}): Promise<R> {
    if (typeof work !== 'function') throw badArgument('transaction takes a function: transaction(async (tx) => { ... })');
    checkOptions('transaction', options);
    if (this.#transactions === undefined || this.#transactions.isEnded) this.#transactions = new TransactionRunner(this.#brokers);
    const running = this.#transactions.run(work, options);
    this.#running.add(running);
    return await running.finally(() => this.#running.delete(running));
  }

  /**
   * Shuts down gracefully: takes no new jobs, lets running handlers and transactions finish, stores pending sends, then
   * closes all connections. The timeout applies to each step, so that a stuck handler does not cost pending sends.
   * It resolves with a result only if it has given up on handlers.
   */
  async close(options: Pick<CallOptions, 'timeoutMs'> = {}): Promise<CloseResult> {
    const { consumers, receiving, sending } = this.#brokers;
    // A loop that is younger than a running handler may be a part of it, so it ends last.
    const oldestTurn = [...consumers].reduce((oldest, one) => Math.min(oldest, one.oldestTurn()), Number.POSITIVE_INFINITY);
    for (const turn of [oldestTurn, Number.POSITIVE_INFINITY]) await Promise.all([...consumers].map((one) => one.drain(turn, options.timeoutMs)));
    if (this.#running.size > 0)
      await within(Promise.allSettled(this.#running), { timeoutMs: this.#brokers.timeoutMs, ...options }, () => 'transactions are still open').catch(
        () => {},
      );
    const results = await Promise.all([...consumers].map((one) => one.close(options)));
    const abandonedIds = results.flatMap((result) => result?.abandonedIds ?? []);
    for (const open of [receiving, sending]) await Promise.all([...open].map((one) => one.close(options)));
    this.#brokers.closesCount++;
    await this.#transactions?.close();
    this.#transactions = undefined;
    await within(Promise.all([...this.#brokers.sockets].map(({ closed }) => closed)), { timeoutMs: 1000 }, () => '').catch(() => {});
    return abandonedIds.length > 0 ? { abandonedIds } : undefined;
  }
}

acceptProxies(Client);
