import type { Position } from '@daybook/proto';
import type { BrokerApi } from '../../../common/contract/broker.js';
import type { Topic } from '../../../common/contract/topic.js';
import { type Answer, jsonAnswer } from '../answer.js';
import type { Call } from '../call.js';
import { internalInfoJson, internalStatsJson, ledgerRecords } from './internal-stats.js';
import { withoutParts } from './topic-stats-options.js';

/** What cannot be read has no age in the answer, which comes all the same. */
const agesMaxMs = 500;

/** What is asked of a topic below its path, and of each partition of one that is divided. */
export const topicActs = {
  async stats(topic: Topic, call: Call): Promise<Answer> {
    await topic.lookAtAges(agesMaxMs, { ofAll: call.flag('getEarliestTimeInBacklog') });
    return jsonAnswer(withoutParts(topic.stats(), call.query));
  },
  async internalStats(topic: Topic, call: Call, broker: BrokerApi): Promise<Answer> {
    const stats = topic.internalStats();
    return jsonAnswer(internalStatsJson(stats, call.flag('metadata') ? await ledgerRecords(broker, stats) : undefined));
  },
  async 'internal-info'(topic: Topic, _call: Call, broker: BrokerApi): Promise<Answer> {
    const stats = topic.internalStats();
    const properties = Object.fromEntries(topic.properties);
    return jsonAnswer({ ...internalInfoJson(stats, await ledgerRecords(broker, stats), topic.stats().topicCreationTimeStamp), properties });
  },
} as const;

/** Of a terminated topic. */
export function lastMessageId(last: Position | null | undefined): object {
  return { ledgerId: last?.ledgerId ?? -1, entryId: last?.entryId ?? -1, partitionIndex: -1, batchSize: 0, batchIndex: -1 };
}
