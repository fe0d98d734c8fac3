import type { ClusterWorld } from '@daybook/broker/testing';
import type { Space, Storage, Work } from './storage.ts';

export function valuesIn({ tree }: ClusterWorld): Map<string, Buffer> {
  return new Map(Array.from(tree.tree.entries(), ([path, { value }]) => [path, Buffer.from(value)]));
}

/** Stand-ins for bookies, which have no files and cost no events while they are idle. */
export class MemoryStorage implements Storage {
  readonly #cluster: ClusterWorld;

  constructor(cluster: ClusterWorld) {
    this.#cluster = cluster;
  }

  get areBookiesUp(): boolean {
    return this.#cluster.bookies.bookies.values().every(({ isUp }) => isUp);
  }

  async start(): Promise<void> {}

  async stop(): Promise<void> {}

  kill(): void {}

  async setSpace(space: Space): Promise<void> {
    const { bookies } = this.#cluster;
    if (space !== 'nearly full') this.#cluster.setDisksFull(space === 'full');
    else for (const bookieId of bookies.bookies.keys()) bookies.register(bookieId, { isNearlyFull: true });
  }

  async killBookie(name: string, duration: Promise<void>): Promise<void> {
    this.#cluster.bookies.kill(name);
    await duration;
    this.#cluster.bookies.restart(name);
  }

  countWork(): () => Work {
    const work = { entriesRead: 0, bytesWritten: 0 };
    const bookies = [...this.#cluster.bookies.bookies.values()];
    for (const bookie of bookies) {
      const read = bookie.read.bind(bookie);
      const store = bookie.store.bind(bookie);
      bookie.read = (request) => {
        const reply = read(request);
        work.entriesRead += reply.entries.length;
        return reply;
      };
      bookie.store = (batch) => {
        work.bytesWritten += batch.bytes.length;
        return store(batch);
      };
    }
    return () => {
      for (const bookie of bookies) for (const method of ['read', 'store']) Reflect.deleteProperty(bookie, method);
      return work;
    };
  }

  async metadata(): Promise<Map<string, Buffer>> {
    return valuesIn(this.#cluster);
  }

  files(): Iterable<[string, Buffer]> {
    return [];
  }

  copyMetadata(): never {
    throw new Error('only real bookies notice older metadata');
  }
}
