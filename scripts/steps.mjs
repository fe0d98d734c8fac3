// What `npm start` and `npm test` share: install when the lock file changed, build.
import { spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

export const root = dirname(dirname(fileURLToPath(import.meta.url)));

/** Runs a command with its output shown; resolves to its exit code. `onStart` gets the process. */
export function run(command, args, { onStart, ...options } = {}) {
  return new Promise((resolve, reject) => {
    const child = spawn(command, args, { cwd: root, stdio: 'inherit', ...options });
    onStart?.(child);
    child.on('error', reject);
    child.on('close', (code, signal) => resolve(signal ? 1 : (code ?? 1)));
  });
}

export function requireNode20() {
  const major = Number(process.versions.node.split('.')[0]);
  if (major < 20) {
    console.error(`Daybook needs Node.js 20 or newer; this is ${process.version}. Install a newer one and run the command again.`);
    process.exit(2);
  }
}

/** `npm ci`, but only when package-lock.json is not the one installed last. */
export async function install(folder = root) {
  const stamp = join(folder, 'node_modules', '.daybook-lock');
  const hash = createHash('sha256')
    .update(readFileSync(join(folder, 'package-lock.json')))
    .digest('hex');
  if (existsSync(stamp) && readFileSync(stamp, 'utf8') === hash) return 0;
  console.log('Installing the packages named in package-lock.json ...');
  const code = await run('npm', ['ci', '--no-audit', '--no-fund', '--loglevel=error'], { cwd: folder });
  if (code === 0) writeFileSync(stamp, hash);
  return code;
}

const tsc = 'node_modules/typescript/bin/tsc';
const compileSteps = [[tsc, '-b'], ['scripts/transpile-tests.mjs']];
const bundleSteps = [['scripts/console.mjs'], ['scripts/bundle.mjs']];

async function runSteps(steps) {
  for (const step of steps) {
    const code = await run(process.execPath, step);
    if (code !== 0) return code;
  }
  return 0;
}

export function compile() {
  return runSteps(compileSteps);
}

export function build() {
  console.log('Building ...');
  return runSteps([...compileSteps, ...bundleSteps]);
}

/** The `daybook` command and its console, without tests or examples. */
export function buildProduct() {
  console.log('Building ...');
  return runSteps([[tsc, '-b', 'packages/cli'], ...bundleSteps]);
}
