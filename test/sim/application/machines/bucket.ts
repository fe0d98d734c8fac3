import { bucketViolations, type ClusterWorld, MemoryObjectStore } from '@daybook/broker/testing';

/** Gives the brokers tiered storage. The bookies' copy of a ledger goes at once, so that its reads come from the bucket. */
export function addBucket(cluster: ClusterWorld): void {
  cluster.bucket = new MemoryObjectStore();
  cluster.config = { ...cluster.config, managedLedgerOffloadDeletionLagMs: 0 };
}

/** Describes the objects, uploads and offload records that belong to no ledger. */
export function leftoversOfOffloads(cluster: ClusterWorld): Promise<string[]> {
  return bucketViolations(cluster);
}
