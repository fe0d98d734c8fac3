import t from 'tap';
import { frontEndUnderTest, rest, TestClient } from './testing/front-end-under-test.ts';

const namespace = '/admin/v2/namespaces/public/default';
const topic = '/admin/v2/persistent/public/default/t';
const size = (limitSize: number, policy = 'producer_request_hold') => JSON.stringify({ limitSize, policy });

t.test('backlog quota over REST → set and taken back by type, with the texts and checks that Pulsar has', async (t) => {
  const { base } = await frontEndUnderTest(t);
  await rest(base, 'PUT', topic);
  for (const path of [namespace, topic]) {
    const post = (body: string, query = '') => rest(base, 'POST', `${path}/backlogQuota${query}`, body);
    t.equal((await post(size(10_000_000))).status, 204);
    t.equal((await post('{"limitTime":600,"policy":"producer_exception"}', '?backlogQuotaType=message_age')).status, 204);
    t.same((await rest(base, 'GET', `${path}/backlogQuotaMap`)).json, {
      destination_storage: { limit: 10_000_000, limitSize: 10_000_000, limitTime: 0, policy: 'producer_request_hold' },
      message_age: { limit: 0, limitSize: 0, limitTime: 600, policy: 'producer_exception' },
    });
    t.match(await post(size(1, 'nonsense')), { status: 400, json: { reason: /data validation failed. the attribute policy cannot be null/ } });
    t.equal((await post('null')).status, 400);
    t.equal((await post(size(1), '?backlogQuotaType=nonsense')).status, 404);
    const retention = (minutes: number, megabytes: number) =>
      rest(base, 'POST', `${path}/retention`, JSON.stringify({ retentionTimeInMinutes: minutes, retentionSizeInMB: megabytes }));
    t.match(await retention(600, 1), { status: 412, json: { reason: /^Retention Quota must exceed configured backlog quota/ } });
    t.equal((await retention(10, 100)).status, 412, 'the age, too');
    t.equal((await retention(600, 100)).status, 204);
    t.match(await post(size(200_000_000)), { status: 412, json: { reason: /^Backlog Quota exceeds configured retention quota/ } });
    t.equal((await rest(base, 'DELETE', `${path}/backlogQuota`)).status, 204);
    t.match(Object.keys((await rest(base, 'GET', `${path}/backlogQuotaMap`)).json as object), ['message_age']);
    t.equal((await rest(base, 'DELETE', `${path}/backlogQuota?backlogQuotaType=message_age`)).status, 204);
    t.same((await rest(base, 'GET', `${path}/backlogQuotaMap`)).json, {});
  }
});

t.test(
  'backlog quota over WebSocket → send-error on that message, 503 for a new producer; held ones hear of their time-out; a drain ends it',
  async (t) => {
    const { base } = await frontEndUnderTest(t);
    await rest(base, 'PUT', `${topic}/subscription/s`);
    const p = await TestClient.open(base, 'producer/persistent/public/default/t?sendTimeoutMillis=300');
    await rest(base, 'POST', `${namespace}/backlogQuota`, size(200, 'producer_exception'));
    p.send({ payload: 'A'.repeat(400), context: 'a' });
    t.match(await p.take(1), [{ result: 'ok' }]);
    p.send({ payload: 'AAAA', context: 'b' });
    t.match(await p.take(1), [{ result: 'send-error:8', errorMsg: /^The backlog quota of the topic persistent:.* is exceeded/, context: 'b' }]);
    await t.rejects(TestClient.open(base, 'producer/persistent/public/default/t'), {
      message: /503: .*Cannot create producer on topic with backlog quota exceeded/,
    });
    t.match(await rest(base, 'GET', `${topic}/explain`), {
      json: {
        publishing: [{ code: 'backlog-quota' }],
        subscriptions: { s: { backlog: 1, reasons: [{ code: 'no-consumers' }] } },
        ledger: { reasons: [{}] },
      },
    });
    await rest(base, 'POST', `${namespace}/backlogQuota`, size(10));
    p.send({ payload: 'AAAA', context: 'c' });
    t.match(await p.take(1), [{ result: 'send-error:8', errorMsg: /within the send timeout of 300 ms/, context: 'c' }]);
    await rest(base, 'POST', `${topic}/subscription/s/skip_all`);
    p.send({ payload: 'AAAA', context: 'd' });
    t.match(await p.take(1), [{ result: 'ok', context: 'd' }]);
  },
);

t.test('explain over REST → reasons with codes, numbers and the way out; 404 for what is not there', async (t) => {
  const { base, broker } = await frontEndUnderTest(t);
  const explain = async (path: string) => rest(base, 'GET', `${path}/explain`);
  const p = await TestClient.open(base, 'producer/persistent/public/default/t');
  p.send({ payload: 'AAAA' });
  await p.take(1);
  await rest(base, 'PUT', `${topic}/subscription/late`, '"latest"');
  t.match(await explain(`${topic}/subscription/late`), {
    status: 200,
    json: { broker: broker.brokerId, subscription: 'late', backlog: 0, reasons: [{ code: 'began-at-end', earlierCount: 1, wayOut: /resetcursor/ }] },
  });
  t.match(await explain(`${topic}/subscription/none`), { status: 404, json: { reason: /Subscription none not found/ } });
  t.match(await explain('/admin/v2/persistent/public/default/none'), { status: 404 });
  const { ledgers } = (await rest(base, 'GET', `${topic}/internalStats`)).json as { ledgers: { ledgerId: number }[] };
  t.match(await explain(`/admin/v2/ledgers/${ledgers[0]?.ledgerId}`), { status: 200, json: { reasons: [{ code: 'healthy' }] } });
  t.match(await explain('/admin/v2/ledgers/999999'), { status: 404 });
  t.match(await explain('/admin/v2/ledgers/x'), { status: 404 });
});

t.test('stats over REST: bytes after a message; records of ledgers when they are asked for; times only then', async (t) => {
  const { base } = await frontEndUnderTest(t);
  await rest(base, 'PUT', `${topic}/subscription/s`);
  const p = await TestClient.open(base, 'producer/persistent/public/default/t');
  for (let i = 0; i < 4; i++) p.send({ payload: 'AAAA' });
  await p.take(4);
  const stats = async (query = '') => (await rest(base, 'GET', `${topic}/stats${query}`)).json as Record<string, number>;
  const { storageSize, backlogSize, earliestMsgPublishTimeInBacklogs } = await stats();
  t.same([backlogSize, earliestMsgPublishTimeInBacklogs], [storageSize, 0]);
  t.ok(Math.abs(Date.now() - (await stats('?getEarliestTimeInBacklog=true')).earliestMsgPublishTimeInBacklogs!) < 10_000);
  const { ledgers } = (await rest(base, 'GET', `${topic}/internalStats?metadata=true`)).json as { ledgers: { ledgerId: number; metadata: string }[] };
  t.match(ledgers[0]?.metadata, /^LedgerMetadata\{formatVersion=3, ensembleSize=2, .*state=OPEN, .*password=OMITTED, ensembles=\{0=\[.+, .+\]\}/);
  const bytesFrom = async (body: object) => (await rest(base, 'PUT', `${topic}/backlogSize`, JSON.stringify(body))).json;
  t.equal(await bytesFrom({ ledgerId: -1, entryId: -1 }), storageSize);
  t.equal(await bytesFrom({ ledgerId: ledgers[0]?.ledgerId, entryId: 2 }), storageSize! / 4);
  t.equal(await bytesFrom({ ledgerId: ledgers[0]?.ledgerId, entryId: 3 }), 0);
});

t.test('dispatch rate of one subscription over REST → holds for it alone, until it is taken back', async (t) => {
  const { base } = await frontEndUnderTest(t);
  for (const name of ['slow', 'quick']) await rest(base, 'PUT', `${topic}/subscription/${name}`);
  const rate = { dispatchThrottlingRateInMsg: 2, dispatchThrottlingRateInByte: -1, relativeToPublishRate: false, ratePeriodInSecond: 60 };
  t.equal((await rest(base, 'POST', `${topic}/slow/dispatchRate`, '[]')).status, 400);
  t.equal((await rest(base, 'POST', `${topic}/slow/dispatchRate`, JSON.stringify(rate))).status, 204);
  t.same((await rest(base, 'GET', `${topic}/slow/dispatchRate`)).json, rate);
  t.equal((await rest(base, 'GET', `${topic}/quick/dispatchRate`)).text, '');
  const p = await TestClient.open(base, 'producer/persistent/public/default/t');
  for (let i = 0; i < 5; i++) p.send({ payload: 'AAAA' });
  await p.take(5);
  const slow = await TestClient.open(base, 'consumer/persistent/public/default/t/slow');
  const quick = await TestClient.open(base, 'consumer/persistent/public/default/t/quick');
  await quick.take(5);
  await slow.take(2);
  t.match((await rest(base, 'GET', `${topic}/subscription/slow/explain`)).json, { reasons: [{ code: 'rate-limit', level: 'Subscription' }] });
  t.equal((await rest(base, 'DELETE', `${topic}/slow/dispatchRate`)).status, 204);
  await slow.take(3);
});
