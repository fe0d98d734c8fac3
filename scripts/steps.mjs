// What `npm start` and `npm test` share: install when the lock file changed, build.
import { spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { requireSupportedNode } from '../packages/cli/bin/supported-node.js';
import { startGroup } from './process-group.mjs';

export const root = dirname(dirname(fileURLToPath(import.meta.url)));

let output = process.stdout;

export function logToStandardError() {
  output = process.stderr;
}

/** Runs a command with its output shown; resolves to its exit code. `onStart` gets the process. */
export function run(command, args, { onStart, ...options } = {}) {
  return new Promise((resolve, reject) => {
    const child = spawn(command, args, { cwd: root, stdio: ['inherit', output, 'inherit'], ...options });
    onStart?.(child);
    child.on('error', reject);
    child.on('close', (code, signal) => resolve(signal ? 1 : (code ?? 1)));
  });
}

/** Runs an install or build step. A signal stops its compilers too, and the interrupted step is repeated next time. */
async function runStep(command, args, options = {}) {
  const exit = await startGroup(command, args, { cwd: root, stdio: ['inherit', output, 'inherit'], ...options }).ended;
  return typeof exit === 'number' ? exit : 1;
}

export function requireSupportedSystem() {
  if (!['linux', 'darwin'].includes(process.platform)) {
    console.error(`Daybook supports Linux and macOS, not ${process.platform}. On Windows, use WSL 2 or a container.`);
    process.exit(2);
  }
  requireSupportedNode();
}

/** `npm ci`, but only when package-lock.json is not the one installed last. */
export async function install(folder = root) {
  const stamp = join(folder, 'node_modules', '.daybook-lock');
  const hash = createHash('sha256')
    .update(readFileSync(join(folder, 'package-lock.json')))
    .digest('hex');
  if (existsSync(stamp) && readFileSync(stamp, 'utf8') === hash) return 0;
  output.write('Installing the packages named in package-lock.json ...\n');
  // An outer npm passes its options down in the environment: `--global` or `--workspace` must not apply here.
  const outer = /^npm_config_(global|location|prefix|local_prefix|workspaces?|install_links|dry_run|omit|package_lock)$/i;
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !outer.test(name)));
  const code = await runStep('npm', ['ci', '--include=dev', '--no-audit', '--no-fund', '--loglevel=error'], { cwd: folder, env });
  if (code === 0) writeFileSync(stamp, hash);
  return code;
}

/** Runs each script, with its arguments, until one fails. */
async function runScripts(scripts) {
  for (const script of scripts) {
    const code = await runStep(process.execPath, script);
    if (code !== 0) return code;
  }
  return 0;
}

/** Type-checks the source, and writes the declarations that the installed packages ship. */
export function checkTypes(projects = ['.', 'packages/console/app']) {
  return runScripts([['node_modules/typescript/bin/tsc', '-b', ...projects]]);
}

/** Builds what users install: the `daybook` command with its console, and the client library. */
export async function build() {
  output.write('Building ...\n');
  return (await checkTypes(['packages/cli'])) || runScripts([['scripts/bundle-client.mjs'], ['scripts/console.mjs'], ['scripts/bundle.mjs']]);
}
