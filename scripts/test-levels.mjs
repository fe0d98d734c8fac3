// Reads each test file's level from its first line, such as `// Level: integration, alone`. test/README.md says what the words mean.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { root } from './steps.mjs';

export const levels = ['unit', 'integration', 'long'];
const options = ['alone', 'own-process'];

/** Most tests in these folders start processes. */
const integrationFolders = /^(examples|packages\/cli)\/|^test\/(?!scenarios\/)/;

/** What the text of the test file at `path` declares. Throws if the declaration is misspelt or misplaced. */
export function declarationIn(path, text) {
  const found = /^\/\/ *level *:(.*)$/im.exec(text);
  if (found === null) return { level: integrationFolders.test(path) ? 'integration' : 'unit', given: [] };
  const [level, ...given] = found[1].split(',').map((word) => word.trim());
  if (found.index > 0 || !levels.includes(level) || given.some((word) => !options.includes(word)))
    throw new Error(`${path}: the level goes on the first line. It is one of ${levels.join(', ')}, and ${options.join(' or ')} may follow.`);
  return { level, given };
}

const declarations = new Map();

function declarationOf(path) {
  if (!declarations.has(path)) declarations.set(path, declarationIn(path, readFileSync(join(root, path), 'utf8')));
  return declarations.get(path);
}

export function levelOf(file) {
  return declarationOf(file).level;
}

export function runsAlone(file) {
  return declarationOf(file).given.includes('alone');
}

export function needsOwnProcess(file) {
  return declarationOf(file).given.includes('own-process');
}
