// Level: integration

import { ownFeatureLevel, paths } from '@daybook/metadata';
import { RealClock } from '@daybook/runtime/real';
import { until } from '@daybook/runtime/testing';
import t, { type Test } from 'tap';
import type { SubscriptionRow } from '../../../../admin/diagnosis/subscription-list.ts';
import { Troubles } from '../../../../admin/diagnosis/testing/troubles.ts';
import { type ProblemReport, problemsPath } from '../../../../common/contract/diagnosis.ts';
import { Refused } from '../../../shared/error-mapping.ts';
import { frontEndUnderTest, rest, TestCluster, type UnderTestOptions } from '../../../shared/testing/front-end-under-test.ts';
import { as, withTokens } from '../../../shared/testing/tokens.ts';

const listPath = '/admin/v2/broker-stats/cluster/subscriptions';
const summaries = ({ problems }: ProblemReport): string[] => problems.map(({ summary }) => summary);
const kinds = ({ problems }: ProblemReport): string[] => problems.map(({ kind }) => kind);

async function twoBrokers(t: Test, options: UnderTestOptions = {}, headers: Record<string, string> = {}) {
  const first = await frontEndUnderTest(t, options);
  const second = await frontEndUnderTest(t, { ...options, cluster: first.cluster });
  const [troubles, other] = [first, second].map(({ base }) => new Troubles(t, base, headers)) as [Troubles, Troubles];
  await troubles.createNamespace();
  return { first, second, troubles, other };
}

t.test('problems of every topic kind on two brokers → worst first, a partitioned topic once, and their actions fix them', async (t) => {
  const { troubles, other } = await twoBrokers(t);
  t.match(await troubles.report(), { scope: 'cluster', problems: { length: 0 }, incomplete: { length: 0 } });
  await troubles.call('PUT', 'persistent/shop/live/clicks/partitions', 8);
  await troubles.backlog('clicks', "it's gone", 40);
  await troubles.stall('mails', 'sender', 5);
  await troubles.deadLetters('orders', 20);
  const id = await troubles.openTransaction('payments');
  await troubles.exceedBacklogQuota('stock');
  await troubles.call('PUT', 'tenants/shop/quotas', { maxOpenTransactions: 1, maxTopics: 50 });

  const expected = [
    'The backlog quota of shop/live/stock stops its producers',
    `Transaction ${id} blocks shop/live/payments`,
    'Subscription sender of shop/live/mails is stalled: 5 messages wait',
    'Tenant shop has reached its quota maxOpenTransactions',
    '20 dead letters wait in shop/live/orders-billing-DLQ',
    "Subscription it's gone of shop/live/clicks has no consumers: 40 messages wait",
    'Subscription slow of shop/live/stock has no consumers: 20 messages wait',
  ];
  await until(async () => (await other.report()).problems.length === expected.length);
  const report = await troubles.report();
  t.same([summaries(report), summaries(await other.report()), report.incomplete], [expected, expected, []]);
  const { reasons } = await troubles.call<{ reasons: { text: string }[] }>('GET', 'persistent/shop/live/mails/subscription/sender/explain');
  t.equal(report.problems[2]?.cause, `its consumers acknowledge nothing; ${reasons[0]?.text}`, "the cause is explain's");
  t.match(await troubles.report('?minAgeSeconds=0&max=2'), { problems: { length: 2 }, omittedCount: 5 });
  t.same(kinds(await troubles.report('?minAgeSeconds=3600')), ['backlog-quota', 'tenant-quota', 'dead-letters'], 'these need no time');

  const [backlogQuota, , stalled, tenantQuota] = report.problems;
  t.match(backlogQuota?.cause, /: [\d.]+ KiB are unacknowledged, and the limit is 100 B;/);
  t.match(backlogQuota?.remedy.actions[0]?.effect, /from 100 B to [\d.]+ KiB/);
  t.match(stalled?.remedy.text, /^check the consumers' logs; restart or disconnect the consumers, [^;]*$/);
  t.equal(tenantQuota?.remedy.text, 'commit or abort open transactions, or raise the quota');
  t.match(tenantQuota?.remedy.actions[0]?.effect, 'from 1 to 2 open transactions');

  const chosen = ['Raise the quota', 'Abort transaction', 'Clear backlog', 'Raise the quota', 'Redrive', 'Delete subscription', 'Clear backlog'];
  for (const [index, { remedy }] of report.problems.entries()) {
    const { method = '', path = '', body } = remedy.actions.find(({ label }) => label === chosen[index]) ?? {};
    await other.call(method, path, body);
    if (index === 0) t.notOk(kinds(await troubles.report()).includes('backlog-quota'));
  }
  await until(async () => (await troubles.report()).problems.length === 0);
  t.same(await troubles.call('GET', 'tenants/shop/quotas'), { maxOpenTransactions: 2, maxTopics: 50 });
});

t.test('the other remedies → each removes its problem or its cause', async (t) => {
  const { troubles, other } = await twoBrokers(t);
  const problemOf = async (kind: string) => (await troubles.report()).problems.find((problem) => problem.kind === kind);
  const apply = async (kind: string, label: string): Promise<void> => {
    await until(() => problemOf(kind), kind);
    const { method = '', path = '', body } = (await problemOf(kind))?.remedy.actions.find((action) => action.label === label) ?? {};
    await troubles.call(method, path, body);
  };
  await troubles.deadLetters('orders', 2);
  await apply('dead-letters', 'Discard');
  t.same(kinds(await troubles.report()), []);

  await troubles.backlog('mails', 'sender', 4);
  await troubles.call('POST', 'persistent/shop/live/mails/maxUnackedMessagesOnConsumer', 2);
  const consumer = await troubles.open('consumer/persistent/shop/live/mails/sender?subscriptionType=Shared');
  await consumer.take(2);
  await apply('stalled-subscription', 'Double the consumer limit');
  t.equal((await consumer.take(2)).length, 2);
  await apply('stalled-subscription', 'Disconnect consumers');
  await consumer.end();

  const quota = { limitSize: -1, limitTime: 1, policy: 'producer_exception' };
  await troubles.call('POST', 'namespaces/shop/live/backlogQuota?backlogQuotaType=message_age', quota);
  await apply('backlog-quota', 'Raise the quota');
  const raised = await troubles.call<{ message_age: { limitTime: number } }>('GET', 'persistent/shop/live/mails/backlogQuotaMap');
  t.ok(raised.message_age.limitTime > 1);
  await troubles.call('DELETE', 'namespaces/shop/live/backlogQuota?backlogQuotaType=message_age');

  await troubles.call('PUT', 'persistent/shop/live/clicks/partitions', 8);
  const open = (through: Troubles, name: string) => through.open(`consumer/persistent/shop/live/clicks/${name}?subscriptionType=Shared`);
  const near = await open(troubles, 'stuck');
  const far = await open(other, 'stuck');
  const spared = await open(other, 'spared');
  await troubles.call('DELETE', 'persistent/shop/live/clicks/subscription/stuck/connections');
  await Promise.all([near.end(), far.end(), spared.settled()]);
  t.equal(spared.closed, undefined, 'only the consumers of that subscription are disconnected, on both brokers');
});

t.test('unloaded topics, also those of a broker that has left → their problems and subscriptions are listed, and none is loaded', async (t) => {
  const { first, second, troubles } = await twoBrokers(t);
  await troubles.call('PUT', 'persistent/shop/live/clicks/partitions', 8);
  await troubles.backlog('clicks', 'gone', 40);
  await troubles.call('POST', 'persistent/shop/live/clicks/backlogQuota', { limitSize: 100, limitTime: -1, policy: 'producer_request_hold' });
  await troubles.backlog('quiet', 'done', 0);
  await troubles.deadLetters('orders', 3);
  await troubles.exceedBacklogQuota('stock');
  const loaded = summaries(await troubles.report()).sort();
  t.equal(loaded.length, 5);
  await troubles.call('PUT', 'namespaces/shop/live/unload');
  const check = async (when: string): Promise<void> => {
    await until(async () => (await troubles.report()).incomplete.length === 0);
    t.same(summaries(await troubles.report()).sort(), loaded, when);
    const { subscriptions } = await troubles.call<{ subscriptions: SubscriptionRow[] }>('GET', listPath);
    t.same(
      subscriptions.map(({ subscription, backlog, drainMs }) => [subscription, backlog, drainMs]),
      [
        ['gone', 40, null],
        ['slow', 20, null],
        ['done', 0, 0],
      ],
    );
    t.equal((await troubles.call<{ backlog: number[] }>('GET', 'persistent/shop/live/clicks/history')).backlog.at(-1), 40);
    t.same([...first.broker.topics.served(), ...second.broker.topics.served()], []);
  };
  await check('unloaded');
  await second.frontEnd.close();
  await second.broker.close();
  await check('with one broker left');
});

t.test('the subscription list → sorted, filtered and limited by the broker; bad parameters are refused', async (t) => {
  const { first, troubles } = await twoBrokers(t);
  await troubles.backlog('a', 'old', 1);
  await new RealClock().sleep(300);
  await troubles.backlog('b', 'large', 9);
  await troubles.backlog('c', 'empty', 0);
  const list = async (query: string) =>
    (await troubles.call<{ subscriptions: SubscriptionRow[] }>('GET', `${listPath}?${query}`)).subscriptions.map((row) => row.subscription).join();
  t.equal(await list(''), 'large,old,empty');
  t.equal(await list('sort=age'), 'old,large,empty');
  t.equal(await list('sort=drain&reverse=true'), 'empty,old,large');
  t.equal(await list('sort=name&max=2'), 'empty,large');
  t.equal(await list('filter=LARGE'), 'large');
  for (const path of [`${listPath}?sort=constructor`, `${listPath}?max=1001`, `${problemsPath}?max=x`, `${problemsPath}?minAgeSeconds=-1`])
    t.match(await rest(first.base, 'GET', path), { status: 400, text: /must be/ }, path);
  t.match(await rest(first.base, 'GET', '/admin/v2/persistent/shop/live/missing/history'), { status: 404 });
});

t.test('with authorization → each role sees its own problems and subscriptions, and only actions that it may take', async (t) => {
  const { first, second, troubles } = await twoBrokers(t, { config: withTokens }, await as('root'));
  await troubles.call('PUT', 'persistent/shop/live/clicks/partitions', 8);
  await troubles.backlog('clicks', 'private', 0);
  await troubles.backlog('clicks', 'open', 40);
  await troubles.deadLetters('orders', 1);
  await troubles.openTransaction('payments');
  await troubles.call('POST', 'persistent/shop/live/clicks/permissions/reader', ['consume']);
  await troubles.call('POST', 'persistent/shop/live/payments/permissions/writer', ['produce']);
  await troubles.call('POST', 'namespaces/shop/live/permissions/subscription/private', ['somebody']);
  await troubles.call('PUT', 'tenants/shop/quotas', { maxOpenTransactions: 1 });
  first.cluster.bookies.register('b1', { isWritable: false });
  await until(async () => (await new Troubles(t, second.base, await as('root')).report()).problems.length === 6);
  const seenBy = async (role: string) => {
    const own = new Troubles(t, second.base, await as(role));
    const { problems, incomplete, scope } = await own.report();
    t.same([incomplete, scope], [[], 'permitted']);
    const { subscriptions } = await own.call<{ subscriptions: SubscriptionRow[] }>('GET', listPath);
    return [
      ...problems.map(({ kind, remedy }) => `${kind} ${remedy.actions.length}`),
      ...subscriptions.map((row) => `${row.subscription} ${row.backlog}`),
    ];
  };
  t.same(await seenBy('stranger'), []);
  t.same(await seenBy('reader'), ['no-consumers 2', 'open 40']);
  t.same(await seenBy('writer'), ['blocking-transaction 0']);
  t.same(await seenBy('shopkeeper'), [
    'blocking-transaction 0',
    'tenant-quota 0',
    'dead-letters 2',
    'no-consumers 2',
    'no-consumers 2',
    'open 40',
    'private 40',
  ]);
  t.match(await rest(first.base, 'GET', problemsPath), { status: 401 });
});

t.test('a broker that fails, and one of an older release → both are reported', async (t) => {
  const { cluster, base } = await frontEndUnderTest(t);
  const store = cluster.tree.openSession({ clock: new RealClock() });
  t.teardown(() => store.close());
  const { broker: failing } = await frontEndUnderTest(t, { cluster });
  failing.cluster.serve = () => Promise.reject(new Refused(503, 'out of order'));
  const { broker: older } = await frontEndUnderTest(t, { cluster });
  await store.put(paths.broker(older.brokerId), Buffer.from(JSON.stringify({ featureLevel: ownFeatureLevel - 1 })), 'any');
  const report = await new Troubles(t, base).report();
  t.match(report.problems, [
    { kind: 'broker-unavailable', subject: { broker: failing.brokerId }, cause: 'out of order' },
    { kind: 'mixed-versions', cause: `broker ${older.brokerId}: feature level ${ownFeatureLevel - 1}` },
  ]);
  t.same(report.incomplete, [`broker ${failing.brokerId}: out of order`]);
});

t.test('a bookie that is down, a marked ledger, an old backup and a wrong clock → each is a problem of the cluster', async (t) => {
  const cluster = new TestCluster();
  const dayAgo = Object.assign(new RealClock(), { wallMs: () => Date.now() - 30 * 3_600_000 });
  const late = await frontEndUnderTest(t, { cluster, brokerClock: dayAgo, clock: dayAgo });
  const { base, store } = await frontEndUnderTest(t, { cluster });
  await late.broker.backups.history.record({ id: 'monday', location: '/my backups' });
  await store.put(`${paths.cookies}/b3`, Buffer.alloc(0), 'any');
  await store.put(paths.underreplicatedLedger(7), Buffer.from('replica: "b3"\n'), 'any');
  cluster.bookies.kill('b3');
  const troubles = new Troubles(t, base);
  await until(async () => kinds(await troubles.report()).includes('clock-skew'));
  const { problems } = await troubles.report();
  t.match(problems, [
    { kind: 'bookie-down', subject: { bookie: 'b3' }, since: Number },
    { kind: 'under-replicated', cause: 'no autorecovery process is running' },
    { kind: 'stale-backup', summary: 'The last backup is 30 hours old', remedy: { command: "daybook backup '/my backups'" } },
    { kind: 'clock-skew', subject: { broker: late.base }, summary: /s behind/ },
  ]);
});

t.test(
  'a backlog quota just below the retention of its topic → it is raised as far as the broker accepts, and the text names the retention',
  async (t) => {
    const troubles = new Troubles(t, (await frontEndUnderTest(t)).base);
    await troubles.createNamespace();
    await troubles.backlog('clicks', 'archive', 1);
    await troubles.call('POST', 'persistent/shop/live/clicks/retention', { retentionTimeInMinutes: 60, retentionSizeInMB: 1 });
    const payload = Buffer.alloc(550_000).toString('base64');
    await troubles.publish('clicks', 1, { payload });
    const remedyAt = async (limitSize: number) => {
      await troubles.call('POST', 'persistent/shop/live/clicks/backlogQuota', { limitSize, policy: 'producer_exception' });
      return (await troubles.report()).problems.find(({ kind }) => kind === 'backlog-quota')?.remedy;
    };
    const { text, actions } = await remedyAt(540_000);
    t.match(text, /must stay below the topic's retention of 1/);
    await troubles.call(actions[0].method, actions[0].path, actions[0].body);
    t.notOk(kinds(await troubles.report()).includes('backlog-quota'));
    await troubles.publish('clicks', 1, { payload });
    t.same(
      (await remedyAt(1_000_000)).actions.map(({ label }) => label),
      ['Clear backlog'],
      'no quota would help',
    );
  },
);

t.test('topics without a subscription or retention → the large ones are named, loaded or not, and sooner when space is short', async (t) => {
  const { first, second, troubles } = await twoBrokers(t);
  const path = (name) => `persistent/shop/live/${name}`;
  await troubles.call('PUT', `${path('divided')}/partitions`, 4);
  for (const name of ['loaded', 'unloaded', 'retained', 'small']) await troubles.call('PUT', path(name));
  await troubles.call('PUT', `${path('consumed')}/subscription/s`);
  await troubles.call('POST', `${path('retained')}/retention`, { retentionTimeInMinutes: -1, retentionSizeInMB: -1 });
  for (const name of ['divided', 'loaded', 'unloaded', 'retained', 'consumed', 'small']) {
    const messages = Array.from({ length: name === 'small' ? 1 : 20 }, (_, key) => ({ key: `${key}`, payload: 'x'.repeat(1000) }));
    await troubles.call('POST', `/topics/${path(name)}`, { messages });
  }
  await troubles.call('PUT', `${path('unloaded')}/unload`);
  const named = async () => (await troubles.report()).problems.flatMap(({ kind, subject }) => (kind === 'no-subscriptions' ? subject.topic : []));
  t.same(await named(), []);
  for (const { broker } of [first, second]) {
    const storage = broker.bookieOperations.state.bind(broker.bookieOperations);
    broker.bookieOperations.state = async (waitMs) => {
      const state = await storage(waitMs);
      return { ...state, bookies: state.bookies.map((bookie) => ({ ...bookie, totalBytes: 500_000, freeBytes: 150_000 })) };
    };
  }
  t.same(
    (await named()).sort(),
    ['divided', 'loaded', 'unloaded'].map((name) => `persistent://shop/live/${name}`),
  );
});
