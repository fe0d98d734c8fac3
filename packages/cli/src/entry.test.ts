import { execFileSync } from 'node:child_process';
import { chmodSync, copyFileSync, mkdirSync, readdirSync, symlinkSync, utimesSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import t, { type Test } from 'tap';
import { daybookCommand } from './package-files.js';

/** A repository with the real entry file, a bundle and built files that say which they are, and the times at which they were made. */
function run(t: Test, { bundleMadeAt, builtAt }: { bundleMadeAt: number | undefined; builtAt: number }, ...words: string[]): string {
  const packages = join(t.testdir(), 'packages');
  const write = (path: string, text: string, seconds: number) => {
    const file = join(packages, path);
    mkdirSync(join(file, '..'), { recursive: true });
    writeFileSync(file, text);
    utimesSync(file, seconds, seconds);
  };
  const says = (text: string) => `export const main = () => console.log('${text}');`;
  write('cli/package.json', '{ "type": "module" }', 1);
  write('cli/dist/index.js', says('built'), 1);
  write('cli/dist/.tsbuildinfo', '', 1);
  write('bookie/dist/.tsbuildinfo', '', builtAt);
  write('notes/README', 'not a package', 1);
  if (bundleMadeAt !== undefined) {
    write('cli/bundle/index.js', says('bundle'), bundleMadeAt);
    write('cli/bundle/admin.js', says('admin alone'), bundleMadeAt);
  }
  const folder = join(dirname(daybookCommand), '..');
  for (const path of ['bin/daybook.js', 'bin/code-cache.js', 'bin/supported-node.js', 'scripts/newest-build.mjs']) {
    mkdirSync(join(packages, 'cli', path, '..'), { recursive: true });
    copyFileSync(join(folder, path), join(packages, 'cli', path));
  }
  return execFileSync(process.execPath, [join(packages, 'cli/bin/daybook.js'), ...words], { encoding: 'utf8' }).trim();
}

t.test('daybook: a bundle as new as the build → it is used', async (t) => {
  t.equal(run(t, { bundleMadeAt: 100, builtAt: 100 }), 'bundle');
  t.equal(run(t, { bundleMadeAt: 100, builtAt: 100 }, 'admin', 'topics'), 'admin alone');
});

t.test('daybook: a package built after the bundle, or no bundle → the built files', async (t) => {
  t.equal(run(t, { bundleMadeAt: 100, builtAt: 101 }), 'built');
  t.equal(run(t, { bundleMadeAt: 100, builtAt: 101 }, 'admin', 'topics'), 'built');
  t.equal(run(t, { bundleMadeAt: undefined, builtAt: 1 }), 'built');
});

t.test('daybook: started through links → the Node options and the limits of the allocator, which may be given', async (t) => {
  const folder = t.testdir({
    bin: {},
    package: { 'daybook.js': 'console.log(...process.execArgv, process.env.MALLOC_TRIM_THRESHOLD_, process.argv[2])' },
  });
  copyFileSync(join(dirname(daybookCommand), 'daybook'), join(folder, 'package/daybook'));
  chmodSync(join(folder, 'package/daybook'), 0o755);
  symlinkSync('../package/daybook', join(folder, 'bin/relative'));
  symlinkSync(join(folder, 'bin/relative'), join(folder, 'bin/daybook'));
  const { MALLOC_TRIM_THRESHOLD_: _, ...environment } = process.env;
  const start = (more = {}, word = 'a b') =>
    execFileSync(join(folder, 'bin/daybook'), [word], { encoding: 'utf8', env: { ...environment, ...more } }).trim();
  t.equal(start(), '--max-semi-space-size=8 --v8-pool-size=0 4194304 a b');
  t.equal(start({ MALLOC_TRIM_THRESHOLD_: '1' }), '--max-semi-space-size=8 --v8-pool-size=0 1 a b');
  t.equal(start({}, 'broker'), '--max-semi-space-size=32 --v8-pool-size=0 4194304 broker');
  t.equal(start({}, 'admin'), '4194304 admin', 'a short command starts faster without');
});

t.test('daybook standalone: V8 accepts the code cache of the build, with and without the flag of the command', async (t) => {
  const program = `import('./code-cache.js').then(({ loadCached }) => process.stdout.write(String(loadCached()?.script.cachedDataRejected)))`;
  for (const flags of [['--max-semi-space-size=8'], []]) {
    t.equal(execFileSync(process.execPath, [...flags, '-e', program], { cwd: dirname(daybookCommand), env: {}, encoding: 'utf8' }), 'false');
  }
});

t.test('build: a code cache that exists is not recorded again', async (t) => {
  const data = t.testdir();
  execFileSync(process.execPath, [join(dirname(daybookCommand), '../../../scripts/code-cache.mjs'), data], { env: {}, timeout: 60_000 });
  t.same(readdirSync(data), [], 'no server was started');
});
