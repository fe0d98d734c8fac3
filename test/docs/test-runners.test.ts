// Level: long

import { type ExecFileException, execFile } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { requireBuild } from '@daybook/runtime/testing';
import t, { type Test } from 'tap';
import { root } from '../root.ts';

requireBuild();

interface Ended {
  code: number;
  output: string;
}

/** A test file for a runner whose `test` and `expect` come from this module. */
const exampleFor = (module: string): string => `
import { Client } from '@daybook/client';
import { startDaybook } from 'daybook/testing';
import { expect, test } from '${module}';

test('a reminder comes a day later, also after a crash', async () => {
  const daybook = await startDaybook();
  const client = new Client(daybook.url);
  await client.producer('reminders').send('feed the cat', { deliverAfterMs: 24 * 60 * 60 * 1000 });
  await daybook.restart();
  await daybook.advance('1 day');
  const message = await client.consumer('reminders', 'mailer', { type: 'Shared', start: 'earliest' }).receive();
  await client.close();
  await daybook.close();
  expect(message.text).toBe('feed the cat');
}, 60_000);
`;

/** A project of its own: our packages, and the libraries that it asks the registry for. */
async function projectWith(t: Test, example: string, ...libraries: string[]) {
  const folder = mkdtempSync(join(tmpdir(), 'daybook-runner-'));
  t.teardown(() => rmSync(folder, { recursive: true, force: true }));
  const { NODE_OPTIONS: _options, NODE_TEST_CONTEXT: _context, TAP: _tap, ...environment } = process.env;
  const run = (command: string, words: string[], more: Record<string, string> = {}) =>
    new Promise<Ended>((resolve) => {
      execFile(command, words, { cwd: folder, env: { ...environment, ...more }, timeout: 300_000 }, (error, output, errors) =>
        resolve({ code: error === null ? 0 : Number((error as ExecFileException).code ?? 1), output: output + errors }),
      );
    });
  writeFileSync(join(folder, 'package.json'), '{ "private": true, "type": "module" }');
  const installed = libraries.length === 0 ? { code: 0, output: '' } : await run('npm', ['install', '--no-audit', '--no-fund', ...libraries]);
  mkdirSync(join(folder, 'node_modules/@daybook'), { recursive: true });
  symlinkSync(join(root, 'packages/cli'), join(folder, 'node_modules/daybook'));
  symlinkSync(join(root, 'packages/client'), join(folder, 'node_modules/@daybook/client'));
  writeFileSync(join(folder, 'example.test.js'), example);
  return { folder, run, installed };
}

const others = [
  { name: 'Vitest', module: 'vitest', library: 'vitest@5', words: ['node_modules/vitest/vitest.mjs', 'run'], passed: /1 passed/ },
  {
    name: 'Jest',
    module: '@jest/globals',
    library: 'jest@30',
    words: ['--experimental-vm-modules', 'node_modules/jest/bin/jest.js', '--transform', '{}'],
    passed: /1 passed/,
  },
];
for (const { name, module, library, words, passed } of others) {
  t.test(`the embedded broker works under ${name}`, async (t) => {
    const { run, installed } = await projectWith(t, exampleFor(module), library);
    if (/ENOTFOUND|ECONNREFUSED|EAI_AGAIN|ETIMEDOUT|ENOTCACHED/.test(installed.output)) {
      t.plan(0, `${library} cannot be installed: the package registry is not there`);
      return;
    }
    t.equal(installed.code, 0, installed.output);
    const { code, output } = await run(process.execPath, words);
    t.equal(code, 0, output);
    t.match(output, passed);
  });
}
