import { Client } from '@daybook/client';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { TwoBrokers } from './jumping-cluster.ts';

async function keysBelow(store, path) {
  const children = (await store.children(path || '/')).map((name) => `${path}/${name}`);
  return [...children, ...(await Promise.all(children.map((child) => keysBelow(store, child)))).flat()];
}

t.test('a tenant that has used many features is deleted -> no metadata key has its name', async (t) => {
  const cluster = await TwoBrokers.start();
  const client = new Client(cluster.urls[0]);
  t.teardown(() => client.close({ timeoutMs: 100 }).then(() => cluster.close()));
  const { admin } = client;
  await admin.put('tenants/visitor', { allowedClusters: await admin.get('clusters') });
  await admin.put('namespaces/visitor/n');
  await admin.post('namespaces/visitor/n/deduplication', true);
  await admin.put(`namespaces/visitor/n/0x00000000_0x40000000/unload?destinationBroker=${cluster.brokers[1].base}`);
  await admin.put('persistent/visitor/n/parts/partitions', 2);
  await admin.put('scalable/visitor/n/segments');
  for (const local of ['plain', 'parts', 'segments']) {
    const topic = `persistent://visitor/n/${local}`;
    await admin.post(`schemas/visitor/n/${local}/schema`, { type: 'STRING', schema: '', properties: {} });
    const consumer = await client.consumer(topic, 's');
    const producer = await client.producer(topic);
    await producer.send('x', { key: 'k' });
    const message = await consumer.receive({ timeoutMs: 20_000 });
    await client.transaction(async (transaction) => {
      await transaction.send(producer, 'y', { key: 'k' });
      await transaction.ack(message);
    });
    await Promise.all([consumer.close(), producer.close()]);
  }
  await admin.put('persistent/visitor/n/plain/compaction');
  await until(async () => (await admin.get('persistent/visitor/n/plain/compaction')).status === 'SUCCESS');
  for (let number = 0; number < 100; number++) {
    await admin.put(`persistent/visitor/n/many-${number}`);
    await admin.post(`persistent/visitor/n/many-${number}/permissions/role`, ['produce']);
  }
  await admin.delete('tenants/visitor?force=true');
  const keys = await keysBelow(cluster.brokers[0].store, '');
  t.ok(keys.includes('/admin/policies/public'));
  t.same(
    keys.filter((key) => key.includes('visitor')),
    [],
  );
});
