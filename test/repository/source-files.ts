import { execFileSync, spawnSync } from 'node:child_process';
import { lstatSync, readFileSync } from 'node:fs';
import { dirname, join, normalize } from 'node:path';
import { root } from '../root.ts';

export interface SourceFile {
  /** From the root of the repository, with `/`. */
  path: string;
  text: string;
}

export interface Import {
  /** As written. */
  specifier: string;
  /** For a relative one: the source file it means, from the root. */
  path: string | undefined;
}

/** Whether git can say what belongs to the repository: small images lack it, and a copy without `.git` is no repository. */
export const isGitThere = spawnSync('git', ['rev-parse', '--git-dir'], { cwd: root }).status === 0;

/** Files of the repository as they are now: those git tracks, and new ones it does not ignore. */
export function repositoryFiles(): string[] {
  const list = execFileSync('git', ['ls-files', '--cached', '--others', '--exclude-standard'], { cwd: root, encoding: 'utf8' });
  return [...new Set(list.split('\n'))]
    .filter((path) => path !== '' && lstatSync(join(root, path), { throwIfNoEntry: false })?.isFile() === true)
    .sort();
}

export function readSource(path: string): SourceFile {
  return { path, text: readFileSync(join(root, path), 'utf8') };
}

export function isTest(path: string): boolean {
  return path.endsWith('.test.ts');
}

/** Tests and what only they use: they may reach further than the code they test. */
export function isForTests(path: string): boolean {
  return isTest(path) || /(^|\/)(testing|bench)\//.test(path);
}

export function packageOf(path: string): string | undefined {
  return /^packages\/([^/]+)\//.exec(path)?.[1];
}

const importPattern =
  /(?:^|\n)\s*(?:import|export)\s[^;'"]*?from\s+['"]([^'"]+)['"]|(?:^|\n)\s*import\s+['"]([^'"]+)['"]|\bimport\(\s*['"]([^'"]+)['"]\s*\)/g;

/** Static and dynamic imports and re-exports of a file. */
export function importsOf({ path, text }: SourceFile): Import[] {
  return [...text.matchAll(importPattern)].map((match) => {
    const specifier = match[1] ?? match[2] ?? match[3] ?? '';
    const isRelative = specifier.startsWith('.');
    return { specifier, path: isRelative ? normalize(join(dirname(path), specifier)) : undefined };
  });
}

/** Groups of files each of which leads to all others of its group: strongly connected parts, by Tarjan's algorithm. */
export function circles(importsByFile: ReadonlyMap<string, readonly Import[]>): string[] {
  const found: string[] = [];
  const places = new Map<string, { index: number; low: number; isOpen: boolean }>();
  const open: string[] = [];
  const visit = (path: string): number => {
    const place = { index: places.size, low: places.size, isOpen: true };
    places.set(path, place);
    open.push(path);
    for (const { path: target } of importsByFile.get(path) ?? []) {
      if (target === undefined || !importsByFile.has(target)) continue;
      const seen = places.get(target);
      if (seen === undefined) place.low = Math.min(place.low, visit(target));
      else if (seen.isOpen) place.low = Math.min(place.low, seen.index);
    }
    if (place.low === place.index) {
      const group = open.splice(open.indexOf(path));
      for (const member of group) (places.get(member) as { isOpen: boolean }).isOpen = false;
      if (group.length > 1) found.push(group.sort().join(' '));
    }
    return place.low;
  };
  for (const path of importsByFile.keys()) if (!places.has(path)) visit(path);
  return found.sort();
}
