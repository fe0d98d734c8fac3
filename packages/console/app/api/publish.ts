import { type Attempt, OutcomeUnknown } from '../../src/attempt.ts';
import { adminPath, call, topicPath } from './rest.ts';
import { schemasOf } from './schemas.ts';

export interface NewMessage {
  /** Text. */
  readonly payload: string;
  readonly key?: string;
  readonly properties: Readonly<Record<string, string>>;
  readonly deliverAfterMs?: number;
}

interface PublishResult {
  readonly messageId?: string;
  readonly errorCode: number;
  readonly errorMsg?: string;
}

const outcomeUnknown = 1;

/** Returns the message's position. The broker encodes it with the topic's schema. */
export async function publish(topic: string, message: NewMessage, attempt: Attempt): Promise<string> {
  // A publish would create a topic that has been deleted since the page was opened.
  const [schemas] = await Promise.all([schemasOf(topic), call(adminPath(topic, 'partitions'))]);
  const body = { schemaVersion: schemas.at(-1)?.version, messages: [message] };
  const answer = await attempt.send<{ messagePublishResults: [PublishResult] }>(`/topics/${topicPath(topic)}`, 'POST', body);
  const [{ messageId, errorCode, errorMsg }] = answer.messagePublishResults;
  if (messageId === undefined) throw errorCode === outcomeUnknown ? new OutcomeUnknown(errorMsg) : new Error(errorMsg);
  return messageId.split(':', 2).join(':');
}
