import type { ClusterWorld } from '@daybook/broker/testing';
import { SimClock } from '@daybook/runtime/sim';
import { NodeSession } from '../../../node-session.ts';
import type { BookieMachine } from './bookie-machine.ts';
import { DiskStorage } from './disk-storage.ts';
import { valuesIn } from './memory-storage.ts';

/** Three real bookies. The metadata is in memory, in the place of ZooKeeper. */
export class ClusterStorage extends DiskStorage {
  readonly #sessions: Map<BookieMachine, NodeSession> = new Map();
  /** Every value that was ever written, as in ZooKeeper's log, which no erasure rewrites. */
  readonly #history: [string, Buffer][] = [];
  #runsCount: number = 0;
  #downCount: number = 0;

  constructor(cluster: ClusterWorld, diskBytes: number) {
    super(cluster, ['b1', 'b2', 'b3'], diskBytes);
    const publish = cluster.tree.publish.bind(cluster.tree);
    cluster.tree.publish = (changes): void => {
      for (const change of changes) if (change.kind === 'put') this.#history.push([`zookeeper:${change.path}`, Buffer.from(change.node.value)]);
      publish(changes);
    };
  }

  get areBookiesUp(): boolean {
    return this.#downCount === 0;
  }

  async start(): Promise<void> {
    // The first one founds the cluster, or accepts older metadata.
    const [first, ...others] = this.machines;
    await this.#start(first as BookieMachine);
    await Promise.all(others.map((machine) => this.#start(machine)));
  }

  async stop(): Promise<void> {
    for (const machine of this.machines) {
      await machine.run?.bookie.close();
      await this.#sessions.get(machine)?.close();
      machine.disk.kill();
    }
  }

  /** Every other failure is a power loss. */
  async killBookie(name: string, duration: Promise<void>): Promise<void> {
    const machine = this.machines.find((one) => one.name === name) as BookieMachine;
    this.#downCount++;
    if ((this.#runsCount + Number(this.cluster.queue.seed)) % 2 === 0) machine.disk.crash();
    else machine.disk.kill();
    await duration;
    await this.#start(machine);
    this.#downCount--;
  }

  async metadata(): Promise<Map<string, Buffer>> {
    return valuesIn(this.cluster);
  }

  override files(): Iterable<[string, Buffer]> {
    return [...super.files(), ...this.#history];
  }

  copyMetadata(): () => Promise<void> {
    const { tree } = this.cluster.tree;
    const copy = Array.from(tree.entries(), ([path, node]) => ({ path, ...node })).filter(({ owner }) => owner === 0);
    return async () => {
      for (const [path] of [...tree.entries()].reverse()) tree.restoreDelete(path);
      for (const { path, value, version } of copy) tree.restore(path, value, version);
      for (const { path, nextSequence } of copy) tree.restoreSequence(path, nextSequence);
      (this.machines[0] as BookieMachine).acceptsOlderMetadata = true;
    };
  }

  async #start(machine: BookieMachine): Promise<void> {
    const { queue, tree } = this.cluster;
    const clock = new SimClock(queue, { name: `${machine.name}.${++this.#runsCount}` });
    const session = new NodeSession({ tree, clock, random: queue.random.fork(clock.name), faults: {}, sessionTimeoutMs: 10_000 });
    this.#sessions.set(machine, session);
    machine.boot(clock, () => session.inner.suspend());
    await machine.openBookie(clock, session, this.cluster.logger(machine.name));
  }
}
