// Asks npm's registry about security advisories for the libraries that a release ships.
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

const refusedSeverities = ['high', 'critical'];
const auditMsMax = 120_000;

/**
 * `npm audit` reads a lock file, and the workspace's cannot tell bundled libraries from build tools. So this writes its own.
 *
 * @param {{ name: string, version: string }[]} libraries
 * @returns {import('node:child_process').SpawnSyncReturns<string>}
 */
function audit(libraries) {
  const folder = mkdtempSync(join(tmpdir(), 'daybook-audit-'));
  try {
    // Aliases allow several versions of one library.
    const dependencies = Object.fromEntries(libraries.map(({ name, version }, index) => [`library-${index}`, `npm:${name}@${version}`]));
    const installed = libraries.map((library, index) => [`node_modules/library-${index}`, library]);
    const packages = { '': { dependencies }, ...Object.fromEntries(installed) };
    writeFileSync(join(folder, 'package.json'), JSON.stringify({ dependencies }));
    writeFileSync(join(folder, 'package-lock.json'), JSON.stringify({ lockfileVersion: 3, packages }));
    // Offline, npm would report no advisories without asking.
    const words = ['audit', '--json', '--package-lock-only', '--offline=false', '--prefix', folder];
    return spawnSync('npm', words, { cwd: folder, encoding: 'utf8', timeout: auditMsMax, killSignal: 'SIGKILL', maxBuffer: 2 ** 26 });
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/**
 * @param {string[]} shipped Libraries as `name@version`.
 * @param {{ isTrial: boolean }} options A trial build only warns if the registry cannot answer, as many mirrors cannot.
 * @returns {string[]} One sentence for each high or critical advisory, or one that says why the check was not possible.
 */
export function advisoryProblems(shipped, { isTrial }) {
  const libraries = shipped.map((library) => library.split(/(?<!^)@/)).map(([name, version]) => ({ name, version }));
  const { stdout, stderr, error } = audit(libraries);
  const { vulnerabilities, message } = error === undefined && stdout.startsWith('{') ? JSON.parse(stdout) : {};
  if (vulnerabilities === undefined) {
    const cause = error?.message ?? (message || stderr.trim());
    const text = `The registry did not answer the check of security advisories (${cause}). Try again, or use a registry that supports \`npm audit\`.`;
    if (isTrial) console.warn(`Warning: this trial build is unchecked. ${text}`);
    return isTrial ? [] : [text];
  }
  return Object.values(vulnerabilities)
    .flatMap(({ via }) => via)
    .filter(({ severity }) => refusedSeverities.includes(severity))
    .map(({ name, range, severity, title, url }) => `${name} ${range} has a ${severity} advisory: ${title} (${url}). Update that library.`);
}
