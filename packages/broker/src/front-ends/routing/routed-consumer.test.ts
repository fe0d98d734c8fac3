import { encodeMessage, parseTopicName } from '@daybook/proto';
import { silentLogger } from '@daybook/runtime';
import t from 'tap';
import { ClusterWorld } from '../../cluster/ownership/testing/cluster-world.ts';
import { EntryDelivery } from '../../features/subscriptions/base/decoded-entry.ts';
import { testSubscription } from '../../features/subscriptions/testing/topic-world.ts';
import { RoutedConsumer } from './routed-consumer.ts';
import { topicSetOf } from './topic-sets.ts';

/** A consumer of two partitions whose owner is a stub. */
async function routed() {
  const world = new ClusterWorld();
  const names = [0, 1].map((index) => parseTopicName(`t-partition-${index}`));
  const far = await world.broker('far:1');
  await world.complete(far.broker.partitionedTopics.create(parseTopicName('t'), 2, new Map(), { address: '' }));
  for (const name of names) await world.complete(far.broker.topics.load(name, { create: true }));
  const { broker, clock } = await world.broker('near:1');
  const owners = names.map(() => ({ acknowledge() {}, writable() {}, query: () => false }));
  const subscribe = async ({ topic }, _options, listener) => listener.attached(Object.assign(owners[topic.partition], { listener }));
  const spread = { topics: { isOpen: false, list: async () => names, watch: () => ({ stop() {} }) } };
  const ownerAt = async () => ({ subscribe });
  const consumer = new RoutedConsumer(
    {
      broker,
      clock,
      logger: silentLogger,
      topic: parseTopicName('t'),
      spread,
      ownerAt,
      subscribe: { ...testSubscription, flow: { kind: 'credit' } },
    },
    { isWritable: true, deliver() {}, discard: () => 0, resume() {} },
  );
  await world.complete(consumer.open({ create: true, patienceMs: 5000 }));
  return { world, consumer, owners };
}

for (const stalled of [0, 1]) {
  t.test(`acknowledgements alternate between partitions, and owner ${stalled} stalls → the client is paused`, async (t) => {
    const { world, consumer, owners } = await routed();
    owners[stalled].query = () => new Promise(() => {});
    for (let entryId = 0; entryId < 20_000; entryId++) consumer.acknowledge([0, 1].map((partition) => ({ ledgerId: partition, entryId, partition })));
    await world.settle();
    t.equal(consumer.isReady, false);
  });
}

t.test('an owner never answers during an unsubscribe → the closed consumer takes no messages, and detaches after 5 s', async (t) => {
  const { world, consumer, owners } = await routed();
  let closedCount = 0;
  for (const owner of owners) Object.assign(owner, { hasOtherConsumers: () => new Promise(() => {}), close: () => closedCount++ });
  void consumer.unsubscribe();
  consumer.close();
  await world.settle();
  t.same([closedCount, owners[0].listener.isWritable], [0, false]);
  await world.settle(5000);
  t.equal(closedCount, 2);
});

/** A pull-mode consumer of topics on its own broker. It records the last letter of each message's topic, and its position. */
async function local(texts, options) {
  const world = new ClusterWorld();
  const { broker, clock } = await world.broker('one:1');
  const names = texts.map((name) => parseTopicName(name));
  const received = [];
  const spread = { topics: { isOpen: false, list: async () => names, watch: () => ({ stop() {} }) } };
  const consumer = new RoutedConsumer(
    { broker, clock, logger: silentLogger, topic: names[0], spread, subscribe: { ...testSubscription, ...options, flow: { kind: 'credit' } } },
    { isWritable: true, started() {}, resume() {}, deliver: (topic, [{ entry }]) => received.push([topic.full.at(-1), entry.position]) },
  );
  await world.complete(consumer.open({ create: true, patienceMs: 5000 }));
  const topics = await world.complete(Promise.all(names.map((name) => broker.topics.load(name, { create: false }))));
  return { world, consumer, topics, received };
}

t.test('one permit follows each acknowledgement → local partitions take turns', async (t) => {
  const { world, consumer, topics, received } = await local(['a', 'b', 'c']);
  for (const topic of topics) await world.publish(await world.producer(topic), ...'123456');
  for (let i = 0; i < 6; i++) {
    if (i > 0) consumer.acknowledge([received.at(-1)[1]]);
    consumer.permit(1);
    await world.settle(10);
  }
  t.equal(received.map(([name]) => name).join(''), 'abcabc');
});

t.test('a persistent topic has only a delayed message → a non-persistent one can use the permit', async (t) => {
  const { world, consumer, topics, received } = await local(['a', 'non-persistent://public/default/n'], { type: 'Shared' });
  const delaying = await world.producer(topics[0]);
  const transient = await world.producer(topics[1]);
  const metadata = { producerName: 'p', sequenceId: 0n, publishTimeMs: 1, properties: [], deliverAtMs: world.clock.wallMs() + 60_000 };
  delaying.producer.publish(encodeMessage({ metadata, payload: Buffer.from('x') }));
  await world.settle();
  consumer.permit(1);
  transient.publish('now');
  await world.settle();
  t.match(received, [['n']]);
});

t.test('a chunk that the owner has taken back is not acknowledged with a later message of the same uuid', async (t) => {
  const { consumer, owners } = await routed();
  const [owner] = owners;
  const chunk = (entryId) => {
    const metadata = { producerName: 'p', sequenceId: 0n, publishTimeMs: 1, properties: [], uuid: 'u', chunkId: entryId % 2, chunksCount: 2 };
    return new EntryDelivery({ position: { ledgerId: 0, entryId }, payload: encodeMessage({ metadata, payload: Buffer.from('x') }) });
  };
  const acknowledged = [];
  owner.acknowledge = (ids) => acknowledged.push(...ids.map(({ entryId }) => entryId));
  for (const takeBack of [() => owner.listener.discard(), () => owner.listener.expired(chunk(1))]) {
    owner.listener.deliver([chunk(0)]);
    takeBack();
    owner.listener.deliver([chunk(2), chunk(3)]);
    consumer.acknowledge([{ ledgerId: 0, entryId: 3, partition: 0 }]);
    t.same(acknowledged.splice(0), [2, 3]);
  }
});

t.test('the subscription is deleted on one listed topic → the consumer recreates it when the namespace gains a topic', async (t) => {
  const world = new ClusterWorld();
  const { broker, clock } = await world.broker('one:1');
  const several = ['a', 'b'].map((name) => parseTopicName(name));
  const spread = { topics: await topicSetOf(broker, { several }) };
  const consumer = new RoutedConsumer(
    { broker, clock, logger: silentLogger, topic: several[0], spread, subscribe: testSubscription },
    { isWritable: true, started() {}, resume() {}, discard: () => 0 },
  );
  await world.complete(consumer.open({ create: true, patienceMs: 5000 }));
  await world.settle();
  const topic = broker.topics.loadedAs(several[0]);
  await world.complete(topic.deleteSubscription(testSubscription.subscription, true));
  await world.settle(10_000);
  t.notOk(topic.log.cursors.has(testSubscription.subscription));
  await world.complete(broker.topics.create(parseTopicName('unrelated'), new Map()));
  await world.settle();
  t.ok(topic.log.cursors.has(testSubscription.subscription));
});
