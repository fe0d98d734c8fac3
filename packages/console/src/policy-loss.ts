type Fields = Readonly<Record<string, unknown>>;

export interface PolicyChange {
  readonly name: string;
  /** The values in effect. */
  readonly before: unknown;
  readonly after: unknown;
  /** No level sets the policy now. */
  readonly isDefault: boolean;
}

const never = Number.POSITIVE_INFINITY;
const defaultRetention = { retentionTimeInMinutes: 7 * 24 * 60, retentionSizeInMB: 1024 };
const fieldsOf = (value: unknown): Fields => (value ?? {}) as Fields;
/** For a limit that 0 switches off. */
const limitOf = (value: unknown): number => (Number(value) > 0 ? Number(value) : never);

function retentionLimits(value: unknown = defaultRetention): number[] {
  const { retentionTimeInMinutes, retentionSizeInMB } = fieldsOf(value);
  return [retentionTimeInMinutes, retentionSizeInMB].map((limit) => (limit === -1 ? never : Number(limit ?? 0)));
}

function evictionLimits(value: unknown): number[] {
  const limit = (type: string, field: string): number => {
    const quota = fieldsOf(fieldsOf(value)[type]);
    return quota.policy === 'consumer_backlog_eviction' ? limitOf(quota[field] ?? quota.limit) : never;
  };
  return [limit('destination_storage', 'limitSize'), limit('message_age', 'limitTime')];
}

function inactivityLimits(value: unknown): number[] {
  const { deleteWhileInactive, inactiveTopicDeleteMode, maxInactiveDurationSeconds } = fieldsOf(value);
  const seconds = deleteWhileInactive ? Number(maxInactiveDurationSeconds) : never;
  return [seconds, inactiveTopicDeleteMode === 'delete_when_subscriptions_caught_up' ? seconds : never];
}

/** Higher limits keep more. */
const rules: Readonly<Record<string, readonly [limits: (value: unknown) => number[], warning: string]>> = {
  retention: [retentionLimits, 'This deletes consumed messages beyond the new limits, and also unread ones on a topic without subscriptions.'],
  messageTTL: [(value) => [limitOf(value)], 'This discards unconsumed messages that are older than the new TTL.'],
  subscriptionExpirationTime: [(value) => [limitOf(value)], 'This deletes unused subscriptions sooner, with their backlogs.'],
  backlogQuotaMap: [evictionLimits, 'This discards the oldest unconsumed messages beyond the quota.'],
  inactiveTopicPolicies: [inactivityLimits, 'This deletes inactive topics sooner.'],
  compactionThreshold: [(value) => [Number(value) > 0 ? 0 : never], 'This starts compaction, which discards superseded values.'],
};

/** Says how the change of a policy deletes messages; undefined if it does not. */
export function lossWarning({ name, before, after, isDefault }: PolicyChange): string | undefined {
  const [limitsOf, warning] = rules[name] ?? [];
  if (limitsOf === undefined) return undefined;
  // The default retention has limits too, but it keeps all messages of a topic without subscriptions.
  const old = name === 'retention' && isDefault ? [never, never] : limitsOf(before);
  return limitsOf(after).some((limit, index) => limit < (old[index] as number)) ? warning : undefined;
}
