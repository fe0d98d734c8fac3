import { deleteKey, type MetadataStore, metadataErrors, paths, type Watch } from '@daybook/metadata';
import { deleteEmptyKey, inOneSession } from '@daybook/metadata/internal';
import { parseTopicName, type TopicName } from '@daybook/proto';
import { forEachOf } from '@daybook/runtime';
import { OneAtATime } from '@daybook/runtime/internal';
import type { Issuers, TenantInfo } from '../../common/contract/broker.ts';
import { revocationScopesOf } from '../../common/contract/users.ts';
import { attemptEach } from '../../common/rules/attempt-each.ts';
import { automaticBundlesMax, bundleRanges, bundlesOf, splitBundle } from './bundles.ts';
import { deletionMarkKey, isBeingDeleted } from './deletion-mark.ts';
import { directoryErrors } from './errors.ts';
import { Grants } from './grants.ts';
import { incarnationOf, incarnationStore, unlessFenced } from './incarnation.ts';
import { StoredRecords } from './named-records.ts';
import { checkEntityName, checkNewEntityName, splitNamespaceName } from './names.ts';
import { newPolicies, type Policies, shownPolicies } from './namespace-policies.ts';
import { changeRecord, createRecord, readRecord } from './records.ts';
import { lostGrants, type RightsCopies, rolesScope, takesRightsAway, withCopies } from './role-rights.ts';
import { TopicGrants } from './topic-grants.ts';
import { policyScopes, resolvedPolicies } from './topic-policies.ts';

export interface DirectoryOptions extends RightsCopies {
  clusterName: string;
  bundlesCount: number;
  topics: NamespaceTopics;
  /** The field that identifies a new tenant or namespace. */
  newIncarnation?(): { incarnation?: string };
  newShardsId?(): string | undefined;
  /** Runs the creation of a tenant, or of a namespace of `tenant`, if the limits leave room for it. */
  admit?<T>(tenant: string | undefined, create: () => Promise<T>): Promise<T>;
}

/** What the end of a namespace needs to know of its topics. */
export interface NamespaceTopics {
  /** Those that exist: one that is being deleted does not. */
  list(namespaceName: string): Promise<readonly string[]>;
  /** The topic-level policies, as stored. */
  policiesOf(name: TopicName): Promise<Readonly<Policies>>;
  /** Ends deletions that something has stopped. No topic can be made in the namespace meanwhile. */
  finishDeletionsIn(namespaceName: string, store: MetadataStore): Promise<void>;
}

const topicsAtOnceMax = 16;

/** What ClusterData has when nobody says otherwise. */
export const clusterDefaults = {
  brokerClientTlsEnabled: false,
  tlsAllowInsecureConnection: false,
  brokerClientTlsEnabledWithKeyStore: false,
  brokerClientTlsTrustStoreType: 'JKS',
  brokerClientTlsKeyStoreType: 'JKS',
  brokerClientSslFactoryPlugin: 'org.apache.pulsar.common.util.DefaultPulsarSslFactory',
} as const;

/**
 * Clusters, tenants and namespaces as JSON records at Pulsar's paths. Nothing is kept in memory: any broker may change them.
 *
 * A namespace is deleted in steps. It is marked first and does not exist from then on; whoever comes across the mark afterwards goes on.
 */
export class StoredDirectory {
  readonly #store: MetadataStore;
  readonly #options: DirectoryOptions;
  readonly resourceGroups: StoredRecords;
  readonly resourceQuotas: StoredRecords;
  /** Where bundles (`tenant/namespace/0x..._0x...`) are to be served, as `{brokerId}`; for all others their hash decides. */
  readonly bundlePlaces: StoredRecords;
  /** The dead-letter topics on which a redrive may be running. */
  readonly redrives: StoredRecords;
  /** By name the namespaces that are in an anti-affinity group, or were: nobody has to look through all of them. */
  readonly #grouped: StoredRecords;
  readonly topicGrants: TopicGrants;
  /** By namespace. Concurrent changes of grants take turns, so that they do not starve each other on its record. */
  readonly #granting = new OneAtATime();

  constructor(store: MetadataStore, options: DirectoryOptions) {
    this.#store = store;
    this.resourceGroups = new StoredRecords(store, paths.resourceGroups);
    this.resourceQuotas = new StoredRecords(store, paths.resourceQuotas);
    this.bundlePlaces = new StoredRecords(store, paths.bundlePlaces);
    this.redrives = new StoredRecords(store, paths.redrives);
    this.#grouped = new StoredRecords(store, paths.antiAffinity);
    this.topicGrants = new TopicGrants({ store, newShardsId: () => options.newShardsId?.() });
    this.#options = options;
  }

  async clusters(): Promise<string[]> {
    return (await this.#store.children(paths.clusters)).filter((name) => name !== 'global');
  }

  async cluster(name: string): Promise<Record<string, unknown> | undefined> {
    checkEntityName('Cluster', name);
    return (await readRecord(this.#store, paths.cluster(name)))?.record;
  }

  /** Calls `listener` when the cluster's record may have changed. */
  watchCluster(name: string, listener: () => void): Watch {
    return this.#store.watch(paths.cluster(name), listener);
  }

  async createCluster(name: string, data: Record<string, unknown>): Promise<void> {
    checkNewEntityName('Cluster', name);
    if (!(await createRecord(this.#store, paths.cluster(name), clusterRecord(data)))) throw directoryErrors.CLUSTER_EXISTS();
  }

  async updateCluster(name: string, data: Record<string, unknown>): Promise<void> {
    checkEntityName('Cluster', name);
    if (!(await changeRecord(this.#store, paths.cluster(name), () => clusterRecord(data)))) throw directoryErrors.CLUSTER_NOT_FOUND();
  }

  /** `DIRECTORY_CLUSTER_IN_USE` while tenants or namespaces name it. */
  async deleteCluster(name: string): Promise<void> {
    if ((await this.cluster(name)) === undefined) throw directoryErrors.CLUSTER_NOT_FOUND();
    for (const tenant of await this.tenants()) {
      if ((await this.tenant(tenant))?.allowedClusters.includes(name)) throw directoryErrors.CLUSTER_IN_USE(`tenant ${tenant}`);
      for (const namespaceName of await this.namespaces(tenant)) {
        const clusters = (await this.namespace(namespaceName))?.replication_clusters;
        if (Array.isArray(clusters) && clusters.includes(name)) throw directoryErrors.CLUSTER_IN_USE(`namespace ${namespaceName}`);
      }
    }
    for (const records of [this.failureDomains(name), this.isolationRules(name)]) {
      for (const one of Object.keys(await records.all())) await records.delete(one);
    }
    for (const parent of [paths.failureDomains(name), paths.isolationRules(name)]) await deleteEmptyKey(this.#store, parent);
    await this.#store.delete(paths.cluster(name), 'any');
  }

  /** The other clusters to which a topic, partition or partitioned topic is replicated, by its stored policies. */
  async remoteClustersOf(name: TopicName): Promise<string[]> {
    const allowed = (await this.tenant(name.tenant))?.allowedClusters.filter((cluster) => cluster !== this.#options.clusterName) ?? [];
    if (allowed.length === 0 || name.domain !== 'persistent') return [];
    const own = texts(resolvedPolicies(await this.#options.topics.policiesOf(name)).replication_clusters);
    const listed = own.length > 0 ? own : texts((await this.namespace(name.namespaceName))?.replication_clusters);
    return allowed.filter((cluster) => listed.includes(cluster));
  }

  /** The topic-level policies of a topic, partition or partitioned topic, without loading it. */
  topicPolicies(name: TopicName): Promise<Readonly<Policies>> {
    return this.#options.topics.policiesOf(name);
  }

  /** Brokers that fail together. */
  failureDomains(cluster: string): StoredRecords {
    return new StoredRecords(this.#store, paths.failureDomains(cluster));
  }

  /** Which brokers serve which namespaces. */
  isolationRules(cluster: string): StoredRecords {
    return new StoredRecords(this.#store, paths.isolationRules(cluster));
  }

  async tenants(): Promise<string[]> {
    return this.#store.children(paths.tenants);
  }

  async tenant(name: string): Promise<TenantInfo | undefined> {
    checkEntityName('Tenant', name);
    const found = await readRecord(this.#store, paths.tenant(name));
    if (found === undefined) return undefined;
    const { adminRoles, allowedClusters, issuers } = found.record;
    return { adminRoles: texts(adminRoles), allowedClusters: texts(allowedClusters), ...(issuers !== undefined && { issuers: issuers as Issuers }) };
  }

  /** By compare-and-set. */
  async updateIssuers(name: string, change: (issuers: Issuers) => Issuers): Promise<void> {
    checkEntityName('Tenant', name);
    const changed = (record: Record<string, unknown>) => ({ ...record, issuers: change((record.issuers ?? {}) as Issuers) });
    if (!(await changeRecord(this.#store, paths.tenant(name), changed))) throw directoryErrors.TENANT_NOT_FOUND(name);
  }

  async createTenant(name: string, info: TenantInfo): Promise<void> {
    checkNewEntityName('Tenant', name);
    await this.#checkTenantInfo(info);
    if (!(await this.#create(undefined, paths.tenant(name), tenantRecord(info)))) throw directoryErrors.TENANT_EXISTS();
  }

  /** `check` sees what the update replaces, and may refuse it. */
  async updateTenant(name: string, info: TenantInfo, check?: (before: TenantInfo) => void): Promise<void> {
    const before = await this.tenant(name);
    if (before === undefined) throw directoryErrors.TENANT_NOT_FOUND(name);
    await this.#checkTenantInfo(info);
    const removed = before.allowedClusters.filter((cluster) => !info.allowedClusters.includes(cluster));
    if (removed.length > 0) await this.#checkUnused(name, removed);
    await withCopies(this.#options, [rolesScope(name)], async (takesFrom) => {
      const changed = (record: Record<string, unknown>): Record<string, unknown> => {
        check?.({ adminRoles: texts(record.adminRoles), allowedClusters: texts(record.allowedClusters) });
        if (texts(record.adminRoles).some((role) => !info.adminRoles.includes(role))) takesFrom(rolesScope(name));
        return { ...record, ...tenantRecord(info) };
      };
      if (!(await changeRecord(this.#store, paths.tenant(name), changed))) throw directoryErrors.TENANT_NOT_FOUND(name);
    });
  }

  /** Of a tenant, or of a namespace (`tenant/namespace`). Undefined if it does not exist. */
  async incarnationOf(name: string): Promise<string | undefined> {
    const found = await readRecord(this.#store, name.includes('/') ? paths.namespace(name) : paths.tenant(name));
    return found === undefined || found.record.deleted === true ? undefined : incarnationOf(found.record);
  }

  /** Refuses new namespaces in a tenant, or new topics in a namespace, for good. False if that incarnation is gone. */
  markForDeletion(name: string, incarnation: string, nowMs: number): Promise<boolean> {
    return changeRecord(this.#store, name.includes('/') ? paths.namespace(name) : paths.tenant(name), (record) =>
      incarnationOf(record) === incarnation ? { [deletionMarkKey]: Math.floor(nowMs), ...record } : undefined,
    );
  }

  /** `DIRECTORY_TENANT_NOT_EMPTY`. */
  deleteTenant(name: string, wanted?: string): Promise<void> {
    return inOneSession(this.#store, async (view) => {
      checkEntityName('Tenant', name);
      const incarnation = await this.incarnationOf(name);
      if (incarnation === undefined || incarnation !== (wanted ?? incarnation)) throw directoryErrors.TENANT_NOT_FOUND(name);
      const store = incarnationStore(view, paths.tenant(name), incarnation);
      await this.#finishDeletionsOf(name);
      const { adminRoles = [], issuers = {} } = (await this.tenant(name)) ?? {};
      const hasRights = adminRoles.length + Object.keys(issuers).length > 0;
      if (hasRights) await this.#options.revoking?.(rolesScope(name));
      const besides = [paths.tenantQuota(name), ...revocationScopesOf(name).map(paths.revokedUsers)];
      const found = await Promise.all(besides.map((path) => store.get(path)));
      try {
        for (const parent of paths.parentsOfTenant(name)) await deleteEmptyKey(store, parent);
        // Its namespaces are children of the record: the store itself refuses while there is one, also one made this moment.
        await store.delete(paths.tenant(name), 'any');
      } catch (error) {
        if (metadataErrors.NOT_EMPTY.is(error)) throw directoryErrors.TENANT_NOT_EMPTY(name, { cause: error });
        if (metadataErrors.NOT_FOUND.is(error) || metadataErrors.FENCED.is(error)) throw directoryErrors.TENANT_NOT_FOUND(name, { cause: error });
        throw error;
      }
      // A tenant that is created meanwhile may have set its own.
      for (const [index, one] of found.entries()) if (one !== undefined) await deleteKey(view, besides[index] as string, one.version);
      if (hasRights) await this.#options.revoked?.(rolesScope(name));
    });
  }

  /** `tenant/namespace`, sorted; `DIRECTORY_TENANT_NOT_FOUND`. */
  async namespaces(tenant: string): Promise<string[]> {
    if ((await this.tenant(tenant)) === undefined) throw directoryErrors.TENANT_NOT_FOUND(tenant);
    const names = (await this.#store.children(paths.tenant(tenant))).map((namespace) => `${tenant}/${namespace}`);
    const exists = await Promise.all(names.map(async (name) => (await this.namespace(name)) !== undefined));
    return names.filter((_, index) => exists[index]);
  }

  /** The names of all namespaces, or of one tenant's, without reading their records. Some may have just been deleted. */
  async namespaceNames(tenant?: string): Promise<string[]> {
    const names: string[] = [];
    await forEachOf(tenant === undefined ? await this.tenants() : [tenant], topicsAtOnceMax, async (one) => {
      for (const namespace of await this.#store.children(paths.tenant(one))) names.push(`${one}/${namespace}`);
    });
    return names.sort();
  }

  /** Pulsar's Policies object (2.5.3) as stored, or undefined. */
  async namespace(namespaceName: string): Promise<Policies | undefined> {
    const policies = await this.storedPolicies(namespaceName);
    return policies?.deleted === true ? undefined : policies;
  }

  /** Also of a namespace that is being deleted: `deleted` is true then. */
  async storedPolicies(namespaceName: string): Promise<Policies | undefined> {
    splitNamespaceName(namespaceName);
    const found = await readRecord(this.#store, paths.namespace(namespaceName));
    return found === undefined ? undefined : shownPolicies(found.record);
  }

  /** Of each anti-affinity group its namespaces, with their bundles. */
  async antiAffinityGroups(): Promise<Map<string, Map<string, string[]>>> {
    const groups = new Map<string, Map<string, string[]>>();
    for (const name of Object.keys(await this.#grouped.all())) {
      const policies = await this.namespace(name);
      // Not one that has left its group: it may be joining another one right now.
      if (policies === undefined) await this.#grouped.delete(name);
      const group = groupIn(policies);
      if (group !== undefined)
        groups.set(group, (groups.get(group) ?? new Map()).set(name, bundleRanges(bundlesOf(policies, this.#options.bundlesCount))));
    }
    return groups;
  }

  /** With `inheritsGroup`, it joins a resource group if all namespaces of its tenant are in one, or the last one was. */
  async createNamespace(namespaceName: string, asked: Policies, { inheritsGroup } = { inheritsGroup: false }): Promise<void> {
    const { tenant, namespace } = splitNamespaceName(namespaceName);
    checkNewEntityName('Namespace', namespace);
    const info = await this.tenant(tenant);
    if (info === undefined) throw directoryErrors.TENANT_NOT_FOUND(tenant);
    if (isBeingDeleted((await readRecord(this.#store, paths.tenant(tenant)))?.record)) throw directoryErrors.BEING_DELETED(`Tenant ${tenant}`);
    const policies = newPolicies(asked, { ...this.#options, tenant, allowedClusters: info.allowedClusters });
    await this.#finishIfMarked(namespaceName);
    const group = inheritsGroup ? await this.#inheritedGroup(tenant) : undefined;
    if (group !== undefined) policies.resource_group_name = group;
    const existing = await this.namespace(namespaceName);
    if (isBeingDeleted(existing)) throw directoryErrors.BEING_DELETED(`Namespace ${namespaceName}`);
    if (existing !== undefined) throw directoryErrors.NAMESPACE_EXISTS();
    if (!(await this.#create(tenant, paths.namespace(namespaceName), await this.topicGrants.storable(namespaceName, policies))))
      throw directoryErrors.NAMESPACE_EXISTS();
    if (groupIn(policies) !== undefined) await this.#grouped.set(namespaceName, {});
  }

  /** False if the record exists, also at a limit. */
  async #create(tenant: string | undefined, path: string, record: object): Promise<boolean> {
    const create = (): Promise<boolean> => createRecord(this.#store, path, { ...record, ...this.#options.newIncarnation?.() });
    if (this.#options.admit === undefined) return create();
    return (await readRecord(this.#store, path)) === undefined && this.#options.admit(tenant, create);
  }

  async #inheritedGroup(tenant: string): Promise<string | undefined> {
    let group: unknown;
    for (const part of await this.#store.children(paths.tenant(tenant))) {
      const policies = await this.namespace(`${tenant}/${part}`);
      if (policies !== undefined && typeof policies.resource_group_name !== 'string') return undefined;
      group ??= policies?.resource_group_name;
    }
    group ??= (await readRecord(this.#store, paths.tenant(tenant)))?.record.lastResourceGroup;
    return typeof group === 'string' && (await this.resourceGroups.get(group)) !== undefined ? group : undefined;
  }

  /** Otherwise a tenant's admin could leave the group by deleting every namespace and creating a new one. */
  async #rememberGroup(namespaceName: string, { resource_group_name: lastResourceGroup }: Policies): Promise<void> {
    const path = paths.tenant(splitNamespaceName(namespaceName).tenant);
    if ((await readRecord(this.#store, path))?.record.lastResourceGroup === lastResourceGroup) return;
    await changeRecord(this.#store, path, (record) => ({ ...record, lastResourceGroup }));
  }

  /** Also makes room in its record. */
  async #prepareUpdate(namespaceName: string): Promise<void> {
    const policies = await this.namespace(namespaceName);
    if (policies !== undefined) return this.topicGrants.moveIfLarge(namespaceName, policies);
    const isTenant = (await this.tenant(splitNamespaceName(namespaceName).tenant)) !== undefined;
    throw directoryErrors.NAMESPACE_NOT_FOUND(isTenant ? 'Namespace' : 'Tenant');
  }

  /** By compare-and-set: `change` may run more than once. What is undefined goes. `DIRECTORY_NAMESPACE_NOT_FOUND`. */
  async updateNamespace(namespaceName: string, change: (policies: Policies) => Policies): Promise<void> {
    await this.#prepareUpdate(namespaceName);
    let changed: Policies = {};
    await withCopies(this.#options, [rolesScope(namespaceName)], async (takesFrom) => {
      const changing = (policies: Policies): Policies => {
        changed = change(policies);
        if (takesRightsAway(policies, changed)) takesFrom(rolesScope(namespaceName));
        return changed;
      };
      if (!(await changeRecord(this.#store, paths.namespace(namespaceName), changing))) throw directoryErrors.NAMESPACE_NOT_FOUND();
    });
    if (groupIn(changed) !== undefined) await this.#grouped.set(namespaceName, {});
  }

  /** False if the bundle no longer exists, or the namespace would get too many. */
  splitAutomatically(namespaceName: string, range: string, hashes: readonly number[]): Promise<boolean> {
    return changeRecord(this.#store, paths.namespace(namespaceName), (policies) => {
      const bundles = bundlesOf(policies, this.#options.bundlesCount);
      const isPossible = !policies.deleted && bundles.numBundles + hashes.length <= automaticBundlesMax && bundleRanges(bundles).includes(range);
      return isPossible ? { ...policies, bundles: splitBundle(bundles, range, hashes) } : undefined;
    });
  }

  /** Changes the grants on each item's topic, by compare-and-set. `change` returns nothing to leave them. */
  async updateTopicGrants<T extends { readonly topic: string }>(
    namespaceName: string,
    items: readonly T[],
    change: (policies: Readonly<Policies>, item: T) => Readonly<Policies> | undefined,
  ): Promise<void> {
    const scopes = items.map(({ topic }) => rolesScope(namespaceName, topic));
    await withCopies(this.#options, scopes, (takesFrom) => {
      const changing: typeof change = (before, item) => {
        const after = change(before, item);
        const [old, now] = [before, after ?? before].map((policies) => new Grants(policies).ofTopics[item.topic]);
        if (lostGrants(old, now).length > 0) takesFrom(rolesScope(namespaceName, item.topic));
        return after;
      };
      return this.#granting.run(namespaceName, async () => {
        await this.#prepareUpdate(namespaceName);
        await this.topicGrants.update(namespaceName, items, changing);
      });
    });
  }

  async hasTopicGrants({ namespaceName, full }: TopicName): Promise<boolean> {
    const policies = await this.topicGrants.merged(namespaceName, (await this.storedPolicies(namespaceName)) ?? {}, full);
    return new Grants(policies).withoutTopic(full) !== undefined;
  }

  async revokeTopicGrants(name: TopicName, store = this.#store): Promise<void> {
    if (!(await this.hasTopicGrants(name))) return;
    await this.#options.revoking?.(rolesScope(name.namespaceName, name.full));
    const revoke = (policies: Readonly<Policies>) => new Grants(policies).withoutTopic(name.full);
    await this.#granting
      .run(name.namespaceName, () => this.topicGrants.update(name.namespaceName, [{ topic: name.full }], revoke, store))
      .catch((error: unknown) => (directoryErrors.NAMESPACE_NOT_FOUND.is(error) ? undefined : Promise.reject(error)));
    await this.#options.revoked?.(rolesScope(name.namespaceName, name.full));
  }

  /** `DIRECTORY_NAMESPACE_NOT_FOUND`, `DIRECTORY_NAMESPACE_NOT_EMPTY`. */
  deleteNamespace(namespaceName: string, wanted?: string): Promise<void> {
    return inOneSession(this.#store, async (store) => {
      splitNamespaceName(namespaceName);
      const path = paths.namespace(namespaceName);
      const before = (await readRecord(store, path))?.record;
      const incarnation = wanted ?? incarnationOf(before ?? {});
      if (before === undefined || before.deleted === true || incarnationOf(before) !== incarnation) throw directoryErrors.NAMESPACE_NOT_FOUND();
      await this.#checkNoTopics(namespaceName);
      await this.#rememberGroup(namespaceName, before);
      if (new Grants(before).hasAny) await this.#options.revoking?.(rolesScope(namespaceName));
      if (!(await changeRecord(store, path, marking(incarnation, true)))) throw directoryErrors.NAMESPACE_NOT_FOUND();
      await this.#finishDeletion(namespaceName, store, incarnation).catch(unlessFenced);
    });
  }

  /** Goes on with deletions of namespaces that something has stopped. To be called now and then, by one broker of a cluster. */
  async finishDeletions(): Promise<void> {
    await attemptEach(await this.tenants(), (tenant) => this.#finishDeletionsOf(tenant));
  }

  async #finishDeletionsOf(tenant: string): Promise<void> {
    await attemptEach(await this.#store.children(paths.tenant(tenant)), (namespace) => this.#finishIfMarked(`${tenant}/${namespace}`));
  }

  #finishIfMarked(namespaceName: string): Promise<void> {
    return inOneSession(this.#store, async (store) => {
      const record = (await readRecord(store, paths.namespace(namespaceName)))?.record;
      if (record?.deleted === true) await this.#finishDeletion(namespaceName, store, incarnationOf(record)).catch(unlessFenced);
    });
  }

  /** The namespace is marked, so that no topic is made in it any more. One that was being made at that moment is seen now, and the namespace stays. */
  async #finishDeletion(namespaceName: string, view: MetadataStore, incarnation: string): Promise<void> {
    const path = paths.namespace(namespaceName);
    const store = incarnationStore(view, path, incarnation);
    try {
      await this.#checkNoTopics(namespaceName);
    } catch (error) {
      await changeRecord(view, path, marking(incarnation, false));
      throw error;
    }
    await this.#options.topics.finishDeletionsIn(namespaceName, store);
    await this.topicGrants.deleteAll(store, namespaceName);
    const places = (await store.children(paths.bundlePlaces)).map((name) => `${paths.bundlePlaces}/${name}`);
    for (const place of places) if (place.startsWith(paths.record(paths.bundlePlaces, `${namespaceName}/`))) await deleteKey(store, place);
    for (const parent of paths.parentsOfNamespace(namespaceName)) await deleteEmptyKey(store, parent);
    const found = await readRecord(store, path);
    if (found?.record.deleted !== true) return;
    if (new Grants(found.record).hasAny) await this.#options.revoked?.(rolesScope(namespaceName));
    await deleteEmptyKey(store, path, found.version);
  }

  async #checkNoTopics(namespaceName: string): Promise<void> {
    if ((await this.#options.topics.list(namespaceName)).length > 0) throw directoryErrors.NAMESPACE_NOT_EMPTY();
  }

  async #checkTenantInfo(info: TenantInfo): Promise<void> {
    if (info.allowedClusters.length === 0 || info.allowedClusters.some((name) => name.trim() === '')) {
      throw directoryErrors.INVALID('Clusters cannot be empty or blank');
    }
    if (info.adminRoles.some((role) => role !== role.trim())) {
      throw directoryErrors.INVALID('AdminRoles contains whitespace in the beginning or end.');
    }
    checkClustersExist(info.allowedClusters, await this.clusters());
  }

  async #checkUnused(tenant: string, clusters: readonly string[]): Promise<void> {
    for (const namespaceName of await this.namespaces(tenant)) {
      const used = texts((await this.namespace(namespaceName))?.replication_clusters).find((name) => clusters.includes(name));
      if (used !== undefined)
        throw directoryErrors.INVALID(`Active namespaces: the replication clusters of ${namespaceName} include ${used}, so remove it there first`);
      const { topics } = this.#options;
      await forEachOf(await topics.list(namespaceName), topicsAtOnceMax, async (full) => {
        const lists = Object.values(policyScopes(await topics.policiesOf(parseTopicName(full))));
        const cluster = lists.flatMap((policies) => texts(policies.replication_clusters)).find((name) => clusters.includes(name));
        if (cluster !== undefined) throw directoryErrors.INVALID(`The replication clusters of ${full} include ${cluster}`);
      });
    }
  }
}

export function checkClustersExist(wanted: readonly string[], known: readonly string[]): void {
  const unknown = wanted.filter((name) => !known.includes(name));
  if (unknown.length > 0) throw directoryErrors.INVALID(`Clusters do not exist: ${unknown.join(', ').slice(0, 200)}`);
}

function marking(incarnation: string, deleted: boolean): (policies: Policies) => Policies | undefined {
  return (policies) => (incarnationOf(policies) === incarnation ? { ...policies, deleted } : undefined);
}

function clusterRecord(data: Record<string, unknown>): Record<string, unknown> {
  return { ...clusterDefaults, ...Object.fromEntries(Object.entries(data).filter(([, value]) => value !== null && value !== undefined)) };
}

function tenantRecord(info: TenantInfo): Record<string, unknown> {
  return { adminRoles: [...new Set(info.adminRoles)], allowedClusters: [...new Set(info.allowedClusters)] };
}

function texts(value: unknown): string[] {
  return Array.isArray(value) ? value.filter((one) => typeof one === 'string') : [];
}

/** Kept as it was sent: some tools put it in quotes, and others do not. */
function groupIn(policies: Policies | undefined): string | undefined {
  const group = policies?.antiAffinityGroup;
  return typeof group === 'string' ? group.replace(/^"(.*)"$/, '$1') || undefined : undefined;
}
