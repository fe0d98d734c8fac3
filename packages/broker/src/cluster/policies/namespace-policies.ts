import { type Bundles, bundlesMax, evenBundles } from './bundles.ts';
import { directoryErrors } from './errors.ts';
import { checkedGrants } from './grants.ts';
import { withoutSecrets } from './offload.ts';
import { policyTable } from './policy-table.ts';

export type Policies = Record<string, unknown>;

/** What a new namespace has, field by field as Pulsar stores it. */
export function defaultPolicies(options: { clusterName: string; bundlesCount: number }): Policies {
  return {
    auth_policies: { namespace_auth: {}, destination_auth: {}, subscription_auth_roles: {} },
    replication_clusters: [options.clusterName],
    allowed_clusters: [],
    bundles: evenBundles(options.bundlesCount),
    backlog_quota_map: {},
    clusterDispatchRate: {},
    topicDispatchRate: {},
    subscriptionDispatchRate: {},
    replicatorDispatchRate: {},
    clusterSubscribeRate: {},
    publishMaxMessageRate: {},
    latency_stats_sample_rate: {},
    deleted: false,
    encryption_required: false,
    subscription_auth_mode: 'None',
    offload_threshold: -1,
    offload_threshold_in_seconds: -1,
    schema_compatibility_strategy: 'UNDEFINED',
    schema_validation_enforced: false,
    subscription_types_enabled: [],
    properties: {},
    migrated: false,
    clusterThatCanDeleteNamespace: options.clusterName,
  };
}

/** What a reader of the policies sees: what is stored, plus values that the broker fills in. */
export function shownPolicies(stored: Policies): Policies {
  const shown: Policies = {};
  for (const [key, value] of Object.entries(stored)) {
    if (key === 'schema_validation_enforced') shown.is_allow_auto_update_schema = stored.is_allow_auto_update_schema ?? true;
    if (key !== 'is_allow_auto_update_schema' && key !== 'incarnation') shown[key] = key === 'offload_policies' ? withoutSecrets(value) : value;
  }
  return shown;
}

export interface NewPoliciesOptions {
  tenant: string;
  clusterName: string;
  bundlesCount: number;
  allowedClusters: readonly string[];
}

/**
 * The policies of a namespace created with `asked` (the body of the request; unknown fields are ignored, as Pulsar does). A setting that this version does not
 * apply is refused: `DIRECTORY_POLICY_UNSUPPORTED`. A setting that says what holds anyway is fine. `DIRECTORY_INVALID`, `DIRECTORY_CLUSTER_NOT_ALLOWED`.
 */
export function newPolicies(asked: Policies, options: NewPoliciesOptions): Policies {
  const policies = defaultPolicies(options);
  for (const [key, value] of Object.entries(asked)) {
    if (value === null || value === undefined) continue;
    if (key === 'bundles') policies.bundles = askedBundles(value, options.bundlesCount);
    else if (key === 'replication_clusters' || key === 'allowed_clusters') policies[key] = askedClusters(key, value, options);
    else if (key === 'auth_policies') policies.auth_policies = checkedGrants(value);
    else if (key === 'properties') policies.properties = askedProperties(value);
    else if (settable.has(key)) policies[key] = settable.get(key)?.(value, options.clusterName);
    else if (knownPolicies.has(key) && !isUnset(value) && plain(value) !== plain(policies[key])) throw directoryErrors.POLICY_UNSUPPORTED(key);
  }
  if (isUnset(policies.replication_clusters)) policies.replication_clusters = [options.clusterName];
  checkReplicationClusters(policies.replication_clusters as string[], options.clusterName);
  checkAllowedClusters(policies, policies.replication_clusters);
  return policies;
}

/** How each policy that can be set is checked, by field. */
const settable = new Map(
  policyTable.flatMap(({ field, kind, namespace, isPerCluster }) => {
    if (kind === undefined || namespace === undefined) return [];
    const check = (value: unknown) => kind.check(value, namespace);
    return [[field, isPerCluster ? (value: unknown, cluster: string) => checkedRates(value, cluster, check) : check]];
  }),
);

/** Brokers apply the first rate, so that of this cluster comes first. */
function checkedRates(value: unknown, clusterName: string, check: (one: unknown) => unknown): unknown {
  if (typeof value !== 'object' || value === null) throw directoryErrors.POLICY_MALFORMED('rates must be a JSON object with one rate per cluster');
  const rates = Object.entries(value).sort(([a], [b]) => Number(b === clusterName) - Number(a === clusterName));
  return Object.fromEntries(rates.map(([cluster, one]) => [cluster, check(one)]));
}

/** What would change what the broker does, had it been set, and cannot be. */
const knownPolicies = new Set([...Object.keys(defaultPolicies({ clusterName: '', bundlesCount: 1 })), ...policyTable.map(({ field }) => field)]);

/** Limits of 0, `false`, empty maps and lists all mean "none". */
function isUnset(value: unknown): boolean {
  if (value === 0 || value === false || value === '') return true;
  return typeof value === 'object' && value !== null && Object.values(value).every((one) => one === null || isUnset(one));
}

function askedBundles(value: unknown, defaultCount: number): Bundles {
  const count = typeof value === 'object' && value !== null && 'numBundles' in value ? Number(value.numBundles) : 0;
  if (count === 0) return evenBundles(defaultCount);
  if (!Number.isInteger(count) || count < 0 || count > bundlesMax) {
    throw directoryErrors.INVALID(`Invalid number of bundles. Number of bundles has to be in the range of (0, ${bundlesMax}].`);
  }
  return evenBundles(count);
}

function askedClusters(field: string, value: unknown, { tenant, allowedClusters }: NewPoliciesOptions): string[] {
  if (!Array.isArray(value) || !value.every((one): one is string => typeof one === 'string')) {
    throw directoryErrors.INVALID(`${field} must be a list of cluster names`);
  }
  const refused = value.find((cluster) => !allowedClusters.includes(cluster));
  if (refused !== undefined) throw directoryErrors.CLUSTER_NOT_ALLOWED(refused, tenant);
  return [...new Set(value)];
}

/** `DIRECTORY_INVALID` unless the list has this cluster. Pulsar would delete the local data instead. */
export function checkReplicationClusters(clusters: readonly string[], clusterName: string): void {
  if (clusters.includes(clusterName)) return;
  throw directoryErrors.INVALID(`The replication clusters must include this cluster, ${clusterName}. To remove its data, delete the topics`);
}

/** `DIRECTORY_POLICY_MALFORMED` if the namespace has allowed clusters, and they lack one of `clusters`. */
export function checkAllowedClusters({ allowed_clusters: allowed }: Readonly<Policies>, clusters: unknown): void {
  if (!Array.isArray(allowed) || allowed.length === 0 || !Array.isArray(clusters)) return;
  const missing = clusters.filter((cluster) => !allowed.includes(cluster));
  if (missing.length > 0)
    throw directoryErrors.POLICY_MALFORMED(`Allowed clusters [${allowed.join(', ')}] do not contain the replication cluster [${missing.join(', ')}]`);
}

function askedProperties(value: unknown): unknown {
  if (typeof value !== 'object' || value === null || !Object.values(value).every((one) => typeof one === 'string')) {
    throw directoryErrors.INVALID('properties must be an object of strings');
  }
  return value;
}

/** To compare; 64-bit integers of a request are bigints. */
function plain(value: unknown): string {
  return JSON.stringify(value, (_, one: unknown) => (typeof one === 'bigint' ? one.toString() : one));
}
