import type { ClusterWorld } from '@daybook/broker/testing';
import { ClusterStorage } from './cluster-storage.ts';
import { MemoryStorage } from './memory-storage.ts';
import { StandaloneStorage } from './standalone-storage.ts';
import type { Storage, StorageKind } from './storage.ts';

export function storageFor(cluster: ClusterWorld, kind: StorageKind = 'memory', diskBytes: number = 8 * 2 ** 30): Storage {
  if (kind === 'memory') return new MemoryStorage(cluster);
  return kind === 'bookies' ? new ClusterStorage(cluster, diskBytes) : new StandaloneStorage(cluster, diskBytes);
}
