// Compiles and runs the tests' Java programs.
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { cached, runTool } from './downloads.ts';
import { ChildProgram, until } from './processes.ts';

/** These options favor the start time over throughput. */
export const shortLivedJvm: readonly string[] = ['-XX:+UseSerialGC', '-XX:TieredStopAtLevel=1'];

/** Returns the class path that runs the files. They are compiled only if they or the libraries have changed. */
export function compile(libraries: string, files: readonly string[]): string {
  const digest = createHash('sha1').update(libraries);
  for (const file of files) digest.update(readFileSync(file));
  const options = [...shortLivedJvm.map((option) => `-J${option}`), '-nowarn', '-proc:none', '-XDsuppressNotes', '-cp', libraries];
  const classes = cached(`classes-${digest.digest('hex')}`, (folder) => runTool(folder, 'javac', ...options, '-d', folder, ...files));
  return `${classes}:${libraries}`;
}

/** Runs `java` until it exits, or kills it after `timeoutMs`. */
export async function runJava(words: readonly string[], timeoutMs = 120_000): Promise<ChildProgram> {
  const program = new ChildProgram('java', [...shortLivedJvm, ...words]);
  await until('java has exited', timeoutMs, () => !program.isRunning).catch(() => program.kill9());
  return program;
}
