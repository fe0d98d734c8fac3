import { frontEndUnderTest } from '@daybook/broker/front-end/testing';
import { Client, type TopicStats } from '@daybook/client';
import t from 'tap';

t.test('admin calls by the paths of the documentation → names are put in, and answers have their types', async (t) => {
  const { base } = await frontEndUnderTest(t);
  const client = new Client(`http://${base}`);
  t.teardown(() => client.close({ timeoutMs: 100 }));
  const { admin } = client;
  const topic = 'orders/2 ü?';
  await t.rejects(admin.get('persistent/{tenant}/{namespace}/{topic}/stats', { topic }), { code: 'BAD_ARGUMENT', message: /is not a topic/ });
  const odd = 'public/default/{odd} ü?';
  await client.producer(odd).send('x');
  const subscription = 'a/b';
  await admin.put('persistent/{tenant}/{namespace}/{topic}/subscription/{subscription}', 'earliest', { topic: odd, subscription });
  const stats: TopicStats = await admin.get('persistent/{tenant}/{namespace}/{topic}/stats', { topic: odd, excludePublishers: true });
  t.same([stats.msgInCounter, stats.publishers, stats.subscriptions[subscription]?.msgBacklog], [1, [], 1]);
  const left: string[] = await admin.get('persistent/{tenant}/{namespace}/{topic}/subscriptions', { topic: odd, timeoutMs: 5_000 });
  t.same(left, [subscription]);
  const { brokers }: { brokers: string[] } = { brokers: await admin.get('brokers') };
  t.same(brokers, [base]);

  await admin.post('namespaces/{tenant}/{namespace}/{policy}', true, { tenant: 'public', namespace: 'default', policy: 'deduplication' });
  t.equal(await admin.get('namespaces/public/default/deduplication'), true, 'complete paths do as well');
  const live = 'non-persistent://public/default/live';
  await client.consumer(live, 's').ready();
  t.same(await admin.get('persistent/{tenant}/{namespace}/{topic}/subscriptions', { topic: live }), ['s']);
  await admin.delete('persistent/{tenant}/{namespace}/{topic}', { topic: odd, force: true });
  t.same(await admin.get('persistent/{tenant}/{namespace}', { tenant: 'public', namespace: 'default' }), []);

  // @ts-expect-error
  await t.rejects(admin.get('persistent/{tenant}/{namespace}/{topic}/stats'), { code: 'BAD_ARGUMENT', message: /parameter topic is missing/ });
  // @ts-expect-error
  await t.rejects(admin.get('tenants/{tenant}', { topic }), { code: 'BAD_ARGUMENT', message: /parameter tenant is missing/ });
  // @ts-expect-error
  await t.rejects(admin.get('nothing/{like}/this', { like: 'x' }), { code: 'REFUSED', status: 404 });
});
