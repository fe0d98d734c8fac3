import { parseTopicName, type TopicName } from '@daybook/proto';
import { DaybookError } from '@daybook/runtime';
import type { SimRandom } from '@daybook/runtime/sim';
import type { Broker } from '../broker.ts';
import type { ClusterWorld } from '../cluster/ownership/testing/cluster-world.ts';
import { partitionRefs } from '../common/contract/topic-groups.ts';
import type { PersistentTopic } from '../topics/topic/persistent-topic.ts';
import { pick } from './life-clients.ts';

export const administeredName: TopicName = parseTopicName('shop/eu/orders');
const name = administeredName;
const subscriptions = ['kept', 'unsubscribe', 'skip', 'seek'];
const shapes = ['plain', 'partitioned', 'partitioned', 'scalable'] as const;

export interface PartitionState {
  readonly backlogs: Readonly<Record<string, number | undefined>>;
  readonly isTerminated: boolean;
}

/** The topic of the `admin` world. It is set up and read through the brokers that are running, with retries. */
export class AdministeredTopic {
  shape: (typeof shapes)[number];
  readonly #world: ClusterWorld;
  readonly #random: SimRandom;

  constructor(world: ClusterWorld, random: SimRandom) {
    this.#world = world;
    this.#random = random;
    this.shape = pick(random, shapes) ?? 'plain';
  }

  get anyBroker(): Broker {
    return pick(this.#random, this.#running()) as Broker;
  }

  /** With a schema, the subscriptions, and one message in each partition. */
  async create(): Promise<void> {
    await this.#persist(async ({ admin, directory, schemas, clusterName }) => {
      if ((await directory.tenant(name.tenant)) === undefined)
        await directory.createTenant(name.tenant, { adminRoles: [], allowedClusters: [clusterName] });
      if ((await directory.namespace(name.namespaceName)) === undefined) await directory.createNamespace(name.namespaceName, {});
      const partitions = this.#random.chance(0.5) ? 2 : 3;
      if (this.shape === 'plain') await (await this.#ownerOf(name)).topics.create(name, new Map());
      else await admin.createPartitioned(this.shape === 'scalable' ? { ...name, isScalable: true } : name, { partitions, properties: new Map() });
      await schemas.add(name, { type: 'STRING', data: '', properties: {} }, 'ALWAYS_COMPATIBLE');
    });
    for (const partition of await this.#partitions()) {
      const topic = await this.#load(partition);
      for (const subscription of subscriptions) await topic.createSubscription(subscription, 'earliest');
      await this.#publish(topic);
      if (this.#random.chance(0.3)) await (await this.#ownerOf(partition)).topics.unload(partition);
    }
  }

  /** The new topic may have another shape. */
  async recreate(scope: 'topic' | 'namespace' | 'tenant'): Promise<void> {
    await this.#persist(async ({ admin, directory, partitionedTopics, topics }) => {
      if (scope === 'tenant' && (await directory.tenant(name.tenant))) await admin.deleteTenant(name.tenant);
      if (scope === 'namespace' && (await directory.namespace(name.namespaceName))) await admin.deleteNamespace(name.namespaceName, { force: true });
      if (await partitionedTopics.find(name)) await admin.deletePartitioned(name, { force: true });
      if (await topics.exists(name)) await admin.deleteTopic(name, { force: true });
    });
    if (this.#random.chance(0.2)) this.shape = pick(this.#random, shapes) ?? 'plain';
    await this.create();
  }

  async attachConsumer(subscription: string): Promise<void> {
    await this.#world.attachConsumer(await this.#load(pick(this.#random, await this.#partitions()) as TopicName), { subscription });
  }

  /** Returns how many messages it has published. */
  async publishToFirst(): Promise<number> {
    await this.#publish(await this.#load((await this.#partitions())[0] as TopicName));
    return 1;
  }

  /** As stored: each partition is unloaded first. */
  async states(): Promise<PartitionState[]> {
    const states: PartitionState[] = [];
    for (const partition of await this.#partitions()) {
      await this.#persist(async () => (await this.#ownerOf(partition)).topics.unload(partition));
      const { log, subscriptions: all } = await this.#load(partition);
      const backlogs = all.list().map(({ name: subscription, cursor }) => [subscription, cursor.backlog] as const);
      states.push({ backlogs: Object.fromEntries(backlogs.sort()), isTerminated: log.terminatedAt !== undefined });
    }
    return states;
  }

  async describe(): Promise<string> {
    const { schemas, partitionedTopics } = this.anyBroker;
    const { incarnation, layout } = (await partitionedTopics.find(name)) ?? {};
    const states = await this.states().catch((error: Error) => error.message);
    return JSON.stringify({ incarnation, epoch: layout?.epoch, schemasCount: (await schemas.list(name)).length, states });
  }

  async #publish(topic: PersistentTopic): Promise<void> {
    const session = await this.#world.attachProducer(topic);
    session.publish('message');
    await this.#world.clock.sleep(100);
    if (session.positions.length === 0) throw new Error(`completion: ${topic.name.full} has not stored a message`);
    await session.producer.close();
  }

  async #partitions(): Promise<TopicName[]> {
    const topic = await this.anyBroker.partitionedTopics.find(name);
    return topic === undefined ? [name] : partitionRefs(name, topic).map((one) => one.name);
  }

  #load(partition: TopicName): Promise<PersistentTopic> {
    return this.#persist(async () => (await this.#ownerOf(partition)).topics.load(partition, { create: false }) as Promise<PersistentTopic>);
  }

  async #ownerOf(partition: TopicName): Promise<Broker> {
    const { brokerId } = await this.anyBroker.owner(partition);
    const owner = this.#running().find((broker) => broker.brokerId === brokerId);
    if (owner === undefined) throw new DaybookError('TEST_OWNER_DOWN', 'later', `${brokerId} does not respond`);
    return owner;
  }

  #running(): Broker[] {
    return this.#world.brokers.flatMap(({ broker, clock }) => (clock.state === 'running' ? broker : []));
  }

  async #persist<T>(work: (broker: Broker) => Promise<T>): Promise<T> {
    for (let attempt = 0; ; attempt++) {
      try {
        return await work(this.anyBroker);
      } catch (error) {
        if (attempt === 60) throw new Error(`completion: ${(error as Error).message}`);
      }
      await this.#world.clock.sleep(1000);
    }
  }
}
