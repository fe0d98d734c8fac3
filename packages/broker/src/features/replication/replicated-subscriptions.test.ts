// Level: integration

import { setTimeout } from 'node:timers/promises';
import { paths } from '@daybook/metadata';
import { joinBatch } from '@daybook/proto';
import { encodeMarker } from '@daybook/proto/internal';
import { freePort, until } from '@daybook/runtime/testing';
import t, { type Test } from 'tap';
import { names, TestConsumer, testSubscription } from '../subscriptions/testing/topic-world.ts';
import { type GeoCluster, testClusters } from './testing/test-clusters.ts';

t.setTimeout(120_000);
const status = 'persistent/geo/shop/orders/subscription/s/replicatedSubscriptionStatus';

async function mesh<const Name extends string>(t: Test, all: readonly Name[]) {
  const clusters = await testClusters(t, all, () => ({ config: { replicatedSubscriptionsSnapshotFrequencyMillis: 20 } }));
  for (const name of all) await clusters[name].replicateTo(...all.filter((other) => other !== name));
  const first = clusters[all[0] as Name];
  await first.admin('PUT', 'persistent/geo/shop/orders/subscription/s?replicated=true');
  return clusters;
}

async function consumerOn(cluster: GeoCluster, count: number): Promise<TestConsumer> {
  const session = new TestConsumer(() => 0);
  const options = { ...testSubscription, subscription: 's', type: 'Shared', flow: { kind: 'window', size: 1000 } } as const;
  session.consumer = await (await cluster.topic('orders')).subscribe({ ...options, caller: { role: undefined, address: '' } }, session);
  await until(() => session.deliveries.length >= count, `${count} messages in ${cluster.name}`);
  return session;
}

const backlogIn = async (cluster: GeoCluster) => (await cluster.topic('orders')).subscriptions.find('s')?.cursor.backlog;
const hasBacklog = (cluster: GeoCluster, count: number) =>
  until(async () => (await backlogIn(cluster)) === count, `${count} left in ${cluster.name}`);

/** Publishes, and waits for a snapshot in `taker` that covers the messages. */
async function publishStep(taker: GeoCluster, origin: GeoCluster, texts: string[]): Promise<void> {
  await origin.publish('orders', ...texts);
  await until(async () => (await taker.texts('orders')).includes(texts.at(-1) as string), 'the messages arrive');
  const topic = await taker.topic('orders');
  await until(() => Object.values(topic.explain().replication ?? {})[0]?.hasCurrentSnapshot === true, 'a snapshot covers them');
}

t.test('consumers fail over and back without a gap, in three clusters, and no log holds a marker', async (t) => {
  const { a, b, c } = await mesh(t, ['a', 'b', 'c']);
  for (const [origin, prefix] of [
    [a, 'a'],
    [c, 'c'],
    [b, 'b'],
  ] as const)
    await publishStep(a, origin, names(prefix, 5));
  await hasBacklog(b, 15);
  t.same(await b.admin('GET', status), { 'persistent://geo/shop/orders': true });
  const first = await consumerOn(a, 15);
  first.ack(...names('a', 5), ...names('c', 5), 'b3');
  await hasBacklog(b, 5);
  await hasBacklog(c, 5);
  first.consumer.close();
  const second = await consumerOn(b, 5);
  t.same(second.texts, names('b', 5), 'an acknowledgement beyond the mark does not cross');
  second.ack(...second.texts);
  for (const cluster of [a, b, c]) {
    await hasBacklog(cluster, 0);
    t.equal((await cluster.stored('orders')).length, 15);
    t.same(cluster.server.errors, []);
  }
});

t.test('a subscription with a backlog still finds its snapshots after a restart, and they go with the topic', async (t) => {
  const { a, b } = await mesh(t, ['a', 'b']);
  for (const prefix of ['x', 'y']) await publishStep(a, a, names(prefix, 3));
  await a.stop();
  await a.start();
  await b.admin('POST', 'clusters/a', a.record);
  (await consumerOn(a, 6)).ack(...names('x', 3));
  await hasBacklog(b, 3);
  const record = () => a.server.store.get(paths.managedLedger('geo/shop/snapshots/orders'));
  t.ok(await record());
  await b.replicateTo();
  await a.replicateTo();
  await a.admin('DELETE', 'persistent/geo/shop/orders?force=true');
  t.equal(await record(), undefined);
});

t.test('clearing the backlog of a standby skips nothing in the active cluster', async (t) => {
  const { a, b } = await mesh(t, ['a', 'b']);
  await publishStep(a, a, ['first']);
  (await consumerOn(a, 1)).ack('first');
  await hasBacklog(b, 0);
  await publishStep(b, a, ['second']);
  await b.admin('POST', 'persistent/geo/shop/orders/subscription/s/skip_all');
  await publishStep(b, a, ['third']);
  await publishStep(a, b, ['fourth']);
  t.equal(await backlogIn(a), 3);
});

t.test('the job that held back a position is cancelled → the position crosses', async (t) => {
  const { a, b } = await mesh(t, ['a', 'b']);
  await publishStep(a, a, names('m', 3));
  const consumer = await consumerOn(a, 3);
  consumer.ack(...names('m', 3).slice(1));
  await (await a.topic('orders')).subscriptions.get('s').cancel(consumer.deliveries[0].entry.position);
  await t.resolves(hasBacklog(b, 0));
});

t.test('cancellations cross from any cluster while earlier jobs are open, also after an outage, and hold through a replay', async (t) => {
  const { a, b, c } = await mesh(t, ['a', 'b', 'c']);
  const payload = joinBatch(['x', 'y', 'z'].map((key) => ({ metadata: { partitionKey: key, properties: [] }, payload: Buffer.from(key) })));
  const keyed = (key: string) => ({ payload: key, partitionKey: key });
  await a.publish('orders', keyed('open'), { ...keyed('delayed'), deliverAtMs: Date.now() + 3_600_000 }, { payload, messagesInBatch: 3 });
  await c.publish('orders', keyed('third'), keyed('late'));
  for (const cluster of [a, b, c]) await hasBacklog(cluster, 5);
  const path = 'persistent/geo/shop/orders/subscription/s';
  const jobsIn = async (cluster: GeoCluster) =>
    (await cluster.admin<{ jobs }>('GET', `${path}/jobs`)).jobs.filter(({ state }) => state !== 'cancelled');
  const cancel = async (cluster: GeoCluster, key: string) =>
    cluster.admin('POST', `${path}/jobs/${encodeURIComponent((await jobsIn(cluster)).find((job) => job.key === key).id)}/cancel`);
  const keysIn = async (cluster: GeoCluster) =>
    (await jobsIn(cluster))
      .map(({ key }) => key)
      .sort()
      .join();
  await cancel(a, 'delayed');
  await cancel(b, 'y');
  await cancel(a, 'third');
  for (const cluster of [a, b, c]) await until(async () => (await keysIn(cluster)) === 'late,open,x,z', `the jobs in ${cluster.name}`);
  await b.stop();
  await cancel(a, 'late');
  await a.admin('PUT', 'persistent/geo/shop/orders/unload');
  await b.start();
  for (const cluster of [a, c]) await cluster.admin('POST', 'clusters/b', b.record);
  await until(async () => (await keysIn(b)) === 'open,x,z', 'the cancellation during the outage', 20_000);
  await b.admin('POST', `${path}/resetcursor/0`);
  t.equal(await keysIn(b), 'open,x,z');
});

t.test('the letter of a cancelled job is cancelled in the other cluster too', async (t) => {
  const { a, b } = await mesh(t, ['a', 'b']);
  const properties = Object.entries({ REAL_TOPIC: 'persistent://geo/shop/orders', REAL_SUBSCRIPTION: 's' }).map(([key, value]) => ({ key, value }));
  await a.publish('orders-s-DLQ', { payload: 'kept', properties }, { payload: 'cancelled', properties });
  const pendingIn = async (cluster: GeoCluster) => (await cluster.topic('orders-s-DLQ')).deadLetters.pendingCount;
  await until(async () => (await pendingIn(b)) === 2);
  const { cancellations, log } = await a.topic('orders-s-DLQ');
  await cancellations.cancel('__dead_letters', [{ ref: log.lastConfirmed, isJob: true }]);
  await until(async () => (await pendingIn(b)) === 1);
  await b.admin('POST', 'persistent/geo/shop/orders-s-DLQ/redrive');
  await until(async () => (await pendingIn(b)) === 0);
  t.same(await b.texts('orders'), ['kept']);
});

t.test('a position from an earlier history of the topic, or a malformed marker, moves nothing', async (t) => {
  const { a, b } = await mesh(t, ['a', 'b']);
  await publishStep(b, a, names('m', 3));
  const { replication, log } = await b.topic('orders');
  const receive = (position: { ledgerId: number; entryId: number }, incarnation?: string) =>
    replication?.subscriptions.markerReceived(
      'a',
      encodeMarker({ kind: 'update', subscription: 's', clusters: [{ cluster: 'b', position, incarnation }] }),
    );
  receive(log.lastConfirmed, 'earlier');
  receive({ ledgerId: 1e6, entryId: 0 });
  replication?.subscriptions.markerReceived('a', { type: 13, payload: Buffer.from([0xff]) });
  t.equal(await backlogIn(b), 3);
  receive(log.previous(log.lastConfirmed));
  t.equal(await backlogIn(b), 1, 'Pulsar sends no incarnation');
});

for (const action of ['skip_all', 'skip/3', 'expireMessages/0', `resetcursor/${2 ** 42}`]) {
  t.test(`${action} in the cluster that was active before a failover skips nothing in the other`, async (t) => {
    const { a, b } = await mesh(t, ['a', 'b']);
    await publishStep(a, a, ['first']);
    const consumer = await consumerOn(a, 1);
    consumer.ack('first');
    consumer.consumer.close();
    await hasBacklog(b, 0);
    await publishStep(a, a, names('m', 3));
    await a.admin('POST', `persistent/geo/shop/orders/subscription/s/${action}`);
    await hasBacklog(a, 0);
    for (const text of ['x', 'y']) await publishStep(a, b, [text]);
    t.equal(await backlogIn(b), 5);
    (await consumerOn(a, 2)).ack('x');
    await hasBacklog(b, 1);
  });
}

t.test('a repeated position does not undo a backward seek, and a newer one applies', async (t) => {
  const { a, b } = await mesh(t, ['a', 'b']);
  await publishStep(a, a, names('m', 3));
  (await consumerOn(a, 3)).ack(...names('m', 3));
  await hasBacklog(b, 0);
  await b.admin('POST', 'persistent/geo/shop/orders/subscription/s/resetcursor/0');
  for (const cluster of [b, a]) await cluster.admin('PUT', 'persistent/geo/shop/orders/unload');
  for (const text of ['x', 'y']) await publishStep(a, b, [text]);
  t.equal(await backlogIn(b), 5);
  (await consumerOn(a, 2)).ack('x');
  await hasBacklog(b, 1);
});

t.test('a subscription is also replicated on added partitions', async (t) => {
  const { a } = await mesh(t, ['a', 'b']);
  const topic = 'persistent/geo/shop/wide';
  await a.admin('PUT', `${topic}/partitions`, 1);
  await a.admin('PUT', `${topic}/subscription/s?replicated=true`);
  await a.admin('PUT', `${topic}/subscription/local`);
  await a.reaches('wide-partition-0', 'b');
  await a.admin('POST', `${topic}/partitions`, 2);
  t.same(Object.values(await a.admin('GET', `${topic}/subscription/s/replicatedSubscriptionStatus`)), [true, true]);
  t.same(Object.values(await a.admin('GET', `${topic}/subscription/local/replicatedSubscriptionStatus`)), [false, false]);
});

t.test('messages of a third cluster reach a standby after the last snapshot → its subscription still passes them', async (t) => {
  const { a, b, c } = await mesh(t, ['a', 'b', 'c']);
  await publishStep(a, b, ['early']);
  await hasBacklog(c, 1);
  await b.admin('POST', 'clusters/c', { ...c.record, brokerServiceUrl: `pulsar://127.0.0.1:${await freePort()}` });
  await b.admin('PUT', 'persistent/geo/shop/orders/unload');
  await publishStep(a, b, ['late']);
  (await consumerOn(a, 2)).ack('early', 'late');
  for (const standby of [b, c]) await hasBacklog(standby, 0);
  t.same(await c.texts('orders'), ['early']);
  await b.admin('POST', 'clusters/c', c.record);
  await until(async () => (await c.texts('orders')).length === 2, 'the late message arrives');
  await hasBacklog(c, 0);
  const { subscriptions } = (await a.topic('orders')).replication;
  const markers = t.capture(subscriptions, 'markerReceived', subscriptions.markerReceived);
  await a.publish('orders', 'last');
  await until(() => markers().length > 0, 'markers arrive');
  await until(() => setTimeout(200).then(() => markers().length === 0), 'the idle topic stops sending markers');
});

const subscriptionPath = 'persistent/geo/shop/orders/subscription/s';
let probesCount = 0;

/** Resolves once `to` has handled the updates that `from` sends for its present subscriptions. */
async function exchangeUpdates(from: GeoCluster, to: GeoCluster, topic = 'orders'): Promise<void> {
  for (const round of [1, 2]) {
    const name = `probe-${probesCount++}-${round}`;
    await from.admin('PUT', `persistent/geo/shop/${topic}/subscription/${name}?replicated=true`);
    await until(async () => (await to.topic(topic)).subscriptions.find(name), `${name} in ${to.name}`);
  }
}

for (const side of ['a', 'b'] as const) {
  t.test(`a subscription that is deleted in ${side} stays deleted, until either cluster creates it again`, async (t) => {
    const clusters = await mesh(t, ['a', 'b']);
    const [here, there] = side === 'a' ? [clusters.a, clusters.b] : [clusters.b, clusters.a];
    await publishStep(there, there, ['first', 'second']);
    await hasBacklog(here, 2);
    const consumer = await consumerOn(there, 2);
    consumer.ack('first');
    await here.admin('DELETE', subscriptionPath);
    consumer.ack('second');
    await exchangeUpdates(there, here);
    await here.admin('PUT', 'persistent/geo/shop/orders/unload');
    await exchangeUpdates(there, here);
    t.equal(await backlogIn(here), undefined);
    t.same(await here.admin('GET', 'persistent/geo/shop/orders/properties'), {});

    await here.admin('PUT', `${subscriptionPath}?replicated=true`, 'earliest');
    await hasBacklog(here, 0);
    await publishStep(there, there, ['third']);
    for (const cluster of [here, there]) await cluster.admin('DELETE', `${subscriptionPath}?force=true`);
    await there.admin('PUT', `${subscriptionPath}?replicated=true`);
    await hasBacklog(here, 0);
  });
}

t.test('an added partition does not bring back a deleted subscription', async (t) => {
  const { a, b } = await mesh(t, ['a', 'b']);
  const topic = 'persistent/geo/shop/wide';
  await a.admin('PUT', `${topic}/partitions`, 1);
  await a.admin('PUT', `${topic}/subscription/s?replicated=true`);
  await exchangeUpdates(a, b, 'wide-partition-0');
  await b.admin('DELETE', `${topic}/subscription/s`);
  await a.admin('POST', `${topic}/partitions`, 2);
  await exchangeUpdates(a, b, 'wide-partition-1');
  t.notOk((await b.topic('wide-partition-1')).subscriptions.find('s'));
});

/** Two clusters with messages of both origins, from before any replicated subscription. */
async function withHistory(t: Test) {
  const { a, b } = await mesh(t, ['a', 'b']);
  await hasBacklog(b, 0);
  for (const cluster of [a, b]) await cluster.admin('DELETE', subscriptionPath);
  for (const [index, origin] of [a, b, a, b, b, a].entries()) {
    await origin.publish('orders', `m${index}`);
    await origin.reaches('orders', origin === a ? 'b' : 'a');
  }
  return { a, b };
}

t.test('a new subscription at the end of a busy topic starts there in the standby too', async (t) => {
  const { a, b } = await withHistory(t);
  await a.admin('PUT', subscriptionPath, 'latest');
  await b.publish('orders', 'from b');
  await a.publish('orders', 'from a');
  await a.admin('POST', status, true);
  await hasBacklog(b, 2);
  t.same((await consumerOn(b, 2)).texts, ['from b', 'from a']);
});

t.test('a position among messages that no snapshot covers crosses exactly, also if the topic is unloaded at once', async (t) => {
  const { a, b } = await withHistory(t);
  await a.admin('PUT', `${subscriptionPath}?replicated=true`, 'earliest');
  await hasBacklog(b, 6);
  const consumer = await consumerOn(a, 6);
  consumer.ack('m0', 'm1', 'm2');
  await hasBacklog(b, 3);
  consumer.ack('m3');
  await a.admin('PUT', 'persistent/geo/shop/orders/unload');
  await hasBacklog(b, 2);
  t.same((await consumerOn(b, 2)).texts, ['m4', 'm5']);
});

t.test('a subscription that is created again at the end of a standby skips nothing in the active cluster', async (t) => {
  const { a, b } = await mesh(t, ['a', 'b']);
  await publishStep(a, a, names('m', 3));
  await hasBacklog(b, 3);
  await b.admin('DELETE', subscriptionPath);
  await b.admin('PUT', `${subscriptionPath}?replicated=true`);
  await until(async () => (await b.topic('orders')).replication.subscriptions.hasCurrentSnapshot, 'a snapshot');
  await exchangeUpdates(b, a);
  t.equal(await backlogIn(a), 3);
});

t.test('messages from before replication began, or only for their own cluster → a remote position does not pass them', async (t) => {
  const { a, b } = await testClusters(t, ['a', 'b'], () => ({ config: { replicatedSubscriptionsSnapshotFrequencyMillis: 20 } }));
  await a.admin('PUT', 'persistent/geo/shop/orders/subscription/s');
  await a.publish('orders', 'old');
  await b.replicateTo('a');
  await a.replicateTo('b');
  await a.admin('POST', status, true);
  await publishStep(a, a, ['first']);
  await a.publish('orders', { payload: 'local', replicateTo: ['__local__'] });
  await publishStep(b, a, ['second']);
  await hasBacklog(b, 2);
  (await consumerOn(b, 2)).ack('first', 'second');
  await hasBacklog(a, 2);
  t.same((await consumerOn(a, 2)).texts, ['old', 'local']);
});

t.test('a filter → reaches the other clusters, and follows the one that leads', async (t) => {
  const { a, b } = await mesh(t, ['a', 'b']);
  const properties = 'persistent/geo/shop/orders/subscription/s/properties';
  const filterIn = async (cluster) => (await cluster.topic('orders')).subscriptions.find('s')?.filter?.text;
  await a.admin('PUT', properties, { 'daybook.filter': "key = 'typo'" });
  await publishStep(a, a, names('a', 5));
  await until(async () => (await filterIn(b)) === "key = 'typo'");
  await a.admin('PUT', properties, { 'daybook.filter': "NOT key = 'x'" });
  await until(async () => (await filterIn(b)) === "NOT key = 'x'");
  const second = await consumerOn(b, 5);
  t.equal(await filterIn(b), "NOT key = 'x'", 'a consumer without a filter of its own');
  second.ack(...second.texts);
  await hasBacklog(a, 0);
  second.consumer.close();
  await b.admin('PUT', properties, {});
  await until(async () => (await filterIn(a)) === undefined);
});
