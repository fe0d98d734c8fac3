// The processes and data folders of the servers under test. Linux only: usage is read from /proc.
import { existsSync, readFileSync } from 'node:fs';
import { connect } from 'node:net';
import { Cluster } from '../cluster/cluster.ts';
import type { Command } from '../cluster/member.ts';
import { ChildProgram, temporaryFolder } from '../cluster/processes.ts';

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

/** The option that makes a {@link Cluster} run its members {@link tethered}. */
export function wrap([program = '', ...words]: Command): Command {
  return tethered(program, words).flat();
}

/** Returns a function that calls `end`, and that {@link stopAll} calls too. */
export function stopper(end: () => Promise<unknown>): () => Promise<void> {
  const stop = async (): Promise<void> => {
    await end().finally(() => stops.delete(stop));
  };
  stops.add(stop);
  return stop;
}

/** A new data folder. `stop` ends its server and removes it, and {@link stopAll} calls that too. */
export function dataFolder(end: () => Promise<unknown>): { path: string; stop(): Promise<void> } {
  const { path, remove } = temporaryFolder();
  return { path, stop: stopper(() => end().then(remove)) };
}

/** Also those that are still starting. */
export async function stopAll(): Promise<void> {
  while (stops.size > 0) await Promise.all([...stops].map((stop) => stop()));
}

type Addresses = Pick<Service, 'httpUrl' | 'serviceUrl' | 'zooKeeperPort'> & {
  /** Of processes that the spawned ones started. */ otherPids?: number[];
};

/** A service of all the members that `setUp` starts and that keep running. */
export async function startGroup(name: string, setUp: (cluster: Cluster) => Promise<Addresses>): Promise<Service> {
  const cluster = new Cluster({ wrap });
  const stop = stopper(() => cluster.end());
  const { otherPids = [], ...addresses } = await setUp(cluster).catch((error: unknown) => stop().then(() => Promise.reject(error)));
  const pids = [...cluster.members.filter(({ isRunning }) => isRunning).map(({ pid }) => pid), ...otherPids];
  return { name, ...addresses, folder: cluster.folder, stop, ...usageOf(() => pids) };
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
