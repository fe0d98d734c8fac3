// Level: integration

import { until } from '@daybook/runtime/testing';
import t, { type Test } from 'tap';
import { TestClient } from '../../front-ends/shared/testing/index.ts';
import { TestConsumer, testSubscription } from '../subscriptions/testing/topic-world.ts';
import { type GeoCluster, testClusters } from './testing/test-clusters.ts';

t.setTimeout(120_000);
t.jobs = 8;
const kilobytes = (count: number): string[] => Array.from({ length: count }, (_, index) => `${index}`.padEnd(1000, 'x'));
const config = { replicatedSubscriptionsSnapshotFrequencyMillis: 50, backlogQuotaCheckIntervalInSeconds: 1 };
const orders = 'persistent/geo/shop/orders';
const bySize = (policy: string) => (cluster: GeoCluster) => cluster.admin('POST', 'namespaces/geo/shop/backlogQuota', { limitSize: 10_000, policy });
const storedBytes = (cluster: GeoCluster) => cluster.admin('PUT', 'tenants/geo/quotas', { maxStoredBytes: 10_000 });

/** Clusters that replicate to each other, with broken links. */
async function apart(t: Test, names: readonly string[]): Promise<GeoCluster[]> {
  const clusters = Object.values(await testClusters(t, names, () => ({ config })));
  for (const cluster of clusters) {
    const others = names.filter((name) => name !== cluster.name);
    for (const name of others) await cluster.admin('POST', `clusters/${name}`, { serviceUrl: `http://${cluster.server.base}` });
    await cluster.admin('POST', 'namespaces/geo/shop/retention', { retentionTimeInMinutes: 0, retentionSizeInMB: 0 });
    await cluster.replicateTo(...others);
  }
  return clusters;
}

async function connect(from: readonly GeoCluster[], to = from): Promise<void> {
  for (const cluster of from) for (const other of to) if (other !== cluster) await cluster.admin('POST', `clusters/${other.name}`, other.record);
}

/** Acknowledges everything. Returns a wait for a number of messages. */
async function consume(t: Test, cluster: GeoCluster, topic = 'orders'): Promise<(count: number) => Promise<unknown>> {
  const session = new TestConsumer(() => 0);
  const options = { ...testSubscription, subscription: 's', initial: 'earliest', flow: { kind: 'window', size: 1000 } } as const;
  session.consumer = await (await cluster.topic(topic)).subscribe({ ...options, caller: { role: undefined, address: '' } }, session);
  const timer = setInterval(() => session.consumer.acknowledge(session.deliveries.map(({ entry }) => entry.position)), 50);
  t.teardown(() => clearInterval(timer));
  return (count) => until(() => session.deliveries.length === count, `${count} in ${cluster.name}`, 60_000);
}

const quotas = {
  'a size quota that refuses': bySize('producer_exception'),
  'a size quota that holds': bySize('producer_request_hold'),
  'an age quota': async (cluster: GeoCluster) => {
    await cluster.admin('POST', `${orders}/backlogQuota?backlogQuotaType=message_age`, { limitTime: 1, policy: 'producer_exception' });
    const topic = await cluster.topic('orders');
    await until(() => topic.publishing.control?.quota?.excess, 'the quota is exceeded');
  },
  maxStoredBytes: storedBytes,
};

for (const [name, setQuota] of Object.entries(quotas)) {
  t.test(`clusters exceed ${name} while apart → each gets every message`, async (t) => {
    const clusters = await apart(t, name === 'an age quota' ? ['a', 'b', 'c'] : ['a', 'b']);
    const waits = await Promise.all(clusters.map((cluster) => consume(t, cluster)));
    for (const cluster of clusters) await cluster.publish('orders', ...kilobytes(20));
    await Promise.all(clusters.map(setQuota));
    await connect(clusters);
    await t.resolves(Promise.all(waits.map((wait) => wait(20 * clusters.length))));
  });
}

t.test('two topics in opposite directions fill maxStoredBytes → both drain', async (t) => {
  const [a, b] = await apart(t, ['a', 'b']);
  const waits = [await consume(t, b, 'from-a'), await consume(t, a, 'from-b')];
  for (const cluster of [a, b]) {
    await cluster.publish(`from-${cluster.name}`, ...kilobytes(12));
    await storedBytes(cluster);
  }
  await connect([a, b]);
  await t.resolves(Promise.all(waits.map((wait) => wait(12))));
});

t.test('held local messages do not hold a replicator', async (t) => {
  const [a, b] = await apart(t, ['a', 'b']);
  await bySize('producer_request_hold')(b);
  const wait = await consume(t, b);
  const producer = await TestClient.open(b.server.base, 'producer/persistent/geo/shop/orders');
  t.teardown(() => producer.socket.terminate());
  for (const bytes of [10_000, 70_000]) producer.send({ payload: btoa('x'.repeat(bytes)) });
  const topic = await b.topic('orders');
  await until(() => topic.publishing.control?.isFull(), 'the producer is held');
  await connect([a], [b]);
  for (const text of ['first', 'second']) {
    await a.publish('orders', text);
    await a.reaches('orders', 'b');
  }
  await t.resolves(wait(3));
});

t.test('only one direction works → the quota still bounds the receiver', async (t) => {
  const [a, b] = await apart(t, ['a', 'b']);
  await b.publish('orders', 'stuck');
  await bySize('producer_exception')(b);
  await connect([a], [b]);
  await a.publish('orders', ...kilobytes(100));
  await a.reaches('orders', 'b', 'remote-quota');
  t.ok((await b.texts('orders')).length < 40);
});

for (const name of ['a size quota that refuses', 'maxStoredBytes']) {
  t.test(`a standby's replicated subscription fills ${name} → it is bounded, and positions still arrive`, async (t) => {
    const [a, b] = await apart(t, ['a', 'b']);
    await connect([a, b]);
    await a.admin('PUT', `${orders}/subscription/s?replicated=true`);
    const standby = await b.topic('orders');
    await until(() => standby.subscriptions.find('s'), 'the standby has the subscription');
    await quotas[name](b);
    await a.publish('orders', ...kilobytes(15));
    await a.reaches('orders', 'b', 'remote-quota');
    t.ok(standby.inflow.messagesCount < 15);
    await consume(t, a);
    await a.reaches('orders', 'b');
  });
}
