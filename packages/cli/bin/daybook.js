// Started by `daybook` beside it. An installed package has only the bundle. A checkout runs its source unless the bundle is up to date.
import { existsSync } from 'node:fs';
import { requireSupportedNode } from './supported-node.js';

requireSupportedNode();

async function load(command = 'standalone') {
  const stamps = new URL('../scripts/build-stamps.mjs', import.meta.url);
  if (existsSync(stamps) && !(await import(stamps.href)).isBundleCurrent()) {
    (await import('node:module')).enableCompileCache();
    return import('../src/index.ts');
  }
  // What `daybook admin` needs is in one file: it would take longer to find a dozen than to ask a broker.
  if (command === 'admin') return import('../bundle/admin.js');
  const cached = command === 'standalone' ? (await import('./code-cache.js')).loadCached() : undefined;
  return cached ?? import('../bundle/index.js');
}

const { main } = await load(process.argv[2]);
await main(process.argv);
