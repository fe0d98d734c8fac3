import { unquotedScalar } from '@daybook/runtime/text';
import { backlogLimits } from './backlog-quota.ts';
import { directoryErrors } from './errors.ts';

/** How long messages are kept: what a namespace says, in the units of the broker. */
export interface AgeLimits {
  /** Unacknowledged messages older than this are passed; undefined: never. */
  readonly ttlMs: number | undefined;
  /** Acknowledged messages stay as long as both hold; infinite ones always do. */
  readonly retention: {
    readonly ageMs: number;
    readonly bytes: number;
    /** Nobody has configured a retention, so the limits apply to consumed messages only, and give way when space is short. */
    readonly isDefault?: boolean;
  };
}

const minuteMs = 60_000;
const mebibyte = 1024 * 1024;

export interface RetentionPolicies {
  retentionTimeInMinutes: number;
  retentionSizeInMB: number;
}

/** Applies where no topic, namespace or broker has a retention. An explicit retention with the same limits is another object. */
export const defaultRetention: Readonly<RetentionPolicies> = Object.freeze({ retentionTimeInMinutes: 7 * 24 * 60, retentionSizeInMB: 1024 });

/** The retention of a broker's settings. If only one is set, the other sets no limit. */
export function brokerRetention({ retentionTimeInMinutes: minutes, retentionSizeInMB: megabytes }: Partial<RetentionPolicies>): RetentionPolicies {
  if (minutes === undefined && megabytes === undefined) return defaultRetention;
  const unset = (minutes ?? megabytes) === 0 ? 0 : -1;
  return { retentionTimeInMinutes: minutes ?? unset, retentionSizeInMB: megabytes ?? unset };
}

/** Of stored policies: they were checked when they were written. */
export function ageLimits(policies: Readonly<Record<string, unknown>>): AgeLimits {
  const ttlS = Number(policies.message_ttl_in_seconds ?? 0);
  // A quota that passes what is too old is nothing else than a time to live.
  const { ageMs, ageAction } = backlogLimits(policies);
  const quotaMs = ageAction === 'consumer_backlog_eviction' ? ageMs : Number.POSITIVE_INFINITY;
  const ttlMs = Math.min(ttlS > 0 ? ttlS * 1000 : Number.POSITIVE_INFINITY, quotaMs);
  const stored = (policies.retention_policies ?? defaultRetention) as RetentionPolicies;
  const { retentionTimeInMinutes: minutes, retentionSizeInMB: megabytes } = stored;
  return {
    ttlMs: ttlMs === Number.POSITIVE_INFINITY ? undefined : ttlMs,
    retention: {
      ageMs: minutes < 0 ? Number.POSITIVE_INFINITY : minutes * minuteMs,
      bytes: megabytes < 0 ? Number.POSITIVE_INFINITY : megabytes * mebibyte,
      isDefault: stored === defaultRetention,
    },
  };
}

const secondsMax = 0x7fff_ffff;

/** `DIRECTORY_INVALID`. */
export function checkedTtl(value: unknown): number {
  const seconds = typeof value === 'string' && value.trim() !== '' ? Number(value) : value;
  if (typeof seconds !== 'number' || !(seconds >= 0 && seconds <= secondsMax)) {
    throw directoryErrors.INVALID('Invalid value for message TTL, message TTL must >= 0: it is a number of seconds');
  }
  // Half a second would become 0, which means no TTL.
  if (!Number.isInteger(seconds)) throw directoryErrors.INVALID('Invalid value for message TTL: it must be a whole number of seconds');
  return seconds;
}

/** `DIRECTORY_POLICY_MALFORMED`. An empty object turns retention off, as in Pulsar. */
export function checkedRetention(value: unknown): RetentionPolicies {
  const given =
    typeof value === 'object' && value !== null && !Array.isArray(value) ? (value as Partial<Record<keyof RetentionPolicies, unknown>>) : undefined;
  const minutes = unquotedScalar(given?.retentionTimeInMinutes ?? 0);
  const megabytes = unquotedScalar(given?.retentionSizeInMB ?? 0);
  const isMistyped = Object.keys(given ?? {}).length > 0 && (given?.retentionTimeInMinutes ?? given?.retentionSizeInMB ?? null) === null;
  if (given === undefined || isMistyped || !isLimit(minutes) || !isLimit(megabytes)) {
    throw directoryErrors.POLICY_MALFORMED(
      'Invalid retention policy: {"retentionTimeInMinutes":…,"retentionSizeInMB":…} must be whole numbers, -1 for no limit',
    );
  }
  if ((minutes === 0) !== (megabytes === 0)) {
    const missing = (['retentionTimeInMinutes', 'retentionSizeInMB'] as const).find((key) => given[key] === undefined);
    throw directoryErrors.POLICY_MALFORMED(
      `Invalid retention policy: Setting a single time or size limit to 0 is invalid when one of the limits has a non-zero value. Use the value of -1 instead of 0 to ignore a specific limit. To disable retention both limits must be set to 0.${missing === undefined ? '' : ` The missing ${missing} counts as 0.`}`,
    );
  }
  return { retentionTimeInMinutes: minutes, retentionSizeInMB: megabytes };
}

function isLimit(value: unknown): value is number {
  return typeof value === 'number' && Number.isInteger(value) && value >= -1 && value <= secondsMax;
}
