import { type BrokerConfig, type FrontEnd, startFrontEnd } from '@daybook/broker';
import type { ClusterWorld, TestBroker } from '@daybook/broker/testing';
import { type Logger, Metrics, silentLogger } from '@daybook/runtime';
import type { Host, Network } from './network.ts';
import { tokenSettings } from './tokens.ts';

export const httpPort: number = 8080;
export const binaryPort: number = 6650;

interface Run extends Host {
  readonly parts: TestBroker;
  readonly frontEnd: FrontEnd;
}

/** A broker with all of its front ends, through its restarts. */
export class BrokerMachine {
  readonly address: string;
  /** An event is acting on it. Another one leaves it alone meanwhile. */
  isBusy: boolean = false;
  /** Only then does it serve `/metrics`. */
  hasMetrics: boolean = false;
  readonly #cluster: ClusterWorld;
  readonly #network: Network;
  readonly #logger: Logger;
  #run: Run | undefined;

  /** `failed` gets what the brokers and their front ends log as an error, which nothing that a client does may cause. */
  constructor(cluster: ClusterWorld, network: Network, address: string, failed: (text: string) => void) {
    this.address = address;
    this.#cluster = cluster;
    this.#network = network;
    const error: Logger['error'] = (fields, text) => failed(`${text}: ${(fields.error as Error | undefined)?.stack ?? ''}`);
    cluster.onError = error;
    this.#logger = { ...silentLogger, error, child: () => this.#logger };
  }

  get url(): string {
    return `http://${this.address}:${httpPort}`;
  }

  /** Undefined while it is down. */
  get host(): Host | undefined {
    return this.#run;
  }

  async start(): Promise<void> {
    const { address } = this;
    const metrics = this.hasMetrics ? new Metrics() : undefined;
    const parts = await this.#cluster.start(`${address}:${httpPort}`, tokenSettings as Partial<BrokerConfig>, metrics);
    const { broker, clock } = parts;
    const host = { address, clock };
    const createConnection = (to: { host: string; port: string }): unknown => this.#network.connect(host, to.host, Number(to.port));
    Object.assign(broker.toBrokers, { agent: undefined, createConnection });
    this.#network.add(host);
    const random = this.#cluster.queue.random.fork(address);
    const frontEnd = await startFrontEnd({
      broker,
      clock,
      random,
      logger: this.#logger,
      ...(metrics && { metrics }),
      host: address,
      port: httpPort,
      binary: { port: binaryPort },
    });
    this.#run = Object.assign(host, { parts, frontEnd });
  }

  /** As by SIGTERM. */
  async stop(): Promise<void> {
    const run = this.#run;
    if (run === undefined) return;
    await run.parts.broker.drain();
    await run.frontEnd.close();
    await run.parts.broker.close();
    await run.parts.closeStorage();
    this.kill();
  }

  /** As by SIGSTOP, and by SIGCONT when `duration` resolves. */
  async pause(duration: Promise<void>): Promise<void> {
    const run = this.#run;
    run?.clock.pause();
    const expiry = run && this.#cluster.clock.after(run.parts.store.sessionTimeoutMs, () => run.parts.store.expire());
    await duration;
    expiry?.cancel();
    run?.clock.resume();
  }

  /** It cannot reach the metadata until `duration` resolves. */
  async loseMetadata(duration: Promise<void>): Promise<void> {
    const store = this.#run?.parts.store;
    store?.suspend();
    await duration;
    store?.resume();
  }

  /** Calls the listener when a write to the metadata has taken effect, before the broker learns of that. */
  onMetadataWrite(listener: (() => void) | undefined): void {
    const metadata = this.#run?.parts.metadata;
    if (metadata === undefined) return;
    let { writesCount } = metadata;
    metadata.afterRequest = (): undefined => {
      if (writesCount < metadata.writesCount) listener?.();
      writesCount = metadata.writesCount;
    };
  }

  /** As by `kill -9`. */
  kill(): void {
    const run = this.#run;
    this.#run = undefined;
    run?.parts.crash();
    if (run !== undefined) this.#network.killed(run);
  }
}
