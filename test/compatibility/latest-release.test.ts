// Level: integration, alone

import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { Client } from '@daybook/client';
import { ownFeatureLevel } from '@daybook/metadata';
import t from 'tap';
import { drain, Load } from './load.ts';
import { clusterTestOptions, startCluster, untilFeatureLevel } from './mixed-cluster.ts';
import { buildRelease, currentRoot, releases } from './releases.ts';

const release = releases.at(-1);
const topics = 'persistent/public/default';

/** Runs each operation on a partitioned topic through one broker. Its bundles alternate between `brokerIds`. */
async function administer(t, url, namespace, brokerIds) {
  const client = new Client({ url });
  const { admin } = client;
  const name = `persistent://public/${namespace}/t`;
  const topic = `persistent/public/${namespace}/t`;
  const subscription = `${topic}/subscription/a%2Fb`;
  const backlog = async () => (await admin.get(`${topic}/partitioned-stats`)).subscriptions['a/b']?.msgBacklog;
  try {
    await admin.put(`namespaces/public/${namespace}`);
    await admin.post(`namespaces/public/${namespace}/retention`, { retentionTimeInMinutes: -1, retentionSizeInMB: -1 });
    for (const [index, bundle] of ['0x00000000_0x40000000', '0x40000000_0x80000000', '0x80000000_0xc0000000', '0xc0000000_0xffffffff'].entries())
      await admin.put(`namespaces/public/${namespace}/${bundle}/unload?destinationBroker=${brokerIds[index % brokerIds.length]}`);
    await admin.put(`${topic}/partitions`, 3);
    await admin.put(subscription, { properties: { team: 'x' } });
    await admin.post(`${topic}/partitions`, 4);
    t.same(await admin.get(`${subscription}/properties`), { team: 'x' });
    await admin.put(`${subscription}/properties`, { team: 'y' });
    t.same(await admin.get(`${subscription}/properties`), { team: 'y' });
    for (let index = 0; index < 4; index++) {
      const producer = client.producer(`${name}-partition-${index}`);
      await producer.send('m');
      await producer.close();
    }
    const consumer = client.consumer(`${name}-partition-3`, 'a/b');
    await consumer.ready();
    await t.rejects(admin.delete(subscription), { status: 412 });
    await t.rejects(admin.delete(`${topic}/partitions`), { status: 412 });
    await consumer.close();
    t.equal(await backlog(), 4);
    for (const path of [`${subscription}/skip_all`, `${subscription}/expireMessages/0`, `namespaces/public/${namespace}/clearBacklog/a%2Fb`]) {
      await admin.post(path);
      t.equal(await backlog(), 0, path);
      await admin.post(`${subscription}/resetcursor/0`);
      t.equal(await backlog(), 4);
    }
    await admin.delete(`${topic}/truncate`);
    t.equal(await backlog(), 0);
    t.same(Object.keys(await admin.post(`${topic}/terminate/partitions`)), ['0', '1', '2', '3']);
    await admin.delete(subscription);
    await t.rejects(admin.delete(subscription), { status: 404 });
    await admin.delete(`${topic}/partitions`);
    for (const local of ['a', 'b', 'c', 'd']) await admin.put(`persistent/public/${namespace}/${local}/subscription/s`, 'earliest');
    await admin.put(`${topic}/partitions`, 4);
    await admin.put(subscription);
    await admin.post(`namespaces/public/${namespace}/unsubscribe/a%2Fb`);
    t.equal(await backlog(), undefined);
    await admin.put(subscription);
    await admin.delete(`namespaces/public/${namespace}?force=true`);
    t.notOk((await admin.get('namespaces/public')).includes(`public/${namespace}`));
  } finally {
    await client.close({ timeoutMs: 1 });
  }
}

t.setTimeout(400_000);
t.test('rolling upgrade from the latest release under load, with a rollback → nothing is lost', clusterTestOptions(release), async (t) => {
  const old = await buildRelease(release);
  const { bookies, brokers } = await startCluster(t, old);
  const [first, second] = brokers;
  const options = { url: brokers.map(({ url }) => url), timeoutMs: 90_000 };
  const client = new Client(options);
  const oldClient = new (await import(pathToFileURL(join(old, 'packages/client/dist/index.js')).href)).Client(options);
  t.teardown(() => Promise.all([client, oldClient].map((each) => each.close({ timeoutMs: 1 }))));
  await client.admin.post('namespaces/public/default/deduplication', true);
  const loads = {};
  for (const [topic, user] of Object.entries({ old: oldClient, current: client })) {
    await client.admin.put(`${topics}/${topic}/partitions`, 4);
    await client.admin.put(`${topics}/${topic}/subscription/audit`);
    loads[topic] = new Load(user, { topic, hasDelays: true });
  }
  const step = async (name, change) => {
    await change;
    await Promise.all(Object.values(loads).map((load) => load.progress()));
    t.pass(name);
  };

  await step('the release serves both clients');
  for (const bookie of bookies) await step('a bookie is upgraded', bookie.restart(currentRoot));
  await step('the first broker is upgraded', first.restart(currentRoot));
  await client.admin.post('brokers/configuration/forceDeleteNamespaceAllowed/true');
  const brokerIds = brokers.map(({ url }) => new URL(url).host);
  await t.test('administration through the upgraded broker', (t) => administer(t, first.url, 'new', brokerIds));
  await t.test('administration through the old broker', (t) => administer(t, second.url, 'old', brokerIds));
  await step('the second broker is upgraded', second.restart(currentRoot));
  await untilFeatureLevel(first, ownFeatureLevel);
  await t.test('administration after the upgrade', (t) => administer(t, first.url, 'upgraded', brokerIds));
  await client.admin.put('namespaces/public/later');
  await client.admin.put('persistent/public/later/t/partitions', 2);
  await step('a broker is rolled back', first.restart(old));
  await step('the old broker takes over all topics', second.stop());
  await client.admin.put('persistent/public/later/t/subscription/s');
  await client.admin.delete('namespaces/public/later?force=true');
  for (const [topic, load] of Object.entries(loads)) {
    t.same(await load.finish(), [], `${topic}: ${load.sentCount} messages`);
    t.equal(new Set(await drain(client, topic, 'audit', load.sentCount)).size, load.sentCount, 'each is stored once');
  }
});
