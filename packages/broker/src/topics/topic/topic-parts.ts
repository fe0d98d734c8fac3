import type { SubscriptionExplanation } from '../../common/contract/explanation.ts';
import type { PublishedTopic } from '../publish/publishing.ts';
import type { TopicContents } from './topic-contents.ts';

/** A `PersistentTopic`, for the files beside it that it calls. */
export interface TopicParts extends TopicContents, Omit<PublishedTopic, keyof TopicContents> {
  readonly brokerId: string;
  readonly isSealed: boolean;
  policiesApplied(): Promise<void>;
  checkAges(): Promise<void>;
  explainSubscription(name: string): SubscriptionExplanation;
}
