import { Brokers } from './brokers.js';
import {
  AdminClient,
  type Awaitable,
  awaitable,
  Consumer,
  type ConsumerOptions,
  Producer,
  type ProducerOptions,
  Reader,
  type ReaderOptions,
} from './compatibility.js';
import { badArgument } from './errors.js';
import { TableView } from './table-view.js';
import type { CallOptions, ClientOptions, Payload, Schema, TableViewOptions, Topics } from './types.js';
import { fullTopicName, topicPath } from './url.js';

/** The way in: producers, consumers and readers, each with a connection of its own, and calls to the REST API. Runs in Node, Deno, Bun and browsers. */
export class Client {
  readonly admin: AdminClient;
  readonly #brokers: Brokers;

  /** `given`: a broker's address, `http://HOST:PORT`, several of them, or all options. */
  constructor(given: string | readonly string[] | ClientOptions) {
    this.#brokers = new Brokers(typeof given === 'string' || Array.isArray(given) ? { url: given } : ((given ?? {}) as ClientOptions));
    this.admin = new AdminClient(this.#brokers);
  }

  /**
   * Topics are `TOPIC`, `TENANT/NAMESPACE/TOPIC` or `persistent://TENANT/NAMESPACE/TOPIC`. One that is new is made.
   * With a schema, `null` is a message without a payload, which deletes its key in table views.
   */
  producer<T>(topic: string, options: ProducerOptions & { schema: Schema<T> }): Awaitable<Producer<T | null>>;
  producer<T extends Payload = Payload>(topic: string, options?: ProducerOptions): Awaitable<Producer<T>>;
  producer(topic: string, options: ProducerOptions = {}): Awaitable<Producer> {
    return awaitable(new Producer(this.#brokers, topic, options));
  }

  /** A subscription that is new is made. */
  consumer<T = unknown>(topics: Topics, subscription: string, options: ConsumerOptions<T> = {}): Awaitable<Consumer<T>> {
    // Programs without types: the name would be "undefined", and the subscription durable.
    if (typeof subscription !== 'string' || subscription === '') throw badArgument(`name the subscription: consumer('my-topic', 'my-subscription')`);
    const name = encodeURIComponent(subscription);
    const common = { subscription, options };
    if (typeof topics === 'string') {
      const path = `/ws/v2/consumer/${topicPath(topics)}/${name}`;
      return awaitable(
        new Consumer<T>(this.#brokers, { ...common, name: `consumer of ${topics}`, topic: fullTopicName(topics), path, parameters: {} }),
      );
    }
    const { pattern } = Object(topics) as { pattern?: string };
    const what = pattern ?? (Array.isArray(topics) ? topics.join(',') : '');
    if (what === '') throw badArgument(`name the topics: 'one', ['one', 'other'] or { pattern: 'persistent://public/default/order-.*' }`);
    const parameters = { topicNames: 'true', ...(pattern === undefined ? { topics: what } : { topicsPattern: what }) };
    return awaitable(
      new Consumer<T>(this.#brokers, { ...common, name: `consumer of ${what}`, topic: '', path: `/ws/v3/consumer/${name}`, parameters }),
    );
  }

  reader<T = unknown>(topic: string, options: ReaderOptions<T> = {}): Awaitable<Reader<T>> {
    return awaitable(new Reader<T>(this.#brokers, topic, options));
  }

  /** The newest value of each key, in memory and kept up to date. Values are JSON; a message without a payload deletes its key. */
  tableView<T = unknown>(topic: string, options: TableViewOptions<T> = {}): TableView<T> {
    return new TableView(this.#brokers, topic, topicPath(topic), options);
  }

  /** The graceful end: what was sent is stored, what is worked on is finished and acknowledged, then all connections end. Nothing takes longer than the time limit. */
  async close(options: Pick<CallOptions, 'timeoutMs'> = {}): Promise<void> {
    for (const open of [this.#brokers.receiving, this.#brokers.sending]) await Promise.all([...open].map((one) => one.close(options)));
  }
}
