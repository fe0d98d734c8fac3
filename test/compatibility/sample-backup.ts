import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Client } from '@daybook/client';
import { until } from '@daybook/runtime/testing';
import { readContents } from './contents.ts';
import { daybookOf, isAtLeast, pack, scratchFolder, startStandalone } from './releases.ts';
import { writeApp } from './sample-app.ts';
import { fill, importBatchesAndChunks, writeLevelFiveFormats, writeLevelFourFormats, writeLevelTwoFormats } from './sample-data.ts';
import { userTokenSettings, withExtendedJob, writeJobs } from './sample-jobs.ts';

async function writeTransactions(client: Client): Promise<void> {
  await fill(client, 'shop/eu/transfers');
  const producer = client.producer('shop/eu/transfers');
  for (const text of ['committed', 'aborted', 'committed again']) {
    const ended = client.transaction(async (transaction) => {
      await transaction.send(producer, text);
      if (text === 'aborted') throw new Error(text);
    });
    await (text === 'aborted' ? ended.catch(() => {}) : ended);
  }
}

/** Keys that only the compacted view still has. */
async function writeTrimmedTable(client: Client): Promise<void> {
  const { admin } = client;
  const table = 'persistent/shop/short/table';
  await admin.put('namespaces/shop/short');
  for (const text of ['a=1', 'b=1', 'a=2']) await client.producer('shop/short/table').send(text, { key: text.slice(0, 1) });
  await admin.put(`${table}/compaction`);
  await until(async () => /SUCCESS/.test(JSON.stringify(await admin.get(`${table}/compaction`))));
  await admin.put(`${table}/unload`);
  await client.producer('shop/short/table').send('c=1', { key: 'c' });
  await admin.post(`${table}/trim`);
}

/** Starts a broker from the checkout at `root` that can write or check the backup of `release`. */
export function startForBackup(release: string, root: string): ReturnType<typeof startStandalone> {
  const settings = isAtLeast(release, '0.7.0') ? userTokenSettings : [];
  return startStandalone(root, scratchFolder(), ...settings.flatMap((setting) => ['--set', setting]));
}

/** Stores a full and an incremental backup in `backups`, the export `orders.jsonl`, and what the release returned as `contents.json`. */
export async function recordBackup(release: string, root: string): Promise<void> {
  const folder = scratchFolder();
  const { url, program } = await startForBackup(release, root);
  const client = new Client(url);
  const run = (...words: string[]): Promise<string> => daybookOf(root, ...words, '--url', url);
  try {
    await client.admin.put('tenants/shop', { adminRoles: ['owner'], allowedClusters: ['standalone'] });
    await client.admin.put('namespaces/shop/eu');
    await client.admin.put('persistent/shop/eu/orders', { team: 'sales' });
    await writeLevelTwoFormats(client);
    await fill(client, 'shop/eu/orders');
    await run('backup', join(folder, 'backups'));
    await importBatchesAndChunks(root, url, 'shop/eu/orders');
    await writeTransactions(client);
    await writeTrimmedTable(client);
    if (isAtLeast(release, '0.4.0')) await writeLevelFourFormats(client);
    if (isAtLeast(release, '0.5.0')) await writeLevelFiveFormats(client);
    if (isAtLeast(release, '0.6.0')) await writeApp(client);
    const finish = async (): Promise<void> => {
      await run('backup', join(folder, 'backups'));
      await run('export', 'shop/eu/orders', join(folder, 'orders.jsonl'));
      writeFileSync(join(folder, 'contents.json'), JSON.stringify(await readContents(client)));
    };
    if (isAtLeast(release, '0.7.0')) {
      await writeJobs(client, url);
      await withExtendedJob(url, finish);
    } else await finish();
    pack(`backup-${release}`, folder);
  } finally {
    await client.close();
    await program.kill9();
  }
}
