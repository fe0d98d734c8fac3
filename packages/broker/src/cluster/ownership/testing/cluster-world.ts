import { BookiePool, createLedgerClient, type LedgerClient } from '@daybook/ledger';
import { MemoryCluster } from '@daybook/ledger/testing';
import { type BookieRegistry, createLedgerRecords, type MemoryStore, MemoryTree, type MetadataStore } from '@daybook/metadata';
import { parseTopicName, type TopicName } from '@daybook/proto';
import { type LogFields, type Logger, type Metrics, type Random, silentLogger } from '@daybook/runtime';
import { within } from '@daybook/runtime/internal';
import { EventQueue, SimClock } from '@daybook/runtime/sim';
import { type Broker, openBroker } from '../../../broker.ts';
import { type BrokerConfig, brokerConfigSchema } from '../../../common/config/config.ts';
import type { BrokerProbes } from '../../../common/contract/broker.ts';
import type { CallRequest } from '../../../common/contract/calls.ts';
import { topicErrors } from '../../../common/contract/errors.ts';
import type { SubscribeOptions } from '../../../common/contract/topic.ts';
import type { RemoteLink } from '../../../features/replication/remote-link.ts';
import { TestConsumer, TestProducer, testCaller, testSubscription } from '../../../features/subscriptions/testing/topic-world.ts';
import { Refused } from '../../../front-ends/shared/error-mapping.ts';
import { MemoryObjectStore } from '../../../storage/offload/objects/testing/memory-store.ts';
import type { Topic } from '../../../topics/topic/topic.ts';
import { CreepingClock } from './creeping-clock.ts';
import { Links } from './links.ts';
import { MortalStore } from './mortal-store.ts';

export interface TestBroker {
  readonly broker: Broker;
  readonly store: MemoryStore;
  readonly ledgers: LedgerClient;
  readonly clock: SimClock;
  /** Its way to the metadata, where it can be killed between any two steps. */
  readonly metadata: MortalStore;
  /** Which other members it can reach. The metadata store is cut by suspending `store`. */
  readonly links: Links;
  /** Closes its ledger client and its way to the metadata, after the broker itself. */
  closeStorage(): Promise<void>;
  /** kill -9: nothing of it happens any more; its session times out by itself. */
  crash(): void;
}

/** Of one run of a broker. */
export interface StorageParts {
  readonly clock: SimClock;
  readonly random: Random;
  readonly logger: Logger;
  readonly store: MetadataStore;
}

/** Where one run of a broker keeps its metadata and ledgers. */
export interface BrokerStorage {
  readonly store: MetadataStore;
  readonly ledgers: LedgerClient;
  readonly registry: BookieRegistry;
  readonly hasOneBookie?: boolean;
  close(): Promise<void>;
  /** The broker's process has ended. */
  kill?(): void;
}

const noRetention = { defaultRetentionTimeInMinutes: 0, defaultRetentionSizeInMB: 0 } as const;

/** Brokers over real managed ledgers, with bookies and metadata in memory, on simulated time. */
export class ClusterWorld {
  readonly queue: EventQueue;
  readonly tree = new MemoryTree();
  readonly bookies: MemoryCluster;
  readonly clock: SimClock;
  readonly brokers: TestBroker[] = [];
  /** For brokers that start from now on: a {@link CreepingClock}, and a metadata server that sometimes lags by up to so long. */
  conditions = { hasCreepingClocks: false, metadataLagMaxMs: 0 };
  /** Brokers that start from now on probe each other and the bookies, which takes many events. */
  detectsPartitions = false;
  /** Brokers that start from now on wait for bookies as long as in production. */
  hasDefaultTimeouts = false;
  /** Gives the brokers that start from now on tiered storage. They all suffer its faults. */
  bucket: MemoryObjectStore | undefined;
  /** How the brokers that start from now on reach other clusters. */
  remoteLink: RemoteLink | ((clock: SimClock) => RemoteLink) | undefined;
  /** Replaces the bookies in memory for the brokers that start from now on. */
  storage: ((parts: StorageParts) => Promise<BrokerStorage>) | undefined;
  /** Otherwise brokers retain nothing unless their settings say so, which makes every run trim. */
  hasDefaultRetention = false;
  /** Settings of the brokers that start from now on. */
  config: Partial<BrokerConfig> = {};
  /** Holds back a call between brokers. It is delivered afterwards, even if its sender has given up. */
  holdCall: (() => Promise<void> | undefined) | undefined;
  /** Warnings of all brokers. */
  readonly warnings: { readonly text: string; readonly fields: LogFields }[] = [];
  /** Gets what any broker logs as an error. */
  onError: Logger['error'] | undefined;
  /** Gets the log lines of all brokers. */
  print: ((line: string) => void) | undefined;

  /** Several clusters share a queue. */
  constructor(seed: number | EventQueue = 1) {
    this.queue = typeof seed === 'number' ? new EventQueue({ seed }) : seed;
    this.clock = new SimClock(this.queue, { name: 'cluster' });
    this.bookies = new MemoryCluster({ clock: this.clock, random: this.queue.random.fork('cluster'), bookiesCount: 3, delayMs: 1 });
  }

  broker(brokerId: string, config: Partial<BrokerConfig> = {}, metrics?: Metrics): Promise<TestBroker> {
    return this.complete(this.start(brokerId, config, metrics));
  }

  /** The same while the queue runs. */
  async start(brokerId: string, config: Partial<BrokerConfig> = {}, metrics?: Metrics): Promise<TestBroker> {
    const { hasCreepingClocks, metadataLagMaxMs } = this.conditions;
    const clock = new (hasCreepingClocks ? CreepingClock : SimClock)(this.queue, { name: `${brokerId}-${this.brokers.length}` });
    const store = this.tree.openSession({ clock, sessionTimeoutMs: 10_000 });
    const metadata = new MortalStore(store, () => {
      clock.stop();
      // The connection is cut from the cluster's side, whose clock goes on.
      this.clock.after(10_000, () => void store.close());
    });
    const random = this.queue.random.fork(`${brokerId}-${this.brokers.length}`);
    if (metadataLagMaxMs > 0) metadata.lag = async () => (random.chance(0.1) ? clock.sleep(random.between(0, metadataLagMaxMs)) : undefined);
    const links = new Links(clock);
    const parts = { clock, random, store: metadata, logger: this.logger(brokerId) };
    const { close, kill, ...storage } = this.storage === undefined ? this.#inMemory(parts, links) : await this.storage(parts);
    const broker = await openBroker({
      ...parts,
      ...storage,
      ...(metrics && { metrics }),
      objectStore: this.#bucketClient(clock),
      remoteLink: typeof this.remoteLink === 'function' ? this.remoteLink(clock) : this.remoteLink,
      config: brokerConfigSchema.parse({ ...(!this.hasDefaultRetention && noRetention), ...this.config, ...config }),
      brokerId,
      version: '0.0.0',
    });
    broker.usePeers({
      call: (ownerId, request) => this.#call(clock, ownerId, request),
      ...(this.detectsPartitions && { probes: this.#probes(clock, links) }),
    });
    const closeStorage = async (): Promise<void> => {
      await close();
      await store.close();
    };
    const crash = (): void => {
      metadata.die();
      kill?.();
    };
    const test: TestBroker = { broker, store, ledgers: storage.ledgers, clock, metadata, links, closeStorage, crash };
    this.brokers.push(test);
    return test;
  }

  #inMemory({ clock, random, store }: StorageParts, links: Links): BrokerStorage {
    const { registry } = this.bookies;
    const bookies = new BookiePool({ clock, registry, connect: ({ bookieId }) => links.toBookie(this.bookies.bookie(bookieId).connect()) });
    const options = this.hasDefaultTimeouts ? {} : { addEntryQuorumTimeoutMs: 3_000, addEntryTimeoutMs: 1_000 };
    const ledgers = createLedgerClient({ clock, random, records: createLedgerRecords(store), registry, bookies, options });
    return { store, ledgers, registry, close: () => ledgers.close() };
  }

  logger(name: string): Logger {
    const plain = (_key: string, value: unknown): unknown => (value instanceof Error || typeof value === 'bigint' ? String(value) : value);
    const print = (fields: LogFields, text: string): void =>
      this.print?.(`${this.queue.nowMs.toFixed(2)} ${name} ${text} ${JSON.stringify(fields, plain)}`);
    const warn = (fields: LogFields, text: string): void => {
      this.warnings.push({ text, fields });
      print(fields, text);
    };
    const error = (fields: LogFields, text: string): void => {
      this.onError?.(fields, text);
      print(fields, text);
    };
    const logger: Logger = { ...silentLogger, info: print, warn, error, child: () => logger };
    return logger;
  }

  /** Stands in for HTTP: a broker that is down or unreachable lets the request time out. */
  #probes(from: SimClock, links: Links): BrokerProbes {
    const ask = async <T>(brokerId: string, question: (other: TestBroker) => Promise<T>): Promise<T> => {
      await from.sleep(1);
      const other = this.brokers.findLast(({ broker, clock }) => broker.brokerId === brokerId && clock.state === 'running');
      const isReachable = other !== undefined && links.reachesBrokers && other.links.reachesBrokers;
      if (isReachable && other.broker.cutOff !== undefined) throw other.broker.cutOff;
      const response = isReachable ? question(other) : new Promise<never>(() => undefined);
      return within(from, 6_000, response, () => topicErrors.UNAVAILABLE('the probe', `${brokerId} does not respond`));
    };
    return {
      liveBrokers: (brokerId) => ask(brokerId, ({ broker }) => broker.liveBrokers()),
      checkHealth: (brokerId) => ask(brokerId, ({ broker }) => broker.checkHealth()),
      wallMs: (brokerId) => ask(brokerId, async ({ clock }) => clock.wallMs()),
    };
  }

  /** Requests take time on the broker's clock, so a crashed broker makes none. */
  #bucketClient(clock: SimClock): MemoryObjectStore | undefined {
    const { bucket } = this;
    if (bucket === undefined) return undefined;
    const client = new MemoryObjectStore(bucket);
    client.fault = (...request) => clock.sleep(1).then(() => bucket.fault(...request));
    return client;
  }

  /** Stands in for a peer connection: JSON, a delay in each direction, and a time limit. */
  async #call(from: SimClock, brokerId: string, request: CallRequest): Promise<unknown> {
    const gone = topicErrors.UNAVAILABLE(request.topic, `${brokerId} does not respond`);
    const travel = (): Promise<void> => from.sleep(this.queue.random.between(0, this.queue.random.chance(0.05) ? 300 : 3));
    await travel();
    const owner = this.brokers.findLast(({ broker, clock }) => broker.brokerId === brokerId && clock.state === 'running');
    if (owner === undefined) throw gone;
    const deliver = (): Promise<unknown> => owner.broker.cluster.serve(JSON.parse(JSON.stringify(request)) as CallRequest);
    const served = this.holdCall?.()?.then(deliver) ?? deliver();
    try {
      return await Promise.race([served, from.sleep(10_000).then(() => Promise.reject(new Refused(503, gone.message)))]);
    } finally {
      await travel();
    }
  }

  setDisksFull(isFull: boolean): void {
    for (const bookie of this.bookies.bookies.values()) {
      bookie.isFull = isFull;
      this.bookies.register(bookie.bookieId, { isWritable: !isFull, isNearlyFull: isFull });
    }
  }

  complete<T>(promise: Promise<T>): Promise<T> {
    return this.queue.complete(promise);
  }

  async settle(ms = 100): Promise<void> {
    await this.queue.runFor(ms);
  }

  async producer(topic: Topic, producerName?: string): Promise<TestProducer> {
    return this.complete(this.attachProducer(topic, producerName));
  }

  async attachProducer(topic: Topic, producerName?: string): Promise<TestProducer> {
    const session = new TestProducer();
    session.producer = await topic.addProducer({ producerName, initialSequenceId: undefined, caller: testCaller }, session);
    return session;
  }

  async publish(session: TestProducer, ...texts: string[]): Promise<void> {
    const before = session.positions.length + session.failedCount;
    for (const text of texts) session.publish(text);
    await this.queue.run({
      until: () => session.positions.length + session.failedCount === before + texts.length,
      untilMs: this.queue.nowMs + 60_000,
    });
  }

  async consumer(topic: Topic, options: Partial<SubscribeOptions> = {}): Promise<TestConsumer> {
    return this.complete(this.attachConsumer(topic, options));
  }

  async attachConsumer(topic: Topic, options: Partial<SubscribeOptions> = {}): Promise<TestConsumer> {
    const session = new TestConsumer(() => this.queue.nowMs);
    session.consumer = await topic.subscribe({ ...testSubscription, ...options }, session);
    return session;
  }

  /** Resolves to undefined if the client's attempt fails or times out. Like a front end, it closes a consumer that attaches later. */
  async attemptAttach(
    client: { attempt<T>(work: () => Promise<T>): Promise<T | undefined> },
    topic: Topic,
    options: Partial<SubscribeOptions>,
  ): Promise<TestConsumer | undefined> {
    let attaching: Promise<TestConsumer> | undefined;
    const session = await client.attempt(() => {
      attaching = this.attachConsumer(topic, options);
      return attaching;
    });
    if (session === undefined)
      attaching?.then(
        ({ consumer }) => consumer.close(),
        () => {},
      );
    return session;
  }
}

export function topicName(text: string): TopicName {
  return parseTopicName(text);
}
