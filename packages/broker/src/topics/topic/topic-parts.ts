import type { SubscriptionExplanation } from '../../common/contract/explanation.js';
import type { PublishedTopic } from '../publish/publishing.js';
import type { TopicContents } from './topic-contents.js';

/** A `PersistentTopic`, for the files beside it that it calls. */
export interface TopicParts extends TopicContents, Omit<PublishedTopic, keyof TopicContents> {
  readonly brokerId: string;
  readonly isSealed: boolean;
  policiesApplied(): Promise<void>;
  checkAges(): Promise<void>;
  explainSubscription(name: string): SubscriptionExplanation;
}
