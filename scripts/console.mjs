// Builds the console, the page that brokers serve at /console, into packages/console/dist/site: when something of it changed. Part of `npm run build`.
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { licencesOf } from './licences.mjs';
import { root } from './steps.mjs';

const folder = join(root, 'packages', 'console');
const sources = [
  'package.json',
  'vite.config.ts',
  ...readdirSync(join(folder, 'app'), { recursive: true }).map((name) => join('app', name)),
  ...readdirSync(join(folder, 'src')).map((name) => join('src', name)),
];
const modifiedMs = (path) => statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0;
const builtMs = modifiedMs(join(folder, 'dist', 'site', 'index.html'));

const licences = {
  name: 'licences',
  generateBundle() {
    this.emitFile({ type: 'asset', fileName: 'LICENSES.txt', source: licencesOf([...this.getModuleIds()].filter((id) => !id.startsWith('\0'))) });
  },
};

if (sources.some((name) => modifiedMs(join(folder, name)) > builtMs)) {
  const { build } = await import('vite');
  await build({ configFile: join(folder, 'vite.config.ts'), plugins: [licences], logLevel: 'warn' });
}
