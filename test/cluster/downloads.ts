// Third-party servers and libraries, which are fetched on first use.
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';

/** It lies outside the checkout, so that it survives `npm ci` and serves every worktree. */
export const cacheFolder: string = join(process.env.XDG_CACHE_HOME ?? join(homedir(), '.cache'), 'daybook-tests');

/** Returns a folder of the cache. If it is missing, `fill` makes its contents, which appear all at once. */
export function cached(name: string, fill: (folder: string) => void): string {
  const folder = join(cacheFolder, name);
  if (existsSync(folder)) return folder;
  mkdirSync(cacheFolder, { recursive: true });
  const partial = mkdtempSync(`${folder}.partial-`);
  try {
    fill(partial);
    // Another process may have been faster.
    if (!existsSync(folder)) renameSync(partial, folder);
  } finally {
    rmSync(partial, { recursive: true, force: true });
  }
  return folder;
}

/** Runs a program that fetches or builds something. Its output goes to standard error. */
export function runTool(folder: string, program: string, ...words: string[]): void {
  execFileSync(program, words, { cwd: folder, stdio: ['ignore', 2, 2], timeout: 600_000 });
}

/** Runs Maven in a JVM that is tuned for a short life. */
export function maven(folder: string, ...words: string[]): void {
  const options = `MAVEN_OPTS=-XX:TieredStopAtLevel=1 -XX:+UseSerialGC ${process.env.MAVEN_OPTS ?? ''}`;
  runTool(folder, 'env', options, 'mvn', '-q', '-B', ...words);
}

/** The class path of a Maven project's dependencies. Maven runs only for a new `pom`, or if a jar has gone. */
export function classPathOf(pom: string): string {
  const name = `maven-${createHash('sha1').update(pom).digest('hex')}`;
  const resolve = (folder: string): void => {
    writeFileSync(join(folder, 'pom.xml'), pom);
    maven(folder, 'dependency:build-classpath', '-Dmdep.outputFile=classpath');
  };
  const folder = cached(name, resolve);
  const read = (): string => readFileSync(join(folder, 'classpath'), 'utf8');
  const jars = read().split(':');
  if (!jars.every((jar) => existsSync(jar))) resolve(folder);
  return read();
}

export interface PomOptions {
  /** Bills of materials, which fix the versions of indirect dependencies. */
  readonly boms?: readonly string[];
  /** Indirect dependencies to leave out, as `group:artifact`. */
  readonly excluded?: readonly string[];
}

/** A Maven project that depends on the artifacts, each of which is `group:artifact:version`. */
export function pomOf(artifacts: readonly string[], { boms = [], excluded = [] }: PomOptions = {}): string {
  const element = (name: string, ...contents: string[]): string => `<${name}>${contents.join('')}</${name}>`;
  const coordinates = (artifact: string): string[] =>
    artifact.split(':').map((part, index) => element(['groupId', 'artifactId', 'version'][index] as string, part));
  const exclusions = element('exclusions', ...excluded.map((artifact) => element('exclusion', ...coordinates(artifact))));
  const imports = boms.map((bom) => element('dependency', ...coordinates(bom), element('type', 'pom'), element('scope', 'import')));
  return element(
    'project',
    element('modelVersion', '4.0.0'),
    ...coordinates('daybook:tests:1'),
    element('dependencyManagement', element('dependencies', ...imports)),
    element('dependencies', ...artifacts.map((artifact) => element('dependency', ...coordinates(artifact), exclusions))),
  );
}
