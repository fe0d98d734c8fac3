import type { Client, Consumer, TableView } from '@daybook/client';
import { keysCount } from './arrivals.ts';
import { type Numbered, Origin, type Pace, pause } from './origin.ts';
import { Received } from './received.ts';

export const subscriptionTypes = ['Exclusive', 'Failover', 'Shared', 'Key_Shared'] as const;
export const settleMaxMs = 120_000;

/** A reader names its own position, so it gets nothing twice. */
const readerRules = { isOrdered: true, isOnce: true };

async function waitFor(isDone: () => boolean, limitMs: number): Promise<void> {
  const endMs = performance.now() + limitMs;
  while (!isDone() && performance.now() < endMs) await pause(20);
}

/**
 * Sends numbered messages to one topic with `@daybook/client`, and checks what its subscriptions, readers and table view get. No call may fail,
 * and no message may be missing or come before an earlier one of its origin and key. It runs in Node.js and in web pages.
 */
export class NumberedLoad {
  readonly origins: Origin[] = [];
  readonly #topic: string;
  readonly #subscriptions = new Map<string, { readonly received: Received; readonly consumer: Consumer }>();
  readonly #receivers: Received[] = [];
  readonly #failures: string[] = [];
  #table: TableView<Numbered> | undefined;

  constructor(topic: string) {
    this.#topic = topic;
  }

  get sentCount(): number {
    return this.origins.reduce((sum, { sentCount }) => sum + sentCount, 0);
  }

  /** The deliveries beyond the first, once every subscription has had everything. */
  get repeatedCount(): number {
    return [...this.#subscriptions.values()].reduce((sum, { received }) => sum + received.count - this.sentCount, 0);
  }

  publish(origin: string, client: Client, pace: Pace): void {
    this.origins.push(new Origin(origin, client, this.#topic, pace));
  }

  /** A further call for the same subscription moves its consumer to that client. */
  async consume(client: Client, subscription: string, type: (typeof subscriptionTypes)[number]): Promise<void> {
    const before = this.#subscriptions.get(subscription);
    // Its broker may be down.
    await before?.consumer.close({ timeoutMs: 200 }).catch(() => undefined);
    const received = before?.received ?? new Received(`${this.#topic}, ${subscription}`, { isOrdered: type !== 'Shared', isOnce: false });
    if (before === undefined) this.#receivers.push(received);
    const consumer = client.consumer(this.#topic, subscription, { type });
    this.#subscriptions.set(subscription, { received, consumer });
    await consumer.ready();
    consumer
      .run(({ text }) => received.add(text))
      .catch((error: Error) => {
        if (this.#subscriptions.get(subscription)?.consumer === consumer) this.#failures.push(`a consumer ended: ${error.message}`);
      });
  }

  /** Follows the topic with a reader and a table view. The table view's check needs a single origin. */
  async follow(client: Client): Promise<void> {
    this.#table = client.tableView(this.#topic);
    await this.#table.ready();
    const received = new Received(`${this.#topic}, reader`, readerRules);
    this.#receivers.push(received);
    const read = async (): Promise<void> => {
      for await (const { text } of client.reader(this.#topic, { startAfter: 'earliest' })) received.add(text);
    };
    read().catch((error: Error) => this.#failures.push(`a reader ended: ${error.message}`));
  }

  /** Resolves once every send has its answer. */
  async stopPublishing(): Promise<void> {
    for (const origin of this.origins) origin.stop();
    const haveAllAnswers = (): boolean => this.origins.every(({ hasAllAnswers }) => hasAllAnswers);
    await waitFor(haveAllAnswers, 2 * settleMaxMs);
    if (!haveAllAnswers()) throw new Error(`a send to ${this.#topic} has no answer`);
  }

  /** Waits until everything has come, and tells what is wrong. */
  async problems(): Promise<string[]> {
    const isComplete = (): boolean => this.#receivers.every((received) => received.missing(this.origins).length === 0);
    await waitFor(() => isComplete() && this.#tableProblems().length === 0, settleMaxMs);
    return [
      ...this.#failures,
      ...this.origins.flatMap(({ failures }) => failures.slice(0, 10)),
      ...this.#receivers.flatMap((received) => received.problems(this.origins)),
      ...this.#tableProblems(),
    ];
  }

  /** Reads all that the client's cluster has stored. `place` names that cluster. */
  async storedProblems(place: string, client: Client): Promise<string[]> {
    const stored = new Received(`${this.#topic} in ${place}`, readerRules);
    const reader = client.reader(this.#topic, { startAfter: 'earliest' });
    while (stored.count <= 2 * this.sentCount) {
      // A duplicate or a loop could also follow the last expected message.
      const message = await reader.receive({ timeoutMs: stored.count < this.sentCount ? 30_000 : 300 });
      if (message === undefined) break;
      stored.add(message.text);
    }
    await reader.close();
    return stored.problems(this.origins);
  }

  #tableProblems(): string[] {
    if (this.#table === undefined) return [];
    const numbers = [...this.#table.values()].map(([, number]) => number);
    const newest = numbers.filter((number) => number >= this.sentCount - keysCount);
    return newest.length < Math.min(keysCount, this.sentCount) ? [`${this.#topic}, table view: has ${numbers} of ${this.sentCount}`] : [];
  }
}
