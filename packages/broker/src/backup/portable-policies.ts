import type { Policies } from '../policies/namespace-policies.js';
import { withoutSecrets } from '../policies/offload.js';
import { policyTable } from '../policies/policy-table.js';

/** Removes what a backup must not contain: storage credentials, and the names of this cluster's bookie groups. */
export function portablePolicies({ bookieAffinityGroup: _groups, ...policies }: Readonly<Policies>): Policies {
  if (policies.offload_policies == null) return policies;
  return { ...policies, offload_policies: withoutSecrets(policies.offload_policies) };
}

/** Renames a cluster in the record of a tenant or namespace. */
export function withClusterRenamed(record: Readonly<Policies>, { from, to }: { from: string; to: string }): Policies {
  const renamed = { ...record };
  const rename = (name: unknown): unknown => (name === from ? to : name);
  for (const field of ['allowedClusters', 'allowed_clusters', 'replication_clusters', 'clusterThatCanDeleteNamespace']) {
    const value = record[field];
    if (value !== undefined) renamed[field] = Array.isArray(value) ? [...new Set(value.map(rename))] : rename(value);
  }
  for (const { field, isPerCluster } of policyTable) {
    const rates = record[field];
    if (isPerCluster && rates != null) renamed[field] = Object.fromEntries(Object.entries(rates).map(([name, rate]) => [rename(name), rate]));
  }
  return renamed;
}
