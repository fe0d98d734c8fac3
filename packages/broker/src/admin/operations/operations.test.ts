// Level: integration

import { paths } from '@daybook/metadata';
import { partitionOf } from '@daybook/proto';
import t from 'tap';
import { ClusterWorld, topicName } from '../../cluster/ownership/testing/cluster-world.ts';
import { topicErrors } from '../../common/contract/errors.ts';

const name = topicName('orders');
const partitions = [0, 1, 2].map((index) => partitionOf(name, index));
const ignore = () => {};

async function publish(world, broker, partition) {
  const session = await world.attachProducer(await broker.topics.load(partition, { create: false }));
  session.publish('m');
  await world.clock.sleep(50);
  await session.producer.close();
}

/** `owner` serves three partitions, each with the subscription `s` and one message. `other` serves none. */
async function started(world) {
  const { broker: owner } = await world.start('a:8080');
  await owner.admin.createPartitioned(name, { partitions: 3, properties: new Map() });
  await owner.admin.apply(name, { kind: 'subscribe', subscription: 's', initial: 'latest' });
  for (const partition of partitions) await publish(world, owner, partition);
  return { owner, other: await world.start('b:8080') };
}

const backlogs = ({ topics }, subscription = 's') => partitions.map((one) => topics.loadedAs(one).subscriptions.find(subscription)?.cursor.backlog);

/** Lets `other` die after each request of `begin` in turn, and returns the distinct results of `look`. */
async function afterEachDeath(t, begin, look, meanwhile = async () => {}) {
  const seen = new Set();
  for (let step = 1, isDone = false; !isDone; step++) {
    const world = new ClusterWorld();
    const { owner, other } = await world.complete(started(world));
    await world.settle();
    let stepsLeft = step;
    other.metadata.afterRequest = () => void (--stepsLeft === 0 && other.crash());
    begin(other.broker.admin, world).then(() => (isDone = true));
    await world.settle(1500);
    await world.complete(meanwhile(world, owner));
    await world.settle(700_000);
    seen.add(JSON.stringify(await world.complete(look(owner))));
    t.same(await world.brokers[0].store.children(paths.operations), [], `no plan is left after step ${step}`);
  }
  return [...seen].map((text) => JSON.parse(text));
}

const publishLater = (world, owner) => publish(world, owner, partitions[0]);
const backlogsOf = async (owner) => backlogs(owner);
const namespaceName = 'public/default';

/** The backlogs without and with the action, when one more message has reached partition 0 after the caller's death. */
const actions = [
  [{ kind: 'skip', subscription: 's' }, [2, 1, 1], [1, 0, 0]],
  [{ kind: 'seek', subscription: 's', publishTimeMs: Number.MAX_SAFE_INTEGER }, [2, 1, 1], [1, 0, 0]],
  [{ kind: 'truncate' }, [2, 1, 1], [1, 0, 0]],
  [{ kind: 'subscribe', subscription: 'new', initial: 'latest' }, [undefined, undefined, undefined], [1, 0, 0]],
  [{ kind: 'unsubscribe', subscription: 's' }, [2, 1, 1], [undefined, undefined, undefined]],
];

for (const [action, without, withIt] of actions) {
  t.test(`a broker dies after any request of "${action.kind}" → all partitions or none, and no later message is skipped`, async (t) => {
    const look = async (owner) => backlogs(owner, action.subscription);
    t.same(await afterEachDeath(t, (admin) => admin.apply(name, action), look, publishLater), JSON.parse(JSON.stringify([without, withIt])));
  });
}

t.test('a broker dies after any request of an expiry → all partitions or none', async (t) => {
  const expire = (admin, { clock }) => admin.apply(name, { kind: 'expire', subscription: 's', publishTimeMs: clock.wallMs() });
  t.same(await afterEachDeath(t, expire, backlogsOf, publishLater), [
    [2, 1, 1],
    [1, 0, 0],
  ]);
});

t.test('a resumed truncation → keeps a later message that only the retention holds', async (t) => {
  const world = new ClusterWorld();
  const { owner, other } = await world.complete(started(world));
  await world.complete(
    owner.directory.updateNamespace(namespaceName, (all) => ({ ...all, retention_policies: { retentionTimeInMinutes: -1, retentionSizeInMB: -1 } })),
  );
  const repair = failSteps(owner);
  await t.rejects(world.complete(other.broker.admin.apply(name, { kind: 'truncate' })), { code: 'TOPIC_UNAVAILABLE' });
  const last = owner.topics.loadedAs(partitions[2]);
  (await world.complete(world.attachProducer(last))).publish('later');
  await world.settle(100);
  await world.complete(last.log.roll().then(() => last.storage.skip('s', 'all')));
  repair();
  await world.settle(120_000);
  t.same(
    partitions.map((one) => owner.topics.loadedAs(one).log.entriesCount),
    [0, 0, 1],
  );
});

t.test('a broker dies after any request of clearing a namespace → all topics or none, and no later message is skipped', async (t) => {
  const clear = (admin) => admin.operations.namespaces.change({ kind: 'skip', namespaceName });
  t.same(await afterEachDeath(t, clear, backlogsOf, publishLater), [
    [2, 1, 1],
    [1, 0, 0],
  ]);
});

t.test('a broker dies after any request of unsubscribing a namespace → all topics or none, and a recreated subscription stays', async (t) => {
  const unsubscribe = (admin) => admin.operations.namespaces.change({ kind: 'unsubscribe', namespaceName, subscription: 's' });
  const recreate = async (_, owner) => {
    const first = owner.topics.loadedAs(partitions[0]);
    if (first.subscriptionNames.includes('s')) await first.deleteSubscription('s', false);
    await first.createSubscription('s', 'latest');
  };
  t.same(await afterEachDeath(t, unsubscribe, backlogsOf, recreate), [
    [0, 1, 1],
    [0, null, null],
  ]);
});

t.test('a broker dies after any request of a forced deletion → the namespace is intact or gone', async (t) => {
  const look = async ({ directory, topics }) => ((await directory.namespace(namespaceName)) ? (await topics.list(namespaceName)).length : 'gone');
  t.same(await afterEachDeath(t, (admin) => admin.deleteNamespace(namespaceName, { force: true }), look), [3, 'gone']);
});

t.test('one partition refuses → no partition changes', async (t) => {
  const world = new ClusterWorld();
  const { owner, other } = await world.complete(started(world));
  const apply = (action) => world.complete(other.broker.admin.apply(name, action));
  const last = owner.topics.loadedAs(partitions[2]);
  await world.consumer(last, { subscription: 's' });
  await t.rejects(apply({ kind: 'unsubscribe', subscription: 's' }), { code: 'TOPIC_SUBSCRIPTION_IN_USE' });
  await t.rejects(world.complete(other.broker.admin.deletePartitioned(name, { force: false })), { code: 'TOPIC_IN_USE' });
  t.same(backlogs(owner), [1, 1, 1]);
  await world.complete(last.setPolicy('max_subscriptions_per_topic', 1));
  await t.rejects(apply({ kind: 'subscribe', subscription: 'new', initial: 'latest' }), { code: 'TOPIC_TOO_MANY_SUBSCRIPTIONS' });
  t.same(backlogs(owner, 'new'), [undefined, undefined, undefined]);
});

t.test('a step arrives after its operation has ended → the recreated subscription stays', async (t) => {
  const world = new ClusterWorld();
  const { owner, other } = await world.complete(started(world));
  const held = [];
  world.holdCall = () =>
    held.length < 3 && world.tree.tree.children(paths.operations).length > 0 ? new Promise((resolve) => held.push(resolve)) : undefined;
  other.broker.admin.apply(name, { kind: 'unsubscribe', subscription: 's' }).catch(ignore);
  await world.settle(20_000);
  t.same([held.length, backlogs(owner)], [3, [undefined, undefined, undefined]]);
  await world.complete(owner.admin.apply(name, { kind: 'subscribe', subscription: 's', initial: 'earliest' }));
  for (const deliver of held) deliver();
  await world.settle();
  t.same(backlogs(owner), [1, 1, 1]);
});

t.test('a growth is interrupted at any write, and a subscription is then deleted → the next growth does not bring it back', async (t) => {
  for (let step = 1, isDone = false; !isDone; step++) {
    const world = new ClusterWorld();
    const { owner, other } = await world.complete(started(world));
    await world.complete(owner.admin.apply(name, { kind: 'subscribe', subscription: 'kept', initial: 'latest' }));
    other.metadata.diesAtWrite = other.metadata.writesCount + step;
    other.broker.admin.grow(name, 4).then(() => (isDone = true), ignore);
    await world.settle(15_000);
    other.metadata.diesAtWrite = undefined;
    await world.complete(owner.admin.apply(name, { kind: 'unsubscribe', subscription: 's' }));
    await world.complete(owner.admin.grow(name, 4));
    t.same(await world.brokers[0].store.children('/managed-ledgers/public/default/persistent/orders-partition-3'), ['kept'], `step ${step}`);
  }
});

/** Until the returned function is called, the last partition refuses every step. Checks still pass. */
function failSteps(owner) {
  const { load } = owner.topics;
  owner.topics.load = (one, ...rest) =>
    one.partition === 2 ? Promise.reject(topicErrors.UNAVAILABLE(one.full, 'test')) : load.call(owner.topics, one, ...rest);
  return () => delete owner.topics.load;
}

t.test('a partition has had its step, and reloads while the operation is unfinished → the step is not repeated', async (t) => {
  const changes = {
    unsubscribe: (topic) => topic.createSubscription('s', 'earliest'),
    skip: (topic) => topic.seek('s', 'earliest'),
  };
  for (const [kind, change] of Object.entries(changes)) {
    const world = new ClusterWorld();
    const { owner, other } = await world.complete(started(world));
    const repair = failSteps(owner);
    await t.rejects(world.complete(other.broker.admin.apply(name, { kind, subscription: 's' })), { code: 'TOPIC_UNAVAILABLE' });
    await world.complete(change(owner.topics.loadedAs(partitions[0])));
    await world.complete(owner.topics.unload(partitions[0]).then(() => owner.topics.load(partitions[0], { create: false })));
    repair();
    await world.settle(120_000);
    t.same(backlogs(owner), kind === 'skip' ? [1, 0, 0] : [1, undefined, undefined]);
  }
});

t.test(
  'a partition is unavailable for long → waiting requests are refused, truncation works, and the operation is completed in the end',
  async (t) => {
    const world = new ClusterWorld();
    const { owner, other } = await world.complete(started(world));
    const repair = failSteps(owner);
    const skips = Array.from({ length: 20 }, () => other.broker.admin.apply(name, { kind: 'skip', subscription: 's' }).catch(({ code }) => code));
    t.same(new Set(await world.queue.complete(Promise.all(skips), { withinMs: 60_000 })), new Set(['TOPIC_UNAVAILABLE']));
    await world.complete(other.broker.admin.apply(name, { kind: 'truncate' }));
    await world.settle(3_700_000);
    t.type((await owner.partitionedTopics.find(name)).operationId, 'string');
    repair();
    await world.settle(60_000);
    t.equal((await owner.partitionedTopics.find(name)).operationId, undefined);
    t.notOk(world.warnings.some(({ text }) => text.includes('abandoned')));
  },
);
