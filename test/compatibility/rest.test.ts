import { frontEndUnderTest } from '@daybook/broker/front-end/testing';
import { Client } from '@daybook/client';
import t from 'tap';

t.test('REST errors: `code` is an integer for Pulsar’s Go admin client and a string for other clients', async (t) => {
  const { base } = await frontEndUnderTest(t);
  const errorFor = async (agent: string) => (await fetch(`http://${base}/admin/v2/tenants/absent`, { headers: { 'user-agent': agent } })).json();
  const usual = await errorFor('Go-http-client/1.1');
  t.match(usual, { reason: String, code: /NOT_FOUND/ });
  t.strictSame(await errorFor('None'), { reason: usual.reason, code: 404 });
});

t.test('DELETE permissions → revokes the grants of that level only', async (t) => {
  const { admin } = new Client(`http://${(await frontEndUnderTest(t)).base}`);
  const namespace = 'namespaces/public/default/permissions';
  const topic = 'persistent/public/default/orders/permissions';
  await admin.put('persistent/public/default/orders');
  await t.resolves(admin.delete(topic));
  await admin.post(`${namespace}/clerk`, ['consume']);
  await admin.post(`${namespace}/subscription/billing`, ['clerk']);
  await admin.post(`${topic}/shop`, ['produce']);
  await admin.delete(topic);
  t.same(await admin.get(topic), { clerk: ['consume'] });
  await admin.delete(namespace);
  t.same(await admin.get(namespace), {});
  t.same(await admin.get(`${namespace}/subscription`), { billing: ['clerk'] }, 'restrictions stay');
});
