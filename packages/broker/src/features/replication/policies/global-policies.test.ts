// Level: integration

import { paths } from '@daybook/metadata';
import { parseTopicName } from '@daybook/proto';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { type GeoCluster, testClusters } from '../testing/test-clusters.ts';

const path = 'persistent/geo/shop/t';
const delivered = (cluster: GeoCluster): Promise<unknown> =>
  until(async () => (await cluster.server.store.children(paths.policyChanges)).length === 0, 'no waiting changes', 20_000);

t.test('global policies → set and removed in the other cluster, where a local one overrides them; others stay', async (t) => {
  const { a, b } = await testClusters(t, ['a', 'b']);
  await a.replicateTo('b');
  await b.replicateTo('a');
  await a.admin('PUT', `${path}/partitions`, 2);
  await a.admin('POST', `${path}/messageTTL?isGlobal=true`, 600);
  await a.admin('POST', `${path}/s%2F1/dispatchRate?isGlobal=true`, { dispatchThrottlingRateInMsg: 7 });
  await a.admin('POST', `${path}/backlogQuota?isGlobal=true&backlogQuotaType=message_age`, { limitTime: 9, policy: 'producer_exception' });
  await a.admin('POST', `${path}/replication?isGlobal=true`, ['a', 'b']);
  await a.admin('POST', `${path}/maxProducers`, 3);
  await delivered(a);
  const stored = async (): Promise<string[]> =>
    Object.keys((await b.server.broker.partitionedTopics.find(parseTopicName('geo/shop/t')))?.policies ?? {});
  t.equal((await stored()).length, 3);
  t.match(await b.admin('GET', `${path}/s%2F1/dispatchRate?isGlobal=true`), { dispatchThrottlingRateInMsg: 7 });
  t.match(await b.admin('GET', `${path}/backlogQuotaMap?isGlobal=true`), { message_age: { limitTime: 9 } });
  t.equal(await b.admin('GET', `${path}/messageTTL?applied=true`), 600);
  await b.admin('POST', `${path}/messageTTL`, 50);
  t.equal(await b.admin('GET', `${path}/messageTTL?applied=true`), 50);
  await b.admin('DELETE', `${path}/messageTTL?isGlobal=true`);
  await delivered(b);
  t.equal(await a.admin('GET', `${path}/messageTTL?isGlobal=true`), undefined);
});

t.test('the remote is down while a policy changes twice, and the source restarts → the last value arrives', async (t) => {
  const { a, b } = await testClusters(t, ['a', 'b']);
  await a.replicateTo('b');
  await a.admin('POST', 'clusters/b', {});
  await a.admin('PUT', path);
  for (const count of [1, 2]) await a.admin('POST', `${path}/maxConsumers?isGlobal=true`, count);
  await a.stop();
  await a.start();
  await a.admin('POST', 'clusters/b', b.record);
  await a.publish('t', 'm');
  await delivered(a);
  t.equal(await b.admin('GET', `${path}/maxConsumers?isGlobal=true`), 2);
});
