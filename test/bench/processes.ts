// The processes and data folders of the servers under test. Linux only: usage is read from /proc.
import { existsSync, readFileSync } from 'node:fs';
import { connect } from 'node:net';
import { ChildProgram, pause, temporaryFolder } from '../chaos/processes.ts';

/** One or more processes on loopback, with an empty data folder. */
export interface Service {
  readonly name: string;
  /** Empty if it has no such API. */
  readonly httpUrl: string;
  readonly serviceUrl: string;
  readonly folder: string;
  /** Of a cluster. */
  readonly zooKeeperPort?: number;
  pids(): readonly number[];
  cpuMs(): number;
  residentMiB(): number;
  peakMiB(): number;
  stop(): Promise<void>;
}

const setpriv = '/usr/bin/setpriv';
const stops = new Set<() => Promise<void>>();

/**
 * With util-linux, the kernel ends the command even if this process is killed. It also gets its own session, like the members of
 * `daybook cluster`, because Linux may share the CPU between sessions rather than threads.
 */
export function tethered(command: string, words: readonly string[]): [string, readonly string[]] {
  return existsSync(setpriv) ? [setpriv, ['--pdeathsig', 'KILL', 'setsid', command, ...words]] : [command, words];
}

export function spawnServer(command: string, words: readonly string[]): ChildProgram {
  return new ChildProgram(...tethered(command, words));
}

/** A new data folder. `stop` ends its server and removes it, and {@link stopAll} calls that too. */
export function dataFolder(end: () => Promise<unknown>): { path: string; stop(): Promise<void> } {
  const { path, remove } = temporaryFolder();
  const stop = async (): Promise<void> => {
    await end();
    remove();
    stops.delete(stop);
  };
  stops.add(stop);
  return { path, stop };
}

/** Also those that are still starting. */
export async function stopAll(): Promise<void> {
  while (stops.size > 0) await Promise.all([...stops].map((stop) => stop()));
}

type Spawn = typeof spawnServer;
type Addresses = Pick<Service, 'httpUrl' | 'serviceUrl' | 'zooKeeperPort'> & {
  /** Of processes that the spawned ones started. */ otherPids?: number[];
};

/** A service of all the processes that `setUp` spawns and that keep running. */
export async function startGroup(name: string, setUp: (folder: string, spawn: Spawn) => Promise<Addresses>): Promise<Service> {
  const programs: ChildProgram[] = [];
  const { path, stop } = dataFolder(() => Promise.all(programs.map((program) => program.kill9())));
  const spawn: Spawn = (command, words) => programs[programs.push(spawnServer(command, words)) - 1] as ChildProgram;
  const { otherPids = [], ...addresses } = await setUp(path, spawn).catch((error: unknown) => stop().then(() => Promise.reject(error)));
  const pids = [...programs.filter(({ isRunning }) => isRunning).map(({ pid }) => pid), ...otherPids];
  return { name, ...addresses, folder: path, stop, ...usageOf(() => pids) };
}

/** Fails with the program's output if it exits first, or after three minutes. */
export async function ready(program: ChildProgram, isReady: () => Promise<boolean> | boolean, intervalMs = 200): Promise<void> {
  const signal = AbortSignal.timeout(180_000);
  while (!(await isReady())) {
    if (!program.isRunning || signal.aborted) throw new Error(`the server did not become ready:\n${program.output}`);
    await pause(intervalMs);
  }
}

export function succeeded(program: ChildProgram): Promise<void> {
  return ready(program, () => program.exitCode === 0);
}

export async function respondsOk(url: string): Promise<boolean> {
  return (await fetch(url, { signal: AbortSignal.timeout(10_000) }).catch(() => undefined))?.ok === true;
}

export function isListening(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(port, '127.0.0.1').once('error', () => resolve(false));
    socket.once('connect', () => {
      socket.destroy();
      resolve(true);
    });
  });
}

export function usageOf(pids: () => readonly number[]): Pick<Service, 'pids' | 'cpuMs' | 'residentMiB' | 'peakMiB'> {
  const sum = (measure: (pid: number) => number): number => pids().reduce((total, pid) => total + measure(pid), 0);
  const lastCpuMs = new Map<number, number>();
  const read = (pid: number, file: string): string => readFileSync(`/proc/${pid}/${file}`, 'utf8');
  const mebibytes = (text: string, field: string): number => Number(new RegExp(`${field}:\\s*(\\d+)`).exec(text)?.[1]) / 1024;
  return {
    pids,
    residentMiB: () => sum((pid) => mebibytes(read(pid, 'status'), 'VmRSS')),
    cpuMs: () =>
      sum((pid) => {
        if (!existsSync(`/proc/${pid}`)) return lastCpuMs.get(pid) ?? 0;
        const [userTicks, systemTicks] = read(pid, 'stat')
          .replace(/^.*\) /, '')
          .split(' ')
          .slice(11);
        lastCpuMs.set(pid, (Number(userTicks) + Number(systemTicks)) * 10);
        return lastCpuMs.get(pid) as number;
      }),
    peakMiB: () =>
      sum((pid) => {
        const status = read(pid, 'status');
        // ZGC maps its heap at three addresses, and the resident size counts each mapping.
        const repeatedMiB = mebibytes(status, 'RssShmem') - mebibytes(read(pid, 'smaps_rollup'), 'Pss_Shmem');
        return mebibytes(status, 'VmHWM') - repeatedMiB;
      }),
  };
}
