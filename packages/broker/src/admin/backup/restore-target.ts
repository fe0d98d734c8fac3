import { blockOfLedgerId, deleteKey, LedgerIds, paths } from '@daybook/metadata';
import type { Features } from '@daybook/metadata/internal';
import { advanceLedgerIds } from '@daybook/metadata/internal';
import { managedLedgerName, parseJson, parseTopicName, partitionedTopicOf, type TopicName } from '@daybook/proto';
import { below, forEachOf, type Random } from '@daybook/runtime';
import { usersIn } from '../../cluster/auth/revoked-users.ts';
import { withKeptFields } from '../../cluster/policies/cluster-secrets.ts';
import { isBeingDeleted } from '../../cluster/policies/deletion-mark.ts';
import type { StoredDirectory } from '../../cluster/policies/directory.ts';
import { Grants } from '../../cluster/policies/grants.ts';
import { newIncarnation } from '../../cluster/policies/incarnation.ts';
import { splitNamespaceName } from '../../cluster/policies/names.ts';
import type { Policies } from '../../cluster/policies/namespace-policies.ts';
import { changeRecord, createRecord, readRecord } from '../../cluster/policies/records.ts';
import { backupErrors, type RestorePlan, type RestoreRequest } from '../../common/contract/backups.ts';
import type { BrokerCore } from '../../common/contract/broker.ts';
import { revocationScopesOf } from '../../common/contract/users.ts';
import type { ManagedLedgers } from '../../storage/managed-ledgers.ts';
import { compactedLogNames } from '../../storage/stored-state.ts';
import { loadedKey, loadingKey } from '../../topics/base/log-properties.ts';
import type { StoredPartitions } from '../../topics/partitions/partitioned-topics.ts';
import type { ServedTopics } from '../../topics/registry/topics.ts';
import { type DefinitionParts, isBackedUp, isBelow, listTopics, namespaceAt, recordsAtOnceMax, withoutIdentity } from './definitions.ts';
import { withClusterRenamed, withOnlyClusters } from './portable-policies.ts';
import { markUnrestored } from './restored-segments.ts';
import { type LoadMark, unfinishedRestoreText } from './topic-load.ts';

export interface TargetParts extends DefinitionParts {
  readonly broker: Pick<BrokerCore, 'clusterName'> & {
    readonly directory: StoredDirectory;
    readonly topics: ServedTopics;
    readonly features: Features;
    readonly partitionedTopics: StoredPartitions;
  };
  readonly ledgers: ManagedLedgers;
  readonly random: Random;
}

type Records = Map<string, Policies>;

/** The source went on after its backup, and may have begun further blocks of 2^32 ledger ids. */
const skippedBlocksMin = 16;
/** Two clusters that are restored from one backup should not continue in the same block. */
const skippedBlocksSpread = 4096;

/** Checks that the cluster can take a backup, and writes its definitions. Nothing is written unless all checks pass. */
export async function prepareTarget(parts: TargetParts, id: string, request: RestoreRequest, isOwnBackup: boolean): Promise<RestorePlan> {
  const { scope } = request;
  const records = parseRecords(request, parts.broker.clusterName);
  const wanted = (request.topics ?? []).map((full) => parseTopicName(full));
  const isResumed = await isClaimedFor(parts, id);
  const { begun, displaced } = await checkTopics(parts, { id, wanted, records, isWhole: scope === undefined && !isResumed });
  if (scope === undefined) await createRecord(parts.store, paths.restore, { id });
  await isClaimedFor(parts, id);
  await skipSourceIds(parts, request.nextLedgerId ?? 0, isOwnBackup);
  // Clients may have changed the schemas and partitions of these since.
  const untouched = new Set(begun.flatMap((name) => [paths.schema(name), paths.partitionedTopic(name)]));
  for (const path of records.keys()) if (untouched.has(path) || untouched.has(parentOf(path))) records.delete(path);
  if (parts.broker.features.supports('restoreMarks')) markUnrestored(records, wanted);
  if (scope === undefined) {
    await writeRecords(parts, records);
    return { displaced, isNamespaceKept: false };
  }
  const isNamespaceKept = await restoreNamespace(parts, records, scope.namespace, wanted);
  const topic = scope.topic === undefined ? undefined : parseTopicName(scope.topic);
  const roots = topic
    ? [paths.schema(topic), paths.partitionedTopic(topic)]
    : [paths.schemasOfNamespace(scope.namespace), parentOf(paths.partitionedTopics(scope.namespace))];
  await writeRecords(
    parts,
    await withoutLiveDefinitions(parts, new Map([...records].filter(([path]) => roots.some((root) => isBelow(root, path)))), wanted),
  );
  return { displaced, isNamespaceKept };
}

const parentOf = (path: string): string => path.slice(0, path.lastIndexOf('/'));

function parseRecords({ clusterName: from, records }: RestoreRequest, to: string): Records {
  const parsed: Records = new Map();
  for (const [path, text] of records) {
    const record = parseJson(text) as Policies;
    if (!isBackedUp(path, from) || typeof record !== 'object' || record === null || Array.isArray(record))
      throw backupErrors.INVALID(`${path} is not a definition`);
    if (isBackedUp(path, to)) parsed.set(path, withoutIdentity(isBelow(paths.tenants, path) ? withClusterRenamed(record, { from, to }) : record));
  }
  return parsed;
}

/** Rejects during the restore of another whole backup. */
async function isClaimedFor({ store }: TargetParts, id: string): Promise<boolean> {
  const claimed = (await readRecord(store, paths.restore))?.record.id;
  if (claimed !== undefined && claimed !== id) throw backupErrors.RESTORE_UNFINISHED(String(claimed));
  return claimed === id;
}

/**
 * Returns the topics that an earlier attempt has begun, and the empty topics that have the name of a partitioned one.
 * A whole backup also replaces settings and policies, so it needs a cluster that has never had messages.
 */
async function checkTopics(
  parts: TargetParts,
  { id, wanted, records, isWhole }: { id: string; wanted: readonly TopicName[]; records: Records; isWhole: boolean },
): Promise<{ begun: TopicName[]; displaced: string[] }> {
  const { ledgers, broker } = parts;
  const wholeTopics = new Map(wanted.map(partitionedTopicOf).map((name) => [name.full, name]));
  const partitionsOf = (name: TopicName): number => Number(records.get(paths.partitionedTopic(name))?.partitions ?? 0);
  const existing = isWhole ? (await listTopics(parts)).map((full) => parseTopicName(full)) : [];
  const [begun, displaced]: [TopicName[], string[]] = [[], []];
  const names = new Map([...wholeTopics.values(), ...existing, ...wanted].map((name) => [name.full, name]));
  await forEachOf(names.values(), recordsAtOnceMax, async (name) => {
    const log = managedLedgerName(name);
    const properties = (await ledgers.describe(log))?.properties;
    if (properties === undefined) return;
    const [own, ...views] = await Promise.all([log, ...compactedLogNames(log)].map((one) => ledgers.contents(one)));
    const hasMessages = [own, ...views].some((one) => one?.entriesCount);
    const { id: loadingId, keepsIds } = JSON.parse(properties.get(loadingKey) ?? '{}') as Partial<LoadMark>;
    if (keepsIds && loadingId !== id) throw backupErrors.LOAD_CONFLICT(name.full, unfinishedRestoreText(String(loadingId)));
    if (!isWhole && (loadingId === id || (hasMessages && properties.get(loadedKey) === id))) begun.push(partitionedTopicOf(name));
    else if (hasMessages && properties.get(loadedKey) === id)
      throw backupErrors.TARGET_NOT_EMPTY(`this backup has already been restored into ${name.full}`);
    else if (isWhole && (hasMessages || own?.wasTrimmed)) throw backupErrors.TARGET_NOT_EMPTY(`clients have published to ${name.full}`);
    else if (hasMessages) throw backupErrors.TOPIC_NOT_EMPTY(name.full);
    else if (wholeTopics.has(name.full) && partitionsOf(name) > 0) displaced.push(name.full);
  });
  const begunNames = new Set(begun.map(({ full }) => full));
  await forEachOf(wholeTopics.values(), recordsAtOnceMax, async (name) => {
    const found = begunNames.has(name.full) ? undefined : await broker.partitionedTopics.find(name);
    if (found?.isDeleting) throw backupErrors.LOAD_CONFLICT(name.full, 'it is being deleted');
    if (found === undefined || found.partitions <= partitionsOf(name)) return;
    const counts = `it has ${found.partitions} partitions here and ${partitionsOf(name) || 'none'} in the backup`;
    throw backupErrors.LOAD_CONFLICT(name.full, `${counts}: stop its clients, delete it and run the command again`);
  });
  return { begun, displaced };
}

/** New messages must not get an id that the source has issued, before or after its backup. */
export async function skipSourceIds({ store, random }: TargetParts, sourceNextId: number, isOwnBackup: boolean): Promise<void> {
  const nextId = await new LedgerIds(store).nextMin();
  const block = blockOfLedgerId(sourceNextId) + skippedBlocksMin;
  if (isOwnBackup ? nextId >= sourceNextId : blockOfLedgerId(nextId) >= block) return;
  await advanceLedgerIds(store, (block + below(random, skippedBlocksSpread)) * 2 ** 32);
}

/** Creates a namespace with its tenant, quotas and resource group. One that exists only gets the grants on the restored topics. */
async function restoreNamespace(parts: TargetParts, records: Records, namespace: string, wanted: readonly TopicName[]): Promise<boolean> {
  const { store, broker } = parts;
  const path = paths.namespace(namespace);
  const saved = records.get(path);
  if (saved === undefined) throw backupErrors.INVALID(`the definitions lack the namespace ${namespace}`);
  const existing = (await readRecord(store, path))?.record;
  if (existing?.deleted === true || isBeingDeleted(existing)) throw backupErrors.LOAD_CONFLICT(namespace, 'it is being deleted');
  if (existing !== undefined) {
    const topics = new Set(wanted.flatMap((name) => [name.full, partitionedTopicOf(name).full]));
    const granted = [...topics].filter((topic) => new Grants(saved).hasAnyOnTopic(topic)).map((topic) => ({ topic }));
    await broker.directory.updateTopicGrants(namespace, granted, (policies, { topic }) => new Grants(policies).withTopicOf(new Grants(saved), topic));
    return true;
  }
  const group = typeof saved.resource_group_name === 'string' ? [paths.record(paths.resourceGroups, saved.resource_group_name)] : [];
  const { tenant } = splitNamespaceName(namespace);
  // A tenant that exists keeps its quotas, or its lack of them.
  const isNew = (await readRecord(store, paths.tenant(tenant))) === undefined;
  const quotas = isNew ? [paths.tenantQuota(tenant), ...revocationScopesOf(tenant).map(paths.revokedUsers)] : [];
  const known = await broker.directory.clusters();
  for (const one of [...group, ...quotas, parentOf(path)]) {
    const record = records.get(one);
    if (record !== undefined) await createRestored(parts, one, withOnlyClusters(record, known));
  }
  const allowed = (await broker.directory.tenant(tenant))?.allowedClusters ?? [];
  const record = await broker.directory.topicGrants.storable(namespace, withOnlyClusters(saved, [broker.clusterName, ...allowed]));
  await createRestored(parts, path, record);
  return false;
}

/** Non-persistent topics, and schemas without a topic, have no messages to check. The live cluster's definitions stay. */
async function withoutLiveDefinitions({ store }: TargetParts, records: Records, wanted: readonly TopicName[]): Promise<Records> {
  const checked = new Set(wanted.map(partitionedTopicOf).flatMap((name) => [paths.schema(name), paths.partitionedTopic(name)]));
  const kept: Records = new Map();
  await forEachOf(records, recordsAtOnceMax, async ([path, record]) => {
    const owner = isBelow(paths.allSchemas, path) ? parentOf(path) : path;
    if (checked.has(owner) || (await store.get(owner)) === undefined) kept.set(path, record);
  });
  return kept;
}

function withLatestExpiries(...lists: Record<string, unknown>[]): Record<string, unknown> {
  return Object.fromEntries(lists.flatMap((list) => Object.entries(list)).sort(([, a], [, b]) => Number(a) - Number(b)));
}

/** False if the record exists. A tenant, namespace or partitioned topic gets a new incarnation. */
function createRestored(parts: TargetParts, path: string, record: Policies): Promise<boolean> {
  const hasIncarnation = isBelow(paths.tenants, path) || isBelow(paths.allPartitionedTopics, path);
  return createRecord(parts.store, path, hasIncarnation ? { ...record, ...newIncarnation(parts) } : record);
}

async function writeRecords(parts: TargetParts, records: Records): Promise<void> {
  const { store, broker } = parts;
  await forEachOf(records, recordsAtOnceMax, async ([path, record]) => {
    const existing = (await readRecord(store, path))?.record;
    let restored = record;
    if (path === paths.revokedTokens) restored = withLatestExpiries(existing ?? {}, record);
    if (isBelow(paths.allRevokedUsers, path)) restored = { users: [...new Set([...usersIn(existing), ...usersIn(record)])] };
    if (isBelow(paths.clusters, path)) restored = withKeptFields(record, existing ?? {});
    // Brokers may already own the bundles of a namespace that exists.
    if (isBelow(paths.tenants, path) && existing?.bundles !== undefined) restored = { ...record, bundles: existing.bundles };
    const namespace = namespaceAt(path);
    if (namespace !== undefined) restored = await broker.directory.topicGrants.storable(namespace, restored);
    while (!(await changeRecord(store, path, () => restored))) if (await createRestored(parts, path, restored)) break;
  });
  // Versions that reconnecting clients have registered would follow the restored ones unchecked.
  const schemas = new Set([...records.keys()].filter((path) => isBelow(paths.allSchemas, path)).map(parentOf));
  await forEachOf(schemas, recordsAtOnceMax, async (schema) => {
    for (const version of await store.children(schema)) if (!records.has(`${schema}/${version}`)) await deleteKey(store, `${schema}/${version}`);
  });
}
