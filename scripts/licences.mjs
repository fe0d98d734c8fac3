import { readdirSync, readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { root } from './steps.mjs';

const separator = `\n${'-'.repeat(80)}\n\n`;

/** The licence of each library that these files belong to: it travels with whatever they are joined into, as the licences themselves ask for. */
export function licencesOf(paths) {
  const folders = new Set(paths.flatMap((path) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(path)?.[0] ?? []));
  const texts = [...folders].sort().map((folder) => {
    const { name, version, license } = JSON.parse(readFileSync(resolve(root, folder, 'package.json'), 'utf8'));
    const files = readdirSync(resolve(root, folder));
    const own = files.filter((file) => /^(licen[cs]e|copying|notice)/i.test(file));
    // A few have it in their description.
    const found = own.length > 0 ? own : files.filter((file) => /^readme/i.test(file));
    const text = found.map((file) => readFileSync(resolve(root, folder, file), 'utf8').trim()).join('\n\n');
    return `${name} ${version} (${license})\n\n${text}\n`;
  });
  return texts.join(separator);
}

/**
 * @param {string} licences A result of `licencesOf`.
 * @returns {string[]} Its libraries, as `name@version`.
 */
export function librariesIn(licences) {
  return licences.split(separator).map((text) => text.split(' ', 2).join('@'));
}
