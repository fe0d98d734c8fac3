import type { Logger } from '@daybook/runtime';
import type { DeletionRules } from '../../cluster/policies/deletion-rules.ts';
import { attemptEach } from '../../common/rules/attempt-each.ts';
import { isReplicated } from '../../features/subscriptions/replication-role.ts';
import type { Subscription } from '../../features/subscriptions/subscription.ts';
import { storedUnusedMs, storeUnusedMs } from '../../features/subscriptions/unused-time.ts';
import type { Subscriptions } from './subscriptions.ts';

interface ExpiringTopic {
  readonly name: { readonly full: string };
  readonly subscriptions: Pick<Subscriptions, 'listDurable' | 'remove'>;
  readonly deletionRules: DeletionRules;
}

/** A closed one may have passed its name on, and the consumers of a replicated one may be connected to another cluster. */
export function hasExpired({ cursor, unusedMs, isClosed }: Subscription, { unusedSubscriptionMaxMs }: DeletionRules): boolean {
  return !isClosed && cursor.isDurable && unusedMs >= unusedSubscriptionMaxMs && !isReplicated(cursor);
}

/** Stores for how long each subscription has been unused, if the stored time lags by this share of the expiry time. */
export function storeUnusedTimes({ subscriptions, deletionRules }: ExpiringTopic, share: number): void {
  const maxMs = deletionRules.unusedSubscriptionMaxMs;
  if (maxMs === Number.POSITIVE_INFINITY) return;
  for (const { cursor, unusedMs } of subscriptions.listDurable())
    if (unusedMs - storedUnusedMs(cursor) > share * maxMs) storeUnusedMs(cursor, unusedMs);
}

/** Deletes the durable subscriptions that have been inactive for longer than the policies allow. */
export async function removeUnused({ name: topic, subscriptions, deletionRules }: ExpiringTopic, logger: Pick<Logger, 'info'>): Promise<void> {
  await attemptEach(subscriptions.listDurable(), async (subscription) => {
    const { name, unusedMs } = subscription;
    if (!hasExpired(subscription, deletionRules)) return;
    await subscriptions.remove(name);
    logger.info({ topic: topic.full, subscription: name, unusedMs }, 'deleted an inactive subscription');
  });
}
