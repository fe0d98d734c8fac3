import { execFileSync } from 'node:child_process';
import { freePort } from '@daybook/runtime/testing';
import { Cluster } from '../cluster/cluster.ts';
import type { Member } from '../cluster/member.ts';

/** The packet filter recognizes a broker by its group id. */
const groupIds = [61_001, 61_002];

function filter(rules: string): void {
  execFileSync('nft', ['-f', '-'], { input: rules });
}

/** ZooKeeper, three bookies and two brokers whose packets can be dropped silently. It must run as root in a network namespace of its own. */
export class PartitionedCluster extends Cluster {
  readonly #bookiePorts: number[] = [];

  async start(): Promise<void> {
    const links = JSON.parse(execFileSync('ip', ['-json', 'link'], { encoding: 'utf8' })) as { flags: string[] }[];
    if (links.some(({ flags }) => flags.includes('UP'))) throw new Error('this is not a new network namespace: run it under `unshare --net`');
    execFileSync('ip', ['link', 'set', 'lo', 'up']);
    filter('add table inet faults\nadd chain inet faults output { type filter hook output priority 0; }');
    filter('add set inet faults cut { type inet_service; flags dynamic; }');
    await this.startZooKeeper();
    while (this.#bookiePorts.length < 3) this.#bookiePorts.push(await freePort());
    await this.startAll(this.#bookiePorts.map((port) => this.addBookie({ port })));
    const settings = { brokerServicePort: 0, brokerDeduplicationEnabled: true, loadBalancerEnabled: false };
    for (const groupId of groupIds) {
      await this.addBroker({ settings, wrap: (command) => ['setpriv', '--regid', String(groupId), '--clear-groups', ...command] });
    }
    await this.startAll(this.brokers);
    await this.heal();
  }

  cut(broker: Member, from: 'zookeeper' | 'bookies'): void {
    const ports = from === 'bookies' ? this.#bookiePorts : this.zooKeeper.address.split(':').slice(-1);
    const destination = `tcp dport { ${ports.join(', ')} }`;
    // A closed socket has no group but still retransmits, so its port is remembered.
    filter(`add rule inet faults output meta skgid ${groupIds[this.brokers.indexOf(broker)]} ${destination} add @cut { tcp sport }`);
    filter(`add rule inet faults output tcp sport @cut ${destination} drop`);
  }

  /** Resolves when both brokers store messages. */
  async heal(): Promise<void> {
    filter('flush chain inet faults output\nflush set inet faults cut');
    await this.untilBrokersAreHealthy(90_000);
  }
}
