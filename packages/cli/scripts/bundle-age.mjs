// Tells whether the bundle was made from today's source. It is no part of the installed package, which has only the bundle.
import { existsSync, readFileSync, statSync } from 'node:fs';

/** The files that the bundle was made from, as paths from the root of the repository. The build writes this list last. */
export const inputsFile = new URL('../bundle/.inputs', import.meta.url);
const root = `${import.meta.dirname}/../../../`;

/** @returns {boolean} */
export function isBundleCurrent() {
  if (!existsSync(inputsFile)) return false;
  const builtMs = statSync(inputsFile).mtimeMs;
  const inputs = readFileSync(inputsFile, 'utf8').split('\n');
  return inputs.every((path) => (statSync(root + path, { throwIfNoEntry: false })?.mtimeMs ?? Infinity) <= builtMs);
}
