import { ownRatesField } from './rates.ts';

type Policies = Record<string, unknown>;

/**
 * Topic policies with the revision at which each was last set or removed. A partitioned topic keeps one such set in its
 * record, and a partition may keep another with its exceptions. The later change wins, so a change on the topic
 * replaces the exceptions without a write to any partition. Persisted.
 */
export interface RevisedPolicies {
  readonly policies: Readonly<Policies>;
  /** By policy key. A missing key has revision 0, as do all policies that earlier releases stored. */
  readonly policyRevisions: Readonly<Record<string, number>>;
}

export const noPolicies: RevisedPolicies = { policies: {}, policyRevisions: {} };

/** The key that removes every policy. */
export const allPoliciesKey = '*';

/** Precedes the field of a global policy, which Pulsar sets for all clusters. A local policy overrides it. Persisted. */
const globalPrefix = 'global:';

/** Maps whose entries are set one at a time. */
const mapFields: readonly string[] = ['backlog_quota_map', ownRatesField].flatMap((field) => [field, globalPrefix + field]);

export function globalKey(key: string): string {
  return globalPrefix + key;
}

/** Splits stored policies by scope. */
export function policyScopes(stored: Readonly<Policies>): { local: Policies; global: Policies } {
  const scopes: { local: Policies; global: Policies } = { local: {}, global: {} };
  for (const [field, value] of Object.entries(stored)) {
    if (field.startsWith(globalPrefix)) scopes.global[field.slice(globalPrefix.length)] = value;
    else scopes.local[field] = value;
  }
  return scopes;
}

/** The topic level of the effective policies: stored local policies over global ones. */
export function resolvedPolicies(stored: Readonly<Policies>): Readonly<Policies> {
  if (!Object.keys(stored).some((field) => field.startsWith(globalPrefix))) return stored;
  const { local, global } = policyScopes(stored);
  return byField(new Map([...byKey(global), ...byKey(local)]));
}

/** A policy's key is its field, except for an entry of a map. */
export function entryKey(field: string, entry: string): string {
  return `${field}/${entry}`;
}

/** Sets one policy, or removes it if `value` is undefined. */
export function withPolicy(policies: Readonly<Policies>, key: string, value: unknown): Policies {
  if (key === allPoliciesKey) return {};
  const all = byKey(policies);
  if (mapFields.includes(key)) for (const other of all.keys()) if (other.startsWith(entryKey(key, ''))) all.delete(other);
  if (value === undefined) all.delete(key);
  else all.set(key, value);
  return byField(all);
}

/** Applies a change to the policies of a partitioned topic. */
export function revised(shared: RevisedPolicies, key: string, value: unknown): RevisedPolicies {
  const earlier = key === allPoliciesKey ? {} : shared.policyRevisions;
  return { policies: withPolicy(shared.policies, key, value), policyRevisions: { ...earlier, [key]: lastRevision(shared) + 1 } };
}

/** Applies a change to the exceptions of one partition, and drops those that the topic has replaced. */
export function withException(own: RevisedPolicies, shared: RevisedPolicies, key: string, value: unknown): RevisedPolicies {
  const policies = withPolicy(byField(exceptions(own, shared)), key, value);
  const revision = lastRevision(shared);
  return { policies, policyRevisions: revision === 0 ? {} : Object.fromEntries([...byKey(policies).keys()].map((one) => [one, revision])) };
}

/** The topic-level policies of a partition: those of its topic, with its own exceptions. */
export function partitionPolicies(own: RevisedPolicies, shared: RevisedPolicies): Policies {
  return byField(new Map([...byKey(shared.policies), ...exceptions(own, shared)]));
}

/** The policies that every partition sets, each with its most common value. A policy of a single partition does not spread. */
export function commonPolicies(partitions: readonly Readonly<Policies>[]): Policies {
  const all = partitions.map(byKey);
  const keys = [...(all[0]?.keys() ?? [])].filter((key) => all.every((policies) => policies.has(key)));
  return byField(new Map(keys.map((key) => [key, JSON.parse(mostCommon(all.map((policies) => JSON.stringify(policies.get(key)))))])));
}

function mostCommon(texts: readonly string[]): string {
  const counts = new Map<string, number>();
  for (const text of texts) counts.set(text, (counts.get(text) ?? 0) + 1);
  return [...counts].reduce((best, one) => (one[1] > best[1] ? one : best))[0];
}

function lastRevision({ policyRevisions }: RevisedPolicies): number {
  return Object.values(policyRevisions).reduce((last, revision) => Math.max(last, revision), 0);
}

function exceptions(own: RevisedPolicies, { policyRevisions }: RevisedPolicies): Map<string, unknown> {
  const changedAt = (key: string): number => Math.max(...[key, splitKey(key).field, allPoliciesKey].map((one) => policyRevisions[one] ?? 0));
  return new Map([...byKey(own.policies)].filter(([key]) => (own.policyRevisions[key] ?? 0) >= changedAt(key)));
}

export function splitKey(key: string): { field: string; entry?: string } {
  const at = key.indexOf('/');
  return at < 0 ? { field: key } : { field: key.slice(0, at), entry: key.slice(at + 1) };
}

function byKey(policies: Readonly<Policies>): Map<string, unknown> {
  const all = new Map<string, unknown>();
  for (const [field, value] of Object.entries(policies)) {
    if (!mapFields.includes(field)) all.set(field, value);
    else for (const [entry, one] of Object.entries(value ?? {})) all.set(entryKey(field, entry), one);
  }
  return all;
}

function byField(all: ReadonlyMap<string, unknown>): Policies {
  const policies: Policies = {};
  const maps = new Map<string, [string, unknown][]>();
  for (const [key, value] of all) {
    const { field, entry } = splitKey(key);
    if (entry === undefined) policies[field] = value;
    else if (maps.has(field)) maps.get(field)?.push([entry, value]);
    else maps.set(field, [[entry, value]]);
  }
  for (const [field, entries] of maps) policies[field] = Object.fromEntries(entries);
  return policies;
}
