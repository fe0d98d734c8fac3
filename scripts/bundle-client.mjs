// Builds the entry points of @daybook/client. They are files of one folder, so that a page can load them without a bundler (docs/browser.md).
import { rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { build } from 'esbuild';
import { root } from './steps.mjs';

const folder = join(root, 'packages/client');
const modifiedMs = (path) => statSync(join(folder, path), { throwIfNoEntry: false })?.mtimeMs ?? 0;

// Running programs load the socket on demand, so an up-to-date bundle is left alone.
if (modifiedMs('bundle/index.js') <= modifiedMs('dist/.tsbuildinfo')) {
  rmSync(join(folder, 'bundle'), { recursive: true, force: true });
  await build({
    absWorkingDir: folder,
    entryPoints: {
      index: 'dist/index.js',
      react: 'dist/react/index.js',
      tokens: 'dist/base/tokens.js',
      'node-socket': 'dist/sockets/node-socket.js',
      'no-socket': 'dist/sockets/no-socket.js',
    },
    outdir: 'bundle',
    bundle: true,
    splitting: true,
    packages: 'external',
    platform: 'neutral',
    format: 'esm',
    logLevel: 'warning',
  });
}
