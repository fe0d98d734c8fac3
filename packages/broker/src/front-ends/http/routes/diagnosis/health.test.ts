// Level: integration

import { paths } from '@daybook/metadata';
import { parseTopicName } from '@daybook/proto';
import { until } from '@daybook/runtime/testing';
import t, { type Test } from 'tap';
import { Troubles } from '../../../../admin/diagnosis/testing/troubles.ts';
import { frontEndUnderTest } from '../../../shared/testing/front-end-under-test.ts';

async function started(t: Test) {
  const under = await frontEndUnderTest(t);
  const troubles = new Troubles(t, under.base);
  await troubles.createNamespace();
  const summaries = async (): Promise<string[]> => (await troubles.report()).problems.map(({ summary }) => summary);
  const expect = async (...expected: string[]): Promise<void> => {
    await until(async () => String(await summaries()) === String(expected)).catch(() => {});
    t.same(await summaries(), expected);
  };
  return { ...under, troubles, summaries, expect };
}

const broken = (): never => {
  throw new Error('it is broken');
};

t.test('bookie groups → too small ones are refused, and one that empties later is a problem', async (t) => {
  const { troubles, expect } = await started(t);
  const groups = { bookkeeperAffinityGroupPrimary: 'fast' };
  const setGroup = (bookie: string, group: string) =>
    troubles.call('POST', `bookies/racks-info/${bookie}?group=${group}`, { rack: '/r', hostname: '' });
  const save = () => troubles.call('POST', 'namespaces/shop/live/persistence/bookieAffinity', groups);
  await t.rejects(save(), /412 .*needs 2 bookies, and the groups fast have 0/);
  await t.rejects(troubles.call('PUT', 'namespaces/shop/new', { bookieAffinityGroup: groups }), /412/);
  await setGroup('b1', 'fast');
  await t.rejects(save(), /have 1/);
  await setGroup('b2', 'fast');
  await save();
  await expect();
  await troubles.call('DELETE', 'bookies/racks-info/b2');
  await expect('Namespace shop/live cannot store messages');
});

t.test('too few bookies for the default or for a topic, loaded or not → a problem without any publish', async (t) => {
  const { troubles, cluster, summaries } = await started(t);
  const lists = (summary: string) => until(async () => (await summaries()).includes(summary), summary);
  await troubles.publish('strict', 1);
  await troubles.call('POST', 'persistent/shop/live/strict/persistence', { bookkeeperEnsemble: 3, bookkeeperWriteQuorum: 3, bookkeeperAckQuorum: 3 });
  cluster.bookies.register('b1', { isWritable: false });
  await lists('shop/live/strict cannot store messages');
  await troubles.call('PUT', 'persistent/shop/live/strict/unload');
  await lists('shop/live/strict cannot store messages');
  t.notOk((await summaries()).includes('The cluster cannot store messages'));
  cluster.bookies.register('b2', { isWritable: false });
  await lists('The cluster cannot store messages');
});

t.test('an isolation policy without a live broker → its namespace is a problem', async (t) => {
  const { broker, expect } = await started(t);
  await broker.directory.isolationRules('standalone').set('away', { namespaces: ['shop/.*'], primary: ['elsewhere'] });
  await expect('Namespace shop/live cannot store messages');
});

for (const [type, limits] of Object.entries({ destination_storage: { limitSize: 500 }, message_age: { limitSize: -1, limitTime: 1 } })) {
  t.test(`a topic without subscriptions beyond its ${type} quota → stays a problem while it is unloaded`, async (t) => {
    const { troubles, broker, expect } = await started(t);
    await troubles.publish('full', 20);
    await troubles.call('PUT', 'persistent/shop/live/full/unload');
    await troubles.call('POST', `namespaces/shop/live/backlogQuota?backlogQuotaType=${type}`, { ...limits, policy: 'producer_exception' });
    await expect('The backlog quota of shop/live/full stops its producers');
    t.same(broker.topics.loaded(), []);
  });
}

t.test("a topic, a subscription and a namespace that throw → each is a problem, and the others' figures stay", async (t) => {
  const { troubles, broker, store, expect } = await started(t);
  await troubles.stall('bad', 'a', 1);
  await troubles.stall('mixed', 'bad', 2);
  await troubles.backlog('mixed', 'good', 0);
  const [bad, mixed] = ['bad', 'mixed'].map((name) => broker.topics.loadedAs(parseTopicName(`shop/live/${name}`)));
  bad.stats = broken;
  bad.subscriptions.listDurable = broken;
  mixed.subscriptions.get('bad').explain = broken;
  await store.put(paths.namespace('shop/corrupt'), Buffer.from('{'), 'absent');
  const { rows } = await troubles.call<{ rows: unknown[][] }>('GET', 'broker-stats/cluster/topics');
  t.match(rows, [['persistent://shop/live/bad'], { 0: 'persistent://shop/live/mixed', 6: 4 }]);
  t.match(await troubles.call('GET', 'broker-stats/metrics'), [{ metrics: { brk_msg_backlog: 4 } }]);
  t.match(JSON.stringify(await troubles.call('GET', 'broker-stats/topics')), 'shop/live/mixed');
  t.match(await troubles.call('GET', 'broker-stats/cluster/subscriptions'), { subscriptions: [{ subscription: 'good', backlog: 2 }] });
  t.match(await troubles.call('GET', 'persistent/shop/live/mixed/stats'), {
    subscriptions: { bad: { reason: /only its backlog/ }, good: { msgBacklog: 2 } },
  });
  await expect(
    'Namespace shop/corrupt cannot store messages',
    'The state of shop/live/bad cannot be read',
    'The state of subscription bad of shop/live/mixed cannot be read',
    'Subscription good of shop/live/mixed has no consumers: 2 messages wait',
  );
});

t.test('a forced deletion → needs no setting if it names its incarnation, and is listed until it ends', async (t) => {
  const { troubles, broker, expect } = await started(t);
  await troubles.publish('orders', 1);
  await broker.directory.markForDeletion('shop/live', await broker.directory.incarnationOf('shop/live'), 0);
  await expect('Namespace shop/live is being deleted: 1 topic is left');
  for (const path of ['persistent/shop/live/new', 'scalable/shop/live/new', 'namespaces/shop/live'])
    await t.rejects(troubles.call('PUT', path), /being deleted/);
  await t.rejects(troubles.call('DELETE', 'tenants/shop?force=true'), /405/);
  await t.rejects(troubles.call('DELETE', 'tenants/shop?force=true&incarnation=other'), /404/);
  const { incarnation } = await troubles.call<{ incarnation: string }>('GET', 'tenants/shop/incarnation');
  await troubles.call('DELETE', `tenants/shop?force=true&incarnation=${incarnation}`);
  await expect();
});
