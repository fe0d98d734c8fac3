import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Client } from '@daybook/client';
import t from 'tap';
import { type Contents, checkContents } from './contents.ts';
import { currentRoot, daybookOf, isAtLeast, releases, unpack } from './releases.ts';
import { startForBackup } from './sample-backup.ts';
import { checkEndedExtension, checkJobs } from './sample-jobs.ts';

t.setTimeout(300_000);
for (const release of releases.filter((each) => isAtLeast(each, '0.3.0'))) {
  t.test(`a backup and an export of ${release} → the same messages, and from the backup the same ids`, async (t) => {
    const folder = unpack(`backup-${release}`);
    const contents = JSON.parse(readFileSync(join(folder, 'contents.json'), 'utf8')) as Contents;
    const { url, program } = await startForBackup(release, currentRoot);
    const client = new Client(url);
    t.teardown(() => client.close().then(() => program.kill9()));
    const run = (...words: string[]): Promise<string> => daybookOf(currentRoot, ...words, '--url', url);
    const backups = join(folder, 'backups');
    t.match(await run('backup', backups, '--keep', '1'), 'Deleted 0 older backups. Kept 2 backups of other clusters');
    await run('restore', backups);
    await checkContents(t, client, contents);
    if (contents.work !== undefined) {
      await checkJobs(t, client, url, contents.work);
      await checkEndedExtension(t, client);
    }

    await run('import', 'copy', join(folder, 'orders.jsonl'));
    const messagesIn = (text: string): unknown[] =>
      text
        .trim()
        .split('\n')
        .slice(1)
        .map((line) => ({ ...JSON.parse(line), id: undefined }));
    t.strictSame(messagesIn(await run('export', 'copy')), messagesIn(readFileSync(join(folder, 'orders.jsonl'), 'utf8')));
  });
}
