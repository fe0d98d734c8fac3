import { encodeMessage } from '@daybook/proto';
import t from 'tap';
import { EntryDelivery } from '../../features/subscriptions/base/decoded-entry.ts';
import { frontEndUnderTest, rest, TestClient, TestCluster } from '../shared/testing/front-end-under-test.ts';
import { as, withTokens } from '../shared/testing/tokens.ts';
import { messageAnswer } from './routes/messages/peek.ts';
import { play } from './testing/play.ts';

const ns = '/admin/v2/namespaces/public/default';
const topics = '/admin/v2/persistent/public/default';
const settings = '/admin/v2/brokers/configuration';

for (const [kind, path, body] of [
  ['plain', 't', undefined],
  ['partitioned', 't/partitions', '2'],
] as const) {
  t.test(`global policies of a ${kind} topic → apply below the local ones, and never replace or remove them`, async (t) => {
    const { base } = await frontEndUnderTest(t);
    const ttl = `${topics}/t/messageTTL`;
    await play(t, base, [
      ['PUT', `${topics}/${path}`, body, 204],
      ['POST', `${ttl}?isGlobal=true&messageTTL=5`, undefined, 204],
      ['GET', ttl, undefined, 200, /^$/],
      ['GET', `${ttl}?applied=true`, undefined, 200, /^5$/],
      ['POST', ttl, '60', 204],
      ['POST', `${ttl}?isGlobal=true`, '7', 204],
      ['POST', `${ttl}?isGlobal=yes`, '9', 400],
      ['GET', `${ttl}?applied=true`, undefined, 200, /^60$/],
      ['GET', `${ttl}?isGlobal=true`, undefined, 200, /^7$/],
      ['DELETE', `${ttl}?isGlobal=true`, undefined, 204],
      ['GET', ttl, undefined, 200, /^60$/],
      ['GET', `${ttl}?isGlobal=true`, undefined, 200, /^$/],
      ['POST', `${topics}/t/backlogQuota?isGlobal=true`, '{"limitSize":9,"policy":"producer_exception"}', 204],
      ['GET', `${topics}/t/backlogQuotaMap`, undefined, 200, /^\{\}$/],
      ['GET', `${topics}/t/backlogQuotaMap?applied=true`, undefined, 200, { destination_storage: { limitSize: 9 } }],
      ['POST', `${topics}/t/subscriptionDispatchRate`, '{"dispatchThrottlingRateInMsg":3}', 204],
      ['GET', `${topics}/t/s/dispatchRate?applied=true`, undefined, 200, { dispatchThrottlingRateInMsg: 3 }],
    ]);
  });
}

t.test('options that would silently do nothing → refused', async (t) => {
  const { base } = await frontEndUnderTest(t, { config: { maxMessageSize: 1000 } });
  const noReplication = { reason: /must include this cluster, standalone/ };
  await play(t, base, [
    ['PUT', '/admin/v2/clusters/other', '{}', 200],
    ['POST', '/admin/v2/tenants/public', '{"allowedClusters":["standalone","other"]}', 204],
    ['PUT', `${topics}/t`, undefined, 204],
    ['PUT', `${topics}/t/replication`, '["other"]', 412],
    ['POST', `${topics}/t/replication`, '["standalone","nowhere"]', 403],
    ['POST', `${topics}/t/replication`, '["standalone"]', 204],
    ['POST', `${ns}/replication`, '["other"]', 412, noReplication],
    ['POST', `${ns}/replication`, '[]', 412],
    ['PUT', '/admin/v2/namespaces/public/far', '{"replication_clusters":["other"]}', 412, noReplication],
    ['POST', `${ns}/allowedClusters`, '["other"]', 400],
    ['POST', `${ns}/allowedClusters`, '["standalone","other"]', 200],
    ['POST', `${ns}/migration`, 'true', 412],
    ['POST', `${ns}/migration`, 'false', 204],
    ['POST', `${ns}/retention`, '{"minutes":60}', 400, { reason: /no field minutes: its fields are retentionTimeInMinutes/ }],
    ['POST', `${topics}/t/delayedDelivery`, '{"enabled":true}', 400],
    ['POST', `${settings}/allowAutoTopicCreation/never`, undefined, 412],
    ['POST', `${settings}/maxMessageSize/2000`, undefined, 412, { reason: /restart/ }],
    ['POST', `${topics}/t/maxMessageSize`, '9000000', 412, { reason: /5242880 bytes/ }],
    ['DELETE', `${topics}/t/policies?isGlobal=true`, undefined, 400],
    ['POST', '/admin/v2/brokers/shutdown', undefined, 405, { reason: /embedded/ }],
    ['GET', '/admin/v2/brokers/health?brokerId=gone:1', undefined, 404],
  ]);
});

t.test("a new namespace with rates for several clusters → this cluster's applies", async (t) => {
  const { base } = await frontEndUnderTest(t);
  const rates = { other: { publishThrottlingRateInMsg: 1 }, standalone: { publishThrottlingRateInMsg: 2 } };
  await play(t, base, [
    ['PUT', '/admin/v2/namespaces/public/n', JSON.stringify({ publishMaxMessageRate: rates }), 204],
    ['GET', '/admin/v2/namespaces/public/n/publishRate', undefined, 200, rates.standalone],
  ]);
});

t.test('a boolean setting in capitals → obeyed', async (t) => {
  const { base, broker } = await frontEndUnderTest(t);
  await play(t, base, [
    ['POST', `${settings}/allowAutoTopicCreation/FALSE`, undefined, 200],
    ['GET', `${settings}/values`, undefined, 200, { allowAutoTopicCreation: 'false' }],
  ]);
  t.match(broker.policies, { autoTopicCreationOverride: { allowAutoTopicCreation: false } });
});

t.test('forced deletion of a namespace and a tenant → refused until allowed, then deletes topics in use on both brokers', async (t) => {
  const cluster = new TestCluster();
  const { base } = await frontEndUnderTest(t, { cluster });
  const second = await frontEndUnderTest(t, { cluster });
  await play(t, base, [
    ['PUT', '/admin/v2/tenants/a', '{"allowedClusters":["standalone"]}', 204],
    ['PUT', '/admin/v2/namespaces/a/one', '{}', 204],
    ['PUT', '/admin/v2/namespaces/a/two', '{}', 204],
    ['PUT', '/admin/v2/persistent/a/one/p/partitions', '8', 204],
    ['PUT', '/admin/v2/persistent/a/one/p/subscription/s', undefined, 204],
    ['PUT', '/admin/v2/non-persistent/a/one/q/partitions', '2', 204],
    ['PUT', '/admin/v2/persistent/a/two/t', undefined, 204],
    ['PUT', `${topics}/kept`, undefined, 204],
  ]);
  const clients = await Promise.all(['persistent/a/one/t', 'non-persistent/a/one/n'].map((topic) => TestClient.open(base, `consumer/${topic}/s`)));
  t.teardown(() => {
    for (const { socket } of clients) socket.terminate();
  });
  await play(t, base, [
    ['DELETE', '/admin/v2/namespaces/a/one?force=true', undefined, 405, { reason: /forceDeleteNamespaceAllowed/ }],
    ['POST', `${settings}/forceDeleteNamespaceAllowed/true`, undefined, 200],
    ['DELETE', '/admin/v2/namespaces/a/one', undefined, 409],
    ['DELETE', '/admin/v2/namespaces/a/one?force=true', undefined, 204],
    ['GET', '/admin/v2/namespaces/a', undefined, 200, '["a/two"]'],
    ['DELETE', '/admin/v2/tenants/a?force=true', undefined, 405, { reason: /forceDeleteTenantAllowed/ }],
    ['POST', `${settings}/forceDeleteTenantAllowed/true`, undefined, 200],
  ]);
  await play(t, second.base, [
    ['DELETE', '/admin/v2/tenants/a?force=true', undefined, 204],
    ['GET', '/admin/v2/tenants/a', undefined, 404],
    ['GET', topics, undefined, 200, '["persistent://public/default/kept"]'],
  ]);
});

t.test('permissions on several topics → changed together, and only by admins of their tenant', async (t) => {
  const { base } = await frontEndUnderTest(t, { config: withTokens });
  const call = async (role: string, method: string, path: string, body?: unknown) =>
    rest(base, method, path, body === undefined ? undefined : JSON.stringify(body), { headers: await as(role) });
  const change = async (role: string, verb: string, body: object[]) =>
    (await call(role, 'POST', `/admin/v2/namespaces/${verb}PermissionsOnTopics`, body)).status;
  const grant = (topic: string) => ({ topic, role: 'app', actions: ['produce'] });
  await call('root', 'POST', '/admin/v2/tenants/public', { adminRoles: ['admin'], allowedClusters: ['standalone'] });
  t.equal(await change('app', 'grant', [grant('a')]), 403);
  t.equal(await change('admin', 'grant', [grant('pulsar/system/a')]), 403);
  t.equal(await change('admin', 'grant', [grant('a'), grant('pulsar/system/a')]), 400);
  await call('admin', 'PUT', `${topics}/a`);
  t.equal(await change('admin', 'grant', [grant('a'), grant('b')]), 404);
  await call('admin', 'PUT', `${topics}/b/partitions`, 2);
  t.equal(await change('admin', 'grant', [grant('a'), grant('b')]), 204);
  t.equal(
    await change('admin', 'revoke', [
      { topic: 'b', role: 'never-granted' },
      { topic: 'a', role: 'app' },
    ]),
    204,
  );
  t.strictSame((await call('admin', 'GET', `${topics}/a/permissions`)).json, {});
  t.strictSame((await call('admin', 'GET', `${topics}/b/permissions`)).json, { app: ['produce'] });
});

t.test("less common reads of Pulsar's admin client", async (t) => {
  const { base } = await frontEndUnderTest(t, { config: { defaultNumberOfNamespaceBundles: 1 } });
  const bundle = '0x00000000_0xffffffff';
  await play(t, base, [
    ['PUT', `${topics}/a/subscription/s`, undefined, 204],
    ['PUT', `${topics}/b`, undefined, 204],
    ['PUT', '/admin/v2/non-persistent/public/default/n', undefined, 204],
    ['POST', '/topics/persistent/public/default/a', '{"messages":[{"payload":"x"}]}', 200],
    ['GET', `${topics}/a/backlog`, undefined, 200, { totalMessages: 1, messageBacklog: 1, cursorDetails: { s: { cursorBacklog: 1 } } }],
    ['GET', `${topics}/a/backlog`, undefined, 200, { topicName: 'public/default/persistent/a', statGeneratedAt: Number }],
    ['GET', '/admin/v2/non-persistent/public/default/0x00000000_0x10000000', undefined, 412],
    ['GET', `/admin/v2/non-persistent/public/default/${bundle}`, undefined, 200, '["non-persistent://public/default/n"]'],
    ['GET', '/admin/clusters', undefined, 200, '["standalone"]'],
    ['GET', '/admin/namespaces/public/standalone', undefined, 200, '[]'],
  ]);
  const { json } = await rest(base, 'GET', `${ns}/${bundle}/topicHashPositions?topics=b&topics=missing`);
  t.strictSame(Object.keys((json as { topicHashPositions: object }).topicHashPositions), ['persistent://public/default/b']);
});

t.test('a peeked message → says that its key is binary, and that it has no value', async (t) => {
  const lists = { properties: [], replicateTo: [], encryptionKeys: [], compactedBatchIndexes: [] };
  const metadata = {
    ...lists,
    producerName: 'p',
    sequenceId: 0n,
    publishTimeMs: 1,
    partitionKey: 'AQI=',
    isPartitionKeyBase64: true,
    isNullValue: true,
  };
  const entry = { position: { ledgerId: 1, entryId: 0 }, payload: encodeMessage({ metadata, payload: Buffer.alloc(0) }) };
  t.match((await messageAnswer({}, {}, new EntryDelivery(entry as never), '')).headers, {
    'X-Pulsar-partition-key': 'AQI=',
    'X-Pulsar-partition-key-b64-encoded': 'true',
    'X-Pulsar-null-value': 'true',
  });
});
