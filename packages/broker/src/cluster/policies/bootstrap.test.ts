import { parseTopicName } from '@daybook/proto';
import t from 'tap';
import { frontEndUnderTest, rest } from '../../front-ends/shared/testing/front-end-under-test.ts';

t.test('a restart under another clusterName → it has a record, and the documented steps move a tenant to it', async (t) => {
  const first = await frontEndUnderTest(t);
  await first.frontEnd.close();
  await first.broker.close();
  const { base, broker } = await frontEndUnderTest(t, { cluster: first.cluster, config: { clusterName: 'db' } });
  const topic = await broker.topics.load(parseTopicName('orders'), { create: true });
  t.same(topic.explain().replication ?? {}, {}, 'the old name is no remote cluster');
  const post = (path: string, body: unknown) => rest(base, 'POST', `/admin/v2/${path}`, JSON.stringify(body));
  const allow = (...allowedClusters: string[]) => post('tenants/public', { allowedClusters });
  t.match(await allow('db'), { status: 412, json: { reason: /^Active namespaces: .*public\/default include standalone/ } });
  t.match(await allow('standalone', 'db'), { status: 204 });
  t.ok((await post('namespaces/public/default/replication', ['db'])).status < 300);
  t.match(await allow('db'), { status: 204 });
});
