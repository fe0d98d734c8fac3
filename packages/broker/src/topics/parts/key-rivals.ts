import { javaStringHash, parseTopicName, partitionedTopicOf, partitionOf, type TopicName } from '@daybook/proto';
import { forEachOf } from '@daybook/runtime';
import type { PartitionedTopic } from '../../common/contract/broker.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import type { Queue, SlotsQuestion } from '../../common/contract/jobs.ts';
import type { Segment } from '../../common/contract/scalable-topics.ts';
import { partitionIndexes } from '../../common/contract/topic-groups.ts';
import type { OtherPartitions } from '../base/topic-host.ts';

const readsAtOnceMax = 16;

/** Its identity changes with each question that it asks. */
interface Rival {
  readonly name: TopicName;
}

/**
 * The partitions that one subscription has to ask before it delivers a job with a key. It begins with all that may have the same keys.
 * A partition that is idle leaves, and one that asks joins, so nobody needs to watch for new partitions or topics.
 */
export class KeyRivals {
  readonly #others: OtherPartitions;
  readonly #name: TopicName;
  readonly #topic: string;
  readonly #subscription: string;
  readonly #rivals: Map<string, Rival> = new Map();
  /** The other topics of the consumers' queues. */
  #topics: ReadonlySet<string> = new Set();
  /** The topics whose partitions have yet to be looked up. */
  readonly #unlisted: Set<string> = new Set();
  #priorities: readonly string[] = [];
  /** The number of its topic's partitions, while those are no rivals because each key has had only one. */
  #homesCount: number | undefined;
  #hasStrayKey: boolean = false;

  constructor(others: OtherPartitions, name: TopicName, subscription: string) {
    this.#others = others;
    this.#name = name;
    this.#topic = partitionedTopicOf(name).full;
    this.#subscription = subscription;
    if (name.partition !== undefined) this.#unlisted.add(this.#topic);
  }

  get isEmpty(): boolean {
    return this.#rivals.size + this.#unlisted.size === 0 || !this.#others.features.supports('keySlots');
  }

  /** A key that does not belong here shows that partitions were added, or that a producer routes in its own way. */
  noteKey(key: string): void {
    if (this.#homesCount === undefined || javaStringHash(key) % this.#homesCount === this.#name.partition) return;
    this.#homesCount = undefined;
    this.#hasStrayKey = true;
    this.#unlisted.add(this.#topic);
  }

  setQueues(queues: readonly Queue[]): void {
    const topics = new Set(queues.flatMap((queue) => queue.topics));
    topics.delete(this.#topic);
    for (const topic of topics.difference(this.#topics)) this.#unlisted.add(topic);
    this.#topics = topics;
    this.#priorities = queues.find(({ isPrioritized }) => isPrioritized)?.topics ?? [];
  }

  /** False if no consumer joins the two topics any longer, so that each has a limit of its own. */
  admit({ from, isInQueue }: SlotsQuestion): boolean {
    const name = parseTopicName(from);
    const isRival = isInQueue || this.#isInQueue(name);
    if (isRival) this.#rivals.set(from, { name });
    else this.#rivals.delete(from);
    return isRival;
  }

  /** Whether this partition goes before the one that asks: by priority, and then by who has waited longer. */
  precedes({ from }: SlotsQuestion): (ownSinceMs: number, sinceMs: number) => boolean {
    const ownRank = this.#priorities.indexOf(this.#topic);
    const rank = this.#priorities.indexOf(partitionedTopicOf(parseTopicName(from)).full);
    if (rank >= 0 && rank !== ownRank) return () => ownRank < rank;
    return (ownSinceMs, sinceMs) => ownSinceMs < sinceMs || (ownSinceMs === sinceMs && this.#name.full < from);
  }

  /** Resolves with the slots of each key that the others have taken. */
  async ask(keys: SlotsQuestion['keys']): Promise<number[]> {
    await forEachOf([...this.#unlisted], readsAtOnceMax, (topic) => this.#list(topic));
    for (const [key] of keys) this.noteKey(key);
    if (this.#unlisted.has(this.#topic)) await this.#list(this.#topic);
    const rivals = [...this.#rivals.values()];
    const question = { subscription: this.#subscription, from: this.#name.full, keys };
    const outcomes = await this.#others.cluster.atEach(rivals).call('keySlots', (name) => ({ ...question, isInQueue: this.#isInQueue(name) }));
    const counts = keys.map(() => 0);
    for (const [index, outcome] of outcomes.entries()) {
      const rival = rivals[index] as Rival;
      if ('error' in outcome && !isGone(outcome.error)) throw outcome.error;
      const answer = 'result' in outcome ? outcome.result : 'idle';
      if (answer !== 'idle') for (const [at, count] of answer.entries()) counts[at] = (counts[at] as number) + count;
      // Its next question may have overtaken this answer.
      else if (this.#rivals.get(rival.name.full) === rival) this.#rivals.delete(rival.name.full);
    }
    return counts;
  }

  #isInQueue(partition: TopicName): boolean {
    const { full } = partitionedTopicOf(partition);
    return full === this.#topic || this.#topics.has(full);
  }

  async #list(full: string): Promise<void> {
    const name = parseTopicName(full);
    const topic = await this.#others.partitioned.find(name);
    this.#unlisted.delete(full);
    if (topic === undefined && full !== this.#topic) this.#rivals.set(full, { name });
    if (topic === undefined) return;
    for (const index of full === this.#topic ? this.#siblingsIn(topic) : partitionIndexes(topic)) {
      const partition = partitionOf(name, index);
      this.#rivals.set(partition.full, { name: partition });
    }
  }

  /** The other partitions or segments to which a key of this one may have been routed. */
  #siblingsIn(topic: PartitionedTopic): number[] {
    const { layout, hasGrown, partitions } = topic;
    const { partition } = this.#name;
    if (layout === undefined && !hasGrown && !this.#hasStrayKey) {
      this.#homesCount = partitions;
      return [];
    }
    const segments = [...(layout?.segments ?? []), ...(layout?.pending?.children ?? [])];
    const own = segments.find(({ segmentId }) => segmentId === partition);
    const indexes = own === undefined ? partitionIndexes(topic) : segments.filter((one) => mayShareKeys(one, own)).map(({ segmentId }) => segmentId);
    return indexes.filter((index) => index !== partition);
  }
}

function mayShareKeys(one: Segment, other: Segment): boolean {
  if (one.isLegacy || other.isLegacy) return true;
  return one.hashRange.start <= other.hashRange.end && other.hashRange.start <= one.hashRange.end;
}

/** Whatever takes the topic's place will ask before it delivers. */
function isGone(error: unknown): boolean {
  return topicErrors.NOT_FOUND.is(error) || topicErrors.IS_PARTITIONED.is(error);
}
