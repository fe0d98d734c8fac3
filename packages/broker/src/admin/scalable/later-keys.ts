import { partitionedTopicOf, partitionOf, type TopicName } from '@daybook/proto';
import type { PartitionedTopic } from '../../common/contract/broker.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import type { KeyCursor, KeyPage } from '../../common/contract/scalable-topics.ts';
import type { StoredPartitions } from '../../topics/partitions/partitioned-topics.ts';
import type { ClusterScalableTopics } from './cluster-scalable-topics.ts';
import { type Replacement, replacementByMove } from './moved-keys.ts';
import { olderLogs } from './older-values.ts';

/** A message in another log of the topic. */
export interface LaterKey {
  readonly key: string;
  readonly isTombstone: boolean;
  readonly storedAtMs: number;
  /** What it means for the value of its key that was stored at this time. */
  replaces(storedAtMs: number): Replacement;
}

/** Lists the messages. It can be called again. */
export type LaterKeys = () => AsyncIterable<LaterKey>;

type Parts = { readonly partitionedTopics: StoredPartitions; readonly scalableTopics: ClusterScalableTopics };

/** Finds what replaces a partition's or segment's values from outside, for one sweep. */
export class LaterKeySearch {
  readonly #broker: Parts;
  readonly #isPeriodic: boolean;
  /** By partition. All others of its topic ask for them. */
  readonly #tombstones = new Map<string, Promise<LaterKey[]>>();

  constructor(broker: Parts, isPeriodic: boolean) {
    this.#broker = broker;
    this.#isPeriodic = isPeriodic;
  }

  /**
   * Every message of a descendant, whatever the clocks say, and a later message in another partition. Clients hash keys in different
   * ways, so a requested erasure looks for tombstones there even if no partition was ever added. Undefined if there is no such log.
   */
  async of(partition: TopicName): Promise<LaterKeys | undefined> {
    const name = partitionedTopicOf(partition);
    const found = partition.partition === undefined ? undefined : await this.#broker.partitionedTopics.find(name);
    const topic = found && (this.#isPeriodic ? found : { ...found, hasGrown: true });
    if (topic === undefined || (topic.layout === undefined && !topic.hasGrown)) return undefined;
    const indexes = topic.layout?.segments.map(({ segmentId }) => segmentId) ?? [...new Array(topic.partitions).keys()];
    const newer = indexes.flatMap((index) => {
      const own = olderLogs(topic, index).find((older) => older.index === partition.partition);
      return own === undefined ? [] : { log: partitionOf(name, index), isDescendant: own.isAncestor };
    });
    return newer.length === 0 ? undefined : () => this.#keysOf(newer, found as PartitionedTopic, partition.partition as number);
  }

  async *#keysOf(logs: readonly { log: TopicName; isDescendant: boolean }[], topic: PartitionedTopic, from: number): AsyncGenerator<LaterKey> {
    for (const { log, isDescendant } of logs) {
      if (!isDescendant && !topic.hasGrown) yield* await this.#tombstonesOf(log, topic.incarnation);
      else
        for await (const { keys } of pagesOf(this.#broker, log, topic.incarnation))
          for (const [key, storedAtMs, isTombstone] of keys) {
            const replaces = (olderMs: number): Replacement => {
              if (isDescendant) return 'certain';
              if (olderMs >= storedAtMs) return 'none';
              return isTombstone ? 'certain' : replacementByMove(topic, { key, from, to: log.partition as number, storedAtMs: olderMs });
            };
            yield { key, isTombstone, storedAtMs, replaces };
          }
    }
  }

  #tombstonesOf(log: TopicName, incarnation: string): Promise<LaterKey[]> {
    const id = `${incarnation} ${log.full}`;
    const list = async (): Promise<LaterKey[]> => {
      const found: LaterKey[] = [];
      for await (const { keys } of pagesOf(this.#broker, log, incarnation))
        for (const [key, storedAtMs, isTombstone] of keys)
          if (isTombstone) found.push({ key, isTombstone, storedAtMs, replaces: (olderMs) => (olderMs < storedAtMs ? 'certain' : 'none') });
      return found;
    };
    const listing = this.#tombstones.getOrInsertComputed(id, () => list());
    listing.catch(() => this.#tombstones.delete(id));
    return listing;
  }
}

async function* pagesOf({ scalableTopics }: Parts, log: TopicName, incarnation: string | undefined): AsyncGenerator<KeyPage> {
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
