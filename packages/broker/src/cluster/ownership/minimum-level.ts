import { clusterErrors, type MetadataStore, ownFeatureLevel, paths } from '@daybook/metadata';
import { readRecord } from '../policies/records.ts';

/** A later release records a minimum level before it stores data that this one would damage. Throws `CLUSTER_RELEASE_TOO_OLD`. */
export async function checkMinimumLevel(store: MetadataStore): Promise<void> {
  const found = await readRecord(store, paths.minimumFeatureLevel);
  if (found === undefined) return;
  const { level, reason = 'a newer stored format' } = found.record;
  // A level that cannot be read proves nothing.
  if (typeof level !== 'number' || level > ownFeatureLevel) throw clusterErrors.RELEASE_TOO_OLD(String(reason), String(level), ownFeatureLevel);
}
