// node scripts/test-process.mjs [--unit] FILE ...: runs test files one after another in this process, so that they share its start-up.

import asyncHooks from 'node:async_hooks';
import childProcess from 'node:child_process';
import { once } from 'node:events';
import { syncBuiltinESMExports } from 'node:module';
import { resolve } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { parseArgs } from 'node:util';
import * as fc from 'fast-check';

const { values, positionals: files } = parseArgs({ allowPositionals: true, options: { unit: { type: 'boolean' } } });
// tap names its temporary directories after the command line.
process.argv = [process.execPath, resolve(files[0])];

const refusal = (action) => () => {
  throw new Error(`A unit test may not ${action}. Begin the file with "// Level: integration".`);
};

// tap tracks every promise to attribute uncaught errors to a test, which doubles the CPU time of simulations.
// Without the tracking, an uncaught error still fails the running file.
asyncHooks.createHook = () => ({ enable: () => undefined, disable: () => undefined });
if (values.unit) {
  childProcess.ChildProcess.prototype.spawn = refusal('start a process');
  for (const name of ['spawnSync', 'execSync', 'execFileSync']) childProcess[name] = refusal('start a process');
}
syncBuiltinESMExports();

const { default: t } = await import('tap');
const timeoutMs = t.options.timeout;
const environment = { ...process.env };
// The files share the root test, so a file's teardowns run when its own tests have ended.
const teardowns = [];
t.teardown = (teardown) => void teardowns.push(teardown);
fc.configureGlobal({ seed: Number(process.env.TEST_SEED ?? 1) });
let hasUncaughtError = false;
process.on('uncaughtException', (error) => {
  hasUncaughtError = true;
  t.threw(error);
});

async function cleanUp() {
  try {
    while (teardowns.length > 0) await teardowns.pop()();
  } catch (error) {
    hasUncaughtError = true;
    t.threw(error);
  }
  for (const name of Object.keys(process.env)) if (!(name in environment)) delete process.env[name];
  Object.assign(process.env, environment);
}

for (const file of files) {
  t.setTimeout(timeoutMs);
  t.jobs = 1;
  console.log(`# File: ${file}`);
  await import(pathToFileURL(file).href);
  if (!t.idle) await once(t, 'idle');
  await cleanUp();
  // Lets tap write the file's last lines, which it holds back while the pipe is full.
  await setImmediate();
  while (process.stdout.writableNeedDrain) await once(process.stdout, 'drain');
  // The root test has ended. The runner starts another process for the remaining files.
  if (hasUncaughtError || t.results) break;
}
