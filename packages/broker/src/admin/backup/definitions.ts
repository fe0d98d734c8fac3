import { type MetadataStore, paths } from '@daybook/metadata';
import { parseTopicName, stringifyJson } from '@daybook/proto';
import { forEachOf } from '@daybook/runtime';
import { heartbeatBroker } from '../../cluster/ownership/lookup.ts';
import { withoutClusterSecrets } from '../../cluster/policies/cluster-secrets.ts';
import type { StoredDirectory } from '../../cluster/policies/directory.ts';
import { directoryErrors } from '../../cluster/policies/errors.ts';
import type { Policies } from '../../cluster/policies/namespace-policies.ts';
import { readRecord } from '../../cluster/policies/records.ts';
import type { Definitions } from '../../common/contract/backups.ts';
import type { BrokerCore } from '../../common/contract/broker.ts';
import { clusterMigrationKey } from '../../common/contract/cluster-migration.ts';
import { coordinatorsTopic, isCoordinatorTopic } from '../../common/contract/transactions.ts';
import { declarations } from '../../storage/stored-state.ts';
import type { ServedTopics } from '../../topics/registry/topics.ts';
import { portablePolicies } from './portable-policies.ts';

export interface DefinitionParts {
  readonly store: MetadataStore;
  readonly broker: Pick<BrokerCore, 'clusterName'> & { readonly directory: StoredDirectory; readonly topics: ServedTopics };
}

/** The metadata that describes applications rather than machines. */
const roots: readonly string[] = [
  paths.clusters,
  paths.tenants,
  paths.resourceGroups,
  paths.resourceQuotas,
  paths.tenantQuotas,
  paths.antiAffinity,
  paths.brokerSettings,
  paths.revokedTokens,
  ...declarations.flatMap(({ backup, records = [] }) => (backup === 'copies' ? records : [])),
];
export const recordsAtOnceMax = 32;

export const isBelow = (root: string, path: string): boolean => `${path}/`.startsWith(`${root}/`);

/** `tenant/namespace` if this is the path of a namespace's record. */
export function namespaceAt(path: string): string | undefined {
  const name = path.slice(paths.tenants.length + 1);
  return isBelow(paths.tenants, path) && name.includes('/') ? name : undefined;
}

export function isBackedUp(path: string, clusterName: string): boolean {
  return (
    roots.some((root) => isBelow(root, path)) && !isBelow(paths.cluster(clusterName), path) && path !== paths.partitionedTopic(coordinatorsTopic)
  );
}

/** The persistent topics and partitions of applications. */
export async function listTopics({ broker: { directory, topics } }: DefinitionParts): Promise<string[]> {
  const lists: string[][] = [];
  const noneIfDeleted = (error: unknown): string[] | Promise<never> => (directoryErrors.TENANT_NOT_FOUND.is(error) ? [] : Promise.reject(error));
  for (const tenant of await directory.tenants())
    for (const namespace of await directory.namespaces(tenant).catch(noneIfDeleted)) lists.push(await topics.list(namespace));
  return lists.flat().filter((full) => !isCoordinatorTopic(parseTopicName(full)) && heartbeatBroker(parseTopicName(full)) === undefined);
}

export async function readDefinitions({ store, broker: { clusterName, directory } }: DefinitionParts): Promise<Definitions> {
  const records: [string, string][] = [];
  for (let level = roots; level.length > 0;) {
    const below: string[] = [];
    await forEachOf(level, recordsAtOnceMax, async (path) => {
      const [found, children] = await Promise.all([readRecord(store, path), store.children(path)]);
      const namespace = namespaceAt(path);
      const record = found && namespace !== undefined ? await directory.topicGrants.merged(namespace, found.record) : found?.record;
      if (record !== undefined && record.deleted !== true) records.push([path, stringifyJson(portableRecord(path, withoutIdentity(record)))]);
      for (const child of children) below.push(`${path}/${child}`);
    });
    level = below.filter((path) => isBackedUp(path, clusterName));
  }
  return { clusterName, records: records.sort(([a], [b]) => (a < b ? -1 : 1)) };
}

/** A restored record is another incarnation, and has no operation in progress. */
export function withoutIdentity({ incarnation: _incarnation, operation: _operation, ...record }: Readonly<Policies>): Policies {
  return record;
}

/** A partitioned topic's policies are saved with each partition, where every release can restore them. */
function portableRecord(path: string, record: Readonly<Policies>): Policies {
  if (isBelow(paths.clusters, path)) return withoutClusterSecrets(record);
  if (path === paths.brokerSettings) return { ...record, [clusterMigrationKey]: undefined };
  if (!isBelow(paths.allPartitionedTopics, path)) return portablePolicies(record);
  const { policies: _policies, policyRevisions: _revisions, ...rest } = record;
  // No earlier release can restore a scalable topic, and its future segments need the policies.
  return record.layout === undefined ? rest : { ...record, policies: portablePolicies(record.policies as Policies) };
}
