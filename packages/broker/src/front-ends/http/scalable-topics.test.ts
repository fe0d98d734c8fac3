import t from 'tap';
import { frontEndUnderTest, rest } from '../shared/testing/front-end-under-test.ts';

t.test('a scalable topic over REST, through two brokers', async (t) => {
  const first = await frontEndUnderTest(t);
  const servers = [first, await frontEndUnderTest(t, { cluster: first.cluster })];
  let turn = 0;
  const call = (method: string, path: string, body?: unknown) => rest(servers[turn++ % 2]!.base, method, `/admin/v2/${path}`, JSON.stringify(body));
  const topic = 'scalable/public/default/orders';
  const statusOf = async (method: string, path: string, body?: unknown) => (await call(method, `${topic}${path}`, body)).status;
  t.same(
    [await statusOf('GET', ''), await statusOf('PUT', '?numInitialSegments=0'), await statusOf('PUT', '?numInitialSegments=x')],
    [404, 412, 412],
  );
  t.same([await statusOf('PUT', '?numInitialSegments=4', { team: 'a=b' }), await statusOf('PUT', '')], [204, 409]);
  t.equal((await call('PUT', 'persistent/public/default/orders')).status, 409);
  t.same((await call('GET', 'scalable/public/default?property=team=a=b')).json, ['topic://public/default/orders']);
  t.same((await call('GET', 'scalable/public/default?property=team=c')).json, []);

  for (const path of ['/subscriptions/s?type=STREAM', '/subscriptions/s']) t.equal(await statusOf('PUT', path), 204);
  t.equal(await statusOf('PUT', '/subscriptions/other?type=stream'), 412);
  for (const path of ['/split/0', '/merge/1/5', '/rebucket/2?bucketCount=8', '/subscriptions/s/skip-all', '/subscriptions/s/seek?timestamp=1'])
    t.equal(await statusOf('POST', path), 204, path);
  const before = (await call('GET', topic)).json;
  t.match(before, {
    epoch: 3,
    nextSegmentId: 8,
    segments: { 0: { state: 'SEALED' }, 6: { hashRange: { start: 8192, end: 32_767 }, sealedAtEpoch: -1 } },
  });
  const refused = ['/split/0', '/split/99', '/split/-1', '/merge/4/7', '/rebucket/4', '/subscriptions/none/skip-all'];
  t.same(await Promise.all(refused.map((path) => statusOf('POST', path))), [412, 404, 412, 412, 412, 404]);
  t.equal((await call('POST', 'persistent/public/default/orders/partitions', 20)).status, 405);
  t.same((await call('GET', topic)).json, before);
  t.match((await call('GET', `${topic}/stats`)).json, {
    layout: { segments: { 7: { name: 'segment://public/default/orders/8000-bfff-7', entryBuckets: 8 } } },
    subscriptions: { s: { segments: { 7: { msgBacklog: 0 } } } },
  });
  t.match((await call('GET', `${topic}/segments/7/stats`)).json, { subscriptions: { s: {} } });

  const segment = 'persistent/public/default/orders-partition-7';
  await call('PUT', 'clusters/other', {});
  await call('POST', 'tenants/public', { allowedClusters: ['standalone', 'other'] });
  const harmful = [call('POST', `${segment}/terminate`), call('DELETE', segment), call('POST', `${segment}/replication`, ['standalone', 'other'])];
  for (const refusal of await Promise.all(harmful)) t.match(refusal, { status: 405, text: /not possible on the scalable topic/ });

  t.equal((await call('POST', 'namespaces/public/default/scalableTopicAutoScalePolicy', { maxSegments: 8 })).status, 204);
  t.same(
    [await statusOf('POST', '/autoScalePolicy', { minSegments: 9 }), await statusOf('POST', '/autoScalePolicy', { minSegments: 2 })],
    [412, 204],
  );
  t.match((await call('GET', `${topic}/autoScalePolicy?applied=true`)).json, { enabled: true, minSegments: 2, maxSegments: 8 });

  t.equal(await statusOf('POST', '/permissions/app', ['produce']), 204);
  t.same((await call('GET', 'persistent/public/default/orders/permissions')).json, { app: ['produce'] });
  t.same([await statusOf('DELETE', '/subscriptions/s'), await statusOf('DELETE', ''), await statusOf('GET', '')], [204, 204, 404]);
  t.same((await call('GET', 'persistent/public/default')).json, []);
});
