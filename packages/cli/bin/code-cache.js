// `daybook standalone` as one script with V8's bytecode, which scripts/code-cache.mjs records during the build.
import { existsSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { cachedDataVersionTag } from 'node:v8';
import { Script } from 'node:vm';

const source = new URL('../bundle/standalone.cjs', import.meta.url);
/** Bytecode is valid for one Node.js version, set of V8 flags and kind of processor. */
export const cacheFile = new URL(`standalone-${process.version}-${process.arch}-${cachedDataVersionTag()}.cache`, source);

export function loadScript(cachedData) {
  const script = new Script(readFileSync(source, 'utf8'), { filename: source.href, cachedData });
  const module = { exports: {} };
  script.runInThisContext()(module, createRequire(source), source.href);
  return { script, main: module.exports.main };
}

/** Undefined without matching bytecode: the split bundle then starts faster. */
export function loadCached() {
  return existsSync(cacheFile) ? loadScript(readFileSync(cacheFile)) : undefined;
}
