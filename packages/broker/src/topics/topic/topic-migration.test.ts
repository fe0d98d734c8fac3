import { encodeMessage } from '@daybook/proto';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { type GeoCluster, testClusters } from '../../features/replication/testing/test-clusters.ts';
import { RawClient } from '../../front-ends/binary/testing/raw-client.ts';
import { rest } from '../../front-ends/shared/testing/front-end-under-test.ts';

const topic = 'persistent://geo/shop/orders';
const lists = { properties: [], replicateTo: [], encryptionKeys: [], compactedBatchIndexes: [] };
const message = encodeMessage({ metadata: { producerName: 'p', sequenceId: 0n, publishTimeMs: 1, ...lists }, payload: Buffer.from('late') });

async function clientOf(t: { teardown(end: () => unknown): void }, cluster: GeoCluster): Promise<RawClient> {
  const client = new RawClient(cluster.record.brokerServiceUrl as string);
  t.teardown(() => client.socket.destroy());
  await client.connect();
  return client;
}

const explained = async (cluster: GeoCluster) => (await cluster.topic('orders')).explain().publishing[0];

t.test('producers move once replication has caught up, consumers once they have finished, and readers stay', async (t) => {
  const { a, b } = await testClusters(t, ['a', 'b']);
  await a.replicateTo('b');
  await a.admin('POST', 'clusters/b', { ...b.record, brokerServiceUrl: undefined });
  const producer = await clientOf(t, a);
  const consumer = await clientOf(t, a);
  const reader = await clientOf(t, a);
  const open = () => producer.ask('PRODUCER', { topic, producerId: 1n, requestId: 1n });
  await open();
  const subscribe = { topic, subType: 'Exclusive', consumerId: 2n, requestId: 1n } as const;
  await consumer.ask('SUBSCRIBE', { ...subscribe, subscription: 's' });
  await reader.ask('SUBSCRIBE', { ...subscribe, subscription: 'r', durable: false });
  await a.publish('orders', 'early');

  await a.admin('POST', 'clusters/a/migrate?migrated=true', b.record);
  t.same(await a.admin('GET', 'clusters/a/migrate'), { migrated: true, migratedClusterUrl: b.record });
  t.match(await producer.next(), { type: 'CLOSE_PRODUCER' });
  producer.send('SEND', { producerId: 1n, sequenceId: 0n }, message);
  await until(async () => /replication to b has not caught up/.test((await explained(a))?.text ?? ''));
  t.match(await open(), { type: 'ERROR', command: { error: 'ServiceNotReady', message: /has not caught up/ } });
  t.same((await b.topic('orders')).subscriptionNames, ['s']);

  await a.admin('POST', 'clusters/b', b.record);
  await until(async () => (await explained(a))?.code === 'migrated', 'the topic has moved', 20_000);
  const { brokerServiceUrl } = b.record;
  t.match(await open(), { type: 'TOPIC_MIGRATED', command: { resourceType: 'Producer', resourceId: 1n, brokerServiceUrl } });
  t.match(await producer.next(), { type: 'ERROR', command: { error: 'ServiceNotReady' } });
  t.same([await a.texts('orders'), await b.texts('orders'), consumer.frames], [['early'], ['early'], []]);
  const published = await rest(a.server.base, 'POST', '/topics/persistent/geo/shop/orders', '{"messages":[{"payload":"x"}]}');
  t.match(published, { status: 503, text: /has moved to another cluster/ });

  consumer.send('ACK', { consumerId: 2n, ackType: 'Cumulative', messageId: [(await a.topic('orders')).lastPosition] });
  t.match(await consumer.next(), { type: 'TOPIC_MIGRATED', command: { resourceType: 'Consumer', resourceId: 2n, brokerServiceUrl } });
  t.match(await consumer.next(), { type: 'CLOSE_CONSUMER' });
  t.same(reader.frames, []);
  t.same([await a.admin('GET', 'brokers/configuration/values'), await a.call('GET', 'brokers/health').then(({ status }) => status)], [{}, 200]);

  await a.stop();
  await a.start();
  await t.rejects(a.publish('orders', 'refused'), { code: /TOPIC_MIGRAT/ }, 'also right after a restart');
  await a.admin('POST', 'clusters/a/migrate?migrated=false', {});
  await until(async () => !(await explained(a))?.code.startsWith('migrat'));
  await a.publish('orders', 'back');
  t.equal((await a.call('GET', 'clusters/a/migrate')).status, 404);
});

t.test('one namespace migrates by its own mark, and invalid requests change nothing', async (t) => {
  const { a, b } = await testClusters(t, ['a', 'b']);
  const statusOf = async (path: string, body: unknown) => (await a.call('POST', path, body)).status;
  t.equal(await statusOf('namespaces/geo/shop/migration', true), 412);
  t.equal(await statusOf('clusters/b/migrate?migrated=true', b.record), 412);
  for (const body of [{}, { serviceUrl: b.record.serviceUrl }, { brokerServiceUrl: 'http://127.0.0.1:1' }, { brokerServiceUrl: 1 }])
    t.match(await statusOf('clusters/a/migrate?migrated=true', body), /^4/);
  t.equal((await a.call('GET', 'clusters/a/migrate')).status, 404);
  await a.admin('POST', 'clusters/a/migrate?migrated=false', b.record);
  await a.publish('orders', 'accepted');
  await a.admin('POST', 'namespaces/geo/shop/migration', true);
  const client = await clientOf(t, a);
  t.match(await client.ask('PRODUCER', { topic: 'persistent://public/default/stays', producerId: 1n, requestId: 1n }), { type: 'PRODUCER_SUCCESS' });
  await client.ask('SUBSCRIBE', { topic: 'non-persistent://geo/shop/live', subscription: 's', subType: 'Shared', consumerId: 1n, requestId: 2n });
  t.match(await client.next(), { type: 'TOPIC_MIGRATED' });
});

t.test('clusterMigrationAutoResourceCreation is off → the topic moves without creating its subscriptions in the new cluster', async (t) => {
  const { a, b } = await testClusters(t, ['a', 'b'], () => ({ config: { clusterMigrationAutoResourceCreation: false } }));
  await (await a.topic('orders')).createSubscription('s', 'earliest');
  await a.publish('orders', 'early');
  await a.admin('POST', 'clusters/a/migrate?migrated=true', b.record);
  await until(async () => (await explained(a))?.code === 'migrated', 'the topic has moved', 20_000);
  t.same((await b.topic('orders')).subscriptionNames, []);
});
