// Level: integration

import { setTimeout } from 'node:timers/promises';
import { metadataErrors, paths } from '@daybook/metadata';
import { parseTopicName } from '@daybook/proto';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { testClusters } from '../features/replication/testing/test-clusters.ts';

t.setTimeout(120_000);
const route = 'persistent/geo/shop/t';
const name = parseTopicName('geo/shop/t');
const recordPath = paths.partitionedTopic(name);
const isCursor = (path) => path.endsWith('/t/s');
const unavailable = () => Promise.reject(metadataErrors.UNAVAILABLE('test'));

async function started(t) {
  const { a } = await testClusters(t, ['a']);
  await a.admin('POST', 'namespaces/geo/shop/retention', { retentionTimeInMinutes: 0, retentionSizeInMB: 0 });
  return a;
}

/** Replaces the first matching metadata request with `instead`, which gets a function that sends the request. */
function intercept({ store }, method, matches, instead) {
  const original = store[method].bind(store);
  store[method] = (path, ...rest) => {
    if (!matches(path)) return original(path, ...rest);
    store[method] = original;
    return instead(() => original(path, ...rest));
  };
}

async function publishAndTrim(cluster) {
  await cluster.publish('t', 'x', 'y');
  const topic = await cluster.topic('t');
  await topic.checkAges();
  await topic.log.roll();
  await topic.log.trim();
}

const backlogIn = async (cluster) => (await cluster.topic('t')).subscriptions.find('s')?.cursor.backlog;

t.test('a trim during the creation of a subscription → keeps its messages', async (t) => {
  const cluster = await started(t);
  intercept(cluster.server, 'put', isCursor, (send) => publishAndTrim(cluster).then(send));
  await cluster.admin('PUT', `${route}/subscription/s`);
  t.equal(await backlogIn(cluster), 2);
});

t.test('the deletion of a subscription fails → it keeps its backlog, and stores acknowledgements', async (t) => {
  const cluster = await started(t);
  await cluster.admin('PUT', `${route}/subscription/s`);
  intercept(cluster.server, 'delete', isCursor, () => publishAndTrim(cluster).then(unavailable));
  t.equal((await cluster.call('DELETE', `${route}/subscription/s`)).status, 503);
  await publishAndTrim(cluster);
  await cluster.admin('POST', `${route}/subscription/s/skip/1`);
  await cluster.admin('PUT', `${route}/unload`);
  t.equal(await backlogIn(cluster), 3);
});

t.test('the deletion of a subscription loses only its response → the subscription goes', async (t) => {
  const cluster = await started(t);
  await cluster.admin('PUT', `${route}/subscription/s`);
  intercept(cluster.server, 'delete', isCursor, (send) => send().then(unavailable));
  t.equal((await cluster.call('DELETE', `${route}/subscription/s`)).status, 503);
  await until(async () => (await cluster.call('GET', `${route}/subscriptions`)).text === '[]', 'no subscription');
});

t.test('a policy or property is being written → the topic is not deleted as inactive', async (t) => {
  const cluster = await started(t);
  const writes = {
    policy: (topic) => topic.setPolicy('message_ttl_in_seconds', 5),
    property: (topic) => topic.setProperties((all) => all.set('k', 'v')),
  };
  for (const [local, write] of Object.entries(writes)) {
    const topic = await cluster.topic(local);
    await topic.policiesApplied();
    t.equal(topic.deletionRules.inactiveTopicMaxMs, 60_000);
    const written = write(topic);
    t.equal(topic.deletionRules.inactiveTopicMaxMs, Number.POSITIVE_INFINITY);
    await written;
  }
});

t.test('a read fails after a partitioned topic has become visible → the topic stays', async (t) => {
  const cluster = await started(t);
  const isRecord = (path) => path === recordPath;
  intercept(cluster.server, 'put', isRecord, async (send) => {
    const result = await send();
    await cluster.publish('t-partition-0', 'x');
    intercept(cluster.server, 'get', (path) => path === paths.managedLedger('geo/shop/persistent/t'), unavailable);
    return result;
  });
  t.equal((await cluster.call('PUT', `${route}/partitions`, 2)).status, 503);
  t.match(await cluster.admin('GET', `${route}/partitions`), { partitions: 2 });
});

t.test('a partitioned topic is recreated after its deletion mark was read → the new topic stays', async (t) => {
  const cluster = await started(t);
  await cluster.admin('PUT', `${route}/partitions`, 1);
  await cluster.publish('t-partition-0', 'x');
  const isRecord = (path) => path === recordPath;
  intercept(cluster.server, 'get', isRecord, async (send) => ({ ...(await send()), value: Buffer.from('{"partitions":1,"deleted":true}') }));
  await cluster.server.broker.partitionedTopics.finishDeletion(name, async () => t.fail('a partition is deleted'));
  t.match(await cluster.admin('GET', `${route}/partitions`), { partitions: 1 });
});

t.test("another broker adds the partitions first → a stalled attempt leaves the new partition's policies", async (t) => {
  const cluster = await started(t);
  const stalled = cluster.server;
  await cluster.admin('PUT', `${route}/partitions`, 1);
  await cluster.admin('PUT', `${route}/subscription/s`);
  const other = await cluster.start();
  const isFirstLog = (path) => path.endsWith('/persistent/t-partition-0');
  intercept(stalled, 'get', isFirstLog, async (send) => {
    await other.broker.partitionedTopics.grow(name, 2);
    await cluster.admin('POST', `${route}-partition-1/messageTTL?messageTTL=500`);
    await cluster.admin('PUT', `${route}-partition-1/unload`);
    return send();
  });
  await stalled.broker.partitionedTopics.grow(name, 2);
  t.equal(await cluster.admin('GET', `${route}-partition-1/messageTTL`), 500);
});

for (const stalled of ['growth', 'subscription']) {
  t.test(`a subscription is created while partitions are added, and the ${stalled} stalls → the new partition has it`, async (t) => {
    const cluster = await started(t);
    await cluster.admin('PUT', `${route}/partitions`, 1);
    const grow = () => cluster.admin('POST', `${route}/partitions`, 2);
    const subscribe = () => cluster.admin('PUT', `${route}/subscription/s`);
    const [first, second, suffix] = stalled === 'growth' ? [grow, subscribe, recordPath] : [subscribe, grow, '/t-partition-0/s'];
    const isStalled = (path) => path.endsWith(suffix);
    let overtaking = Promise.resolve();
    intercept(cluster.server, 'put', isStalled, (send) => {
      overtaking = second();
      // A growth waits for the operation that has begun.
      return (stalled === 'growth' ? overtaking : setTimeout(100)).then(send);
    });
    await first();
    await overtaking;
    t.same(await cluster.admin('GET', `${route}-partition-1/subscriptions`), ['s']);
  });
}

t.test('partition growth starts over → its subscriptions count once against the quota', async (t) => {
  const cluster = await started(t);
  await cluster.admin('PUT', 'tenants/geo/quotas', { maxSubscriptions: 4 });
  await cluster.admin('PUT', `${route}/partitions`, 1);
  await cluster.admin('PUT', `${route}/subscription/s`);
  const isRecord = (path) => path === recordPath;
  intercept(cluster.server, 'put', isRecord, (send) => cluster.server.broker.partitionedTopics.fenceGrowth(name).then(send));
  t.equal((await cluster.call('POST', `${route}/partitions`, 4)).status, 204);
});

t.test('a topic is terminated during partition growth → so are the new partitions', async (t) => {
  const cluster = await started(t);
  await cluster.admin('PUT', `${route}/partitions`, 1);
  const isRecord = (path) => path === recordPath;
  intercept(cluster.server, 'put', isRecord, (send) => cluster.admin('POST', `${route}/terminate/partitions`).then(send));
  await cluster.admin('POST', `${route}/partitions`, 2);
  t.ok((await cluster.topic('t-partition-1')).log.terminatedAt);
});

t.test('a publish during a truncation → the earlier messages are still deleted', async (t) => {
  const { a: cluster } = await testClusters(t, ['a']);
  await cluster.admin('PUT', `${route}/subscription/s`);
  await cluster.publish('t', 'old');
  const subscription = (await cluster.topic('t')).subscriptions.get('s');
  const skip = subscription.skip.bind(subscription);
  subscription.skip = (what) => skip(what).finally(() => cluster.publish('t', 'new'));
  await cluster.admin('DELETE', `${route}/truncate`);
  t.same(await cluster.texts('t'), ['new']);
});

t.test('a truncation during a deduplication snapshot → the messages are deleted', async (t) => {
  const { a: cluster } = await testClusters(t, ['a']);
  await cluster.admin('POST', 'namespaces/geo/shop/deduplication', true);
  await cluster.publish('t', 'old');
  const { log, publishing } = await cluster.topic('t');
  const cursor = log.cursors.get('pulsar.dedup');
  const { flush } = cursor;
  cursor.flush = () => new Promise(() => {});
  void publishing.takeSnapshots();
  cursor.flush = flush;
  await cluster.admin('DELETE', `${route}/truncate`);
  t.same(await cluster.texts('t'), []);
});

t.test('many subscriptions are created at once → they do not contend for the record', async (t) => {
  const cluster = await started(t);
  const { store, broker } = cluster.server;
  await cluster.admin('PUT', `${route}/partitions`, 1);
  const { version } = await store.get(recordPath);
  await Promise.all(Array.from({ length: 200 }, () => broker.partitionedTopics.fenceGrowth(name)));
  t.equal((await store.get(recordPath)).version, version + 1);
});

const policyLevels = {
  broker: paths.brokerSettings,
  namespace: paths.namespace('geo/shop'),
  'partitioned topic': recordPath,
};
for (const [level, path] of Object.entries(policyLevels)) {
  t.test(`a change of the ${level}'s policies cannot be read → deletion waits for the read`, async (t) => {
    const cluster = await started(t);
    await cluster.admin('PUT', `${route}/partitions`, 1);
    await cluster.admin('POST', 'namespaces/geo/shop/messageTTL', 500);
    await cluster.admin('POST', 'namespaces/geo/shop/backlogQuota', { limitSize: 9000, policy: 'producer_exception' });
    await cluster.publish('t-partition-0', 'x');
    const topic = await cluster.topic('t-partition-0');
    const trimmed = async () => {
      await topic.checkAges();
      await topic.log.trimIfConsumed();
      return topic.log.totalBytes === 0;
    };
    const { store } = cluster.server;
    const get = store.get.bind(store);
    store.get = (asked) => (asked === path ? unavailable() : get(asked));
    await store.put(path, (await get(path))?.value ?? Buffer.from('{}'), 'any');
    await until(() => topic.deletionRules.ttlMs === undefined, 'expiry to be suspended');
    t.equal(await trimmed(), false);
    t.equal(topic.deletionRules.backlog.bytes, 9000, 'a quota that deletes nothing still applies');
    store.get = get;
    await until(() => topic.deletionRules.ttlMs === 500_000, 'expiry to resume');
    t.equal(await trimmed(), true);
  });
}
