// Level: long

import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { freePort } from '@daybook/runtime/testing';
import t from 'tap';
import { DaybookProcess, temporaryFolder, until } from '../cluster/processes.ts';
import { root } from '../root.ts';
import { codeBlocks } from './code-blocks.ts';

t.test('docs/geo-replication.md: its commands on two standalones → messages cross both ways', { timeout: 120_000 }, async (t) => {
  const folder = temporaryFolder();
  const ports = new Map<string, string>();
  for (const port of ['8080', '8081', '6650', '6651']) ports.set(port, String(await freePort()));
  const [starts = '', ...scripts] = codeBlocks()
    .filter(({ runBy }) => runBy === 'test/docs/geo-replication-page.test.ts')
    .map(({ text }) => text.replace(/\b(808[01]|665[01])\b/g, (port) => ports.get(port) as string).replaceAll(' ./', ` ${folder.path}/`));
  const servers = starts
    .trim()
    .split('\n')
    .map((line) => new DaybookProcess(line.split(' ').slice(1)));
  t.teardown(async () => {
    await Promise.all(servers.map((server) => server.stop()));
    folder.remove();
  });
  await until('both are ready', 60_000, () => servers.every(({ output }) => output.includes('is ready')));
  const env = { PATH: `${root}/node_modules/.bin:${process.env.PATH}`, DAYBOOK_CONTEXTS: `${folder.path}/contexts.json` };
  const { stdout } = await promisify(execFile)('bash', ['-ec', scripts.join('\n')], { cwd: folder.path, env, timeout: 90_000 });
  t.match(stdout, /from the east.*from the west.*"east"/s);
});
