import { nameOfPart, paths } from '@daybook/metadata';
import { below } from '@daybook/runtime';
import type { ClusterWorld } from '../cluster/ownership/testing/cluster-world.ts';
import { LedgerList } from '../storage/chain/ledger-list.ts';
import { MemoryObjectStore } from '../storage/offload/objects/testing/memory-store.ts';
import { ledgerOf } from '../storage/offload/offload-records.ts';
import { defaultSettings } from '../storage/settings.ts';

const swapMaxMs = 10_000;

/** The keys of all objects but the target's marker. */
export function ledgerKeys(bucket: MemoryObjectStore | undefined): string[] {
  return [...(bucket?.objects.keys() ?? [])].filter((key) => !isMarker(key));
}

const isMarker = (key: string): boolean => key.startsWith('ledgers/target-');

/** The chance that a request to the bucket fails or is slow. */
export interface BucketFaults {
  reads: number;
  writes: number;
}

/**
 * In a third of the seeds, gives the brokers small ledgers and an unreliable bucket. Half of these buckets are folders
 * that are sometimes unmounted, until the caller turns read faults off.
 */
export function drawTieredStorage(world: ClusterWorld): BucketFaults {
  const random = world.queue.random.fork('bucket');
  const faults = { reads: random.between(0, 0.1), writes: random.between(0, 0.1) };
  if (!random.chance(1 / 3)) return faults;
  world.config = {
    managedLedgerMaxEntriesPerLedger: 5 + below(random, 40),
    managedLedgerMinLedgerRolloverTimeMinutes: 0,
    managedLedgerOffloadAutoTriggerSizeThresholdBytes: 0,
    managedLedgerOffloadDeletionLagMs: random.chance(0.7) ? 0 : 3000,
  };
  const bucket = new MemoryObjectStore();
  world.bucket = bucket;
  bucket.isFolder = random.chance(0.5);
  let swapsLeft = bucket.isFolder ? 3 : 0;
  let nextSwapMs = 0;
  bucket.fault = async (operation) => {
    if (faults.reads === 0) bucket.isSwapped = false;
    // Before its first object, nothing tells the right folder from a wrong one.
    else if (swapsLeft > 0 && world.queue.nowMs >= nextSwapMs && ledgerKeys(bucket).length > 0 && random.chance(0.05)) {
      swapsLeft--;
      nextSwapMs = world.queue.nowMs + 2 * swapMaxMs;
      world.queue.trace.record(world.queue.nowMs, 'bucket', 'unmounted');
      bucket.isSwapped = true;
      world.clock.after(random.between(0, swapMaxMs), () => {
        bucket.isSwapped = false;
      });
    }
    if (!random.chance(operation === 'get' ? faults.reads : faults.writes)) return undefined;
    await world.clock.sleep(random.between(0, 1000));
    return ([undefined, 'refused', 'unanswered'] as const)[below(random, 3)];
  };
  return faults;
}

/** Empty if each object belongs to exactly one listed ledger and no attempt is unfinished. For a cluster at rest. */
export async function bucketViolations({ bucket, tree, clock, queue }: ClusterWorld): Promise<string[]> {
  const store = tree.openSession({ clock, sessionTimeoutMs: 10_000 });
  const violations = [...(bucket?.uploads.values() ?? [])].filter((key) => !isMarker(key)).map((key) => `the upload of ${key} is unfinished`);
  const unclaimed = new Set(ledgerKeys(bucket));
  for (const part of await store.children(paths.offloadedLogs)) {
    const log = nameOfPart(part) as string;
    const list = await LedgerList.read({ store, clock, random: queue.random, settings: defaultSettings }, log);
    const listed = new Set((await list.ledgers()).map(({ ledgerId }) => ledgerId));
    for (const id of await store.children(paths.offloadedLog(log))) {
      if (!listed.delete(ledgerOf(id))) violations.push(`the offload record ${id} of ${log} has no ledger of its own`);
      if (!unclaimed.delete(`ledgers/${id}`)) violations.push(`the offload record ${id} of ${log} has no object`);
    }
  }
  await store.close();
  return [...violations, ...Array.from(unclaimed, (key) => `the object ${key} is orphaned`)];
}

/** Heals the bucket, starts a broker, waits for its cleanup and rejects if anything is left over. */
export async function checkBucket(world: ClusterWorld, faults: BucketFaults): Promise<void> {
  if (world.bucket === undefined) return;
  Object.assign(faults, { reads: 0, writes: 0 });
  world.bucket.isSwapped = false;
  world.detectsPartitions = false;
  await world.broker('cleaner:8080');
  for (let minutes = 0; ; minutes++) {
    const [violation] = await world.complete(bucketViolations(world));
    if (violation === undefined) return;
    if (minutes === 25) throw world.queue.failure(violation);
    await world.settle(60_000);
  }
}
