import { Client } from '@daybook/client';
import { until } from '@daybook/runtime/testing';
import t, { type Test } from 'tap';
import { TwoBrokers } from './jumping-cluster.ts';
import { namespace, topics, twoBrokers } from './two-brokers.ts';

const scalable = 'scalable/public/default/profiles';
const users = Array.from({ length: 12 }, (_, index) => `user${index}`);
const erased = users.slice(0, 8);
const kept = users.slice(8);
const noRetention = { retentionTimeInMinutes: 0, retentionSizeInMB: 0 };

/** Each shape's first request creates the topic. The others move keys away from their values. */
const shapes: Record<string, [method: string, path: string, body?: unknown][]> = {
  plain: [['PUT', `${topics}/profiles`]],
  'differently hashed': [['PUT', `${topics}/profiles/partitions`, 3]],
  grown: [
    ['PUT', `${topics}/profiles/partitions`, 2],
    ['POST', `${topics}/profiles/partitions`, 5],
  ],
  'split and merged': [
    ['PUT', scalable],
    ['POST', `${scalable}/split/0`],
    ['POST', `${scalable}/merge/1/2`],
  ],
  'grown and converted': [
    ['PUT', `${topics}/profiles/partitions`, 2],
    ['POST', `${topics}/profiles/partitions`, 3],
    ['POST', `${scalable}/migrate?force=true`],
  ],
};

async function setUp(t: Test, shape: string) {
  const { first, client, admin } = await twoBrokers(t);
  const [creation, ...changes] = shapes[shape].map(
    ([method, path, body]) =>
      () =>
        admin[method.toLowerCase()](path, body),
  );
  const send = async (keys: string[], textOf: (key: string) => string, topic = 'profiles') => {
    const producer = client.producer(topic);
    for (const key of keys) await producer.send(textOf(key), { key });
    await producer.close();
  };
  /** What the brokers object to. The test's bookies never report. */
  const erase = async () => {
    await admin.post('bookies/erasure');
    let parts: { name: string; detail?: string }[] = [];
    await until(async () => {
      ({ parts } = (await admin.get('bookies/erasure')) as never);
      return parts.some(({ name }) => name === 'ledger metadata');
    });
    return parts.flatMap(({ name, detail }) => (name.startsWith('broker') ? (detail ?? []) : [])).join();
  };
  /** The values in the ledgers that still have a record. */
  const stored = async () => {
    const { bookies } = first.cluster;
    const ledgers = bookies.connect().client;
    const entryIds = Array.from({ length: 50 }, (_, index) => index);
    let text = '';
    for await (const ledgerId of ledgers.list())
      for (const bookie of bookies.bookies.values())
        for (const id of entryIds) text += Buffer.concat(bookie.read({ ledgerId, entryIds: [id], bytesMax: 1e6 } as never).entries).toString();
    await ledgers.close();
    return [...new Set(text.match(/user\d+ (old|new)/g))].sort();
  };
  const table = async () => {
    const view = client.tableView('profiles');
    await view.ready();
    return [...view.keys()].sort();
  };
  await admin.post(`${namespace}/compactionThreshold`, 10_000_000);
  await creation();
  await send(users, (key) => `${key} old`, shape === 'differently hashed' ? 'profiles-partition-0' : undefined);
  for (const change of changes) await change();
  await send(erased, () => '');
  const renewed = erased.slice(0, 2);
  await send(renewed, (key) => `${key} new`);
  return { renewed, admin, erase, stored, send, table };
}

for (const shape of Object.keys(shapes))
  t.test(`tombstones in a ${shape} topic → an erasure fails while a retention keeps their values, and then removes them`, async (t) => {
    const { renewed, admin, erase, stored, table } = await setUp(t, shape);
    await admin.post(`${namespace}/retention`, { retentionTimeInMinutes: 60, retentionSizeInMB: -1 });
    await admin.put(`${namespace}/unload`);
    t.match(await erase(), /profiles.*keeps the deleted value/);
    await admin.post(`${namespace}/retention`, noRetention);
    await admin.put(`${namespace}/unload`);
    t.equal(await erase(), '');
    t.same(await stored(), [...renewed.map((key) => `${key} new`), ...kept.map((key) => `${key} old`)].sort());
    t.same(await table(), [...renewed, ...kept].sort());
  });

for (const shape of ['grown', 'grown and converted', 'split and merged'])
  t.test(`keys of a ${shape} topic are overwritten without a tombstone → an erasure removes their old values`, async (t) => {
    const { renewed, admin, erase, stored, send, table } = await setUp(t, shape);
    await admin.post(`${namespace}/retention`, noRetention);
    await admin.put(`${namespace}/unload`);
    await send(kept, (key) => `${key} new`);
    t.equal(await erase(), '');
    t.same(await stored(), [...renewed, ...kept].map((key) => `${key} new`).sort());
    t.same(await table(), [...renewed, ...kept].sort());
  });

t.test('no known hash explains why a key has values in two partitions of a grown topic → an erasure keeps both, and names the older', async (t) => {
  const { admin, erase, stored, send } = await setUp(t, 'grown');
  await admin.post(`${namespace}/retention`, noRetention);
  await admin.put(`${namespace}/unload`);
  await send(['user99'], (key) => `${key} old`, 'profiles-partition-4');
  await send(['user99'], (key) => `${key} new`, 'profiles-partition-3');
  t.match(await erase(), /profiles-partition-4: the key of message \d+:\d+ has a newer value in another partition/);
  t.ok((await stored()).includes('user99 old'));
  await send(['user99'], () => '', 'profiles-partition-3');
  await send(['user99'], (key) => `${key} new`, 'profiles-partition-3');
  t.equal(await erase(), '');
  t.notOk((await stored()).includes('user99 old'));
});

t.test('tombstones expire in a topic that never grew → those stay for which another partition has an older value', async (t) => {
  const cluster = await TwoBrokers.start();
  const client = new Client(cluster.urls);
  t.teardown(() => client.close({ timeoutMs: 100 }).finally(() => cluster.close()));
  const send = async (partition: number, key: string, text: string) => {
    const producer = client.producer(`profiles-partition-${partition}`);
    await producer.send(text, { key });
    await producer.close();
  };
  /** The keys of the tombstones that a compaction leaves in partition 1. */
  const compact = async () => {
    const path = `${topics}/profiles-partition-1/compaction`;
    await client.admin.put(path);
    await until(async () => ((await client.admin.get(path)) as { status: string }).status === 'SUCCESS');
    const loaded = cluster.brokers.flatMap(({ broker }) => broker.topics.loaded());
    const { keys } = await loaded.find(({ name }) => name.partition === 1).compaction.storedKeys(undefined);
    return keys.flatMap(([key, , isTombstone]) => (isTombstone ? key : []));
  };
  await client.admin.put(`${topics}/profiles/partitions`, 2);
  await client.admin.put(`${topics}/profiles/subscription/keep`);
  for (const key of ['elsewhere', 'renewed elsewhere']) await send(0, key, 'old');
  for (const key of ['here', 'renewed here']) await send(1, key, 'old');
  const deleted = ['elsewhere', 'renewed elsewhere', 'here', 'renewed here'];
  for (const key of deleted) await send(1, key, '');
  for (const key of ['renewed elsewhere', 'renewed here']) await send(1, key, 'new');
  t.same(await compact(), deleted);
  cluster.clock.jump(25 * 3_600_000);
  for (const run of ['asks the other partition', 'does not ask']) t.same(await compact(), ['elsewhere', 'renewed elsewhere'], `a run that ${run}`);
});
