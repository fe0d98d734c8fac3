import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { root } from '../docs/generated-docs.js';

const sources = join(root, 'test/pulsar-clients');
const cache = join(root, 'node_modules/.cache/pulsar-clients');

function run(folder: string, program: string, ...words: string[]): void {
  mkdirSync(cache, { recursive: true });
  execFileSync(program, words, { cwd: join(sources, folder), stdio: ['ignore', 'inherit', 'inherit'], timeout: 600_000 });
}

/** Each installs its Pulsar client from the registry, and returns the command that runs a test program. */
export const toolchains = {
  java(program = 'Clients.java'): string[] {
    run('java', 'mvn', '-q', '-B', 'dependency:build-classpath', `-Dmdep.outputFile=${cache}/classpath`);
    return ['java', '-XX:TieredStopAtLevel=1', '-cp', readFileSync(`${cache}/classpath`, 'utf8'), join(sources, 'java', program)];
  },
  python(): string[] {
    run('python', 'python3', '-m', 'venv', `${cache}/python`);
    run('python', `${cache}/python/bin/pip`, 'install', '-q', '--disable-pip-version-check', '-r', 'requirements.txt');
    return [`${cache}/python/bin/python`, join(sources, 'python/clients.py')];
  },
  go(): string[] {
    run('go', 'go', 'build', '-buildvcs=false', '-o', `${cache}/go-clients`, '.');
    return [`${cache}/go-clients`];
  },
};
