import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Client } from '@daybook/client';
import t from 'tap';
import { currentRoot, startStandalone } from './compatibility/releases.js';

const textOf = (path) => readFileSync(join(currentRoot, path), 'utf8');
/** The command reads its version from this file, and passes it to the broker and the console. */
const { version } = JSON.parse(textOf('packages/cli/package.json'));

t.test('every package has the version, and depends on the others in that version', async (t) => {
  const { packages: locked } = JSON.parse(textOf('package-lock.json'));
  for (const folder of ['', 'examples', 'test', ...readdirSync(join(currentRoot, 'packages')).map((name) => `packages/${name}`)]) {
    for (const { version: own, dependencies, devDependencies } of [JSON.parse(textOf(join(folder, 'package.json'))), locked[folder]]) {
      const used = Object.entries({ ...dependencies, ...devDependencies }).filter(([name]) => /^(@daybook\/|daybook$)/.test(name));
      t.same([...new Set([own, ...used.map(([, range]) => range)])], [version], folder);
    }
  }
});

t.test('the chart, the image tags and the changelog name the version', async (t) => {
  const places = {
    'deploy/helm/daybook/Chart.yaml': /^(?:version|appVersion): (.*)/gm,
    '.github/workflows/kubernetes.yaml': /daybook:(\d[\d.]*)/g,
    'docs/kubernetes.md': /daybook:(\d[\d.]*)/g,
    'CHANGELOG.md': /^# Changelog\n[\s\S]*?\n## (\S+)/g,
  };
  for (const [path, pattern] of Object.entries(places))
    t.same([...new Set(Array.from(textOf(path).matchAll(pattern), ([, found]) => found))], [version], path);
});

t.test('the command and the REST API report the version', async (t) => {
  t.equal(execFileSync(join(currentRoot, 'packages/cli/bin/daybook'), ['--version'], { encoding: 'utf8' }).trim(), version);
  const { url, program } = await startStandalone(currentRoot);
  t.teardown(() => program.kill9());
  t.equal(await new Client(url).admin.get('brokers/version'), version);
});
