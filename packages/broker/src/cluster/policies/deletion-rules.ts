import { holdIn } from '../../common/rules/deletion-hold.ts';
import type { AgeLimits } from './ageing.ts';
import { ageLimits } from './ageing.ts';
import type { BacklogLimits, StoredQuota } from './backlog-quota.ts';
import { backlogLimits } from './backlog-quota.ts';
import type { Policies } from './namespace-policies.ts';
import { effectivePolicies, type PolicyLevels } from './policy-table.ts';
import { resolvedPolicies } from './topic-policies.ts';

/** The facts about a topic that decide what may be deleted automatically. */
export interface DeletionFacts {
  /** Effective policies; undefined until the namespace's policies have loaded. */
  readonly effective: Readonly<Policies> | undefined;
  /** The policies have changed, and the change could not be read. */
  readonly isOutdated?: boolean;
  /** The policies set on the topic itself. */
  readonly own: Readonly<Policies>;
  readonly isDeadLetterTopic: boolean;
  /** Compaction is configured, but its cursor does not protect the log yet. */
  readonly awaitsCompactionCursor: boolean;
  /** A backup or export is copying the topic, or it has just been restored or imported. */
  readonly isHeld?: boolean;
  /** The topic is terminated, or has state that its declaration in `state-kinds.ts` protects. */
  readonly hasLastingState: boolean;
  /** A request has created the topic by name. */
  readonly isNamed?: boolean;
  readonly hasMessages?: boolean;
  /** The topic holds a broker's health checks or a coordinator's log, which nobody reads later. */
  readonly isInternal?: boolean;
}

/** What the broker may delete without being asked. Infinite durations mean never. */
export interface DeletionRules extends AgeLimits {
  readonly backlog: BacklogLimits;
  readonly unusedSubscriptionMaxMs: number;
  readonly inactiveTopicMaxMs: number;
  /** The same for a terminated topic that retains nothing, whatever else it has. */
  readonly finishedTopicMaxMs: number;
  /** A topic also counts as inactive when it has subscriptions without backlog or consumers. */
  readonly isCaughtUpInactive: boolean;
  /** Everything is kept until the changed policies can be read. */
  readonly isOutdated?: true;
}

const never = Number.POSITIVE_INFINITY;

const keepEverything: DeletionRules = {
  ttlMs: undefined,
  retention: { ageMs: never, bytes: never },
  backlog: backlogLimits({}),
  unusedSubscriptionMaxMs: never,
  inactiveTopicMaxMs: never,
  finishedTopicMaxMs: never,
  isCaughtUpInactive: false,
};

/** The one decision behind every automatic deletion that docs/retention.md lists. Unknown, outdated or reconciled policies keep everything. */
export function deletionRules(facts: DeletionFacts): DeletionRules {
  const { effective } = facts;
  if (effective === undefined) return keepEverything;
  if (facts.isOutdated) return { ...keepEverything, isOutdated: true, backlog: backlogLimits(withoutInheritedExpiry(effective, {})) };
  const hold = facts.isInternal ? undefined : holdIn(effective);
  if (hold === 'held') return { ...keepEverything, backlog: backlogLimits(withoutInheritedExpiry(effective, {})) };
  const own = resolvedPolicies(facts.own);
  const policies = facts.isDeadLetterTopic ? withoutInheritedExpiry(effective, own) : effective;
  const { ttlMs, retention: wanted } = ageLimits(policies);
  const retention = wanted.isDefault ? retentionByDefault(wanted, facts, hold === 'returning') : wanted;
  const { deleteWhileInactive, maxInactiveDurationSeconds } = policies.inactive_topic_policies as Policies;
  // A user who sets only this policy on a topic asks for its deletion.
  const fields = Object.keys(own);
  const isWanted = fields.length === 0 ? facts.isNamed : fields.some((field) => field !== 'inactive_topic_policies');
  const idleMs = deleteWhileInactive === true && !facts.isHeld ? Number(maxInactiveDurationSeconds) * 1000 : never;
  const isKept = facts.hasLastingState || facts.awaitsCompactionCursor || isWanted;
  // An explicit retention keeps no message after a whole retention period without publishes.
  const retainingMs = retention.isDefault ? (facts.hasMessages ? never : 0) : retention.ageMs;
  return {
    ttlMs,
    retention: facts.isHeld || facts.awaitsCompactionCursor ? keepEverything.retention : retention,
    backlog: backlogLimits(policies),
    unusedSubscriptionMaxMs: Math.max(0, Number(policies.subscription_expiration_time_minutes ?? 0)) * 60_000 || never,
    inactiveTopicMaxMs: isKept ? never : Math.max(idleMs, retainingMs),
    finishedTopicMaxMs: idleMs,
    isCaughtUpInactive: deletesCaughtUp(policies),
  };
}

/** What other subscriptions have consumed may be the backlog of one that a reconciliation has lost. */
function retentionByDefault(usual: AgeLimits['retention'], { isInternal }: DeletionFacts, awaitsLost: boolean): AgeLimits['retention'] {
  if (isInternal) return { ageMs: 0, bytes: 0 };
  return awaitsLost ? { ageMs: never, bytes: never, isDefault: true } : usual;
}

/** Whether a topic with subscriptions can count as inactive. */
export function deletesCaughtUp(effective: Readonly<Policies>): boolean {
  return (effective.inactive_topic_policies as Policies | undefined)?.inactiveTopicDeleteMode === 'delete_when_subscriptions_caught_up';
}

/** The effective policies of a topic that holds dead letters. */
export function deadLetterPolicies(levels: PolicyLevels): Policies {
  return withoutInheritedExpiry(effectivePolicies(levels), resolvedPolicies(levels.topic));
}

/** Whether the broker or the namespace sets an expiry that dead letters would be exempt from. */
export function inheritsExpiry(levels: PolicyLevels): boolean {
  const inherited = effectivePolicies({ ...levels, topic: {} });
  return ageLimits(inherited).ttlMs !== undefined || Number(inherited.subscription_expiration_time_minutes) > 0 || evicts(inherited);
}

function evicts({ backlog_quota_map: quotas = {} }: Readonly<Policies>): boolean {
  return Object.values(quotas as Record<string, StoredQuota>).some(({ policy }) => policy === 'consumer_backlog_eviction');
}

/** Dead letters expire only under a policy that is set on the dead-letter topic itself. */
function withoutInheritedExpiry(effective: Readonly<Policies>, own: Readonly<Policies>): Policies {
  const quotas = Object.entries((effective.backlog_quota_map ?? {}) as Record<string, StoredQuota>);
  const harmless = Object.fromEntries(quotas.filter(([, { policy }]) => policy !== 'consumer_backlog_eviction'));
  return {
    ...effective,
    message_ttl_in_seconds: own.message_ttl_in_seconds,
    subscription_expiration_time_minutes: own.subscription_expiration_time_minutes,
    backlog_quota_map: { ...harmless, ...(own.backlog_quota_map as Policies | undefined) },
  };
}
