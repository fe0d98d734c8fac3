import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { frontEndUnderTest, TestCluster, type UnderTest } from '@daybook/broker/front-end/testing';
import { JumpingClock } from './jumping-clock.ts';

/** Two brokers with their real front ends, on bookies and metadata in memory. */
export class TwoBrokers {
  readonly clock = new JumpingClock();
  readonly brokers: UnderTest[] = [];
  readonly #cluster = new TestCluster();
  readonly #folder = mkdtempSync(join(tmpdir(), 'daybook-offload-'));
  readonly #endings: (() => unknown)[] = [];

  static async start(): Promise<TwoBrokers> {
    const cluster = new TwoBrokers();
    for (const index of [0, 1]) await cluster.#start(index);
    return cluster;
  }

  get urls(): string[] {
    return this.brokers.map(({ base }) => `http://${base}`);
  }

  /** Kills a broker once its acknowledgements are durable, and starts another on its port. */
  async kill(index: number): Promise<void> {
    const { broker, frontEnd, kill } = this.brokers[index] as UnderTest;
    await Promise.allSettled(broker.topics.loaded().flatMap(({ log }) => Array.from(log.cursors.values(), (cursor) => cursor.flush())));
    await kill();
    await this.#start(index, frontEnd.port);
  }

  async close(): Promise<void> {
    await Promise.all(this.#endings.map((end) => end()));
    rmSync(this.#folder, { recursive: true, force: true });
  }

  async #start(index: number, port?: number): Promise<void> {
    const { clock } = this;
    const config = {
      managedLedgerOffloadDriver: 'filesystem',
      fileSystemURI: this.#folder,
      brokerDeleteInactiveTopicsEnabled: false,
      brokerDeduplicationEnabled: true,
      forceDeleteTenantAllowed: true,
      forceDeleteNamespaceAllowed: true,
      scalableTopicAutoScaleEnabled: false,
    } as const;
    const options = { cluster: this.#cluster, clock, brokerClock: clock, config, ...(port !== undefined && { port }) };
    this.brokers[index] = await frontEndUnderTest({ teardown: (end) => this.#endings.push(end) }, options);
  }
}
