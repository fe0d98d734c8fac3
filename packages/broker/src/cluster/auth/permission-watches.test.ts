import t, { type Test } from 'tap';
import { frontEndUnderTest, rest, TestClient } from '../../front-ends/shared/testing/front-end-under-test.ts';
import { as, withTokens } from '../../front-ends/shared/testing/tokens.ts';

const topics = 'persistent/public/default';
const namespace = 'namespaces/public/default';

async function started(t: Test) {
  const first = await frontEndUnderTest(t, { config: withTokens });
  const second = await frontEndUnderTest(t, { config: withTokens, cluster: first.cluster });
  const admin = async (method: string, path: string, body?: unknown) => {
    const answer = await rest(first.base, method, `/admin/v2/${path}`, JSON.stringify(body), { headers: await as('root') });
    if (answer.status >= 300) throw new Error(`${path}: ${answer.text}`);
    return answer.json;
  };
  return { admin, bases: [first.base, second.base] };
}

t.test('a permission is taken away, in any way → the clients that relied on it are disconnected, on every broker', async (t) => {
  const { admin, bases } = await started(t);
  const tenant = (adminRoles: string[]) => admin('POST', 'tenants/public', { adminRoles, allowedClusters: ['standalone'] });
  await admin('PUT', `${topics}/t/partitions`, 4);
  await tenant(['boss']);
  await admin('POST', `${topics}/t/permissions/topic`, ['consume']);
  for (const role of ['wide', 'narrowed', 'stays']) await admin('POST', `${namespace}/permissions/${role}`, ['consume']);
  const open = async (role: string) => {
    const headers = await as(role);
    const paths = ['t', 't-partition-0'].map((topic) => `consumer/${topics}/${topic}/${role}?subscriptionType=Shared`);
    return Promise.all(bases.flatMap((base) => paths.map((path) => TestClient.open(base, path, headers))));
  };
  const staying = await open('stays');
  for (const [role, revoke] of Object.entries({
    boss: () => tenant([]),
    topic: () => admin('DELETE', `${topics}/t/permissions/topic`),
    wide: () => admin('POST', `${namespace}/permissions/wide`, ['produce']),
    narrowed: () => admin('POST', `${namespace}/permissions/subscription/narrowed`, ['other']),
  })) {
    const clients = await open(role);
    await revoke();
    for (const client of clients) t.match(await client.end(), { code: 1008 }, role);
  }
  t.ok(staying.every(({ closed }) => closed === undefined));
});

t.test('a topic is deleted → its grants and those of its partitions go with it', async (t) => {
  const { admin } = await started(t);
  const made = [[`${topics}/plain`], [`non-${topics}/live`], [`${topics}/t/partitions`, 2]] as const;
  const granted = [`${topics}/plain`, `non-${topics}/live`, `${topics}/t`, `${topics}/t-partition-1`];
  for (const [path, body] of made) await admin('PUT', path, body);
  for (const path of [...granted, `${topics}/t2`]) await admin('POST', `${path}/permissions/r`, ['consume']);
  for (const [path] of made) await admin('DELETE', path);
  for (const path of granted) t.same(await admin('GET', `${path}/permissions`), {}, path);
  t.same(await admin('GET', `${topics}/t2/permissions`), { r: ['consume'] });
});

t.test('a multi-topic consumer across brokers → needs no produce permission for its default dead-letter topic only', async (t) => {
  const { admin, bases } = await started(t);
  await admin('POST', `${namespace}/permissions/r`, ['consume']);
  const path = '../v3/consumer/s?topics=a,b,c&subscriptionType=Shared&maxRedeliverCount=1';
  for (const base of bases) {
    await t.resolves(TestClient.open(base, path, await as('r')));
    await t.rejects(TestClient.open(base, `${path}&deadLetterTopic=other-s-DLQ`, await as('r')), { status: 403 });
  }
});
