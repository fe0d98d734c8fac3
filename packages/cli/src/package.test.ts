import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { requireBuild } from '@daybook/runtime/testing';
import t from 'tap';
import { plainEnvironment, temporaryFolder } from './testing/run-daybook.ts';

requireBuild();

const source = fileURLToPath(new URL('../', import.meta.url));
const compiler = fileURLToPath(new URL('../../../node_modules/typescript/bin/tsc', import.meta.url));
/** Without the paths that npm adds for whoever runs the tests by it. */
const path = (process.env.PATH ?? '')
  .split(delimiter)
  .filter((folder) => !folder.includes('node_modules'))
  .join(delimiter);
const env = plainEnvironment({ PATH: path, npm_config_offline: 'true', npm_config_update_notifier: 'false' });

t.test('the package, installed alone in an empty folder', async (t) => {
  const folder = temporaryFolder(t);
  const run = (command: string, ...words: string[]) => execFileSync(command, words, { cwd: folder, env, encoding: 'utf8', stdio: 'pipe' });
  const packed = execFileSync('npm', ['pack', '--silent', '--pack-destination', folder], { cwd: source, env, encoding: 'utf8' }).trim();
  writeFileSync(join(folder, 'package.json'), '{ "private": true, "type": "module" }');
  run('npm', 'install', '--no-audit', '--no-fund', `./${packed}`);
  const installed = join(folder, 'node_modules/daybook');
  const files = (readdirSync(installed, { recursive: true }) as string[]).sort();

  t.test('→ it brings no other package, no native part, and the licences of what is in it', async (t) => {
    t.same(readdirSync(join(folder, 'node_modules')).sort(), ['.bin', '.package-lock.json', 'daybook']);
    t.same(
      files.filter((file) => /\.node$|\.test\.|(^|\/)src\//.test(file)),
      [],
    );
    t.equal(readFileSync(join(installed, 'LICENSE'), 'utf8'), readFileSync(join(source, '../../LICENSE'), 'utf8'));
    const licences = readFileSync(join(installed, 'bundle/LICENSES.txt'), 'utf8').split(/\n-{80}\n/);
    for (const name of ['fastify', 'ws', 'zod', '@grpc/grpc-js', 'pino', 'prom-client'])
      t.ok(
        licences.some((text) => text.trim().startsWith(`${name} `)),
        name,
      );
    t.same(
      licences.filter((text) => text.trim().split('\n').length < 5).map((text) => text.trim()),
      [],
      'each has its text',
    );
  });

  t.test('→ npx daybook starts a broker, with metrics and logs', async (t) => {
    const settings = { DAYBOOK_PORT: '0', DAYBOOK_LOG_FORMAT: 'json' };
    const server = spawn('npx', ['daybook'], { cwd: folder, env: { ...env, ...settings }, stdio: ['ignore', 'pipe', 'pipe'], detached: true });
    const end = () => process.kill(-(server.pid as number), 'SIGTERM');
    process.once('exit', end);
    const [line] = (await once(createInterface({ input: server.stdout }), 'line')) as [string];
    const url = /http:\S+/.exec(line)?.[0] as string;
    t.match(run('npx', 'daybook', 'produce', 'orders', '-m', 'hello', '--url', url), /^\S+\n$/);
    t.match(await (await fetch(`${url}/metrics`)).text(), /^daybook_/m);
    t.match(await (await fetch(`${url}/console`)).text(), '<div id="root">', 'the console is in the package');
    t.ok(existsSync(join(folder, 'data/journal')));
    process.off('exit', end);
    end();
    await once(server, 'close');
  });

  t.test('→ daybook/testing has types, and a test that forgets to close its broker ends', async (t) => {
    writeFileSync(
      join(folder, 'use.ts'),
      `import { startDaybook, type TestDaybook } from 'daybook/testing';
const daybook: TestDaybook = await startDaybook({ memory: true });
await daybook.advance('10 minutes');
// @ts-expect-error
await daybook.advance('10 minuts').catch(() => {});
console.log((await fetch(daybook.url + '/admin/v2/clusters')).status);
`,
    );
    const settings = { module: 'nodenext', target: 'es2022', lib: ['es2022', 'esnext.disposable', 'dom'], strict: true, types: [] };
    writeFileSync(join(folder, 'tsconfig.json'), JSON.stringify({ compilerOptions: settings, files: ['use.ts'] }));
    run(process.execPath, compiler, '-p', '.');
    t.equal(run(process.execPath, 'use.js'), '200\n');
  });

  const hasBusyBox = spawnSync('busybox', ['true']).status === 0;
  t.test("→ it starts with BusyBox's tools alone, as on Alpine", { skip: !hasBusyBox && 'there is no busybox here' }, async (t) => {
    const tools = join(folder, 'tools');
    run('mkdir', tools);
    for (const tool of ['sh', 'env', 'readlink', 'dirname']) run('ln', '-s', run('which', 'busybox').trim(), join(tools, tool));
    run('ln', '-s', process.execPath, join(tools, 'node'));
    const command = join(folder, 'node_modules/.bin/daybook');
    const only = { PATH: `${tools}${delimiter}${dirname(command)}` };
    t.match(execFileSync(join(tools, 'env'), ['sh', command, '--version'], { env: only, encoding: 'utf8' }), /^\d+\.\d+\.\d+\n$/);
  });
});

t.test('the repository root, packed as for an install from git, has the command and the console', async (t) => {
  const folder = temporaryFolder(t);
  const run = (command: string, ...words: string[]) => execFileSync(command, words, { cwd: folder, env, encoding: 'utf8', stdio: 'pipe' });
  writeFileSync(join(folder, 'package.json'), '{ "private": true }');
  run('npm', 'install', '--no-audit', '--no-fund', '--install-links', join(source, '../..'));
  const installed = join(folder, 'node_modules/daybook');
  t.equal(run('node_modules/.bin/daybook', '--version').trim(), JSON.parse(readFileSync(join(installed, 'package.json'), 'utf8')).version);
  t.ok(existsSync(join(installed, 'packages/cli/bundle/site/index.html')));
  t.notOk(existsSync(join(installed, 'packages/cli/src')));
});
