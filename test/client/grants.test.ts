import { tokenOf } from '@daybook/broker/front-end/testing';
import t from 'tap';
import { namespace, numbers, topics } from './two-brokers.ts';
import { securedBrokers, statusOf } from './users.ts';

const multiRoles = 'org.apache.pulsar.broker.authorization.MultiRolesTokenAuthorizationProvider';

t.test('wildcards and lists of roles → count only with their settings', async (t) => {
  for (const isEnabled of [true, false]) {
    const { admin, clientOf } = await securedBrokers(
      t,
      isEnabled ? { authorizationAllowWildcardsMatching: true, authorizationProvider: multiRoles } : {},
    );
    await admin.post(`${namespace}/permissions/user-*`, ['consume']);
    await admin.post(`${topics}/t/permissions/*@shop`, ['consume']);
    const subjects = ['user-7', 'ann@shop', ['staff', 'user-1'], 'a-user-7', ['staff', 'sales']];
    const statuses = subjects.map(async (sub) => statusOf(clientOf(await tokenOf('', { sub: sub as string })).reader('t')));
    t.same(await Promise.all(statuses), [...Array(3).fill(isEnabled ? 200 : 403), 403, 403]);
  }
});

t.test('more topic grants than a record holds → they work, can be revoked, and leave room for policies', async (t) => {
  const { near, admin, clientOf } = await securedBrokers(t, { forceDeleteNamespaceAllowed: true });
  const role = (name: string) => name.padStart(200, 'r');
  const given = Object.fromEntries(numbers(500).map((name) => [`persistent://public/big/t${name}`, { [role(name)]: ['consume'] }]));
  await admin.put('namespaces/public/big', { auth_policies: { destination_auth: given } });
  const read = async (name: string, topic = name) => clientOf(await tokenOf(role(name))).reader(`public/big/t${topic}`);
  const connectedBefore = await read('1');
  await Promise.all(numbers(200).map((name) => admin.post(`persistent/public/big/u${name}/permissions/${role(name)}`, ['consume'])));
  t.ok((await near.store.get('/admin/policies/public/big')).value.length < 4000);
  await admin.post('namespaces/public/big/messageTTL', 60);
  const shown = async () => ((await admin.get('namespaces/public/big')) as { auth_policies: { destination_auth: object } }).auth_policies;
  t.same([Object.keys((await shown()).destination_auth).length, 'shardsId' in (await shown())], [700, false]);
  t.same([await statusOf(read('2')), await statusOf(read('2', '3'))], [200, 403]);
  await admin.delete(`persistent/public/big/t1/permissions/${role('1')}`);
  await t.rejects(connectedBefore.receive(), { status: 403 });
  await admin.delete('persistent/public/big/t2?force=true');
  t.same(await admin.get('persistent/public/big/t2/permissions'), {});
  await admin.delete('namespaces/public/big?force=true');
  t.same(await near.store.children('/daybook/topic-grants'), []);
});

t.test('the mode Private → a role reaches its own subscription and sees nobody else', async (t) => {
  const { admin, clientOf } = await securedBrokers(t);
  await admin.post(`${namespace}/subscriptionAuthMode`, 'Private');
  await admin.post(`${namespace}/permissions/7`, ['consume', 'produce']);
  await admin.put(`${topics}/t/subscription/71`);
  const user = clientOf(await tokenOf('7'));
  await Promise.all([user.consumer('t', '7'), user.reader('t'), user.producer('t')]);
  await user.admin.post(`${topics}/t/subscription/7/skip_all`);
  const refused = [user.consumer('t', '71'), user.admin.post(`${topics}/t/subscription/71/skip_all`), user.admin.get(topics)];
  for (const path of ['stats', 'subscriptions', 'internalStats']) refused.push(user.admin.get(`${topics}/t/${path}`));
  for (const status of await Promise.all(refused.map(statusOf))) t.ok(status === 401 || status === 403);
});
