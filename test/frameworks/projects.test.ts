// Level: long

// The packed client in the tools and frameworks of fixtures/package.json, which are installed from the registry.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { freePort, until, withoutChromium } from '@daybook/runtime/testing';
import t from 'tap';
import { codeBlocks } from '../docs/code-blocks.ts';
import { newProject, root, roundTripResult, serve } from './project.ts';

t.setTimeout(900_000);
const { folder, environment, run, shows } = await newProject(t);
await run('npm', ['ci', '--include=dev']);
await run('npm', [
  'install',
  '--no-save',
  '--include=dev',
  `./${await run('npm', ['pack', '--silent', '--ignore-scripts', join(root, 'packages/client')])}`,
]);
const bin = (name: string): string => join(folder, 'node_modules/.bin', name);
const patient = { timeout: 300_000 };
const inChromium = { ...patient, skip: withoutChromium };
const manual = codeBlocks().find(({ runBy }) => runBy === 'test/frameworks/projects.test.ts');
writeFileSync(
  join(folder, 'room.jsx'),
  manual.text.replace("'http://127.0.0.1:8080'", JSON.stringify({ url: environment.BROKER_URL, token: environment.BROKER_TOKEN })),
);

t.test('Bun', patient, async (t) => t.equal(await run(bin('bun'), ['run', 'program.js']), roundTripResult));

t.test('Deno', patient, async (t) => t.equal(await run(bin('deno'), ['run', '--allow-net=127.0.0.1', '--allow-env', 'program.js']), roundTripResult));

t.test('Jest with jsdom', patient, async (t) => {
  t.match(await run(bin('jest'), [], { NODE_OPTIONS: '--experimental-vm-modules' }), /Tests: +2 passed, 2 total/);
});

t.test('Vitest', patient, async (t) => {
  for (const name of ['node', 'jsdom']) t.match(await run(bin('vitest'), ['run', 'vitest.spec.js', '--environment', name]), /Tests +1 passed/, name);
});

t.test('Vite', inChromium, async (t) => {
  t.notMatch(await run(bin('vite'), ['build']), /externalized/);
  const site = await serve(t, join(folder, 'dist'));
  await t.test('React, with the example of the manual', async (t) => {
    const page = await shows(t, `${site}/vite/react.html`, 'connected: hello');
    await page.getByLabel('Message').fill('from the form');
    await page.getByLabel('Message').press('Enter');
    await page.getByRole('listitem').nth(1).waitFor();
    t.same(await page.getByRole('listitem').allTextContents(), ['hello', 'from the form']);
  });
  await t.test('Vue', (t) => shows(t, `${site}/vite/vue.html`, 'connected, ann: hello'));
  await t.test('Svelte', (t) => shows(t, `${site}/vite/svelte.html`, 'connected, ann: hello'));
});

t.test('Next.js', inChromium, async (t) => {
  await run(bin('next'), ['build']);
  const port = await freePort();
  const server = spawn(bin('next'), ['start', '--hostname', '127.0.0.1', '--port', `${port}`], { cwd: folder, env: environment, stdio: 'ignore' });
  const ended = once(server, 'exit');
  t.teardown(() => server.kill('SIGKILL') && ended);
  const site = `http://127.0.0.1:${port}`;
  await until(async () => (await fetch(`${site}/round-trip`).catch(() => undefined)) !== undefined, 'the server', 60_000);
  t.equal(await (await fetch(`${site}/round-trip`)).text(), roundTripResult, 'a route handler');
  t.match(await (await fetch(site)).text(), '<output>connecting: </output>', 'the server renders the hook');
  await shows(t, site, 'connected: hello');
});
