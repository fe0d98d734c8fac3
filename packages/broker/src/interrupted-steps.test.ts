// Level: integration

import { createLedgerRecords, type MemoryStore, paths } from '@daybook/metadata';
import { decodeManagedCursorInfo, decodeManagedLedgerInfo, partitionOf } from '@daybook/proto';
import t from 'tap';
import { ClusterWorld, type TestBroker, topicName } from './cluster/ownership/testing/cluster-world.ts';
import type { SubscribeOptions } from './common/contract/topic.ts';
import { names, testCaller } from './features/subscriptions/testing/topic-world.ts';
import { createSubscriptionIn } from './testing/create-subscription.ts';
import type { PersistentTopic } from './topics/topic/persistent-topic.ts';

const namespaceName = 'acme/orders';
const topic = topicName('acme/orders/new');
const partitioned = topicName('acme/orders/partitioned');
const minuteMs = 60_000;

/** A broker with a topic of several ledgers, some of whose messages are acknowledged. It can be killed and started again. */
class Scene {
  readonly world = new ClusterWorld();
  /** What producers were told is stored. */
  readonly stored = new Set<string>();
  readonly acknowledged = new Set<string>();
  readonly #observer: MemoryStore = this.world.tree.openSession({ clock: this.world.clock });
  #broker!: TestBroker;

  get topics(): TestBroker['broker']['topics'] {
    return this.#broker.broker.topics;
  }

  get partitionedTopics(): TestBroker['broker']['partitionedTopics'] {
    return this.#broker.broker.partitionedTopics;
  }

  get directory(): TestBroker['broker']['directory'] {
    return this.#broker.broker.directory;
  }

  get metadata(): TestBroker['metadata'] {
    return this.#broker.metadata;
  }

  async start(): Promise<void> {
    this.#broker = await this.world.broker('a:8080', { managedLedgerMaxEntriesPerLedger: 3, managedLedgerMinLedgerRolloverTimeMinutes: 0 });
  }

  async prepare(): Promise<void> {
    await this.directory.createTenant('acme', { adminRoles: [], allowedClusters: ['standalone'] });
    await this.directory.createNamespace(namespaceName, {});
    await createSubscriptionIn(this.topics, topic, 's', 'earliest');
    await this.publish(...names('m', 8));
    await this.acknowledge('m0', 'm5');
  }

  load(): Promise<PersistentTopic> {
    return this.topics.load(topic, { create: false }) as Promise<PersistentTopic>;
  }

  async publish(...texts: string[]): Promise<void> {
    const { metadata } = this;
    const session = await this.world.attachProducer(await this.load());
    let storedCount = 0;
    session.published = () => void this.stored.add(texts[storedCount++] as string);
    for (const [index, text] of texts.entries()) {
      session.publish(text);
      while (storedCount <= index) {
        if (metadata.isDead) return;
        await this.world.clock.sleep(1);
      }
    }
    session.producer.close();
  }

  async acknowledge(...texts: string[]): Promise<void> {
    const session = await this.world.attachConsumer(await this.load());
    await this.world.clock.sleep(100);
    for (const text of texts) {
      this.acknowledged.add(text);
      if (session.texts.includes(text)) session.ack(text);
    }
    await this.world.clock.sleep(1000);
    session.consumer.close();
  }

  deletePartitioned(): Promise<void> {
    return this.partitionedTopics.delete(partitioned, { force: true }, (partition) => this.topics.delete(partition, { force: true }), testCaller);
  }

  /** Messages that a subscription should have and does not get. What is listed can be used, all of it. */
  async lost(): Promise<string[]> {
    const listed = await this.topics.list(namespaceName);
    for (const full of listed) await this.topics.load(topicName(full), { create: false });
    if (!listed.includes(topic.full) || !(await this.load()).subscriptionNames.includes('s')) return [];
    const received = await this.#received({});
    const missing = [...this.stored].filter((text) => !this.acknowledged.has(text) && !received.has(text));
    // None of them has a key, so that compaction leaves all.
    if ((await this.load()).compaction.last === undefined) return missing;
    const compacted = await this.#received({ type: 'Exclusive', isDurable: false, isCompacted: true, subscription: 'reader' });
    return [...missing, ...[...this.stored].filter((text) => !compacted.has(text)).map((text) => `${text} of the compacted topic`)];
  }

  async #received(options: Partial<SubscribeOptions>): Promise<ReadonlySet<string>> {
    const session = await this.world.attachConsumer(await this.load(), options);
    await this.world.clock.sleep(100);
    session.consumer.close();
    return new Set(session.texts);
  }

  /** Deletes all that is there. */
  async end(): Promise<void> {
    const { topics, directory } = this;
    this.stored.clear();
    this.acknowledged.clear();
    if ((await this.partitionedTopics.list(namespaceName, 'persistent')).length > 0) await this.deletePartitioned();
    for (const full of await topics.list(namespaceName)) await topics.delete(topicName(full), { force: true });
    if (!(await directory.tenants()).includes('acme')) return;
    for (const name of await directory.namespaces('acme')) await directory.deleteNamespace(name);
    await directory.deleteTenant('acme');
  }

  /** What is in the metadata and should not be. */
  async leftovers(): Promise<string[]> {
    const store = this.#observer;
    const found: string[] = [];
    const named = new Set<number>();
    for (const tenant of await store.children(paths.managedLedgers)) {
      for (const namespace of await store.children(`${paths.managedLedgers}/${tenant}`)) {
        const parent = `${paths.managedLedgers}/${tenant}/${namespace}`;
        const topics = (await store.children(`${parent}/persistent`)).map((log) => `persistent/${log}`);
        const compacted = (await store.children(`${parent}/compacted`)).map((log) => `compacted/${log}`);
        for (const log of compacted)
          if (!topics.includes(log.replace(/^compacted(.*)=[01]$/, 'persistent$1'))) found.push(`${log} without its topic`);
        for (const log of [...topics, ...compacted]) {
          const { ledgers, isDeleting } = decodeManagedLedgerInfo((await store.get(`${parent}/${log}`))!.value);
          if (isDeleting || ledgers.length === 0) found.push(`${parent}/${log}`);
          for (const { ledgerId } of ledgers) named.add(ledgerId);
          for (const cursor of await store.children(`${parent}/${log}`)) {
            named.add(decodeManagedCursorInfo((await store.get(`${parent}/${log}/${cursor}`))!.value).cursorLedgerId ?? -1);
          }
        }
      }
    }
    for await (const ledgerId of createLedgerRecords(store).list()) if (!named.has(ledgerId)) found.push(`ledger ${ledgerId}`);
    for (const log of await store.children(paths.deletedLogs)) found.push(`the note that ${log} is being deleted`);
    return found;
  }

  /** Every key that is named after the tenant. */
  async keysOfTenant(): Promise<string[]> {
    const found: string[] = [];
    const walk = async (path: string): Promise<void> => {
      for (const child of await this.#observer.children(path === '' ? '/' : path)) {
        if (child === 'acme') found.push(`${path}/${child}`);
        await walk(`${path}/${child}`);
      }
    };
    await walk('');
    return found;
  }
}

/** Each is one thing that somebody asks a broker for, or that it does by itself, and takes several writes. */
const operations: Record<string, (scene: Scene) => Promise<unknown>> = {
  'create a topic with properties': ({ topics }) => topics.create(topicName('acme/orders/other'), new Map([['owner', 'billing']])),
  'create a subscription': ({ topics }) => createSubscriptionIn(topics, topic, 'more', 'earliest'),
  'delete a subscription': async (scene) => (await scene.load()).deleteSubscription('s', true),
  'publish over several ledgers': (scene) => scene.publish(...names('n', 8)),
  'acknowledge and trim': async (scene) => {
    await scene.acknowledge(...names('m', 8));
    await scene.world.clock.sleep(minuteMs);
  },
  'unload and load': async (scene) => {
    await scene.topics.unload(topic);
    await scene.load();
  },
  'delete a topic': ({ topics }) => topics.delete(topic, { force: true }),
  'delete a topic that is not loaded': async ({ topics }) => {
    await topics.unload(topic);
    await topics.delete(topic, { force: true });
  },
  'compact a topic and delete it': async (scene) => {
    const { metadata } = scene;
    const { compaction } = await scene.load();
    for (const _ of [1, 2]) {
      compaction.start();
      while (compaction.status.status === 'RUNNING') {
        await scene.world.clock.sleep(10);
        if (metadata.isDead) return;
      }
    }
    await scene.acknowledge(...names('m', 8));
    await scene.world.clock.sleep(minuteMs);
    await scene.topics.delete(topic, { force: true });
  },
  'make, add and delete partitions': async (scene) => {
    const { topics, partitionedTopics } = scene;
    await partitionedTopics.create(partitioned, 1, new Map(), testCaller);
    await createSubscriptionIn(topics, partitionOf(partitioned, 0), 's', 'earliest');
    await partitionedTopics.grow(partitioned, 2, testCaller);
    await scene.deletePartitioned();
  },
  'delete a topic, its namespace, its tenant': async ({ topics, directory }) => {
    await topics.delete(topic, { force: true });
    await directory.deleteNamespace(namespaceName);
    await directory.deleteTenant('acme');
  },
};

/** Runs the operation up to its write number `step`, kills the broker, starts it again. */
async function interrupted(operation: (scene: Scene) => Promise<unknown>, step: number): Promise<{ scene: Scene; isOver: boolean }> {
  const scene = new Scene();
  const { world } = scene;
  await scene.start();
  await world.complete(scene.prepare());
  const { metadata } = scene;
  metadata.diesAtWrite = metadata.writesCount + step;
  let outcome: 'done' | Error | undefined;
  operation(scene).then(
    () => {
      outcome = 'done';
    },
    (error: Error) => {
      outcome = error;
    },
  );
  await world.queue.run({ until: () => outcome !== undefined || metadata.isDead });
  if (outcome instanceof Error) throw outcome;
  // What is left of the operation goes on while the next broker starts, and ends as well.
  const isOver = outcome === 'done';
  metadata.die();
  await scene.start();
  return { scene, isOver };
}

for (const [name, operation] of Object.entries(operations)) {
  t.test(`broker: ${name}, killed at each write → nothing leaks, no ghost, nothing acknowledged is lost`, async (t) => {
    for (let step = 1, isLast = false; !isLast; step++) {
      const { scene, isOver } = await interrupted(operation, step);
      isLast = isOver;
      await scene.world.settle(4 * minuteMs);
      t.same(await scene.leftovers(), [], `step ${step}: leftovers`);
      t.same(await scene.world.complete(scene.lost()), [], `step ${step}: lost messages`);
      await scene.world.complete(scene.end());
      t.same(await scene.keysOfTenant(), [], `step ${step}: keys after the end of everything`);
    }
  });

  t.test(`broker: ${name}, killed at each write → what is half done is in nobody's way, from the first moment`, async (t) => {
    for (let step = 1, isLast = false; !isLast; step++) {
      const { scene, isOver } = await interrupted(operation, step);
      isLast = isOver;
      await scene.world.complete(scene.end());
      await scene.world.complete(scene.prepare());
      t.same(await scene.world.complete(scene.lost()), [], `step ${step}: all made anew`);
      await scene.world.settle(4 * minuteMs);
      t.same(await scene.leftovers(), [], `step ${step}: leftovers`);
    }
  });
}
