import { createServer } from 'node:http';
import { frontEndUnderTest, tokenOf, withTokens } from '@daybook/broker/front-end/testing';
import { Client } from '@daybook/client';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { issuerPublicKey, newIssuerKey } from '../../common/issuer-keys.ts';
import { Daybook } from '../../testing/run-daybook.ts';
import { parseDeclaration } from './declaration.ts';
import type { PlanOptions } from './draft.ts';
import { exportText } from './export-state.ts';
import { makePlan } from './plan.ts';
import { slots } from './policy-slots.ts';
import { StateReader } from './read-state.ts';
import { runSteps, stepText } from './run-steps.ts';

t.setTimeout(180_000);
const url = `http://${(await frontEndUnderTest(t, { config: withTokens })).base}`;
const root = await tokenOf('root');
const client = new Client({ url, token: root });
t.teardown(() => client.close());
const { admin } = client;

async function planOf(file: string | object, options: PlanOptions & { token?: string } = {}) {
  const declaration = parseDeclaration(typeof file === 'string' ? file : JSON.stringify(file, undefined, 1), 'f');
  const reader = new StateReader({ url, token: root, retryFor: 10, ...options }, declaration);
  const replan = async () => makePlan(declaration, await reader.read(), options);
  const plan = await replan();
  return { ...plan, run: () => runSteps(reader.calls, plan.steps, { source: 'f', replan }), texts: plan.steps.map(stepText) };
}

const errorsOf = async (...given: Parameters<typeof planOf>) => (await planOf(...given)).errors.map(({ text }) => text).join('\n');

/** Also requires that a second run would change nothing. */
async function apply(...given: Parameters<typeof planOf>): Promise<string[]> {
  const plan = await planOf(...given);
  if (plan.errors.length > 0) throw new Error(JSON.stringify(plan.errors));
  await plan.run();
  const { texts } = await planOf(...given);
  if (texts.length > 0) throw new Error(`not idempotent: ${texts.join('\n')}`);
  return plan.texts;
}

const inTenant =
  (tenant: string) =>
  (namespace: object, more = {}) => ({ tenants: { [tenant]: { ...more, namespaces: { n: namespace } } } });
const retention = (retentionTimeInMinutes: number, retentionSizeInMB = -1) => ({ retention: { retentionTimeInMinutes, retentionSizeInMB } });
const quota = (type: string, limit: object, policy = 'consumer_backlog_eviction') => ({ backlogQuotaMap: { [type]: { ...limit, policy } } });
const record = (...fields: object[]) => ({ definition: { type: 'record', name: 'R', fields: [{ name: 'a', type: 'int' }, ...fields] } });

t.test('the command: a dry run, a run, a repetition, an error and an export', async (t) => {
  const run = (input: string | Buffer, ...words: string[]) => {
    const daybook = new Daybook(['apply', ...words], { DAYBOOK_URL: url, DAYBOOK_TOKEN: root });
    daybook.input(input);
    return daybook.ended;
  };
  const file = 'tenants: {acme: {namespaces: {orders: {topics: {created: {partitions: 3, subscriptions: {billing: {}}}}}}}}';
  t.match(await run(file, '-f', '-', '--dry-run'), { code: 0, output: /\+ topic acme\/orders\/created \(partitions: 3\).*4 to add/s });
  t.match(await run(Buffer.from(`\ufeff${file}`, 'utf16le'), '-f', '-'), { code: 0, output: /4 added/ });
  const shrunk = `\n${file.replace('3', '2').replace('{orders', '{other: {}, orders')}`;
  t.match(await run(shrunk, '-f', '-'), { code: 1, errors: /line 2: .*cannot shrink to 2\nNothing was changed/ });
  t.same(await admin.get('namespaces/acme'), ['acme/orders']);
  t.match(await run((await run('', '--export')).output, '-f', '-', '--prune'), { code: 0, output: /^No changes/ });
});

t.test('every policy, shape and odd name: applied, exported, and pruned again', async (t) => {
  const values = {
    ...retention(60, 100),
    backlogQuotaMap: {
      destination_storage: { limitSize: 1000, policy: 'producer_exception' },
      message_age: { limitTime: 5, policy: 'producer_exception' },
    },
    persistence: { bookkeeperEnsemble: 1, bookkeeperWriteQuorum: 1, bookkeeperAckQuorum: 1 },
    schemaCompatibilityStrategy: 'BACKWARD',
    schemaAutoUpdateCompatibilityStrategy: 'Full',
    subscriptionTypesEnabled: ['Shared', 'Exclusive'],
    subscriptionAuthMode: 'Prefix',
    antiAffinity: 'group',
    'persistence/bookieAffinity': { bookkeeperAffinityGroupPrimary: 'fast' },
    replication: await admin.get('clusters'),
  };
  const policiesAt = (level: string, flag: boolean) =>
    Object.fromEntries(
      Array.from(slots[level].values(), ({ name, fields: [field] = [], policy }) => {
        const isFlag = /^allow|true or false/.test(field ?? policy.kind.text);
        const value = field === 'inactiveTopicDeleteMode' ? 'delete_when_no_subscriptions' : isFlag ? flag : 5000;
        return [name, values[name] ?? (field === undefined ? value : { [field]: value })];
      }),
    );
  const { 'persistence/bookieAffinity': affinity, ...policies } = policiesAt('namespace', true);
  const odd = 'a b%2F?#+é\u202e';
  const topic = {
    policies: policiesAt('topic', false),
    grants: { [`${odd}/`]: ['consume'] },
    schema: record(),
    subscriptions: { [`${odd}/`]: {}, constructor: { position: 'earliest' } },
  };
  const topics = {
    [odd]: topic,
    partitioned: { ...topic, partitions: 2 },
    scalable: { ...topic, segments: 2 },
    text: { schema: { type: 'string' } },
  };
  const namespaces = {
    n: { policies, grants: { subscription: ['produce', 'consume'] }, subscriptionRoles: { s: ['b', 'a'] }, topics },
    flags: { policies: { ...policiesAt('namespace', false), 'persistence/bookieAffinity': affinity, offloadThreshold: -1 } },
  };
  for (const bookie of ['b1', 'b2', 'b3']) await admin.post(`bookies/racks-info/${bookie}?group=fast`, { rack: '/r' });
  await apply({ tenants: { all: { adminRoles: ['bob'], quotas: { maxTopics: 50, maxConnections: 9 }, namespaces } } });
  t.equal(await admin.get('persistent/all/n/partitioned/messageTTL'), 5000);
  const exported = exportText(await new StateReader({ url, token: root, retryFor: 10 }, undefined).read());
  t.match(exported, /schemaValidationEnforced: false/, 'also an override with the default value');
  t.match(await planOf(exported, { prune: true }), { texts: { length: 0 }, errors: { length: 0 } });

  const bare = { policies: {}, grants: {}, subscriptions: {} };
  const emptied = {
    policies: {},
    grants: {},
    subscriptionRoles: {},
    topics: { [odd]: bare, partitioned: { ...bare, partitions: 3 }, scalable: { ...bare, segments: 1 } },
  };
  await apply(inTenant('all')(emptied, { quotas: {} }), { prune: true, allowDataLoss: true });
  t.same([await admin.get('persistent/all/n/scalable/subscriptions'), await admin.get('tenants/all/quotas')], [[], {}]);
  await apply({ tenants: { all: { namespaces: {} } } }, { prune: true });
  t.same([await admin.get('namespaces/all'), await admin.get('namespaces/acme')], [[], ['acme/orders']]);
});

t.test('whatever discards messages sooner needs --allow-data-loss', async (t) => {
  const file = inTenant('loss');
  const onTopic = (policies: object, name = 't') => file({ topics: { [name]: { policies, ...(name === 'p' && { partitions: 2 }) } } });
  await apply(
    file({
      policies: { ...retention(60), messageTTL: 600 },
      topics: { t: {}, 't-s-DLQ': {}, long: { policies: retention(600) }, p: { partitions: 2 } },
    }),
  );
  await admin.post('persistent/loss/n/p-partition-1/retention', retention(-1).retention);
  const inactive = { inactiveTopicDeleteMode: 'delete_when_subscriptions_caught_up', maxInactiveDurationSeconds: 9999, deleteWhileInactive: true };
  for (const losing of [
    ...[retention(59), retention(60, 5), { messageTTL: 599 }, { subscriptionExpirationTime: 5 }, { inactiveTopicPolicies: inactive }, {}].map(
      (policies) => file({ policies: Object.keys(policies).length === 0 ? policies : { ...retention(60), messageTTL: 600, ...policies } }),
    ),
    ...[retention(59), { messageTTL: 599 }, quota('destination_storage', { limitSize: 9 }), quota('message_age', { limitTime: 9 })].map((one) =>
      onTopic(one),
    ),
    onTopic({}, 'long'),
    onTopic({ messageTTL: 601 }, 't-s-DLQ'),
    onTopic(retention(600), 'p'),
  ]) {
    t.match(await errorsOf(losing, { prune: true }), /--allow-data-loss/, JSON.stringify(losing));
    t.equal(await errorsOf(losing, { prune: true, allowDataLoss: true }), '');
  }
  for (const policies of [
    retention(61),
    { messageTTL: 0 },
    { messageTTL: 601 },
    quota('destination_storage', { limitSize: 9 }, 'producer_exception'),
  ])
    t.equal(await errorsOf(onTopic(policies)), '', JSON.stringify(policies));
  t.equal(await errorsOf(onTopic(retention(1), 'new')), '', 'a new topic has nothing to lose');
  const moved = file({ policies: retention(1), topics: { t: { policies: retention(60) } } });
  t.match(await apply(moved, { allowDataLoss: true }), [/of loss\/n\/t:/, /of loss\/n:/], 'the topic never inherits the short value');
});

t.test('retention and backlog quotas are set in an order that the broker accepts', async (t) => {
  const file = (minutes: number, megabytes: number, share = 0.5) => {
    const policy = 'producer_exception';
    const backlogQuotaMap = {
      destination_storage: { limitSize: megabytes * 2 ** 20 * share, policy },
      message_age: { limitTime: minutes * 30, policy },
    };
    return inTenant('order')({ policies: { backlogQuotaMap, ...retention(minutes, megabytes) } });
  };
  await apply(file(100, 10));
  t.match(await apply(file(10, 100), { allowDataLoss: true }), [/message_age/, /retention/, /destination_storage/]);
  t.match(await errorsOf(file(10, 100, 1)), /Backlog Quota exceeds/);
});

t.test('what the broker would refuse is found before the first write', async (t) => {
  const file = inTenant('checks');
  const topic = (declared: object, name = 't') => file({ topics: { [name]: declared } });
  await apply(file({ topics: { t: { schema: record(), subscriptions: { s: {} } } } }, { adminRoles: ['ann'], quotas: { maxTopics: 4 } }));
  const added = record({ name: 'b', type: 'int' });
  for (const [declared, cause] of [
    [topic({ partitions: 2 }), /exists as a plain topic/],
    [topic({ schema: added }), /incompatible/],
    [topic({ schema: { definition: { type: 'record' } } }, 'u'), /schema of checks\/n\/u/],
    [topic({ partitions: 4 }, 'u'), /quota maxTopics of tenant checks: 5 of 4/],
    [topic({ segments: 1 }, 'a-partition-b'), /reserved/],
    [topic({ subscriptions: { '..': {} } }), /cannot be used as names/],
    [topic({ policies: { maxSubscriptionsPerTopic: 1 }, subscriptions: { more: {} } }), /maxSubscriptionsPerTopic/],
    [topic({ policies: { maxMessageSize: 2 ** 30 } }, 'u'), /must not exceed/],
    [file({ policies: { maxTopicsPerNamespace: 1 }, topics: { u: {} } }), /maxTopicsPerNamespace/],
    [file({ clusters: ['west'] }), /unknown cluster "west".*must include this cluster/s],
  ])
    t.match(await errorsOf(declared), cause);
  t.match(await apply(topic({ schema: added, policies: { schemaCompatibilityStrategy: 'FORWARD' } })), { length: 2 });
  t.same(await apply(topic({ schema: record() })), [], 'an earlier version counts');

  const token = await tokenOf('ann');
  t.match(await apply(file({ topics: { own: { grants: { app: ['produce'] } } } }, { quotas: { maxTopics: 4 } }), { token }), { length: 2 });
  for (const declared of [
    file({}, { quotas: { maxTopics: 5 } }),
    file({}, { adminRoles: [] }),
    file({ policies: { antiAffinity: 'g' } }),
    inTenant('acme')({}),
  ])
    t.match(await errorsOf(declared, { token }), /needs a superuser/);
  const own = exportText(await new StateReader({ url, token, retryFor: 10 }, undefined).read());
  t.same([[...parseDeclaration(own, 'f').keys()], await apply(own, { token, prune: true })], [['checks'], []]);
});

t.test("a tenant's clusters grow before those of its namespaces, and shrink after them", async (t) => {
  const [here] = await admin.get('clusters');
  await admin.put('clusters/unused', {});
  const file = (clusters: string[]) => inTenant('geo')({ clusters }, { allowedClusters: clusters });
  await apply(file([here]));
  await apply(file([here, 'unused']));
  t.match(await errorsOf(inTenant('geo')({}, { allowedClusters: [here] })), /still uses the cluster unused/);
  t.match(await errorsOf(file([here])), /--allow-data-loss/);
  t.match(await apply(file([here]), { allowDataLoss: true }), [/clusters of geo\/n/, /allowedClusters/]);
});

t.test('--prune spares omitted sections, dead letters, readers and what is in use', async (t) => {
  const file = inTenant('prune');
  await apply(file({ policies: retention(5), topics: { t: { subscriptions: { s: {} } }, 't-s-DLQ': {}, old: {} } }));
  t.same(await apply(file({ topics: {} })), [], 'nothing is deleted without the flag');
  for (const cut of ['tenants: {}', 'tenants:\n  prune:', 'tenants:\n  prune:\n    namespaces:', file({}), file({ topics: null })])
    t.same(await apply(cut, { prune: true }), []);
  await client.reader('prune/n/t').ready();
  const consumer = client.consumer('prune/n/t', 's');
  await consumer.ready();
  const kept = file({ topics: { t: { subscriptions: {} } } });
  t.match(await errorsOf(kept, { prune: true }), /^subscription s .* has consumers$/);
  t.match(await errorsOf(file({ topics: {} }), { prune: true }), /prune\/n\/t cannot be pruned while clients/);
  t.match((await planOf(kept, { prune: true })).texts, { length: 2, 0: /- subscription s/, 1: /- topic prune\/n\/old/ });
});

t.test('a namespace has a partitioned non-persistent topic → pruning it is refused before its other topics are deleted', async (t) => {
  await apply(inTenant('mixed')({ topics: { data: {} } }));
  await admin.put('non-persistent/mixed/n/q/partitions', 2);
  t.match(await errorsOf({ tenants: { mixed: { namespaces: {} } } }, { prune: true }), /while it has non-persistent:\/\/mixed\/n\/q:/);
});

t.test('a step that is refused halfway → passed if another run has taken it, else the applied steps are named and stay', async (t) => {
  const file = inTenant('race');
  await apply(file({ policies: { maxProducersPerTopic: 1 } }));
  const policies = { maxProducersPerTopic: 2 };
  const same = await planOf(file({ policies, topics: { late: {}, last: {} } }));
  const other = await planOf(file({ policies, topics: { first: {}, late: { partitions: 2 } } }));
  await admin.put('persistent/race/n/late');
  await t.rejects(other.run(), /Applied 2 of 3 steps:\n~ policy .*: 1 -> 2\n\+ topic race\/n\/first \(plain\)$/);
  t.equal(await admin.get('namespaces/race/n/maxProducersPerTopic'), 2);
  t.match((await same.run()).map(stepText), { length: 2, 1: /topic race\/n\/last/ });
});

t.test('grants and admin roles → set after every topic and subscription', async (t) => {
  const topics = { a: { grants: { one: ['produce'] } }, b: { partitions: 2, subscriptions: { s: {} } } };
  const texts = await apply(inTenant('order')({ grants: { all: ['produce'] }, topics }, { adminRoles: ['boss'] }));
  t.match(texts.slice(-4), [/subscription s/, /adminRoles/, /grant on order\/n to all/, /grant on order\/n\/a to one/]);
});

t.test('pruning unconsumed messages → refused by the plan, and by the broker if they arrive later', async (t) => {
  const file = inTenant('unread');
  const shapes = { plain: {}, partitioned: { partitions: 2 }, scalable: { segments: 2 } };
  const cases = Object.entries(shapes).flatMap(([name, shape]) => {
    const whole = { [name]: { ...shape, subscriptions: { s: {} } } };
    return [
      { name, whole, pruned: {} },
      { name, whole, pruned: { [name]: { ...shape, subscriptions: {} } } },
    ];
  });
  for (const { name, whole, pruned } of [...cases, { name: 'x-s-DLQ', whole: { 'x-s-DLQ': {} }, pruned: {} }]) {
    await apply(file({ topics: whole }));
    const stale = await planOf(file({ topics: pruned }), { prune: true });
    const producer = client.producer(`unread/n/${name}`);
    await producer.send('late');
    await producer.close();
    await t.rejects(stale.run(), /has 1 unconsumed messages.*--allow-data-loss/);
    t.match(await errorsOf(file({ topics: pruned }), { prune: true }), /discards 1 unconsumed messages/);
    await apply(file({ topics: {} }), { prune: true, allowDataLoss: true });
  }
});

t.test('pruning consumed messages → refused if a retention or a compacted view keeps them, or if nobody has received them', async (t) => {
  const file = inTenant('kept');
  const useTopic = async (name, declared, start) => {
    await apply(file({ topics: { [name]: declared } }));
    const producer = client.producer(`kept/n/${name}`);
    await producer.send('before', { key: 'k' });
    const consumer = await client.consumer(`kept/n/${name}`, 's', { start });
    await producer.send('after', { key: 'k' });
    for (let left = start === 'earliest' ? 2 : 1; left > 0; left--) (await consumer.receive())?.ack();
    await Promise.all([producer.close(), consumer.close()]);
    await until(async () => (await admin.get(`persistent/kept/n/${name}/unconsumed`)).count === 0);
  };
  const keepers = [
    [{ policies: retention(-1) }, 'earliest', /the messages that its retention keeps/],
    [{}, 'latest', /messages that nobody has received/],
    [{}, 'earliest', /^$/],
  ] as const;
  for (const shape of [{}, { partitions: 2 }, { segments: 2 }]) {
    for (const [topic, start, refusal] of keepers) {
      await useTopic('t', { ...shape, ...topic }, start);
      t.match(await errorsOf(file({ topics: {} }), { prune: true }), refusal, JSON.stringify(shape));
      await apply(file({ topics: {} }), { prune: true, allowDataLoss: true });
    }
  }
  await useTopic('view', {}, 'earliest');
  await admin.put('persistent/kept/n/view/compaction');
  await until(async () => (await admin.get('persistent/kept/n/view/compaction')).status === 'SUCCESS');
  t.match(await errorsOf(file({ topics: {} }), { prune: true }), /discards its compacted view/);
});

t.test('--prune deletes what its plan shows, and no successor of that name', async (t) => {
  const file = inTenant('again');
  for (const [name, shape] of Object.entries({ plain: {}, partitioned: { partitions: 2 }, scalable: { segments: 2 } })) {
    const withTopic = (subscriptions: object) => file({ topics: { [name]: { ...shape, subscriptions } } });
    const whole = withTopic({ s: {} });
    const withoutSubscription = withTopic({});
    const withoutTopic = file({ topics: {} });
    for (const [planned, removed] of [
      [withoutSubscription, withoutSubscription],
      [withoutSubscription, withoutTopic],
      [withoutTopic, withoutTopic],
    ]) {
      await apply(whole);
      const stale = await planOf(planned, { prune: true });
      await apply(removed, { prune: true });
      await apply(whole);
      await t.rejects(stale.run(), /recreated .* since the plan was made\nNothing was changed/, `${name}: ${stale.texts}`);
      t.same(await apply(whole), []);
    }
    const current = await planOf(withoutSubscription, { prune: true });
    await admin.put(`persistent/again/n/${name}/unload`);
    await current.run();
    t.same(await admin.get(`persistent/again/n/${name}/subscriptions`), [], `${name}: a reload is no new incarnation`);
    await apply(withoutTopic, { prune: true });
  }
  const stale = await planOf({ tenants: { again: { namespaces: {} } } }, { prune: true });
  await admin.delete('namespaces/again/n');
  await admin.put('namespaces/again/n');
  await t.rejects(stale.run(), /recreated/);
  t.same(await admin.get('namespaces/again'), ['again/n']);
});

t.test("a tenant's other fields and quotas keep what was changed after the plan", async (t) => {
  const [here] = await admin.get('clusters');
  await admin.put('clusters/wider', {});
  await apply({ tenants: { shared: { adminRoles: ['former'], quotas: { maxConnections: 1 } } } });
  const plan = await planOf({ tenants: { shared: { allowedClusters: [here, 'wider'], quotas: { maxTopics: 7 } } } });
  await admin.post('tenants/shared', { adminRoles: [], allowedClusters: [here] });
  await admin.put('tenants/shared/quotas', { maxConnections: 2 });
  await plan.run();
  t.same(await admin.get('tenants/shared'), { adminRoles: [], allowedClusters: [here, 'wider'] });
  t.same(await admin.get('tenants/shared/quotas'), { maxConnections: 2, maxTopics: 7 });
});

t.test('a listing that fails or is no list → an error, never an empty state', async (t) => {
  await apply(inTenant('blind')({ topics: { t: { policies: retention(5) } } }));
  let status = 0;
  const proxy = createServer(async (request, response) => {
    if (request.url === '/admin/v2/persistent/blind/n') return response.writeHead(status).end();
    const found = await fetch(url + request.url, { headers: { authorization: `Bearer ${root}` } });
    return response.writeHead(found.status, { 'content-type': 'application/json' }).end(await found.text());
  });
  await new Promise<void>((resolve) => proxy.listen(0, '127.0.0.1', resolve));
  t.teardown(() => proxy.close());
  const options = { url: `http://127.0.0.1:${proxy.address().port}`, prune: true };
  for (status of [500, 404, 200])
    await t.rejects(planOf({ tenants: { blind: { namespaces: {} } } }, options), status === 200 ? /not a list/ : new RegExp(`${status}`));
});

t.test('a limited retention replaces the default one → a loss, unless no topic can lack a subscription', async (t) => {
  const file = inTenant('first');
  await apply(file({}));
  t.equal(await errorsOf(file({ policies: retention(60) })), '');
  await apply(file({ topics: { unread: {}, read: { subscriptions: { s: {} } } } }));
  const month = { policies: retention(43_200) };
  for (const namespace of [month, { topics: { unread: month } }]) t.match(await errorsOf(file(namespace)), /limits the unconsumed messages/);
  for (const namespace of [{ policies: retention(-1) }, { topics: { read: month } }]) t.equal(await errorsOf(file(namespace)), '');
  t.match(await errorsOf(file({ topics: { read: { policies: retention(60) } } })), /shortens retention/);
});

t.test('issuers and filters: applied, exported, changed and pruned', async (t) => {
  const [web, other] = [1, 2].map(() => issuerPublicKey(newIssuerKey('rights', 'web')));
  const subscriptions = (filter: string) => ({ subscriptions: { eu: { filter }, late: { position: 'latest', filter: "key='it''s'" } } });
  const file = (filter: string, issuers: object = { web }) =>
    inTenant('rights')(
      { topics: { a: subscriptions(filter), b: { partitions: 2, ...subscriptions(filter) }, c: { segments: 2, ...subscriptions(filter) } } },
      { issuers },
    );
  t.match((await apply(file("properties.region='eu'"))).join('\n'), /\+ issuer web of tenant rights/);
  const exported = exportText(await new StateReader({ url, token: root, retryFor: 10 }, undefined).read());
  const { issuers, namespaces } = parseDeclaration(exported, 'f').get('rights')?.value ?? {};
  t.equal(issuers?.value.get('web')?.value, web);
  for (const { value } of namespaces?.value.get('n')?.value.topics?.value.values() ?? [])
    t.equal(value.subscriptions?.value.get('eu')?.value.filter?.value, "properties.region = 'eu'");
  t.equal(exported.match(/properties\.region/g)?.length, 3);

  await client.producer('rights/n/a').send('x', { properties: { region: 'eu' } });
  await t.rejects(apply(file("properties.region = 'us'")), /--allow-data-loss/);
  await apply(file("properties.region = 'us'"), { allowDataLoss: true });
  t.equal((await apply(file(''))).length, 3);
  t.match(await errorsOf(file('', { web: other })), /exists with another key/);
  await t.rejects(planOf(file('key =')), /line \d+.*filter/i);
  await t.rejects(planOf(file('', { web: 'key' })), /line \d+.*public key in PEM/);
  t.same(await apply(file('', {}), { prune: true }), ['- issuer web of tenant rights']);
});
