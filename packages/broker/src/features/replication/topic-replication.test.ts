// Level: integration

import { writeFileSync } from 'node:fs';
import { parseTopicName } from '@daybook/proto';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { schemaVersionBytes } from '../../common/contract/schemas.ts';
import { Authority, rest, TestClient, tokenOf, withTokens } from '../../front-ends/shared/testing/index.ts';
import { testClusters } from './testing/test-clusters.ts';

const numbered = (prefix: string, count: number): string[] => Array.from({ length: count }, (_, index) => `${prefix}${index}`);

t.test('three clusters in a mesh → each has every message once, in the order of its origin', async (t) => {
  const clusters = Object.values(await testClusters(t, ['a', 'b', 'c']));
  const othersOf = (name: string): string[] => ['a', 'b', 'c'].filter((other) => other !== name);
  for (const cluster of clusters) await cluster.replicateTo(...othersOf(cluster.name));
  await Promise.all(clusters.map((cluster) => cluster.publish('orders', ...numbered(cluster.name, 1500))));
  for (const cluster of [...clusters, ...clusters]) for (const other of othersOf(cluster.name)) await cluster.reaches('orders', other);
  for (const cluster of clusters) {
    const texts = await cluster.texts('orders');
    for (const { name } of clusters) t.equal(texts.filter((text) => text.startsWith(name)).join(), numbered(name, 1500).join());
    t.same(cluster.server.errors, []);
  }
});

t.test('partitions, batches and chunks, set through a second broker → nothing accepted after the response is missed', async (t) => {
  const { a, b } = await testClusters(t, ['a', 'b']);
  for (const cluster of [a, b]) await cluster.admin('PUT', 'persistent/geo/shop/parts/partitions', 2);
  await a.publish('parts-partition-0', 'before');
  const owner = a.server;
  await a.start();
  await a.admin('POST', 'persistent/geo/shop/parts/replication', ['a', 'b']);
  const other = a.server;
  a.server = owner;
  t.ok((await a.topic('parts-partition-0')).log.cursors.has('pulsar.repl.b'));
  await a.stop(other);
  const chunks = [0, 1].map((chunkId) => ({ payload: Buffer.alloc(3_000_000, chunkId), uuid: 'u', chunkId, chunksCount: 2, totalChunkBytes: 6e6 }));
  const batch = { payload: 'not decoded', messagesInBatch: 3, compression: 'LZ4', uncompressedBytes: 99 };
  await a.publish('parts-partition-0', batch, ...chunks);
  await a.publish('parts-partition-1', 'second');
  for (const index of [0, 1]) await a.reaches(`parts-partition-${index}`, 'b');
  const sent = (await a.stored('parts-partition-0')).slice(1);
  const received = await b.stored('parts-partition-0');
  t.same(
    received.map(({ metadata: { replicatedFrom, ...metadata } }) => ({ ...metadata, properties: [] })),
    sent.map(({ metadata }) => metadata),
  );
  t.ok(received.every(({ payload }, index) => payload.equals(sent[index].payload)));
  const stats = await a.admin('GET', 'persistent/geo/shop/parts/partitioned-stats');
  t.match(stats.replication, { b: { msgOutCount: 6, connected: true, replicationBacklog: 0 } });
  t.same([stats.subscriptions, await a.admin('GET', 'persistent/geo/shop/parts/subscriptions')], [{}, []]);
});

t.test('the remote is down, both sides restart → local clients go on, and the backlog drains without them', async (t) => {
  const { a, b } = await testClusters(t, ['a', 'b']);
  await a.replicateTo('b');
  await b.stop();
  await a.publish('orders', ...numbered('m', 5));
  await a.reaches('orders', 'b', 'remote-unreachable');
  const path = 'persistent/geo/shop/orders';
  await a.admin('PUT', `${path}/unload`);
  t.match(await a.admin('GET', `${path}/explain`), { replication: { b: { backlog: 5 } } });
  t.ok('pulsar.repl.b' in (await a.admin('GET', `${path}/internalStats`)).cursors);
  t.equal((await a.call('GET', `${path}/subscription/pulsar.repl.b/position/2`)).text, 'm1');
  t.equal((await a.call('DELETE', `${path}/subscription/pulsar.repl.b`)).status, 404);
  t.equal((await a.call('PUT', `${path}/subscription/pulsar.repl.b`)).status, 409);
  await a.admin('POST', `${path}/subscription/pulsar.repl.b/skip/2`);
  await a.stop();
  await b.start();
  await a.start();
  await a.admin('POST', 'clusters/b', b.record);
  await until(async () => (await b.texts('orders')).length === 3);
  t.same(await b.texts('orders'), ['m2', 'm3', 'm4']);
});

t.test('schemas get the remote’s version numbers, and an incompatible one pauses until it is allowed', async (t) => {
  const { a, b } = await testClusters(t, ['a', 'b']);
  const upload = (cluster, type: string) => cluster.admin('POST', 'schemas/geo/shop/typed/schema', { type, schema: '', properties: {} });
  await upload(b, 'INT32');
  await upload(a, 'STRING');
  await b.admin('POST', 'namespaces/geo/shop/schemaValidationEnforced', true);
  await a.replicateTo('b');
  await a.publish('typed', { payload: 'text', schemaVersion: schemaVersionBytes(0n) });
  t.match(await a.reaches('typed', 'b', 'schema-refused'), { state: 'paused', backlog: 1 });
  await b.admin('PUT', 'namespaces/geo/shop/schemaCompatibilityStrategy', 'ALWAYS_COMPATIBLE');
  await a.reaches('typed', 'b');
  t.equal((await b.stored('typed'))[0].metadata.schemaVersion.at(-1), 1);
});

t.test('situation 6, between real clusters: the remote backlog quota stops replication until space returns', async (t) => {
  const { a, b } = await testClusters(t, ['a', 'b']);
  await b.admin('PUT', 'persistent/geo/shop/orders/subscription/slow');
  await b.admin('POST', 'namespaces/geo/shop/backlogQuota', { limitSize: 20_000, policy: 'producer_exception' });
  await a.replicateTo('b');
  const texts = numbered('x'.repeat(1000), 30);
  await a.publish('orders', ...texts);
  await a.reaches('orders', 'b', 'remote-quota');
  await b.admin('POST', 'persistent/geo/shop/orders/subscription/slow/skip_all');
  await a.reaches('orders', 'b');
  t.ok((await b.texts('orders')).join() === texts.join());
});

t.test('WebSocket and REST producers can keep a message local', async (t) => {
  const { a, b } = await testClusters(t, ['a', 'b']);
  await a.replicateTo('b');
  const forms = [{ disableReplication: true }, { replicationClusters: ['a'] }, { replicationClusters: ['b'] }, { disableReplication: false }];
  const producer = await TestClient.open(a.server.base, 'producer/persistent/geo/shop/orders?batchingEnabled=true');
  for (const [index, form] of forms.entries()) producer.send({ payload: btoa(`ws${index}`), ...form });
  await producer.take(forms.length);
  producer.socket.terminate();
  const messages = forms.map((form, index) => ({ payload: `rest${index}`, ...form }));
  await rest(a.server.base, 'POST', '/topics/persistent/geo/shop/orders', JSON.stringify({ messages }));
  await a.reaches('orders', 'b');
  t.same((await b.texts('orders')).join().match(/(ws|rest)\d/g), ['ws2', 'ws3', 'rest2', 'rest3']);
});

t.test('TLS and tokens: each wrong setting is the cause shown, without the secret', async (t) => {
  const authority = new Authority(t);
  authority.sign('broker');
  authority.sign('root');
  const tls = {
    port: 0,
    certificateFile: authority.file('broker.pem'),
    keyFile: authority.file('broker.key'),
    trustedFile: authority.file('ca.pem'),
  };
  const { a, b } = await testClusters(t, ['a', 'b'], (name) => (name === 'b' ? { config: withTokens, binary: { port: 0, tls } } : {}));
  await b.topic('orders');
  const secure = { brokerServiceUrlTls: b.server.frontEnd.binary.urls.brokerServiceUrlTls, brokerClientTlsEnabled: true };
  const trusting = { ...secure, brokerClientTrustCertsFilePath: authority.file('ca.pem') };
  const withToken = (authenticationParameters: string) => ({
    authenticationPlugin: 'org.apache.pulsar.client.impl.auth.AuthenticationToken',
    authenticationParameters,
  });
  const token = await tokenOf('root');
  const stranger = await tokenOf('stranger');
  writeFileSync(authority.file('token'), `${token}\n`);
  const certified = { brokerClientCertificateFilePath: authority.file('root.pem'), brokerClientKeyFilePath: authority.file('root.key') };
  await a.replicateTo('b');
  let sentCount = 0;
  for (const [record, code] of [
    [{ ...trusting, ...withToken(`file://${authority.file('token')}`) }, 'caught-up'],
    [{ ...trusting, ...withToken(`token:${stranger}`) }, 'remote-denies'],
    [{ ...trusting, ...certified }, 'caught-up'],
    [{ ...secure, ...withToken(token) }, 'remote-unreachable'],
    [{ ...secure, ...withToken(token), tlsAllowInsecureConnection: true }, 'caught-up'],
  ]) {
    await a.admin('POST', 'clusters/b', record);
    if (code === 'caught-up') await a.publish('orders', `m${sentCount++}`);
    await a.reaches('orders', 'b', code);
    t.notMatch((await a.call('GET', 'persistent/geo/shop/orders/explain')).text, /eyJ/);
  }
  t.same(await b.texts('orders'), numbered('m', 3));
});

t.test('a non-persistent topic says that it is not replicated', async (t) => {
  const { a } = await testClusters(t, ['a', 'b']);
  await a.replicateTo('b');
  const topic = await a.server.broker.topics.load(parseTopicName('non-persistent://geo/shop/ticks'), { create: true });
  await until(() => topic.effectivePolicies);
  t.equal(topic.explain().publishing.at(-1).code, 'not-replicated');
});

t.test('a schema follows a forced deletion → the remote gets it under a version of its own', async (t) => {
  const { a, b } = await testClusters(t, ['a', 'b']);
  await b.admin('PUT', 'namespaces/geo/shop/schemaCompatibilityStrategy', 'ALWAYS_COMPATIBLE');
  await a.replicateTo('b');
  for (const type of ['INT32', 'STRING']) {
    await a.admin('POST', 'schemas/geo/shop/typed/schema', { type });
    const { version } = await a.admin('GET', 'schemas/geo/shop/typed/schema');
    await a.publish('typed', { payload: 'text', schemaVersion: schemaVersionBytes(BigInt(version)) });
    await a.reaches('typed', 'b');
    await a.admin('DELETE', 'schemas/geo/shop/typed/schema?force=true');
  }
  t.same(
    (await b.stored('typed')).map(({ metadata }) => metadata.schemaVersion.at(-1)),
    [0, 1],
  );
});
