// Level: integration

import { paths } from '@daybook/metadata';
import { partitionOf } from '@daybook/proto';
import t from 'tap';
import { ClusterWorld, topicName } from '../../cluster/ownership/testing/cluster-world.ts';
import { changeRecord } from '../../cluster/policies/records.ts';
import { topicTag } from './incarnation-tags.ts';

const name = topicName('orders');
const force = { force: true };
const ignore = () => {};
const create = ({ admin }, partitions, as = name) => admin.createPartitioned(as, { partitions, properties: new Map() });

/** Holds the responses to a broker from the first one that `isLast` accepts, and returns the function that releases them. */
function stall({ metadata }, isLast) {
  let [held, release] = [];
  metadata.afterRequest = () => {
    if (held === undefined && isLast()) held = new Promise((resolve) => (release = resolve));
    return held;
  };
  return () => {
    metadata.afterRequest = undefined;
    release?.();
    return held !== undefined;
  };
}

/** Runs `work`, stalls it after each of its metadata requests in turn, runs `meanwhile` on another broker, and checks the result. */
async function atEveryStep(t, { prepare = async () => {}, work, meanwhile, isIntact }) {
  for (let step = 1; ; step++) {
    const world = new ClusterWorld();
    const next = await world.broker('b:8080');
    await world.complete(prepare(next.broker, world));
    const former = await world.broker('a:8080');
    await world.settle();
    let stepsLeft = step;
    const release = stall(former, () => --stepsLeft === 0);
    work(former.broker, world).catch(ignore);
    await world.settle(2000);
    if (stepsLeft > 0) {
      t.ok(step > 1);
      return;
    }
    await world.complete(next.broker.brokers.strikeOff('a:8080'));
    await world.complete(meanwhile(next.broker, world));
    release();
    await world.settle(5000);
    t.ok(await world.complete(isIntact(next.broker, world)), `step ${step}`);
  }
}

const recreate = (partitions, as) => async (broker) => {
  await broker.admin.deletePartitioned(name, force).catch(ignore);
  await create(broker, partitions, as);
};
const hasPartitions = (count) => async (broker) => {
  const topic = await broker.partitionedTopics.find(name);
  return topic?.partitions === count && !topic.isDeleting;
};

t.test("a change of a topic's record stalls while the topic is recreated → it does not write the old record back", (t) =>
  atEveryStep(t, {
    prepare: (broker) => create(broker, 2),
    work: ({ partitionedTopics }) => partitionedTopics.setPolicy(name, 'message_ttl_in_seconds', 5),
    meanwhile: recreate(5),
    isIntact: hasPartitions(5),
  }),
);

t.test('a split stalls while its topic is recreated → no new segment is sealed', (t) => {
  const scalable = { ...name, isScalable: true };
  return atEveryStep(t, {
    prepare: (broker) => create(broker, 1, scalable),
    work: ({ admin }) => admin.changeLayout(name, { kind: 'split', segmentId: 0 }),
    meanwhile: recreate(1, scalable),
    isIntact: async (broker) => !(await broker.scalableTopics.call(partitionOf(name, 0), 'inspect', {})).isTerminated && hasPartitions(1)(broker),
  });
});

t.test('the rollback of a creation stalls while the topic is recreated → the new topic stays', async (t) => {
  const world = new ClusterWorld();
  const next = await world.broker('b:8080');
  const former = await world.broker('a:8080');
  const setDeleted = (deleted) => changeRecord(next.store, paths.namespace(name.namespaceName), (record) => ({ ...record, deleted }));
  const releaseCreation = stall(former, () => world.tree.tree.get(paths.partitionedTopic(name)) !== undefined);
  const creation = t.rejects(former.broker.partitionedTopics.create(name, 2, new Map()), { code: 'TOPIC_NAMESPACE_NOT_FOUND' });
  await world.settle();
  await setDeleted(true);
  releaseCreation();
  const releaseRollback = stall(former, () => true);
  await world.settle();
  await setDeleted(false);
  await next.broker.brokers.strikeOff('a:8080');
  await world.complete(recreate(5)(next.broker));
  t.ok(releaseRollback());
  await world.complete(creation);
  t.ok(await hasPartitions(5)(next.broker));
});

t.test("a former owner has delivered a global policy → it does not delete the next change, which has that one's version", async (t) => {
  const world = new ClusterWorld();
  const { broker, store, metadata } = await world.broker('a:8080');
  await world.complete(broker.topics.create(name, new Map()));
  const receive = (ttl) => broker.replication.globalPolicies.received('remote', name, new Map([['message_ttl_in_seconds', ttl]]));
  const remove = metadata.delete.bind(metadata);
  metadata.delete = async (path, ...rest) => {
    if (!path.startsWith(paths.policyChanges)) return remove(path, ...rest);
    metadata.delete = remove;
    // What the next owner does in between.
    await remove(path, ...rest);
    await receive(600);
    return remove(path, ...rest);
  };
  await world.complete(receive(5));
  await world.settle(20_000);
  t.same([broker.topics.loadedAs(name).policies, await store.children(paths.policyChanges)], [{ 'global:message_ttl_in_seconds': 600 }, []]);
});

t.test('a tenant is deleted with everything in it → no incarnation is left, and none was shown', async (t) => {
  const world = new ClusterWorld();
  const { broker, store } = await world.broker('a:8080');
  const { admin, directory, topics, clusterName } = broker;
  const initial = await store.children('/daybook/incarnations');
  const keys = async () => (await store.children('/daybook/incarnations')).filter((key) => !initial.includes(key));
  await directory.createTenant('x', { adminRoles: [], allowedClusters: [clusterName] });
  await directory.createNamespace('x/y', {});
  await world.complete(create(broker, 2, topicName('x/y/wide')));
  await t.rejects(world.complete(create(broker, 2, topicName('x/y/wide'))), { code: 'TOPIC_EXISTS' });
  const plain = await world.complete(topics.load(topicName('x/y/plain'), { create: true }));
  t.same([(await keys()).length, plain.properties.size, 'incarnation' in (await directory.namespace('x/y'))], [3, 0, false]);
  await world.complete(admin.deleteTenant('x'));
  t.same(await keys(), []);
});

t.test('a deletion with a tag stalls while its target is recreated → the new one stays', async (t) => {
  const subscribe = ({ admin }) => admin.apply(name, { kind: 'subscribe', subscription: 's', initial: 'earliest', isReplicated: false });
  const unsubscribe = ({ admin }, tag) => admin.apply(name, { kind: 'unsubscribe', subscription: 's', isForced: false, tag });
  for (const partitions of [0, 2]) {
    const createTopic = async (broker) => {
      if (partitions > 0) await create(broker, partitions);
      await subscribe(broker);
    };
    const deleteTopic = ({ admin }, tag) => admin[partitions > 0 ? 'deletePartitioned' : 'deleteTopic'](name, { force: false, tag });
    for (const [subscription, remove, restore] of [
      [undefined, deleteTopic, createTopic],
      ['s', unsubscribe, subscribe],
    ]) {
      let [tag, successor] = [];
      await atEveryStep(t, {
        prepare: async (broker) => {
          await createTopic(broker);
          tag = await topicTag(broker, name, subscription);
        },
        work: (broker) => remove(broker, tag),
        meanwhile: async (broker) => {
          await remove(broker).catch(ignore);
          await restore(broker);
          successor = await topicTag(broker, name, subscription);
        },
        isIntact: async (broker) => {
          await t.rejects(remove(broker, tag), { code: 'TOPIC_OTHER_INCARNATION' });
          return (await topicTag(broker, name, subscription)) === successor;
        },
      });
    }
  }
});

t.test('a single partition has no incarnation of its own → a tag is neither issued nor accepted', async (t) => {
  const world = new ClusterWorld();
  const { broker } = await world.broker('a:8080');
  await world.complete(create(broker, 2));
  const tag = await world.complete(topicTag(broker, name, undefined));
  await t.rejects(topicTag(broker, partitionOf(name, 0), undefined), { code: 'TOPIC_UNSUPPORTED' });
  await t.rejects(broker.admin.deleteTopic(partitionOf(name, 0), { force: true, tag }), { code: 'TOPIC_UNSUPPORTED' });
});

t.test('a record has lost the key of its incarnation → it can still be changed and deleted', async (t) => {
  const world = new ClusterWorld();
  const { broker, store } = await world.broker('a:8080');
  await world.complete(create(broker, 2));
  await store.delete(paths.incarnation((await broker.partitionedTopics.find(name)).incarnation), 'any');
  await world.complete(broker.admin.grow(name, 3));
  await world.complete(broker.admin.deletePartitioned(name, force));
  t.equal(await broker.partitionedTopics.find(name), undefined);
});

t.test('two brokers finish the deletion of a topic with grants → the slower one ends without an error', async (t) => {
  const world = new ClusterWorld();
  const next = await world.broker('b:8080');
  const former = await world.broker('a:8080');
  const grant = () =>
    next.broker.directory.updateNamespace(name.namespaceName, (policies) => ({
      ...policies,
      auth_policies: { destination_auth: { [name.full]: { app: ['produce'] } } },
    }));
  await world.complete(create(next.broker, 2));
  await changeRecord(next.store, paths.partitionedTopic(name), (record) => ({ ...record, deleted: true }));
  await grant();
  const put = former.metadata.put.bind(former.metadata);
  former.metadata.put = async (...write) => {
    former.metadata.put = put;
    await create(next.broker, 5).then(grant);
    return put(...write);
  };
  await t.resolves(world.complete(former.broker.partitionedTopics.finishDeletion(name, async () => {})));
  t.ok(name.full in (await next.broker.directory.namespace(name.namespaceName)).auth_policies.destination_auth);
});
