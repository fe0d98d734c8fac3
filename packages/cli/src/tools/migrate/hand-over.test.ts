import { origin } from '@daybook/broker/backup';
import t from 'tap';
import { entry, site, take, topics } from '../backup/testing/site.ts';
import { HandOver } from './hand-over.ts';
import { runMigration } from './migrate.ts';
import { connectSides } from './sides.ts';

const copy = { topic: 'persistent://public/default/jobs' };

/** The topic `jobs` is open on the target. Of its two messages, the subscription `copied` has acknowledged the first. */
async function setUp(t) {
  const from = await site(t, {}, undefined, { binary: { port: 0 } });
  const to = await site(t);
  await from.calls.json('PUT', `${topics}/jobs/subscription/copied`, origin);
  await from.publish('jobs', [entry('one'), entry('two')]);
  await from.calls.json('POST', `${topics}/jobs/subscription/copied/skip/1`);
  const options = { from: from.url, fromServiceUrl: from.frontEnd.binary.urls.brokerServiceUrl, url: to.url, retryFor: 10 };
  await runMigration({ ...options, manual: true, cutOver: true }, { tell: () => {}, warn: () => {}, print: () => {} });
  const handOver = new HandOver({ sides: await connectSides(options, () => {}) });
  const backlogOf = async (name) => (await from.calls.json('GET', `${topics}/jobs/stats`)).subscriptions[name].msgBacklog;
  const consume = (name) => take(1, from.client.consumer('jobs', name, { start: 'earliest' }));
  const terminate = () => from.calls.json('POST', `${topics}/jobs/terminate`);
  return { from, to, handOver, backlogOf, consume, terminate };
}

t.test('a subscription that is newer than the copy is created on the target before its backlog is cleared', async (t) => {
  const { from, to, handOver, backlogOf, consume, terminate } = await setUp(t);
  await from.calls.json('PUT', `${topics}/jobs/subscription/idle`, origin);
  await from.calls.json('POST', `${topics}/jobs/subscription/idle/skip/1`);
  for (const name of ['copied', 'newer']) await consume(name);
  await terminate();
  t.ok(await handOver.redirectConsumers(copy));
  t.same([await backlogOf('copied'), await backlogOf('newer')], [0, 0]);
  t.same([await to.backlog(2, 'jobs', 'newer'), await to.backlog(1, 'jobs', 'idle')], [['one', 'two'], ['two']]);
});

const unproven = {
  'was rewound on the source': ({ from }) => from.calls.json('POST', `${topics}/jobs/subscription/copied/resetcursor/1`),
  'was deleted on the target': ({ to }) => to.calls.json('DELETE', `${topics}/jobs/subscription/copied`),
  'has a late message': ({ from }) => from.publish('jobs', [entry('late')]),
  'is on a topic that the target has recreated': async ({ to }) => {
    await to.calls.json('DELETE', `${topics}/jobs?force=true`);
    await to.calls.json('PUT', `${topics}/jobs`);
    await to.calls.json('PUT', `${topics}/jobs/subscription/copied`, origin);
  },
};

for (const [situation, change] of Object.entries(unproven))
  t.test(`a subscription that ${situation} keeps its backlog`, async (t) => {
    const parts = await setUp(t);
    await change(parts);
    await parts.consume('copied');
    await parts.terminate();
    const before = await parts.backlogOf('copied');
    await t.rejects(parts.handOver.release(copy, performance.now()), { code: 'CLI_NOT_DONE' });
    t.ok(before > 0);
    t.equal(await parts.backlogOf('copied'), before);
  });

t.test('a subscription that only shares its name with one on the target keeps its backlog', async (t) => {
  const { to, handOver, backlogOf, consume, terminate } = await setUp(t);
  await to.calls.json('PUT', `${topics}/jobs/subscription/newer`);
  for (const name of ['copied', 'newer']) await consume(name);
  await terminate();
  await t.rejects(handOver.redirectConsumers(copy), /subscription newer of \S+jobs has a backlog on Pulsar/);
  t.same([await backlogOf('copied'), await backlogOf('newer')], [0, 2]);
});

t.test('nothing is cleared on a topic that can still take messages', async (t) => {
  const { handOver, backlogOf, consume } = await setUp(t);
  await consume('copied');
  await t.rejects(handOver.redirectConsumers(copy), /backlogs stay/);
  t.equal(await backlogOf('copied'), 1);
});
