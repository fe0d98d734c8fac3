import {
  type Demand,
  type QuotaName,
  type QuotaValues,
  quotaErrors,
  quotaExceededText,
  quotaReachedText,
  sumOfUsage,
} from '../../common/contract/quotas.ts';
import type { SessionOrigin } from '../../common/contract/topic.ts';
import type { CountLimit, CountLimits } from './count-limits.ts';
import { SharedRate } from './shared-rate.ts';
import { StorageQuota } from './storage-quota.ts';
import type { StoredBytesParts } from './stored-bytes.ts';
import { bytesHeldByRemoteQuotas, liveCounts, liveRates } from './topic-usage.ts';
import type { UsageReport, UsageReports } from './usage-reports.ts';

export interface TenantAccountParts extends StoredBytesParts {
  readonly limits: CountLimits;
  readonly reports: UsageReports;
}

/** A tenant's stored quotas. Persisted. */
export interface QuotaRecord extends QuotaValues {
  readonly changedAtMs?: number;
}

type LiveCount = keyof ReturnType<typeof liveCounts>;

/** Enforces the quotas of one tenant on this broker. A tenant without quotas has no account. */
export class TenantAccount {
  readonly tenant: string;
  readonly publish: SharedRate;
  readonly dispatch: SharedRate;
  readonly refusalCounts = new Map<QuotaName, number>();
  quotas: QuotaRecord = {};
  /** Undefined without `maxStoredBytes`. */
  storage: StorageQuota | undefined;
  readonly #parts: TenantAccountParts;
  /** The sessions that have been admitted, and that no topic counts yet. */
  readonly #joining = new Set<object>();
  #waitingCount = 0;
  /** The connections at the last count, which visits every topic, and those admitted since. */
  #connectionsBound = 0;
  /** Other brokers count at least so many connections for this one, so it needs no lock to admit that many. */
  #leasedCount = 0;

  constructor(parts: TenantAccountParts, tenant: string) {
    this.#parts = parts;
    this.tenant = tenant;
    this.publish = new SharedRate(parts.clock);
    this.dispatch = new SharedRate(parts.clock);
  }

  apply(quotas: QuotaRecord): void {
    this.quotas = quotas;
    if (quotas.maxStoredBytes) {
      this.storage ??= new StorageQuota(this.#parts, this.tenant, {
        quotaBytes: () => this.quotas.maxStoredBytes ?? 0,
        othersBytes: () => this.#ofOthers('maxStoredBytes'),
        heldBytes: () => this.#parts.reports.ofOthers(this.tenant).reduce((sum, { heldBytes = 0 }) => sum + heldBytes, this.#ownHeldBytes()),
        refusal: () => quotaErrors.STORAGE_QUOTA_REACHED(this.refuse('maxStoredBytes')),
      });
    } else {
      this.storage?.close();
      this.storage = undefined;
    }
    this.update();
  }

  /** Measures this broker's usage for its next report, and applies the other brokers' last reports. */
  update(): void {
    const { clock, reports, topics } = this.#parts;
    const { quotas } = this;
    const others = reports.ofOthers(this.tenant);
    const publishing = others.filter((one) => one.isPublishing);
    const dispatching = others.filter((one) => one.isDispatching);
    this.publish.divide({ messages: quotas.publishRateInMsgs, bytes: quotas.publishRateInBytes }, publishing.length);
    this.dispatch.divide({ messages: quotas.dispatchRateInMsgs, bytes: quotas.dispatchRateInBytes }, dispatching.length);
    this.#prepareReport({
      usage: { ...liveRates(topics().servedOf(this.tenant), clock.monoMs()), maxStoredBytes: this.storage?.measure() ?? 0 },
      isPublishing: this.publish.checkActive(),
      isDispatching: this.dispatch.checkActive(),
      ...(this.storage && { heldBytes: this.#ownHeldBytes() }),
    });
  }

  #ownHeldBytes(): number {
    return bytesHeldByRemoteQuotas(this.#parts.topics().servedOf(this.tenant));
  }

  /** The sum of all brokers' last reports. */
  get reportedUsage(): QuotaValues {
    const { reports } = this.#parts;
    return sumOfUsage([reports.own.get(this.tenant)?.usage ?? {}, ...reports.ofOthers(this.tenant).map(({ usage }) => usage)]);
  }

  /** Counts a refusal, and returns its cause. */
  refuse(quota: QuotaName, demand?: Demand): string {
    this.refusalCounts.set(quota, (this.refusalCounts.get(quota) ?? 0) + 1);
    const max = this.quotas[quota] ?? 0;
    return demand !== undefined && demand.used < max ? quotaExceededText(this.tenant, quota, max, demand) : quotaReachedText(this.tenant, quota, max);
  }

  addTopics<T>(amount: number, create: () => Promise<T>): Promise<T> {
    return this.#parts.limits.admit(
      this.#limit('maxTopics', () => this.#parts.counts.topics(this.tenant)),
      amount,
      create,
    );
  }

  addSubscriptions<T>(amount: () => number, create: () => Promise<T>): Promise<T> {
    return this.#parts.limits.admit(
      this.#limit('maxSubscriptions', () => this.#parts.counts.subscriptions(this.tenant)),
      amount,
      create,
    );
  }

  /** For a `create` that calls {@link addSubscriptions} on each partition's owner, and therefore needs a lock of its own. */
  addPartitionedSubscription<T>(amount: number, create: () => Promise<T>): Promise<T> {
    const limit = this.#limit('maxSubscriptions', () => this.#parts.counts.subscriptions(this.tenant));
    return this.#parts.limits.admit({ ...limit, key: `partitioned ${limit.key}`, revision: undefined }, amount, create);
  }

  addSchemaVersion<T>(create: () => Promise<T>): Promise<T> {
    const { limits, counts } = this.#parts;
    return limits.admit(
      {
        ...this.#baseLimit('maxSchemaVersions', ', including those deleted without force'),
        revision: this.quotas.changedAtMs,
        count: () => counts.schemaVersions(this.tenant),
      },
      1,
      create,
    );
  }

  /** Runs `join` if the tenant may have another producer or consumer. It can take long, so it runs outside the limit's lock. */
  async connect<T>(session: object, { isAdmitted }: SessionOrigin, join: () => Promise<T>): Promise<T> {
    const max = this.quotas.maxConnections;
    if (!max) return join();
    try {
      if (isAdmitted) this.#count(session);
      else await this.#reserve(session, max);
      return await join();
    } finally {
      this.joined(session);
    }
  }

  /** To be called in the turn in which a topic begins to count the session. */
  joined(session: object): void {
    this.#joining.delete(session);
  }

  #count(session: object): void {
    this.#joining.add(session);
    this.#connectionsBound++;
  }

  async #reserve(session: object, max: number): Promise<void> {
    const { store, limits } = this.#parts;
    const limit = this.#limit('maxConnections');
    const admit = async (): Promise<void> => this.#count(session);
    const freeCount = max - this.#ofOthers('maxConnections');
    // Loaded topics keep accepting clients while the metadata store is unreachable.
    if (store.session !== 'connected') return this.#hasFewerConnections(freeCount) ? admit() : Promise.reject(limit.refusal());
    if (this.#waitingCount === 0 && this.#hasFewerConnections(Math.min(freeCount, this.#leasedCount))) return admit();
    this.#waitingCount++;
    await limits.admit(limit, 1, admit).finally(() => this.#waitingCount--);
  }

  #hasFewerConnections(count: number): boolean {
    return this.#connectionsBound < count || this.#liveCounts().maxConnections < count;
  }

  #baseLimit(quota: QuotaName, hint = ''): Pick<CountLimit, 'key' | 'max' | 'refusal'> {
    return {
      key: `${quota} of ${this.tenant}`,
      max: this.quotas[quota] ?? 0,
      refusal: (demand) => quotaErrors.QUOTA_REACHED(this.refuse(quota, demand) + hint),
    };
  }

  /** A limit whose count includes what brokers report. */
  #limit(quota: LiveCount, countStored?: () => Promise<number>): CountLimit {
    const { reports } = this.#parts;
    return {
      ...this.#baseLimit(quota),
      revision: countStored && this.quotas.changedAtMs,
      count: async () => {
        const storedCount = (await countStored?.()) ?? 0;
        await reports.read();
        return storedCount + this.#ofOthers(quota) + this.#liveCounts()[quota];
      },
      publish: async () => {
        const report = this.#prepareReport(reports.own.get(this.tenant) ?? { usage: {} });
        await reports.write();
        this.#leasedCount = Math.min(report.usage.maxConnections ?? 0, reports.own.get(this.tenant)?.usage.maxConnections ?? 0);
      },
    };
  }

  #prepareReport(rest: UsageReport): UsageReport {
    const counts = this.#liveCounts();
    const report = { ...rest, usage: { ...rest.usage, ...counts } };
    this.#leasedCount = Math.min(this.#leasedCount, counts.maxConnections);
    this.#parts.reports.own.set(this.tenant, report);
    return report;
  }

  #liveCounts(): Record<LiveCount, number> {
    const counts = liveCounts(this.#parts.topics().servedOf(this.tenant));
    this.#connectionsBound = counts.maxConnections + this.#joining.size;
    return { ...counts, maxConnections: this.#connectionsBound };
  }

  #ofOthers(quota: QuotaName): number {
    return this.#parts.reports.ofOthers(this.tenant).reduce((sum, { usage }) => sum + (usage[quota] ?? 0), 0);
  }
}
