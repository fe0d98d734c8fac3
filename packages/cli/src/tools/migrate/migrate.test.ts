import assert from 'node:assert/strict';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { origin } from '@daybook/broker/backup';
import { Authority, tokenOf, withTokens } from '@daybook/broker/front-end/testing';
import { encodePage } from '@daybook/broker/internal';
import { Client } from '@daybook/client';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { runDaybook, temporaryFolder } from '../../testing/run-daybook.ts';
import { batch, entry, namespace, openTransaction, site, take, topics, variedEntries } from '../backup/testing/site.ts';
import { runMigration } from './migrate.ts';
import { missingProducers, producerCounts } from './producers.ts';
import { digestOf } from './record.ts';

/* The source is a Daybook here. test/pulsar-clients/migration-main.ts has a real Pulsar, and redirects its clients. */

const keepsAll = { retentionTimeInMinutes: -1, retentionSizeInMB: -1 };
const binary = { port: 0 };

async function setUp(t) {
  const from = await site(t, { clusterName: 'old' }, undefined, { binary });
  const to = await site(t, { clusterName: 'new' });
  await from.calls.json('POST', `${namespace}/retention`, keepsAll);
  const printed: string[] = [];
  const output = { tell: () => {}, warn: (text) => printed.push(text), print: (text) => printed.push(text) };
  const given = { from: from.url, fromServiceUrl: from.frontEnd.binary.urls.brokerServiceUrl, url: to.url, retryFor: 10, manual: true };
  const migrate = async (options) => {
    const count = printed.length;
    await runMigration({ ...given, ...options }, output);
    return printed.slice(count).join('\n');
  };
  return { from, to, migrate, printed };
}

/** An admin API in front of a cluster. `respond` returns whether it has responded itself. */
async function frontOf(t, cluster, respond) {
  const front = createServer(async (request, response) => {
    const reply = (body, status = 200) => response.writeHead(status).end(typeof body === 'string' ? body : JSON.stringify(body));
    if (!(await respond(`${request.method} ${request.url}`, reply))) response.writeHead(307, { location: cluster.url + request.url }).end();
  });
  await once(front.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => front.close().closeAllConnections());
  return `http://127.0.0.1:${front.address().port}`;
}

/** As `TEXT@ID`. */
async function read({ client }, count, topic, options = {}) {
  const reader = client.reader(topic, { startAfter: 'earliest', ...options });
  return (await take(count, reader).finally(() => reader.close())).map(({ text, id }) => `${text}@${id}`);
}

const numbered = (from, to) => Array.from({ length: to - from }, (_, index) => entry(String(from + index)));

t.test('entries keep their bytes and ids, and subscriptions their acknowledgements', async (t) => {
  const { from, to, migrate } = await setUp(t);
  const client = new Client({ url: from.url });
  await from.publish('varied', variedEntries);
  await from.publish('jobs', numbered(0, 3));
  await (await openTransaction(client, 'jobs', 'aborted'))(false);
  await from.moveAndTrim('jobs');
  await (await openTransaction(client, 'jobs', 'committed'))(true);
  await from.publish('jobs', numbered(3, 5));
  await (await openTransaction(client, 'jobs', 'aborted'))(false);
  await client.close();
  for (const [name, isAcknowledged] of Object.entries({ holes: (text) => !['1', '3'].includes(text), done: () => true })) {
    const consumer = from.client.consumer('jobs', name, { start: 'earliest', type: 'Shared' });
    for (const message of await take(6, consumer)) if (isAcknowledged(message.text)) message.ack();
    await consumer.close();
  }
  await from.calls.json('PUT', `${topics}/jobs/subscription/holes/properties`, { team: 'a' });
  await from.calls.json('POST', `${topics}/varied/terminate`);
  const original = await read(from, 6, 'jobs');

  t.match(await migrate({ cutOver: true }), /Verified: 16 messages in 14 entries.*cut-over is complete/s);
  t.same(await to.stored('varied'), await from.stored('varied'));
  t.match(await to.calls.json('GET', `${topics}/varied/internalStats`), { state: 'Terminated' });
  t.same(await read(to, 6, 'jobs'), original);
  await to.publish('jobs', [entry('new')]);
  t.same([await to.backlog(3, 'jobs', 'holes'), await to.backlog(1, 'jobs', 'done')], [['1', '3', 'new'], ['new']]);
  t.same(await to.calls.json('GET', `${topics}/jobs/subscription/holes/properties`), { team: 'a' });
  t.same(await from.calls.json('GET', `${topics}/jobs/subscriptions`), ['holes', 'done'], 'no reader stays on the source');

  await t.rejects(migrate({ abort: true }), /too late to abort/);
  await from.publish('jobs', [entry('late')]);
  await t.rejects(migrate({ cutOver: true }), /entry \d+:\d+ of \S+jobs is on Pulsar, but not on Daybook/);
});

t.test('definitions are copied, and a plan changes nothing', async (t) => {
  const { from, to, migrate } = await setUp(t);
  const shop = 'namespaces/shop/eu';
  const orders = 'persistent/shop/eu/orders';
  const schema = 'schemas/shop/eu/orders';
  const rate = { dispatchThrottlingRateInMsg: 5000, dispatchThrottlingRateInByte: -1, relativeToPublishRate: false, ratePeriodInSecond: 1 };
  const requests = [
    ['PUT', 'tenants/shop', { adminRoles: ['owner'], allowedClusters: ['old'] }],
    ['PUT', shop, { properties: { region: 'eu' }, message_ttl_in_seconds: 3600, bookieAffinityGroup: { bookkeeperAffinityGroupPrimary: '' } }],
    ['POST', `${shop}/dispatchRate`, rate],
    ['POST', `${shop}/backlogQuota`, { limitSize: 1e9, policy: 'producer_exception' }],
    ['POST', `${shop}/permissions/app`, ['produce']],
    ['POST', `${shop}/permissions/subscription/billing`, ['app']],
    ['PUT', `${orders}/partitions`, { partitions: 2, properties: { team: 'sales' } }],
    ['PUT', 'non-persistent/shop/eu/ticks/partitions', 3],
    ['PUT', `${orders}/subscription/billing`],
    ['POST', `${orders}/permissions/auditor`, ['consume']],
    ['POST', `${orders}/deduplicationEnabled`, false],
    ['POST', `${orders}/maxConsumers?isGlobal=true`, 7],
    ['POST', `${orders}/billing/dispatchRate`, rate],
    ['POST', `${schema}/schema`, { type: 'INT32' }],
    ['DELETE', `${schema}/schema`],
    ['POST', `${schema}/schema`, { type: 'STRING' }],
  ];
  for (const [method, path, body] of requests) await from.calls.json(method, path, body);

  t.match(await migrate({ tenant: ['shop'], dryRun: true }), /1 tenant, 1 namespace and 2 topics.*shop\/eu: persistence\/bookieAffinity: it names/s);
  t.notOk((await to.calls.json('GET', 'tenants')).includes('shop'));
  await migrate({ tenant: ['shop'], cutOver: true });
  const paths = [
    ...['properties', 'messageTTL', 'dispatchRate', 'backlogQuotaMap', 'permissions', 'permissions/subscription'].map((one) => `${shop}/${one}`),
    ...['partitions', 'subscriptions', 'permissions', 'deduplicationEnabled', 'maxConsumers?isGlobal=true', 'billing/dispatchRate'].map(
      (one) => `${orders}/${one}`,
    ),
    ...['non-persistent/shop/eu/ticks/partitions', `${schema}/schemas`],
  ];
  for (const path of paths) assert.deepEqual(await to.calls.json('GET', path), await from.calls.json('GET', path), path);
  t.match(await to.calls.json('GET', `${schema}/schema`), { version: 2 });
  t.match(await to.calls.json('GET', 'tenants/shop'), { adminRoles: ['owner'], allowedClusters: ['new'] });
  t.equal(await to.calls.json('GET', `${namespace}/retention`), undefined, 'other tenants are not selected');
});

t.test('a later run continues, also after the target has dropped its open ledger', async (t) => {
  const { from, to, migrate } = await setUp(t);
  await from.calls.json('PUT', `${topics}/orders/partitions`, 1);
  await from.publish('orders-partition-0', numbered(0, 3));
  await from.publish('temporary', numbered(0, 1));
  t.match(await migrate({ once: true }), /Verified: 4 messages.*stay closed/s);
  await t.rejects(to.calls.json('PUT', `${topics}/orders-partition-0/subscription/early`), /closed until/);
  t.match(await to.calls.json('GET', `${topics}/temporary/explain`), { publishing: [{ wayOut: /daybook migrate .*--cut-over.*--abort/ }] });
  await to.calls.json('PUT', `${topics}/orders-partition-0/unload`);
  await from.calls.json('DELETE', `${topics}/temporary?force=true`);
  await from.calls.json('POST', `${topics}/orders/partitions`, 2);
  await from.publish('orders-partition-0', numbered(3, 5));
  await from.publish('orders-partition-1', numbered(5, 6));
  t.match(await migrate({ cutOver: true }), /temporary: its unfinished copy is deleted/);
  for (const topic of ['orders-partition-0', 'orders-partition-1']) t.same(await to.stored(topic), await from.stored(topic));
  await t.rejects(to.calls.json('GET', `${topics}/temporary/stats`), { status: 404 });
});

t.test('a following run ends when another has cut over, which waits for the clients to leave', async (t) => {
  const { from, to, migrate, printed } = await setUp(t);
  const producer = from.client.producer('orders');
  await producer.send('first');
  const following = migrate({});
  await until(() => printed.some((text) => text.includes('Following')));
  const cutOver = migrate({ cutOver: true });
  await until(() => printed.filter((text) => text.startsWith('Plan')).length === 2);
  await producer.send('second');
  await producer.close();
  await Promise.all([following, cutOver]);
  t.same(await to.read(2, 'orders'), ['first', 'second']);
});

t.test('keys that only the compacted view has are copied, also if it overtakes the copy', async (t) => {
  const { from, to, migrate } = await setUp(t);
  const compactAndTrim = async () => {
    await from.calls.json('PUT', `${topics}/prices/compaction`);
    await until(async () => (await from.calls.json('GET', `${topics}/prices/compaction`)).status === 'SUCCESS');
    await from.moveAndTrim('prices');
  };
  await from.calls.json('DELETE', `${namespace}/retention`);
  await from.publish('prices', [batch('a=1', 'b=1'), entry('1', { partitionKey: 'c' })]);
  await from.calls.json('POST', `${topics}/prices/maxConsumers`, 9);
  await compactAndTrim();
  await migrate({ once: true });
  await from.publish('prices', [entry('2', { partitionKey: 'a' }), entry('', { partitionKey: 'c' })]);
  await compactAndTrim();
  await from.publish('prices', [entry('1', { partitionKey: 'd' })]);
  await migrate({ once: true });
  t.equal(await to.calls.json('GET', `${topics}/prices/maxConsumers`), 9);
  await migrate({ cutOver: true });
  t.same(await read(to, 3, 'prices', { isCompacted: true }), await read(from, 3, 'prices', { isCompacted: true }));
});

t.test('other data on the target is neither overwritten nor mixed in', async (t) => {
  const { from, to, migrate, printed } = await setUp(t);
  for (const topic of ['a', 'b', 'c', 'd']) await from.publish(topic, numbered(0, 1));
  await to.calls.json('POST', `${namespace}/retention`, { retentionTimeInMinutes: 5, retentionSizeInMB: 5 });
  await to.publish('a', [entry('own')]);
  await to.calls.json('PUT', `${topics}/b/partitions`, 2);
  await from.calls.json('POST', 'schemas/public/default/c/schema', { type: 'STRING' });
  await to.calls.json('POST', 'schemas/public/default/c/schema', { type: 'INT32' });
  await t.rejects(migrate({ once: true }), /nothing was changed: resolve 3 conflicts/);
  t.match(printed.join('\n'), /a already has messages.*b has 2 partitions.*c has another schema/s);

  t.match(await migrate({ topic: ['d'], once: true }), /keeps its own values.*retention is \{"retentionTimeInMinutes":5/s);
  t.match(await to.calls.json('GET', `${namespace}/retention`), { retentionTimeInMinutes: 5 });
  t.match(await migrate({ topic: ['d'], once: true, overwrite: true }), /retention changes from/);
  t.same(await to.calls.json('GET', `${namespace}/retention`), keepsAll);
  t.match(await migrate({ abort: true }), /copies of 1 topic\./);
  await t.rejects(to.calls.json('GET', `${topics}/d/stats`), { status: 404 });
  t.same(await to.read(1, 'a'), ['own']);
  await t.rejects(migrate({ namespace: ['public/missing'] }), /Pulsar has no public\/missing/);
});

t.test('verification finds a copy with other bytes', async (t) => {
  const { from, to, migrate } = await setUp(t);
  await from.publish('orders', numbered(0, 1));
  await migrate({ once: true });
  await from.publish('orders', numbered(1, 2));

  const { id } = await to.calls.onTopic('GET', 'orders', 'load');
  const { ledgerId } = await from.calls.json('GET', `${topics}/orders/lastMessageId`);
  const page = encodePage({ reached: { ledgerId, entryId: 0 }, entries: [{ position: { ledgerId, entryId: 1 }, payload: entry('other') }] });
  await to.calls.onTopic('PUT', 'orders', `restore/${id}/entries?isLast=false`, page);
  await t.rejects(migrate({ cutOver: true }), /entry \d+:1 has other bytes/);
});

t.test('a ledger that an interrupted cut-over has closed is copied again when the source continues it', async (t) => {
  const { from, to, migrate } = await setUp(t);
  await from.publish('orders', numbered(0, 2));
  await migrate({ once: true });
  const { id } = await to.calls.onTopic('GET', 'orders', 'load');
  await to.calls.onTopic('PUT', 'orders', `restore/${id}/entries?isLast=true`, encodePage({ reached: origin, entries: [] }));
  await from.publish('orders', numbered(2, 3));
  await migrate({ cutOver: true });
  t.same(await read(to, 3, 'orders'), await read(from, 3, 'orders'));
});

t.test("the source's redirects are followed, and its functions are listed as text", async (t) => {
  const { from, migrate } = await setUp(t);
  await from.publish('orders', numbered(0, 1));
  const front = await frontOf(t, from, (request, reply) => request.endsWith('/v3/functions/public/default') && reply(['enrich\u001b[2J\nConflicts']));
  const printed = await migrate({ from: front, once: true });
  t.match(printed, /Cannot be taken over\n {2}function public\/default\/enrich[ -~]+Conflicts: run it.*Verified: 1 message/s);
});

t.test('the plan warns of equal cluster names and of C++ producers', async (t) => {
  const { from, migrate } = await setUp(t);
  await from.publish('orders', numbered(0, 1));
  const front = await frontOf(t, from, (request, reply) => {
    if (request.includes('/orders/stats')) return reply({ publishers: [{ clientVersion: 'Pulsar-CPP-v4.0.0' }] });
    return request.endsWith('configuration/runtime') && reply({ clusterMigrationCheckDurationSeconds: '1' });
  });
  const options = { dryRun: true, manual: false, serviceUrl: ['pulsar://127.0.0.1:1'] };
  t.notMatch(await migrate(options), /Both clusters|C\+\+|cannot check/);
  const { url } = await site(t, { clusterName: 'old' });
  const printed = await migrate({ ...options, url, from: front });
  t.match(printed, /cannot check the address for clients.*Both clusters are named old.*C\+\+ client .* use \S+orders\./s);
});

t.test('a cut-over holds producers off, and never unloads a marked topic under its consumers', async (t) => {
  const { from, to, migrate } = await setUp(t);
  for (const topic of ['busy', 'lost']) await from.publish(topic, numbered(0, 3));
  const consumer = from.client.consumer('busy', 'slow/1', { start: 'earliest', type: 'Shared' });
  (await take(3, consumer))[1].ack();
  const stats = () => from.calls.json('GET', `${topics}/busy/stats`);
  await until(async () => (await stats()).subscriptions['slow/1'].msgBacklog === 2);
  await from.calls.json('PUT', `${topics}/busy/subscription/idle`, origin);
  const steps: string[] = [];
  let accessModes: string[] | undefined;
  const pulsar = { isMarked: false, isTerminated: false, unloaded: new Set(['lost']) };
  const front = createServer(async (request, response) => {
    const { url = '', method } = request;
    const [, topic = '', action = ''] = /default\/(busy|lost)\/([^?]*)/.exec(url) ?? [];
    const reply = (body, status = 200) => void response.writeHead(status).end(JSON.stringify(body));
    if (url.endsWith('configuration/runtime')) return reply({ clusterMigrationCheckDurationSeconds: '0.01' });
    if (url.includes('/old/migrate')) return reply({});
    if (topic === 'busy' && action === 'stats' && steps.length === 0) return reply({ ...(await stats()), publishers: [{ accessMode: 'Shared' }] });
    if (url.endsWith('/migration')) {
      if (!pulsar.isTerminated) await until(async () => (await stats()).subscriptions['slow/1'].consumers.length > 0);
      accessModes ??= (await stats()).publishers.map(({ accessMode }) => accessMode);
      const isMarked = await json(request);
      if (!pulsar.isTerminated) for (const one of ['busy', 'lost']) await from.calls.json('POST', `${topics}/${one}/terminate`);
      Object.assign(pulsar, { isMarked, isTerminated: true });
      return reply(steps.push(`mark ${isMarked}`));
    }
    if (action === 'internal-info' && pulsar.isTerminated) return reply({ terminatedPosition: origin, properties: { migrated: 'true' } });
    if (pulsar.isMarked && pulsar.unloaded.has(topic)) return reply({ reason: `${topic} already migrated` }, 500);
    if (pulsar.isTerminated) pulsar.unloaded.delete(topic);
    if (topic === 'busy' && action === 'internalStats')
      return response.end((await from.calls.bytes('GET', `${topics}/busy/internalStats`)).toString().replace('slow/1', 'slow%2F1'));
    if (action === 'unload' && pulsar.isTerminated) pulsar.unloaded.add(topic);
    if (method !== 'GET') steps.push(`${topic} ${action}${(await to.calls.onTopic('GET', topic, 'load')).isLoading ? ', closed' : ''}`);
    if (action.endsWith('skip_all')) await Promise.all([consumer.close(), to.client.producer('busy').send('new')]);
    response.writeHead(307, { location: from.url + url }).end();
  });
  await once(front.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => front.close().closeAllConnections());
  await migrate({ from: `http://127.0.0.1:${front.address().port}`, cutOver: true, manual: false, serviceUrl: ['pulsar://127.0.0.1:1'] });
  t.same(accessModes, ['Exclusive']);
  const without = (topic) => steps.filter((step) => !step.startsWith(topic));
  t.same(without('busy'), ['mark true', 'mark false', 'lost unload, closed', 'mark true', 'lost unload']);
  t.same(
    without('lost').filter((step, index) => index < 2 || step.startsWith('busy')),
    ['busy unload, closed', 'mark true', 'busy subscription/slow%2F1/skip_all', 'busy unload'],
  );
  t.same(await to.backlog(3, 'busy', 'slow/1'), ['0', '2', 'new']);
  t.same(await to.backlog(4, 'busy', 'idle'), ['0', '1', '2', 'new']);
});

t.test('a later run needs no flags, and follows changes to what an earlier one copied', async (t) => {
  const { from, to, migrate } = await setUp(t);
  await from.calls.json('PUT', 'namespaces/public/other');
  for (const topic of ['orders', 'unselected']) await from.publish(topic, numbered(0, 2));
  for (const path of [`${namespace}/maxProducersPerTopic`, `${topics}/orders/maxProducers`]) await from.calls.json('POST', path, 5);
  await migrate({ topic: ['orders'], once: true });
  await from.calls.json('POST', `${namespace}/maxProducersPerTopic`, 6);
  await from.calls.json('DELETE', `${topics}/orders/maxProducers`);
  const printed = await migrate({ fromServiceUrl: undefined, manual: undefined, cutOver: true });
  t.match(printed, /this run continues\n {2}--topic orders --manual\n.*Not selected.*topic \S+unselected.*namespace public\/other.*serves 1 topic/s);
  t.same(
    [await to.calls.json('GET', `${namespace}/maxProducersPerTopic`), await to.calls.json('GET', `${topics}/orders/maxProducers`)],
    [6, undefined],
  );
  t.match(await migrate({ manual: undefined, cutOver: true }), /--topic orders --manual\n.*serves 1 topic/s, 'the same command selects no more');
  await t.rejects(migrate({ topic: ['orders', 'mistyped'], cutOver: true }), /Pulsar has no \S+mistyped/);
});

t.test('a topic that the source has recreated is copied afresh, whatever its shape', async (t) => {
  const { from, to, migrate } = await setUp(t);
  for (const topic of ['same', 'split']) {
    await from.calls.json('PUT', `${topics}/${topic}/subscription/old`);
    await from.publish(topic, numbered(0, 2));
  }
  await migrate({ once: true });
  for (const topic of ['same', 'split']) await from.calls.json('DELETE', `${topics}/${topic}?force=true`);
  await from.calls.json('PUT', `${topics}/same`);
  await from.calls.json('PUT', `${topics}/split/partitions`, 1);
  for (const topic of ['same', 'split-partition-0']) await from.publish(topic, numbered(2, 3));
  await migrate({ cutOver: true });
  for (const topic of ['same', 'split'])
    t.same([await to.read(1, topic), await to.calls.json('GET', `${topics}/${topic}/subscriptions`)], [['2'], []]);
});

t.test('an abort gives back the empty topics that the target had, and also finds copies that the source has deleted', async (t) => {
  const { from, to, migrate } = await setUp(t);
  await from.calls.json('PUT', `${topics}/own/partitions`, 2);
  for (const topic of ['own-partition-1', 'gone']) await from.publish(topic, numbered(0, 1));
  await to.calls.json('PUT', `${topics}/own/partitions`, 1);
  await to.calls.json('PUT', `${topics}/own/subscription/waiting`);
  await to.calls.json('POST', `${topics}/own/maxConsumers`, 3);
  await migrate({ once: true });
  await from.calls.json('DELETE', `${topics}/gone?force=true`);
  t.match(await migrate({ abort: true }), /copies of 2 topics/);
  t.same(await to.calls.json('GET', topics), ['persistent://public/default/own-partition-0']);
  t.equal(await to.calls.json('GET', `${topics}/own/maxConsumers`), 3);
  await to.publish('own-partition-0', [entry('new')]);
  t.same(await to.backlog(1, 'own', 'waiting'), ['new']);
});

t.test('a late message is reported even after the target has trimmed beyond it', async (t) => {
  const { from, to, migrate } = await setUp(t);
  await from.publish('orders', numbered(0, 1));
  await migrate({ cutOver: true });
  await to.publish('orders', [entry('new')]);
  await to.calls.json('POST', `${namespace}/retention`, { retentionTimeInMinutes: 0, retentionSizeInMB: 0 });
  await to.calls.onTopic('DELETE', 'orders', 'holds/loaded');
  await to.moveAndTrim('orders');
  t.match(await migrate({ once: true }), /Not verified: 1 entry that Daybook has deleted/);
  await from.publish('orders', [entry('late')]);
  await t.rejects(migrate({ once: true }), /entry \d+:1 of \S+orders is on Pulsar, but not on Daybook/);
});

t.test('a partition that is added during the cut-over skips nothing, although its subscription starts late on the source', async (t) => {
  const { from, to, migrate } = await setUp(t);
  await from.calls.json('PUT', `${topics}/orders/partitions`, 1);
  await from.calls.json('PUT', `${topics}/orders/subscription/billing`);
  await migrate({ cutOver: true });
  // Pulsar deletes the drained subscription, so the new partition lacks it until a consumer arrives.
  await from.calls.json('DELETE', `${topics}/orders/subscription/billing`);
  await from.calls.json('POST', `${topics}/orders/partitions`, 2);
  await from.publish('orders-partition-1', [entry('early')]);
  for (const name of ['billing', 'other']) await from.calls.json('PUT', `${topics}/orders-partition-1/subscription/${name}`);
  await from.publish('orders-partition-1', [entry('later')]);
  await migrate({ cutOver: true });
  await to.publish('orders-partition-1', [entry('new')]);
  t.same(await to.backlog(3, 'orders-partition-1', 'billing'), ['early', 'later', 'new']);
  t.same(await to.backlog(2, 'orders-partition-1', 'other'), ['later', 'new']);
});

t.test('a topic that fails while it opens keeps no other closed, and fails the run', async (t) => {
  const { from, to, migrate } = await setUp(t);
  for (const topic of ['bad', 'good']) await from.publish(topic, numbered(0, 1));
  const url = await frontOf(t, to, (request, reply) => /\/bad\/restore\/.*\/end/.test(request) && reply({ reason: 'broken' }, 412));
  await t.rejects(migrate({ url, cutOver: true }), /incomplete \(1 problem\).*bad.*broken/);
  t.same(await to.read(1, 'good'), ['0']);
  t.match(await migrate({ cutOver: true }), /serves 2 topics/);
});

t.test("a proxy's 404 does not mean that a topic is gone", async (t) => {
  const { from, to, migrate } = await setUp(t);
  await from.publish('orders', numbered(0, 1));
  await migrate({ once: true });
  const front = await frontOf(t, from, (request, reply) => request.includes('/default/topics') && reply('no such route', 404));
  await t.rejects(migrate({ from: front, cutOver: true }), /probably from a proxy/);
  t.match(await to.calls.onTopic('GET', 'orders', 'load'), { isLoading: true });
});

t.test('the plan has a conflict for each topic that cannot be read or named', async (t) => {
  const { from, migrate, printed } = await setUp(t);
  await from.publish('orders', numbered(0, 1));
  await from.calls.json('POST', `${namespace}/subscriptionTypesEnabled`, ['Shared']);
  const listed = ['orders', 'orders-partition-0'].map((name) => `persistent://public/default/${name}`);
  const front = await frontOf(t, from, (request, reply) => request.endsWith('topics?mode=PERSISTENT') && reply(listed));
  await t.rejects(migrate({ from: front, dryRun: true }), /resolve 2 conflicts/);
  t.match(printed.join('\n'), /orders cannot be read.*orders-partition-0 cannot be copied/s);
});

t.test('a copy of release 0.4.0 continues with the subscriptions in its note', async (t) => {
  const { from, to, migrate } = await setUp(t);
  await from.publish('orders', numbered(0, 1));
  await from.calls.json('POST', `${topics}/orders/terminate`);
  const { clusterId } = await from.calls.json('GET', 'backup/target');
  const path = `restore/migrate-${digestOf(clusterId)}`;
  await to.calls.json('PUT', 'backup/ledger-ids', 1000);
  await to.calls.onTopic('PUT', 'orders', `${path}/start`, { properties: [] });
  const note = JSON.stringify({ subscriptions: [{ name: 'drained', properties: [], notes: [] }], isTerminated: false });
  const { log } = await to.load('orders');
  await log.setProperties((all) => all.set('#loading', JSON.stringify({ ...JSON.parse(all.get('#loading')), note })));
  await migrate({ cutOver: true });
  t.match(await to.calls.json('GET', `${topics}/orders/stats`), { subscriptions: { drained: { msgBacklog: 0 } } });
});

t.test('clients cannot create a topic or partition while its namespace is cut over', async (t) => {
  const to = await site(t);
  const setCuttingOver = (isSet) => to.calls.json('PUT', `backup/${namespace}/cut-over`, isSet);
  await to.calls.json('PUT', `${topics}/parts/partitions`, 1);
  await setCuttingOver(true);
  for (const topic of ['new', 'parts-partition-0']) await t.rejects(to.load(topic), { code: 'TOPIC_UNAVAILABLE', retry: 'later' });
  await setCuttingOver(false);
  for (const topic of ['new', 'parts-partition-0']) await t.resolves(to.load(topic));
});

t.test('producers that have not followed a cut-over are reported', async (t) => {
  const { from, to } = await setUp(t);
  const producers = [from.client.producer('moved'), from.client.producer('stuck'), to.client.producer('moved')];
  for (const producer of producers) await producer.send('one');
  const expected = await producerCounts(from.calls, ['moved', 'stuck', 'unused']);
  t.match(await missingProducers(to.calls, expected, 0), { length: 1, 0: /^stuck: 0 of Pulsar's 1 producers/ });
  for (const producer of producers) await producer.close();
});

t.test('the command uses tokens and TLS, and prints neither secrets nor control characters', async (t) => {
  const authority = new Authority(t);
  const token = await tokenOf('root');
  authority.sign('broker');
  const tls = { port: 0, certificateFile: authority.file('broker.pem'), keyFile: authority.file('broker.key') };
  const from = await site(t, withTokens, token, { tls, binary: { port: undefined, tls } });
  const to = await site(t, withTokens, token);
  await from.publish('orders', numbered(0, 2));
  await from.calls.json('PUT', `${namespace}/properties`, { 'a\u001b[2J\nConflicts': 'x' });
  const tokenFile = join(temporaryFolder(t), 'token');
  writeFileSync(tokenFile, `${token}\r\n`);
  const words = [
    'migrate',
    '--from',
    `https://127.0.0.1:${from.frontEnd.tlsPort}`,
    '--from-service-url',
    from.frontEnd.binary.urls.brokerServiceUrlTls,
    '--url',
    to.url,
    '--token',
    token,
    '--cut-over',
  ];
  const trusted = [...words, '--from-ca', authority.file('ca.pem')];
  const [untrusted, anonymous, withPassword] = await Promise.all(
    [words, trusted, ['migrate', '--from', 'http://me:secret@127.0.0.1:1']].map((one) => runDaybook(one)),
  );
  t.match(untrusted, { code: 1, errors: /certificate/ });
  t.match(anonymous, { code: 1, errors: /Pulsar refused .*--from-token/ });
  t.match(withPassword, { code: 2, errors: /^(?!.*secret).*without credentials/s });
  const { code, output, errors } = await runDaybook([...trusted, '--from-token', `file:${tokenFile}`]);
  t.equal(code, 0, errors);
  t.match(output, /Verified: 2 messages/);
  t.notOk([token, '\u001b', '\nConflicts'].some((text) => (output + errors).includes(text)));
});

t.test('a topic is deleted on Daybook after its cut-over → a later run copies it only with --overwrite', async (t) => {
  const { from, to, migrate } = await setUp(t);
  await from.calls.json('PUT', `${topics}/parts/partitions`, 2);
  for (const topic of ['plain', 'parts-partition-1']) await from.publish(topic, numbered(0, 2));
  await migrate({ cutOver: true });
  for (const path of ['plain', 'parts/partitions']) await to.calls.json('DELETE', `${topics}/${path}`);
  t.match(await migrate({ cutOver: true }), /plain: it was deleted on Daybook/);
  t.same(await to.calls.json('GET', topics), []);
  await migrate({ cutOver: true, overwrite: true });
  t.same(await to.read(2, 'plain'), ['0', '1']);
});

t.test('a tenant and a non-persistent topic are deleted after the cut-over → they return only for a new topic, or with --overwrite', async (t) => {
  const { from, to, migrate } = await setUp(t);
  const live = 'non-persistent/public/default';
  const allowedClusters = await from.calls.json('GET', 'clusters');
  for (const tenant of ['empty', 'shop']) await from.calls.json('PUT', `tenants/${tenant}`, { allowedClusters });
  await from.calls.json('PUT', 'namespaces/shop/ns');
  await from.calls.json('PUT', `${live}/live/partitions`, 2);
  await migrate({ cutOver: true });
  for (const path of [`${live}/live/partitions`, 'namespaces/shop/ns', 'tenants/shop', 'tenants/empty']) await to.calls.json('DELETE', path);
  const present = async () => [...(await to.calls.json('GET', 'tenants')), ...(await to.calls.json('GET', `${live}/partitioned`))];
  const before = await present();
  t.match(await migrate({ cutOver: true }), /empty: it was deleted on Daybook/);
  t.same(await present(), before);
  await from.calls.json('PUT', 'persistent/shop/ns/new');
  await migrate({ cutOver: true });
  t.same(await to.calls.json('GET', 'persistent/shop/ns'), ['persistent://shop/ns/new']);
  await migrate({ cutOver: true, overwrite: true });
  t.equal((await present()).length, before.length + 3);
});
