import { partitionedTopicOf, type TopicName } from '@daybook/proto';
import type { CountLimit } from '../../cluster/quotas/count-limits.ts';
import { authErrors } from '../../common/contract/auth-errors.ts';
import type { Caller } from '../../common/contract/topic.ts';
import { matchesName, patternText, permissionOf } from '../../common/contract/users.ts';

// What a topic's owner enforces of the limits in a user's token.

/** The limit on creating this topic, if the caller's token reaches it only by a pattern. Throws if that limit is 0. */
export function topicCountLimit(
  name: TopicName,
  { user }: Pick<Caller, 'user'>,
  count: (isCounted: (topic: TopicName) => boolean) => Promise<number>,
): CountLimit | undefined {
  const pattern = user && permissionOf(user, name)?.topic;
  if (user === undefined || !pattern?.isPrefix) return undefined;
  const max = user.limits.topics;
  const refusal = (): Error => authErrors.USER_LIMIT(user.name, max, 'topics', patternText(pattern));
  if (max === 0) throw refusal();
  return {
    key: `${max} topics of ${patternText(pattern)}`,
    max,
    refusal,
    count: () => count((one) => matchesName(pattern, partitionedTopicOf(one).full)),
  };
}

/** Throws unless the caller may create this subscription beside the existing ones. */
export function admitUserSubscription(topic: TopicName, { user }: Caller, subscription: string, existing: () => Iterable<string>): void {
  const patterns = user && permissionOf(user, topic, 'consume')?.subscriptions.filter((pattern) => matchesName(pattern, subscription));
  const [pattern] = patterns ?? [];
  if (user === undefined || pattern === undefined || patterns?.some(({ isPrefix }) => !isPrefix)) return;
  let count = 0;
  for (const name of existing()) if (matchesName(pattern, name)) count++;
  if (count >= user.limits.subscriptions) throw authErrors.USER_LIMIT(user.name, user.limits.subscriptions, 'subscriptions', patternText(pattern));
}
