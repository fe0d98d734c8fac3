import type { BrokerStorage, ClusterWorld, StorageParts } from '@daybook/broker/testing';
import { type MetadataStore, openEmbeddedStore } from '@daybook/metadata';
import { type BookieMachine, dataDirectory } from './bookie-machine.ts';
import { DiskStorage } from './disk-storage.ts';

const metadataDirectory = `${dataDirectory}/metadata`;

/** One bookie and the embedded metadata store, which share a disk and the process of the only broker. */
export class StandaloneStorage extends DiskStorage {
  readonly areBookiesUp: boolean = true;
  #store: MetadataStore | undefined;

  constructor(cluster: ClusterWorld, diskBytes: number) {
    super(cluster, ['standalone'], diskBytes);
    const quorums = { managedLedgerDefaultEnsembleSize: 1, managedLedgerDefaultWriteQuorum: 1, managedLedgerDefaultAckQuorum: 1 };
    cluster.config = { ...cluster.config, ...quorums };
  }

  get #machine(): BookieMachine {
    return this.machines[0] as BookieMachine;
  }

  async start(): Promise<void> {}

  async stop(): Promise<void> {}

  async killBookie(): Promise<void> {
    throw new Error("a standalone's bookie fails with its broker");
  }

  async metadata(): Promise<Map<string, Buffer>> {
    const store = this.#store as MetadataStore;
    const values = new Map<string, Buffer>();
    const paths = [''];
    for (const path of paths)
      for (const child of await store.children(path || '/')) {
        paths.push(`${path}/${child}`);
        values.set(`${path}/${child}`, Buffer.from((await store.get(`${path}/${child}`))?.value ?? []));
      }
    return values;
  }

  copyMetadata(): () => Promise<void> {
    const machine = this.#machine;
    const copy = [...machine.files(metadataDirectory)];
    return async () => {
      const disk = machine.otherView();
      for (const [path] of [...machine.files(metadataDirectory)]) await disk.remove(path);
      for (const [path, bytes] of copy) {
        const file = await disk.open(path, { syncEachWrite: true });
        await file.writeAt(0, bytes);
      }
      await disk.syncDirectory(metadataDirectory);
      machine.acceptsOlderMetadata = true;
    };
  }

  protected override async attach(parts: StorageParts): Promise<BrokerStorage> {
    const { clock, logger } = parts;
    const machine = this.#machine;
    const disk = machine.boot(clock);
    const store = await openEmbeddedStore({
      disk,
      directory: metadataDirectory,
      onFull: async () => machine.run?.bookie.makeRoom(),
      onFailure: (error) => logger.error({ error }, 'the metadata store has failed'),
    });
    this.#store = store;
    const bookie = await machine.openBookie(clock, store, logger);
    const attached = await super.attach({ ...parts, store });
    const close = async (): Promise<void> => {
      await attached.close();
      await bookie.close();
      await store.close();
    };
    return { ...attached, hasOneBookie: true, close, kill: () => disk.kill() };
  }
}
