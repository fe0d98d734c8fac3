import { deepStrictEqual } from 'node:assert';
import { paths } from '@daybook/metadata';
import { partitionOf } from '@daybook/proto';
import t from 'tap';
import { ClusterWorld, topicName } from './cluster/ownership/testing/cluster-world.ts';
import { changeRecord } from './cluster/policies/records.ts';
import { testCaller } from './features/subscriptions/testing/topic-world.ts';
import { lifecycleDefects } from './testing/defects.ts';
import { publishAll, receiver, storedTexts } from './testing/lifecycle-clients.ts';

/* Messages disappear only for a documented reason, each redelivery has a cause, and no client stalls. */

const orders = topicName('public/lifecycle/orders');
const letters = topicName('public/lifecycle/failed');
const unlimited = { retentionTimeInMinutes: -1, retentionSizeInMB: -1 };
const textsOf = (count: number, prefix = 'm') => Array.from({ length: count }, (_, index) => `${prefix}${index}`);
const sorted = (received) => received.map(({ text }) => text).sort();

/** A broker whose clock advances between two readings. Its namespace retains nothing, and deletes inactive topics. */
async function start(world: ClusterWorld, policies: object) {
  world.conditions.hasCreepingClocks = true;
  const { clock } = world;
  const random = world.queue.random.fork('clients');
  const running = await world.start('a:8080');
  const { broker } = running;
  const inactive = { deleteWhileInactive: true, maxInactiveDurationSeconds: 60, inactiveTopicDeleteMode: 'delete_when_subscriptions_caught_up' };
  await broker.directory.createNamespace('public/lifecycle', {});
  await broker.directory.updateNamespace('public/lifecycle', (before) => ({ ...before, inactive_topic_policies: inactive, ...policies }));
  await clock.sleep(2000);
  const load = (name = orders) => broker.topics.load(name, { create: true });
  const publish = (topic, texts) => publishAll(topic, texts, clock, random);
  const subscribe = (topic, options = {}) => receiver(topic, { type: 'Shared', initial: 'earliest', ...options }, clock);
  return { ...running, world, clock, load, publish, subscribe };
}

const tested = new Set<string>();

/** `play` throws if the broker is wrong. It must pass with each seed, and fail with one of them when the defect is planted. */
function example(name: string, { defect, policies = {}, seedsCount = 2 }, play: (parts: Awaited<ReturnType<typeof start>>) => Promise<void>) {
  const run = async () => {
    for (let seed = 1; seed <= seedsCount; seed++) {
      const world = new ClusterWorld(seed);
      await world.complete(start(world, policies).then(play));
    }
  };
  tested.add(defect);
  t.test(name, async (t) => {
    await t.resolves(run());
    if (defect === undefined) return;
    const undo = lifecycleDefects.find((one) => one.name === defect).plant();
    await t.rejects(run().finally(undo), /deep-equal|never woken/, `it fails if ${defect}`);
  });
}

example(
  'disks are full, also during a restart → acknowledged messages stay while their retention lasts',
  { defect: 'full-disk cleanup ignores retention', policies: { retention_policies: unlimited } },
  async ({ world, clock, load, publish, crash }) => {
    await publish(await load(), textsOf(10));
    world.setDisksFull(true);
    await clock.sleep(130_000);
    crash();
    await clock.sleep(15_000);
    const { broker } = await world.start('b:8080');
    await clock.sleep(130_000);
    world.setDisksFull(false);
    await clock.sleep(15_000);
    deepStrictEqual(await storedTexts(await broker.topics.load(orders, { create: true })), textsOf(10));
  },
);

example(
  'a topic of an earlier release, whose policies are on its partitions, grows → the new partition has its policies and subscriptions',
  { defect: 'new partitions get no policies' },
  async ({ broker, store, clock, load }) => {
    await broker.partitionedTopics.create(orders, 1, new Map(), testCaller);
    await changeRecord(store, paths.partitionedTopic(orders), ({ policies: _, ...rest }) => rest);
    await clock.sleep(2000);
    const first = await load(partitionOf(orders, 0));
    await first.createSubscription('s', 'latest', testCaller);
    await first.setPolicy('retention_policies', unlimited);
    await broker.partitionedTopics.grow(orders, 2, testCaller);
    const { policies, subscriptionNames } = await load(partitionOf(orders, 1));
    deepStrictEqual([policies, subscriptionNames], [{ retention_policies: unlimited }, ['s']]);
  },
);

/** Fails the first message of a batch until it is a dead letter, and returns what was redelivered. */
async function failOne({ load, publish, subscribe }, type = 'Shared') {
  const topic = await load();
  const { consumer, received, quiet } = await subscribe(topic, {
    type,
    negativeAckDelayMs: 100,
    deadLetters: { maxRedeliverCount: 1, topic: letters },
  });
  await publish(topic, textsOf(25));
  await quiet();
  const first = received.splice(0);
  const failing = first.find(({ id }) => id.batchSize > 1);
  for (let attempt = 0; attempt < 2; attempt++) {
    consumer.negativeAcknowledge([failing.id]);
    await quiet();
  }
  consumer.acknowledge(first.map(({ id }) => id));
  return { text: failing.text, redelivered: sorted(received.splice(0)), received };
}

for (const type of ['Shared', 'Key_Shared', 'Failover'])
  example(`${type}: one message of a batch fails → only that one comes again`, { defect: 'one failed message repeats its batch' }, async (parts) => {
    const { text, redelivered } = await failOne(parts, type);
    deepStrictEqual(redelivered, [text]);
  });

example('a dead letter has no subscription and no retention → it stays', { defect: 'nothing holds dead letters' }, async (parts) => {
  const { text } = await failOne(parts);
  await parts.broker.topics.unload(letters);
  await parts.load(letters);
  await parts.clock.sleep(15 * 60_000);
  deepStrictEqual(await storedTexts(await parts.load(letters)), [text]);
});

example('the dead-letter topic is unloaded during a redrive → the letter arrives once', { seedsCount: 8 }, async (parts) => {
  const { world, broker, clock, load } = parts;
  const { text, received } = await failOne(parts);
  await (await load(letters)).storage.deadLetters.redrive({ mayLeaveTenant: false });
  await clock.sleep(world.queue.random.between(0, 10));
  await broker.topics.unload(letters);
  await clock.sleep(90_000);
  deepStrictEqual(sorted(received), [text]);
});

/** A consumer of a higher priority gets the backlog, and closes cleanly. The first one then gets that, and later messages, without acknowledging. */
async function visit({ clock, load, publish, subscribe }, type: string) {
  const topic = await load();
  const { consumer, received, quiet } = await subscribe(topic, { type, consumerName: 'b', priorityLevel: 1, flow: { kind: 'credit' } });
  await publish(topic, textsOf(10));
  const visitor = await subscribe(topic, { type, consumerName: 'a' });
  await clock.sleep(2000);
  visitor.consumer.close({ isClean: true });
  consumer.permit(10_000);
  await quiet();
  await publish(topic, textsOf(10, 'n'));
  await quiet();
  deepStrictEqual(sorted(received), [...textsOf(10), ...textsOf(10, 'n')]);
  deepStrictEqual(new Set(received.map(({ redeliveryCount }) => redeliveryCount)), new Set([0]));
}

for (const [type, defect] of [
  ['Failover', 'a Failover consumer that is active again waits for itself'],
  ['Shared', 'a clean close counts as a failure'],
  ['Key_Shared', undefined],
])
  example(`${type}: another consumer comes and closes cleanly → each message arrives once, as a first delivery`, { defect }, (parts) =>
    visit(parts, type),
  );

for (const policy of ['topicDispatchRate', 'subscriptionDispatchRate'])
  example(
    `a ${policy}, and a consumer that acknowledges nothing → the whole backlog arrives`,
    {
      defect: 'a dispatch rate that refills between two clock readings sets no timer',
      policies: { [policy]: { standalone: { dispatchThrottlingRateInMsg: 7 } } },
    },
    async ({ load, publish, subscribe }) => {
      const topic = await load();
      await topic.createSubscription('keeper', 'earliest', testCaller);
      await publish(topic, textsOf(300));
      const { received, quiet } = await subscribe(topic);
      await quiet();
      deepStrictEqual(sorted(received), textsOf(300).sort());
    },
  );

example(
  'a publish rate, and a producer that obeys back-pressure → it is always woken',
  {
    defect: 'a publish rate that refills between two clock readings wakes nobody',
    policies: { retention_policies: unlimited, publishMaxMessageRate: { standalone: { publishThrottlingRateInMsg: 7 } } },
  },
  async ({ load, publish }) => {
    const topic = await load();
    await publish(topic, textsOf(100));
    deepStrictEqual(await storedTexts(topic), textsOf(100));
  },
);

example(
  "a bundle is placed on another broker → that one serves the topic's backlog",
  {},
  async ({ world, broker, clock, load, publish, subscribe }) => {
    const topic = await load();
    await topic.createSubscription('keeper', 'earliest', testCaller);
    await publish(topic, textsOf(10));
    const { broker: other } = await world.start('b:8080');
    await clock.sleep(1000);
    const bundle = broker.topics.bundleOf(orders);
    await broker.directory.bundlePlaces.set(`public/lifecycle/${bundle}`, { brokerId: other.brokerId });
    await broker.topics.handover.unload('public/lifecycle', bundle);
    deepStrictEqual((await broker.owner(orders)).brokerId, other.brokerId);
    const { received, quiet } = await subscribe(await other.topics.load(orders, { create: false }), { subscription: 'keeper' });
    await quiet();
    deepStrictEqual(sorted(received), textsOf(10));
  },
);

t.test('each defect has an example', async (t) => {
  t.same(
    lifecycleDefects.filter(({ name }) => !tested.has(name)),
    [],
  );
});
