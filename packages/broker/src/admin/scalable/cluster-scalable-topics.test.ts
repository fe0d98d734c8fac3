import { partitionOf } from '@daybook/proto';
import t from 'tap';
import { ClusterWorld, type TestBroker, topicName } from '../../cluster/ownership/testing/cluster-world.ts';
import type { PersistentTopic } from '../../topics/topic/persistent-topic.ts';

const name = topicName('public/default/orders');
const load = ({ broker }: TestBroker, segmentId: number) =>
  broker.topics.load(partitionOf(name, segmentId), { create: false }) as Promise<PersistentTopic>;

t.test('a crash at any step of a split: the next owner completes it, and the children have the subscription', async (t) => {
  const outcomes = new Set<number>();
  for (let steps = 0, hasSurvived = false; !hasSurvived; steps++) {
    const world = new ClusterWorld();
    const first = await world.broker('a:8080');
    await world.complete(first.broker.scalableTopics.create(name, 1, new Map()));
    const parent = await world.complete(load(first, 0));
    await world.complete(parent.createSubscription('s', 'latest'));
    await world.publish(await world.producer(parent), 'kept');
    first.metadata.diesAtWrite = first.metadata.writesCount + steps + 1;
    const split = first.broker.scalableTopics.change(name, { kind: 'split', segmentId: 0 });
    split.then(() => (hasSurvived = true)).catch(() => {});
    await world.settle(1000);
    first.crash();
    await world.settle(15_000);
    const next = await world.broker('b:8080');
    const reloaded = await world.complete(load(next, 0));
    await world.settle(5000);
    const { pending, segments } = await world.complete(next.broker.scalableTopics.layoutOf(name));
    outcomes.add(segments.length);
    const subscriptions = await world.complete(Promise.all(segments.map(async ({ segmentId }) => (await load(next, segmentId)).subscriptionNames)));
    const state = [pending, reloaded.log.terminatedAt !== undefined, reloaded.subscriptions.get('s').cursor.backlog, subscriptions];
    t.same(state, [undefined, segments.length === 3, 1, segments.map(() => ['s'])], `after ${steps} steps`);
  }
  t.same([...outcomes], [1, 3]);
});

t.test('concurrent changes through two brokers leave a valid layout', async (t) => {
  const world = new ClusterWorld();
  const brokers = [await world.broker('a:8080'), await world.broker('b:8080')].map(({ broker }) => broker.scalableTopics);
  await world.complete(brokers[0]!.create(name, 2, new Map()));
  const changes = [brokers[0]!.change(name, { kind: 'split', segmentId: 0 }), brokers[1]!.change(name, { kind: 'merge', segmentIds: [0, 1] })];
  const outcomes = await world.complete(Promise.allSettled(changes));
  t.same(outcomes.map(({ status }) => status).sort(), ['fulfilled', 'rejected']);
  t.match(await world.complete(brokers[1]!.layoutOf(name)), { epoch: 1, pending: undefined });
});

t.test('a topic is terminated after the check of its conversion → the conversion is refused', async (t) => {
  const world = new ClusterWorld();
  const { broker } = await world.broker('a:8080');
  await world.complete(broker.partitionedTopics.create(name, 2, new Map()));
  const { creation } = broker.topics;
  const admit = creation.admit.bind(creation);
  creation.admit = async (...args) => {
    creation.admit = admit;
    await broker.admin.apply(name, { kind: 'terminate' });
    return admit(...args);
  };
  await t.rejects(world.complete(broker.scalableTopics.migrate(name)), /is terminated/);
  t.equal((await world.complete(broker.partitionedTopics.find(name))).layout, undefined);
});
