import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Client } from '@daybook/client';
import t from 'tap';
import { currentRoot, scratchFolder, startStandalone } from './releases.js';
import { backupFixture, daybookOf } from './sample-backup.js';
import { type Contents, readSource } from './sample-data.js';

t.test('a backup and an export of 0.3.0 → the same messages, and from the backup the same ids', async (t) => {
  const folder = scratchFolder();
  execFileSync('tar', ['-xzf', backupFixture, '-C', folder]);
  const { responses, sources } = JSON.parse(readFileSync(join(folder, 'contents.json'), 'utf8')) as Contents;
  const { url, program } = await startStandalone(currentRoot);
  const client = new Client(url);
  t.teardown(() => client.close().then(() => program.kill9()));
  const run = (...words: string[]): Promise<string> => daybookOf(currentRoot, ...words, '--url', url);
  const backups = join(folder, 'backups');
  t.match(await run('backup', backups, '--keep', '1'), 'Deleted 0 older backups. Kept 2 backups of other clusters');
  await run('restore', backups);
  for (const [path, response] of Object.entries(responses)) t.strictSame(await client.admin.get(path), response, path);
  await Promise.all(sources.map(async (source) => t.strictSame(await readSource(client, source, 300), source.messages, source.topic)));

  await run('import', 'copy', join(folder, 'orders.jsonl'));
  const messagesIn = (text: string): unknown[] =>
    text
      .trim()
      .split('\n')
      .slice(1)
      .map((line) => ({ ...JSON.parse(line), id: undefined }));
  t.strictSame(messagesIn(await run('export', 'copy')), messagesIn(readFileSync(join(folder, 'orders.jsonl'), 'utf8')));
});
