import { MessageEncoder, partitionOf } from '@daybook/proto';
import { Metrics } from '@daybook/runtime';
import t from 'tap';
import { sumOfUsage } from '../../common/contract/quotas.ts';
import { coordinatorsTopic } from '../../common/contract/transactions.ts';
import { TestProducer, testCaller } from '../../features/subscriptions/testing/topic-world.ts';
import { ClusterWorld, topicName } from '../ownership/testing/cluster-world.ts';

const reached = 'TENANT_QUOTA_REACHED';
const full = 'TENANT_STORAGE_QUOTA_REACHED';
const kilobyte = 'x'.repeat(1000);
const numbers = (count: number) => Array.from({ length: count }, (_, index) => index);
const nameOf = (local: string, domain = 'persistent') => topicName(`${domain}://acme/shop/${local}`);

/** Two brokers with a lagging metadata store, and the tenant `acme`. */
async function setUp(quotas: object, config: object = {}) {
  const world = new ClusterWorld();
  world.conditions.metadataLagMaxMs = 5;
  world.config = { defaultNumberOfNamespaceBundles: 16, ...config };
  const metrics = new Metrics();
  const running = [await world.broker('a:8080', {}, metrics), await world.broker('b:8080')];
  const run = <T>(promise: Promise<T>) => world.complete(promise);
  const any = (index = 0) => running[index % running.length].broker;
  const ownerOf = async (name) => {
    const { brokerId } = await any().owner(name);
    return running.find(({ broker }) => broker.brokerId === brokerId).broker;
  };
  const load = async (name) => (await ownerOf(name)).topics.load(name, { create: true });
  const setQuotas = async (values: object) => {
    await run(any().quotas.set('acme', values));
    await world.settle();
  };
  await run(any().directory.createTenant('acme', { adminRoles: [], allowedClusters: ['standalone'] }));
  await run(any().directory.createNamespace('acme/shop', {}));
  await setQuotas(quotas);
  return {
    world,
    metrics,
    running,
    run,
    any,
    ownerOf,
    load,
    setQuotas,
    /** How often each error code, or `done`, came of so many concurrent attempts. */
    async tally(count: number, attempt: (index: number) => Promise<unknown>) {
      const outcomes = {};
      for (const { reason } of await run(Promise.allSettled(numbers(count).map(attempt)))) {
        const outcome = reason === undefined ? 'done' : (reason.code ?? reason.stack);
        outcomes[outcome] = (outcomes[outcome] ?? 0) + 1;
      }
      return outcomes;
    },
    usage: () =>
      run(Promise.all([any().quotas.storedUsage('acme'), ...running.map(({ broker }) => broker.quotas.brokerUsage('acme'))]).then(sumOfUsage)),
    /** One topic on each broker. */
    async onBoth(domain = 'persistent') {
      const names = new Map();
      for (const index of numbers(20)) names.set(await run(ownerOf(nameOf(`t${index}`, domain))), nameOf(`t${index}`, domain));
      return run(Promise.all(running.map(({ broker }) => load(names.get(broker)))));
    },
    async restart() {
      for (const one of running.splice(0)) one.crash();
      await world.settle(11_000);
      running.push(await world.broker('a:8080'), await world.broker('b:8080'));
      await world.settle(5000);
    },
  };
}

t.test('maxNamespaces replaces maxNamespacesPerTenant, and both are exact like maxTenants', async (t) => {
  const { tally, any, run, setQuotas } = await setUp({}, { maxNamespacesPerTenant: 3, maxTenants: 5 });
  const create = (prefix: string) => (index: number) => any(index).directory.createNamespace(`acme/${prefix}${index}`, {});
  t.same(await tally(10, create('a')), { done: 2, DIRECTORY_TOO_MANY_NAMESPACES: 8 });
  await setQuotas({ maxNamespaces: 6 });
  t.same(await tally(10, create('b')), { done: 3, [reached]: 7 });
  await t.rejects(run(any().directory.createNamespace('acme/shop', {})), { code: 'DIRECTORY_NAMESPACE_EXISTS' });
  await run(any().directory.deleteNamespace('acme/shop'));
  t.same(await tally(2, create('c')), { done: 1, [reached]: 1 });
  await setQuotas({ maxNamespaces: 0 });
  t.same(await tally(4, create('d')), { done: 4 });
  const info = { adminRoles: [], allowedClusters: ['standalone'] };
  t.same(await tally(6, (index) => any(index).directory.createTenant(`t${index}`, info)), { done: 2, DIRECTORY_TOO_MANY_TENANTS: 4 });
});

t.test('maxTopicsPerNamespace is exact across brokers', async (t) => {
  const { tally, load } = await setUp({}, { maxTopicsPerNamespace: 70 });
  t.same(await tally(150, (index) => load(nameOf(`t${index}`))), { done: 70, TOPIC_TOO_MANY_TOPICS: 80 });
});

t.test('maxTopics counts every kind of topic in every namespace, and spares those that exist', async (t) => {
  const { tally, any, run, load, ownerOf, usage, setQuotas, restart } = await setUp({ maxTopics: 20 });
  const { partitionedTopics, directory } = any();
  await run(directory.createNamespace('acme/more', { max_topics_per_namespace: 1000 }));
  await run(load(nameOf('first')));
  await run(partitionedTopics.create(nameOf('wide'), 3, new Map(), testCaller));
  await run(partitionedTopics.create(nameOf('live', 'non-persistent'), 2, new Map(), testCaller));
  await t.rejects(run(partitionedTopics.grow(nameOf('wide'), 18, testCaller)), {
    code: reached,
    message: /acme would exceed .* 20 topics .*\(maxTopics\): it has 6, and the request adds 15/,
  });
  const kinds = [
    (index: number) => load(nameOf(`t${index}`)),
    (index: number) => load(nameOf(`t${index}`, 'non-persistent')),
    (index: number) => load(topicName(`acme/more/t${index}`)),
    (index: number) => any(index >> 2).partitionedTopics.create(nameOf(`p${index}`), 1, new Map(), testCaller),
  ];
  t.same(await tally(40, (index) => kinds[index % 4](index)), { done: 14, [reached]: 26 });
  t.match(await usage(), { maxTopics: 20, maxNamespaces: 2 });
  await t.rejects(run(partitionedTopics.create(nameOf('wide'), 3, new Map(), testCaller)), { code: 'TOPIC_EXISTS' });
  const system = nameOf('x__transaction_pending_ack');
  await t.rejects(run((await run(ownerOf(system))).topics.create(system, new Map())), { code: reached });

  await setQuotas({ maxTopics: 1 });
  await restart();
  t.same(await tally(3, (index) => load(nameOf(['first', 'wide-partition-2', 'new'][index]))), { done: 2, [reached]: 1 });
  await run(load(topicName('public/default/neighbour')));
});

t.test('maxSubscriptions counts readers, non-persistent topics, unloaded topics and new partitions', async (t) => {
  const { world, tally, any, run, load, onBoth, usage, setQuotas, restart } = await setUp({ maxSubscriptions: 12 });
  await run(any().partitionedTopics.create(nameOf('wide'), 1, new Map(), testCaller));
  await run((await run(load(nameOf('wide-partition-0')))).createSubscription('s', 'earliest'));
  await t.rejects(run(any().partitionedTopics.grow(nameOf('wide'), 13, testCaller)), { code: reached });
  await run(any().partitionedTopics.grow(nameOf('wide'), 3, testCaller));
  const topics = [...(await onBoth()), ...(await onBoth('non-persistent'))];
  const subscribe = (index: number) => world.attachConsumer(topics[index % 4], { subscription: `s${index}`, isDurable: index % 8 < 4 });
  t.same(await tally(32, subscribe), { done: 9, [reached]: 23 });
  t.match(await usage(), { maxSubscriptions: 12 });
  await setQuotas({ maxSubscriptions: 13 });
  t.same(await tally(5, () => world.attachConsumer(topics[0], { subscription: 'shared' })), { done: 5 }, 'one subscription for all');

  await setQuotas({ maxSubscriptions: 4 });
  await restart();
  const topic = await run(load(topics[0].name));
  await world.consumer(topic, { subscription: 'shared' });
  await t.rejects(run(topic.createSubscription('new', 'latest')), { code: reached });
});

t.test('maxConnections is exact across brokers, and a closed session or a crashed broker frees its places', async (t) => {
  const { world, tally, running, onBoth, usage, any, run } = await setUp({ maxConnections: 10 });
  const topics = [...(await onBoth()), ...(await onBoth('non-persistent'))];
  const { producer } = await world.producer(topics[0]);
  const connect = (index: number) => (index % 8 < 4 ? world.attachProducer(topics[index % 4]) : world.attachConsumer(topics[index % 4]));
  t.same(await tally(32, connect), { done: 9, [reached]: 23 });
  t.match(await usage(), { maxConnections: 10 });
  producer.close();
  t.same(await tally(3, () => world.attachProducer(topics[0])), { done: 1, [reached]: 2 });
  await world.settle(2000);
  t.match(await run(any(1).quotas.explain('acme')), [{ code: 'tenant-quota', quota: 'maxConnections', used: 10, limit: 10 }]);
  const lostCount = topics[0].connectionsCount + topics[2].connectionsCount;
  running.shift().crash();
  await world.settle(11_000);
  t.same(await tally(12, () => world.attachProducer(topics[1])), { done: lostCount, [reached]: 12 - lostCount });
});

t.test('maxStoredBytes refuses messages on every broker and after a restart, until they are consumed', async (t) => {
  const { world, run, load, onBoth, ownerOf, usage, restart, metrics } = await setUp({ maxStoredBytes: 50_000 });
  const topics = await onBoth();
  for (const topic of topics) await run(topic.createSubscription('s', 'earliest'));
  const first = await world.producer(topics[0]);
  const second = await world.producer(topics[1]);
  await world.publish(first, ...numbers(30).map(() => kilobyte));
  await run((await run(ownerOf(topics[0].name))).topics.unload(topics[0].name));
  await world.settle(3000);
  t.throws(() => numbers(100).map(() => second.publish(kilobyte)), { code: full, message: /maxStoredBytes.*every subscription.*whole ledgers/ });
  await world.settle(3000);
  const { maxStoredBytes: bytes } = await usage();
  t.ok(bytes >= 50_000 && bytes < 51_200, `the last message may exceed it: ${bytes}`);
  await t.rejects(world.producer(await run(load(topics[0].name))), { code: full });
  const text = await run(metrics.text());
  for (const [metric, value] of Object.entries({ limit: 50_000, usage: bytes, refusals_total: 1 }))
    t.match(text, `daybook_tenant_quota_${metric}{tenant="acme",quota="maxStoredBytes"} ${value}\n`);

  await restart();
  t.match(await usage(), { maxStoredBytes: bytes }, 'without loading a topic');
  const fresh = await run(load(nameOf('fresh')));
  await t.rejects(world.producer(fresh), { code: full });
  const session = await world.consumer(await run(load(topics[0].name)));
  await world.settle();
  t.equal(session.texts.length, 30, 'nothing was deleted');
  await run((await run(load(topics[0].name))).storage.skip('s', 'all'));
  await world.settle(5000);
  await world.publish(await world.producer(fresh), kilobyte);
  t.ok((await usage()).maxStoredBytes < 25_000);
});

t.test('maxStoredBytes is reached by a topic without subscriptions → it is freed, unless retention or a reader needs it', async (t) => {
  const freed = {};
  for (const holder of ['nobody', 'nobody, unloaded', 'retention', 'reader']) {
    const { world, run, load, ownerOf, usage, setQuotas } = await setUp({});
    const topic = await run(load(nameOf('t')));
    await run(topic.setPolicy('inactive_topic_policies', { deleteWhileInactive: false }));
    if (holder === 'retention') await run(topic.setPolicy('retention_policies', { retentionTimeInMinutes: -1, retentionSizeInMB: -1 }));
    if (holder === 'reader') await world.consumer(topic, { isDurable: false });
    await world.publish(await world.producer(topic), ...numbers(30).map(() => kilobyte));
    if (holder.endsWith('unloaded')) await run((await run(ownerOf(topic.name))).topics.unload(topic.name));
    await setQuotas({ maxStoredBytes: 20_000 });
    await world.settle(20_000);
    freed[holder] = (await usage()).maxStoredBytes === 0;
  }
  t.same(freed, { nobody: true, 'nobody, unloaded': true, retention: false, reader: false });
});

t.test('the ledgers that a crash leaves open count in full, with and without a quota', async (t) => {
  for (const quotas of [{}, { maxStoredBytes: 20_000 }]) {
    const { world, run, load, onBoth, usage, restart } = await setUp(quotas);
    for (const topic of await onBoth()) {
      await run(topic.createSubscription('s', 'earliest'));
      const producer = await world.producer(topic);
      for (const _ of numbers(10)) await world.publish(producer, kilobyte);
    }
    const { maxStoredBytes } = await usage();
    t.ok(maxStoredBytes > 20_000);
    await restart();
    t.match(await usage(), { maxStoredBytes });
    if ('maxStoredBytes' in quotas) await t.rejects(world.producer(await run(load(nameOf('fresh')))), { code: full });
  }
});

t.test('deleting a topic frees its bytes, and so does a topic that was consumed before its unload', async (t) => {
  const { world, run, onBoth, ownerOf, usage, setQuotas } = await setUp({});
  const topics = await onBoth();
  for (const topic of topics) {
    await run(topic.createSubscription('s', 'earliest'));
    await world.publish(await world.producer(topic), kilobyte);
  }
  await run(topics[0].storage.skip('s', 'all'));
  for (const { name } of topics) await run((await run(ownerOf(name))).topics.unload(name));
  t.ok((await usage()).maxStoredBytes > 2000);
  await setQuotas({ maxStoredBytes: 1 });
  await world.settle(5000);
  t.ok((await usage()).maxStoredBytes < 2000);
  await run((await run(ownerOf(topics[1].name))).topics.delete(topics[1].name, { force: false }));
  t.match(await usage(), { maxStoredBytes: 0 });
});

t.test('the brokers that use a rate share it', async (t) => {
  const cases = [
    ['publishRateInMsgs', 100, 'persistent'],
    ['publishRateInBytes', 103_000, 'non-persistent'],
    ['dispatchRateInMsgs', 100, 'non-persistent'],
    ['dispatchRateInBytes', 103_000, 'persistent'],
  ];
  for (const [quota, limit, domain] of cases) {
    const { world, onBoth, setQuotas } = await setUp({ [quota]: limit });
    const topics = await onBoth(domain);
    const consumers = await world.complete(
      Promise.all(topics.map((topic) => world.attachConsumer(topic, { flow: { kind: 'window', size: 50_000 } }))),
    );
    const producers = await world.complete(Promise.all(topics.map((topic) => world.attachProducer(topic))));
    const deliveredIn = async (seconds: number, active) => {
      for (const _ of numbers(seconds * 10)) {
        for (const one of active) for (let left = 15; left > 0 && !one.producer.isFull; left--) one.publish(kilobyte);
        await world.settle(100);
      }
      return consumers.reduce((sum, consumer) => sum + consumer.take().length, 0);
    };
    for (const active of [producers.slice(0, 1), producers]) {
      await deliveredIn(4, active);
      const count = await deliveredIn(3, active);
      t.ok(count > 270 && count < 330, `${quota} on ${active.length} brokers: ${count} messages in 3 s`);
    }
    for (let left = 100; left > 0 && !producers[0].producer.isFull; left--) producers[0].publish(kilobyte);
    t.match(JSON.stringify(topics[0].explain()), `the tenant's quota ${quota}`);
    await setQuotas({});
    t.ok((await deliveredIn(1, producers)) >= 290, 'removed');
  }
});

t.test('maxSchemaVersions is exact across brokers, and spares known schemas and deletions', async (t) => {
  const { tally, any, run, usage, restart } = await setUp({ maxSchemaVersions: 5 });
  const add = (index: number, local: string, type = 'STRING') =>
    any(index).schemas.add(nameOf(local), { type, data: '', properties: {} }, 'ALWAYS_COMPATIBLE');
  await run(add(0, 'first'));
  t.same(await tally(12, (index) => add(index, `t${index}`)), { done: 4, [reached]: 8 });
  await restart();
  t.equal(await run(add(1, 'first')), 0);
  await t.rejects(run(add(1, 'first', 'INT32')), { code: reached });
  await run(any().schemas.delete(nameOf('first'), { force: false }));
  t.match(await usage(), { maxSchemaVersions: 6 });
  await run(any().schemas.delete(nameOf('first'), { force: true }));
  t.same(await tally(4, (index) => add(index, `wide-partition-${index}`)), { done: 4 }, 'partitions share the last version');
  t.match(await usage(), { maxSchemaVersions: 5 });
});

t.test('maxOpenTransactions applies through any broker and after a restart', async (t) => {
  const { tally, any, run, load, usage, restart } = await setUp({ maxOpenTransactions: 3 });
  const coordinator = partitionOf(coordinatorsTopic, 0);
  const topic = (await run(load(nameOf('t')))).name.full;
  await run(any().transactions.coordinatorsCount());
  const enlisted: string[] = [];
  const use = async (index: number) => {
    const id = await any(index).transactions.call(coordinator, 'begin', { role: `role-${index}`, timeoutMs: 3_600_000 });
    await any(index).transactions.call(coordinator, 'enlist', { id, role: `role-${index}`, topic });
    enlisted.push(id);
  };
  t.same(await tally(8, use), { done: 3, TRANSACTION_QUOTA_REACHED: 5 });
  await restart();
  t.match(await usage(), { maxOpenTransactions: 3 });
  await run(any().transactions.call(coordinator, 'end', { id: enlisted[0], role: undefined, outcome: 'aborted' }));
  t.same(await tally(2, use), { done: 1, TRANSACTION_QUOTA_REACHED: 1 });
});

t.test("a tenant's burst of new topics does not delay another tenant's load", async (t) => {
  const { run, load } = await setUp({});
  let doneCount = 0;
  const burst = Promise.all(numbers(1000).map((index) => load(nameOf(`t${index}`)).then(() => doneCount++)));
  await run(load(topicName('public/default/neighbour')));
  t.ok(doneCount < 500, `${doneCount} came first`);
  await run(burst);
});

t.test('dead letters may exceed maxStoredBytes by a tenth, and compacted messages count', async (t) => {
  const { world, run, load, ownerOf, usage, setQuotas } = await setUp({}, { defaultNumberOfNamespaceBundles: 1 });
  const topic = await run(load(nameOf('t')));
  await run(topic.createSubscription('s', 'earliest'));
  const { producer } = await world.producer(topic);
  const encoder = new MessageEncoder('p');
  for (const sequenceId of numbers(20))
    producer.publish(encoder.encode({ sequenceId, publishTimeMs: 1, key: `k${sequenceId}`, payload: Buffer.from(kilobyte) }));
  await world.settle();
  const { maxStoredBytes: before } = await usage();
  topic.compact();
  await world.settle(2000);
  const { maxStoredBytes } = await usage();
  t.ok(maxStoredBytes >= 2 * before, 'the compacted view');
  await run((await run(ownerOf(topic.name))).topics.unload(topic.name));
  t.match(await usage(), { maxStoredBytes }, 'the same when it is not loaded');
  await setQuotas({ maxStoredBytes });
  const options = { producerName: undefined, initialSequenceId: undefined, forwards: 'dead-letters', caller: testCaller };
  const letters = new TestProducer();
  letters.producer = await run((await run(load(nameOf('t-s-DLQ')))).addProducer(options, letters));
  t.throws(() => numbers(20).map(() => letters.publish(kilobyte)), { code: full });
  await world.settle();
  t.equal(letters.positions.length, 5);
});

t.test('the restore of a namespace brings the quotas of a tenant that it creates, and no others', async (t) => {
  const { run, any, setQuotas } = await setUp({ maxTopics: 7 });
  const { backups, directory, quotas } = any();
  const request = { ...(await run(backups.definitions())), scope: { namespace: 'acme/shop' } };
  await setQuotas({});
  await run(directory.deleteNamespace('acme/shop'));
  await run(backups.beginRestore('first', request));
  t.same(await run(quotas.get('acme')), {});
  await run(directory.deleteNamespace('acme/shop').then(() => directory.deleteTenant('acme')));
  await run(backups.beginRestore('second', request));
  t.same(await run(quotas.get('acme')), { maxTopics: 7 });
});

t.test("an import waits for the tenant's publish rate", async (t) => {
  const { world, run, load, ownerOf } = await setUp({ publishRateInMsgs: 10 });
  const { name } = await run(load(nameOf('t')));
  const { backups } = await run(ownerOf(name));
  const encoder = new MessageEncoder('p');
  const entries = numbers(40).map((sequenceId) => Buffer.from(encoder.encode({ sequenceId, publishTimeMs: 1, payload: Buffer.from('x') })));
  await run(backups.beginLoad(name, 'import'));
  const startMs = world.queue.nowMs;
  await run(backups.append(name, 'import', 0, entries));
  t.equal(Math.round((world.queue.nowMs - startMs) / 1000), 3, 'simulated seconds');
});
