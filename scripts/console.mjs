// Builds the console, the page that brokers serve at /console, into packages/console/dist/site: when something of it changed. Part of `npm run build`.
import { existsSync, globSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { stampIn, stampOf } from '../packages/cli/scripts/build-stamps.mjs';
import { licencesOf } from './licences.mjs';
import { root } from './steps.mjs';

const folder = join(root, 'packages', 'console');
const sources = ['packages/console/{package.json,vite.config.ts}', 'packages/console/{app,src}/**/*.*', 'packages/{proto,runtime}/src/**/*.ts'];
const stampFile = join(folder, 'dist/.inputs');
const stamp = stampOf(['package-lock.json', ...globSync(sources, { cwd: root, exclude: ['**/*.test.ts', '**/*.tsbuildinfo'] })]);

const licences = {
  name: 'licences',
  generateBundle() {
    this.emitFile({ type: 'asset', fileName: 'LICENSES.txt', source: licencesOf([...this.getModuleIds()].filter((id) => !id.startsWith('\0'))) });
  },
};

if (stampIn(stampFile) !== stamp || !existsSync(join(folder, 'dist/site/index.html'))) {
  const { build } = await import('vite');
  await build({ configFile: join(folder, 'vite.config.ts'), plugins: [licences], logLevel: 'warn' });
  writeFileSync(stampFile, stamp);
}
