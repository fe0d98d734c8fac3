import { type ChildProcessByStdio, execFileSync, spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, mkdirSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import type { Readable, Writable } from 'node:stream';
import { until } from '@daybook/runtime/testing';
import { mavenClassPath } from '../pulsar-clients/toolchains.ts';
import { root } from '../root.ts';
import type { Observation, Program } from './program.ts';

export const cacheFolder = join(root, 'node_modules/.cache/differential');
const sources = join(root, 'test/differential/java');

/** Tuned for little CPU. With two cores, Java's common pool would otherwise start a thread for every task. */
const javaOptions = [
  '-Xmx1g',
  '-Xmn256m',
  '-XX:TieredStopAtLevel=1',
  '-XX:+UseSerialGC',
  '-Djava.util.concurrent.ForkJoinPool.common.parallelism=4',
  '-Dslf4j.internal.verbosity=ERROR',
];

export interface Broker {
  httpUrl: string;
  serviceUrl: string;
}

export interface RunOptions {
  /** The other broker's observations. The run waits up to `patienceMs` for as many messages as they hold. */
  expected: readonly Observation[];
  patienceMs: number;
  /** The silence that ends a step. */
  quietMs: number;
  /** A reference run waits out the client's timers and performs every step. Any other run stops at its first difference. */
  isReference: boolean;
}

type Response = { id: number; observations: Observation[] } | { id: number; error: string };

export async function brokerAt(httpUrl: string): Promise<Broker> {
  const lookUp = (): ReturnType<typeof fetch> =>
    fetch(`${httpUrl}/lookup/v2/topic/persistent/public/default/any`, { signal: AbortSignal.timeout(30_000) });
  // Pulsar is healthy before it has created the default namespace.
  await until(async () => (await lookUp()).status !== 404, `${httpUrl} has the namespace public/default`);
  const response = await lookUp();
  if (!response.ok) throw new Error(`the lookup at ${httpUrl} failed with status ${response.status}`);
  return { httpUrl, serviceUrl: ((await response.json()) as { brokerUrl: string }).brokerUrl };
}

/** Compiles the interpreter unless its sources are unchanged, and returns the class path. */
function compile(): string {
  const files = readdirSync(sources).map((name) => join(sources, name));
  const digest = createHash('sha256').update(files.map((file) => readFileSync(file, 'utf8')).join());
  const classes = join(cacheFolder, `classes-${digest.digest('hex').slice(0, 12)}`);
  const libraries = mavenClassPath(sources);
  if (!existsSync(join(classes, 'Interpreter.class'))) {
    mkdirSync(classes, { recursive: true });
    const words = ['-proc:none', '-XDsuppressNotes', '-cp', libraries, '-d', classes, ...files.filter((file) => file.endsWith('.java'))];
    execFileSync('javac', words, { stdio: 'inherit', timeout: 300_000 });
  }
  return `${classes}:${libraries}`;
}

/** One JVM that runs programs concurrently on Pulsar's Java client. It exits when its input closes. */
export class Interpreter {
  readonly #java: ChildProcessByStdio<Writable, Readable, null>;
  readonly #pending = new Map<number, (response: Response) => void>();
  #requestsCount = 0;

  constructor(jobsCount: number) {
    this.#java = spawn('java', [...javaOptions, '-cp', compile(), 'Interpreter', String(jobsCount)], { stdio: ['pipe', 'pipe', 'inherit'] });
    createInterface({ input: this.#java.stdout }).on('line', (line) => {
      const response = JSON.parse(line) as Response;
      this.#pending.get(response.id)?.(response);
      this.#pending.delete(response.id);
    });
    this.#java.once('exit', (code) => {
      if (this.#pending.size > 0) throw new Error(`the interpreter exited with code ${code}`);
    });
  }

  async run(broker: Broker, program: Program, options: RunOptions): Promise<Observation[]> {
    const id = ++this.#requestsCount;
    this.#java.stdin.write(`${JSON.stringify({ id, ...broker, program, ...options })}\n`);
    const response = await new Promise<Response>((resolve) => this.#pending.set(id, resolve));
    if ('error' in response) throw new Error(`the program could not run on ${broker.httpUrl}: ${response.error}`);
    return response.observations;
  }

  async close(): Promise<void> {
    this.#java.stdin.end();
    await once(this.#java, 'exit');
  }
}
