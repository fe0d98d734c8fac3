// Level: integration

import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { TestClient } from '../../front-ends/shared/testing/front-end-under-test.ts';
import { testClusters } from './testing/test-clusters.ts';

t.setTimeout(120_000);

t.test('the largest payload with large properties is replicated', async (t) => {
  const { a, b } = await testClusters(t, ['a', 'b']);
  await a.replicateTo('b');
  await a.publish('orders', { payload: Buffer.alloc(5 * 2 ** 20), properties: [{ key: 'k', value: 'x'.repeat(60_000) }] }, 'next');
  await a.reaches('orders', 'b');
  t.equal((await b.stored('orders')).length, 2);
});

t.test('a replicator that counts as an ordinary producer shares no sequence ids with local producers', async (t) => {
  const { a, b } = await testClusters(t, ['a', 'b']);
  await b.admin('POST', 'tenants/geo', { adminRoles: [], allowedClusters: ['b'] });
  await b.admin('DELETE', 'clusters/a');
  await b.admin('POST', 'namespaces/geo/shop/deduplication', true);
  await a.replicateTo('b');
  const message = (payload) => ({ payload, producerName: 'app', sequenceId: BigInt(payload[1]) });
  await b.publish('orders', message('b0'));
  await a.publish('orders', message('a0'), message('a1'));
  await a.reaches('orders', 'b');
  await b.publish('orders', message('b0'), message('b1'));
  t.same(await b.texts('orders'), ['b0', 'a0', 'a1', 'b1']);
});

t.test('the dead letter of a replicated message is replicated, and so is its redrive', async (t) => {
  const { a, b } = await testClusters(t, ['a', 'b']);
  await a.replicateTo('b');
  await b.replicateTo('a');
  await a.admin('PUT', 'persistent/geo/shop/orders-s-DLQ/subscription/s');
  const query = 'subscriptionType=Shared&maxRedeliverCount=1&negativeAckRedeliveryDelay=10';
  const consumer = await TestClient.open(a.server.base, `consumer/persistent/geo/shop/orders/s?${query}`);
  consumer.socket.on('message', (data) => consumer.send({ type: 'negativeAcknowledge', messageId: JSON.parse(data).messageId }));
  await b.publish('orders', 'm', { payload: 'n', replicateTo: ['a'] });
  await until(async () => (await b.texts('orders-s-DLQ')).length === 2, 'the dead letters');
  consumer.socket.close();
  await a.admin('POST', 'persistent/geo/shop/orders-s-DLQ/redrive', { subscription: 's' });
  await until(async () => (await b.texts('orders')).length === 4, 'the redriven messages');
  t.match(await b.stored('orders'), [{}, {}, { metadata: { replicatedFrom: 'a' } }]);
});
