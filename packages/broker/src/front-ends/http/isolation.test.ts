import { parseTopicName } from '@daybook/proto';
import t from 'tap';
import { bundlesOf, splitBundle } from '../../cluster/policies/bundles.ts';
import { bundleLoads } from '../../topics/metrics/topic-metrics.ts';
import { frontEndUnderTest, rest, TestClient } from '../shared/testing/front-end-under-test.ts';

t.test(
  'isolation policies over REST: a namespace is served by the brokers that are named; none of them is up → 503 that says so; others go on',
  async (t) => {
    const near = await frontEndUnderTest(t);
    const far = await frontEndUnderTest(t, { cluster: near.cluster });
    const policy = '/admin/v2/clusters/standalone/namespaceIsolationPolicies/p';
    const bind = (primary: string) => {
      const auto_failover_policy = { policy_type: 'min_available', parameters: { min_limit: '1', usage_threshold: '100' } };
      return rest(
        near.base,
        'POST',
        policy,
        JSON.stringify({ namespaces: ['public/bound'], primary: [primary], secondary: [], auto_failover_policy }),
      );
    };
    const ownerOf = async (topic: string) => (await rest(near.base, 'GET', `/lookup/v2/topic/persistent/${topic}`)).json as { httpUrl?: string };
    t.equal((await rest(near.base, 'PUT', '/admin/v2/namespaces/public/bound')).status, 204);
    t.equal((await bind('(')).status, 412);
    t.equal((await bind(far.base)).status, 204);
    // Brokers remember the rules for a second.
    const topics = Array.from({ length: 20 }, (_, index) => `t${index}`);
    while (!(await Promise.all(topics.map((name) => ownerOf(`public/bound/${name}`)))).every(({ httpUrl }) => httpUrl === `http://${far.base}`))
      await new Promise((resolve) => setTimeout(resolve, 50));
    for (const name of topics) t.equal((await ownerOf(`public/default/${name}`)).httpUrl, `http://${near.base}`);
    const producer = await TestClient.open(near.base, 'producer/persistent/public/bound/t');
    producer.send({ payload: '' });
    t.match(await producer.take(1), [{ result: 'ok' }]);
    t.ok(far.broker.topics.served().some(({ name }) => name.full === 'persistent://public/bound/t'));

    const brokers = `/admin/v2/clusters/standalone/namespaceIsolationPolicies/brokers`;
    const bound = { brokerName: far.base, policyName: 'p', namespaceRegex: ['public/bound'], primary: true, isPrimary: true };
    const free = { brokerName: near.base, namespaceRegex: [], primary: false, isPrimary: false };
    t.same(new Set((await rest(near.base, 'GET', brokers)).json as object[]), new Set([bound, free]));
    t.same((await rest(near.base, 'GET', `${brokers}/${far.base}`)).json, bound);
    t.equal((await rest(near.base, 'POST', policy, JSON.stringify({ primary: [far.base] }))).status, 204);
    t.same((await rest(near.base, 'GET', `${brokers}/${far.base}`)).json, { ...bound, namespaceRegex: [] }, 'a policy for no namespace');

    await bind('nobody:1');
    let refused = await rest(near.base, 'GET', '/lookup/v2/topic/persistent/public/bound/new');
    while (refused.status === 200) refused = await rest(near.base, 'GET', `/lookup/v2/topic/persistent/public/bound/${Math.random()}`);
    t.match(refused, { status: 503, text: /isolation policy/ });
    t.ok((await ownerOf('public/default/t')).httpUrl);
  },
);

t.test('anti-affinity groups over REST: the namespaces that have one → listed; not when they leave it, or are deleted', async (t) => {
  const { base, broker } = await frontEndUnderTest(t);
  const names = ['public/a', 'public/b', 'public/c'];
  for (const name of names) {
    await rest(base, 'PUT', `/admin/v2/namespaces/${name}`);
    t.equal((await rest(base, 'POST', `/admin/v2/namespaces/${name}/antiAffinity`, '"g"')).status, 204);
  }
  const listed = async () => (await rest(base, 'GET', '/admin/v2/namespaces/standalone/antiAffinity/g')).json;
  t.same(await listed(), names);
  t.equal((await broker.directory.antiAffinityGroups()).get('g')?.get('public/a')?.length, 4, 'with their bundles');
  await rest(base, 'DELETE', '/admin/v2/namespaces/public/a/antiAffinity');
  await rest(base, 'DELETE', '/admin/v2/namespaces/public/b');
  t.same(await listed(), ['public/c']);
});

t.test('a bundle with only a non-persistent topic → the load balancer sees it', async (t) => {
  const { broker } = await frontEndUnderTest(t);
  const { name } = await broker.topics.load(parseTopicName('non-persistent://public/default/t'), { create: true });
  t.same([...bundleLoads(broker.topics, 0).keys()], [`public/default/${broker.topics.bundleOf(name)}`]);
});

t.test('a split is interrupted before its unload → the owner unloads that bundle, and no other', async (t) => {
  const { topics, directory } = (await frontEndUnderTest(t)).broker;
  const names = Array.from({ length: 20 }, (_, index) => parseTopicName(`t${index}`));
  for (const name of names) await topics.load(name, { create: true });
  const range = topics.bundleOf(names[0]);
  const others = names.filter((name) => topics.bundleOf(name) !== range);
  const at = Number.parseInt(range, 16) + 1;
  await directory.updateNamespace('public/default', (before) => ({ ...before, bundles: splitBundle(bundlesOf(before, 1), range, [at]) }));
  await topics.refreshPolicies('public/default');
  await topics.unloadSplitBundles();
  t.not(others.length, 0);
  t.same(
    names.filter((name) => topics.isLoaded(name)),
    others,
  );
});
