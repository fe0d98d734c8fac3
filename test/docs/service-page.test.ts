import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePort, requireBuild } from '@daybook/runtime/testing';
import { startDaybook } from 'daybook/testing';
import t from 'tap';
import { root } from '../root.ts';
import { codeBlocks } from './code-blocks.ts';

requireBuild();

t.test('docs/service.md: its files in a folder → their test passes, and the service takes an order, bills it, and ends when told to', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'daybook-service-'));
  t.teardown(() => rmSync(folder, { recursive: true, force: true }));
  // As `npm install` of the packages leaves it, which test/client/package.test.ts tries.
  mkdirSync(join(folder, 'node_modules/@daybook'), { recursive: true });
  symlinkSync(join(root, 'packages/cli'), join(folder, 'node_modules/daybook'));
  symlinkSync(join(root, 'packages/client'), join(folder, 'node_modules/@daybook/client'));
  writeFileSync(join(folder, 'package.json'), '{ "private": true, "type": "module" }');
  const files = codeBlocks().filter(({ page, language }) => page === 'docs/service.md' && language === 'js');
  for (const { text } of files) writeFileSync(join(folder, /^\/\/ (\S+)\n/.exec(text)?.[1] as string), text);
  t.equal(files.length, 3);

  const { NODE_TEST_CONTEXT: _context, NODE_OPTIONS: _options, ...others } = process.env;
  const run = (words: string[], environment: Record<string, string> = {}) => {
    const child = spawn(process.execPath, words, { cwd: folder, env: { ...others, ...environment }, stdio: ['ignore', 'pipe', 'inherit'] });
    t.teardown(() => child.kill('SIGKILL'));
    return child;
  };
  const test = run(['--test']);
  test.stdout.resume();
  t.same(await once(test, 'exit'), [0, null]);

  const daybook = await startDaybook({ memory: true });
  t.teardown(() => daybook.close());
  const port = await freePort();
  const service = run(['service.js'], { DAYBOOK_URL: daybook.url, PORT: String(port) });
  const url = `http://127.0.0.1:${port}`;
  const order = () => fetch(url, { method: 'POST', body: '{"id":7}' }).then(({ status }) => status);
  while (
    await fetch(url).then(
      () => false,
      () => true,
    )
  )
    if (service.exitCode !== null) throw new Error('the service has ended');
  const printed = once(service.stdout.setEncoding('utf8'), 'data');
  t.equal(await order(), 202);
  t.match(await printed, [/billed order 7/]);
  service.kill('SIGTERM');
  t.same(await once(service, 'exit'), [0, null]);
});
