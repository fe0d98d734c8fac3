import { execFile, execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, readFileSync, symlinkSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { freePort } from '@daybook/runtime/testing';
import { build } from 'esbuild';
import { ChildProgram, isHealthy, temporaryFolder, until } from '../cluster/processes.ts';

const commits: Readonly<Record<string, string>> = {
  '0.1.0': 'c878d18',
  '0.2.0': '5c16728',
  '0.3.0': '6913115',
  '0.4.0': 'c7ed560',
  '0.5.0': 'dadb368',
  '0.6.0': '3513e7f',
  '0.7.0': '62c0be8',
};
/** The released versions, oldest first. */
export const releases: readonly string[] = Object.keys(commits);
export const currentRoot: string = fileURLToPath(new URL('../../', import.meta.url));
export const fixtures: string = join(currentRoot, 'test/compatibility/fixtures');

export function commitOf(release: string): string {
  const commit = commits[release];
  if (commit === undefined) throw new Error(`There is no release ${release}. Releases: ${releases.join(', ')}`);
  return commit;
}

export function isAtLeast(release: string, oldest: string): boolean {
  return releases.indexOf(release) >= releases.indexOf(oldest);
}

/** The reason to skip a test that runs a release, or false. */
export function missingHistory(release: string): string | false {
  const { status } = spawnSync('git', ['cat-file', '-e', `${commitOf(release)}^{commit}`], { cwd: currentRoot });
  return status !== 0 && `release ${release} is not in the git history: use a full clone, or run git fetch --unshallow`;
}

/** A folder that is removed when this process exits. */
export function scratchFolder(): string {
  const { path, remove } = temporaryFolder();
  process.once('exit', remove);
  return path;
}

/** Transpiles a release from the git history and returns its root. */
async function transpile(release: string): Promise<string> {
  const outer = scratchFolder();
  const root = join(outer, release);
  mkdirSync(root);
  symlinkSync(join(currentRoot, 'node_modules'), join(outer, 'node_modules'));
  const archive = join(outer, 'source.tar');
  execFileSync('git', ['archive', '-o', archive, commitOf(release), 'packages', 'package.json', 'tsconfig.base.json'], { cwd: currentRoot });
  execFileSync('tar', ['-xf', archive, '-C', root]);
  for (const name of readdirSync(join(root, 'packages'))) {
    const folder = join(root, 'packages', name);
    const link = join(root, 'node_modules', (JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8')) as { name: string }).name);
    mkdirSync(dirname(link), { recursive: true });
    symlinkSync(folder, link);
    const outbase = join(folder, 'src');
    const files = existsSync(outbase) ? readdirSync(outbase, { recursive: true, encoding: 'utf8' }) : [];
    const entryPoints = files.filter((file) => /(?<!\.test|\.d)\.ts$/.test(file)).map((file) => join(outbase, file));
    await build({ entryPoints, outbase, outdir: join(folder, 'dist'), platform: 'node', target: 'node26', logLevel: 'error' });
    // From 0.6.0 on, the client exports a bundle, whose entry points have the names of their sources.
    if (name === 'client') symlinkSync('dist', join(folder, 'bundle'));
  }
  return root;
}

/** Returns the root of a release that runs on this checkout's third-party packages. It needs no package registry. */
export async function buildRelease(release: string): Promise<string> {
  const root = await transpile(release);
  // Where two versions of a library are needed, npm installs one of them inside the package that uses it.
  for (const name of readdirSync(join(root, 'packages'))) {
    const nested = join('packages', name, 'node_modules');
    if (!existsSync(join(currentRoot, nested))) continue;
    mkdirSync(join(root, nested));
    for (const library of readdirSync(join(currentRoot, nested))) {
      if (library !== '@daybook') symlinkSync(join(currentRoot, nested, library), join(root, nested, library));
    }
  }
  return root;
}

/** Like {@link buildRelease}, with the third-party packages that the release names. It needs a package registry. */
export async function installRelease(release: string): Promise<string> {
  const root = await transpile(release);
  execFileSync('npm', ['install', '--omit=dev', '--ignore-scripts', '--no-audit', '--no-fund'], { cwd: root, timeout: 600_000 });
  return root;
}

/** Runs the `daybook` command of the checkout at `root`. */
export function runDaybook(root: string, words: readonly string[]): ChildProgram {
  return new ChildProgram(process.execPath, [join(root, 'packages/cli/bin/daybook.js'), ...words]);
}

/** Runs the `daybook` command of the checkout at `root` to its end. */
export async function daybookOf(root: string, ...words: string[]): Promise<string> {
  return (await promisify(execFile)(process.execPath, [join(root, 'packages/cli/bin/daybook.js'), ...words], { timeout: 60_000 })).stdout;
}

export async function untilStarted(program: ChildProgram, isReady: () => Promise<boolean>): Promise<void> {
  await until('the process is ready', 90_000, () => {
    if (!program.isRunning) throw new Error(`the process exited: ${program.output}`);
    return isReady();
  });
}

/** Extracts an archive of `fixtures` into a new folder. */
export function unpack(name: string): string {
  const folder = scratchFolder();
  execFileSync('tar', ['-xzf', join(fixtures, `${name}.tar.gz`), '-C', folder]);
  return folder;
}

export function pack(name: string, folder: string): void {
  execFileSync('tar', ['-czf', join(fixtures, `${name}.tar.gz`), '--owner=0', '--group=0', '-C', folder, '.']);
}

export async function startStandalone(
  root: string,
  data: string = scratchFolder(),
  ...more: string[]
): Promise<{ url: string; program: ChildProgram }> {
  const port = await freePort();
  const url = `http://127.0.0.1:${port}`;
  const program = runDaybook(root, ['standalone', '--port', String(port), '--data', data, ...more]);
  await untilStarted(program, () => isHealthy(url));
  return { url, program };
}
