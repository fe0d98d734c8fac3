import { filterProperty, isBrokersCursor, isSystemTopic, type Schema } from '@daybook/broker/internal';
import { policyTable } from '@daybook/broker/policies';
import { parseTopicName, partitionedTopicOf, type TopicName, topicNameOf, topicUrlPath } from '@daybook/proto';
import { forEachOf } from '@daybook/runtime';
import { cliErrors } from '../../common/errors.ts';
import type { ConnectionOptions } from '../../connection/connection.ts';
import { BrokerCalls, ignoring, type Surroundings, topicsAtOnceMax } from '../backup/broker-calls.ts';
import type { ClusterState, Deletable, Lists, NamespaceState, TenantState, TopicState } from './cluster-state.ts';
import { type Declaration, type DeclaredTenant, type DeclaredTopic, entriesOf, type Section, type Shape, systemTenant } from './declaration.ts';
import { type Json, readValues, slots } from './policy-slots.ts';

/* Only a successful listing says that something is absent: any failed read ends the command. */

type ByName<T> = Readonly<Record<string, T>>;

interface Access {
  readonly clusterName: string;
  readonly access?: { readonly isSuperuser: boolean; readonly tenants: readonly string[] };
}

interface Explained {
  readonly name: string;
  readonly value?: unknown;
  readonly topic?: unknown;
  readonly namespace?: unknown;
  readonly broker?: unknown;
}

interface NamespaceRecord {
  readonly replication_clusters: readonly string[];
  readonly allowed_clusters?: readonly string[];
  readonly auth_policies: {
    readonly namespace_auth: ByName<string[]>;
    readonly destination_auth: ByName<ByName<string[]>>;
    readonly subscription_auth_roles: ByName<string[]>;
  };
}

interface Stats {
  readonly storageSize: number;
  readonly publishers: readonly unknown[];
  readonly subscriptions: ByName<{
    readonly durable: boolean;
    readonly msgBacklog: number;
    readonly backlogMessages?: number;
    readonly consumers: readonly unknown[];
    readonly subscriptionProperties?: ByName<string>;
  }>;
  readonly partitions?: ByName<Stats>;
}

const sorted = (names: readonly string[]): string[] => [...new Set(names)].sort();
const listsOf = (lists: ByName<string[]>): Lists => new Map(Object.entries(lists).map(([name, list]) => [name, sorted(list)]));

/** Returns the durable subscriptions that exist on all partitions. */
function managedSubscriptions({ subscriptions, partitions = {} }: Stats, kind: Shape['kind']): [string, Stats['subscriptions'][string]][] {
  const isOnAll = (name: string): boolean => Object.values(partitions).every((part) => Object.hasOwn(part.subscriptions, name));
  return Object.entries(subscriptions).filter(
    ([name, { durable }]) => durable && !isBrokersCursor(name) && (kind !== 'partitioned' || isOnAll(name)),
  );
}

/** Reads what a declaration concerns, or without one everything that the caller administers. */
export class StateReader {
  readonly calls: BrokerCalls;
  readonly #declaration: Declaration | undefined;
  readonly #prunes: boolean;
  readonly #brokerPolicies: Record<string, unknown> = {};

  constructor(options: ConnectionOptions & { retryFor: number; prune?: boolean }, declaration: Declaration | undefined, surroundings?: Surroundings) {
    this.calls = new BrokerCalls(options, surroundings);
    this.#declaration = declaration;
    this.#prunes = options.prune === true;
  }

  async read(): Promise<ClusterState> {
    const clusters = await this.#list('clusters');
    const { clusterName, access } = await this.calls.json<Access>('GET', '/console/settings');
    if (access === undefined) throw cliErrors.NOT_DONE('the broker runs a release that does not support this command: upgrade it');
    const { isSuperuser } = access;
    const tenants = new Map<string, TenantState>();
    if (isSuperuser) {
      const settings = await this.calls.json<Json>('GET', 'brokers/configuration/runtime');
      this.#brokerPolicies.max_message_size = Number(settings.maxMessageSize);
      await this.#explain('namespace', `namespaces/${systemTenant}/system`).catch(ignoring(404));
    }
    for (const name of isSuperuser ? await this.#list('tenants') : access.tenants)
      if (this.#declaration?.has(name) ?? name !== systemTenant) tenants.set(name, await this.#tenant(name, isSuperuser));
    return { clusterName, clusters, isSuperuser, brokerPolicies: this.#brokerPolicies, tenants };
  }

  async #list(path: string): Promise<string[]> {
    const names = await this.calls.json<unknown>('GET', path);
    if (!Array.isArray(names)) throw cliErrors.NOT_DONE(`the response to GET /admin/v2/${path} is not a list`);
    return sorted(names);
  }

  async #explain(level: 'namespace' | 'topic', path: string): Promise<Explained[]> {
    const rows = await this.calls.json<Explained[]>('GET', `${path}/policies/explain`);
    for (const { name, broker } of rows) {
      const field = policyTable.find((policy) => policy[level] === name)?.field;
      if (field !== undefined && broker !== undefined) this.#brokerPolicies[field] = broker;
    }
    return rows;
  }

  /** The broker responds with 412 below feature level 5. */
  async #incarnation(path: string, isUndeclared: boolean): Promise<string | undefined> {
    if (!this.#prunes || !isUndeclared) return undefined;
    return (await this.calls.json<Deletable>('GET', `${path}/incarnation`).catch(ignoring(412)))?.incarnation;
  }

  async #tenant(name: string, isSuperuser: boolean): Promise<TenantState> {
    const declared = this.#declaration?.get(name)?.value;
    const record = isSuperuser ? await this.calls.json<NonNullable<TenantState['info']>>('GET', `tenants/${name}`) : undefined;
    const quotas = new Map(Object.entries(await this.calls.json<ByName<number>>('GET', `tenants/${name}/quotas`)));
    const issuers = new Map(Object.entries(await this.calls.json<ByName<string>>('GET', `tenants/${name}/issuers`)));
    const namespaces = new Map<string, NamespaceState>();
    for (const full of await this.#list(`namespaces/${name}`)) {
      const local = full.slice(name.length + 1);
      namespaces.set(local, await this.#namespace(name, local, declared));
    }
    const isLimited = declared !== undefined && quotas.size + entriesOf(declared.quotas).size > 0;
    const usage = isLimited ? await this.calls.json<ByName<{ used: number }>>('GET', `tenants/${name}/usage`) : {};
    const info = record && { adminRoles: sorted(record.adminRoles), allowedClusters: sorted(record.allowedClusters) };
    return { info, quotas, issuers, usage: new Map(Object.entries(usage).map(([quota, { used }]) => [quota, used])), namespaces };
  }

  async #namespace(tenant: string, namespace: string, ofTenant: DeclaredTenant | undefined): Promise<NamespaceState> {
    const name = `${tenant}/${namespace}`;
    const declared = entriesOf(ofTenant?.namespaces).get(namespace)?.value;
    const incarnation = await this.#incarnation(`namespaces/${name}`, declared === undefined && ofTenant?.namespaces !== undefined);
    const unmanagedTopics = incarnation === undefined ? [] : await this.#list(`non-persistent/${name}/partitioned`);
    const record = await this.calls.json<NamespaceRecord>('GET', `namespaces/${name}`);
    const rows = await this.#explain('namespace', `namespaces/${name}`);
    const stored = (await this.#list(`persistent/${name}`)).map(parseTopicName);
    const kinds = new Map<string, Shape['kind']>();
    for (const topic of stored) if (!isSystemTopic(topic) && topic.partition === undefined) kinds.set(topic.local, 'plain');
    for (const full of await this.#list(`persistent/${name}/partitioned`)) kinds.set(parseTopicName(full).local, 'partitioned');
    for (const full of await this.#list(`scalable/${name}`)) kinds.set(parseTopicName(full).local, 'scalable');
    // A topic can have the name of a partition without being one.
    const strays = stored.filter((topic) => topic.partition !== undefined && (kinds.get(partitionedTopicOf(topic).local) ?? 'plain') === 'plain');

    const isWhole = ofTenant === undefined || (this.#prunes && (declared === undefined ? ofTenant.namespaces : declared.topics) !== undefined);
    const wanted = entriesOf(declared?.topics);
    const topics = new Map<string, TopicState>();
    const schemas = new Map<string, Schema[]>();
    await forEachOf(new Set([...wanted.keys(), ...(isWhole ? kinds.keys() : [])]), topicsAtOnceMax, async (local) => {
      const topic = topicNameOf('persistent', tenant, namespace, local);
      const kind = kinds.get(local);
      const own = wanted.get(local)?.value;
      if (kind !== undefined) topics.set(local, await this.#topic(topic, kind, own));
      if (ofTenant === undefined || own?.schema !== undefined) schemas.set(local, await this.#schemas(topic));
    });
    const grants = record.auth_policies;
    return {
      incarnation,
      unmanagedTopics,
      clusters: sorted(record.replication_clusters),
      allowedClusters: record.allowed_clusters ?? [],
      policies: new Map(rows.flatMap((row) => readValues('namespace', row.name, row.namespace))),
      grants: listsOf(grants.namespace_auth),
      subscriptionRoles: listsOf(grants.subscription_auth_roles),
      topicGrants: new Map(Object.entries(grants.destination_auth).map(([topic, byRole]) => [topic, listsOf(byRole)])),
      topicNames: sorted([...kinds.keys(), ...strays.map(({ local }) => local)]),
      topicsCount: stored.length,
      topics,
      schemas,
    };
  }

  async #schemas(name: TopicName): Promise<Schema[]> {
    const path = `schemas/${name.namespaceName}/${encodeURIComponent(name.local)}/schemas`;
    return (await this.calls.json<{ getSchemaResponses: Schema[] }>('GET', path)).getSchemaResponses;
  }

  async #topic(name: TopicName, kind: Shape['kind'], declared: DeclaredTopic | undefined): Promise<TopicState> {
    const path = topicUrlPath(name);
    const incarnation = await this.#incarnation(path, declared === undefined);
    const readStats = (): Promise<Stats> => this.calls.json<Stats>('GET', `${path}/${kind === 'plain' ? 'stats' : 'partitioned-stats'}`);
    let stats = await readStats();
    const incarnations = new Map<string, string>();
    for (const [one] of managedSubscriptions(stats, kind)) {
      const id = await this.#incarnation(`${path}/subscription/${encodeURIComponent(one)}`, declared?.subscriptions?.value.has(one) === false);
      if (id !== undefined) incarnations.set(one, id);
    }
    if (incarnations.size > 0) stats = await readStats();
    const parts = Object.values(stats.partitions ?? { stats });
    const layout = kind === 'scalable' ? await this.calls.json<{ segments: ByName<Json> }>('GET', path.replace('persistent', 'scalable')) : undefined;
    const count = layout === undefined ? parts.length : Object.values(layout.segments).filter(({ state }) => state === 'ACTIVE').length;
    const lettersCount = async (): Promise<number> =>
      (await this.calls.json<{ pending: number }>('GET', `${path}/redrive`).catch(ignoring(412)))?.pending ?? 0;
    const unconsumed =
      incarnation === undefined ? undefined : await this.calls.json<{ count: number; keptBy?: string[] }>('GET', `${path}/unconsumed`);
    return {
      incarnation,
      shape: { kind, count },
      ...(await this.#topicPolicies(path, declared?.policies)),
      subscriptions: new Map(
        managedSubscriptions(stats, kind).map(([one, { consumers, msgBacklog, backlogMessages, subscriptionProperties }]) => [
          one,
          {
            incarnation: incarnations.get(one),
            consumersCount: consumers.length,
            backlogCount: backlogMessages ?? msgBacklog,
            filter: subscriptionProperties?.[filterProperty] ?? '',
          },
        ]),
      ),
      clientsCount: Object.values(stats.subscriptions).reduce((sum, { consumers }) => sum + consumers.length, stats.publishers.length),
      storedBytes: stats.storageSize,
      unconsumedCount: unconsumed?.count ?? 0,
      keptBy: unconsumed?.keptBy,
      hasDeadLetters: name.local.endsWith('-DLQ') || (declared?.policies !== undefined && (await lettersCount()) > 0),
    };
  }

  /** The explanation mixes local and global policies, hides defaults and ignores partitions, so it only selects what to read. */
  async #topicPolicies(path: string, declared: Section<unknown>): Promise<Pick<TopicState, 'policies' | 'globalPolicies' | 'unevenPolicies'>> {
    const policies = new Map<string, unknown>();
    const globalPolicies = new Map<string, unknown>();
    const unevenPolicies = new Set<string>();
    const named = new Set(Array.from(entriesOf(declared).keys(), (key) => slots.topic.get(key)?.name));
    for (const { name, topic, namespace, value } of await this.#explain('topic', path)) {
      const hidesDefault = value === false && namespace === true;
      if (topic === undefined && !hidesDefault && !named.has(name)) continue;
      for (const [scope, query] of [
        [policies, ''],
        [globalPolicies, '?isGlobal=true'],
      ] as const) {
        const found = await this.calls.json<Json | undefined>('GET', `${path}/${name}${query}`);
        const isUneven = found?.partitions !== undefined;
        if (isUneven) unevenPolicies.add(name);
        if (!isUneven || scope === policies) for (const [key, one] of readValues('topic', name, isUneven ? topic : found)) scope.set(key, one);
      }
    }
    return { policies, globalPolicies, unevenPolicies };
  }
}
