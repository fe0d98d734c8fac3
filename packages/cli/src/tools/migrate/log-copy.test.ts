import t from 'tap';
import { entry, site, topics } from '../backup/testing/site.ts';
import { loadStatusOf } from './discard.ts';
import { LogCopy } from './log-copy.ts';
import { connectSides } from './sides.ts';

const topic = 'persistent://public/default/orders';

async function setUp(t) {
  const from = await site(t, { clusterName: 'old' }, undefined, { binary: { port: 0 } });
  const to = await site(t, { clusterName: 'new' });
  await from.calls.json('PUT', `${topics}/orders/subscription/behind`);
  const options = { from: from.url, fromServiceUrl: from.frontEnd.binary.urls.brokerServiceUrl, url: to.url, retryFor: 10 };
  const start = async (isMarked) => {
    const sides = await connectSides(options, t.fail);
    t.teardown(() => sides.client.close());
    const tally = { entriesCount: 0, messagesCount: 0, goneFromSourceCount: 0, goneFromTargetCount: 0 };
    const parts = { sides, tally, partitionsOf: () => [], advanced: () => {}, warn: t.fail };
    const copy = new LogCopy(parts, topic, await loadStatusOf(sides, topic), isMarked);
    return { copy, sides, tally };
  };
  const run = async (isMarked) => {
    const { copy, sides, tally } = await start(isMarked);
    await copy.follow(false);
    return { copy, sides, verifiedCount: tally.entriesCount };
  };
  const publish = (count) => from.publish('orders', Array(count).fill(entry('order')));
  await publish(5);
  const first = await run(false);
  const outdated = await start(false);
  await outdated.copy.begin();
  await first.copy.recordBeforeMark();
  return { to, run, publish, first, outdated };
}

t.test('a resumed cut-over verifies only the backlog that came after the mark', async (t) => {
  const { run, publish, first } = await setUp(t);
  await publish(2);
  await first.copy.follow(false);
  await publish(1);
  t.equal((await run(true)).verifiedCount, 3);
  t.equal((await run(false)).verifiedCount, 8, 'while no client waits, a run verifies everything');
});

for (const [loss, lose] of Object.entries({
  'has lost its unfinished ledger': (to) => to.calls.json('PUT', 'namespaces/public/default/unload'),
  'was deleted': (to, id) => to.calls.onTopic('DELETE', topic, `restore/${id}`),
})) {
  t.test(`a copy that ${loss} no longer counts as verified`, async (t) => {
    const { to, run, first } = await setUp(t);
    await lose(to, first.sides.id);
    t.equal((await run(true)).verifiedCount, 5);
    t.equal((await run(true)).verifiedCount, 5, 'the run before may have stopped between copying and verifying');
  });
}

t.test('a run that read the record before the mark copies lost entries again → they no longer count as verified', async (t) => {
  const { to, run, outdated } = await setUp(t);
  await to.calls.json('PUT', 'namespaces/public/default/unload');
  await outdated.copy.follow(false);
  t.equal((await run(true)).verifiedCount, 5);
});
