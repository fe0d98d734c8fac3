import { origin } from '@daybook/broker/backup';
import t from 'tap';
import { entry, site, take, topics } from '../backup/testing/site.js';
import { HandOver } from './hand-over.js';
import { LogCopy } from './log-copy.js';

/** Both sides have the topic `jobs` with the subscription `copied`, and it is open on the target. */
async function setUp(t) {
  const [from, to] = [await site(t), await site(t)];
  for (const side of [from, to]) await side.calls.json('PUT', `${topics}/jobs/subscription/copied`, origin);
  const sides = { source: from, target: to, id: 'old' };
  const warnings = [];
  const copy = new LogCopy({ sides }, 'persistent://public/default/jobs', { id: 'old', isLoading: false }, false);
  const handOver = new HandOver({ sides, warn: (text) => warnings.push(text) });
  const backlogOf = async (name) => (await from.calls.json('GET', `${topics}/jobs/stats`)).subscriptions[name].msgBacklog;
  const consume = (name) => take(1, from.client.consumer('jobs', name, { start: 'earliest' }));
  return { from, copy, handOver, warnings, backlogOf, consume };
}

t.test('a backlog is cleared only if the target has its subscription', async (t) => {
  const { from, copy, handOver, warnings, backlogOf, consume } = await setUp(t);
  await from.publish('jobs', [entry('one')]);
  for (const name of ['copied', 'newer']) await consume(name);
  t.ok(await handOver.redirectConsumers(copy));
  t.same([await backlogOf('copied'), await backlogOf('newer')], [0, 1]);
  t.match(warnings, { length: 1, 0: /subscription newer of \S+jobs is not on Daybook/ });
});

t.test('a message that reaches a manually moved topic after its verification is reported and kept', async (t) => {
  const { from, copy, handOver, warnings, backlogOf, consume } = await setUp(t);
  await copy.verifyOpen();
  t.notOk(await copy.hasSourceEnded());
  await from.publish('jobs', [entry('late')]);
  await consume('copied');
  await handOver.release([copy]);
  t.equal(await backlogOf('copied'), 1);
  t.match(warnings, { length: 1, 0: /entry \d+:0 is on Pulsar, but not on Daybook/ });
});
