import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { freePort } from '@daybook/runtime/testing';
import { ChildProgram, DaybookProcess, until } from '../../chaos/processes.ts';
import { root } from '../../root.ts';

/** Compiles Java files, named relative to this directory, into `classes`. Returns the class path that runs them. */
export function compile(classes: string, libraries: string, files: readonly string[]): string {
  const options = ['-J-XX:TieredStopAtLevel=1', '-nowarn', '-proc:none', '-cp', libraries, '-d', classes];
  execFileSync('javac', [...options, ...files], { cwd: join(root, 'test/bookkeeper/clients'), timeout: 120_000 });
  return `${classes}:${libraries}`;
}

/** Runs `java` until it exits, or kills it after `timeoutMs`. */
export async function runJava(words: readonly string[], timeoutMs = 120_000): Promise<ChildProgram> {
  const program = new ChildProgram('java', ['-XX:+UseSerialGC', '-XX:TieredStopAtLevel=1', ...words]);
  await until('java has exited', timeoutMs, () => !program.isRunning).catch(() => program.kill9());
  return program;
}

/** `daybook bookie` processes that keep their ports over restarts. */
export class BookieProcesses {
  readonly running: DaybookProcess[] = [];
  readonly #commands: string[][] = [];
  readonly #folder: string;

  constructor(folder: string) {
    this.#folder = folder;
  }

  /** `zooKeeper` is `host:port/path`. */
  async add(zooKeeper: string, flags: (port: number) => string[] = () => []): Promise<void> {
    const port = await freePort();
    const place = ['--data', join(this.#folder, `bookie-${port}`), '--port', String(port), '--http-port', '0'];
    await this.start(this.#commands.push(['bookie', '--metadata', `zk://${zooKeeper}`, ...place, ...flags(port)]) - 1);
  }

  async start(index: number): Promise<void> {
    const bookie = new DaybookProcess(this.#commands[index] ?? []);
    this.running[index] = bookie;
    await until('a bookie is ready', 90_000, () => {
      if (!bookie.isRunning) throw new Error(`a bookie did not start: ${bookie.output}`);
      return bookie.output.includes('is ready');
    });
  }

  async end(): Promise<void> {
    await Promise.all(this.running.map((bookie) => bookie.kill9()));
  }
}
