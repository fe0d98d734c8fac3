import { metadataErrors, nameOfPart, paths, type Watch } from '@daybook/metadata';
import { partitionOf, type TopicName } from '@daybook/proto';
import { casLoop } from '@daybook/runtime';
import { inOneSlice, OneAtATime } from '@daybook/runtime/internal';
import type { BrokerCore } from '../../common/contract/broker.ts';
import type { Reason } from '../../common/contract/explanation.ts';
import {
  type QuotaName,
  type QuotaValues,
  quotaErrors,
  quotaNames,
  quotaReachedText,
  storageWayOut,
  sumOfUsage,
} from '../../common/contract/quotas.ts';
import { coordinatorsTopic } from '../../common/contract/transactions.ts';
import type { StoredDirectory } from '../policies/directory.ts';
import { directoryErrors } from '../policies/errors.ts';
import { LiveRecords } from '../policies/live-records.ts';
import { encodeRecord, readRecord } from '../policies/records.ts';
import type { StoredSettings } from '../policies/shared-settings.ts';
import type { CountLimit } from './count-limits.ts';
import { StoredBytes } from './stored-bytes.ts';
import { type QuotaRecord, TenantAccount, type TenantAccountParts } from './tenant-account.ts';
import { liveCounts, liveRates } from './topic-usage.ts';
import { UsageReports } from './usage-reports.ts';

export interface TenantQuotasParts extends Omit<TenantAccountParts, 'reports'> {
  readonly broker: Pick<BrokerCore, 'partitionedTopics' | 'transactions'> & {
    readonly directory: StoredDirectory;
    readonly settings: StoredSettings;
  };
  /** The tenant's topics must apply its quotas again. */
  changed(tenant: string): void;
}

const reportMs = 1000;
/** For the quotas that refuse clients. The others only slow clients down, or do not affect a topic that exists. */
const waysOut: { readonly [Name in QuotaName]?: string } = {
  maxSubscriptions: 'delete unused subscriptions, close readers, or ask a superuser to raise the quota',
  maxConnections: 'close unused producers, consumers and readers, or ask a superuser to raise the quota',
  maxOpenTransactions: 'commit or abort open transactions, or ask a superuser to raise the quota',
  maxSchemaVersions: 'delete unused topics, force the deletion of unused schemas, or ask a superuser to raise the quota',
  maxStoredBytes: storageWayOut,
};
const refusingQuotas = Object.keys(waysOut) as QuotaName[];

/** The stored quotas of all tenants, with an account for each tenant that has any. */
export class TenantQuotas {
  readonly #parts: TenantQuotasParts;
  readonly #reports: UsageReports;
  readonly #records: LiveRecords;
  readonly #list: LiveRecords;
  readonly #accounts = new Map<string, TenantAccount>();
  /** By tenant, and for the list under the empty name. */
  readonly #watches = new Map<string, Watch>();
  /** Measuring reads all of a tenant's metadata, so each tenant gets one measurement at a time. */
  readonly #measuring = new OneAtATime();
  #isReporting = false;

  constructor(parts: TenantQuotasParts) {
    const { store } = parts;
    this.#parts = parts;
    this.#reports = new UsageReports(parts);
    this.#records = new LiveRecords({ ...parts, pathOf: paths.tenantQuota, read: async (tenant) => ({ ...(await this.#read(tenant)) }) });
    const read = async () => ({ tenants: (await store.children(paths.tenantQuotas)).flatMap((part) => nameOfPart(part) ?? []) });
    this.#list = new LiveRecords({ ...parts, pathOf: () => paths.tenantQuotas, read });
  }

  /** Resolves when the stored quotas apply. */
  async start(): Promise<void> {
    const watch = this.#list.follow('', ({ tenants }) => this.#follow(new Set(tenants as string[])));
    this.#watches.set('', watch);
    await this.#list.refresh('');
    await Promise.all([...this.#watches.keys()].map((tenant) => this.#records.refresh(tenant)));
    if (this.#accounts.size > 0) await this.#reports.read();
    for (const account of this.accounts()) account.update();
  }

  close(): void {
    for (const watch of this.#watches.values()) watch.stop();
    for (const { storage } of this.#accounts.values()) storage?.close();
  }

  /** Undefined for a tenant without quotas. */
  account(tenant: string): TenantAccount | undefined {
    return this.#accounts.get(tenant);
  }

  /** The same after checking the store: a watch may be late, and a topic or namespace that slips through stays. */
  async currentAccount(tenant: string): Promise<TenantAccount | undefined> {
    if ((await this.#read(tenant))?.changedAtMs !== this.account(tenant)?.quotas.changedAtMs) await this.#refresh(tenant);
    return this.account(tenant);
  }

  accounts(): TenantAccount[] {
    return [...this.#accounts.values()];
  }

  /** `DIRECTORY_TENANT_NOT_FOUND`. */
  async get(tenant: string): Promise<QuotaValues> {
    await this.#requireTenant(tenant);
    return valuesIn((await this.#read(tenant)) ?? {});
  }

  /** Replaces all quotas of a tenant: on this broker when it resolves, and on the others shortly. `check` sees the old ones, and may throw. */
  async set(tenant: string, quotas: QuotaValues, check?: (before: QuotaValues) => void): Promise<void> {
    const { store, clock } = this.#parts;
    const path = paths.tenantQuota(tenant);
    const isRemoval = Object.keys(quotas).length === 0;
    await this.#requireTenant(tenant);
    if (!isRemoval && tenant === coordinatorsTopic.tenant)
      throw directoryErrors.INVALID(`The tenant ${tenant} holds the brokers' own topics: it has no quotas`);
    await casLoop<QuotaRecord, number | 'absent'>({
      target: {
        name: path,
        read: () => readRecord(store, path).then((found) => ({ value: found?.record ?? {}, version: found?.version ?? 'absent' })),
        async write(record, version) {
          if (!isRemoval) return (await store.put(path, encodeRecord(record), version)).version;
          if (version !== 'absent') await store.delete(path, version);
          return 'absent';
        },
        isConflict: (error) => [metadataErrors.BAD_VERSION, metadataErrors.EXISTS, metadataErrors.NOT_FOUND].some((kind) => kind.is(error)),
      },
      transform(before) {
        check?.(valuesIn(before));
        return { ...valuesIn(quotas), changedAtMs: Math.max(Math.floor(clock.wallMs()), (before.changedAtMs ?? 0) + 1) };
      },
    });
    await this.#refresh(tenant);
  }

  /** Runs the creation of a tenant, or of a namespace of `tenant`, within its limit. */
  async admitToDirectory<T>(tenant: string | undefined, create: () => Promise<T>): Promise<T> {
    return this.#parts.limits.admit(await (tenant === undefined ? this.#tenantLimit() : this.#namespaceLimit(tenant)), 1, create);
  }

  /** Runs `create` if `maxSubscriptions` has room for the subscription on all partitions that lack it. `TENANT_QUOTA_REACHED`. */
  async admitToPartitions<T>(
    topic: { name: TopicName; partitions: readonly TopicName[] },
    subscription: string,
    create: () => Promise<T>,
  ): Promise<T> {
    const account = topic.name.domain === 'persistent' ? await this.currentAccount(topic.name.tenant) : undefined;
    if (!account?.quotas.maxSubscriptions) return create();
    const amount = await this.#parts.counts.partitionsWithout(subscription, topic);
    return amount === 0 ? create() : account.addPartitionedSubscription(amount, create);
  }

  async admitSchemaVersion<T>(tenant: string, create: () => Promise<T>): Promise<T> {
    const account = await this.currentAccount(tenant);
    return account === undefined ? create() : account.addSchemaVersion(create);
  }

  async #tenantLimit(): Promise<CountLimit> {
    const { directory, settings } = this.#parts.broker;
    const max = await settings.limit('maxTenants');
    return { key: 'maxTenants', max, count: async () => (await directory.tenants()).length, refusal: () => directoryErrors.TOO_MANY_TENANTS(max) };
  }

  /** The tenant's own quota replaces the setting `maxNamespacesPerTenant`. */
  async #namespaceLimit(tenant: string): Promise<CountLimit> {
    const account = await this.currentAccount(tenant);
    const own = account?.quotas.maxNamespaces;
    const max = own ?? (await this.#parts.broker.settings.limit('maxNamespacesPerTenant'));
    const count = async (): Promise<number> => (await this.#parts.counts.namespaces(tenant)).length;
    const refusal = (): Error =>
      account && own ? quotaErrors.QUOTA_REACHED(account.refuse('maxNamespaces')) : directoryErrors.TOO_MANY_NAMESPACES(tenant, max);
    return { key: `maxNamespaces of ${tenant}`, max, count, refusal };
  }

  /** The usage that the metadata and the transaction coordinators know of. */
  storedUsage(tenant: string, wanted: readonly QuotaName[] = quotaNames): Promise<QuotaValues> {
    const { counts } = this.#parts;
    return this.#measuring.run(tenant, async () => ({
      ...(wanted.includes('maxNamespaces') && { maxNamespaces: (await counts.namespaces(tenant)).length }),
      ...(wanted.includes('maxTopics') && { maxTopics: await counts.topics(tenant) }),
      ...(wanted.includes('maxSubscriptions') && { maxSubscriptions: await counts.subscriptions(tenant) }),
      ...(wanted.includes('maxSchemaVersions') && { maxSchemaVersions: await counts.schemaVersions(tenant) }),
      ...(wanted.includes('maxOpenTransactions') && { maxOpenTransactions: await this.#openTransactionsCount(tenant) }),
    }));
  }

  /** The usage that only this broker knows of. A tenant's usage is the sum of all brokers' and {@link storedUsage}. */
  brokerUsage(tenant: string): Promise<QuotaValues> {
    return this.#measuring.run(tenant, async () => {
      const bytes = this.account(tenant)?.storage?.bytes ?? new StoredBytes(this.#parts, tenant);
      bytes.measure();
      await bytes.survey();
      const topics = this.#parts.topics().servedOf(tenant);
      return { ...liveCounts(topics), ...liveRates(topics, this.#parts.clock.monoMs()), maxStoredBytes: bytes.measure() };
    });
  }

  /** The quotas that refuse producers, consumers, subscriptions, transactions or messages at present. */
  async explain(tenant: string): Promise<Reason[]> {
    const account = this.account(tenant);
    if (account === undefined) return [];
    const { quotas } = account;
    const limited = refusingQuotas.filter((name) => quotas[name]);
    // Metadata or a coordinator that is unavailable must not hide the other reasons.
    const stored = await this.storedUsage(tenant, limited).catch(() => ({}));
    account.update();
    const usage = sumOfUsage([stored, account.reportedUsage]);
    return limited.flatMap((quota) => {
      const limit = quotas[quota] ?? 0;
      const used = usage[quota];
      const isStorage = quota === 'maxStoredBytes';
      const text = `${quotaReachedText(tenant, quota, limit)}: ${isStorage ? 'producers get errors' : 'new ones are refused'}`;
      return used < limit ? [] : [{ code: 'tenant-quota', text, wayOut: waysOut[quota], quota, limit, used }];
    });
  }

  async #openTransactionsCount(tenant: string): Promise<number> {
    const { partitionedTopics, transactions } = this.#parts.broker;
    const coordinatorsCount = (await partitionedTopics.find(coordinatorsTopic))?.partitions ?? 0;
    let count = 0;
    for (let index = 0; index < coordinatorsCount; index++)
      count += (await transactions.call(partitionOf(coordinatorsTopic, index), 'describe', { countMax: 0, tenant })).tenantCount ?? 0;
    return count;
  }

  async #requireTenant(tenant: string): Promise<void> {
    if ((await this.#parts.broker.directory.tenant(tenant)) === undefined) throw directoryErrors.TENANT_NOT_FOUND(tenant);
  }

  async #read(tenant: string): Promise<QuotaRecord | undefined> {
    return (await readRecord(this.#parts.store, paths.tenantQuota(tenant)))?.record;
  }

  async #refresh(tenant: string): Promise<void> {
    await this.#list.refresh('');
    await this.#records.refresh(tenant);
  }

  #follow(tenants: ReadonlySet<string>): void {
    for (const [tenant, watch] of this.#watches) {
      if (tenant === '' || tenants.has(tenant)) continue;
      watch.stop();
      this.#watches.delete(tenant);
      this.#apply(tenant, {});
    }
    for (const tenant of tenants) {
      if (this.#watches.has(tenant) || this.#parts.stop.aborted) continue;
      const watch = this.#records.follow(tenant, (record) => this.#apply(tenant, record));
      this.#watches.set(tenant, watch);
    }
  }

  #apply(tenant: string, record: QuotaRecord): void {
    const known = this.account(tenant);
    if (record.changedAtMs === known?.quotas.changedAtMs) return;
    const account = known ?? new TenantAccount({ ...this.#parts, reports: this.#reports }, tenant);
    account.apply(record);
    if (record.changedAtMs !== undefined) this.#accounts.set(tenant, account);
    else {
      this.#accounts.delete(tenant);
      this.#reports.own.delete(tenant);
    }
    this.#parts.changed(tenant);
    if (!this.#isReporting) void this.#report();
  }

  /** Exchanges usage with the other brokers for as long as any tenant has quotas. */
  async #report(): Promise<void> {
    const { clock, logger, stop } = this.#parts;
    const reports = this.#reports;
    let brokerIds = '';
    let exchange: Promise<void> | undefined;
    this.#isReporting = true;
    while (this.#accounts.size > 0 && !stop.aborted) {
      const hasMoved = brokerIds !== reports.brokerIds.join();
      brokerIds = reports.brokerIds.join();
      for (const account of this.accounts()) {
        if (hasMoved) account.storage?.surveySoon();
        await inOneSlice(clock, account.tenant, () => this.account(account.tenant)?.update());
      }
      // Not awaited: a tenant must be able to get back under its quota while the metadata store is slow.
      exchange ??= Promise.all([reports.write(), reports.read()])
        .catch((error: unknown) => logger.info({ error }, 'cannot exchange the usage of quotas: using the last known values'))
        .then(() => (exchange = undefined));
      await clock.sleep(reportMs, stop);
    }
    this.#isReporting = false;
    // Old reports must not count against a quota that is set later.
    if (!stop.aborted) await reports.clear().catch((error: unknown) => logger.info({ error }, 'cannot withdraw the usage of quotas'));
  }
}

function valuesIn(record: QuotaValues): QuotaValues {
  return Object.fromEntries(quotaNames.flatMap((name) => (record[name] === undefined ? [] : [[name, record[name]]])));
}
