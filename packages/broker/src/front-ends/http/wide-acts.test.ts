import { parseTopicName } from '@daybook/proto';
import t from 'tap';
import { frontEndUnderTest, rest, TestClient } from '../shared/testing/front-end-under-test.ts';
import { play } from './testing/play.ts';

const subscriptionsOf = async (base: string, topic: string) => (await rest(base, 'GET', `/admin/v2/persistent/public/default/${topic}/stats`)).json;

t.test('REST: acts on a whole namespace, or one of its bundles → done by every broker that serves its topics', async (t) => {
  // Who gets a bundle is drawn: with many of them both brokers get some.
  const config = { defaultNumberOfNamespaceBundles: 64 };
  const near = await frontEndUnderTest(t, { config });
  const far = await frontEndUnderTest(t, { cluster: near.cluster, config });
  const topics = Array.from({ length: 32 }, (_, i) => `t${i}`);
  for (const topic of topics) {
    await play(t, near.base, [
      ['PUT', `persistent/public/default/${topic}`, undefined, 204],
      ['PUT', `persistent/public/default/${topic}/subscription/s`, '"earliest"', 204],
      ['PUT', `persistent/public/default/${topic}/subscription/other`, '"earliest"', 204],
    ]);
    const producer = await TestClient.open(near.base, `producer/persistent/public/default/${topic}`);
    producer.send({ payload: '', context: '1' });
    t.match(await producer.take(1), [{ result: 'ok' }]);
    producer.socket.close();
  }
  t.ok(near.broker.topics.served().length > 0 && far.broker.topics.served().length > 0, 'both serve some');
  await play(t, near.base, [['POST', 'namespaces/public/default/clearBacklog/s', undefined, 204]]);
  for (const topic of topics) {
    t.match(await subscriptionsOf(near.base, topic), { subscriptions: { s: { msgBacklog: 0 }, other: { msgBacklog: 1 } } }, topic);
  }
  await play(t, near.base, [
    ['POST', 'namespaces/public/default/unsubscribe/other', undefined, 204],
    ['PUT', 'namespaces/public/default/unload', undefined, 204],
  ]);
  t.same([...near.broker.topics.served(), ...far.broker.topics.served()], []);
  for (const topic of topics) t.strictSame((await rest(near.base, 'GET', `/admin/v2/persistent/public/default/${topic}/subscriptions`)).json, ['s']);
});

t.test('REST: a bundle is split → its topics are served under the new ones, with their messages', async (t) => {
  const { base, broker } = await frontEndUnderTest(t);
  const name = parseTopicName('orders');
  await broker.topics.create(name, new Map());
  const before = broker.topics.bundleOf(name);
  await play(t, base, [
    ['PUT', `namespaces/public/default/${before}/split?splitAlgorithmName=none`, undefined, 412],
    ['PUT', `namespaces/public/default/${before}/split`, undefined, 204],
    ['PUT', `namespaces/public/default/${before}/split`, undefined, 412, { reason: /^Invalid upper boundary for bundle public\/default/ }],
    ['GET', 'namespaces/public/default/bundles', undefined, 200, { numBundles: 5 }],
    ['GET', 'persistent/public/default/orders/stats', undefined, 200],
    ['DELETE', 'namespaces/public/default/nonsense', undefined, 412, { reason: 'Invalid bundle range: nonsense' }],
  ]);
  const after = broker.topics.bundleOf(name);
  t.not(after, before);
  await play(t, base, [
    ['DELETE', `namespaces/public/default/${after}`, undefined, 409, { reason: 'Cannot delete non empty bundle' }],
    ['GET', `namespaces/public/default/${after}/topicHashPositions`, undefined, 200, { topicHashPositions: { [name.full]: Number } }],
  ]);
});

t.test(
  'REST: a setting is changed for all brokers → it holds at once, over what they were started with; what is no value of it is refused',
  async (t) => {
    const near = await frontEndUnderTest(t);
    const far = await frontEndUnderTest(t, { cluster: near.cluster });
    const held = async (expected: unknown) => {
      for (let tries = 0; tries < 200; tries++) {
        if ([near, far].every(({ broker }) => broker.policies.max_producers_per_topic === expected)) return;
        await new Promise((resolve) => setImmediate(resolve));
      }
      t.fail(`max_producers_per_topic is not ${expected} everywhere`);
    };
    await play(t, near.base, [
      ['GET', 'brokers/configuration', undefined, 200, near.broker.settings.names],
      ['POST', 'brokers/configuration/maxProducersPerTopic/1', undefined, 200],
      ['GET', 'brokers/configuration/values', undefined, 200, { maxProducersPerTopic: '1' }],
      ['POST', 'brokers/configuration/maxProducersPerTopic/many', undefined, 412, { reason: /maxProducersPerTopic cannot be "many"/ }],
      ['POST', 'brokers/configuration/clusterName/x', undefined, 412, { reason: "Can't update non-dynamic configuration" }],
    ]);
    await held(1);
    const first = await TestClient.open(near.base, 'producer/persistent/public/default/t');
    await t.rejects(TestClient.open(near.base, 'producer/persistent/public/default/t'), /reached max producers limit/);
    await play(t, far.base, [['DELETE', 'brokers/configuration/maxProducersPerTopic', undefined, 200]]);
    await held(0);
    await TestClient.open(near.base, 'producer/persistent/public/default/t');
    first.socket.close();
  },
);

t.test('REST: what is kept for tools, and what a broker serves', async (t) => {
  const { base, broker } = await frontEndUnderTest(t);
  await broker.topics.create(parseTopicName('orders'), new Map());
  await play(t, base, [
    ['GET', 'resource-quotas', undefined, 200, { msgRateIn: 40, dynamic: true }],
    ['POST', 'resource-quotas/public/default/0x00000000_0x40000000', '{"msgRateIn":1}', 204],
    ['GET', 'resource-quotas/public/default/0x00000000_0x40000000', undefined, 200, { msgRateIn: 1 }],
    ['PUT', 'resourcegroups/rg', '{"publishRateInMsgs":10}', 204],
    ['POST', 'namespaces/public/default/resourcegroup/none', undefined, 412],
    ['POST', 'namespaces/public/default/resourcegroup/rg', undefined, 204],
    ['GET', 'namespaces/public/default/resourcegroup', undefined, 200, /^rg$/],
    ['DELETE', 'resourcegroups/rg', undefined, 412, { reason: 'ResourceGroup is in use' }],
    ['DELETE', 'namespaces/public/default/resourcegroup', undefined, 204],
    ['DELETE', 'resourcegroups/rg', undefined, 204],
    ['GET', 'resourcegroups/rg', undefined, 404],
    ['POST', 'namespaces/public/default/antiAffinity', 'tills', 204],
    ['GET', 'namespaces/public/default/antiAffinity', undefined, 200, /^tills$/],
    ['POST', 'namespaces/public/default/antiAffinity', '"tills"', 204],
    ['GET', 'namespaces/public/default/antiAffinity', undefined, 200, /^"tills"$/],
    ['PUT', 'namespaces/public/default/properties', '{"a":"1"}', 204],
    ['PUT', 'namespaces/public/default/property/b/2', undefined, 204],
    ['GET', 'namespaces/public/default/properties', undefined, 200, { a: '1', b: '2' }],
    ['PUT', 'namespaces/public/default/properties', '"x"', 400],
    ['POST', 'namespaces/public/default/replication', '["elsewhere"]', 403],
    ['GET', 'broker-stats/topics', undefined, 200, { 'public/default': Object }],
    ['GET', 'broker-stats/allocator-stats/default', undefined, 200, { usedHeapMemory: Number, directArenas: [] }],
    ['GET', 'broker-stats/metrics', undefined, 200, [{ metrics: { brk_no_of_topics: 1 }, dimensions: { namespace: 'public/default' } }]],
  ]);
});
