import type { BrokerStorage, ClusterWorld, StorageParts } from '@daybook/broker/testing';
import type { ConnectBookie } from '@daybook/ledger';
import { Lifecycle } from '@daybook/runtime';
import { awaitCurrentMetadata, connectLedgers } from '../../../../../packages/cli/src/testing/index.ts';
import { linkTo } from './bookie-link.ts';
import { BookieMachine } from './bookie-machine.ts';
import type { Space, Storage, Work } from './storage.ts';

/** Real bookies, each on a simulated disk. */
export abstract class DiskStorage implements Storage {
  protected readonly cluster: ClusterWorld;
  protected readonly machines: readonly BookieMachine[];

  constructor(cluster: ClusterWorld, names: readonly string[], diskBytes: number) {
    this.cluster = cluster;
    this.machines = names.map((name) => new BookieMachine(cluster.queue, name, diskBytes));
    cluster.storage = (parts): Promise<BrokerStorage> => this.attach(parts);
  }

  abstract get areBookiesUp(): boolean;
  abstract start(): Promise<void>;
  abstract stop(): Promise<void>;
  abstract killBookie(name: string, duration: Promise<void>): Promise<void>;
  abstract metadata(): Promise<Map<string, Buffer>>;
  abstract copyMetadata(): () => Promise<void>;

  kill(): void {
    for (const { disk } of this.machines) if (!disk.isDead) disk.kill();
  }

  async setSpace(space: Space): Promise<void> {
    await Promise.all(this.machines.map((machine) => machine.setSpace(space)));
  }

  countWork(): () => Work {
    const total = (what: keyof Work): number => this.machines.reduce((sum, { work }) => sum + work[what], 0);
    const before = { entriesRead: total('entriesRead'), bytesWritten: total('bytesWritten') };
    return () => ({ entriesRead: total('entriesRead') - before.entriesRead, bytesWritten: total('bytesWritten') - before.bytesWritten });
  }

  *files(): Iterable<[string, Buffer]> {
    for (const machine of this.machines) for (const [path, bytes] of machine.files()) yield [`${machine.name}:${path}`, bytes];
  }

  /** As a starting broker does: it reconciles older metadata that the operator has accepted, and connects to the bookies. */
  protected async attach({ store, ...parts }: StorageParts): Promise<BrokerStorage> {
    const connect: ConnectBookie = ({ bookieId }) => linkTo(this.machines.find(({ name }) => name === bookieId) as BookieMachine, parts.clock);
    const room = { waitFor: async (obstacle: Error): Promise<void> => parts.logger.info({}, obstacle.message) };
    await awaitCurrentMetadata(store, { parts, room, reconciles: { connect } });
    const lifecycle = new Lifecycle();
    const { ledgers, registry } = await connectLedgers(lifecycle, { parts, store, connect });
    return { store, ledgers, registry, close: () => lifecycle.close() };
  }
}
