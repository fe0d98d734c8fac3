import { rest, tokenOf } from '@daybook/broker/front-end/testing';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { take, textsOf, topics } from './two-brokers.ts';
import { securedBrokers, statusOf, userToken } from './users.ts';

const both = ['produce', 'consume'];

for (const kind of ['plain', 'partitioned', 'scalable', 'retained'])
  t.test(`dead letters in a ${kind} topic with a custom name → a user's pattern no longer reaches it, also after an unload`, async (t) => {
    const { near, root, admin, clientOf } = await securedBrokers(t);
    const target = 'room-failed';
    if (kind === 'partitioned') await admin.put(`${topics}/${target}/partitions`, 2);
    else if (kind === 'scalable') await admin.put(`scalable/public/default/${target}?numInitialSegments=2`);
    else await admin.put(`${topics}/${target}`);
    if (kind === 'retained') {
      await admin.post(`${topics}/${target}/retention`, { retentionTimeInMinutes: 60, retentionSizeInMB: -1 });
      await root.producer(target).send('ordinary');
    }
    const token = await userToken('ann', [{ topic: 'room-*', actions: both, subscriptions: ['{role}'] }]);
    const user = clientOf(token);
    const early = await user.reader(target);
    const worker = await root.consumer('room-1', 'moderation', { type: 'Shared', deadLetters: { maxRetries: 1, topic: target } });
    await root.producer('room-1').send('hello');
    (await take(1, worker))[0].nack({ reason: 'secret', isFinal: true });
    await until(async () => textsOf((await root.history(target)).messages).includes('hello'));
    await t.rejects(early.receive({ timeoutMs: 10_000 }), { status: 403 });

    await admin.put(`${topics}/${target}/unload`);
    t.equal(await statusOf(user.history(target)), 403);
    t.equal(await statusOf(user.reader(target, { startAfter: 'earliest' }).then((reader) => take(1, reader))), 403);
    t.equal(await statusOf(user.consumer(target, 'ann', { start: 'earliest' }).then((consumer) => take(1, consumer))), 403);
    if (kind === 'plain') {
      const headers = { authorization: `Bearer ${token}` };
      t.equal(await statusOf(user.producer(target).send('forged')), 403);
      t.equal((await fetch(`http://${near.base}/topics/${topics}/${target}?startAfter=earliest`, { headers })).status, 403);
      const published = await rest(near.base, 'POST', `/topics/${topics}/${target}`, JSON.stringify({ messages: [{ payload: 'x' }] }), { headers });
      t.equal(published.status, 403);
    }
    t.equal((await user.history('room-1')).messages.length, 1);
    const named = clientOf(await userToken('bob', [{ topic: target, actions: ['consume'] }]));
    t.ok(textsOf((await named.history(target)).messages).includes('hello'), 'a token may name it');
  });

t.test('the default names of dead-letter and retry topics → neither * nor {role} matches them', async (t) => {
  const { admin, clientOf } = await securedBrokers(t);
  for (const name of ['room-1-s-DLQ', 'room-1-s-RETRY']) await admin.put(`${topics}/${name}/partitions`, 2);
  const statusFor = async (user: string, topic: string, wanted: string) =>
    statusOf(clientOf(await userToken(user, [{ topic, actions: both }])).history(wanted));
  for (const wanted of ['room-1-s-DLQ', 'room-1-s-DLQ-partition-0', 'room-1-s-RETRY']) t.equal(await statusFor('ann', 'room-*', wanted), 403, wanted);
  t.equal(await statusFor('1-s-DLQ', 'room-{role}', 'room-1-s-DLQ'), 403);
  t.equal(await statusFor('1', 'room-{role}-s-DLQ', 'room-1-s-DLQ'), 200);
});

t.test("a user's name that could stand for another's, or could not be revoked → the token is refused", async (t) => {
  const { near } = await securedBrokers(t);
  const cases: [user: string, permission: object, status: number][] = [
    ['ann.lee', { topic: 'answer-{role}.*' }, 401],
    ['ann.lee', { subscriptions: ['{role}.*'] }, 401],
    ['ann.lee', { publishKeys: ['{role}.*'] }, 401],
    ['ann-', { topic: 'answer-{role}--*' }, 401],
    ['bob-archive', { topic: 'inbox-{role}-archive' }, 401],
    ['ann.lee', { topic: 'answer-{role}..*' }, 200],
    ['ann.lee', { topic: 'answer-{role}' }, 200],
    ['.', {}, 401],
    ['..', {}, 401],
    ['\ud800', {}, 401],
    ['a\u0000', {}, 401],
    ['...', {}, 200],
  ];
  for (const [user, permission, status] of cases) {
    const token = await userToken(user, [
      { topic: 'other', actions: both, ...permission },
      { topic: 'room', actions: both },
    ]);
    const body = JSON.stringify({ messages: [{ payload: 'x' }] });
    const answer = await rest(near.base, 'POST', `/topics/${topics}/room`, body, { headers: { authorization: `Bearer ${token}` } });
    t.equal(answer.status, status, JSON.stringify([user, permission]));
  }
});

t.test("a revoked user whose token has the cluster's key → it loses that tenant's topics, and keeps the others", async (t) => {
  const { root, admin, clientOf } = await securedBrokers(t);
  await admin.put('tenants/acme', { allowedClusters: await admin.get('clusters') });
  await admin.put('namespaces/acme/app');
  const permissions = ['acme/app/room', 'room'].map((topic) => ({ topic, actions: both }));
  const user = clientOf(await userToken('bob', permissions));
  const [lost, kept] = await Promise.all([user.reader('acme/app/room'), user.reader('room')]);
  await admin.put('tenants/acme/revokedUsers/bob');
  await t.rejects(lost.receive({ timeoutMs: 10_000 }), { status: 403 });
  await root.producer('room').send('still here');
  t.same(textsOf(await take(1, kept)), ['still here']);

  for (const name of ['bob', 'root', '%2e%2e', 'a?b#c\\', 'a\n', '€'.repeat(256)]) {
    await admin.put(`tenants/public/revokedUsers/${encodeURIComponent(name)}`);
    t.equal(await statusOf(clientOf(await userToken(name, permissions.slice(1))).history('room')), 403, JSON.stringify(name.slice(0, 9)));
  }
  t.equal(await statusOf(clientOf(await tokenOf('root')).history('room')), 200, 'a role is no user');
});
