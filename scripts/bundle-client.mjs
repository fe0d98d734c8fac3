// Builds the entry points of @daybook/client. They are files of one folder, so that a page can load them without a bundler (docs/browser.md).
import { existsSync, globSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { build } from 'esbuild';
import { stampIn, stampOf } from '../packages/cli/scripts/build-stamps.mjs';
import { root } from './steps.mjs';

const folder = join(root, 'packages/client');
const stampFile = join(folder, 'dist/.inputs');
const stamp = stampOf(['scripts/bundle-client.mjs', ...globSync('packages/client/src/**/*.ts', { cwd: root })]);

// Running programs load the socket on demand, so an up-to-date bundle is left alone.
if (stampIn(stampFile) !== stamp || !existsSync(join(folder, 'bundle/index.js'))) {
  rmSync(join(folder, 'bundle'), { recursive: true, force: true });
  await build({
    absWorkingDir: folder,
    entryPoints: {
      index: 'src/index.ts',
      react: 'src/react/index.ts',
      tokens: 'src/base/tokens.ts',
      'node-socket': 'src/sockets/node-socket.ts',
      'no-socket': 'src/sockets/no-socket.ts',
    },
    outdir: 'bundle',
    bundle: true,
    splitting: true,
    packages: 'external',
    platform: 'neutral',
    format: 'esm',
    target: 'es2023',
    logLevel: 'warning',
  });
  writeFileSync(stampFile, stamp);
}
