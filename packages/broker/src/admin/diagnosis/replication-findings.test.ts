// Level: integration

import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { type ProblemReport, problemsPath } from '../../common/contract/diagnosis.ts';
import { type GeoCluster, testClusters } from '../../features/replication/testing/test-clusters.ts';
import { rest } from '../../front-ends/shared/testing/front-end-under-test.ts';
import { as, tokenOf, withTokens } from '../../front-ends/shared/testing/tokens.ts';
import { ReplicationFindings } from './replication-findings.ts';
import { lasting } from './thresholds.ts';

const problemsOf = async (cluster: GeoCluster, query = '?minAgeSeconds=0') =>
  (await cluster.admin<ProblemReport>('GET', `broker-stats/cluster/problems${query}`)).problems;

t.test('a remote is down → one problem for all its topics, and other roles see only their topics and no address', async (t) => {
  const { a, b } = await testClusters(t, ['a', 'b'], () => ({ config: withTokens }));
  await a.admin('PUT', 'persistent/geo/shop/parts/partitions', 2);
  await b.stop();
  await a.replicateTo('b');
  const topics = ['parts-partition-0', 'parts-partition-1', 'orders', 'mails'];
  for (const topic of topics) await a.publish(topic, 'one', 'two');
  for (const topic of topics) await a.reaches(topic, 'b', 'remote-unreachable');
  const { port } = new URL(b.record.brokerServiceUrl as string);
  const summary = /^Replication of geo\/shop\/\w+ and 2 other topics to cluster b has stopped: 8 entries wait$/;
  t.match(await problemsOf(a), {
    length: 1,
    0: { severity: 'critical', subject: { cluster: 'b' }, summary, cause: port, remedy: { text: /is up/ } },
  });
  t.match(await a.admin('GET', 'persistent/geo/shop/parts/explain').then(JSON.stringify), `:${port}`);

  await a.admin('POST', 'persistent/geo/shop/parts/permissions/app', ['produce']);
  const get = async (role: string, path: string) => rest(a.server.base, 'GET', path, undefined, { headers: await as(role) });
  const report = `${problemsPath}?minAgeSeconds=0`;
  t.same((await get('stranger', report)).json.problems, []);
  t.match((await get('app', report)).json.problems, [{ summary: 'Replication of geo/shop/parts to cluster b has stopped: 4 entries wait' }]);
  for (const path of [report, '/admin/v2/persistent/geo/shop/parts/explain']) {
    const { text } = await get('app', path);
    t.match(text, 'cluster b cannot be reached');
    t.notMatch(text, new RegExp(`:${port}\\b|orders`));
  }
});

t.test('a refused entry → a problem of its topic, whose action skips it', async (t) => {
  const { a, b } = await testClusters(t, ['a', 'b'], (name) => (name === 'b' ? { limits: { messageBytesMax: 1024 } } : {}));
  await a.replicateTo('b');
  for (const topic of ['orders', 'mails']) await a.publish(topic, 'x'.repeat(200_000), 'small');
  for (const topic of ['orders', 'mails']) await a.reaches(topic, 'b', 'entry-refused');
  const problems = await problemsOf(a);
  t.match(problems, { length: 2, 0: { kind: 'replication-stopped', remedy: { actions: [{ label: 'Skip the entry', destructive: true }] } } });
  for (const { method, path } of problems.flatMap(({ remedy }) => remedy.actions)) await a.admin(method, path.replace('/admin/v2/', ''));
  await a.reaches('orders', 'b');
  t.same(await b.texts('orders'), ['small']);
  await until(async () => (await problemsOf(a)).length === 0, 'no problem is left', 20_000);
});

t.test('a stopped replicator holds up a migration and fills a quota → both problems name it', async (t) => {
  const { a, b } = await testClusters(t, ['a', 'b']);
  await a.admin('POST', 'clusters/b', { ...b.record, brokerServiceUrl: undefined });
  await a.replicateTo('b');
  for (const topic of ['orders', 'mails']) await a.publish(topic, 'x'.repeat(200));
  await a.admin('POST', 'persistent/geo/shop/orders/backlogQuota', { limitSize: 100, limitTime: -1, policy: 'producer_exception' });
  await a.admin('POST', 'clusters/a/migrate?migrated=true', b.record);
  const expected = /stuck-migration.* and 1 other topic is stuck.*replication to b has not caught up.*backlog-quota.*cluster b is furthest behind/;
  await until(async () => expected.test(JSON.stringify(await problemsOf(a))), 'both are reported', 20_000);
  t.notMatch(JSON.stringify(await problemsOf(a)), 'skip_all');
  await a.admin('POST', 'clusters/b', b.record);
  await until(async () => (await problemsOf(a)).every(({ kind }) => kind === 'backlog-quota'), 'the topics have moved', 20_000);
});

t.test('thresholds and severities', async (t) => {
  const judge = (facts: object): string[] => {
    const findings = new ReplicationFindings({ isSuperuser: true, administers: () => true, may: () => true }, lasting(undefined));
    const reason = { code: 'replicating', text: '', wayOut: undefined };
    findings.add({ kind: 'replication', topic: 'persistent://a/b/c', cluster: 'b', cursor: 'c', forMs: 0, backlog: 1, reason, ...facts });
    return Array.from(findings.findings(), ({ kind, severity }) => `${severity} ${kind}`);
  };
  t.same(judge({ forMs: 59_000, stoppedMs: 29_000 }), []);
  t.same(judge({ forMs: 60_000 }), ['warning replication-lag']);
  t.same(judge({ forMs: 60_000, stoppedMs: 1_000 }), ['warning replication-lag']);
  t.same(judge({ forMs: 60_000, stoppedMs: 30_000 }), ['critical replication-stopped']);
  t.same(judge({ backlog: 0, stoppedMs: 30_000 }), ['warning replication-stopped']);
  t.same(judge({ kind: 'stuck-migration', forMs: 59_000 }), []);
  t.same(judge({ kind: 'stuck-migration', forMs: 60_000 }), ['critical stuck-migration']);
});

t.test('a record with the addresses of the local cluster → nothing is stored twice, and the backlog stays', async (t) => {
  const { a, b } = await testClusters(t, ['a', 'b']);
  await a.admin('POST', 'clusters/b', a.record);
  await a.replicateTo('b');
  await a.publish('orders', 'one');
  t.match(await a.reaches('orders', 'b', 'cluster-invalid'), { backlog: 1, cause: { text: /reached its own cluster/, wayOut: /addresses/ } });
  await a.admin('POST', 'clusters/b', b.record);
  await a.reaches('orders', 'b');
  t.same([await a.texts('orders'), await b.texts('orders')], [['one'], ['one']]);
});

t.test("a remote's refusal → its own remedy", async (t) => {
  const { a, b } = await testClusters(t, ['a', 'b'], (name) => (name === 'b' ? { config: withTokens } : {}));
  await b.admin('POST', 'namespaces/geo/shop/permissions/app', ['produce']);
  await a.replicateTo('b');
  for (const [role, wayOut, text] of [
    [undefined, /clusters update b --remote-token/, /Authentication required$/],
    ['app', /admin of the tenant/, /role "app"/],
    ['root', /create the tenant and the namespace/, /Namespace not found/],
  ] as const) {
    if (role === 'root') await b.admin('DELETE', 'namespaces/geo/shop');
    const plugin = 'org.apache.pulsar.client.impl.auth.AuthenticationToken';
    const credentials = role && { authenticationPlugin: plugin, authenticationParameters: `token:${await tokenOf(role)}` };
    await a.admin('POST', 'clusters/b', { ...b.record, ...credentials });
    await a.admin('PUT', `persistent/geo/shop/${role}/partitions`, 1);
    t.match((await a.reaches(`${role}-partition-0`, 'b', role === 'root' ? 'remote-refuses' : 'remote-denies')).cause, { wayOut, text });
  }
});

t.test('a replicated subscription on a one-way topic → reported until the remote answers, unlike a busy topic beside it', async (t) => {
  const { a, b } = await testClusters(t, ['a', 'b'], () => ({ config: { replicatedSubscriptionsSnapshotFrequencyMillis: 20 } }));
  await a.replicateTo('b');
  await b.admin('PUT', 'persistent/geo/shop/busy');
  await b.admin('POST', 'persistent/geo/shop/busy/replication', ['a', 'b']);
  for (const topic of ['busy', 'orders']) await a.admin('PUT', `persistent/geo/shop/${topic}/subscription/s?replicated=true`);
  const reported = async () => {
    for (const topic of ['busy', 'orders']) await a.publish(topic, 'one');
    return (await problemsOf(a)).filter(({ kind }) => kind === 'unanswered-snapshots');
  };
  await until(async () => (await reported()).length > 0, 'it is reported', 20_000);
  const summary = 'Replicated subscriptions of geo/shop/orders do not advance in cluster b';
  t.match(await reported(), [{ severity: 'warning', summary, remedy: { text: /back.*clusterName.*replicatorRoles/ } }]);
  t.match((await a.topic('orders')).explain().replication?.b?.reasons[1], { code: 'snapshots-unanswered' });
  await b.replicateTo('a');
  await until(async () => (await reported()).length === 0, 'it has ended', 20_000);
});
