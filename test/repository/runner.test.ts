import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { until } from '@daybook/runtime/testing';
import t from 'tap';
import { root } from '../root.ts';

const { runTestFiles } = await import(pathToFileURL(join(root, 'scripts/run-test-files.mjs')).href);

/** Runs the sources as test files in one process. Each result is `passed/failed`, followed by the skips. */
async function run(t, sources, isUnit = true) {
  const header = "import t from 'tap'; import { spawn } from 'node:child_process'; import { writeFileSync } from 'node:fs';";
  const folder = t.testdir(Object.fromEntries(Object.entries(sources).map(([name, text]) => [`${name}.mjs`, `${header}\n${text}`])));
  const results = {};
  const onResult = ({ file, passed, failed, skips }) => {
    results[basename(file, '.mjs')] = [`${passed}/${failed}`, ...skips].join(' ');
  };
  const files = Object.keys(sources).map((name) => join(folder, `${name}.mjs`));
  const notStarted = await runTestFiles(files, { isUnit, onResult });
  return { folder, results, notStarted: notStarted.map((file) => basename(file, '.mjs')) };
}

const passing = "t.test('ok', async (t) => { await new Promise((resolve) => setTimeout(resolve, 20)); t.pass(); });";
const waiting = 'await new Promise((resolve) => setTimeout(resolve, 50));';

t.test('files that share a process → each gets its own failures and skips', async (t) => {
  const { results, notStarted } = await run(t, {
    first: passing + passing,
    assertion: "t.test('a', async (t) => t.test('b', async (t) => t.equal(1, 2)));",
    nestedSkip: "t.test('a', async (t) => { t.test('b', { skip: 'needs a tool' }, async () => {}); t.test('c', { skip: true }, async () => {}); });",
    spawning: "t.test('a', async () => { spawn('true'); });",
    empty: '',
    last: passing,
  });
  t.strictSame(results, {
    first: '2/0',
    assertion: '0/1',
    nestedSkip: '1/0 b (needs a tool) c (no reason given)',
    spawning: '0/1',
    empty: '0/1',
    last: '1/0',
  });
  t.strictSame(notStarted, []);
});

t.test('a file changes the environment and adds a teardown → the next file starts clean', async (t) => {
  const { results } = await run(t, {
    first: `process.env.ADDED = '1'; delete process.env.PATH; t.jobs = 4; t.teardown(async () => { ${waiting} globalThis.isTornDown = true; });
      t.test('a', async (t) => t.notOk(globalThis.isTornDown));`,
    last: `const state = [process.env.ADDED, 'PATH' in process.env, t.jobs, globalThis.isTornDown];
      t.test('a', async (t) => t.same(state, [undefined, true, 1, true]));`,
  });
  t.strictSame(results, { first: '1/0', last: '1/0' });
});

t.test('a file whose output is still buffered when it ends → its results are not counted for the next', async (t) => {
  const { results } = await run(t, {
    verbose: `process.stdout.cork();
      t.test('a', async (t) => t.pass('x'.repeat(200_000)));
      t.test('b', async (t) => { t.fail(); setTimeout(() => process.stdout.uncork(), 200); });`,
    last: passing,
  });
  t.strictSame(results, { verbose: '1/1', last: '1/0' });
});

for (const [how, source] of Object.entries({
  'is killed': "t.test('a', async () => process.kill(process.pid, 'SIGKILL'));",
  'exits with 0 during a test': "t.test('a', async () => process.exit(0));",
  'throws in a callback': `t.test('a', async () => { setTimeout(() => { throw new Error('x'); }); ${waiting} });`,
  'leaves a rejection unhandled': `t.test('a', async () => { Promise.reject(new Error('x')); ${waiting} });`,
  'waits for nothing': "t.test('a', () => new Promise(() => {}));",
  'throws in its teardown': `t.teardown(() => { throw new Error('x'); }); ${passing}`,
  'cannot be loaded': "throw new Error('x');",
})) {
  t.test(`a file that ${how} → it fails, and the files after it are returned`, async (t) => {
    const { results, notStarted } = await run(t, { first: passing, broken: source, last: passing });
    t.equal(results.first, '1/0');
    t.match(results.broken, /^\d\/[1-9]/);
    t.strictSame(notStarted, ['last']);
  });
}

t.test('a process that a test leaves behind → killed', async (t) => {
  const source = `t.test('a', async (t) => {
    const child = spawn('sleep', ['600'], { stdio: 'ignore' });
    child.unref();
    writeFileSync(new URL('pid', import.meta.url), String(child.pid));
  });`;
  const { folder, results } = await run(t, { leaky: source }, false);
  t.strictSame(results, { leaky: '1/0' });
  const state = () => spawnSync('ps', ['-o', 'stat=', '-p', readFileSync(join(folder, 'pid'), 'utf8')], { encoding: 'utf8' }).stdout;
  await t.resolves(until(() => /^(Z|$)/.test(state().trim())));
});

t.test('.ci/check-skips → fails on a skip that is not listed', async (t) => {
  const log = join(t.testdir(), 'log');
  const check = (text) => {
    writeFileSync(log, text);
    return spawnSync(join(root, '.ci/check-skips'), [log]).status;
  };
  const kubelet = 'SKIPPED the rows, because a kubelet cannot run here:';
  t.equal(check('ok a\n1 passed, 0 failed\n'), 0);
  t.equal(check(`${kubelet} it needs writable cgroups of version 1. Checking the chart.\n`), 0);
  t.equal(check(`${kubelet} it needs root. Checking the chart.\n`), 1);
  t.equal(check('ok a\nSKIPPED a.test.js: b (needs ZooKeeper)\n'), 1);
});
