// What must hold before a release is built. test/repository/version.test.ts applies the version check to every commit.
import { execFileSync, spawnSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

const source = 'packages/cli/package.json';

/** Files that repeat the version, besides the packages and their lock file. */
const mentions = {
  'deploy/Dockerfile': /image\.version="(.*?)"/g,
  'deploy/helm/daybook/Chart.yaml': /^(?:version|appVersion): (.*)/gm,
  '.github/workflows/kubernetes.yaml': /daybook:(\d[\w.-]*)/g,
  'docs/kubernetes.md': /daybook:(\d[\w.-]*)/g,
  'CHANGELOG.md': /^# Changelog\n[\s\S]*?\n## (\S+)/g,
};

/** @type {(root: string, path: string) => string} */
const textOf = (root, path) => readFileSync(join(root, path), 'utf8');

/**
 * The servers and the command read the same file when they run.
 *
 * @param {string} root
 * @returns {string}
 */
export function versionOf(root) {
  return JSON.parse(textOf(root, source)).version;
}

/**
 * @param {{ version?: string, dependencies?: Record<string, string>, devDependencies?: Record<string, string> }} [manifest]
 * @returns {(string | undefined)[]} The package's version, and those that it requires of Daybook's other packages.
 */
function versionsIn({ version, dependencies, devDependencies } = {}) {
  const ours = Object.entries({ ...dependencies, ...devDependencies }).filter(
    ([name, range]) => /^(@daybook\/|daybook$)/.test(name) && !range.startsWith('file:'),
  );
  return [version, ...ours.map(([, range]) => range)];
}

/**
 * @param {string} root
 * @returns {string[]} One sentence for each file that disagrees with the version.
 */
export function versionProblems(root) {
  const version = versionOf(root);
  const folders = ['', 'examples', 'test', ...readdirSync(join(root, 'packages')).map((name) => `packages/${name}`)];
  const { packages: locked } = JSON.parse(textOf(root, 'package-lock.json'));
  const found = [
    ...folders.map((folder) => join(folder, 'package.json')).map((path) => [path, versionsIn(JSON.parse(textOf(root, path)))]),
    ['package-lock.json', folders.flatMap((folder) => versionsIn(locked[folder]))],
    ...Object.entries(mentions).map(([path, pattern]) => [path, Array.from(textOf(root, path).matchAll(pattern), ([, text]) => text)]),
  ];
  return found.flatMap(([path, versions]) => {
    if (versions.length > 0 && versions.every((one) => one === version)) return [];
    return `${path} has ${versions.find((one) => one !== version) ?? 'no version'}, but ${source} has ${version}.`;
  });
}

/**
 * @param {string} root
 * @param {string} [tag] Without a tag the build is a trial, so the changelog may still say "unreleased".
 * @returns {string[]} One sentence for each reason not to release this checkout.
 */
export function releaseProblems(root, tag) {
  /** @type {(name: string) => string} Empty for an unknown name. */
  const commitOf = (name) =>
    spawnSync('git', ['rev-parse', '--verify', '--quiet', `${name}^{commit}`], { cwd: root, encoding: 'utf8' }).stdout?.trim() ?? '';
  const head = commitOf('HEAD');
  if (head === '') return ['A release is built from a commit. Install git, and run this command in a clone.'];
  const problems = versionProblems(root);
  const changes = execFileSync('git', ['status', '--porcelain', '--untracked-files=normal'], { cwd: root, encoding: 'utf8' }).trimEnd();
  if (changes !== '') problems.push(`The working tree has uncommitted changes. Commit or stash them:\n${changes}`);
  if (tag === undefined) return problems;
  const expected = `v${versionOf(root)}`;
  if (tag !== expected) problems.push(`The tag of this version is ${expected}, not "${tag}".`);
  else if (commitOf(`refs/tags/${tag}`) !== head) problems.push(`The tag ${tag} does not point to HEAD. Create it, or check it out.`);
  if (/^## .*unreleased/im.test(textOf(root, 'CHANGELOG.md'))) problems.push('CHANGELOG.md has an "unreleased" heading. Remove that word.');
  return problems;
}
