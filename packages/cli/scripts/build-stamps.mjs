// Tells whether a bundle was made from today's source. It is no part of the installed package, which has only the bundle.
import { existsSync, readFileSync, statSync } from 'node:fs';

const root = `${import.meta.dirname}/../../../`;

/** The stamp of the command's bundle. The build writes it last. */
export const bundleStampFile = `${root}packages/cli/bundle/.inputs`;

/**
 * A stamp has a line for each input, with its time and size. Stamps are compared for equality, because a file that is put back from a
 * copy is older than the build. The time is in seconds, which an archive of the checkout keeps.
 *
 * @param {string[]} paths From the root of the repository.
 * @returns {string}
 */
export function stampOf(paths) {
  const lines = paths.map((path) => {
    const { mtimeMs = 0, size = 0 } = statSync(root + path, { throwIfNoEntry: false }) ?? {};
    return `${path}\t${Math.floor(mtimeMs / 1000)}\t${size}`;
  });
  return lines.join('\n');
}

/**
 * @param {string} file
 * @returns {string | undefined}
 */
export function stampIn(file) {
  return existsSync(file) ? readFileSync(file, 'utf8') : undefined;
}

/** @returns {boolean} */
export function isBundleCurrent() {
  const stamp = stampIn(bundleStampFile);
  return stamp !== undefined && stamp === stampOf(stamp.match(/^[^\t\n]+/gm) ?? []);
}
