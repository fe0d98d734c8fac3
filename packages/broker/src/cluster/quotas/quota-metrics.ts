import type { Clock, Metrics } from '@daybook/runtime';
import { type QuotaValues, quotaNames, sumOfUsage } from '../../common/contract/quotas.ts';
import type { TenantAccount } from './tenant-account.ts';
import type { TenantQuotas } from './tenant-quotas.ts';

const tenantsMax = 1000;
const recountMs = 10_000;
const countedQuotas: readonly string[] = ['maxNamespaces', 'maxTopics', 'maxSubscriptions', 'maxOpenTransactions', 'maxSchemaVersions'];

interface Counted {
  usage: QuotaValues | undefined;
  dueMs: number;
}

/** One series for each quota that is set. Only superusers can add series, and {@link tenantsMax} bounds them. */
export function addQuotaMetrics(metrics: Metrics, quotas: TenantQuotas, clock: Clock): void {
  const labels = ['tenant', 'quota'] as const;
  const limitedIn = (account: TenantAccount) => quotaNames.filter((name) => account.quotas[name]);
  const collect =
    (valuesOf: (account: TenantAccount) => QuotaValues) =>
    (set: (value: number, labels: { tenant: string; quota: string }) => void): void => {
      for (const account of quotas.accounts().slice(0, tenantsMax)) {
        const values = valuesOf(account);
        for (const quota of limitedIn(account)) if (values[quota] !== undefined) set(values[quota], { tenant: account.tenant, quota });
      }
    };
  const counts = new WeakMap<TenantAccount, Counted>();
  /** A scrape does not wait for the metadata: it starts a count for a later scrape. */
  const usageOf = (account: TenantAccount): QuotaValues => {
    const counted = counts.getOrInsertComputed(account, () => ({ usage: undefined, dueMs: Number.NEGATIVE_INFINITY }));
    if (clock.monoMs() >= counted.dueMs) {
      counted.dueMs = Number.POSITIVE_INFINITY;
      const done = (usage: QuotaValues | undefined): void => void Object.assign(counted, { usage, dueMs: clock.monoMs() + recountMs });
      quotas.storedUsage(account.tenant, limitedIn(account)).then(done, () => done(counted.usage));
    }
    const usage = sumOfUsage([counted.usage ?? {}, account.reportedUsage]);
    return counted.usage === undefined ? Object.fromEntries(Object.entries(usage).filter(([name]) => !countedQuotas.includes(name))) : usage;
  };
  metrics.computedGauge({
    name: 'daybook_tenant_quota_limit',
    help: 'The quotas of tenants.',
    labels,
    collect: collect((account) => account.quotas),
  });
  metrics.computedGauge({
    name: 'daybook_tenant_quota_usage',
    help: 'What a tenant uses of a quota in the whole cluster. Every broker reports it.',
    labels,
    collect: collect(usageOf),
  });
  metrics.computedCounter({
    name: 'daybook_tenant_quota_refusals_total',
    help: 'Requests and messages that this broker refused because of a quota.',
    labels,
    collect: collect(({ refusalCounts }) => sumOfUsage([Object.fromEntries(refusalCounts)])),
  });
}
