import { Client } from '@daybook/client';
import { Acknowledger, Publisher, type PublisherOptions } from '../chaos/clients.ts';
import { findLosses } from '../chaos/losses.ts';
import { pause } from '../cluster/processes.ts';

const namespace = 'persistent/public/default';
const connectAttemptsMax = 10;

/**
 * What must hold whatever is done to a cluster: a writer publishes numbered messages all the time, a reader that knows nothing of it gets each of them, and all that
 * was ever acknowledged can be read again from the beginning.
 */
export class Load {
  readonly writer: Publisher;
  readonly #url: string;
  readonly #token: string;
  readonly #topics = new Map<string, Publisher>();
  readonly #reader: Acknowledger;

  private constructor(url: string, token: string) {
    this.#url = url;
    this.#token = token;
    this.writer = this.#publish('numbers', { unansweredMax: 1, pauseMs: 50 });
    this.#reader = new Acknowledger([this.#socketUrl(`consumer/${namespace}/numbers/reader`)]);
  }

  static async start(url: string, token: string): Promise<Load> {
    const { admin } = new Client({ url, token });
    await subscribe(admin, 'numbers', 'reader');
    await subscribe(admin, 'numbers', 'keeper');
    return new Load(url, token);
  }

  /** Puts data into as many ledgers of their own; resolves when all of it was acknowledged. */
  async store({ ledgers, megabytes }: { ledgers: number; megabytes: number }): Promise<void> {
    const payloadBytes = 64 << 10;
    const count = Math.ceil((megabytes * 1e6) / payloadBytes / ledgers);
    for (let index = 0; index < ledgers; index++) {
      const topic = `data-${this.#topics.size}`;
      await subscribe(new Client({ url: this.#url, token: this.#token }).admin, topic, 'keeper');
      const publisher = this.#publish(topic, { unansweredMax: 16, payloadBytes });
      for (const endMs = performance.now() + 120_000; publisher.published.length < count; await pause(20)) {
        if (performance.now() > endMs)
          throw new Error(`${topic} took ${publisher.published.length} of ${count} messages in two minutes: ${publisher.errors}`);
      }
      publisher.stop();
    }
  }

  /** How many of the first `count` acknowledged messages the reader still lacks. */
  missing(count: number): number {
    const received = new Set(this.#reader.received);
    return this.writer.published.slice(0, count).filter(({ number }) => !received.has(number)).length;
  }

  /** Reads everything again; resolves to what is wrong. */
  async losses(): Promise<string[]> {
    const problems: string[] = [];
    for (const [topic, { published }] of this.#topics) {
      const losses = await findLosses(published, this.#socketUrl(`reader/${namespace}/${topic}?messageId=earliest`));
      problems.push(...losses.map((problem) => `${topic}: ${problem}`));
    }
    return problems;
  }

  stop(): void {
    this.writer.stop();
    this.#reader.stop();
  }

  #publish(topic: string, options: PublisherOptions): Publisher {
    const publisher = new Publisher([this.#socketUrl(`producer/${namespace}/${topic}`)], 0, options);
    this.#topics.set(topic, publisher);
    return publisher;
  }

  #socketUrl(path: string): string {
    return `${this.#url.replace(/^http/, 'ws')}/ws/v2/${path}${path.includes('?') ? '&' : '?'}token=${this.#token}`;
  }
}

/** Messages are kept for each subscription until it has them. */
async function subscribe(admin: Client['admin'], topic: string, subscription: string): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    try {
      await admin.put(`${namespace}/${topic}/subscription/${subscription}`, 'earliest');
      return;
    } catch (error) {
      // Connection tracking may still refuse a source port that was refused during a recent outage. A retry uses another port.
      if (attempt === connectAttemptsMax || !String(error).includes('ECONNREFUSED')) throw error;
    }
  }
}
