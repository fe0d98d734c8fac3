import type { Clock } from '@daybook/runtime';
import { topicErrors } from '../contract/errors.js';
import type { TopicProducer } from '../contract/topic.js';

/** Why a topic's policies refuse a message; undefined if they do not. */
export function limitFault(
  { payloadBytesMax, delayMaxMs }: Pick<TopicProducer, 'payloadBytesMax' | 'delayMaxMs'>,
  payloadBytes: number,
  deliverAtMs: number | undefined,
  clock: Clock,
): Error | undefined {
  if (payloadBytes > payloadBytesMax) return topicErrors.TOO_LARGE(payloadBytes, payloadBytesMax);
  return deliverAtMs !== undefined && deliverAtMs - clock.wallMs() > delayMaxMs ? topicErrors.DELAY_TOO_LONG(delayMaxMs) : undefined;
}
