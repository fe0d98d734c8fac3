import { decodeMessage, type TopicName } from '@daybook/proto';
import type { EventQueue, SimClock, SimRandom } from '@daybook/runtime/sim';
import { ClusterWorld, type TestBroker } from '../cluster/ownership/testing/cluster-world.ts';
import { topicErrors } from '../common/contract/errors.ts';
import type { TopicProducer } from '../common/contract/topic.ts';
import type { RemoteLink, RemoteListener, RemoteProducer, RemoteProducerRequest } from '../features/replication/remote-link.ts';
import type { PersistentTopic } from '../topics/topic/persistent-topic.ts';
import { pick } from './life-clients.ts';
import { Pipe } from './pipe.ts';

const timeoutMs = 3000;

/** One of several simulated clusters. */
export class SimulatedCluster {
  readonly name: string;
  readonly world: ClusterWorld;
  readonly live: Set<TestBroker> = new Set();
  /** It exchanges nothing with other clusters. */
  isIsolated = false;
  readonly #random: SimRandom;

  constructor(queue: EventQueue, name: string) {
    this.name = name;
    this.world = new ClusterWorld(queue);
    this.#random = queue.random.fork(name);
  }

  async startBroker(): Promise<TestBroker> {
    const rolls = this.#random.chance(0.3) ? { managedLedgerMaxEntriesPerLedger: 7, managedLedgerMinLedgerRolloverTimeMinutes: 0 } : {};
    const replicationProducerQueueSize = this.#random.chance(0.5) ? 10 : 1000;
    const config = {
      ...rolls,
      replicationProducerQueueSize,
      clusterName: this.name,
      defaultRetentionTimeInMinutes: -1,
      defaultRetentionSizeInMB: -1,
    };
    const broker = await this.world.start(`${this.name}${this.world.brokers.length}:8080`, config);
    this.live.add(broker);
    return broker;
  }

  /** The topic at its owner; undefined if that fails or takes too long. */
  topic(name: TopicName): Promise<{ topic: PersistentTopic; owner: TestBroker } | undefined> {
    return this.attempt(async () => {
      const { brokerId } = await (pick(this.#random, [...this.live]) as TestBroker).broker.owner(name);
      const owner = [...this.live].find(({ broker }) => broker.brokerId === brokerId);
      return owner && { topic: (await owner.broker.topics.load(name, { create: true })) as PersistentTopic, owner };
    });
  }

  /** A call to a broker that dies never settles. */
  attempt<T>(work: () => Promise<T>): Promise<T | undefined> {
    return Promise.race([work().catch(() => undefined), this.world.clock.sleep(timeoutMs).then(() => undefined)]);
  }
}

/** Connects replicators as TCP would: in order and delayed, with silence until a timeout when either end dies or is isolated. */
export class GeoNetwork {
  readonly clusters: readonly SimulatedCluster[];
  readonly #delayMs: number;

  constructor(queue: EventQueue, names: readonly string[], delayMs: number) {
    this.#delayMs = delayMs;
    this.clusters = names.map((name) => new SimulatedCluster(queue, name));
    for (const source of this.clusters)
      source.world.remoteLink = (clock): RemoteLink => ({
        openProducer: (request, listener) => this.#open(source, clock, request, listener),
        close: () => {},
      });
  }

  async #open(source: SimulatedCluster, clock: SimClock, request: RemoteProducerRequest, listener: RemoteListener): Promise<RemoteProducer> {
    const target = this.clusters.find(({ name }) => name === request.cluster) as SimulatedCluster;
    const unreachable = topicErrors.UNAVAILABLE(request.topic.full, `${target.name} does not respond`);
    await clock.sleep(4 * this.#delayMs);
    const found = source.isIsolated || target.isIsolated ? undefined : await target.topic(request.topic);
    let isBroken = false;
    let isClosed = false;
    let producer: TopicProducer | undefined;
    const fail = (): void => {
      if (!isClosed) listener.failed(unreachable, false);
      isClosed = true;
    };
    const isUp = (): boolean => {
      if (isBroken) return false;
      isBroken = source.isIsolated || target.isIsolated || found?.owner.clock.state !== 'running';
      if (isBroken) clock.after(timeoutMs, fail);
      return !isBroken;
    };
    const outward = new Pipe(found?.owner.clock ?? clock, this.#delayMs);
    const back = new Pipe(clock, this.#delayMs);
    const respond = (task: () => void): void => void (isUp() && back.send(() => isClosed || task()));
    const end = (): void => {
      producer?.close();
      respond(fail);
    };
    const published = ({ ledgerId }: { ledgerId: number }, count: number): void => {
      for (const isMarker of areMarkers.splice(0, count)) respond(() => listener.confirmed(ledgerId < 0 && !isMarker));
    };
    const areMarkers: boolean[] = [];
    const options = {
      caller: { role: undefined, address: '' },
      producerName: request.producerName,
      initialSequenceId: undefined,
      replicatesFrom: source.name,
    };
    producer = found && (await target.attempt(() => found.topic.addProducer(options, { published, publishFailed: end, ended: end })));
    await clock.sleep(producer === undefined ? timeoutMs : 0);
    if (producer === undefined) throw unreachable;
    const keepAlive = (): void => void (!isClosed && isUp() && clock.after(1000, keepAlive));
    keepAlive();
    const arrive = (entry: Buffer): void => {
      const { metadata } = decodeMessage(entry);
      areMarkers.push(metadata.markerType !== undefined);
      try {
        producer?.publish(entry, metadata);
      } catch {
        end();
      }
    };
    return {
      description: target.name,
      entryBytesMax: 1 << 20,
      isWritable: true,
      send: ({ parts }) => {
        const entry = Buffer.concat(parts);
        if (isUp()) outward.send(() => arrive(entry));
      },
      schemaVersion: () => Promise.reject(unreachable),
      latestSchema: () => Promise.reject(unreachable),
      close: () => {
        isClosed = true;
        if (isUp()) outward.send(() => producer?.close());
      },
    };
  }
}
