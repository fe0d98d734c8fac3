import { execFileSync } from 'node:child_process';
import { chmodSync, copyFileSync, cpSync, mkdirSync, readdirSync, symlinkSync, utimesSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { requireBuild } from '@daybook/runtime/testing';
import t from 'tap';
import { daybookCommand } from './package-files.ts';

requireBuild();

/** Runs the real entry file in a repository whose bundle and source say which they are. The times are those of their last change. */
function run(t, { bundleAt, sourceAt, isInstalled = false }, ...words) {
  const root = t.testdir();
  const write = (path, text, seconds) => {
    const file = join(root, 'packages', path);
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, text);
    utimesSync(file, seconds, seconds);
  };
  const says = (text) => `export const main = () => console.log('${text}');`;
  write('cli/package.json', '{ "type": "module" }', 1);
  write('cli/src/index.ts', says('source'), 1);
  if (sourceAt !== undefined) write('bookie/src/index.ts', '', sourceAt);
  if (bundleAt !== undefined) {
    write('cli/bundle/index.js', says('bundle'), bundleAt);
    write('cli/bundle/admin.js', says('admin alone'), bundleAt);
    write('cli/bundle/.inputs', `packages/bookie/src/index.ts\t${bundleAt}\t0`, bundleAt);
  }
  for (const folder of isInstalled ? ['bin'] : ['bin', 'scripts']) {
    cpSync(join(dirname(daybookCommand), '..', folder), join(root, 'packages/cli', folder), { recursive: true });
  }
  return execFileSync(process.execPath, [join(root, 'packages/cli/bin/daybook.js'), ...words], { encoding: 'utf8' }).trim();
}

t.test('daybook: a bundle that was made from this source, or an installed package → the bundle runs', async (t) => {
  t.equal(run(t, { bundleAt: 100, sourceAt: 100 }), 'bundle');
  t.equal(run(t, { bundleAt: 100, sourceAt: 100 }, 'admin', 'topics'), 'admin alone');
  t.equal(run(t, { bundleAt: 100, sourceAt: 101, isInstalled: true }), 'bundle');
});

t.test('daybook: a file changed or removed after the build, or no bundle → the source runs', async (t) => {
  t.equal(run(t, { bundleAt: 100, sourceAt: 101 }), 'source');
  t.equal(run(t, { bundleAt: 100, sourceAt: 101 }, 'admin', 'topics'), 'source');
  t.equal(run(t, { bundleAt: 100, sourceAt: 99 }), 'source', 'an older copy was put back');
  t.equal(run(t, { bundleAt: 100 }), 'source');
  t.equal(run(t, { sourceAt: 1 }), 'source');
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
  t.equal(start(), '--max-semi-space-size=8 --max-old-space-size-percentage=70 --v8-pool-size=0 4194304 a b');
  t.equal(start({ MALLOC_TRIM_THRESHOLD_: '1' }), '--max-semi-space-size=8 --max-old-space-size-percentage=70 --v8-pool-size=0 1 a b');
  t.equal(start({}, 'broker'), '--max-semi-space-size=32 --max-old-space-size-percentage=70 --v8-pool-size=0 4194304 broker');
  t.notMatch(start({}, 'bookie'), 'old-space');
  t.notMatch(start({ NODE_OPTIONS: '--max-old-space-size=300' }, 'broker'), 'old-space', "the operator's size wins");
  t.equal(start({}, 'admin'), '4194304 admin', 'a short command starts faster without');
});

t.test('daybook standalone: V8 accepts the code cache of the build, with and without the flag of the command', async (t) => {
  const program = `import('./code-cache.js').then(({ loadCached }) => process.stdout.write(String(loadCached()?.script.cachedDataRejected)))`;
  for (const flags of [['--max-semi-space-size=8'], ['--max-semi-space-size=8', '--max-old-space-size-percentage=70'], []]) {
    t.equal(execFileSync(process.execPath, [...flags, '-e', program], { cwd: dirname(daybookCommand), env: {}, encoding: 'utf8' }), 'false');
  }
});

t.test('build: a code cache that exists is not recorded again', async (t) => {
  const data = t.testdir();
  execFileSync(process.execPath, [join(dirname(daybookCommand), '../../../scripts/code-cache.mjs'), data], { env: {}, timeout: 60_000 });
  t.same(readdirSync(data), [], 'no server was started');
});
