import type { Consumer } from '@daybook/client';
import { Arrivals, keysCount } from './client-load.ts';
import { namespace, type Region, settleMaxMs } from './geo-regions.ts';
import { pause, until } from './processes.ts';

export const subscription = 'roaming';
const burstMs = 150;
const payloadBytes = 1024;

/** Publishes numbered messages to one topic in one region, about 90 a second, also while the region is down. */
export class Origin {
  readonly region: Region;
  readonly failures: string[] = [];
  sentCount = 0;
  confirmedCount = 0;
  /** The longest wait for a receipt since this was last reset. */
  longestMs = 0;
  readonly #timer: NodeJS.Timeout;

  constructor(region: Region, topic: string) {
    this.region = region;
    const producer = region.client.producer(topic);
    const send = async (number: number): Promise<void> => {
      const sentMs = performance.now();
      await producer.send(`${region.name} ${number}`.padEnd(payloadBytes), { key: `k${number % keysCount}` });
      this.confirmedCount++;
      this.longestMs = Math.max(this.longestMs, performance.now() - sentMs);
    };
    let batchCount = 1;
    this.#timer = setInterval(() => {
      // Consecutive messages with one key share an entry. Bursts of single messages alternate with bursts of batches.
      batchCount = batchCount === 1 ? 3 : 1;
      for (let key = 0; key < keysCount; key++)
        for (let index = 0; index < batchCount; index++)
          send(this.sentCount + index * keysCount + key).catch((error: Error) => this.failures.push(`${region.name}: ${error.message}`));
      this.sentCount += batchCount * keysCount;
    }, burstMs);
  }

  stop(): void {
    clearInterval(this.#timer);
  }
}

/** What has come from each origin. No message may come before an earlier one of its origin and key. */
class Received {
  count = 0;
  readonly #origins: readonly Origin[];
  readonly #arrivals: ReadonlyMap<string, Arrivals>;

  constructor(name: string, origins: readonly Origin[], isOnce: boolean) {
    this.#origins = origins;
    this.#arrivals = new Map(origins.map(({ region }) => [region.name, new Arrivals(`${name}, from ${region.name}`, { isOrdered: true, isOnce })]));
  }

  add(text: string): void {
    const [origin = '', number] = text.split(' ', 2);
    this.count++;
    (this.#arrivals.get(origin) as Arrivals).add(Number(number));
  }

  missing(): string[] {
    return this.#origins.flatMap(({ region, sentCount }) => this.#arrivals.get(region.name)?.missing(sentCount) ?? []);
  }

  problems(): string[] {
    return [...this.missing(), ...[...this.#arrivals.values()].flatMap(({ problems }) => problems.slice(0, 10))];
  }
}

/** One topic with a producer in every region, and a replicated subscription whose consumer moves between them. */
export class GeoLoad {
  readonly origins: readonly Origin[];
  readonly #topic: string;
  readonly #consumed: Received;
  readonly #failures: string[] = [];
  #consumer: Consumer | undefined;

  constructor(regions: readonly Region[], name: string) {
    this.#topic = `${namespace}/${name}`;
    this.origins = regions.map((region) => new Origin(region, this.#topic));
    this.#consumed = new Received(`${name}, subscription`, this.origins, false);
  }

  get sentCount(): number {
    return this.origins.reduce((sum, { sentCount }) => sum + sentCount, 0);
  }

  /** Meaningful once the subscription has had everything. */
  get repeatedCount(): number {
    return this.#consumed.count - this.sentCount;
  }

  async consumeIn(region: Region): Promise<void> {
    // Its region may be down.
    await this.#consumer?.close({ timeoutMs: 200 }).catch(() => undefined);
    const consumer = region.client.consumer(this.#topic, subscription, { type: 'Failover' });
    this.#consumer = consumer;
    await consumer.ready();
    consumer
      .run(({ text }) => this.#consumed.add(text))
      .catch((error: Error) => consumer === this.#consumer && this.#failures.push(`a consumer ended: ${error.message}`));
  }

  async stopPublishing(): Promise<void> {
    for (const origin of this.origins) origin.stop();
    await until('every send has ended', 2 * settleMaxMs, () =>
      this.origins.every(({ sentCount, confirmedCount, failures }) => confirmedCount + failures.length === sentCount),
    );
  }

  /** Call once the replicators have caught up. Reads what each region has stored. */
  async problems(): Promise<string[]> {
    const stored = await Promise.all(this.origins.map(({ region }) => this.#storedProblems(region)));
    const endMs = performance.now() + settleMaxMs;
    while (this.#consumed.missing().length > 0 && performance.now() < endMs) await pause(20);
    return [...this.#failures, ...this.origins.flatMap(({ failures }) => failures.slice(0, 10)), ...stored.flat(), ...this.#consumed.problems()];
  }

  async #storedProblems(region: Region): Promise<string[]> {
    const stored = new Received(`${this.#topic} in ${region.name}`, this.origins, true);
    const reader = region.client.reader(this.#topic, { startAfter: 'earliest' });
    for (;;) {
      // A duplicate or a loop could also follow the last expected message.
      const message = await reader.receive({ timeoutMs: stored.count < this.sentCount ? 30_000 : 300 });
      if (message === undefined) break;
      stored.add(message.text);
      if (stored.count > 2 * this.sentCount) break;
    }
    await reader.close();
    return stored.problems();
  }
}
