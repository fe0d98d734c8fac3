import type { Client, Message } from '@daybook/client';
import { pause, until } from '../cluster/processes.ts';

export interface LoadOptions {
  readonly topic: string;
  /** Adds a delayed message to each round. */
  readonly hasDelays: boolean;
}

/** Publishes rounds of ten messages and consumes them, and reports what was refused, lost, garbled or early. */
export class Load {
  readonly #problems = new Set<string>();
  readonly #sent = new Set<string>();
  readonly #received = new Set<string>();
  readonly #running: Promise<void>;
  #isStopped = false;

  constructor(client: Client, options: LoadOptions) {
    this.#running = this.#run(client, options).catch((error: unknown) => void this.#problems.add(`publishing: ${error}`));
  }

  get sentCount(): number {
    return this.#sent.size;
  }

  /** Resolves when several more rounds have been delivered. */
  async progress(): Promise<void> {
    const target = this.#sent.size + 50;
    await until('the load progresses', 90_000, () => {
      if (this.#problems.size > 0) throw new Error([...this.#problems].join('\n'));
      return this.#received.size >= target;
    });
  }

  /** Stops publishing, waits for the remaining messages and returns the problems. */
  async finish(): Promise<string[]> {
    this.#isStopped = true;
    await this.#running;
    const lost = (): string[] => [...this.#sent].filter((text) => !this.#received.has(text));
    await until('all messages arrive', 60_000, () => lost().length === 0).catch(() => this.#problems.add(`lost: ${lost()}`));
    return [...this.#problems];
  }

  async #run(client: Client, { topic, hasDelays }: LoadOptions): Promise<void> {
    const consumer = client.consumer(topic, 'live', { type: 'Shared', start: 'earliest' });
    await consumer.ready();
    consumer.run((message) => this.#check(message)).catch((error: unknown) => this.#problems.add(`consuming: ${error}`));
    const producer = client.producer(topic);
    for (let round = 0; !this.#isStopped; round++) {
      const sends = Array.from({ length: 10 }, (_, index) => {
        const dueMs = hasDelays && index === 9 ? Date.now() + 500 : 0;
        const text = `${round}.${index}@${dueMs}`;
        this.#sent.add(text);
        return producer.send(text, dueMs === 0 ? {} : { deliverAt: new Date(dueMs) });
      });
      await Promise.all(sends);
      await pause(20);
    }
  }

  #check({ text }: Message): void {
    if (!this.#sent.has(text)) this.#problems.add(`garbled: ${JSON.stringify(text)}`);
    if (Date.now() < Number(text.split('@')[1]) - 10) this.#problems.add(`early: ${text}`);
    this.#received.add(text);
  }
}

/** Receives and acknowledges `count` messages, or fewer if no more arrive. */
export async function drain(client: Client, topic: string, subscription: string, count: number): Promise<string[]> {
  const consumer = client.consumer(topic, subscription, { start: 'earliest' });
  const texts: string[] = [];
  while (texts.length < count) {
    const message = await consumer.receive();
    if (message === undefined) break;
    message.ack();
    texts.push(message.text);
  }
  await consumer.close();
  return texts;
}
