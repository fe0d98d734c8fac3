import { deletionRules } from '@daybook/broker/internal';
import { effectivePolicies, type PolicyLevels } from '@daybook/broker/policies';
import type { Json, Slot } from './policy-slots.ts';

const never = Number.POSITIVE_INFINITY;

/**
 * How much one policy lets the broker keep, by the broker's own rules. More is safer. Each policy is judged alone, because
 * another that masks it here may be overridden on some topic.
 */
function keptUnder({ policy: { field }, quotaType }: Slot, levels: PolicyLevels, isDeadLetterTopic: boolean): Record<string, number> {
  const alone = (policies: Json): Json => {
    if (policies[field] === undefined) return {};
    return { [field]: quotaType === undefined ? policies[field] : pick(policies[field] as Json, quotaType) };
  };
  const effective: Json = { inactive_topic_policies: {}, ...alone(effectivePolicies(levels)) };
  const rules = deletionRules({ effective, own: alone(levels.topic), isDeadLetterTopic, awaitsCompactionCursor: false, hasLastingState: false });
  return {
    'shortens retention': rules.retention.ageMs,
    'lowers the retention size': rules.retention.bytes,
    'expires unacknowledged messages sooner': rules.ttlMs ?? never,
    'evicts unacknowledged messages sooner': rules.backlog.bytesAction === 'consumer_backlog_eviction' ? rules.backlog.bytes : never,
    'deletes unused subscriptions sooner': rules.unusedSubscriptionMaxMs,
    'deletes inactive topics sooner': rules.inactiveTopicMaxMs,
    'deletes inactive topics that have subscriptions': rules.isCaughtUpInactive ? rules.inactiveTopicMaxMs : never,
    'starts compaction, which discards superseded values': Number(effective.compaction_threshold) > 0 ? 0 : never,
  };
}

function pick(map: Json, key: string): Json {
  return map[key] === undefined ? {} : { [key]: map[key] };
}

/** How the change of one policy makes the broker discard messages sooner; undefined if it does not. */
export function lossOf(slot: Slot, { before, after }: Record<'before' | 'after', PolicyLevels>, mayHoldDeadLetters: boolean): string | undefined {
  // Dead letters do not inherit expiry, but only the broker knows for certain whether a topic has that exemption.
  for (const isExempt of mayHoldDeadLetters ? [false, true] : [false]) {
    const old = keptUnder(slot, before, isExempt);
    const next = keptUnder(slot, after, isExempt);
    const loss = Object.keys(old).find((how) => Number(next[how]) < Number(old[how]));
    if (loss !== undefined) return loss;
  }
  return undefined;
}

/** The default retention keeps all messages of a topic without subscriptions, and an explicit one only those within its limits. */
export function defaultRetentionLossOf({ policy: { field } }: Slot, { before, after }: Record<'before' | 'after', PolicyLevels>): string | undefined {
  if (field !== 'retention_policies' || effectivePolicies(before)[field] !== undefined) return undefined;
  const limits = Object.values(effectivePolicies(after)[field] ?? {});
  return limits.some((limit) => limit !== -1) ? 'limits the unconsumed messages that a topic without subscriptions keeps' : undefined;
}

/** For a policy whose present value is unknown: how it could discard messages sooner than a value that keeps everything. */
export function possibleLossOf(slot: Slot, after: PolicyLevels): string | undefined {
  const keepsAll = { retention_policies: { retentionTimeInMinutes: -1, retentionSizeInMB: -1 } };
  return lossOf(slot, { before: { broker: keepsAll, namespace: {}, topic: {} }, after }, false);
}
