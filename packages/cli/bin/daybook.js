// Started by `daybook` beside it. An installed package has the bundle and nothing else; a copy of the repository may have a newer build.
import { existsSync } from 'node:fs';
import { requireSupportedNode } from './supported-node.js';

requireSupportedNode();

// What `daybook admin` needs is in one file: it would take longer to find a dozen than to ask a broker.
const bundle = new URL(process.argv[2] === 'admin' ? '../bundle/admin.js' : '../bundle/index.js', import.meta.url);
const ofRepository = new URL('../scripts/newest-build.mjs', import.meta.url);
const entry = existsSync(ofRepository) ? (await import(ofRepository.href)).newestOf(bundle) : bundle;
const isStandalone = entry === bundle && (process.argv[2] ?? 'standalone') === 'standalone';
const cached = isStandalone ? (await import('./code-cache.js')).loadCached() : undefined;
const { main } = cached ?? (await import(entry.href));
await main(process.argv);
