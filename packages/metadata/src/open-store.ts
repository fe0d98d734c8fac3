import type { Clock, Disk } from '@daybook/runtime';
import { openEmbeddedStore } from './embedded/embedded-store.ts';
import { MemoryTree } from './memory/memory-store.ts';
import { clusterErrors } from './store/errors.ts';
import type { MetadataStore } from './store/metadata-store.ts';
import type { ZooKeeperOptions } from './zookeeper/zookeeper-store.ts';

export interface OpenStoreOptions {
  clock: Clock;
  disk: Disk;
  metadataSessionTimeoutMs?: number;
  /** Of ZooKeeper, `user:password`. */
  credentials?: string | undefined;
  /** For encrypted connections to ZooKeeper. */
  certificates?: ZooKeeperOptions['certificates'];
  /** The embedded store's disk failed: the process must stop. Default: an uncaught error. */
  onFailure?: (error: Error) => void;
}

/**
 * Opens the store that a URL names: `zk://host:port[,host:port]/path`, `file:DIRECTORY` (one process, durable) or `memory:` (gone with the process). Rejects with
 * `CLUSTER_BAD_METADATA_URL`, or as the store itself does.
 */
export async function openMetadataStore(url: string, options: OpenStoreOptions): Promise<MetadataStore> {
  const { clock, disk, metadataSessionTimeoutMs, credentials, certificates, onFailure } = options;
  if (url.startsWith('zk://')) {
    // Only who uses ZooKeeper loads its library.
    const { openZooKeeperStore } = await import('./zookeeper/zookeeper-store.ts');
    return openZooKeeperStore({ url, clock, credentials, certificates, ...(metadataSessionTimeoutMs !== undefined && { metadataSessionTimeoutMs }) });
  }
  if (url.startsWith('file:')) {
    const directory = url.slice('file:'.length).replace(/^\/\/(?=\/)/, '');
    if (directory === '') throw clusterErrors.BAD_METADATA_URL(url, 'the directory is missing');
    return openEmbeddedStore({ disk, directory, ...(onFailure !== undefined && { onFailure }) });
  }
  if (url === 'memory:') return new MemoryTree().openSession({ clock });
  throw clusterErrors.BAD_METADATA_URL(url, 'it must start with zk://, file: or memory:');
}
