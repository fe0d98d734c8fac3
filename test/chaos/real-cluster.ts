import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { isZooKeeperServing } from '@daybook/metadata/internal';
import { reservePort } from '@daybook/runtime/testing';
import {
  type ChildProgram,
  type ClusterMember,
  clusterMembers,
  DaybookProcess,
  isHealthy,
  startPrinted,
  temporaryFolder,
  until,
} from './processes.ts';

/** Chaos runs kill the members of a {@link RealCluster} in this order. */
export const killOrder = [
  ['broker', 0],
  ['bookie', 0],
  ['broker', 1],
  ['bookie', 1],
  ['zookeeper', 0],
  ['bookie', 2],
] as const;

/** Brokers on three bookies and ZooKeeper, as a chaos run uses them. */
export abstract class ChaosCluster {
  abstract get brokers(): readonly { address: string }[];
  abstract start(): Promise<void>;
  abstract kill(role: ClusterMember['role'], index: number): void;
  abstract restartDead(): Promise<void>;
  abstract end(): Promise<void>;

  socketUrls(path: string): string[] {
    return this.brokers.map(({ address }) => `ws://${address}/ws/v2/${path}`);
  }

  /** A REST call to any broker that answers. */
  async call(method: string, path: string, body?: string): Promise<unknown> {
    let failure: unknown;
    for (const { address } of this.brokers) {
      try {
        const url = `http://${address}${path.startsWith('/') ? '' : '/admin/v2/'}${path}`;
        const init = {
          method,
          signal: AbortSignal.timeout(10_000),
          ...(body === undefined ? {} : { body, headers: { 'content-type': 'application/json' } }),
        };
        const response = await fetch(url, init);
        const text = await response.text();
        if (response.ok) return text === '' ? undefined : JSON.parse(text);
        failure = new Error(`${method} ${url}: ${response.status} ${text}`);
      } catch (error) {
        failure = error;
      }
    }
    throw failure;
  }

  protected async untilHealthy(): Promise<void> {
    for (const { address } of this.brokers) await until(`${address} answers again`, 30_000, () => isHealthy(`http://${address}`));
    await until('all bookies are registered again', 30_000, async () => {
      const { bookies } = (await this.call('GET', '/admin/v2/bookies/all')) as { bookies: unknown[] };
      return bookies.length === 3;
    });
  }
}

/** `daybook cluster` with three bookies, two brokers and ZooKeeper, each a real process that can be killed and started again. */
export class RealCluster extends ChaosCluster {
  readonly #log: (line: string) => void;
  readonly #folder = temporaryFolder();
  readonly #cluster: DaybookProcess;
  /** Those started again, by the address of the member whose place they took. */
  readonly #restarted = new Map<string, ChildProgram>();
  readonly #dead: { readonly name: string; readonly member: ClusterMember; readonly command: Promise<string> }[] = [];
  /** How to start a member again, by the pid it had at first. */
  readonly #commands = new Map<number, string>();
  #members: ClusterMember[] = [];

  constructor(log: (line: string) => void, flags: readonly string[] = []) {
    super();
    this.#log = log;
    this.#cluster = new DaybookProcess(['cluster', '--bookies', '3', '--brokers', '2', '--port', '0', '--data', this.#folder.path, ...flags]);
  }

  async start(): Promise<void> {
    await until('the cluster is ready', 60_000, () => {
      if (!this.#cluster.isRunning) throw new Error(`the cluster did not start: ${this.#cluster.output}`);
      return /The cluster is ready/.test(this.#cluster.output);
    });
    this.#members = clusterMembers(this.#folder.path);
    // `daybook cluster` exits once every member has been killed. Its port reservations end then, but restarted members still need them.
    const ports: number[] = Object.values(JSON.parse(readFileSync(join(this.#folder.path, 'ports.json'), 'utf8')));
    void this.#cluster.ended().then(() => Promise.all(ports.map(reservePort)));
  }

  get brokers(): ClusterMember[] {
    return this.#members.filter(({ role }) => role === 'broker');
  }

  /** kill -9; resolves to the moment. */
  kill(role: ClusterMember['role'], index: number): number {
    const member = this.#members.filter((one) => one.role === role)[index] as ClusterMember;
    const again = this.#restarted.get(member.address);
    const name = `${role} ${index + 1}`;
    const pid = again?.pid ?? member.pid;
    this.#dead.push({ name, member, command: this.#commandAfter(member.pid) });
    process.kill(pid, 'SIGKILL');
    this.#log(`${name} (pid ${pid}) is killed`);
    return performance.now();
  }

  /** Shuts a broker down gracefully, and starts it again. */
  async restartBroker(index: number): Promise<void> {
    const member = this.brokers[index] as ClusterMember;
    const pid = this.#restarted.get(member.address)?.pid ?? member.pid;
    this.#dead.push({ name: `broker ${index + 1}`, member, command: this.#commandAfter(member.pid) });
    process.kill(pid, 'SIGTERM');
    await until('the broker has stopped', 60_000, () => !existsSync(`/proc/${pid}`));
    await this.restartDead();
  }

  /** kill -9 of every member, for good. */
  killAll(): void {
    for (const { pid, address } of this.#members) process.kill(this.#restarted.get(address)?.pid ?? pid, 'SIGKILL');
  }

  async restartDead(): Promise<void> {
    const programs: ChildProgram[] = [];
    for (const { name, member, command } of this.#dead.splice(0)) {
      const program = startPrinted(await command);
      this.#restarted.set(member.address, program);
      if (member.role !== 'zookeeper') programs.push(program);
      this.#log(`${name} is started again`);
    }
    // A killed bookie stays registered for a while, so the cluster looks healthy while its successor is still starting.
    for (const program of programs) {
      await until('a restarted member is ready', 120_000, () => {
        if (!program.isRunning) throw new Error(`a restarted member has exited: ${program.output}`);
        return program.output.includes(' is ready: ');
      });
    }
    await this.untilHealthy().catch((error: unknown) => {
      this.printLogs();
      throw error;
    });
  }

  /** Brokers stay healthy without ZooKeeper, so {@link restartDead} does not wait for it. */
  async untilZooKeeperServes(): Promise<void> {
    const { address } = this.#members.find(({ role }) => role === 'zookeeper') as ClusterMember;
    await until('ZooKeeper accepts sessions', 60_000, () => isZooKeeperServing(Number(address.split(':').at(-1))));
  }

  /** Prints the end of each member's log, which {@link end} deletes. */
  printLogs(): void {
    for (const [name, { isRunning, output }] of [['The cluster', this.#cluster] as const, ...this.#restarted])
      this.#log(`${name} ${isRunning ? 'is running' : 'has exited'}. Last output:\n${output.slice(-4000)}`);
    const logs = join(this.#folder.path, 'logs');
    for (const name of existsSync(logs) ? readdirSync(logs) : []) this.#log(`${name}:\n${readFileSync(join(logs, name), 'utf8').slice(-4000)}`);
  }

  async end(): Promise<void> {
    await this.#cluster.stop();
    for (const program of this.#restarted.values()) await program.kill9();
    this.#folder.remove();
  }

  /** What the cluster says how to start a dead member again. */
  async #commandAfter(pid: number): Promise<string> {
    const known = this.#commands.get(pid);
    if (known !== undefined) return known;
    const pattern = new RegExp(`\\(pid ${pid}\\) .*; the other members keep running.*\\n +to start it again: (.*)\\n`);
    await until(`the cluster tells that ${pid} was killed`, 10_000, () => pattern.test(this.#cluster.output));
    const command = pattern.exec(this.#cluster.output)?.[1] as string;
    this.#commands.set(pid, command);
    return command;
  }
}
