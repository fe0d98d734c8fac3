import t from 'tap';
import { frontEndUnderTest, rest, TestClient } from '../shared/testing/front-end-under-test.ts';

const one = '/admin/v2/persistent/public/default/t';

t.test('REST: messages are found by number and time, and given back', async (t) => {
  const { base, errors } = await frontEndUnderTest(t);
  const call = async (method: string, path: string, body?: string) => rest(base, method, `${one}/${path}`, body);
  await rest(base, 'PUT', one);
  t.match(await call('GET', 'examinemessage'), { status: 412, json: { reason: /total message is zero/ } });
  await call('PUT', 'subscription/s', '"earliest"');
  const producer = await TestClient.open(base, 'producer/persistent/public/default/t');
  for (const payload of ['a', 'b', 'c']) producer.send({ payload: Buffer.from(payload).toString('base64') });
  await producer.take(3);

  /** [from which end, number, what is there] */
  const seen = [
    ['earliest', 1, 'a'],
    ['earliest', 2, 'b'],
    ['latest', 1, 'c'],
    ['latest', 3, 'a'],
    ['latest', 0, 'c'],
    ['earliest', 99, 'c'],
  ] as const;
  for (const [from, number, payload] of seen) {
    t.match(
      await call('GET', `examinemessage?initialPosition=${from}&messagePosition=${number}`),
      { status: 200, text: payload },
      `${from} ${number}`,
    );
  }
  const last = (await call('GET', 'lastMessageId')).json as { ledgerId: number; entryId: number };
  t.match((await call('GET', 'messageid/0')).json, { ledgerId: last.ledgerId, entryId: 0, partitionIndex: -1 });
  t.match((await call('GET', 'messageid/99999999999999')).json, { ...last, entryId: last.entryId + 1 }, 'where the next one comes');
  t.equal((await call('GET', 'getMessageIdByIndex?index=0')).status, 404);

  await call('POST', 'subscription/s/skip/1');
  const id = (entry: number) => `${last.ledgerId}:${entry}`;
  t.match((await call('POST', 'subscription/s/analyzeBacklog')).json, {
    entries: 2,
    messages: 2,
    aborted: false,
    firstMessageId: id(1),
    lastMessageId: id(2),
  });
  t.match((await call('POST', 'subscription/s/analyzeBacklog', '"earliest"')).json, { entries: 3, firstMessageId: id(0) });
  t.equal((await call('POST', 'trim')).status, 200);
  t.match((await call('GET', 'stats')).json, { storageSize: Number, subscriptions: { s: { msgBacklog: 2 } } }, 'what somebody needs stays');
  await rest(base, 'POST', `${one}/retention`, '{"retentionTimeInMinutes":-1,"retentionSizeInMB":-1}');
  t.equal((await call('DELETE', 'truncate')).status, 204);
  t.match((await call('GET', 'stats')).json, { storageSize: 0, subscriptions: { s: { msgBacklog: 0 } } }, 'nothing does, whatever is to be retained');
  producer.send({ payload: 'ZA' });
  t.match(await producer.take(1), [{ result: 'ok' }]);

  t.equal((await call('PUT', 'offload', '{"ledgerId":1,"entryId":0}')).status, 204);
  t.match((await call('GET', 'offload')).json, { status: 'ERROR', lastError: /keeps all messages/ });
  t.match(await call('PUT', 'offload'), { status: 400, json: { reason: 'messageId is null' } });
  t.same(errors, []);
});

t.test('REST: the record of a log, or of each partition', async (t) => {
  const { base } = await frontEndUnderTest(t);
  await rest(base, 'PUT', `${one}/partitions`, '2');
  await rest(base, 'PUT', `${one}/subscription/s`);
  const log = {
    creationDate: /^20/,
    modificationDate: /^20/,
    ledgers: [{ ledgerId: Number, timestamp: Number, isOffloaded: false }],
    cursors: { s: { markDelete: {} } },
  };
  const { json } = await rest(base, 'GET', `${one}/internal-info`);
  t.match(json, { version: 0, partitions: { 'persistent://public/default/t-partition-0': log, 'persistent://public/default/t-partition-1': log } });
  t.match((await rest(base, 'GET', `${one}-partition-1/internal-info`)).json, log);
  t.equal((await rest(base, 'GET', '/admin/v2/persistent/public/default/none/internal-info')).status, 404);
});

t.test('REST: what operators keep with a subscription is durable, and gone with it', async (t) => {
  const { base } = await frontEndUnderTest(t);
  const s = `${one}/subscription/s`;
  const other = `${one}/subscription/other`;
  await rest(base, 'PUT', one);
  await rest(base, 'PUT', `${s}?replicated=true`);
  await rest(base, 'PUT', other);
  t.equal((await rest(base, 'PUT', `${s}/properties`, '{"team":"billing","old":"1"}')).status, 204);
  t.equal((await rest(base, 'PUT', `${s}/properties`, '{"team":"billing"}')).status, 204);
  await rest(base, 'PUT', `${one}/unload`);
  t.same((await rest(base, 'GET', `${s}/properties`)).json, { team: 'billing' });
  t.same((await rest(base, 'GET', `${s}/replicatedSubscriptionStatus`)).json, { 'persistent://public/default/t': true });
  t.match((await rest(base, 'GET', `${one}/stats`)).json, {
    subscriptions: {
      s: { isReplicated: true, subscriptionProperties: { team: 'billing' } },
      other: { replicated: false, subscriptionProperties: {} },
    },
  });
  await rest(base, 'POST', `${s}/replicatedSubscriptionStatus`, 'false');
  t.same((await rest(base, 'GET', `${s}/replicatedSubscriptionStatus`)).json, { 'persistent://public/default/t': false });
  await rest(base, 'DELETE', s);
  t.equal((await rest(base, 'GET', `${s}/properties`)).status, 404);
  await rest(base, 'PUT', s);
  t.same((await rest(base, 'GET', `${s}/properties`)).json, {});

  await rest(base, 'PUT', '/admin/v2/persistent/public/default/p/partitions', '2');
  await rest(base, 'PUT', '/admin/v2/persistent/public/default/p/subscription/s');
  t.same((await rest(base, 'GET', '/admin/v2/persistent/public/default/p/subscription/s/replicatedSubscriptionStatus')).json, {
    'persistent://public/default/p-partition-0': false,
    'persistent://public/default/p-partition-1': false,
  });
});

t.test('REST: a missing, mistyped or foreign message id skips nothing', async (t) => {
  const { base } = await frontEndUnderTest(t);
  await rest(base, 'PUT', `${one}/subscription/s`);
  for (const topic of ['t', 'other']) {
    const producer = await TestClient.open(base, `producer/persistent/public/default/${topic}`);
    producer.send({ payload: 'YQ==' });
    await producer.take(1);
  }
  const foreign = (await rest(base, 'GET', '/admin/v2/persistent/public/default/other/lastMessageId')).text;
  const own = (await rest(base, 'GET', `${one}/lastMessageId`)).text;
  for (const [action, body, ...expected] of [
    ['expireMessages', undefined, 400, 1],
    ['expireMessages', '{"messageId":"1:0"}', 400, 1],
    ['resetcursor', '{"messageId":"earliest"}', 400, 1],
    ['expireMessages', foreign, 409, 1],
    ['expireMessages', JSON.stringify({ ...JSON.parse(foreign), entryId: -1 }), 409, 1],
    ['expireMessages', own, 204, 0],
  ]) {
    const { status } = await rest(base, 'POST', `${one}/subscription/s/${action}`, body);
    t.same([status, (await rest(base, 'GET', `${one}/stats`)).json.subscriptions.s.msgBacklog], expected, `${action} ${body}`);
  }
});

t.test('REST: a subscription with a consumer on one partition is deleted from none', async (t) => {
  const { base } = await frontEndUnderTest(t);
  await rest(base, 'PUT', `${one}/partitions`, '2');
  await rest(base, 'PUT', `${one}/subscription/s`);
  await TestClient.open(base, 'consumer/persistent/public/default/t-partition-0/s');
  t.equal((await rest(base, 'DELETE', `${one}/subscription/s`)).status, 412);
  t.same((await rest(base, 'GET', `${one}-partition-1/subscriptions`)).json, ['s']);
});

t.test('REST: a policy whose missing limit would delete every message is refused', async (t) => {
  const { base } = await frontEndUnderTest(t);
  await rest(base, 'PUT', one);
  const byAge = { limitTime: 86_400, policy: 'consumer_backlog_eviction' };
  for (const [policy, body, status] of [
    ['backlogQuota', byAge, 400],
    ['backlogQuotaMap', { destination_storage: byAge }, 400],
    ['backlogQuota?backlogQuotaType=message_age', byAge, 204],
    ['backlogQuota', { ...byAge, limit: 9000 }, 204],
    ['retention', { retentionTimeInMinutes: null, retentionSizeInMB: null }, 400],
    ['inactiveTopicPolicies', { deleteWhileInactive: true, maxInactiveDuration: 600 }, 400],
    ['inactiveTopicPolicies', { deleteWhileInactive: true, maxInactiveDurationSeconds: null }, 400],
    ['inactiveTopicPolicies', { deleteWhileInactive: true, maxInactiveDurationSeconds: 600, comment: 'a' }, 204],
  ])
    for (const path of [one, '/admin/v2/namespaces/public/default'])
      t.equal((await rest(base, 'POST', `${path}/${policy}`, JSON.stringify(body))).status, status, `${path}/${policy}`);
});
