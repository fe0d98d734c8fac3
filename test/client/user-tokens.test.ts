import { generateKeyPairSync } from 'node:crypto';
import { rest, TestClient, tokenOf } from '@daybook/broker/front-end/testing';
import { issueUserToken } from '@daybook/client/tokens';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { namespace, numbers, take, textsOf, topics } from './two-brokers.ts';
import { securedBrokers, statusOf, userToken } from './users.ts';

const both = ['produce', 'consume'];
const bearer = (token: string) => ({ authorization: `Bearer ${token}` });

for (const isMultiplexed of [true, false])
  t.test(`a user token, multiplexed: ${isMultiplexed} → its own topics and subscriptions, and nothing else`, async (t) => {
    const { admin, clientOf } = await securedBrokers(t);
    await admin.put(`${topics}/news/partitions`, 2);
    await admin.put(`${topics}/secret`);
    const permissions = [
      { topic: 'inbox-{role}', actions: both, subscriptions: ['own'] },
      { topic: 'public/default/news', actions: ['consume'], subscriptions: ['{role}'] },
    ];
    const user = clientOf(await userToken('7', permissions), { isMultiplexed });
    const inbox = await user.consumer('inbox-7', 'own');
    await user.producer('inbox-7').send('hello');
    t.same(textsOf(await take(1, inbox)), ['hello']);
    const [news] = await Promise.all([user.consumer('news', '7'), user.reader('news')]);
    await news.seek('earliest');
    await news.unsubscribe();
    await until(async () => ((await admin.get(`${topics}/news/subscriptions`)) as string[]).every((name) => name !== '7'));
    const refused = [
      user.consumer('news', '71'),
      user.producer('news'),
      user.reader('secret'),
      user.reader('inbox-71'),
      user.consumer(['inbox-7', 'secret'], 'own'),
      user.consumer({ pattern: 'persistent://public/default/inbox-7' }, 'own'),
      user.consumer('inbox-7', 'own', { deadLetters: { maxRetries: 1 } }),
      user.producer('inbox-7', { accessMode: 'ExclusiveWithFencing' }),
      user.transaction(() => {}),
    ];
    t.same(await Promise.all(refused.map(statusOf)), Array(refused.length).fill(403));
  });

t.test('a user token with the name of a superuser → no REST route but those of a client', async (t) => {
  const { near, admin } = await securedBrokers(t, { authorizationEnabled: false });
  await admin.put(`${topics}/t/subscription/s`);
  // Its event stream then ends.
  await admin.post(`${topics}/t/terminate`);
  const headers = bearer(await userToken('root', [{ topic: '*', actions: both, subscriptions: ['*'] }]));
  const { paths } = (await admin.call('GET', '/admin/v2/openapi.json')) as { paths: Record<string, object> };
  const names = { tenant: 'public', namespace: 'default', topic: 't', subscription: 's', domain: 'persistent' };
  const reached: string[] = [];
  for (const [pattern, methods] of Object.entries(paths))
    for (const method of Object.keys(methods)) {
      const path = pattern.replace(/\{(\w+)\}/g, (_, name) => names[name] ?? '1');
      const options = { headers, isUndescribed: true };
      const { status } = await rest(near.base, method.toUpperCase(), path, undefined, options);
      const isPublic = (await rest(near.base, method.toUpperCase(), path, undefined, { isUndescribed: true })).status !== 401;
      if (status !== 401 && status !== 403 && !isPublic) reached.push(`${method} ${pattern.replace(/\/\{tenant.*topic\}/, '/T')}`);
    }
  t.ok(Object.keys(paths).length > 100);
  t.same(reached.sort(), [
    'get /admin/v2/persistent/T/partitions',
    'get /admin/v2/schemas/T/schema',
    'get /admin/v2/schemas/T/schema/{version}',
    'get /lookup/v2/topic/{domain}/T',
    'get /topics/{domain}/T',
    'post /admin/v2/persistent/T/subscription/{subscription}/jobs/{id}/cancel',
    'post /admin/v2/schemas/T/version',
    'post /topics/{domain}/T',
    'post /topics/{domain}/T/partitions/{partition}',
  ]);
});

t.test('a malformed claim → 401 that names the place', async (t) => {
  const { clientOf } = await securedBrokers(t);
  const reasons = {
    'permissions\\[0\\].actions': { topic: 't', actions: ['admin'] },
    'permissions\\[0\\] .*Unrecognized key': { topic: 't', actions: both, filters: "key = 'a'" },
    'Invalid filter: expected': { topic: 't', actions: both, filter: 'key = a' },
    'only in the last part': { topic: 'public/*/t', actions: both },
    'without quotes': { topic: 't', actions: both, filter: "key = '{role}'" },
    'in each subscription': { topic: 't', actions: both, subscriptions: ['inbox'], filter: 'key = $role' },
    'put a separator': { topic: 't', actions: both, subscriptions: ['{role}*'] },
    'need the action "consume"': { topic: 't', actions: ['produce'], filter: "key = 'a'" },
  };
  for (const [reason, permission] of Object.entries(reasons))
    await t.rejects(
      clientOf(await userToken('u', [permission]))
        .reader('t')
        .ready(),
      { status: 401, message: new RegExp(reason) },
    );
  for (const name of ['*', 'a/b', "' OR key EXISTS OR key = '"])
    t.equal(await statusOf(clientOf(await userToken(name, [{ topic: 'inbox-{role}', actions: both }])).reader('inbox-x')), 403, name);
});

t.test("a tenant's issuer → signs only users of its tenant, until it is removed", async (t) => {
  const { admin, clientOf } = await securedBrokers(t);
  const { privateKey, publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const key = JSON.stringify({ kid: 'daybook:acme/web', ...privateKey.export({ format: 'jwk' }) });
  const tenant = { allowedClusters: await admin.get('clusters'), adminRoles: ['boss'] };
  await admin.put('tenants/acme', tenant);
  await admin.put('namespaces/acme/app');
  const issue = async (topic: string) => clientOf(await issueUserToken(key, { user: 'root', permissions: [{ topic, actions: ['consume'] }] }));
  t.equal(await statusOf((await issue('acme/app/t')).reader('acme/app/t')), 401);
  const boss = clientOf(await tokenOf('boss')).admin;
  const body = { publicKey: publicKey.export({ type: 'spki', format: 'pem' }) };
  t.equal(await statusOf(boss.put('tenants/public/issuers/web', body)), 403);
  t.equal(await statusOf(boss.put('tenants/acme/issuers/web', { publicKey: privateKey.export({ type: 'pkcs8', format: 'pem' }) })), 400);
  await boss.put('tenants/acme/issuers/web', body);
  await admin.post('tenants/acme', tenant);
  await t.rejects((await issue('public/default/t')).reader('t').ready(), { status: 401, message: /confined to the tenant acme/ });
  const reader = await (await issue('acme/app/t')).reader('acme/app/t');
  await boss.delete('tenants/acme/issuers/web');
  await t.rejects(reader.receive(), { status: 401, message: /issuer is not registered/ });
});

t.test('a renewed token → its rights apply to open sessions, and the others stay', async (t) => {
  const { root, clientOf } = await securedBrokers(t);
  const open = (topic: string, filter?: string) => ({ topic, actions: ['consume'], filter });
  let token = await userToken('u', [open('kept'), open('lost'), open('narrowed')]);
  const losses: string[] = [];
  const user = clientOf(() => token, { onConnection: ({ kind, of }) => kind === 'lost' && losses.push(of) });
  const [kept, lost, narrowed] = await Promise.all(['kept', 'lost', 'narrowed'].map((topic) => user.reader(topic)));
  token = await userToken('u', [open('kept'), open('narrowed', 'key = $role'), open('new')]);
  await user.reader('new');
  await t.rejects(lost.receive(), { status: 403 });
  await narrowed.ready();
  for (const topic of ['kept', 'narrowed']) for (const key of ['other', 'u']) await root.producer(topic).send(key, { key });
  t.same([textsOf(await take(2, kept)), textsOf(await take(1, narrowed))], [['other', 'u'], ['u']]);
  t.same(losses.sort(), ['reader of lost', 'reader of narrowed']);
});

for (const partitionsCount of [0, 2])
  t.test(
    `tabs share a subscription of ${partitionsCount} partitions, and one has a newer token → its filter applies, and the others get new tokens`,
    async (t) => {
      const { root, admin, clientOf } = await securedBrokers(t);
      if (partitionsCount > 0) await admin.put(`${topics}/t/partitions`, partitionsCount);
      const tokenWith = (keys: string, iat?: number, user = 'u') =>
        tokenOf(user, { iat, daybook: { permissions: [{ topic: 't', actions: both, subscriptions: ['s'], filter: `key IN (${keys})` }] } });
      const old = await tokenWith("'red'", 100);
      const newer = await tokenWith("'red', 'blue'", 200);
      const open = (token: string | (() => string), more = {}) => clientOf(token, more).consumer('t', 's', { type: 'Shared' });
      let current = old;
      let connectionsCount = 0;
      const renewing = await open(() => current, { onConnection: ({ kind }) => kind === 'connected' && connectionsCount++ });
      const fixed = await open(old);
      const unordered = [tokenWith("'blue'"), tokenWith("'blue'", 300, 'other')];
      for (const token of unordered) t.equal(await statusOf(open(await token)), 409);
      t.equal(await statusOf(open(await tokenWith("'blue'", 100))), 401, 'a token of the same second has to be renewed');
      current = newer;
      const newest = await open(newer);
      await t.rejects(fixed.receive(), { status: 401, message: /newer token/ });
      await until(() => connectionsCount === 2);
      await newest.close();
      await root.producer('t').send('to blue', { key: 'blue' });
      t.same(textsOf(await take(1, renewing)), ['to blue']);
    },
  );

t.test("a user's limits → connections, sessions, topics, subscriptions and rate", async (t) => {
  const { near, far, clientOf } = await securedBrokers(t);
  const permissions = [{ topic: '{role}.*', actions: both, subscriptions: ['tab-*'] }];
  const token = await userToken('u', permissions, { connections: 2, topics: 2, subscriptions: 2, messagesPerSecond: 20 });
  const user = clientOf(token);
  const count = (statuses: number[]) => statuses.filter((status) => status === 200).length;
  const created = await Promise.all(numbers(5).map((name) => statusOf(user.reader(`u.${name}`))));
  t.same([count(created), new Set(created)], [2, new Set([200, 403])]);
  const topic = `u.${created.indexOf(200)}`;
  t.equal(count(await Promise.all(numbers(5).map((name) => statusOf(user.consumer(topic, `tab-${name}`))))), 2);
  await t.rejects(
    clientOf(await userToken('v', permissions))
      .reader('v.0')
      .ready(),
    /token limit topics/,
  );

  const connect = () => TestClient.open(far.base, `reader/${topics}/${topic}`, bearer(token));
  const [first] = [await connect(), await connect()];
  await t.rejects(connect(), { status: 429 });
  first.socket.close();
  await until(async () => (await statusOf(connect())) === 200);

  const few = await TestClient.open(near.base, 'multiplex', bearer(await userToken('w', [{ topic: 't', actions: both }], { sessions: 1 })));
  for (const open of [1, 2]) few.send({ open, path: `/ws/v2/producer/${topics}/t` });
  t.match(await few.take(2), [{ refused: 2, status: 429 }, { opened: 1 }]);

  const producers = await Promise.all([user.producer(topic), user.producer(topic)]);
  await producers[0].sendAll(numbers(100));
  await t.rejects(producers[1].send('next', { timeoutMs: 300 }), { code: 'TIMEOUT' }, 'another producer of the user waits too');
});

t.test("a user's producer → cannot take the name or the sequence ids of another", async (t) => {
  const { root, admin, clientOf } = await securedBrokers(t);
  await admin.post(`${namespace}/deduplication`, true);
  const reader = await root.reader('t');
  const user = clientOf(await userToken('u', [{ topic: 't', actions: both }]));
  await user.admin.call('POST', `/topics/${topics}/t`, { producerName: 'billing', messages: [{ payload: 'x', sequenceId: 1e9 }] }).catch(() => {});
  await user.producer('t', { name: 'billing' }).send('of the user');
  await root.producer('t', { name: 'billing' }).send('of billing');
  t.same(textsOf(await take(2, reader)).slice(-2), ['of the user', 'of billing']);
});

t.test('stampSender → the authenticated name, on every front end and in batches', async (t) => {
  const { root, admin, clientOf } = await securedBrokers(t);
  await admin.put(`${topics}/parts/partitions`, 2);
  await admin.post(`${namespace}/stampSender`, true);
  const user = clientOf(await userToken('alice', [{ topic: '*', actions: both }]));
  const properties = { 'daybook.sender': 'root', 'daybook.originalSender': 'root', own: '1' };
  for (const topic of ['plain', 'parts']) {
    const reader = await root.reader(topic);
    await root.admin.call('POST', `/topics/${topics}/${topic}`, { messages: [{ payload: 'by root' }] });
    const producer = await user.producer(topic);
    await Promise.all(numbers(50).map((text) => producer.send(text, { properties })));
    await Promise.all(numbers(20).map((text) => producer.send(text)));
    await user.admin.call('POST', `/topics/${topics}/${topic}`, { messages: [{ payload: 'x', properties }] });
    const seen = (await take(72, reader)).map((message) => JSON.stringify(message.properties));
    t.same(
      [seen.length, new Set(seen)],
      [72, new Set(['{"daybook.sender":"root"}', '{"own":"1","daybook.sender":"alice"}', '{"daybook.sender":"alice"}'])],
    );
  }
});

t.test('offline users → no problem for doctor; many other idle subscriptions → one', async (t) => {
  const { root, admin, clientOf } = await securedBrokers(t);
  for (const name of numbers(12)) {
    const user = clientOf(await userToken(name, [{ topic: 'users', actions: both, subscriptions: ['{role}'] }]));
    await (await user.consumer('users', name)).close();
    await admin.put(`${topics}/services/subscription/${name}`);
  }
  for (const topic of ['users', 'services']) await root.producer(topic).send('x');
  const summaries = async () => {
    const { problems } = (await admin.get('broker-stats/cluster/problems?minAgeSeconds=0')) as { problems: { kind: string; summary: string }[] };
    return problems.filter(({ kind }) => kind === 'no-consumers').map(({ summary }) => summary);
  };
  t.same(await summaries(), ['12 subscriptions of public/default/services have a backlog and no consumers']);
  await admin.post(`${namespace}/subscriptionAuthMode`, 'Private');
  await until(async () => (await summaries()).length === 0);
});
