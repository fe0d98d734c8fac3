import { generateKeyPairSync } from 'node:crypto';
import { rest, tokenOf } from '@daybook/broker/front-end/testing';
import { recordSchema } from '@daybook/client';
import { issueUserToken } from '@daybook/client/tokens';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { createTopic, shapes } from './shapes.ts';
import { take, textsOf, topics } from './two-brokers.ts';
import { securedBrokers, statusOf, userToken } from './users.ts';

const both = ['produce', 'consume'] as const;

t.test('a token function that grants the open topics → 150 tickets in turn, and a slow token loses none', async (t) => {
  const { root, clientOf } = await securedBrokers(t);
  const asked: string[][] = [];
  let gate: Promise<unknown> | undefined;
  const token = async ({ topics: wanted }) => {
    asked.push(wanted);
    await gate;
    const permissions = wanted.filter((topic) => !topic.endsWith('secret')).map((topic) => ({ topic, actions: both }));
    return userToken('ann', permissions, { sessions: 10_000 });
  };
  const page = clientOf(token as never);
  const room = await page.reader('room');
  for (let ticket = 0; ticket < 150; ticket++) await (await page.reader(`ticket-${ticket}`)).close();
  t.ok(asked.every((wanted) => wanted.length <= 3 && wanted[0] === 'persistent://public/default/room'));
  t.equal(await statusOf(page.reader('secret')), 403);

  const { promise, resolve } = withResolvers();
  gate = promise;
  const askedCount = asked.length;
  const first = page.reader('first');
  await until(() => asked.length > askedCount);
  const later = [page.reader('second'), page.producer('third')];
  resolve();
  t.same(await Promise.all([first, ...later].map(statusOf)), [200, 200, 200]);
  t.equal(asked.length, askedCount + 2);
  await root.producer('room').send('still here');
  t.same(textsOf(await take(1, room)), ['still here']);
});

function withResolvers() {
  let resolve = () => {};
  const promise = new Promise<void>((given) => {
    resolve = given;
  });
  return { promise, resolve };
}

for (const kind of ['plain', 'partitioned', 'scalable'])
  t.test(`publishKeys on a ${kind} topic → other keys fail one by one, over WebSocket and REST`, async (t) => {
    const { near, root, admin, clientOf } = await securedBrokers(t);
    if (kind === 'partitioned') await admin.put(`${topics}/marks/partitions`, 3);
    if (kind === 'scalable') await admin.put('scalable/public/default/marks?numInitialSegments=2');
    const reader = await root.reader('marks');
    await root.admin.post('schemas/public/default/marks/schema', { type: 'STRING', schema: '', properties: {} });
    const token = await userToken('ann', [{ topic: 'marks', actions: ['produce'], publishKeys: ['{role}', '{role}/*'] }]);
    const producer = await clientOf(token).producer('marks');
    const keys = ['ann', 'ann', 'bob', 'bob', undefined, undefined, 'anna', 'ann/phone'];
    const sent = await Promise.allSettled(keys.map((key) => producer.send(String(key), key === undefined ? {} : { key })));
    t.same(
      keys.filter((_, index) => sent[index]?.status === 'fulfilled'),
      ['ann', 'ann', 'ann/phone'],
    );
    t.match(sent[2], { reason: { code: 'SEND_FAILED', message: /only with the keys ann, ann\/\*/ } });
    const headers = { authorization: `Bearer ${token}` };
    const post = (key: string) =>
      rest(near.base, 'POST', `/topics/${topics}/marks`, JSON.stringify({ messages: [{ payload: key, key }] }), { headers });
    t.match(JSON.stringify(await post('bob')), /only with the keys/);
    t.equal((await post('ann/rest')).status, 200);
    t.same(textsOf(await take(4, reader)).sort(), ['ann', 'ann', 'ann/phone', 'ann/rest']);
  });

t.test("a tenant's admin revokes a user → its sockets close on every broker, and no token helps until that is lifted", async (t) => {
  const { near, far, admin, clientOf } = await securedBrokers(t);
  const { privateKey, publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const tokens = new Map<string, (user: string) => Promise<string>>();
  for (const tenant of ['acme', 'other']) {
    await admin.put(`tenants/${tenant}`, { adminRoles: [`${tenant}-admin`], allowedClusters: await admin.get('clusters') });
    await admin.put(`namespaces/${tenant}/app`);
    await admin.put(`tenants/${tenant}/issuers/web`, { publicKey: publicKey.export({ type: 'spki', format: 'pem' }) });
    const key = JSON.stringify({ kid: `daybook:${tenant}/web`, ...privateKey.export({ format: 'jwk' }) });
    tokens.set(tenant, (user) => issueUserToken(key, { user, permissions: [{ topic: `${tenant}/app/room`, actions: both }] }));
  }
  const open = (tenant: string, user: string, { base } = near) =>
    clientOf((() => tokens.get(tenant)?.(user)) as never, { url: `http://${base}` }).reader(`${tenant}/app/room`);
  const name = 'a/n n';
  const tabs = await Promise.all([open('acme', name), open('acme', name, far)]);
  const others = await Promise.all([open('acme', 'bob'), open('other', name)]);
  const path = `tenants/acme/revokedUsers/${encodeURIComponent(name)}`;
  t.equal(await statusOf(clientOf(await tokenOf('other-admin')).admin.put(path)), 403);
  const own = clientOf(await tokenOf('acme-admin')).admin;
  await own.put(path);
  for (const tab of tabs) await t.rejects(tab.receive({ timeoutMs: 10_000 }), { code: 'REFUSED', status: 403, message: /has been revoked/ });
  t.same(await own.get('tenants/acme/revokedUsers'), [name]);
  t.equal(await statusOf(open('acme', name, far)), 403);
  for (const other of others) t.equal(await other.receive({ timeoutMs: 10 }), undefined);
  await own.delete(path);
  t.equal(await statusOf(open('acme', name)), 200);
  t.equal(await statusOf(own.put(`tenants/acme/revokedUsers/${'x'.repeat(257)}`)), 400);
});

t.test("a topic is revoked for a user → that topic's handles end on every broker, and the others go on", async (t) => {
  const { near, far, root, admin, clientOf } = await securedBrokers(t);
  const tokenFor = (user: string) => userToken(user, [{ topic: 'room-*', actions: both, subscriptions: ['{role}', '{role}.jobs'] }]);
  const token = await tokenFor('ann');
  const tab = clientOf(token);
  const farTab = clientOf(token, { url: `http://${far.base}` });
  const bob = clientOf(await tokenFor('bob'));
  const lost: string[] = [];
  await admin.put(`${topics}/room-other`);
  const other = await tab.reader('room-other');
  other.on('state', (state) => lost.push(state));
  for (const shape of shapes) {
    const name = `room-${shape}`;
    await createTopic(admin, name, shape);
    const part = shape === 'partitioned' ? `${name}-partition-1` : shape === 'scalable' ? `topic://public/default/${name}` : name;
    const [inbox, watcher] = await Promise.all([tab.inbox(name), bob.presence(name)]);
    const opening = [tab.reader(name), farTab.reader(part), tab.consumer(name, 'ann.jobs'), tab.producer(name), farTab.presence(name)];
    const handles = await Promise.all(opening);
    const stream = await fetch(`http://${near.base}/topics/${topics}/${name}?token=${token}`, { headers: { accept: 'text/event-stream' } });
    await until(() => watcher.count === 2);
    const path = `tenants/public/revokedUsers/ann/topics/default/${name}`;
    await admin.put(path);
    await until(() => handles.every(({ error }) => error?.status === 403) && watcher.count === 1);
    await t.rejects(inbox.receive({ timeoutMs: 10_000 }), { code: 'REFUSED', status: 403, message: /an admin has revoked/ });
    t.same([stream.status, typeof (await stream.text())], [200, 'string'], 'the stream has ended');
    t.equal(await statusOf(clientOf(await tokenFor('ann')).history(part)), 403);
    t.same(await admin.get('tenants/public/revokedUsers/ann/topics'), [`public/default/${name}`]);
    await admin.delete(path);
    t.equal(await statusOf(farTab.history(name)), 200);
  }
  await root.producer('room-other').send('still here');
  t.same([(await other.receive({ timeoutMs: 10_000 }))?.text, lost], ['still here', []]);
  t.same(await admin.get('tenants/public/revokedUsers'), []);
  t.equal(await statusOf(tab.admin.delete('tenants/public/revokedUsers/ann/topics/default/room-plain')), 403);
  t.equal(await statusOf(admin.put('tenants/public/revokedUsers/ann/topics/default/room-*')), 400);
  t.equal(await statusOf(admin.put('tenants/public/revokedUsers/ann/topics/typo/room-plain')), 404);
});

t.test('a refused token, or a schema that a user may not register → errors that name the cause', async (t) => {
  const { clientOf } = await securedBrokers(t);
  const token = ({ topics: wanted }) =>
    userToken(
      'ann',
      wanted.map((topic) => ({ topic, actions: both })),
    );
  const page = clientOf(token as never, { connectTimeoutMs: 0 });
  await page.reader('room');
  const pages = await Promise.allSettled(Array.from({ length: 101 }, (_, index) => page.history(`lot-${index}`)));
  for (const { reason } of pages as PromiseRejectedResult[]) if (reason !== undefined) t.match(reason.message, /<=100 items/);
  t.equal(pages[0]?.status, 'rejected');
  const permissions = Array(101).fill({ topic: 'a', actions: both });
  await t.rejects(issueUserToken('', { user: 'ann', permissions }), /100 permissions/);

  const schema = recordSchema({ type: 'record', name: 'Bid', fields: [] });
  await t.rejects(page.producer('room', { schema }).send({}), { status: 403, message: /only a tenant's admin may register it/ });
});
