// Builds the entry points of @daybook/client. They are files of one folder, so that a page can load them without a bundler (docs/browser.md).
import { globSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { build } from 'esbuild';
import { root } from './steps.mjs';

const folder = join(root, 'packages/client');
const modifiedMs = (path) => statSync(join(folder, path), { throwIfNoEntry: false })?.mtimeMs ?? 0;
const builtMs = modifiedMs('bundle/index.js');

// Running programs load the socket on demand, so an up-to-date bundle is left alone.
if (globSync('src/**/*.ts', { cwd: folder }).some((path) => modifiedMs(path) >= builtMs)) {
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
}
