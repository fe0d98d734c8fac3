// Level: integration

import t from 'tap';
import { ClusterWorld, topicName } from './testing/cluster-world.ts';

const namespace = 'public/shop';
const name = topicName(`${namespace}/orders`);
const partition = topicName(`${namespace}/orders-partition-0`);
const force = { force: true };
const ignore = () => {};
const addSchema = ({ schemas }) => schemas.add(name, { type: 'STRING', data: '', properties: {} }, 'ALWAYS_COMPATIBLE');
const memberOf = (world, brokerId) => world.brokers.find(({ broker }) => broker.brokerId === brokerId);
const hasSchema = async ({ schemas }) => (await schemas.list(name)).length === 1;

/** Pauses a broker after the `step`th metadata request of `work`, until another has run `meanwhile`. Undefined if there is no such step. */
async function pauseAt(world, step, { prepare, work, meanwhile, isIntact }) {
  // The session must expire while the broker's own clock is paused.
  const openSession = world.tree.openSession.bind(world.tree);
  world.tree.openSession = (options) => openSession({ ...options, clock: world.clock });
  const { broker, store, clock } = await world.start('a:8080');
  await broker.directory.createNamespace(namespace, {});
  await prepare(broker, world);
  await world.clock.sleep(300);
  let [stepsLeft, paused, resume] = [step];
  const afterRequest = () => {
    if (--stepsLeft !== 0) return paused;
    store.suspend();
    clock.pause();
    paused = new Promise((resolve) => (resume = resolve));
    return paused;
  };
  for (const method of ['get', 'put', 'delete', 'children']) {
    const send = store[method].bind(store);
    store[method] = (...parameters) => send(...parameters).finally(afterRequest);
  }
  work(broker, world).then(() => (stepsLeft = 0), ignore);
  await world.clock.sleep(12_000);
  if (paused === undefined) return undefined;
  const { broker: next } = await world.start('b:8080');
  await meanwhile(next, world);
  clock.resume();
  store.resume();
  await world.clock.sleep(200);
  resume();
  await world.clock.sleep(2000);
  return isIntact(next, world);
}

function recreated(create, work, isIntact) {
  return {
    prepare: create,
    work,
    meanwhile: (broker, world) =>
      work(broker, world)
        .catch(ignore)
        .then(() => create(broker, world)),
    isIntact,
  };
}

const deletePartitioned = ({ admin }) => admin.deletePartitioned(name, force);

/** `topic` is recreated with a message, and then stays loaded or has no owner. */
function refilled(topic, work, { isUnloaded }) {
  const create = async ({ directory, partitionedTopics, topics }, world) => {
    await directory.createNamespace(namespace, {}).catch(ignore);
    await (topic === partition ? partitionedTopics.create(name, 1, new Map()) : topics.create(name, new Map()));
    const loaded = await topics.load(topic, { create: false });
    await loaded.createSubscription('s', 'earliest');
    (await world.attachProducer(loaded)).publish('kept');
    await world.clock.sleep(100);
    if (isUnloaded) await topics.unload(topic);
  };
  const hasMessage = async (broker, world) => {
    // The paused broker may have claimed the bundle in its new session.
    const { topics } = memberOf(world, (await broker.owner(topic)).brokerId).broker;
    return (await topics.exists(topic)) && (await topics.load(topic, { create: false })).log.cursors.get('s')?.backlog === 1;
  };
  // The paused broker must look the owner up.
  const prepare = (broker, world) => create(broker, world).then(() => broker.topics.unload(topic));
  return { ...recreated(create, work, hasMessage), prepare };
}

const deleteNamespace = ({ admin }) => admin.deleteNamespace(namespace, { force: true });

const scenarios = {
  'deletes a partition that is then refilled': refilled(partition, deletePartitioned, { isUnloaded: false }),
  'deletes a partition that is then refilled and unloaded': refilled(partition, deletePartitioned, { isUnloaded: true }),
  'deletes a namespace with a topic': refilled(name, deleteNamespace, { isUnloaded: false }),
  'deletes a namespace with a partitioned topic': refilled(partition, deleteNamespace, { isUnloaded: false }),
  'deletes a topic': recreated(
    (broker) => broker.topics.create(name, new Map()).then(() => addSchema(broker)),
    ({ topics }) => topics.delete(name, force),
    hasSchema,
  ),
  'deletes a partitioned topic': recreated(
    (broker) => broker.partitionedTopics.create(name, 1, new Map()).then(() => addSchema(broker)),
    ({ partitionedTopics, topics }) => partitionedTopics.delete(name, force, (one) => topics.delete(one, force)),
    async (broker) => (await broker.partitionedTopics.find(name))?.isDeleting === false && hasSchema(broker),
  ),
  'deletes a namespace': recreated(
    (broker) =>
      broker.directory
        .createNamespace(namespace, {})
        .catch(ignore)
        .then(() => addSchema(broker)),
    ({ directory }) => directory.deleteNamespace(namespace),
    hasSchema,
  ),
  'deletes a tenant': recreated(
    ({ directory, clusterName }) => directory.createTenant('x', { adminRoles: [], allowedClusters: [clusterName] }),
    ({ directory }) => directory.deleteTenant('x'),
    async ({ directory }) => (await directory.tenant('x')) !== undefined,
  ),
  'deletes a tenant with a namespace': recreated(
    ({ directory, clusterName }) =>
      directory.createTenant('x', { adminRoles: [], allowedClusters: [clusterName] }).then(() => directory.createNamespace('x/y', {})),
    ({ admin }) => admin.deleteTenant('x'),
    async ({ directory }) => (await directory.namespace('x/y')) !== undefined,
  ),
  'loads a topic that is then deleted': {
    prepare: ({ topics }) => topics.create(name, new Map()).then(() => topics.unload(name)),
    work: ({ topics }) => topics.load(name, { create: false }),
    meanwhile: ({ topics }) => topics.delete(name, force),
    isIntact: async ({ topics }) => !(await topics.exists(name)),
  },
};

for (const [what, scenario] of Object.entries(scenarios)) {
  t.test(`a broker ${what}, and pauses beyond its session at any step → it undoes nothing that followed`, async (t) => {
    for (let step = 1; ; step++) {
      const world = new ClusterWorld();
      world.config = { forceDeleteNamespaceAllowed: true };
      const isIntact = await world.complete(pauseAt(world, step, scenario));
      if (isIntact === undefined) {
        t.ok(step > 3);
        return;
      }
      t.ok(isIntact, `step ${step}`);
    }
  });
}
