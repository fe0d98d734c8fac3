import { isDeepStrictEqual } from 'node:util';
import { checkNewEntityName, issuersMax } from '@daybook/broker/internal';
import { type TopicName, topicNameOf } from '@daybook/proto';
import type { ClusterState, NamespaceState, TenantState } from './cluster-state.ts';
import { type Declaration, type Declared, type DeclaredNamespace, type DeclaredTenant, entriesOf } from './declaration.ts';
import { Draft, type Phase, type Plan, type PlanOptions, type Request, withChanges, withField } from './draft.ts';
import { checkClusters, checkKnownClusters, type Owner, planPolicies } from './plan-policies.ts';
import { planTopic, planTopicDeletion, type Surroundings } from './plan-topic.ts';

/** What the namespaces of a tenant are planned against. */
interface Tenant {
  readonly name: string;
  readonly state: TenantState | undefined;
  readonly allowedClusters: readonly string[] | undefined;
  readonly take: Surroundings['take'];
}

/** The steps from a cluster's state to a declaration, and every reason not to take them. Does no I/O. */
export async function makePlan(declaration: Declaration, cluster: ClusterState, options: PlanOptions): Promise<Plan> {
  const draft = new Draft(cluster, options);
  for (const [name, declared] of declaration) {
    if (cluster.isSuperuser || cluster.tenants.has(name)) await planTenant(draft, name, declared);
    else draft.refuse(declared.line, `tenant ${name} needs a superuser or one of its admins, and only a superuser can create it`);
  }
  return draft.plan;
}

async function planTenant(draft: Draft, name: string, declared: Declared<DeclaredTenant>): Promise<void> {
  const state = draft.cluster.tenants.get(name);
  const { namespaces, quotas } = declared.value;
  const allowedClusters = planTenantInfo(draft, name, declared, state);
  const present = state?.quotas ?? new Map<string, number>();
  const changes = draft.changes(quotas, present);
  const limits = withChanges(present, changes);
  for (const change of changes) {
    const subject = `quota ${change.key} of tenant ${name}`;
    draft.needsSuperuser(change.line, subject);
    draft.change('tenants', subject, change, (after) => ['PUT', `tenants/${name}/quotas`, withField(change.key, after)]);
  }
  planIssuers(draft, name, declared.value, state?.issuers ?? new Map());
  const counters = new Map<string, Counter>();
  const take: Tenant['take'] = (quota, count, line) => {
    const counter = counters.get(quota) ?? counterOf(draft, `the quota ${quota} of tenant ${name}`, state?.usage.get(quota) ?? 0, limits.get(quota));
    counters.set(quota, counter);
    counter(count, line);
  };
  const tenant: Tenant = { name, state, allowedClusters, take };
  for (const [local, namespace] of entriesOf(namespaces)) await planNamespace(draft, tenant, local, namespace);
  const pruned = draft.prunedIn({ name, line: declared.line }, 'namespaces', namespaces, [...(state?.namespaces.keys() ?? [])]);
  for (const { key, line } of pruned) planNamespaceDeletion(draft, tenant, key, line);
  for (const [local, { clusters }] of state?.namespaces ?? []) {
    const isChanging = entriesOf(namespaces).get(local)?.value.clusters !== undefined || pruned.some(({ key }) => key === local);
    const used = clusters.find((cluster) => state?.info?.allowedClusters.includes(cluster) && !allowedClusters?.includes(cluster));
    if (used !== undefined && !isChanging)
      draft.refuse(declared.value.allowedClusters?.line ?? declared.line, `namespace ${name}/${local} still uses the cluster ${used}`);
  }
}

/** Users get in only when their topics exist. */
function planIssuers(draft: Draft, tenant: string, { issuers }: DeclaredTenant, present: ReadonlyMap<string, string>): void {
  let count = present.size;
  for (const { key, line, before, after } of draft.changes(issuers, present)) {
    const text = `issuer ${key} of tenant ${tenant}`;
    const path = `tenants/${tenant}/issuers/${key}`;
    if (after === undefined) draft.add('deletions', { line, sign: '-', text, request: ['DELETE', path] });
    else if (before !== undefined) draft.refuse(line, `${text} exists with another key: declare the new key under a new name`);
    else if (++count > issuersMax) draft.refuse(line, `a tenant may have at most ${issuersMax} issuers`);
    else draft.add('grants', { line, sign: '+', text, request: ['PUT', path, { publicKey: after }] });
  }
}

type Counter = (addedCount: number, line: number) => void;

/** Refuses the first addition beyond a limit. Deletions run last, so they make no room. */
function counterOf(draft: Draft, subject: string, usedCount: number, limit: unknown): Counter {
  let count = usedCount;
  let isRefused = false;
  return (addedCount, line) => {
    count += addedCount;
    if (isRefused || addedCount === 0 || !(Number(limit) > 0 && count > Number(limit))) return;
    isRefused = true;
    draft.refuse(line, `this exceeds ${subject}: ${count} of ${limit}`);
  };
}

/** Returns the allowed clusters afterwards, if the caller can know them. */
function planTenantInfo(
  draft: Draft,
  name: string,
  { line, value }: Declared<DeclaredTenant>,
  state: TenantState | undefined,
): Tenant['allowedClusters'] {
  const { adminRoles: roles, allowedClusters: clusters } = value;
  const path = `tenants/${name}`;
  if (roles !== undefined) draft.needsSuperuser(roles.line, `declaring the adminRoles of tenant ${name}`);
  if (clusters !== undefined) draft.needsSuperuser(clusters.line, `declaring the allowedClusters of tenant ${name}`);
  if (clusters !== undefined) checkKnownClusters(draft, clusters.line, clusters.value);
  let info = state?.info;
  if (state === undefined) {
    // Admins may create topics, so they get their role after the declared ones exist.
    const hasTopics = [...entriesOf(value.namespaces).values()].some((namespace) => entriesOf(namespace.value.topics).size > 0);
    info = { adminRoles: hasTopics ? [] : (roles?.value ?? []), allowedClusters: clusters?.value ?? [draft.cluster.clusterName] };
    draft.check(line, `tenant ${name}`, () => checkNewEntityName('Tenant', name));
    draft.add('tenants', { line, sign: '+', text: `tenant ${name}: ${JSON.stringify(info)}`, request: ['PUT', path, info] });
  }
  if (info === undefined) return undefined;
  let planned = info;
  const change = (phase: Phase, key: keyof typeof planned, at: number, after: readonly string[]): void => {
    if (isDeepStrictEqual(planned[key], after)) return;
    draft.change(
      phase,
      `${key} of tenant ${name}`,
      { key, line: at, before: planned[key], after },
      (list): Request => ['POST', path, withField(key, list)],
    );
    planned = { ...planned, [key]: after };
  };
  if (roles !== undefined) change('grants', 'adminRoles', roles.line, roles.value);
  if (clusters !== undefined) {
    // Namespaces need a new cluster first, and must stop using an old one first.
    change('tenants', 'allowedClusters', clusters.line, [...new Set([...planned.allowedClusters, ...clusters.value])].sort());
    change('tenantClusters', 'allowedClusters', clusters.line, clusters.value);
  }
  return planned.allowedClusters;
}

async function planNamespace(draft: Draft, tenant: Tenant, local: string, { line, value: namespace }: Declared<DeclaredNamespace>): Promise<void> {
  const state = tenant.state?.namespaces.get(local);
  const name = `${tenant.name}/${local}`;
  const path = `namespaces/${name}`;
  const owner: Owner = { level: 'namespace', name, path, state };
  if (state === undefined) {
    draft.check(line, `namespace ${name}`, () => checkNewEntityName('Namespace', local));
    tenant.take('maxNamespaces', 1, line);
    draft.add('newNamespaces', { line, sign: '+', text: `namespace ${name}`, request: ['PUT', path] });
  }
  const allowed = { ofTenant: tenant.allowedClusters, ofNamespace: state?.allowedClusters ?? [] };
  const before = state?.clusters ?? [draft.cluster.clusterName];
  const clusters = { key: 'clusters', line: namespace.clusters?.line ?? line, before, after: namespace.clusters?.value ?? before };
  if (state === undefined || namespace.clusters !== undefined) checkClusters(draft, owner, clusters, allowed);
  const policies = planPolicies(draft, owner, namespace.policies);
  if (!isDeepStrictEqual(before, clusters.after))
    draft.change('namespaces', `clusters of ${name}`, clusters, (list) => ['POST', `${path}/replication`, list]);
  // Restrictions precede the grants that they narrow.
  for (const change of draft.changes(namespace.subscriptionRoles, state?.subscriptionRoles ?? new Map())) {
    const route = `${path}/permissions/subscription/${encodeURIComponent(change.key)}`;
    draft.change('namespaces', `roles of subscription ${change.key} in ${name}`, change, (roles = []) => ['POST', route, roles]);
  }
  draft.grants(owner, draft.changes(namespace.grants, state?.grants ?? new Map()));

  const topicsMax = policies.after.max_topics_per_namespace ?? draft.cluster.brokerPolicies.max_topics_per_namespace;
  const countTopics = counterOf(draft, `maxTopicsPerNamespace of ${name}`, state?.topicsCount ?? 0, topicsMax);
  const take: Tenant['take'] = (quota, count, at) => {
    if (quota === 'maxTopics') countTopics(count, at);
    tenant.take(quota, count, at);
  };
  const declared = entriesOf(namespace.topics);
  const topicNamed = (topic: string): TopicName => topicNameOf('persistent', tenant.name, local, topic);
  for (const [topic, one] of declared) await planTopic(draft, topicNamed(topic), one, { state, policies, clusters, allowed, take });
  if (state === undefined) return;
  // Clients create these for a declared topic, and they hold the messages that failed.
  const holdsLetters = (topic: string): boolean =>
    /-(DLQ|RETRY)$/.test(topic) && [...declared.keys()].some((original) => topic.startsWith(`${original}-`));
  for (const { key, line: at } of draft.prunedIn({ name, line }, 'topics', namespace.topics, state.topicNames))
    if (!holdsLetters(key) && state.topics.has(key)) planTopicDeletion(draft, topicNamed(key), at, { state, clusters: clusters.after });
}

function planNamespaceDeletion(draft: Draft, tenant: Tenant, local: string, line: number): void {
  const state = tenant.state?.namespaces.get(local) as NamespaceState;
  const name = `${tenant.name}/${local}`;
  for (const topic of state.unmanagedTopics)
    draft.refuse(line, `namespace ${name} cannot be pruned while it has ${topic}: delete that with "daybook admin"`);
  for (const topic of state.topicNames)
    planTopicDeletion(draft, topicNameOf('persistent', tenant.name, local, topic), line, { state, clusters: state.clusters });
  draft.delete(line, `namespace ${name}`, `namespaces/${name}`, state);
}
