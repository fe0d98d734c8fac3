import type { TopicName } from '@daybook/proto';
import type { Caller, InitialPosition } from '../common/contract/topic.ts';
import type { ServedTopics } from '../topics/registry/topics.ts';
/** Creates the subscription, and its topic if that is missing. */
export async function createSubscriptionIn(
  topics: ServedTopics,
  name: TopicName,
  subscription: string,
  initial: InitialPosition,
  caller?: Caller,
): Promise<void> {
  await (await topics.load(name, { create: true }, caller)).createSubscription(subscription, initial);
}
