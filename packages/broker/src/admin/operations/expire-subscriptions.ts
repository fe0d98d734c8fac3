import { partitionedTopicOf, type TopicName } from '@daybook/proto';
import { topicErrors } from '../../common/contract/errors.ts';
import { attemptEach } from '../../common/rules/attempt-each.ts';
import { hasExpired, removeUnused, storeUnusedTimes } from '../../topics/parts/unused-subscriptions.ts';
import type { AdminParts } from './admin-parts.ts';
import type { ClusterAdmin } from './cluster-admin.ts';

/** A crash forgets at most this share of the expiry time. */
const crashLossShare = 1 / 16;

/** Deletes the inactive subscriptions of the loaded topics. One on several partitions or segments expires on all of them or none. */
export async function expireSubscriptions({ broker, logger }: AdminParts, admin: ClusterAdmin): Promise<void> {
  const candidates = new Map<string, { readonly name: TopicName; readonly subscription: string }>();
  // Most topics have no such policy, and their rules are costly to work out.
  const expiring = broker.topics.loaded().filter(({ effectivePolicies }) => Number(effectivePolicies?.subscription_expiration_time_minutes) > 0);
  await attemptEach(expiring, async (topic) => {
    const { subscriptions, deletionRules } = topic;
    storeUnusedTimes(topic, crashLossShare);
    const name = partitionedTopicOf(topic.name);
    // A partition never decides alone. A segment, for one, has no consumer while its ancestors are being read.
    if (topic.name.partition === undefined) return removeUnused(topic, logger);
    for (const one of subscriptions.listDurable())
      if (hasExpired(one, deletionRules)) candidates.set(JSON.stringify([name.full, one.name]), { name, subscription: one.name });
  });
  await attemptEach(candidates.values(), async ({ name, subscription }) => {
    try {
      await admin.apply(name, { kind: 'unsubscribe', subscription, isForced: false, isExpiry: true });
      logger.info({ topic: name.full, subscription }, 'deleted an inactive subscription');
    } catch (error) {
      if (![topicErrors.SUBSCRIPTION_IN_USE, topicErrors.SUBSCRIPTION_NOT_FOUND].some((expected) => expected.is(error))) throw error;
    }
  });
}
