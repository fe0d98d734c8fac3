import type { Policies } from './namespace-policies.ts';

/** What becomes of a topic that is not there when a client connects to it: refused, plain, or with so many partitions. */
export type TopicCreation = 'refused' | 'plain' | { readonly partitions: number };

/** A field of a namespace's record: `daybook migrate` is cutting it over, so clients cannot create topics. Persisted. */
export const cuttingOverKey = 'isCuttingOver';

/** Of the policies that hold for the topic. */
export function topicCreation({ autoTopicCreationOverride }: Readonly<Policies>): TopicCreation {
  const { allowAutoTopicCreation, topicType, defaultNumPartitions } = autoTopicCreationOverride as Policies;
  if (!allowAutoTopicCreation) return 'refused';
  return topicType === 'partitioned' ? { partitions: Number(defaultNumPartitions) } : 'plain';
}

/** Whether a subscription is made when a consumer asks for one that is not there. */
export function isSubscriptionCreated({ autoSubscriptionCreationOverride }: Readonly<Policies>): boolean {
  return (autoSubscriptionCreationOverride as Policies).allowAutoSubscriptionCreation === true;
}
