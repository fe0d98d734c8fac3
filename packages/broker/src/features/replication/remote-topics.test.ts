// Level: integration

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { tokenOf, withTokens } from '../../front-ends/shared/testing/tokens.ts';
import { type GeoCluster, testClusters } from './testing/test-clusters.ts';

const path = 'persistent/geo/shop/t';
const partitionsIn = async (cluster: GeoCluster): Promise<unknown> =>
  ((await cluster.call('GET', `${path}/partitions`)).json as { partitions?: number }).partitions;

t.test('a partitioned topic is created and grown → the remote follows, unless the call is local; deletion needs force and is local', async (t) => {
  const { a, b } = await testClusters(t, ['a', 'b']);
  await a.replicateTo('b');
  await b.replicateTo('a');
  await a.admin('PUT', `${path}/partitions`, 2);
  await until(async () => (await partitionsIn(b)) === 2, 'the remote topic');
  await b.admin('POST', `${path}/partitions`, 3);
  await until(async () => (await partitionsIn(a)) === 3, 'the remote partition');
  await b.replicateTo();
  await a.admin('PUT', 'persistent/geo/shop/local/partitions?createLocalTopicOnly=true', 2);
  await a.admin('PUT', 'persistent/geo/shop/plain');
  for (const topic of [`${path}/partitions`, 'persistent/geo/shop/plain']) {
    t.match(await a.call('DELETE', topic), { status: 412, text: /replicated to b/ });
    await a.admin('DELETE', `${topic}?force=true`);
  }
  t.equal(await partitionsIn(b), 3);
});

t.test('situation 8: a list on a partitioned topic, or a later one on its namespace → the remote gets a partitioned topic first', async (t) => {
  const { a, b, c } = await testClusters(t, ['a', 'b', 'c']);
  await a.admin('PUT', `${path}/partitions`, 3);
  await a.admin('POST', `${path}/replication`, ['a', 'b']);
  await until(async () => (await partitionsIn(b)) === 3, 'the remote topic');
  await a.admin('DELETE', `${path}/replication`);
  await c.admin('PUT', `${path}/partitions`, 1);
  await a.replicateTo('c');
  await a.publish('t-partition-2', 'm');
  await a.reaches('t-partition-2', 'c');
  t.same([await partitionsIn(c), await c.texts('t-partition-2')], [3, ['m']]);
  const stats = await c.admin('GET', `${path}/partitioned-stats`);
  t.match(stats, { replication: { a: { msgInCount: 1, connected: false, inboundConnection: /127\.0\.0\.1/, inboundConnectedSince: /^2/ } } });
  t.equal((await c.call('DELETE', `${path}/partitions`)).status, 412, 'a remote replicator uses it');
});

t.test('a remote that hangs, or creation that is off or local → the call succeeds; the replicator catches up later', async (t) => {
  const { a, b } = await testClusters(t, ['a', 'b']);
  const calls: unknown[] = [];
  const silent = createServer(({ method, url }) => calls.push(`${method} ${url}`)).listen(0, '127.0.0.1');
  await once(silent, 'listening');
  t.teardown(() => silent.close().closeAllConnections());
  await a.admin('POST', 'clusters/b', { serviceUrl: `http://127.0.0.1:${(silent.address() as AddressInfo).port}` });
  await a.replicateTo('b');
  await a.admin('PUT', `${path}/partitions?createLocalTopicOnly=true`, 1);
  await a.admin('POST', `${path}/partitions?updateLocalTopicOnly=true`, 2);
  await a.admin('POST', 'brokers/configuration/createTopicToRemoteClusterForReplication/false');
  await a.admin('POST', `${path}/partitions`, 3);
  t.same(calls, []);
  await a.admin('DELETE', 'brokers/configuration/createTopicToRemoteClusterForReplication');
  await a.admin('POST', `${path}/partitions`, 4);
  await until(() => calls.length > 0, 'the call');
  await a.admin('POST', 'clusters/b', b.record);
  silent.closeAllConnections();
  await a.publish('t-partition-3', 'm');
  await a.reaches('t-partition-3', 'b');
  t.equal(await partitionsIn(b), 4);
});

t.test('with tokens: a role that may only produce → the cause says so; an admin role creates the topic through a redirect', async (t) => {
  const { a, b } = await testClusters(t, ['a', 'b'], () => ({ config: withTokens }));
  const redirecting = createServer(({ url }, response) => response.writeHead(307, { location: `http://${b.server.base}${url}` }).end());
  await once(redirecting.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => redirecting.close().closeAllConnections());
  await b.admin('POST', 'namespaces/geo/shop/permissions/from-a', ['produce']);
  await a.admin('POST', 'clusters/b', {
    ...b.record,
    serviceUrl: `http://127.0.0.1:${(redirecting.address() as AddressInfo).port}`,
    authenticationPlugin: 'org.apache.pulsar.client.impl.auth.AuthenticationToken',
    authenticationParameters: `token:${await tokenOf('from-a')}`,
  });
  await a.replicateTo('b');
  await a.admin('PUT', `${path}/partitions`, 1);
  await a.publish('t-partition-0', 'm');
  await until(async () => /when asked to create the partitioned topic/.test(JSON.stringify(await a.status('t-partition-0', 'b'))), 'the cause');
  await b.admin('POST', 'tenants/geo', { adminRoles: ['from-a'], allowedClusters: ['b'] });
  await a.reaches('t-partition-0', 'b');
  t.same(await b.texts('t-partition-0'), ['m']);
});

t.test('a stored list names a cluster that the tenant may not use → nothing reaches that cluster', async (t) => {
  const { a, b } = await testClusters(t, ['a', 'b']);
  await a.admin('POST', 'tenants/geo', { allowedClusters: ['a'] });
  await a.server.broker.directory.updateNamespace('geo/shop', (before) => ({ ...before, replication_clusters: ['a', 'b'] }));
  await a.admin('PUT', `${path}/partitions`, 1);
  await a.publish('t-partition-0', 'm');
  t.same([await a.status('t-partition-0', 'b'), await partitionsIn(b)], [undefined, undefined]);
});
