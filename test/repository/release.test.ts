import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import t from 'tap';
import { currentRoot, scratchFolder } from '../compatibility/releases.ts';

const { releaseProblems, versionOf } = await import(pathToFileURL(join(currentRoot, 'scripts/release-checks.mjs')).href);
const version: string = versionOf(currentRoot);
const tag = `v${version}`;

// A repository with only the files that the checks read.
const root = scratchFolder();
const manifests = ['', 'examples', 'test', ...readdirSync(join(currentRoot, 'packages')).map((name) => `packages/${name}`)];
const versioned = ['package-lock.json', 'deploy/Dockerfile', 'deploy/helm/daybook/Chart.yaml', 'docs/kubernetes.md', 'CHANGELOG.md'];
for (const path of ['scripts', 'packages/cli/bin', '.github', ...versioned, ...manifests.map((folder) => join(folder, 'package.json'))])
  cpSync(join(currentRoot, path), join(root, path), { recursive: true });
const env = { ...process.env, GIT_CONFIG_GLOBAL: '/dev/null' };
const git = (...words: string[]) => execFileSync('git', ['-c', 'user.name=test', '-c', 'user.email=', ...words], { cwd: root, env, stdio: 'pipe' });

function commit(path: string, from: string | RegExp, to: string): void {
  writeFileSync(join(root, path), readFileSync(join(root, path), 'utf8').replace(from, to));
  git('commit', '--all', '--allow-empty', '--message=edit');
}

function refused(given: string | undefined, ...expected: RegExp[]): void {
  t.match(releaseProblems(root, given), { ...expected, length: expected.length }, expected.join(' ') || 'accepted');
}

refused(undefined, /in a clone/);
git('init');
git('add', '.');
commit('CHANGELOG.md', /^## .*/m, `## ${version} (unreleased)`);
refused(undefined);
refused(tag, /does not point to HEAD/, /"unreleased" heading/);

commit('CHANGELOG.md', ' (unreleased)', '');
git('tag', '--annotate', '--message=release', tag);
refused(tag);
refused(version, /The tag of this version is v/);

for (const path of [...versioned, 'packages/client/package.json']) {
  commit(path, new RegExp(version.replaceAll('.', '\\.'), 'g'), '0.0.1');
  refused(tag, new RegExp(`^${path} has 0.0.1, but`), /does not point to HEAD/);
  git('reset', '--hard', tag);
}

writeFileSync(join(root, 'notes.txt'), '');
const { status, stderr } = spawnSync(process.execPath, ['scripts/release.mjs', '--tag', tag], { cwd: root, encoding: 'utf8' });
t.match({ status, stderr }, { status: 1, stderr: /uncommitted changes.*\n\?\? notes.txt/ }, 'the command refuses a dirty tree');
t.notOk(existsSync(join(root, 'release')));
