import { topicErrors } from '../../common/contract/errors.ts';
import { NonPersistentTopic } from './non-persistent-topic.ts';
import type { PersistentTopic } from './persistent-topic.ts';

type OnlyWithLog = 'openReader' | 'beforeFirst' | 'lastReadablePosition' | 'markDeleteOf' | 'subscriptionStartedMs';

/** A topic that this broker serves: docs/internals/front-ends.md. Errors: `topicErrors`. */
export type Topic = PersistentTopic | (NonPersistentTopic & Partial<Pick<PersistentTopic, OnlyWithLog>>);

/** Throws `TOPIC_NOT_PERSISTENT`, which names the operation, unless the topic has a log. */
export function persistent(topic: Topic, operation: string): PersistentTopic {
  if (topic instanceof NonPersistentTopic) throw topicErrors.NOT_PERSISTENT(operation);
  return topic;
}
