import type { DeletionRules } from '../../cluster/policies/deletion-rules.ts';

/** How a topic is used, as far as that decides whether it stays. */
export interface Usage {
  readonly producersCount: number;
  readonly consumersCount: number;
  readonly subscriptionsCount: number;
  /** Messages that some subscription has not acknowledged. */
  readonly hasBacklog: boolean;
  /** Since it was loaded. */
  readonly publishedCount: number;
}

/** How long a topic may stay inactive before it is deleted; undefined when it is in use or must be kept. */
export function lifeWithoutUseMs(usage: Usage, { inactiveTopicMaxMs, isCaughtUpInactive }: DeletionRules): number | undefined {
  if (inactiveTopicMaxMs === Number.POSITIVE_INFINITY || usage.producersCount > 0) return undefined;
  const isCaughtUp = isCaughtUpInactive && !usage.hasBacklog && usage.consumersCount === 0;
  return usage.subscriptionsCount === 0 || isCaughtUp ? inactiveTopicMaxMs : undefined;
}
