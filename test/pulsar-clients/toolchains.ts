import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { classPathOf } from '../cluster/downloads.ts';
import { root } from '../root.ts';

const sources = join(root, 'test/pulsar-clients');
const cache = join(root, 'node_modules/.cache/pulsar-clients');

function run(folder: string, program: string, ...words: string[]): void {
  mkdirSync(cache, { recursive: true });
  execFileSync(program, words, { cwd: resolve(sources, folder), stdio: ['ignore', 'inherit', 'inherit'], timeout: 600_000 });
}

/** The dependencies of the Maven project in `folder`. */
export function mavenClassPath(folder: string): string {
  return classPathOf(readFileSync(resolve(sources, folder, 'pom.xml'), 'utf8'));
}

/** Each installs its Pulsar client from the registry, and returns the command that runs a test program. */
export const toolchains = {
  java(program = 'Clients.java'): string[] {
    return ['java', '-XX:TieredStopAtLevel=1', '-cp', mavenClassPath('java'), join(sources, 'java', program)];
  },
  python(program = 'clients.py'): string[] {
    run('python', 'python3', '-m', 'venv', `${cache}/python`);
    run('python', `${cache}/python/bin/pip`, 'install', '-q', '--disable-pip-version-check', '-r', 'requirements.txt');
    return [`${cache}/python/bin/python`, join(sources, 'python', program)];
  },
  go(): string[] {
    run('go', 'go', 'build', '-buildvcs=false', '-o', `${cache}/go-clients`, '.');
    return [`${cache}/go-clients`];
  },
};

/** The same for Pulsar 5's Java clients and the program about scalable topics. */
export function javaV5(): string[] {
  return ['java', '-XX:TieredStopAtLevel=1', '-cp', mavenClassPath('java-v5'), join(sources, 'java-v5/Scalable.java')];
}
