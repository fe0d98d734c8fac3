import { unquotedScalar } from '@daybook/runtime/text';
import { directoryErrors } from './errors.ts';

export const quotaTypes = ['destination_storage', 'message_age'] as const;
export type QuotaType = (typeof quotaTypes)[number];

const actions = ['producer_request_hold', 'producer_exception', 'consumer_backlog_eviction'] as const;
/** What happens beyond the quota: producers wait, they are refused, or the oldest messages are passed. */
export type QuotaAction = (typeof actions)[number];

/** As it is stored and shown; `limit` is an older name of `limitSize`. */
export interface StoredQuota {
  readonly limit: number;
  readonly limitSize: number;
  readonly limitTime: number;
  readonly policy: QuotaAction;
}

/** What a topic may have unacknowledged, in the units of the broker; infinite: as much as there is. */
export interface BacklogLimits {
  readonly bytes: number;
  readonly bytesAction: QuotaAction;
  readonly ageMs: number;
  readonly ageAction: QuotaAction;
}

/** Of policies that hold for a topic: they were checked when they were written. */
export function backlogLimits(policies: Readonly<Record<string, unknown>>): BacklogLimits {
  const { destination_storage: size, message_age: age } = (policies.backlog_quota_map ?? {}) as Partial<Record<QuotaType, StoredQuota>>;
  const { limitSize: bytes = -1 } = size ?? {};
  const { limitTime: seconds = -1 } = age ?? {};
  return {
    bytes: bytes < 0 ? Number.POSITIVE_INFINITY : bytes,
    bytesAction: size?.policy ?? 'producer_request_hold',
    ageMs: seconds <= 0 ? Number.POSITIVE_INFINITY : seconds * 1000,
    ageAction: age?.policy ?? 'producer_request_hold',
  };
}

/** `DIRECTORY_POLICY_MALFORMED`. `where` stands in the texts. */
export function checkedQuota(value: unknown, where: string, type: string | undefined): StoredQuota {
  const given = Object.entries(typeof value === 'object' && value !== null ? value : {}).map(([name, one]) => [name, unquotedScalar(one)]);
  const fields = Object.fromEntries(given) as Partial<StoredQuota>;
  const { limit, limitSize = limit ?? 0, limitTime = 0, policy } = fields;
  const fault = (detail: string) =>
    directoryErrors.POLICY_MALFORMED(`Set ${where} backlog quota failed because the data validation failed. ${detail}`);
  if (policy === undefined || !actions.includes(policy)) {
    throw fault(`the attribute policy cannot be null: it is one of ${actions.join(', ')}`);
  }
  if (!Number.isSafeInteger(limitSize) || !Number.isSafeInteger(limitTime))
    throw fault('limitSize (bytes) and limitTime (seconds) must be whole numbers');
  // The default of 0 bytes would evict every message.
  if (type === 'destination_storage' && policy === 'consumer_backlog_eviction' && !Number.isSafeInteger(fields.limitSize ?? limit))
    throw fault('a destination_storage quota needs limitSize (bytes). To limit the age, use the quota type message_age');
  return { limit: limitSize, limitSize, limitTime, policy };
}

/** Both types at once, as a namespace is made with them. */
export function checkedQuotas(value: unknown): Partial<Record<QuotaType, StoredQuota>> {
  const given = typeof value === 'object' && value !== null ? Object.entries(value) : [];
  const [unknown] = given.find(([type]) => !quotaTypes.includes(type as QuotaType)) ?? [];
  if (unknown !== undefined || typeof value !== 'object')
    throw directoryErrors.POLICY_MALFORMED(
      `Backlog quotas are an object with the members ${quotaTypes.join(' and ')}, not ${String(unknown ?? value).slice(0, 60)}`,
    );
  return Object.fromEntries(given.map(([type, one]) => [type, checkedQuota(one, type, type)]));
}

/**
 * `DIRECTORY_INVALID` when more may be kept for subscriptions than retention keeps for everybody: nobody would ever reach the quota. Each limit is compared with its
 * like. `policies` are as they would be after the change, of a namespace or of a topic.
 */
export function checkQuotaBelowRetention(policies: Readonly<Record<string, unknown>>, changed: string, level: 'namespace' | 'topic'): void {
  const { backlog_quota_map: quotas, retention_policies: retention } = policies;
  const ceilings = quotaCeilings(retention);
  const { destination_storage: size, message_age: age } = (quotas ?? {}) as Partial<Record<QuotaType, StoredQuota>>;
  if ((size?.limitSize ?? 0) < ceilings.destination_storage && (age?.limitTime ?? 0) < ceilings.message_age) return;
  throw directoryErrors.INVALID(
    changed === 'retention_policies'
      ? `Retention Quota must exceed configured backlog quota for ${level}.`
      : `Backlog Quota exceeds configured retention quota for ${level}. Please increase retention quota and retry`,
  );
}

/** The bytes and seconds that a quota must stay below, given the retention policy of the same level. */
export function quotaCeilings(retention: unknown): Record<QuotaType, number> {
  const { retentionTimeInMinutes: minutes = 0, retentionSizeInMB: megabytes = 0 } = (retention ?? {}) as Record<string, number>;
  if (minutes <= 0 || megabytes <= 0) return { destination_storage: Number.POSITIVE_INFINITY, message_age: Number.POSITIVE_INFINITY };
  return { destination_storage: megabytes * 1024 * 1024, message_age: minutes * 60 };
}
