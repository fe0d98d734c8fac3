import { MemoryObjectStore } from '@daybook/broker/testing';
import t from 'tap';
import { TopicExport } from './export-topic.ts';
import { importTopic } from './import-topic.ts';
import { Repository } from './repository.ts';
import { restoreBackup } from './restore-backup.ts';
import { takeBackup } from './take-backup.ts';
import { silent, site } from './testing/site.ts';

const path = 'scalable/public/default/orders';

t.test('a scalable topic that splits during its backup is restored without a gap, and exported as one log', async (t) => {
  const from = await site(t);
  const to = await site(t, { clusterName: 'other' });
  await from.admin.put(path);
  await from.admin.put(`${path}/subscriptions/s`);
  await from.admin.post(`${path}/autoScalePolicy`, { maxSegments: 7 });
  const producer = from.client.producer('orders');
  await producer.send('0', { key: 'k' });
  const split = async () => {
    await producer.send('1', { key: 'k' });
    await from.admin.post(`${path}/split/0`);
    await producer.send('2', { key: 'k' });
  };
  from.calls.at(/backup\/definitions/, split, 2);
  const parts = { repository: new Repository(new MemoryObjectStore(), ''), progress: silent };
  await takeBackup({ ...parts, calls: from.calls });
  await restoreBackup({ ...parts, calls: to.calls });
  t.same(await to.admin.get(path), await from.admin.get(path));
  await to.client.producer('orders').send('3', { key: 'k' });
  t.same((await to.backlog(4, 'orders', 's')).sort(), ['0', '1', '2', '3']);

  let lines = '';
  for await (const chunk of new TopicExport(to.calls, 'topic://public/default/orders', silent).chunks()) lines += chunk;
  t.match(lines, /"partitions":0.*"0".*"1".*"2".*"3"/s);
});

t.test('an import into a scalable topic puts each key where producers will, and is not repeated after a split', async (t) => {
  const { admin, client, calls } = await site(t);
  const keys = Array.from({ length: 30 }, (_, index) => `k${index}`);
  const folder = t.testdir({ 'keys.jsonl': keys.map((key, at) => JSON.stringify({ key, text: 'imported', partition: at % 3 })).join('\n') });
  const run = (name = 'orders') => importTopic({ calls, topic: name, file: { path: `${folder}/keys.jsonl`, name: 'keys' }, progress: silent });
  await admin.put(`${path}?numInitialSegments=4`);
  await admin.put(`${path}/subscriptions/s`);
  t.equal(await run(), 30);
  const backlogs = async () =>
    Object.values((await admin.get('persistent/public/default/orders/partitioned-stats')).partitions).map(
      (one) => one.subscriptions.s.backlogMessages,
    );
  const imported = await backlogs();
  const producer = client.producer('orders');
  await Promise.all(keys.map((key) => producer.send('sent', { key })));
  t.same(
    await backlogs(),
    imported.map((count) => 2 * count),
  );
  await admin.post(`${path}/split/0`);
  t.equal(await run(), undefined);
  t.equal(await run('topic://public/default/new'), 30);
  t.equal((await admin.get('scalable/public/default/new')).epoch, 0);
});
