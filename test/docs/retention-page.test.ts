// Level: long

import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { Client } from '@daybook/client';
import { freePort, until, withoutZooKeeper } from '@daybook/runtime/testing';
import t from 'tap';
import { root } from '../root.ts';
import { codeBlocks } from './code-blocks.ts';

const [prepare = '', erase = ''] = codeBlocks()
  .filter(({ runBy }) => runBy === 'test/docs/retention-page.test.ts')
  .map(({ text }) => text);
const bin = join(root, 'node_modules/.bin');
const topics = 'persistent/public/default';

/** The names of the files below a folder that contain the text. */
function filesWith(folder: string, text: string): string[] {
  const read = (path: string): Buffer | undefined => (statSync(path, { throwIfNoEntry: false })?.isFile() ? readFileSync(path) : undefined);
  return readdirSync(folder, { recursive: true, encoding: 'utf8' }).filter((name) => read(join(folder, name))?.includes(text));
}

const servers = { standalone: [], cluster: ['--bookies', '3', '--brokers', '2'] };

for (const [kind, words] of Object.entries(servers)) {
  t.test(
    `erase one user, ${kind} → no file has her text, and the others keep theirs`,
    { skip: kind === 'cluster' && withoutZooKeeper },
    async (t) => {
      t.setTimeout(180_000);
      const folder = mkdtempSync(join(tmpdir(), 'daybook-erasure-'));
      const port = await freePort();
      const settings = ['managedLedgerOffloadDriver=filesystem', `fileSystemURI=${folder}/archive`].flatMap((one) => ['--set', one]);
      const server = spawn(join(bin, 'daybook'), [kind, ...words, '--port', `${port}`, '--data', `${folder}/data`, ...settings]);
      const url = `http://127.0.0.1:${port}`;
      const ended = once(server, 'close');
      const client = new Client(url);
      t.teardown(async () => {
        await client.close({ timeoutMs: 100 });
        server.kill();
        await ended;
        rmSync(folder, { recursive: true, force: true });
      });
      let output = '';
      for (const stream of [server.stdout, server.stderr]) stream.on('data', (part) => (output += part));
      await until(() => /^(Daybook|The cluster).* is ready/m.test(output));
      const env = { ...process.env, PATH: `${bin}:${process.env.PATH}`, DAYBOOK_URL: url };
      const run = (script: string) => promisify(execFile)('bash', ['-ec', script], { env, timeout: 120_000 });

      await run(prepare);
      await client.admin.put(`${topics}/drafts-alice/partitions`, 2);
      for (const topic of ['inbox-alice', 'drafts-alice']) await client.producer(topic).sendAll(Array(4).fill('her secret'));
      await client.producer('inbox-bob').send('his mail');
      await run('daybook admin topics offload inbox-alice');
      const profiles = client.producer('profiles');
      await Promise.all([profiles.send('"her secret"', { key: 'alice' }), profiles.send('"his profile"', { key: 'bob' })]);
      await client.admin.put(`${topics}/profiles/compaction`);
      const worker = await client.consumer('exports', 'workers', { type: 'Shared' });
      const jobs = client.producer('exports');
      const ids = [await jobs.send('her secret'), await jobs.send('her secret', { deliverAfterMs: 3_600_000 })];
      await worker.receive();
      t.same(await Promise.all(ids.map((id) => client.cancel('exports', 'workers', id))), ['running', 'waiting']);
      t.match(filesWith(folder, 'her secret').join(), /archive.*\.journal/);

      t.match((await run(erase)).stdout, /offload store +confirmed\n(bookie \S+ +confirmed\n)+erased: /);
      t.same(filesWith(folder, 'her secret'), []);
      const first = async (topic: string) => (await client.reader(topic, { startAfter: 'earliest', isCompacted: true }).receive())?.text;
      t.same([await first('inbox-bob'), await first('profiles')], ['his mail', '"his profile"']);

      await jobs.send('his job', { deliverAfterMs: 3_600_000 });
      await client.cancel('exports', 'workers', await jobs.send('her late job'));
      await run('daybook admin erase');
      t.not(filesWith(folder, 'her late job').length, 0, 'an unfinished job keeps the cancelled ones behind it');
    },
  );
}
