import assert from 'node:assert/strict';
import { MemoryObjectStore } from '@daybook/broker/testing';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { Repository } from './repository.ts';
import { restoreBackup } from './restore-backup.ts';
import { takeBackup } from './take-backup.ts';
import { batch, entry, namespace, openTransaction, silent, site, take, topics, variedEntries } from './testing/site.ts';

async function setUp(t) {
  const from = await site(t);
  const to = await site(t);
  const parts = { repository: new Repository(new MemoryObjectStore()), progress: silent };
  const backUp = (options = {}) => takeBackup({ ...parts, calls: from.calls, ...options });
  const restore = (options = {}) => restoreBackup({ ...parts, calls: to.calls, ...options });
  return { from, to, backUp, restore };
}

/** As `TEXT@ID`. */
async function read({ client }, count, topic, options = {}) {
  const reader = client.reader(topic, { startAfter: 'earliest', ...options });
  return (await take(count, reader).finally(() => reader.close())).map(({ text, id }) => `${text}@${id}`);
}

const textsOf = (found) => found.map((one) => one.split('@')[0]);
const scope = (topic) => ({ namespace: 'public/default', topic: `persistent://public/default/${topic}` });

t.test('the exactly-once recipe books each sale once across a restore', async (t) => {
  const { from, to, backUp, restore } = await setUp(t);
  const database = { total: 0, done: new Set() };
  const book = async ({ client }, count) => {
    const consumer = client.consumer('sales', 'totals', { start: 'earliest' });
    for (const message of await take(count, consumer)) {
      if (!database.done.has(message.id)) database.total += message.json<{ amount: number }>().amount;
      database.done.add(message.id);
      message.ack();
    }
    await consumer.close();
  };
  const sell = async (one, count) => {
    await one.publish('sales', Array(count).fill(entry('{"amount":1}')));
    await one.admin.put(`${topics}/sales/unload`);
  };
  await from.publish('other', [entry('x')]);
  await from.admin.put(`${topics}/sales/subscription/totals`);
  for (let round = 0; round < 4; round++) await sell(from, 75);
  await backUp();
  for (let round = 0; round < 4; round++) await sell(from, 5);
  await book(from, 320);
  await restore();
  t.equal((await to.admin.get(`${topics}/sales/stats`)).subscriptions.totals.msgBacklog, 300);
  await sell(to, 100);
  await book(to, 400);
  t.equal(database.total, 420);
});

t.test('ids survive gaps of transactions, another broker and a second restore', async (t) => {
  const { from, to, backUp, restore } = await setUp(t);
  await from.admin.put(`${topics}/a/subscription/s`);
  await (await openTransaction(from.client, 'a', 'aborted first'))(false);
  await from.publish('a', [batch('1', '2'), ...variedEntries.slice(4, 6)]);
  await (await openTransaction(from.client, 'a', 'aborted last'))(false);
  await from.moveAndTrim('a');
  const end = await openTransaction(from.client, 'a', 'open');
  await from.publish('a', [entry('3')]);
  await backUp();
  await end(false);
  const original = await read(from, 4, 'a');
  t.same(textsOf(original), ['1', '2', 'chunk0chunk1', '3']);
  await restore();
  t.same(await read(to, 4, 'a'), original);
  t.same(await read(to, 3, 'a', { startAfter: original[0].split('@')[1] }), original.slice(1), 'a stored position');
  t.equal((await to.admin.get(`${topics}/a/stats`)).subscriptions.s.msgBacklog, 4);
  await to.moveAndTrim('a');
  await (await openTransaction(to.client, 'a', 'new'))(true);
  const continued = await read(to, 5, 'a');
  t.same(continued.slice(0, 4), original);

  const third = await site(t);
  await restore({ calls: third.calls, id: (await backUp({ calls: to.calls })).manifest.id });
  t.same(await read(third, 5, 'a'), continued);
});

t.test('compacted keys keep their ids, also in a batch that compaction does not rewrite', async (t) => {
  const { from, to, backUp, restore } = await setUp(t);
  await from.publish('table', [batch('a=1', 'b=1'), batch('c=1', `d=${'x'.repeat(1_100_000)}`, 'e=1'), batch('a=2', 'c=2')]);
  await from.admin.put(`${topics}/table/compaction`);
  await until(async () => (await from.admin.get(`${topics}/table/compaction`)).status === 'SUCCESS');
  await from.moveAndTrim('table');
  await from.publish('table', [batch('f=1')]);
  await backUp();
  await restore();
  const ids = async (one) => (await read(one, 6, 'table', { isCompacted: true })).map((text) => text.slice(-40));
  t.same(await ids(to), await ids(from));
  t.same(textsOf(await read(to, 1, 'table')), ['1'], 'a plain reader sees only the log');
});

t.test('a topic that is unloaded in the middle of a ledger restarts that ledger', async (t) => {
  const { from, to, backUp, restore } = await setUp(t);
  await from.admin.put(`${topics}/a/subscription/s`);
  const large = Array.from({ length: 8 }, (_, index) => entry(Buffer.alloc(1024 * 1024, index)));
  await from.publish('a', large.slice(0, 3));
  await from.moveAndTrim('a');
  await from.publish('a', large.slice(3));
  await backUp({ segmentBytes: 1 });
  to.calls.at(/entries/, () => to.admin.put(`${topics}/a/unload`), 5);
  await restore();
  t.ok(Buffer.concat(await to.stored('a')).equals(Buffer.concat(large)));
  const ledgers = async ({ load }) =>
    (await load('a')).log.ledgers().flatMap(({ ledgerId, entries }) => (entries > 0 ? `${ledgerId}x${entries}` : []));
  t.same(await ledgers(to), await ledgers(from));
});

t.test('consumers that have reconnected to the new cluster get the restored backlog', async (t) => {
  const { from, to, backUp, restore } = await setUp(t);
  await from.admin.put(`${topics}/parted/partitions`, 2);
  for (const topic of ['plain', 'parted']) await from.admin.put(`${topics}/${topic}/subscription/s`);
  await from.admin.post('schemas/public/default/plain/schema', { type: 'STRING' });
  await from.publish('plain', [entry('done'), entry('1')]);
  await from.admin.post(`${topics}/plain/subscription/s/skip/1`);
  await from.publish('parted-partition-1', [entry('2')]);
  await backUp();
  const consumers = await Promise.all([to.client.consumer('plain', 's'), to.client.consumer('parted', 's'), to.client.consumer('plain', 'new')]);
  await to.admin.put(`${topics}/unrelated`);
  await to.admin.post('schemas/public/default/plain/schema', { type: 'INT32' });
  await restore();
  const received = await Promise.all(consumers.map((consumer, index) => take(index === 2 ? 2 : 1, consumer)));
  t.same(
    received.map((messages) => messages.map(({ text }) => text)),
    [['1'], ['2'], ['done', '1']],
  );
  t.strictSame(await to.admin.get('schemas/public/default/plain/schemas'), await from.admin.get('schemas/public/default/plain/schemas'));
  t.same(await to.admin.get(topics), [...(await from.admin.get(topics)), 'persistent://public/default/unrelated']);
});

t.test('a whole backup is refused by a cluster that has had messages, or has more partitions', async (t) => {
  const { from, to, backUp, restore } = await setUp(t);
  await from.publish('a', [entry('1')]);
  await backUp();
  await to.admin.put(`${topics}/a/partitions`, 2);
  await t.rejects(restore(), /2 partitions here and none in the backup/);
  await to.admin.delete(`${topics}/a/partitions`);
  await to.publish('drained', [entry('x')]);
  await to.moveAndTrim('drained');
  await t.rejects(restore(), /clients have published to .*drained.*--namespace or --topic/);
  await t.resolves(backUp({ calls: to.calls }), 'a refused restore leaves no claim');
});

t.test('a deleted topic is restored into its live cluster', async (t) => {
  const { from, backUp, restore } = await setUp(t);
  await from.admin.put(`${topics}/a/partitions`, 2);
  await from.admin.put(`${topics}/a/subscription/s`);
  await from.admin.post(`${topics}/a/permissions/app`, ['consume']);
  await from.admin.post('schemas/public/default/a/schema', { type: 'STRING' });
  await from.publish('a-partition-1', [entry('1')]);
  await from.publish('live', [entry('before')]);
  const original = await read(from, 1, 'a');
  const { id } = (await backUp()).manifest;
  const options = { calls: from.calls, scope: scope('a') };
  await t.rejects(restore(options), { status: 409, message: /a-partition-1 has messages/ });
  await from.admin.delete(`${topics}/a/partitions?force=true`);
  await from.admin.post(`${namespace}/maxProducersPerTopic`, 7);
  await from.publish('live', [entry('after')]);
  await backUp();
  from.calls.at(/partition-1.*isLast=true/, () => assert.fail('interrupted'));
  await t.rejects(restore(options), /interrupted/);
  await t.rejects(from.calls.onTopic('DELETE', 'a-partition-1', 'load'), /being restored/);
  await t.resolves(backUp(), 'backups continue');
  await restore({ ...options, id });
  t.same(await read(from, 1, 'a'), original);
  t.same(await from.backlog(1, 'a', 's'), ['1']);
  t.same(await from.admin.get(`${topics}/a/permissions`), { app: ['consume'] });
  t.equal((await from.admin.get('schemas/public/default/a/schema')).type, 'STRING');
  t.equal(await from.admin.get(`${namespace}/maxProducersPerTopic`), 7);
  t.same(await from.read(2, 'live'), ['before', 'after']);
  await t.rejects(restore({ ...options, scope: scope('missing') }), /no backup with .*missing/);
});

t.test('a namespace is restored into another cluster whose own ledgers have the same ids', async (t) => {
  const { from, to, backUp, restore } = await setUp(t);
  await from.admin.put('tenants/shop', { allowedClusters: ['standalone'] });
  await from.admin.put('namespaces/shop/eu');
  await from.admin.post('namespaces/shop/eu/maxProducersPerTopic', 7);
  await from.admin.put('non-persistent/shop/eu/live/partitions', 3);
  await from.admin.put('persistent/shop/eu/a/subscription/s');
  await from.publish('shop/eu/a', [entry('restored')]);
  await from.publish('outside', [entry('x')]);
  await to.admin.put(`${topics}/own/subscription/s`);
  await to.publish('own', [entry('own')]);
  await to.moveAndTrim('own');
  await backUp();
  await restore({ scope: { namespace: 'shop/eu' } });
  const own = await read(to, 1, 'own');
  const restored = await read(to, 1, 'shop/eu/a');
  t.same([own[0].replace('own', 'restored')], restored);
  t.same(restored, await read(from, 1, 'shop/eu/a'));
  for (const path of ['tenants/shop', 'namespaces/shop/eu', 'non-persistent/shop/eu/live/partitions'])
    t.strictSame(await to.admin.get(path), await from.admin.get(path));
  t.same(await to.admin.get(topics), ['persistent://public/default/own']);
  await to.admin.delete('persistent/shop/eu/a?force=true');
  await to.moveAndTrim('own');
  t.same(await read(to, 1, 'own'), own);
});
