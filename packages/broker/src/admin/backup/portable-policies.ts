import { cuttingOverKey } from '../../cluster/policies/auto-creation.ts';
import { deletionMarkKey } from '../../cluster/policies/deletion-mark.ts';
import type { Policies } from '../../cluster/policies/namespace-policies.ts';
import { withoutSecrets } from '../../cluster/policies/offload.ts';
import { policyTable } from '../../cluster/policies/policy-table.ts';
import { globalKey } from '../../cluster/policies/topic-policies.ts';
import type { TextPairs } from '../../common/contract/backups.ts';
import { policiesKey } from '../../topics/base/log-properties.ts';

const listFields = ['allowedClusters', 'allowed_clusters', 'replication_clusters'];

/** Removes what a backup must not contain: storage credentials, the names of this cluster's bookie groups, and the marks of a migration or deletion. */
export function portablePolicies({
  bookieAffinityGroup: _groups,
  [cuttingOverKey]: _cutOver,
  [deletionMarkKey]: _deletion,
  ...given
}: Readonly<Policies>): Policies {
  const policies = given.migrated === true ? { ...given, migrated: false } : given;
  if (policies.offload_policies == null) return policies;
  return { ...policies, offload_policies: withoutSecrets(policies.offload_policies) };
}

/** Removes all other clusters from the lists of a tenant or namespace. */
export function withOnlyClusters(record: Readonly<Policies>, clusters: readonly string[]): Policies {
  const filtered = { ...record };
  for (const field of listFields) {
    const list = record[field];
    if (Array.isArray(list)) filtered[field] = list.filter((name) => clusters.includes(name));
  }
  return filtered;
}

/** Limits the cluster lists among a topic's saved properties to the tenant's clusters. A list from a cluster of another name keeps only this one. */
export function withAllowedClusters(properties: TextPairs, clusterName: string, allowed: readonly string[]): TextPairs {
  return properties.map(([key, text]) => {
    if (key !== policiesKey || !text.includes('replication_clusters')) return [key, text];
    const policies = JSON.parse(text) as Policies;
    for (const field of ['replication_clusters', globalKey('replication_clusters')]) {
      const list = policies[field];
      if (Array.isArray(list))
        policies[field] = list.includes(clusterName) ? list.filter((name) => name === clusterName || allowed.includes(name)) : [clusterName];
    }
    return [key, JSON.stringify(policies)];
  });
}

/** Renames a cluster in the record of a tenant or namespace. A copy under another name must not write to the original's remote clusters. */
export function withClusterRenamed(record: Readonly<Policies>, { from, to }: { from: string; to: string }): Policies {
  const renamed = { ...record };
  const rename = (name: unknown): unknown => (name === from ? to : name);
  for (const field of [...listFields, 'clusterThatCanDeleteNamespace']) {
    const value = record[field];
    if (value !== undefined) renamed[field] = Array.isArray(value) ? [...new Set(value.map(rename))] : rename(value);
  }
  if (from !== to && renamed.replication_clusters !== undefined) renamed.replication_clusters = [to];
  for (const { field, isPerCluster } of policyTable) {
    const rates = record[field];
    if (isPerCluster && rates != null) renamed[field] = Object.fromEntries(Object.entries(rates).map(([name, rate]) => [rename(name), rate]));
  }
  return renamed;
}
