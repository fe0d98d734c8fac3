import { Client, type Producer, type TableView } from '@daybook/client';

export interface ClientLoadResult {
  problems: string[];
  sentCount: number;
  /** The longest that a call of `send` took. */
  longestMs: number;
}

const types = ['Exclusive', 'Failover', 'Shared', 'Key_Shared'] as const;
export const keysCount = 7;
const sendersCount = 5;
const settleMaxMs = 120_000;

const pause = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

/** Sends numbered messages to topics, and takes them from each with a subscription of every type, a reader and a table view. Runs in Node and in web pages. */
export class ClientLoad {
  readonly #client: Client;
  readonly #topics: TopicLoad[];

  private constructor(client: Client, topics: TopicLoad[]) {
    this.#client = client;
    this.#topics = topics;
  }

  static async start(url: string[], topics: string[]): Promise<ClientLoad> {
    const client = new Client({ url, timeoutMs: settleMaxMs });
    return new ClientLoad(client, await Promise.all(topics.map((topic) => TopicLoad.start(client, topic))));
  }

  get sentCount(): number {
    return this.#topics.reduce((sum, topic) => sum + topic.sentCount, 0);
  }

  /** Sends no more, and says what is wrong once every call has its answer and everything has come. */
  async finish(): Promise<ClientLoadResult> {
    const problems = await Promise.all(this.#topics.map((topic) => topic.finish()));
    const { sentCount } = this;
    return { problems: problems.flat(), sentCount, longestMs: Math.round(Math.max(...this.#topics.map(({ longestMs }) => longestMs))) };
  }

  async close(): Promise<void> {
    await this.#client.close({ timeoutMs: 1_000 });
  }
}

/** What has come of a topic whose numbers take the keys in turn. Only numbers that came too early are remembered, so that memory shows what the client keeps. */
export class Arrivals {
  readonly problems: string[] = [];
  /** Of each key: all before it have come. */
  readonly #next = Array.from({ length: keysCount }, (_, key) => key);
  readonly #early = new Set<number>();
  readonly #name: string;
  readonly #rules: { isOrdered: boolean; isOnce: boolean };

  constructor(name: string, rules: { isOrdered: boolean; isOnce: boolean }) {
    this.#name = name;
    this.#rules = rules;
  }

  add(number: number): void {
    const key = number % keysCount;
    let next = this.#next[key] as number;
    if (number < next || this.#early.has(number)) {
      if (this.#rules.isOnce) this.problems.push(`${this.#name}: ${number} is there twice`);
      return;
    }
    // The first one says it all.
    if (this.#rules.isOrdered && number > next && this.#early.size === 0) this.problems.push(`${this.#name}: ${number} came, and not yet ${next}`);
    this.#early.add(number);
    while (this.#early.delete(next)) next += keysCount;
    this.#next[key] = next;
  }

  /** Undefined when all came that were sent. */
  missing(sentCount: number): string | undefined {
    const next = Math.min(...this.#next);
    return next < sentCount ? `${this.#name}: ${next} of ${sentCount} did not come` : undefined;
  }
}

class TopicLoad {
  sentCount = 0;
  longestMs = 0;
  readonly #client: Client;
  readonly #topic: string;
  readonly #producer: Producer;
  readonly #table: TableView<number>;
  readonly #arrivals: Arrivals[] = [];
  readonly #failures: string[] = [];
  #sending: Promise<unknown> = Promise.resolve();
  #isStopped = false;

  private constructor(client: Client, topic: string) {
    this.#client = client;
    this.#topic = topic;
    this.#producer = client.producer(topic);
    this.#table = client.tableView(topic);
  }

  static async start(client: Client, topic: string): Promise<TopicLoad> {
    const load = new TopicLoad(client, topic);
    for (const type of types) await load.#consume(type);
    await load.#table.ready();
    void load.#read();
    load.#sending = Promise.all(Array.from({ length: sendersCount }, () => load.#send()));
    return load;
  }

  async finish(): Promise<string[]> {
    this.#isStopped = true;
    await this.#sending;
    const endMs = performance.now() + settleMaxMs;
    while (this.#missing().length > 0 && performance.now() < endMs) await pause(20);
    return [...this.#failures, ...this.#missing(), ...this.#arrivals.flatMap(({ problems }) => problems)];
  }

  #missing(): string[] {
    const missing = this.#arrivals.flatMap((arrivals) => arrivals.missing(this.sentCount) ?? []);
    const newest = [...this.#table.values()].filter((number) => number >= this.sentCount - keysCount);
    if (newest.length < Math.min(keysCount, this.sentCount))
      missing.push(`${this.#topic}, table view: has ${[...this.#table.values()]} of ${this.sentCount}`);
    return missing;
  }

  /** Gets everything that is stored, and nothing again: it says itself where it goes on. */
  async #read(): Promise<void> {
    const arrivals = new Arrivals(`${this.#topic}, reader`, { isOrdered: true, isOnce: true });
    this.#arrivals.push(arrivals);
    try {
      for await (const { text } of this.#client.reader(this.#topic, { startAfter: 'earliest' })) arrivals.add(Number(text));
    } catch (error) {
      this.#failures.push(`a reader ended: ${(error as Error).message}`);
    }
  }

  async #consume(type: (typeof types)[number]): Promise<void> {
    const arrivals = new Arrivals(`${this.#topic}, ${type}`, { isOrdered: type !== 'Shared', isOnce: false });
    this.#arrivals.push(arrivals);
    const consumer = this.#client.consumer(this.#topic, type, { type, start: 'earliest' });
    await consumer.ready();
    consumer.run(({ text }) => arrivals.add(Number(text))).catch((error: Error) => this.#failures.push(`a consumer ended: ${error.message}`));
  }

  async #send(): Promise<void> {
    while (!this.#isStopped) {
      const number = this.sentCount++;
      const sentMs = performance.now();
      await this.#producer.send(String(number), { key: `k${number % keysCount}` }).catch((error: Error) => this.#failures.push(error.message));
      this.longestMs = Math.max(this.longestMs, performance.now() - sentMs);
      await pause(1);
    }
  }
}
