import { partitionedTopicOf, partitionOf, type TopicName } from '@daybook/proto';
import type { BrokerApi } from '../../common/contract/broker.js';
import { topicErrors } from '../../common/contract/errors.js';
import type { KeyCursor, KeyPage } from '../../common/contract/scalable-topics.js';
import { olderLogs } from './older-values.js';

/** A message in another log of the topic. */
export interface LaterKey {
  readonly key: string;
  readonly isTombstone: boolean;
  readonly storedAtMs: number;
  /** It replaces the values of its key that were stored before this time. */
  readonly replacesBeforeMs: number;
}

/** Lists the messages. It can be called again. */
export type LaterKeys = () => AsyncIterable<LaterKey>;

type Parts = Pick<BrokerApi, 'partitionedTopics' | 'scalableTopics' | 'features'>;

/**
 * What replaces a partition's or segment's values from outside: every message of a descendant, whatever the clocks say, and after
 * partitions were added, a later tombstone in another partition. Undefined if there is no such log.
 */
export async function laterKeysOf(broker: Parts, partition: TopicName): Promise<LaterKeys | undefined> {
  const name = partitionedTopicOf(partition);
  const topic = partition.partition === undefined ? undefined : await broker.partitionedTopics.find(name);
  if (topic === undefined || (topic.layout === undefined && !topic.hasGrown)) return undefined;
  const indexes = topic.layout?.segments.map(({ segmentId }) => segmentId) ?? [...new Array(topic.partitions).keys()];
  const newer = indexes.flatMap((index) => {
    const own = olderLogs(topic, index).find((older) => older.index === partition.partition);
    return own === undefined ? [] : { log: partitionOf(name, index), isDescendant: own.isAncestor };
  });
  if (newer.length === 0) return undefined;
  return async function* () {
    for (const { log, isDescendant } of newer)
      for await (const { keys } of pagesOf(broker, log, topic.incarnation))
        for (const [key, storedAtMs, isTombstone] of keys)
          if (isDescendant || isTombstone)
            yield { key, isTombstone, storedAtMs, replacesBeforeMs: isDescendant ? Number.POSITIVE_INFINITY : storedAtMs };
  };
}

async function* pagesOf({ scalableTopics, features }: Parts, log: TopicName, incarnation: string | undefined): AsyncGenerator<KeyPage> {
  const refusal = features.refusal('storedKeys');
  if (refusal !== undefined) throw refusal;
  let from: KeyCursor | undefined;
  do {
    const page: KeyPage = await scalableTopics
      .call(log, 'storedKeys', { from }, incarnation)
      // It has just been pruned.
      .catch((error: unknown) => (topicErrors.NOT_FOUND.is(error) ? { keys: [] } : Promise.reject(error)));
    yield page;
    from = page.next;
  } while (from !== undefined);
}
