import { backupErrors } from '@daybook/broker/backup';
import { type Catalog, isSameCluster, ofCluster, readCatalog, type Summary, segmentKeysOf } from './catalog.ts';
import { backupIdAt, backupIdOf, type Repository } from './repository.ts';

/** An unfinished upload does not name its cluster, but no backup runs for this long. */
const uploadAgeMaxMs = 7 * 24 * 60 * 60_000;

export interface Expiry {
  readonly deletedCount: number;
  /** Backups that are not known to be this cluster's. */
  readonly foreignCount: number;
  readonly unreadable: Catalog['unreadable'];
}

/** Keeps `keepCount` backups of the cluster of `newest`. Deletes its older ones, and the remains of its interrupted ones. */
export async function expireBackups(repository: Repository, newest: Summary, keepCount: number): Promise<Expiry> {
  const catalog = await readCatalog(repository);
  const own = [newest, ...ofCluster(newest, catalog.backups).filter(({ id }) => id < newest.id)];
  // A backup without topics never displaces one with topics.
  const withTopics = own.filter(({ topics }) => topics.length > 0);
  const kept = new Set([...own.slice(0, keepCount), ...withTopics.slice(0, keepCount)]);
  // A backup taken during a restore has only part of what the restored backup has.
  const restoredIds = new Set([...kept].flatMap(({ topics }) => topics.map(({ restoreId }) => restoreId)));
  const dropped = own.filter((backup) => !kept.has(backup) && !restoredIds.has(backup.id)).map(({ id }) => id);
  const ownIds = new Set(own.flatMap((backup) => [backup.id, ...segmentKeysOf(backup).map(backupIdOf)]));
  await remove(repository, catalog, dropped, async (key, bytes) => {
    const id = backupIdOf(key);
    if (id >= newest.id) return false;
    if (ownIds.has(id)) return true;
    const found = await repository.describeSegment({ key, bytes });
    if (found !== undefined && isSameCluster(newest, found.source)) ownIds.add(id);
    return ownIds.has(id);
  });
  const staleId = backupIdAt(Date.now() - uploadAgeMaxMs);
  await repository.abortUploads((id) => id < newest.id && (ownIds.has(id) || id < staleId));
  const foreignCount = catalog.backups.filter(({ id }) => id < newest.id && !own.some((backup) => backup.id === id)).length;
  return { deletedCount: dropped.length, foreignCount, unreadable: catalog.unreadable };
}

/** Deletes backups of any cluster, and all segments up to the newest of them that no other backup uses. */
export async function deleteBackups(repository: Repository, ids: readonly string[]): Promise<void> {
  const catalog = await readCatalog(repository);
  const known = new Set([...catalog.backups, ...catalog.unreadable].map(({ id }) => id));
  for (const id of ids) if (!known.has(id)) throw backupErrors.NOT_FOUND(repository.location, `backup ${id}`);
  const isCovered = (id: string): boolean => ids.some((deleted) => id <= deleted);
  await remove(repository, catalog, ids, async (key) => isCovered(backupIdOf(key)));
  await repository.abortUploads(isCovered);
}

/** Deletes the manifests, and then the segments that `mayDelete` accepts among those that no remaining backup can use. */
async function remove(
  repository: Repository,
  { backups, unreadable }: Catalog,
  ids: readonly string[],
  mayDelete: (key: string, bytes: number) => Promise<boolean>,
): Promise<void> {
  const used = new Set(backups.filter(({ id }) => !ids.includes(id)).flatMap(segmentKeysOf));
  // An unreadable manifest may yet be repaired, and may use any segment that is not newer than itself.
  const keptUpTo = unreadable.find(({ id }) => !ids.includes(id))?.id ?? '';
  for (const id of ids) await repository.delete(`manifests/${id}`);
  for (const [key, bytes] of await repository.sizes('data/'))
    if (!used.has(key) && backupIdOf(key) > keptUpTo && (await mayDelete(key, bytes))) await repository.delete(key);
}
