// node scripts/code-cache.mjs DATA_FOLDER
// Runs a standalone server on loopback until it is healthy, and saves the bytecode that V8 compiled on the way.
import { once } from 'node:events';
import { existsSync, renameSync, writeFileSync } from 'node:fs';
import { get } from 'node:http';
import v8 from 'node:v8';
import { cacheFile, loadScript } from '../packages/cli/bin/code-cache.js';

// V8 flags in NODE_OPTIONS make the build look for another file name, so it may ask for a cache that exists.
if (existsSync(cacheFile)) process.exit();

// The server tunes the heap, but the cache must record the flags that a process starts with.
v8.setFlagsFromString = () => undefined;
const ready = new Promise((resolve) => {
  process.stdout.write = (text) => {
    const url = /is ready: (http:\S+)/.exec(text)?.[1];
    if (url !== undefined) resolve(url);
    return true;
  };
});
const { script, main } = loadScript();
void main(['node', 'daybook', 'standalone', '--port', '0', '--data', process.argv[2], '--set', 'brokerServicePort=0', '--log-level', 'error']);
const [{ statusCode }] = await once(get(`${await ready}/admin/v2/brokers/health`), 'response');
if (statusCode !== 200) throw new Error(`the health check returned ${statusCode}`);
const partial = new URL(`${cacheFile}.partial`);
writeFileSync(partial, script.createCachedData());
renameSync(partial, cacheFile);
process.exit();
