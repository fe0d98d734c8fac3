import { defineRequestErrors } from './request-errors.ts';

/** What each quota limits. The rates have the names of Pulsar's resource groups. Persisted. */
export const quotaUnits = {
  maxNamespaces: 'namespaces',
  maxTopics: 'topics and partitions',
  maxSubscriptions: 'subscriptions and readers',
  maxConnections: 'connected producers, consumers and readers',
  maxOpenTransactions: 'open transactions',
  maxSchemaVersions: 'schema versions',
  maxStoredBytes: 'stored bytes',
  publishRateInMsgs: 'published messages per second',
  publishRateInBytes: 'published bytes per second',
  dispatchRateInMsgs: 'delivered messages per second',
  dispatchRateInBytes: 'delivered bytes per second',
} as const;

export type QuotaName = keyof typeof quotaUnits;
export const quotaNames = Object.keys(quotaUnits) as QuotaName[];

/** Limits or usage, by quota. A limit of 0 is no limit. */
export type QuotaValues = { readonly [Name in QuotaName]?: number };

export function quotaReachedText(tenant: string, quota: QuotaName, max: number): string {
  return `Tenant ${tenant} has reached its quota of ${max} ${quotaUnits[quota]} (${quota})`;
}

export function quotaExceededText(tenant: string, quota: QuotaName, max: number, { used, amount }: Demand): string {
  return `Tenant ${tenant} would exceed its quota of ${max} ${quotaUnits[quota]} (${quota}): it has ${used}, and the request adds ${amount}`;
}

/** What exists, and what a request would add. */
export interface Demand {
  readonly used: number;
  readonly amount: number;
}

/** The quota that a refusal names. Only its text survives forwarding and the translation into each protocol's errors. */
export function quotaNamedBy(error: unknown): QuotaName | undefined {
  const name = error instanceof Error ? /^Tenant \S+ (?:has reached|would exceed) its quota of [^(]+\((\w+)\)/.exec(error.message)?.[1] : undefined;
  return quotaNames.find((quota) => quota === name);
}

export const storageWayOut =
  'delete or truncate topics, let every subscription of a topic acknowledge all its messages (only whole ledgers are freed), or ask a superuser to raise the quota';

export const quotaErrors = defineRequestErrors('TENANT', {
  QUOTA_REACHED: {
    status: 412,
    retry: 'later',
    text: (reached: string) => `${reached}. Close or delete some, or ask a superuser to raise the quota`,
  },
  STORAGE_QUOTA_REACHED: { status: 503, retry: 'later', text: (reached: string) => `${reached}. To continue, ${storageWayOut}` },
});

export function sumOfUsage(parts: readonly QuotaValues[]): Required<QuotaValues> {
  return Object.fromEntries(quotaNames.map((name) => [name, parts.reduce((sum, part) => sum + (part[name] ?? 0), 0)])) as Required<QuotaValues>;
}
