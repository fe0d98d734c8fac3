import { paths } from '@daybook/metadata';
import { partitionOf } from '@daybook/proto';
import t from 'tap';
import { ClusterWorld, topicName } from '../../cluster/ownership/testing/cluster-world.ts';
import { testCaller } from '../../features/subscriptions/testing/topic-world.ts';

t.test('new partitions → get a log only if they inherit something', async (t) => {
  const world = new ClusterWorld();
  const { broker, store } = await world.broker('a:8080');
  const { partitionedTopics, topics } = broker;
  const name = topicName('public/default/wide');
  const load = (index) => world.complete(topics.load(partitionOf(name, index), { create: true }));
  const logsCount = async () => (await world.complete(store.children(paths.topicsOfNamespace('public/default', 'persistent')))).length;
  await world.complete(partitionedTopics.create(name, 1, new Map(), testCaller));
  const first = await load(0);
  await world.complete(partitionedTopics.grow(name, 100, testCaller));
  t.equal(await logsCount(), 1);
  await world.complete(first.createSubscription('s', 'earliest'));
  await world.complete(partitionedTopics.grow(name, 140, testCaller));
  t.equal(await logsCount(), 41);
  await t.rejects(world.complete((await load(139)).createSubscription('s', 'earliest')), /already exists/);
});
