import assert from 'node:assert/strict';
import { readdirSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { MemoryObjectStore } from '@daybook/broker/testing';
import { Metrics } from '@daybook/runtime';
import t from 'tap';
import { temporaryFolder } from '../../testing/run-daybook.ts';
import { backup, restore as restoreAction } from './actions.ts';
import { summaryOf } from './catalog.ts';
import { backupCommand } from './commands.ts';
import { deleteBackups, expireBackups } from './expiry.ts';
import { Repository, segmentsOf } from './repository.ts';
import { restoreBackup, verifyBackup } from './restore-backup.ts';
import { takeBackup } from './take-backup.ts';
import { entry, silent, site, topics } from './testing/site.ts';

function location() {
  const store = new MemoryObjectStore();
  const repository = new Repository(store);
  const parts = { repository, progress: silent };
  const backUp = async ({ calls }, options = {}) => (await takeBackup({ ...parts, calls, ...options })).manifest;
  return {
    store,
    repository,
    backUp,
    /** As release 0.3.0 writes it. */
    async backUpAnonymously(from) {
      const { definitions, ...rest } = await backUp(from);
      await repository.commit({ ...rest, definitions: { clusterName: definitions.clusterName, records: definitions.records } });
      return rest;
    },
    expire: async (from, keepCount) => expireBackups(repository, summaryOf(await backUp(from)), keepCount),
    restore: ({ calls }, options = {}) => restoreBackup({ ...parts, calls, ...options }),
    verify: (id?) => verifyBackup({ ...parts, id }),
  };
}

async function siteWith(t, text) {
  const one = await site(t);
  await one.admin.put(`${topics}/orders/subscription/s`);
  await one.publish('orders', [entry(text)]);
  return one;
}

for (const kind of ['backUp', 'backUpAnonymously'] as const) {
  t.test(`${kind}: a replacement cluster neither expires nor hides the backups of the lost one`, async (t) => {
    const lost = await siteWith(t, 'real');
    const replacement = await site(t);
    const place = location();
    await place[kind](lost);
    const { id } = await place[kind](lost);
    t.match(await place.expire(replacement, 1), { deletedCount: 0, foreignCount: 2 });
    t.match(await place.expire(replacement, 1), { deletedCount: 1, foreignCount: 2 });
    t.equal((await place.verify()).id, id);
    await replacement.admin.put(`${topics}/orders/subscription/s`);
    t.match(await place.expire(replacement, 1), { deletedCount: 1, foreignCount: 2 });
    t.equal((await place.restore(replacement)).id, id);
    t.match(await place.expire(replacement, 1), { deletedCount: 1, foreignCount: 2 }, 'nor after the restore');
    await t.rejects(place.restore(await site(t)), { code: 'BACKUP_NOT_CHOSEN', message: new RegExp(`2 clusters.*${id}.*--id`) });
    t.match(await place.expire(lost, 1), { deletedCount: 2, foreignCount: 1 }, 'their own cluster does');
    for (const left of await place.repository.ids()) await place.verify(left);
  });
}

t.test('backups without topics displace no other, and are restored only by their id', async (t) => {
  const from = await siteWith(t, 'real');
  const to = await site(t);
  const place = location();
  const real = await place.backUp(from);
  await from.admin.delete(`${topics}/orders`);
  t.equal((await place.expire(from, 1)).deletedCount, 0);
  t.equal((await place.verify()).id, real.id);
  await deleteBackups(place.repository, [real.id]);
  t.equal(place.store.objects.size, 1);
  await t.rejects(place.restore(to), /no backup with topics.*--id/);
  t.same((await place.restore(to, { id: (await place.repository.ids())[0] })).topics, []);
  await t.rejects(deleteBackups(place.repository, [real.id]), { code: 'BACKUP_NOT_FOUND' });
});

t.test("one topic is not taken unasked from another cluster's backup, or from one made after it was recreated", async (t) => {
  const live = await siteWith(t, 'live');
  const other = await site(t);
  const place = location();
  const only = (topic) => ({ scope: { namespace: 'public/default', topic: `persistent://public/default/${topic}` } });
  for (const topic of ['theirs', 'orders']) await other.publish(topic, [entry('x')]);
  const { id } = await place.backUp(live);
  const foreign = await place.backUp(other);
  await t.rejects(place.restore(live, only('theirs')), new RegExp(`another cluster, such as ${foreign.id}`));
  await live.admin.delete(`${topics}/orders`);
  await live.admin.put(`${topics}/orders`);
  await place.backUp(live);
  await t.rejects(place.restore(live, only('orders')), new RegExp(`empty topics in .*, and messages in ${id}`));
  await place.restore(live, { ...only('orders'), id });
  t.same(await live.backlog(1, 'orders', 's'), ['live']);
});

t.test('expiry continues past a damaged manifest, and keeps the data that it may use', async (t) => {
  const from = await siteWith(t, 'real');
  const place = location();
  const first = await place.backUp(from);
  const damaged = await place.backUp(from, { isFull: true });
  const key = `manifests/${damaged.id}`;
  const whole = place.store.objects.get(key) as Buffer;
  place.store.objects.set(key, Buffer.from(whole).fill(0, 20, 21));
  await t.rejects(place.verify(), { code: 'BACKUP_DAMAGED', message: new RegExp(`--id ${first.id}`) });
  await place.backUp(from, { isFull: true });
  const newest = await place.backUp(from, { isFull: true });
  const { deletedCount, unreadable } = await expireBackups(place.repository, summaryOf(newest), 1);
  t.same([deletedCount, unreadable.map(({ id }) => id)], [2, [damaged.id]]);
  place.store.objects.set(key, whole);
  await place.verify(damaged.id);
  place.store.objects.set(key, Buffer.alloc(1));
  await deleteBackups(place.repository, [damaged.id]);
  t.same([...place.store.objects.keys()], [segmentsOf(newest)[0]?.key, `manifests/${newest.id}`]);
});

t.test('an interrupted backup is continued, and only by its own cluster', async (t) => {
  const from = await site(t);
  const other = await siteWith(t, 'other');
  const to = await site(t);
  const place = location();
  const large = Array.from({ length: 6 }, (_, index) => entry(Buffer.alloc(1_500_000, index)));
  await from.admin.put(`${topics}/orders/subscription/s`);
  await from.publish('orders', large);
  const options = { repository: place.repository, progress: silent, calls: from.calls, segmentBytes: 1, isFull: true };
  for (const number of [4, 5]) {
    from.calls.at(/entries/, () => assert.fail('interrupted'), number);
    await t.rejects(takeBackup(options), /interrupted/);
  }
  const leftovers = [...place.store.objects.keys()];
  await place.expire(other, 1);
  const { manifest, copiedBytes } = await takeBackup(options);
  const keys = segmentsOf(manifest).map(({ key }) => key);
  t.ok(leftovers.length > 2 && copiedBytes < 4_000_000);
  t.same(keys.slice(0, leftovers.length), leftovers);
  await expireBackups(place.repository, summaryOf(manifest), 1);
  await place.restore(to, { id: manifest.id });
  t.ok(Buffer.concat(await to.stored('orders')).equals(Buffer.concat(large)));
});

t.test('the cluster records its last backup, and notices a location that has lost it', async (t) => {
  const from = await siteWith(t, 'real');
  const metrics = new Metrics();
  from.broker.backups.history.addMetrics(metrics);
  const seconds = async () => Number(/^daybook_backup_last_success_timestamp_seconds (\d+)$/m.exec(await metrics.text())?.[1]);
  t.equal(await seconds(), 0);
  const warnings: string[] = [];
  const progress = { tell() {}, warn: (text) => warnings.push(text) };
  const place = location();
  await place.backUp(from, { progress });
  const { id } = await place.backUp(from, { progress });
  t.ok(Math.abs((await seconds()) - Date.now() / 1000) < 60);
  place.store.objects.clear();
  await place.backUp(from, { progress });
  t.equal(warnings.length, 1);
  t.match(warnings[0], `${id}, is no longer in`);
});

t.test('an oversized manifest is refused unread', async (t) => {
  const { url } = await site(t);
  const folder = temporaryFolder(t);
  const options = { url, retryFor: 0, quiet: true };
  await backup(folder, options);
  truncateSync(join(folder, 'manifests', readdirSync(join(folder, 'manifests'))[0] as string), 2 ** 30);
  await t.rejects(restoreAction(folder, { ...options, check: true }), { code: 'BACKUP_DAMAGED', message: /512 MiB/ });
});

t.test('a word that looks like a subcommand is not taken as a folder', async (t) => {
  const run = (...words) => {
    const command = backupCommand();
    for (const one of [command, ...command.commands]) one.exitOverride().configureOutput({ writeErr() {} });
    return command.parseAsync(words, { from: 'user' });
  };
  await t.rejects(run('list'), /missing required argument 'location'/);
  await t.rejects(run('prune'), /\.\/prune/);
  await t.rejects(run('--keep', '1', 'list', 'backups'), /--keep does not apply/);
});
