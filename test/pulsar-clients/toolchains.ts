import { createHash } from 'node:crypto';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { cacheFolder, classPathOf, runTool } from '../cluster/downloads.ts';
import { compile, shortLivedJvm } from '../cluster/java.ts';
import { root } from '../root.ts';

const sources = import.meta.dirname;

/** The dependencies of the Maven project in `folder`. */
export function mavenClassPath(folder: string): string {
  return classPathOf(readFileSync(resolve(sources, folder, 'pom.xml'), 'utf8'));
}

function javaProgram(folder: string, name: string): string[] {
  return ['java', ...shortLivedJvm, '-cp', compile(mavenClassPath(folder), [join(sources, folder, `${name}.java`)]), name];
}

/** The interpreter of a virtual environment with the requirements. */
function pythonWithClient(): string {
  const folder = join(sources, 'python');
  const version = readFileSync(join(root, '.python-version'), 'utf8').trim();
  const requirements = readFileSync(join(folder, 'requirements.txt'));
  // A virtual environment cannot be moved, so a file marks it as complete.
  const environment = join(cacheFolder, `python-${version}-${createHash('sha1').update(requirements).digest('hex')}`);
  const marker = join(environment, 'complete');
  const python = join(environment, 'bin/python');
  if (existsSync(marker) && existsSync(python)) return python;
  runTool(folder, `python${version}`, '-m', 'venv', '--clear', environment);
  runTool(folder, python, '-m', 'pip', 'install', '-q', '--disable-pip-version-check', '-r', 'requirements.txt');
  writeFileSync(marker, '');
  return python;
}

/** Each installs its Pulsar client from the registry, and returns the command that runs a test program. */
export const toolchains = {
  java(program = 'Clients'): string[] {
    return javaProgram('java', program);
  },
  python(program = 'clients.py'): string[] {
    return [pythonWithClient(), join(sources, 'python', program)];
  },
  go(): string[] {
    const program = join(root, 'node_modules/.cache/pulsar-clients/go-clients');
    runTool(join(sources, 'go'), 'go', 'build', '-buildvcs=false', '-o', program, '.');
    return [program];
  },
};

/** The same for Pulsar 5's Java clients and the program about scalable topics. */
export function javaV5(): string[] {
  return javaProgram('java-v5', 'Scalable');
}
