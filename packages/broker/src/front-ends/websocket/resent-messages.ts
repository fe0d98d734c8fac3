import { messageIdText, type TopicName } from '@daybook/proto';
import type { BrokerApi } from '../../admin/broker-api.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import type { Resends } from '../../common/contract/idempotency.ts';
import { partitionRefs } from '../../common/contract/topic-groups.ts';

/**
 * The ids of the messages that are stored already, by sequence id. Every partition and segment is asked, because a resend may be
 * routed differently after the topic has grown or split.
 */
export async function findResent(
  { partitionedTopics, cluster }: Pick<BrokerApi, 'partitionedTopics' | 'cluster'>,
  name: TopicName,
  resends: Resends,
): Promise<Map<number, string>> {
  const topic = name.partition === undefined ? await partitionedTopics.find(name) : undefined;
  const partitions = topic === undefined ? [{ name }] : partitionRefs(name, topic);
  const outcomes = await cluster.atEach(partitions).call('storedSends', () => resends);
  const ids = new Map<number, string>();
  for (const [index, outcome] of outcomes.entries()) {
    if ('error' in outcome) {
      if (topicErrors.NOT_FOUND.is(outcome.error)) continue;
      throw outcome.error;
    }
    const partition = partitions[index]?.name.partition ?? -1;
    for (const [ledgerId, entryId, offsets] of outcome.result) {
      const batchSize = offsets.length > 1 ? offsets.length : 0;
      for (const [batchIndex, offset] of offsets.entries())
        ids.set(resends.firstSequenceId + offset, messageIdText(ledgerId, entryId, partition, batchSize > 0 ? batchIndex : -1, batchSize));
    }
  }
  return ids;
}
