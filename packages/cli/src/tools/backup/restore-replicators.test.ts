import { MemoryObjectStore } from '@daybook/broker/testing';
import t from 'tap';
import { Repository } from './repository.ts';
import { restoreBackup } from './restore-backup.ts';
import { takeBackup } from './take-backup.ts';
import { entry, namespace, silent, site, topics, until } from './testing/site.ts';

t.test('a restored replicator sends its backlog without a client, and does not become a subscription', async (t) => {
  const [from, to] = [await site(t), await site(t)];
  const remote = await site(t, { clusterName: 'b' }, undefined, { binary: { port: 0 } });
  const parts = { repository: new Repository(new MemoryObjectStore()), progress: silent };
  await remote.admin.put(`${topics}/orders/subscription/s`);
  await from.admin.put('clusters/b', {});
  await from.admin.post('tenants/public', { adminRoles: [], allowedClusters: ['standalone', 'b'] });
  await from.admin.put(`${topics}/orders/subscription/kept`);
  await from.publish('orders', [entry('before')]);
  await from.admin.post(`${namespace}/replication`, ['standalone', 'b']);
  await from.publish('orders', [entry('waiting')]);
  await from.calls.json('PUT', `${topics}/orders/subscription/deleted?replicated=true`);
  await from.calls.json('DELETE', `${topics}/orders/subscription/deleted`);
  await takeBackup({ ...parts, calls: from.calls });
  await restoreBackup({ ...parts, calls: to.calls });
  await to.admin.post('clusters/b', { brokerServiceUrl: remote.frontEnd.binary.urls.brokerServiceUrl });
  await until(async () => (await remote.stored('orders')).length > 0);
  await to.publish('orders', [entry('after')]);
  t.same(await remote.backlog(2, 'orders', 's'), ['waiting', 'after']);
  t.same(await to.admin.get(`${topics}/orders/subscriptions`), ['kept']);
  t.match((await to.load('orders')).log.properties.get('#deletedSubscriptions'), '"deleted"', 'a remote cluster cannot bring it back');
});
