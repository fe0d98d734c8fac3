import { execFile, execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { deflateSync } from 'node:zlib';
import { Client } from '@daybook/client';
import { joinBatch } from '@daybook/proto';
import { until } from '@daybook/runtime/testing';
import { fixtures, scratchFolder, startStandalone } from './releases.js';
import { fill, readContents, writeLevelTwoFormats } from './sample-data.js';

/** Has `backups`, `orders.jsonl` and `contents.json`. */
export const backupFixture: string = join(fixtures, 'backup-0.3.0.tar.gz');

/** Runs the `daybook` command of the checkout at `root` to its end. */
export async function daybookOf(root: string, ...words: string[]): Promise<string> {
  return (await promisify(execFile)(process.execPath, [join(root, 'packages/cli/bin/daybook.js'), ...words], { timeout: 60_000 })).stdout;
}

function batchesAndChunks(): string {
  const plain = joinBatch(['x', 'y', 'z'].map((text) => ({ payload: Buffer.from(text), metadata: { properties: [], partitionKey: text } })));
  const batch = { compression: 'ZLIB', uncompressedSize: plain.length, batchSize: 3, base64: deflateSync(plain).toString('base64') };
  const chunks = [0, 1].map((chunkId) => ({ uuid: 'u', chunkId, chunks: 2, totalChunkSize: 8, uncompressedSize: 8, key: 'large', text: 'half' }));
  return [batch, ...chunks, batch].map((line) => `${JSON.stringify(line)}\n`).join('');
}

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

/** A full and an incremental backup, an export, and what the release returned from the same data. */
export async function recordBackup(root: string): Promise<void> {
  const folder = scratchFolder();
  const { url, program } = await startStandalone(root);
  const client = new Client(url);
  const run = (...words: string[]): Promise<string> => daybookOf(root, ...words, '--url', url);
  try {
    await client.admin.put('tenants/shop', { adminRoles: ['owner'], allowedClusters: ['standalone'] });
    await client.admin.put('namespaces/shop/eu');
    await client.admin.put('persistent/shop/eu/orders', { team: 'sales' });
    await writeLevelTwoFormats(client);
    await fill(client, 'shop/eu/orders');
    await run('backup', join(folder, 'backups'));
    const lines = join(scratchFolder(), 'lines.jsonl');
    writeFileSync(lines, batchesAndChunks());
    await run('import', 'shop/eu/orders', lines, '--append');
    await writeTransactions(client);
    await writeTrimmedTable(client);
    await run('backup', join(folder, 'backups'));
    await run('export', 'shop/eu/orders', join(folder, 'orders.jsonl'));
    writeFileSync(join(folder, 'contents.json'), JSON.stringify(await readContents(client)));
    execFileSync('tar', ['-czf', backupFixture, '--owner=0', '--group=0', '-C', folder, '.']);
  } finally {
    await client.close();
    await program.kill9();
  }
}
