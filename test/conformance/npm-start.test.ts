import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import t from 'tap';
import { root } from '../root.ts';

t.test('npm start: ended by kill → the broker ends too, and gives its port back', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'daybook-start-'));
  t.teardown(() => rmSync(folder, { recursive: true, force: true, maxRetries: 5 }));
  const environment = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith('DAYBOOK_')));
  const script = spawn('npm', ['start', '--', '--port', '0', '--data', folder], { cwd: root, env: environment });
  t.teardown(() => script.kill('SIGTERM'));
  const ended = new Promise<number | null>((resolve) => void script.once('close', resolve));
  let output = '';
  const url = await new Promise<string>((resolve, reject) => {
    script.stdout.on('data', (part: Buffer) => {
      output += part;
      const found = /Daybook is ready: (http:\/\/[\d.]+:\d+)/.exec(output)?.[1];
      if (found !== undefined) resolve(found);
    });
    void ended.then(() => reject(new Error(`it ended: ${output}`)));
  });
  const page = await fetch(url);
  t.match([page.status, await page.text()], [200, /It works/], 'the printed address answers in a browser');
  script.kill('SIGTERM');
  t.equal(await ended, 0);
  await t.rejects(fetch(url), 'nobody listens there any more');
});

t.test('npm start: SIGTERM during the install stops the installer and its children', { timeout: 30_000 }, async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'daybook-start-'));
  t.teardown(() => rmSync(folder, { recursive: true, force: true }));
  for (const name of ['scripts', 'packages/cli/bin', 'packages/cli/package.json', 'package-lock.json'])
    cpSync(join(root, name), join(folder, name), { recursive: true });
  writeFileSync(join(folder, 'npm'), '#!/bin/sh\nsleep 60 &\necho started >&2\nwait\n', { mode: 0o755 });
  const script = spawn(process.execPath, ['scripts/start.mjs'], { cwd: folder, env: { PATH: `${folder}:${process.env.PATH}` } });
  await once(script.stderr, 'data');
  script.kill('SIGTERM');
  // The pipes close only when every process that inherited them has exited.
  t.same(await once(script, 'close'), [143, null]);
});
