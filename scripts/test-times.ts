// The recorded times of the slow test files. They decide which files `npm test` leaves to `.ci/run`, and which start first.
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const root = join(import.meta.dirname, '..');
const file = join(root, 'test/slow-files.json');

/** A file that takes this long is slow. The others, with the build and the lint, must fit into three minutes on two cores. */
export const slowSeconds = 2;

const recorded: Readonly<Record<string, number>> = JSON.parse(readFileSync(file, 'utf8'));

export function isSlow(path: string): boolean {
  return path in recorded;
}

export function expectedSeconds(path: string): number {
  return recorded[path] ?? slowSeconds / 4;
}

/** Records the measured seconds of some files, keeps those of the others, and forgets files that are gone. */
export function recordTimes(measured: ReadonlyMap<string, number>): void {
  const slow = [...new Map([...Object.entries(recorded), ...measured])]
    .filter(([path, seconds]) => seconds >= slowSeconds && existsSync(join(root, path)))
    .map(([path, seconds]): [string, number] => [path, Math.round(seconds)])
    .sort(([left], [right]) => (left < right ? -1 : 1));
  writeFileSync(file, `${JSON.stringify(Object.fromEntries(slow), null, 2)}\n`);
}
