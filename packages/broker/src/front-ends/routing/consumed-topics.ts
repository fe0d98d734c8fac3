import type { Watch } from '@daybook/metadata';
import { partitionedTopicOf, type TopicName } from '@daybook/proto';
import { forEachOf } from '@daybook/runtime';
import { topicErrors } from '../../common/contract/errors.ts';
import type { RoutingParts } from './local-owner.ts';
import { type SegmentConsumer, SegmentSet } from './segment-set.ts';
import type { TopicSet } from './topic-sets.ts';

const listedAtOnceMax = 16;
const none: readonly SegmentSet[] = [];

/** A consumer's topics, with each scalable topic replaced by the segments that it reads now. */
export class ConsumedTopics implements TopicSet {
  readonly isOpen: boolean;
  readonly isMultiTopic: boolean;
  readonly #parts: RoutingParts;
  readonly #topics: TopicSet;
  readonly #consumer: SegmentConsumer;
  /** By the full name of their topic. */
  readonly #segments = new Map<string, SegmentSet>();
  /** Undefined after a change. Segments are polled, which must not list a whole namespace each time. */
  #names: Promise<readonly TopicName[]> | undefined;
  #changed: (() => void) | undefined;
  /** Topics of a pattern that have appeared while the subscription had no consumer. */
  #later: ReadonlySet<string> | undefined;
  #isFirst = true;
  #isFrozen = false;

  constructor(parts: RoutingParts, topics: TopicSet, consumer: SegmentConsumer) {
    this.#parts = parts;
    this.#topics = topics;
    this.#consumer = consumer;
    this.isOpen = topics.isOpen;
    this.isMultiTopic = topics.isMultiTopic === true;
  }

  get scalable(): readonly SegmentSet[] {
    return this.#segments.size === 0 ? none : [...this.#segments.values()];
  }

  isNamed({ full }: TopicName): boolean {
    return this.#topics.names?.some((name) => name.full === full) === true;
  }

  /** The subscription starts at the earliest message of such a topic. */
  isLater({ full }: TopicName): boolean {
    return this.#later?.has(full) === true;
  }

  /** While the subscription is being deleted: attaching to a further topic would create it again there. */
  freeze(): void {
    this.#isFrozen = true;
  }

  thaw(): void {
    this.#isFrozen = false;
    this.#changed?.();
  }

  /** Undefined unless the topic belongs to a scalable topic that is consumed as a whole. */
  segmentsOf(topic: TopicName): SegmentSet | undefined {
    return this.#segments.size === 0 ? undefined : this.#segments.get(partitionedTopicOf(topic).full);
  }

  async list(): Promise<readonly TopicName[]> {
    this.#names ??= this.#topics.list();
    const names = await this.#names.catch((error: unknown) => {
      this.#names = undefined;
      throw error;
    });
    const { subscription, isDurable, initial } = this.#consumer;
    if (this.#isFirst && this.isOpen && isDurable && initial === 'latest')
      this.#later = await this.#parts.broker.topics.laterThan(subscription, names);
    const isScalable = ({ isScalable, partition }: TopicName): boolean => isScalable === true && partition === undefined;
    for (const name of names) if (isScalable(name) && !this.#segments.has(name.full)) this.#add(name);
    const isFirst = this.#isFirst;
    this.#isFirst = false;
    await forEachOf(this.scalable, listedAtOnceMax, (segments) =>
      segments.update().catch((error: unknown) => {
        if (!topicErrors.NOT_FOUND.is(error) || (isFirst && !this.isOpen)) throw error;
        segments.stop();
        this.#segments.delete(segments.name.full);
        this.#names = undefined;
      }),
    );
    if (this.#isFrozen) return this.#consumer.attached();
    return names.filter((name) => !isScalable(name)).concat(this.scalable.flatMap(({ current }) => current));
  }

  watch(changed: () => void): Watch {
    this.#changed = changed;
    const watch = this.#topics.watch(() => {
      this.#names = undefined;
      changed();
    });
    return {
      stop: () => {
        this.#changed = undefined;
        watch.stop();
        for (const segments of this.scalable) segments.stop();
      },
    };
  }

  #add(name: TopicName): void {
    const changed = this.#changed;
    const isLate = !this.#isFirst || this.isLater(name);
    if (changed !== undefined) this.#segments.set(name.full, new SegmentSet(this.#parts, name, this.#consumer, { isLate, changed }));
  }
}
