import { backupErrors } from '@daybook/broker/backup';
import { objectErrors } from '@daybook/broker/objects';
import { isDamage, type Manifest, type Repository, type TopicBackup } from './repository.ts';

/** What identifies the source of a backup or of a single segment. */
export interface Source {
  readonly id?: string;
  /** Absent if release 0.3.0 wrote the backup, or served it. */
  readonly clusterId?: string | undefined;
  readonly topics: readonly Pick<TopicBackup, 'name' | 'created'>[];
}

/** A manifest without its definitions and subscriptions. */
export interface Summary extends Source {
  readonly id: string;
  readonly clusterName: string;
  readonly topics: readonly Pick<TopicBackup, 'name' | 'created' | 'start' | 'segments' | 'restoreId'>[];
}

/** The backups in a location, newest first. */
export interface Catalog {
  readonly location: string;
  readonly backups: readonly Summary[];
  /** Their manifests are damaged or of a newer release, so their clusters and segments are unknown. */
  readonly unreadable: readonly { readonly id: string; readonly error: Error }[];
}

export function summaryOf({ id, definitions: { clusterId, clusterName }, topics }: Manifest): Summary {
  return {
    id,
    clusterId,
    clusterName,
    topics: topics.map(({ name, created, start, segments, restoreId }) => ({ name, created, start, segments, restoreId })),
  };
}

export function bytesOf({ topics }: Pick<Summary, 'topics'>): number {
  return topics.flatMap(({ segments }) => segments).reduce((sum, { bytes }) => sum + bytes, 0);
}

/** Stops after the first backup that `isLast` accepts. */
export async function readCatalog(repository: Repository, isLast?: (backup: Summary) => boolean): Promise<Catalog> {
  const backups: Summary[] = [];
  const unreadable: { id: string; error: Error }[] = [];
  for (const id of (await repository.ids()).reverse()) {
    try {
      const backup = summaryOf(await repository.manifest(id));
      backups.push(backup);
      if (isLast?.(backup)) break;
    } catch (error) {
      if (isDamage(error) || objectErrors.NEWER_FORMAT.is(error)) unreadable.push({ id, error: error as Error });
      // Unless another process has deleted it meanwhile.
      else if (!backupErrors.NOT_FOUND.is(error)) throw error;
    }
  }
  return { location: repository.location, backups, unreadable };
}

/**
 * Without both ids, the evidence is a topic with the same name and creation time. A replacement cluster has no such
 * topic, even after a restore.
 */
export function isSameCluster(one: Source, other: Source): boolean {
  return one.clusterId !== undefined && other.clusterId !== undefined ? one.clusterId === other.clusterId : sharesTopic(one, other);
}

function sharesTopic(one: Source, other: Source): boolean {
  const created = new Map(one.topics.map((topic) => [topic.name, topic.created]));
  return other.topics.some((topic) => topic.created !== '' && created.get(topic.name) === topic.created);
}

/** The backups that come from the cluster of `source`, directly or by the evidence of a newer one among them. */
export function ofCluster(source: Source, backups: readonly Summary[]): Summary[] {
  const found: Summary[] = [];
  let { clusterId } = source;
  for (const backup of backups) {
    const newer = found.at(-1);
    const isOwn =
      backup.id === source.id || isSameCluster({ ...source, clusterId }, backup) || (newer !== undefined && continues(newer, backup, clusterId));
    if (!isOwn) continue;
    clusterId ??= backup.clusterId;
    found.push(backup);
  }
  return found;
}

/** Shared segments identify a cluster whose topics are too old to have creation times. */
function continues(newer: Summary, older: Summary, clusterId: string | undefined): boolean {
  if (clusterId !== undefined && older.clusterId !== undefined) return false;
  const keys = new Set(segmentKeysOf(newer));
  return isSameCluster(newer, older) || segmentKeysOf(older).some((key) => keys.has(key));
}

export function segmentKeysOf({ topics }: Summary): string[] {
  return topics.flatMap(({ segments }) => segments.map(({ key }) => key));
}

/** Groups backups by cluster. The groups, and the backups in each, are newest first. */
export function byCluster(backups: readonly Summary[]): [Summary, ...Summary[]][] {
  const groups: [Summary, ...Summary[]][] = [];
  for (let [newest, ...rest] = backups; newest !== undefined;) {
    const older = new Set(ofCluster(newest, [newest, ...rest]).slice(1));
    groups.push([newest, ...older]);
    [newest, ...rest] = rest.filter((backup) => !older.has(backup));
  }
  return groups;
}

export interface Choice {
  /** The cluster to restore into. Absent for a check, which takes the newest backup of any cluster. */
  readonly target?: { readonly clusterId: string | undefined } | undefined;
  /** What the backup must contain, for messages. */
  readonly wanted: string;
  isWanted(topic: string): boolean;
  /** The target is in use, so its own backups come first. */
  readonly isPartial: boolean;
}

/** The backup to restore when none is named. Refuses rather than guess. */
export function chooseBackup({ location, backups, unreadable }: Catalog, { target, wanted, isWanted, isPartial }: Choice): string {
  const narrowed = (group: readonly Summary[]): Summary[] =>
    group.map((backup) => ({ ...backup, topics: backup.topics.filter(({ name }) => isWanted(name)) })).filter(({ topics }) => topics.length > 0);
  const hasMessages = (backup: Summary): boolean => bytesOf(backup) > 0;
  const all = byCluster(backups);
  const own = all.find((group) => target?.clusterId !== undefined && group[0].clusterId === target.clusterId);
  // A scheduled backup of a replacement cluster has at most the empty topics that reconnecting clients have created.
  const relevant = all.filter((group) => group !== own || all.length === 1 || own.some(hasMessages));
  const isOwnEnough = isPartial && own !== undefined && narrowed(own).some(hasMessages);
  const candidates = (isOwnEnough ? [own] : relevant).flatMap((group) => narrowed(group).slice(0, 1)).sort((a, b) => (a.id < b.id ? 1 : -1));
  const [chosen] = candidates;
  const [damaged] = unreadable;
  if (damaged !== undefined && (chosen === undefined || damaged.id > chosen.id)) {
    if (!isDamage(damaged.error)) throw damaged.error;
    throw backupErrors.DAMAGED(damaged.id, damaged.error.message + (chosen ? `, or restore the previous backup with --id ${chosen.id}` : ''));
  }
  if (backups.length === 0) throw backupErrors.NOT_FOUND(location, 'complete backup');
  if (chosen === undefined) throw backupErrors.NOT_CHOSEN(location, `no backup with ${wanted}`);
  if (target === undefined) return chosen.id;
  const newest = candidates.map((backup) => `${backup.id} (${clusterText(backup)})`).join(', ');
  if (candidates.length > 1) throw backupErrors.NOT_CHOSEN(location, `backups of ${candidates.length} clusters, whose newest are ${newest}`);
  const group = relevant.find((one) => one.some(({ id }) => id === chosen.id)) as Summary[];
  if (own !== undefined && own !== group && relevant.includes(own))
    throw backupErrors.NOT_CHOSEN(location, `${wanted} only in backups of another cluster, such as ${newest}`);
  const filled = narrowed(group).find(hasMessages);
  if (filled !== undefined && !hasMessages(chosen) && !sharesTopic(chosen, filled))
    throw backupErrors.NOT_CHOSEN(location, `only recreated, empty topics in ${chosen.id}, and messages in ${filled.id}`);
  return chosen.id;
}

export function clusterText({ clusterName, clusterId }: Summary): string {
  return clusterId === undefined ? clusterName : `${clusterName} ${clusterId.slice(0, 8)}`;
}
