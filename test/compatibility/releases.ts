import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, readFileSync, symlinkSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { freePort } from '@daybook/runtime/testing';
import { build } from 'esbuild';
import { ChildProgram, isHealthy, temporaryFolder, until } from '../chaos/processes.js';

const commits: Readonly<Record<string, string>> = { '0.1.0': 'c878d18', '0.2.0': '5c16728', '0.3.0': '6913115', '0.4.0': 'c7ed560' };
/** The released versions, oldest first. */
export const releases: readonly string[] = Object.keys(commits);
export const currentRoot: string = fileURLToPath(new URL('../../../', import.meta.url));
export const fixtures: string = join(currentRoot, 'test/compatibility/fixtures');

export function commitOf(release: string): string {
  const commit = commits[release];
  if (commit === undefined) throw new Error(`There is no release ${release}. Releases: ${releases.join(', ')}`);
  return commit;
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

/** Transpiles a release from the git history and returns its root. It runs on this checkout's third-party packages. */
export async function buildRelease(release: string): Promise<string> {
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
    await build({ entryPoints, outbase, outdir: join(folder, 'dist'), platform: 'node', target: 'node20', logLevel: 'error' });
  }
  return root;
}

/** Runs the `daybook` command of the checkout at `root`. */
export function runDaybook(root: string, words: readonly string[]): ChildProgram {
  return new ChildProgram(process.execPath, [join(root, 'packages/cli/bin/daybook.js'), ...words]);
}

export async function untilStarted(program: ChildProgram, isReady: () => Promise<boolean>): Promise<void> {
  await until('the process is ready', 90_000, () => {
    if (!program.isRunning) throw new Error(`the process exited: ${program.output}`);
    return isReady();
  });
}

export async function startStandalone(root: string, data: string = scratchFolder()): Promise<{ url: string; program: ChildProgram }> {
  const port = await freePort();
  const url = `http://127.0.0.1:${port}`;
  const program = runDaybook(root, ['standalone', '--port', String(port), '--data', data]);
  await untilStarted(program, () => isHealthy(url));
  return { url, program };
}
