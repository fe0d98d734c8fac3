import { type ChildProcess, spawn } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { until as poll } from '@daybook/runtime/testing';
import { root } from '../root.ts';

// Each process that a test starts listens for its end.
process.setMaxListeners(100);

export const pause = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

export function temporaryFolder(): { path: string; remove(): void } {
  const path = mkdtempSync(join(tmpdir(), 'daybook-chaos-'));
  return { path, remove: () => rmSync(path, { recursive: true, force: true }) };
}

/** A process; ended by its own pid, at the latest with this one. */
export class ChildProgram {
  readonly #child: ChildProcess;
  readonly #ended: Promise<void>;
  #output = '';
  constructor(command: string, words: readonly string[]) {
    this.#child = spawn(command, words, { stdio: ['ignore', 'pipe', 'pipe'] });
    const keep = (part: Buffer): void => {
      this.#output = (this.#output + part.toString('utf8')).slice(-20_000);
    };
    this.#child.stdout?.on('data', keep);
    this.#child.stderr?.on('data', keep);
    const killWithThis = (): boolean => this.#child.kill('SIGKILL');
    process.once('exit', killWithThis);
    this.#ended = new Promise((resolve) => {
      this.#child.once('exit', () => {
        process.off('exit', killWithThis);
        resolve();
      });
    });
  }
  get pid(): number {
    return this.#child.pid ?? -1;
  }
  get isRunning(): boolean {
    return this.#child.exitCode === null && this.#child.signalCode === null;
  }
  /** By itself, or null. */
  get exitCode(): number | null {
    return this.#child.exitCode;
  }
  /** The last 20,000 characters it printed. */
  get output(): string {
    return this.#output;
  }
  /** Resolves when it has ended, by whatever cause. */
  ended(): Promise<void> {
    return this.#ended;
  }
  /** Resolves to the milliseconds it took. A failure includes the last response and the output, and is immediate if the process exits. */
  async untilHealthy(base: string, timeoutMs: number): Promise<number> {
    let problem: string | undefined;
    try {
      return await until(`${base} is healthy`, timeoutMs, async () => {
        if (!this.isRunning) throw new Error(`the process exited with ${this.exitCode ?? this.#child.signalCode}`);
        problem = await healthProblem(base);
        return problem === undefined;
      });
    } catch (cause) {
      throw new Error(`${cause}; last health check: ${problem}; output: ${this.#output.slice(-3_000)}`, { cause });
    }
  }
  signal(signal: NodeJS.Signals): void {
    this.#child.kill(signal);
  }
  /** SIGSTOP: its connections stay open, nothing is answered. */
  pause(): void {
    this.#child.kill('SIGSTOP');
  }
  resume(): void {
    this.#child.kill('SIGCONT');
  }
  async kill9(): Promise<void> {
    this.#child.kill('SIGKILL');
    await this.#ended;
  }
  async stop(): Promise<void> {
    this.#child.kill('SIGTERM');
    await this.#ended;
  }
}

/** The `daybook` command of a checkout. */
export function daybookIn(checkout: string = root): [string, string] {
  return [process.execPath, join(checkout, 'packages/cli/bin/daybook.js')];
}

/** One `daybook` process. */
export class DaybookProcess extends ChildProgram {
  constructor(words: readonly string[]) {
    const [node, program] = daybookIn();
    super(node, [program, ...words]);
  }
}

/** {@link poll} with a description and a limit first, as the scenarios state them. */
export function until(what: string, timeoutMs: number, probe: () => Promise<boolean> | boolean): Promise<number> {
  return poll(probe, what, timeoutMs);
}

export async function isHealthy(base: string): Promise<boolean> {
  return (await healthProblem(base)) === undefined;
}

async function healthProblem(base: string): Promise<string | undefined> {
  try {
    const response = await fetch(`${base}/admin/v2/brokers/health`, { signal: AbortSignal.timeout(2_000) });
    return response.ok ? undefined : `${response.status} ${await response.text()}`;
  } catch (error) {
    return String((error as Error).cause ?? error);
  }
}

export interface ClusterMember {
  role: 'zookeeper' | 'bookie' | 'broker';
  pid: number;
  address: string;
}

export function clusterMembers(folder: string): ClusterMember[] {
  return JSON.parse(readFileSync(join(folder, 'cluster.json'), 'utf8')) as ClusterMember[];
}
