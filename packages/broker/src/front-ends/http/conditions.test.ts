import { parseTopicName } from '@daybook/proto';
import t from 'tap';
import { policyTable } from '../../cluster/policies/policy-table.ts';
import { frontEndUnderTest, rest } from '../shared/testing/front-end-under-test.ts';
import { addRoutes } from './routes/add-routes.ts';

/** Every route that changes something, so a new one is tried without anybody thinking of it. */
const changes = [];
const table = {
  add(method, path, _rule, schema) {
    if (method !== 'GET' && !schema.isRead) changes.push({ method: method === '*' ? 'POST' : method, path, schema });
    return table;
  },
};
const anything = new Proxy({}, { get: () => anything });
addRoutes(table, anything, undefined);

const rate = { dispatchThrottlingRateInMsg: 5, dispatchThrottlingRateInByte: 5, ratePeriodInSecond: 1 };
/** What the conditional routes accept, by the end of their paths. */
const bodies = [
  [/tenants\/:tenant$/, { allowedClusters: ['standalone'], adminRoles: ['a'] }],
  [/quotas$/, { maxTopics: 500 }],
  [/permissions\/subscription\/:subscription$/, ['role']],
  [/permissions\/:role$/, ['consume']],
  [/backlogQuota$/, { limitSize: 1000, limitTime: -1, policy: 'producer_exception' }],
  [/dispatchRate$/, rate],
  [/bookieAffinity$/, { bookkeeperAffinityGroupPrimary: 'a' }],
  [/(replication|allowedClusters)$/, ['standalone']],
  [/antiAffinity$/, 'group'],
  [/:policy$/, 30],
];

const send = (base, method, path, body, tag) =>
  rest(base, method, path, body === undefined ? undefined : JSON.stringify(body), { isUndescribed: true, headers: tag ? { 'if-match': tag } : {} });
const topics = '/admin/v2/persistent/public/default';

/** Returns a broker that does not own the topics `plain`, `parts` and `segments`. */
async function withTopics(t) {
  const config = { defaultNumberOfNamespaceBundles: 1 };
  const owner = await frontEndUnderTest(t, { config });
  await send(owner.base, 'PUT', `${topics}/parts/partitions`, 2);
  await send(owner.base, 'PUT', '/admin/v2/scalable/public/default/segments?numInitialSegments=2');
  await send(owner.base, 'PUT', '/admin/v2/resourcegroups/x', {});
  for (const bookie of ['b1', 'b2']) await send(owner.base, 'PUT', `/admin/v2/bookies/racks-info/${bookie}?group=a`, { rack: '/r' });
  for (const topic of ['plain', 'parts', 'segments']) await send(owner.base, 'PUT', `${topics}/${topic}/subscription/x`);
  return { owner, ...(await frontEndUnderTest(t, { cluster: owner.cluster, config })) };
}

t.test('If-Match that does not match → every changing route checks it or refuses it', async (t) => {
  const { base } = await withTopics(t);
  t.ok(changes.length > 150);
  const wrong = [];
  for (const { method, path, schema } of changes) {
    for (const topic of path.includes(':topic') ? ['plain', 'parts', 'parts-partition-0', 'segments'] : ['']) {
      const names = { tenant: 'public', namespace: 'default', topic, policy: 'messageTTL', time: '0', seconds: '0', domain: 'persistent' };
      const url = path.replace(/:(\w+)/g, (_, name) => names[name] ?? 'x').replace('*', 'x/y/z');
      const body = schema.isConditional && method !== 'DELETE' ? bodies.find(([end]) => end.test(path))?.[1] : undefined;
      const { status, text } = await send(base, method, url, body, '"stale"');
      const isRight = schema.isConditional ? status === 412 && /changed elsewhere/.test(text) : status === 400 && /cannot check If-Match/.test(text);
      if (!isRight) wrong.push(`${method} ${url}: ${status} ${text}`);
    }
  }
  t.same(wrong, []);
});

t.test('If-Match on any policy that can be set → checked; on a bundle, whose path looks alike → refused', async (t) => {
  const { base } = await withTopics(t);
  const namespace = '/admin/v2/namespaces/public/default';
  const levels = Object.entries({ namespace, topic: `${topics}/plain` });
  for (const policy of policyTable.filter(({ kind }) => kind !== undefined)) {
    for (const path of levels.flatMap(([level, root]) => (policy[level] === undefined ? [] : `${root}/${policy[level]}`))) {
      t.match((await send(base, 'DELETE', path, undefined, '"stale"')).text, /changed elsewhere/, path);
      t.notMatch((await send(base, 'POST', path, null, '"stale"')).text, /^$|cannot check If-Match/, path);
    }
  }
  t.match((await send(base, 'DELETE', `${namespace}/0x00000000_0xffffffff`, undefined, '"stale"')).text, /cannot check If-Match/);
});

t.test('concurrent changes with one ETag → exactly one is saved', async (t) => {
  const { base, owner } = await withTopics(t);
  const ttl = (topic) => [`${topics}/${topic}/policies/explain`, 'POST', `${topics}/${topic}/messageTTL`, (value) => value];
  const quotas = '/admin/v2/tenants/public/quotas';
  const namespace = '/admin/v2/namespaces/public/default';
  for (const [read, method, write, bodyOf] of [
    ...['plain', 'parts', 'parts-partition-1', 'segments'].map(ttl),
    [quotas, 'PUT', quotas, (maxTopics) => ({ maxTopics })],
    [`${namespace}/policies/explain`, 'POST', `${namespace}/antiAffinity`, String],
    [`${namespace}/permissions/subscription`, 'POST', `${namespace}/permissions/subscription/s`, (value) => [`role-${value}`]],
  ]) {
    const tag = (await send(base, 'GET', read)).headers.get('etag');
    const answers = await Promise.all([101, 102, 103, 104].map((value) => send(value % 2 ? base : owner.base, method, write, bodyOf(value), tag)));
    t.same(answers.map(({ status }) => status).sort(), [204, 412, 412, 412], write);
  }
  const topic = await owner.broker.topics.load(parseTopicName('plain'), { create: false });
  await t.rejects(topic.setPolicy('message_ttl_in_seconds', 1, {}), { code: 'TOPIC_POLICIES_CHANGED' });
});
