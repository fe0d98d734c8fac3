import { isDeepStrictEqual } from 'node:util';
import { type Policy, policyTable } from '@daybook/broker/policies';
import { ClientError, topicPath } from '@daybook/client';
import { parseTopicName } from '@daybook/proto';
import { forEachOf } from '@daybook/runtime';
import { digestOf, type Request } from './record.ts';
import { isLockedOut } from './redirect.ts';
import { pathOf, type Side } from './sides.ts';
import { storedLog } from './source-log.ts';

/* Policies, grants and properties, each with the requests that set and remove it on Daybook. */

type Json = Readonly<Record<string, unknown>>;
type ByName<T> = Readonly<Record<string, T>> | undefined;

interface Setting {
  readonly value: unknown;
  readonly set: Request;
  readonly unset: Request;
}

/** What one side has for a tenant, namespace or topic. */
export class Settings {
  readonly byName = new Map<string, Setting>();
  /** What Daybook cannot take over, each with the reason. No values, which may be secret. */
  readonly leftOut: string[] = [];

  /** They stand for the values in the migration's record, which must not hold secrets. */
  get digests(): string[] {
    return Array.from(this.byName, ([name, { value }]) => settingDigest(name, value)).sort();
  }

  add(name: string, value: unknown, set: Request, unset: Request = ['DELETE', set[1]]): void {
    this.byName.set(name, { value, set, unset });
  }

  addProperties(path: string, properties: ByName<string>, unset: (key: string) => string): void {
    for (const [key, value] of Object.entries(properties ?? {}))
      this.add(`property ${key}`, value, ['PUT', `${path}/properties`, { [key]: value }], ['DELETE', `${path}/${unset(encodeURIComponent(key))}`]);
  }

  addGrants(label: string, path: string, byRole: ByName<readonly string[]>): void {
    for (const [role, actions] of Object.entries(byRole ?? {}))
      this.add(`${label} ${role}`, [...actions].sort(), ['POST', `${path}/permissions/${encodeURIComponent(role)}`, actions]);
  }

  /** `route` is the policy's path below `path`, and `scope` a query. */
  addPolicy(
    policy: Policy,
    given: unknown,
    { path, route, cluster, scope = '' }: { path: string; route: string; cluster: string; scope?: string },
  ): void {
    if (isUnset(given, policy)) return;
    const name = scope === '' ? route : `global ${route}`;
    const why = whyLeftOut(policy, given, cluster);
    if (why !== undefined) this.leftOut.push(`${name}: ${why}`);
    if (why !== undefined || isClusterList(policy)) return;
    try {
      const value = policy.kind === undefined ? given : policy.kind.check(given, route);
      if (policy.field === 'resource_group_name')
        this.add(name, value, ['POST', `${path}/${route}/${pathOf(String(value))}`], ['DELETE', `${path}/${route}`]);
      else if (policy.field !== 'backlog_quota_map') this.add(name, value, ['POST', `${path}/${route}?${scope}`, value]);
      else
        for (const [type, quota] of Object.entries(value as Json))
          this.add(`${name} ${type}`, quota, ['POST', `${path}/backlogQuota?backlogQuotaType=${type}&${scope}`, quota]);
    } catch (error) {
      this.leftOut.push(`${name}: ${(error as Error).message}`);
    }
  }
}

function settingDigest(name: string, value: unknown): string {
  const canonical = (_key: string, one: unknown): unknown => {
    if (typeof one === 'bigint') return String(one);
    return typeof one === 'object' && one !== null && !Array.isArray(one)
      ? Object.fromEntries(Object.entries(one).sort(([a], [b]) => (a < b ? -1 : 1)))
      : one;
  };
  return digestOf(JSON.stringify([name, value], canonical));
}

const isEmpty = (value: unknown): boolean => value === undefined || value === null || (typeof value === 'object' && Object.keys(value).length === 0);
const isUnset = (value: unknown, policy: Policy): boolean =>
  isEmpty(value) || value === '' || (value === policy.default && policy.field !== 'max_topics_per_namespace');
const isClusterList = ({ field }: Policy): boolean => field === 'replication_clusters' || field === 'allowed_clusters';

function whyLeftOut(policy: Policy, value: unknown, cluster: string): string | undefined {
  if (isClusterList(policy)) {
    const others = (value as string[]).filter((one) => one !== cluster);
    return others.length === 0 ? undefined : `it names the clusters ${others.join(', ')}. Set up geo-replication on Daybook after the cut-over`;
  }
  if (policy.field === 'bookieAffinityGroup') return "it names Pulsar's bookies";
  return policy.isRefused ? 'Daybook does not support it' : undefined;
}

/** Fields of a namespace that are no policy, or that are copied in another way. */
const otherFields = new Set([
  'auth_policies',
  'bundles',
  'properties',
  'deleted',
  'migrated',
  'clusterThatCanDeleteNamespace',
  'clusterDispatchRate',
]);
const clustersPolicy = policyTable.find(({ field }) => field === 'replication_clusters') as Policy;

interface AuthPolicies {
  readonly namespace_auth?: ByName<string[]>;
  readonly destination_auth?: ByName<ByName<string[]>>;
  readonly subscription_auth_roles?: ByName<string[]>;
}

export function namespaceSettings(namespace: string, policies: Json, cluster: string, isSelected: (topic: string) => boolean): Settings {
  const settings = new Settings();
  const path = `namespaces/${pathOf(namespace)}`;
  for (const [field, stored] of Object.entries(policies)) {
    const policy = field === clustersPolicy.field ? clustersPolicy : policyTable.find((one) => one.field === field && one.namespace !== undefined);
    const value = policy?.isPerCluster ? ((stored as Json | null)?.[cluster] ?? undefined) : stored;
    if (policy !== undefined) settings.addPolicy(policy, value, { path, route: policy.namespace ?? 'replication', cluster });
    else if (!otherFields.has(field) && !isEmpty(value) && value !== false) settings.leftOut.push(`${field}: Daybook does not support it`);
  }
  settings.addProperties(path, policies.properties as ByName<string>, (key) => `property/${key}`);
  const grants = (policies.auth_policies ?? {}) as AuthPolicies;
  settings.addGrants('grant to', path, grants.namespace_auth);
  for (const [topic, byRole] of Object.entries(grants.destination_auth ?? {}))
    if (isSelected(topic)) settings.addGrants(`grant on ${topic} to`, topicPath(topic), byRole);
  for (const [subscription, roles] of Object.entries(grants.subscription_auth_roles ?? {})) {
    const route = `${path}/permissions/subscription/${encodeURIComponent(subscription)}`;
    if (roles.length > 0) settings.add(`roles of subscription ${subscription}`, [...roles].sort(), ['POST', route, roles], ['POST', route, []]);
  }
  return settings;
}

const readsAtOnceMax = 4;
const ratePolicy = policyTable.find(({ topic }) => topic === 'dispatchRate') as Policy;

/** Pulsar has no route for all policies of a topic. */
export async function topicSettings(
  { calls, cluster }: Side,
  topic: string,
  subscriptions: readonly string[],
  mayHavePolicies = true,
): Promise<Settings> {
  const settings = new Settings();
  const path = topicPath(topic);
  // 405: topic policies are switched off.
  const read = (route: string): Promise<unknown> =>
    calls
      .json('GET', `${path}/${route}`)
      .catch((error: unknown) => (error instanceof ClientError && [404, 405].includes(error.status ?? 0) ? undefined : Promise.reject(error)));
  const routes = [
    ...policyTable.flatMap((policy) => (policy.topic === undefined ? [] : [{ policy, route: policy.topic }])),
    ...subscriptions.map((name) => ({ policy: ratePolicy, route: `${encodeURIComponent(name)}/dispatchRate` })),
  ];
  await forEachOf(mayHavePolicies ? routes : [], readsAtOnceMax, async ({ policy, route }) => {
    const local = await read(route);
    const global = await read(`${route}?isGlobal=true`);
    settings.addPolicy(policy, local, { path, route, cluster });
    // Some of Pulsar's routes ignore the parameter.
    if (!isDeepStrictEqual(local, global)) settings.addPolicy(policy, global, { path, route, cluster, scope: 'isGlobal=true' });
  });
  const stored = async (error: unknown): Promise<unknown> =>
    isLockedOut(error) ? (await storedLog(calls, topic))?.properties : Promise.reject(error);
  const { migrated: _mark, ...properties } = ((await read('properties').catch(stored)) ?? {}) as Record<string, string>;
  settings.addProperties(path, properties, (key) => `properties?key=${key}`);
  return settings;
}

export interface Difference {
  readonly name: string;
  /** Undefined: that side does not set it. */
  readonly source: unknown;
  readonly target: unknown;
  /** Undefined if the target keeps its value. */
  readonly request: Request | undefined;
}

/** The target keeps a value of its own, unless `overwrites`. A value whose digest is among `applied` came from the source, and follows it. */
export function differences(source: Settings, target: Settings, applied: ReadonlySet<string>, overwrites: boolean): Difference[] {
  return [...new Set([...source.byName.keys(), ...target.byName.keys()])].sort().flatMap((name) => {
    const wanted = source.byName.get(name);
    const present = target.byName.get(name);
    if (isDeepStrictEqual(wanted?.value, present?.value)) return [];
    const follows = overwrites || present === undefined || applied.has(settingDigest(name, present.value));
    return [{ name, source: wanted?.value, target: present?.value, request: follows ? (wanted?.set ?? present?.unset) : undefined }];
  });
}

/** The requests that give a topic its policies, properties and grants back after they were deleted with it. */
export async function settingRequests(side: Side, topic: string, subscriptions: readonly string[]): Promise<Request[]> {
  const settings = await topicSettings(side, topic, subscriptions);
  const { auth_policies: grants } = await side.calls.json<{ auth_policies?: AuthPolicies }>(
    'GET',
    `namespaces/${pathOf(parseTopicName(topic).namespaceName)}`,
  );
  settings.addGrants('grant to', topicPath(topic), grants?.destination_auth?.[topic]);
  return Array.from(settings.byName.values(), ({ set }) => set);
}
