import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { ZooKeeperServer } from '@daybook/metadata/local-zookeeper';
import { freePort } from '@daybook/runtime/testing';
import { root } from '../root.ts';
import { ChildProgram, DaybookProcess, isHealthy, temporaryFolder, until } from './processes.ts';

export interface PartitionedBroker {
  readonly url: string;
  readonly program: ChildProgram;
  /** The packet filter recognizes the broker by its group id. */
  readonly groupId: number;
}

const filter = (rules: string): void => void execFileSync('nft', ['-f', '-'], { input: rules });

/** ZooKeeper, three bookies and two brokers whose packets can be dropped silently. It must run as root in a network namespace of its own. */
export class PartitionedCluster {
  readonly brokers: PartitionedBroker[] = [];
  readonly #ports = { zookeeper: [] as number[], bookies: [] as number[] };
  readonly #programs: ChildProgram[] = [];
  readonly #folder = temporaryFolder();
  #zooKeeper: ZooKeeperServer | undefined;

  async start(): Promise<void> {
    const links = JSON.parse(execFileSync('ip', ['-json', 'link'], { encoding: 'utf8' })) as { flags: string[] }[];
    if (links.some(({ flags }) => flags.includes('UP'))) throw new Error('this is not a new network namespace: run it under `unshare --net`');
    execFileSync('ip', ['link', 'set', 'lo', 'up']);
    filter('add table inet faults\nadd chain inet faults output { type filter hook output priority 0; }');
    filter('add set inet faults cut { type inet_service; flags dynamic; }');
    this.#zooKeeper = await ZooKeeperServer.start();
    this.#ports.zookeeper.push(this.#zooKeeper.port);
    const metadata = ['--metadata', `zk://${this.#zooKeeper.address}/daybook`];
    for (const index of [1, 2, 3]) {
      const port = await freePort();
      this.#ports.bookies.push(port);
      const data = join(this.#folder.path, `bookie-${index}`);
      const bookie = new DaybookProcess(['bookie', ...metadata, '--port', String(port), '--http-port', '0', '--data', data]);
      this.#programs.push(bookie);
      await until('a bookie is ready', 60_000, () => bookie.output.includes('is ready'));
    }
    for (const groupId of [61_001, 61_002]) {
      const port = await freePort();
      const command = [process.execPath, join(root, 'packages/cli/bin/daybook.js'), 'broker', ...metadata, '--port', String(port)];
      const settings = ['brokerServicePort=0', 'brokerDeduplicationEnabled=true', 'loadBalancerEnabled=false'].flatMap((text) => ['--set', text]);
      const program = new ChildProgram('setpriv', ['--regid', String(groupId), '--clear-groups', ...command, ...settings]);
      this.#programs.push(program);
      this.brokers.push({ url: `http://127.0.0.1:${port}`, program, groupId });
    }
    await this.heal();
  }

  cut({ groupId }: PartitionedBroker, from: 'zookeeper' | 'bookies'): void {
    const destination = `tcp dport { ${this.#ports[from].join(', ')} }`;
    // A closed socket has no group but still retransmits, so its port is remembered.
    filter(`add rule inet faults output meta skgid ${groupId} ${destination} add @cut { tcp sport }`);
    filter(`add rule inet faults output tcp sport @cut ${destination} drop`);
  }

  /** Resolves when both brokers store messages. */
  async heal(): Promise<void> {
    filter('flush chain inet faults output\nflush set inet faults cut');
    for (const { url } of this.brokers) await until(`${url} is healthy`, 90_000, () => isHealthy(url));
  }

  async end(): Promise<void> {
    await Promise.all([...this.#programs.map((program) => program.kill9()), this.#zooKeeper?.stop()]);
    this.#folder.remove();
  }
}
