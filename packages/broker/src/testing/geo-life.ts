import { comparePositions, decodeMessage, MessageEncoder, parseTopicName } from '@daybook/proto';
import { below } from '@daybook/runtime';
import { EventQueue, SimClock, type SimRandom } from '@daybook/runtime/sim';
import type { TestBroker } from '../cluster/ownership/testing/cluster-world.ts';
import type { Delivery } from '../common/contract/topic.ts';
import { entriesOf } from '../storage/read/entries-of.ts';
import type { BrokerLifeOptions } from './broker-life.ts';
import { GeoNetwork, type SimulatedCluster } from './geo-network.ts';
import { pick } from './life-clients.ts';

const topicName = parseTopicName('geo/shop/orders');
const repeatMaxMs = 2000;

/**
 * The `geo` world: two or three clusters replicate one topic in a mesh, while brokers are killed, clusters are isolated and
 * a replicated subscription moves between them. Checks that each cluster stores each message once and in the order of its
 * origin, that no subscription passes a message that nobody has consumed, and that a failover repeats at most 2 s.
 */
export async function runGeoLife(seed: number, { onMade, print }: BrokerLifeOptions = {}): Promise<EventQueue> {
  const queue = new EventQueue({ seed });
  onMade?.(queue);
  const run = new GeoLife(queue, print).run().then(
    () => undefined,
    (error: Error) => error,
  );
  const error = await queue.complete(run, { withinMs: 3_600_000 });
  if (error !== undefined) throw queue.failure(error.message);
  return queue;
}

class GeoLife {
  readonly #queue: EventQueue;
  readonly #print: BrokerLifeOptions['print'];
  readonly #clock: SimClock;
  readonly #random: SimRandom;
  readonly #clusters: readonly SimulatedCluster[];
  readonly #confirmed: string[] = [];
  /** When each message was first acknowledged. */
  readonly #consumedMs = new Map<string, number>();
  readonly #checked = new WeakSet<object>();
  /** Where the subscription is consumed. */
  #active: SimulatedCluster | undefined;
  #counter = 0;
  #isPublishing = true;

  constructor(queue: EventQueue, print: BrokerLifeOptions['print']) {
    this.#queue = queue;
    this.#print = print;
    this.#clock = new SimClock(queue, { name: 'clients' });
    this.#random = queue.random.fork('geo');
    const names = this.#random.chance(0.3) ? ['a', 'b', 'c'] : ['a', 'b'];
    this.#clusters = new GeoNetwork(queue, names, this.#random.between(1, 100)).clusters;
    for (const { world } of this.#clusters) world.print = print;
  }

  async run(): Promise<void> {
    for (const cluster of this.#clusters) await this.#prepare(cluster);
    this.#active = this.#clusters[0] as SimulatedCluster;
    const { topic } = await this.#until('the topic loads', () => (this.#active as SimulatedCluster).topic(topicName));
    await topic.createSubscription('s', 'earliest');
    await topic.storage.setNotes('s', { isReplicated: true });
    const clients = Promise.all([...this.#clusters.map((cluster) => this.#produce(cluster)), this.#consume()]);
    const scenario = async (): Promise<void> => {
      await this.#injectFaults();
      await this.#clock.sleep(45_000 + this.#random.between(0, 1000));
      await this.#loseActiveCluster();
      this.#isPublishing = false;
    };
    await Promise.all([clients, scenario(), ...this.#clusters.map((cluster) => this.#watchMark(cluster))]);
    for (const cluster of this.#clusters) await this.#checkContents(cluster);
  }

  async #prepare(cluster: SimulatedCluster): Promise<void> {
    const names = this.#clusters.map(({ name }) => name);
    cluster.world.conditions = { hasCreepingClocks: false, metadataLagMaxMs: this.#random.chance(0.3) ? 100 : 0 };
    const { directory } = (await cluster.startBroker()).broker;
    await cluster.startBroker();
    for (const name of names) if (name !== cluster.name) await directory.createCluster(name, {});
    await directory.createTenant('geo', { adminRoles: [], allowedClusters: names });
    await directory.createNamespace('geo/shop', { replication_clusters: names });
  }

  /** A message without a receipt may be stored or not, and is not sent again. */
  async #produce(cluster: SimulatedCluster): Promise<void> {
    const encoder = new MessageEncoder(cluster.name);
    for (; this.#isPublishing; await this.#clock.sleep(this.#random.between(10, 300))) {
      const found = await cluster.topic(topicName);
      const inFlight: string[] = [];
      let settle = (): void => {};
      const published = (_: unknown, count: number): void => {
        this.#confirmed.push(...inFlight.splice(0, count));
        if (inFlight.length === 0) settle();
      };
      const session = { published, publishFailed: () => producer?.close(), ended: () => settle() };
      const producer =
        found &&
        (await cluster.attempt(() =>
          found.topic.addProducer({ caller: { role: undefined, address: '' }, producerName: undefined, initialSequenceId: undefined }, session),
        ));
      if (producer === undefined || found?.owner.clock.state !== 'running') continue;
      const stored = new Promise<void>((resolve) => {
        settle = resolve;
      });
      for (let left = 1 + below(this.#random, 3); left > 0; left--) {
        inFlight.push(`${cluster.name}-${this.#counter++}`);
        producer.publish(encoder.encode({ sequenceId: 0n, publishTimeMs: this.#clock.wallMs(), payload: Buffer.from(inFlight.at(-1) as string) }));
      }
      await cluster.attempt(() => stored);
      producer.close();
    }
  }

  /** One consumer at a time, in the active cluster. */
  async #consume(): Promise<void> {
    for (; this.#isPublishing; await this.#clock.sleep(100)) {
      const cluster = this.#active;
      const found = await cluster?.topic(topicName);
      if (cluster === undefined || found === undefined || !found.topic.subscriptionNames.includes('s')) continue;
      const session = await cluster.world.attemptAttach(cluster, found.topic, { type: 'Shared', flow: { kind: 'window', size: 500 } });
      const isAttached = (): boolean => session?.ended_ === undefined && found.owner.clock.state === 'running';
      for (; session !== undefined && isAttached() && this.#active === cluster && this.#isPublishing; await this.#clock.sleep(50))
        for (const delivery of session.deliveries.splice(0)) {
          if (!this.#consumedMs.has(textOf(delivery))) this.#consumedMs.set(textOf(delivery), this.#clock.monoMs());
          session.consumer.acknowledge([delivery.entry.position]);
        }
      session?.consumer.close();
    }
  }

  /** A mark that runs ahead is wrong only until the consumer catches up, so it is checked often. */
  async #watchMark(cluster: SimulatedCluster): Promise<void> {
    for (; this.#isPublishing; await this.#clock.sleep(50))
      for (const { log, subscriptions } of [...cluster.live].flatMap(({ broker }) => broker.topics.loaded())) {
        const mark = subscriptions.find('s')?.cursor.markDelete;
        const entry = mark === undefined || this.#checked.has(mark) ? undefined : await cluster.attempt(() => log.readOne(mark));
        if (mark !== undefined) this.#checked.add(mark);
        if (entry !== undefined) this.#checkNothingSkipped(cluster, [{ text: decodeMessage(entry.payload).payload.toString(), isPassed: true }]);
      }
  }

  async #injectFaults(): Promise<void> {
    const pause = (maxMs: number): Promise<void> => this.#clock.sleep(this.#random.between(0, maxMs));
    const faults: Record<string, (cluster: SimulatedCluster, victim: TestBroker) => Promise<unknown>> = {
      'kills a broker': async (cluster, victim) => {
        // With a stalled bookie, writes are in flight at the moment of the kill.
        const bookie = cluster.world.bookies.bookie(`b${1 + below(this.#random, 3)}`);
        bookie.stall();
        await pause(400);
        victim.crash();
        cluster.live.delete(victim);
        bookie.resume();
        await cluster.startBroker();
      },
      'shuts down a broker': async (cluster, victim) => {
        await cluster.startBroker();
        await victim.broker.close();
        cluster.live.delete(victim);
      },
      'unloads the topic': (cluster, { broker }) => cluster.attempt(() => broker.topics.unload(topicName)),
      'isolates the cluster': async (cluster) => {
        cluster.isIsolated = true;
        await pause(8000);
        cluster.isIsolated = false;
      },
      'moves the consumer': async (cluster) => {
        this.#active = undefined;
        await pause(3000);
        this.#active = cluster;
      },
    };
    for (let left = 4 + below(this.#random, 8); left > 0; left--) {
      await pause(3000);
      const [name, fault] = pick(this.#random, Object.entries(faults)) as [string, (typeof faults)[string]];
      const cluster = pick(this.#random, this.#clusters) as SimulatedCluster;
      const victim = (await cluster.topic(topicName))?.owner ?? (pick(this.#random, [...cluster.live]) as TestBroker);
      this.#queue.trace.record(this.#queue.nowMs, 'nemesis', `${name} ${cluster.name}`);
      this.#print?.(`${this.#queue.nowMs.toFixed(2)} nemesis ${name} (${victim.broker.brokerId})`);
      await fault(cluster, victim);
      for (const one of this.#clusters) await one.attempt(() => this.#read(one)).then((stored) => this.#checkNothingSkipped(one, stored ?? []));
    }
  }

  async #loseActiveCluster(): Promise<void> {
    const lost = this.#active as SimulatedCluster;
    const lostMs = this.#clock.monoMs();
    lost.isIsolated = true;
    this.#active = undefined;
    await this.#clock.sleep(1000);
    for (const cluster of this.#clusters.filter((one) => one !== lost)) {
      const stored = await this.#until(`${cluster.name} is read`, () => cluster.attempt(() => this.#read(cluster)));
      const repeatedMs = Math.max(...stored.map(({ text, isPassed }) => (isPassed ? 0 : lostMs - (this.#consumedMs.get(text) ?? lostMs))));
      if (repeatedMs > repeatMaxMs) throw new Error(`failover: ${cluster.name} would repeat ${Math.round(repeatedMs)} ms of messages`);
    }
    lost.isIsolated = false;
  }

  async #checkContents(cluster: SimulatedCluster): Promise<void> {
    const stored = await this.#until(`${cluster.name} has every confirmed message`, async () => {
      const found = await cluster.attempt(() => this.#read(cluster));
      const texts = new Set(found?.map(({ text }) => text));
      return this.#confirmed.every((text) => texts.has(text)) ? found : undefined;
    });
    this.#checkNothingSkipped(cluster, stored);
    const last = new Map<string, number>();
    for (const { text } of stored) {
      const [origin = '', number] = text.split('-');
      if (!(Number(number) > (last.get(origin) ?? -1))) throw new Error(`order: ${cluster.name} stores ${text} twice or too late`);
      last.set(origin, Number(number));
    }
  }

  #checkNothingSkipped({ name }: SimulatedCluster, stored: readonly { text: string; isPassed: boolean }[]): void {
    const skipped = stored.find(({ text, isPassed }) => isPassed && !this.#consumedMs.has(text));
    if (skipped !== undefined) throw new Error(`skip: the subscription in ${name} has passed ${skipped.text}, which nobody has consumed`);
  }

  async #read(cluster: SimulatedCluster): Promise<{ text: string; isPassed: boolean }[] | undefined> {
    const { topic } = (await cluster.topic(topicName)) ?? {};
    if (topic === undefined) return undefined;
    const { log } = topic;
    const mark = topic.subscriptions.find('s')?.cursor.markDelete ?? log.beforeFirst;
    const stored = [];
    for await (const { payload, position } of entriesOf(log, log.beforeFirst, log.lastConfirmed))
      stored.push({ text: decodeMessage(payload).payload.toString(), isPassed: comparePositions(position, mark) <= 0 });
    return stored;
  }

  async #until<T>(what: string, find: () => Promise<T | undefined>): Promise<T> {
    for (const endMs = this.#clock.monoMs() + 120_000; this.#clock.monoMs() < endMs; await this.#clock.sleep(2000)) {
      const found = await find();
      if (found !== undefined) return found;
    }
    throw new Error(`completion: not within two minutes: ${what}`);
  }
}

function textOf({ message }: Delivery): string {
  return message?.payload.toString() ?? '';
}
