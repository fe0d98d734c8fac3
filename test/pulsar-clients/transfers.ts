import { Client, type ConsumerMessage } from '@daybook/client';
import type { LocalCluster } from '../cluster/local-cluster.ts';
import { pause, until } from '../cluster/processes.ts';

interface Transfer {
  readonly id: number;
  readonly cents: number;
}

const books = ['debits', 'credits'] as const;

/**
 * Orders money transfers, books a share of them with `@daybook/client` beside `Transfers.java`, and audits the result.
 * The output topics have no deduplication, so only transactions keep the bookings unique.
 */
export class TransferWorkload {
  readonly #cluster: LocalCluster;
  readonly #client: Client;
  /** By book: who has booked each entry, and for which transfer. */
  readonly #bookings = books.map(() => new Map<string, Transfer & { by: string | undefined }>());
  #orderedCount = 0;
  #orderedCents = 0;
  #attemptsCount = 0;

  constructor(cluster: LocalCluster) {
    this.#cluster = cluster;
    this.#client = new Client({ url: cluster.brokers.map(({ url }) => url), timeoutMs: 120_000 });
  }

  async start(): Promise<void> {
    const client = this.#client;
    for (const name of ['transfers', ...books]) await this.#cluster.call('PUT', `persistent/public/default/${name}/partitions`, '3');
    await this.#cluster.call('POST', 'persistent/public/default/transfers/deduplicationEnabled', 'true');
    for (const [index, name] of books.entries()) {
      const auditor = await client.consumer(name, 'audit');
      void auditor.run((message) => this.#bookings[index]?.set(message.id, { ...message.json<Transfer>(), by: message.properties.by }));
    }
    const producers = books.map((name) => client.producer(name));
    const book = (message: ConsumerMessage): Promise<void> =>
      client.transaction(
        async (tx) => {
          tx.ack(message);
          await Promise.all(producers.map((producer) => tx.send(producer, message.payload, { properties: { by: 'Node' } })));
          if (++this.#attemptsCount % 10 === 0) throw new Error('aborted on purpose');
        },
        { timeoutMs: 20_000 },
      );
    const worker = await client.consumer('transfers', 'bank', { type: 'Shared', prefetchCount: 10, retryDelayMaxMs: 1000 });
    void worker.run(book, { concurrency: 4, onError: () => {} });
  }

  async order(forMs: number): Promise<void> {
    const producer = this.#client.producer('transfers');
    for (const endMs = performance.now() + forMs; performance.now() < endMs; await pause(300)) {
      const transfers = [100, 250, 999].map((base) => ({ id: this.#orderedCount++, cents: base + (this.#orderedCount % 97) }));
      for (const { cents } of transfers) this.#orderedCents += cents;
      await producer.sendAll(transfers);
    }
  }

  /** True if each transfer is in each book exactly once. */
  async audit(): Promise<boolean> {
    for (const name of ['transfers', ...books]) {
      await until(`${name} is drained`, 180_000, async () => {
        await pause(1000);
        const stats = (await this.#cluster.call('GET', `persistent/public/default/${name}/partitioned-stats`)) as {
          subscriptions: Record<string, { msgBacklog: number }>;
        };
        return Object.values(stats.subscriptions).every(({ msgBacklog }) => msgBacklog === 0);
      });
    }
    const verdicts = this.#bookings.map((bookings, index) => {
      const all = [...bookings.values()];
      const distinctCount = new Set(all.map(({ id }) => id)).size;
      const javaCount = all.filter(({ by }) => by === 'Java').length;
      const cents = all.reduce((sum, booking) => sum + booking.cents, 0);
      console.log(
        `${books[index]}: ${distinctCount} of ${this.#orderedCount} transfers, ${all.length - distinctCount} repeated, ${javaCount} booked by Java`,
      );
      return distinctCount === this.#orderedCount && cents === this.#orderedCents && javaCount > 0 && javaCount < all.length;
    });
    return verdicts.every(Boolean);
  }

  close(): Promise<unknown> {
    return this.#client.close({ timeoutMs: 5000 });
  }
}
