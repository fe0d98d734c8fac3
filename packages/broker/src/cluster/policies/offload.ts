import type { OffloadRules } from '../../storage/offload/offload-api.ts';
import { resolvedPolicies } from './topic-policies.ts';

type Fields = Readonly<Record<string, unknown>>;

/** The fields of `offloadPolicies` that take effect. The destination comes only from the broker's settings. */
export const offloadPolicyFields = [
  'managedLedgerOffloadThresholdInBytes',
  'managedLedgerOffloadThresholdInSeconds',
  'managedLedgerOffloadDeletionLagInMillis',
] as const;

/** Each rule comes from the topic, the namespace's single policy, the namespace's `offloadPolicies` or the broker, in that order. */
export function offloadRules({ broker, namespace, topic }: Record<'broker' | 'namespace' | 'topic', Fields>): OffloadRules {
  const rule = (part: (typeof offloadPolicyFields)[number], field: string, unset?: number): number => {
    const partOf = (level: Fields): unknown => (level.offload_policies as Fields | undefined)?.[part];
    const levels = [partOf(resolvedPolicies(topic)), namespace[field] === unset ? undefined : namespace[field], partOf(namespace), broker[field]];
    // Earlier releases stored any value.
    const value = Number(levels.find((one) => typeof one === 'number' || typeof one === 'bigint'));
    return value >= 0 ? value : Number.POSITIVE_INFINITY;
  };
  return {
    thresholdBytes: rule('managedLedgerOffloadThresholdInBytes', 'offload_threshold', -1),
    thresholdMs: rule('managedLedgerOffloadThresholdInSeconds', 'offload_threshold_in_seconds', -1) * 1000,
    deletionLagMs: rule('managedLedgerOffloadDeletionLagInMillis', 'offload_deletion_lag_ms'),
  };
}

/** Drops the credentials in an `offloadPolicies` value. Also applied when reading, because earlier releases stored them. */
export function withoutSecrets(value: unknown): unknown {
  if (typeof value === 'string') return value.replace(/^(\w+:\/\/).*@/s, '$1');
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return value.map(withoutSecrets);
  const kept = Object.entries(value).filter(([name]) => !/credential|secret|password|token|(access|account|private).?key/i.test(name));
  return Object.fromEntries(kept.map(([name, inner]) => [name, withoutSecrets(inner)]));
}
