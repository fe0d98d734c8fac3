import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { reservePort } from '@daybook/runtime/testing';
import { Cluster, type ClusterOptions, zooKeeperServes } from './cluster.ts';
import type { Command, Member } from './member.ts';
import { clusterMembers, until } from './processes.ts';

/**
 * The cluster that `daybook cluster` starts: ZooKeeper, three bookies and two brokers, unless `flags` say otherwise.
 * A member starts again with the command that `daybook cluster` printed when the member ended.
 */
export class LocalCluster extends Cluster {
  /** The `daybook cluster` process. */
  readonly supervisor: Member;

  constructor({ flags = [], ...options }: ClusterOptions & { readonly flags?: readonly string[] } = {}) {
    super(options);
    this.supervisor = this.add({
      role: 'other',
      name: 'daybook cluster',
      command: ['daybook', 'cluster', '--bookies', '3', '--brokers', '2', '--port', '0', '--data', this.folder, ...flags],
      isReady: ({ output }) => output.includes('The cluster is ready'),
    });
  }

  async start(): Promise<void> {
    await this.supervisor.start();
    for (const { role, pid, address } of clusterMembers(this.folder)) {
      let printed: Promise<Command> | undefined;
      const command = (): Promise<Command> => (printed ??= this.#printedCommand(pid));
      this.add({ role, address, command, ...(role === 'zookeeper' && { isReady: zooKeeperServes }) }).adopt(pid);
    }
    // `daybook cluster` exits once every member has been killed. Its port reservations end then, but restarted members still need them.
    const ports: number[] = Object.values(JSON.parse(readFileSync(join(this.folder, 'ports.json'), 'utf8')));
    void this.supervisor.ended().then(() => Promise.all(ports.map(reservePort)));
  }

  override printLogs(): void {
    super.printLogs();
    const logs = join(this.folder, 'logs');
    for (const name of existsSync(logs) ? readdirSync(logs) : []) this.log(`${name}:\n${readFileSync(join(logs, name), 'utf8').slice(-4000)}`);
  }

  override async end(): Promise<void> {
    await Promise.all(this.members.filter((member) => member !== this.supervisor).map((member) => member.retire()));
    // After a failed start, only the supervisor knows its members.
    await this.supervisor.stop().finally(() => super.end());
  }

  async #printedCommand(pid: number): Promise<Command> {
    const pattern = new RegExp(`\\(pid ${pid}\\) .*; the other members keep running.*\\n +to start it again: (.*)\\n`);
    await until(`the cluster tells that ${pid} has ended`, 10_000, () => pattern.test(this.supervisor.output));
    return (pattern.exec(this.supervisor.output)?.[1] ?? '').split(' ');
  }
}
