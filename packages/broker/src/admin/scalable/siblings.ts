import type { TopicName } from '@daybook/proto';
import type { Clock } from '@daybook/runtime';
import type { BrokerApi } from '../../common/contract/broker.js';
import type { DeletedKeys } from '../../common/contract/scalable-topics.js';
import { olderValuesAmong } from './older-values.js';
import { SiblingKeys } from './sibling-keys.js';

interface SiblingQuestions {
  readonly siblingKeys: SiblingKeys;
  olderValuesAmong(partition: TopicName, keys: DeletedKeys, everywhere?: boolean): Promise<ReadonlySet<string>>;
}

/** What a partition or segment asks the others of its topic. */
export function siblingQuestions(broker: BrokerApi, clock: Clock, idempotencyWindowMs: number): SiblingQuestions {
  return {
    siblingKeys: new SiblingKeys(broker, { clock, windowMs: idempotencyWindowMs }),
    olderValuesAmong: (partition, keys, everywhere) => olderValuesAmong(broker, partition, keys, everywhere),
  };
}
