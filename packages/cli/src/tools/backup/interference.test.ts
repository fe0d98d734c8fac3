import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { MemoryObjectStore } from '@daybook/broker/testing';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { temporaryFolder } from '../../testing/run-daybook.ts';
import { summaryOf } from './catalog.ts';
import { expireBackups } from './expiry.ts';
import { importTopic } from './import-topic.ts';
import { Repository } from './repository.ts';
import { restoreBackup, verifyBackup } from './restore-backup.ts';
import { takeBackup } from './take-backup.ts';
import { entry, openTransaction, silent, site, topics } from './testing/site.ts';

const route = `${topics}/a`;
const scope = { namespace: 'public/default', topic: 'persistent://public/default/a' };

async function setUp(t) {
  const here = await site(t);
  const parts = { calls: here.calls, repository: new Repository(new MemoryObjectStore()), progress: silent };
  const backUp = async () => (await takeBackup(parts)).manifest.id;
  const restore = (options) => restoreBackup({ ...parts, ...options });
  return { here, admin: here.admin, backUp, restore, parts };
}

/** Leaves several pages of messages in the compacted view, and none in the log. */
async function fillView(here) {
  const entries = [...'abcde'].map((partitionKey) => entry(partitionKey.repeat(2 ** 20), { partitionKey }));
  await here.publish('a', entries);
  await here.admin.put(`${route}/compaction`);
  await until(async () => (await here.admin.get(`${route}/compaction`)).status === 'SUCCESS');
  await here.moveAndTrim('a');
}

t.test('an unfinished restore of one topic → its backup outlives a newer one, and truncation is refused', async (t) => {
  const { here, admin, backUp, restore, parts } = await setUp(t);
  await admin.put(`${route}/subscription/s`);
  await here.publish('a', [entry('x')]);
  const id = await backUp();
  await admin.delete(route);
  here.calls.at(/entries/, () => Promise.reject(new Error('interrupted')));
  await t.rejects(restore({ scope }));
  const keepOne = async () => (await expireBackups(parts.repository, summaryOf((await takeBackup(parts)).manifest), 1)).deletedCount;
  t.equal(await keepOne(), 0);
  const warnings: string[] = [];
  await verifyBackup({ ...parts, progress: { ...silent, warn: (text) => warnings.push(text) } });
  t.match(warnings, [`still being restored from ${id}`]);
  await t.rejects((await here.load('a')).storage.truncate({ address: 'test' } as never), { code: 'TOPIC_BEING_LOADED' });
  await restore({ scope, id });
  t.same(await here.backlog(1, 'a', 's'), ['x']);
  t.equal(await keepOne(), 2);
});

t.test('a second restore into a truncated topic → shows what was uncommitted in the first', async (t) => {
  const { here, admin, backUp, restore } = await setUp(t);
  await admin.put(`${route}/subscription/s`);
  const end = await openTransaction(here.client, 'a', 'committed');
  await here.publish('a', [entry('plain')]);
  const first = await backUp();
  await end(true);
  const second = await backUp();
  await admin.delete(`${route}?force=true`);
  await restore({ scope, id: first });
  await admin.delete(`${route}/truncate`);
  await restore({ scope, id: second });
  t.same(await here.backlog(2, 'a', 's'), ['committed', 'plain']);
});

for (const page of [1, 2]) {
  t.test(`a compacted view is truncated before page ${page} is copied → the backup fails`, async (t) => {
    const { here, admin, backUp } = await setUp(t);
    await fillView(here);
    here.calls.at(/isCompacted=true/, () => admin.delete(`${route}/truncate`), page);
    await t.rejects(backUp(), { message: /deleted before they could be copied/ });
  });
}

t.test('only the compacted view has messages → an import needs --append', async (t) => {
  const { here } = await setUp(t);
  await fillView(here);
  const file = { path: join(temporaryFolder(t), 'file'), name: 'file' };
  writeFileSync(file.path, '{"key":"a","text":"stale"}');
  await t.rejects(importTopic({ calls: here.calls, topic: 'a', file, progress: silent }), { message: /already has messages/ });
});

t.test('--without-ttl removes the TTL of a scalable topic', async (t) => {
  const { here, admin, backUp, restore } = await setUp(t);
  await admin.put('scalable/public/default/a');
  await admin.post(`${route}/messageTTL?messageTTL=500`);
  await here.client.producer('a').send('x');
  await backUp();
  const target = await site(t);
  await restore({ calls: target.calls, withoutTtl: true });
  t.same((await target.load('a-partition-0')).policies, {});
});
