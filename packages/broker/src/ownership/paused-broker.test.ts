import t from 'tap';
import { ClusterWorld, topicName } from './testing/cluster-world.js';

const namespace = 'public/shop';
const name = topicName(`${namespace}/orders`);
const force = { force: true };
const ignore = () => {};
const addSchema = ({ schemas }) => schemas.add(name, { type: 'STRING', data: '', properties: {} }, 'ALWAYS_COMPATIBLE');
const hasSchema = async ({ schemas }) => (await schemas.list(name)).length === 1;

/** Pauses a broker after the `step`th metadata request of `work`, until another has run `meanwhile`. Undefined if there is no such step. */
async function pauseAt(world, step, { prepare, work, meanwhile, isIntact }) {
  // The session must expire while the broker's own clock is paused.
  const openSession = world.tree.openSession.bind(world.tree);
  world.tree.openSession = (options) => openSession({ ...options, clock: world.clock });
  const { broker, store, clock } = await world.start('a:8080');
  await broker.directory.createNamespace(namespace, {});
  await prepare(broker);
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
  work(broker).then(() => (stepsLeft = 0), ignore);
  await world.clock.sleep(12_000);
  if (paused === undefined) return undefined;
  const { broker: next } = await world.start('b:8080');
  await meanwhile(next);
  clock.resume();
  store.resume();
  await world.clock.sleep(200);
  resume();
  await world.clock.sleep(2000);
  return isIntact(next);
}

function recreated(create, work, isIntact) {
  return {
    prepare: create,
    work,
    meanwhile: (broker) =>
      work(broker)
        .catch(ignore)
        .then(() => create(broker)),
    isIntact,
  };
}

const scenarios = {
  'deletes a topic': recreated(
    (broker) => broker.topics.create(name, new Map()).then(() => addSchema(broker)),
    ({ topics }) => topics.delete(name, force),
    hasSchema,
  ),
  'deletes a partitioned topic': recreated(
    (broker) => broker.partitionedTopics.create(name, 1, new Map()).then(() => addSchema(broker)),
    ({ partitionedTopics, topics }) => partitionedTopics.delete(name, force, (partition) => topics.delete(partition, force)),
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
      const isIntact = await world.complete(pauseAt(world, step, scenario));
      if (isIntact === undefined) return void t.ok(step > 3);
      t.ok(isIntact, `step ${step}`);
    }
  });
}
