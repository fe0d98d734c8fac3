import { below } from '@daybook/runtime';
import type { EventQueue, SimRandom } from '@daybook/runtime/sim';
import type { Broker } from '../broker.js';
import { ClusterWorld, type TestBroker } from '../cluster/ownership/testing/cluster-world.js';
import type { LayoutChange } from '../common/contract/scalable-topics.js';
import { activeSegments } from '../common/rules/segment-layout.js';
import type { BrokerLifeOptions } from './broker-life.js';
import { pick } from './life-clients.js';
import { ScalableClients, scalableTopic } from './scalable-clients.js';

const config = {
  brokerDeduplicationEnabled: true,
  brokerDeduplicationProducerInactivityTimeoutMinutes: 2,
  scalableTopicAutoScaleEnabled: false,
  scalableTopicAutoScaleIntervalSeconds: 10,
};

/**
 * The `scalable` world: a topic splits and merges under traffic while brokers are killed, also between two steps of a change.
 * Checks that every key stays in order, that nothing is lost or stored twice, and that sealed segments drain and are pruned.
 */
export async function runScalableLife(seed: number, { onMade, print }: BrokerLifeOptions = {}): Promise<EventQueue> {
  const world = new ClusterWorld(seed);
  world.print = print;
  onMade?.(world.queue);
  const run = new ScalableLife(world, print).run().then(
    () => undefined,
    (error: Error) => error,
  );
  const error = await world.queue.complete(run, { withinMs: 3_600_000 });
  if (error !== undefined) throw world.queue.failure(error.message);
  return world.queue;
}

class ScalableLife {
  readonly #world: ClusterWorld;
  readonly #print: BrokerLifeOptions['print'];
  readonly #random: SimRandom;
  readonly #clients: ScalableClients;

  constructor(world: ClusterWorld, print: BrokerLifeOptions['print']) {
    this.#world = world;
    this.#print = print;
    this.#random = world.queue.random.fork('scalable');
    this.#clients = new ScalableClients(world);
    world.config = config;
    world.conditions = { hasCreepingClocks: false, metadataLagMaxMs: this.#random.chance(0.4) ? 100 : 0 };
  }

  async run(): Promise<void> {
    const clients = this.#clients;
    for (let count = 0; count < 2; count++) await this.#startBroker();
    const { scalableTopics } = this.#broker;
    await scalableTopics.create(scalableTopic, 1 + below(this.#random, 3), new Map());
    await scalableTopics.createSubscription(scalableTopic, 's', 'earliest');
    const type = pick(this.#random, ['Key_Shared', 'Key_Shared', 'Failover', 'Exclusive'] as const) ?? 'Exclusive';
    const consuming = (type === 'Exclusive' ? ['x'] : ['x', 'y']).map((name) => clients.consume('s', type, name));
    let isPublished = false;
    const publishing = Promise.all([clients.produce('p'), clients.produce('q')]).then(() => {
      isPublished = true;
    });
    const scenario = async (): Promise<void> => {
      await this.#injectFaults();
      clients.isPublishing = false;
      await this.#until('every message is confirmed', async () => isPublished);
      await this.#until('every message is processed', async () => clients.unfinishedKey('s') === undefined);
      await this.#until('the sealed segments are pruned', async () => {
        const { segments, pending, prunedIds = [] } = await this.#broker.scalableTopics.layoutOf(scalableTopic);
        return pending === undefined && prunedIds.length === 0 && segments.every(({ state }) => state === 'ACTIVE');
      });
      clients.isConsuming = false;
    };
    await Promise.all([scenario(), publishing, ...consuming]);
  }

  get #broker(): Broker {
    return (pick(this.#random, [...this.#clients.live]) as TestBroker).broker;
  }

  async #startBroker(): Promise<void> {
    this.#clients.live.add(await this.#world.start(`broker-${this.#world.brokers.length}:8080`));
  }

  async #until(what: string, isReached: () => Promise<boolean>): Promise<void> {
    const { clock } = this.#world;
    for (const endMs = clock.monoMs() + 300_000; !(await isReached()); await clock.sleep(500))
      if (clock.monoMs() > endMs) throw new Error(`completion: not within five minutes of the last fault: ${what}`);
  }

  /** Does not wait for the change, so that faults and other changes overlap with it. */
  async #beginChange({ broker: { scalableTopics } }: TestBroker): Promise<void> {
    const ids = activeSegments(await scalableTopics.layoutOf(scalableTopic)).map(({ segmentId }) => segmentId);
    const index = below(this.#random, ids.length);
    const [segmentId = 0, next] = ids.slice(index);
    const isMerge = next !== undefined && this.#random.chance(0.6);
    const change: LayoutChange = isMerge ? { kind: 'merge', segmentIds: [segmentId, next] } : { kind: 'split', segmentId };
    scalableTopics.change(scalableTopic, change).catch(() => {});
  }

  async #replace(victim: TestBroker): Promise<void> {
    victim.crash();
    this.#clients.live.delete(victim);
    this.#clients.generation++;
    await this.#startBroker();
  }

  async #injectFaults(): Promise<void> {
    const { clock, queue, bookies } = this.#world;
    const pause = (maxMs: number): Promise<void> => clock.sleep(this.#random.between(0, maxMs));
    const faults: Record<string, (victim: TestBroker) => Promise<unknown>> = {
      'changes the layout': (victim) => this.#beginChange(victim),
      'changes the layout twice': (victim) => this.#beginChange(victim).then(() => pause(200).then(() => this.#beginChange(victim))),
      'cuts the clients off during a change': async (victim) => {
        await this.#beginChange(victim);
        await pause(100);
        this.#clients.generation++;
      },
      'kills a broker during a change': async (victim) => {
        await this.#beginChange(pick(this.#random, [...this.#clients.live]) as TestBroker);
        await pause(100);
        await this.#replace(victim);
      },
      'unloads a segment': async ({ broker: { topics } }) => {
        const topic = pick(this.#random, topics.loaded());
        if (topic !== undefined) topics.unload(topic.name).catch(() => {});
      },
      'kills a bookie': async () => {
        const bookie = `b${1 + below(this.#random, 3)}`;
        bookies.kill(bookie);
        await pause(1000);
        bookies.restart(bookie);
      },
    };
    for (let left = 5 + below(this.#random, 6); left > 0; left--) {
      await pause(1500);
      const [name, fault] = pick(this.#random, Object.entries(faults)) as [string, (typeof faults)[string]];
      const victim = pick(this.#random, [...this.#clients.live]) as TestBroker;
      queue.trace.record(queue.nowMs, 'nemesis', name);
      this.#print?.(`${queue.nowMs.toFixed(2)} nemesis ${name} (${victim.broker.brokerId})`);
      await fault(victim);
    }
  }
}
