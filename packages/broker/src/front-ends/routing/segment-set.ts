import type { Watch } from '@daybook/metadata';
import { partitionOf, type TopicName } from '@daybook/proto';
import { type Clock, forEachOf, type Timer } from '@daybook/runtime';
import type { BrokerApi } from '../../common/contract/broker.js';
import { topicErrors } from '../../common/contract/errors.js';
import type { Layout } from '../../common/contract/scalable-topics.js';
import { readableSegments } from '../../common/contract/segment-layout.js';
import type { SubscribeOptions } from '../../common/contract/topic.js';

/** Who reads the segments. */
export interface SegmentConsumer extends Pick<SubscribeOptions, 'subscription' | 'type' | 'isDurable' | 'initial'> {
  /** The segments in which a reader that reconnects has a position. */
  readonly startedIds: Iterable<number>;
  /** For a non-durable subscription: whether it has been given all of this sealed segment. */
  hasRead(segment: TopicName): Promise<boolean>;
  /** If true, the consumer stays on a segment that it has read, for redeliveries. */
  hasUnacknowledged(segment: TopicName): Promise<boolean>;
}

const callsAtOnceMax = 16;
const waitingMs = { min: 20, max: 500 };
/** A reset of the subscription can bring drained segments back. */
const drainedCheckMs = 5000;
/** An operation that takes longer has an unavailable segment, and must not stop the consumer. */
const operationWaitMaxMs = 10_000;

/**
 * The segments that a consumer reads now. Shared takes all that have messages. Every other type, and a reader, gets a
 * segment only once all its ancestors are drained, which keeps each key in order.
 */
export class SegmentSet {
  /** Some segments wait for their ancestors. */
  isPartial = false;
  readonly #broker: Pick<BrokerApi, 'scalableTopics' | 'partitionedTopics'>;
  readonly #clock: Clock;
  readonly #name: TopicName;
  #consumer!: SegmentConsumer;
  #first: Layout | undefined;
  /** Of a reader. */
  #read = new Set<number>();
  #childIds: ReadonlySet<number> = new Set();
  #epoch = -1;
  #waitMs = waitingMs.min;
  #timer: Timer | undefined;
  #changed: (() => void) | undefined;

  constructor(broker: Pick<BrokerApi, 'scalableTopics' | 'partitionedTopics'>, clock: Clock, name: TopicName) {
    this.#broker = broker;
    this.#clock = clock;
    this.#name = name;
  }

  /** Call it before {@link list}. */
  readBy(consumer: SegmentConsumer): void {
    this.#consumer = consumer;
  }

  /** Call it once the consumer has been admitted to the first segments: the others must keep their messages for it too. */
  async spreadSubscription(): Promise<void> {
    const { subscription, isDurable, initial } = this.#consumer;
    if (isDurable)
      await this.#broker.scalableTopics.createSubscription(this.#name, subscription, initial === 'latest' ? 'latest' : 'earliest', this.#first);
  }

  /** After a seek, such a segment has to wait for them again. */
  followsAncestors({ partition }: TopicName): boolean {
    return this.#isOrderedByBacklog && this.#childIds.has(partition ?? -1);
  }

  get #isOrderedByBacklog(): boolean {
    return this.#consumer.isDurable && this.#consumer.type !== 'Shared';
  }

  /** A seek in progress may have rewound a child, and not yet its parent. So the backlogs are read between operations. */
  async #progress(): Promise<{ layout: Layout; drained: ReadonlySet<number> }> {
    const { partitionedTopics } = this.#broker;
    for (const deadlineMs = this.#clock.monoMs() + operationWaitMaxMs; ; await this.#clock.sleep(waitingMs.min)) {
      const topic = await partitionedTopics.find(this.#name);
      const layout = topic?.isDeleting === false ? topic.layout : undefined;
      if (topic === undefined || layout === undefined) throw topicErrors.NOT_FOUND(this.#name.full);
      if (this.#first === undefined) this.#begin(layout);
      const mustWait = this.#isOrderedByBacklog && layout.segments.some(({ state }) => state === 'SEALED') && this.#clock.monoMs() < deadlineMs;
      if (mustWait && topic.operationId !== undefined) continue;
      const drained = await (this.#consumer.isDurable ? this.#drainedIn(layout) : this.#readIn(layout));
      if (!mustWait || drained.size === 0 || (await partitionedTopics.find(this.#name))?.growthFence === topic.growthFence)
        return { layout, drained };
    }
  }

  async list(): Promise<TopicName[]> {
    const { layout, drained } = await this.#progress();
    const { type, isDurable } = this.#consumer;
    this.#childIds = new Set(layout.segments.flatMap(({ segmentId, parentIds }) => (parentIds.length > 0 ? segmentId : [])));
    const kept = isDurable ? [] : await this.#unacknowledgedOf(drained);
    const undrained = layout.segments.filter(({ segmentId }) => !drained.has(segmentId));
    const readable = type === 'Shared' && isDurable ? undrained : readableSegments(layout, (id) => drained.has(id));
    this.isPartial = readable.length < undrained.length;
    this.#waitMs = layout.epoch === this.#epoch ? Math.min(waitingMs.max, 2 * this.#waitMs) : waitingMs.min;
    this.#epoch = layout.epoch;
    this.#timer?.cancel();
    if (this.#changed !== undefined && (this.isPartial || kept.length > 0 || (isDurable && layout.segments.some(({ state }) => state === 'SEALED'))))
      this.#timer = this.#clock.after(this.isPartial ? this.#waitMs : drainedCheckMs, () => this.#changed?.());
    return [...kept, ...readable.map(({ segmentId }) => partitionOf(this.#name, segmentId))];
  }

  watch(changed: () => void): Watch {
    const watch = this.#broker.partitionedTopics.watch(this.#name, changed);
    this.#changed = changed;
    return {
      stop: () => {
        watch.stop();
        this.#timer?.cancel();
        this.#changed = undefined;
      },
    };
  }

  /** A reader has finished the ancestors of every segment that it has begun, and needs all of their descendants. */
  #begin(layout: Layout): void {
    const { initial, startedIds } = this.#consumer;
    const begun = new Set(startedIds);
    this.#first = layout;
    const following = new Set(begun);
    for (const { segmentId, parentIds } of layout.segments) if (parentIds.some((id) => following.has(id))) following.add(segmentId);
    for (const { segmentId, parentIds, state } of layout.segments.toReversed()) {
      if (initial === 'latest' && state === 'SEALED' && !following.has(segmentId)) this.#read.add(segmentId);
      if (begun.has(segmentId) || this.#read.has(segmentId)) for (const id of parentIds) this.#read.add(id);
    }
  }

  async #readIn(layout: Layout): Promise<ReadonlySet<number>> {
    this.#read = new Set(layout.segments.flatMap(({ segmentId }) => (this.#read.has(segmentId) ? segmentId : [])));
    const sealed = readableSegments(layout, (id) => this.#read.has(id)).filter(({ state }) => state === 'SEALED');
    await forEachOf(sealed, callsAtOnceMax, async ({ segmentId }) => {
      if (await this.#consumer.hasRead(partitionOf(this.#name, segmentId))) this.#read.add(segmentId);
    });
    return this.#read;
  }

  async #unacknowledgedOf(segmentIds: Iterable<number>): Promise<TopicName[]> {
    const segments: TopicName[] = [];
    await forEachOf(segmentIds, callsAtOnceMax, async (id) => {
      const segment = partitionOf(this.#name, id);
      if (await this.#consumer.hasUnacknowledged(segment)) segments.push(segment);
    });
    return segments;
  }

  /** A segment without the subscription counts as drained only if the subscription starts behind it. */
  async #drainedIn(layout: Layout): Promise<ReadonlySet<number>> {
    const { subscription, type } = this.#consumer;
    const drained = new Set<number>();
    const inspected = new Set<number>();
    for (;;) {
      const candidates = type === 'Shared' ? layout.segments : readableSegments(layout, (id) => drained.has(id));
      const sealed = candidates.filter(({ segmentId, state }) => state === 'SEALED' && !inspected.has(segmentId) && inspected.add(segmentId));
      if (sealed.length === 0) return drained;
      await forEachOf(sealed, callsAtOnceMax, async ({ segmentId }) => {
        const report = await this.#broker.scalableTopics
          .call(partitionOf(this.#name, segmentId), 'inspect', {})
          .catch((error: unknown) => (topicErrors.NOT_FOUND.is(error) ? undefined : Promise.reject(error)));
        const backlog = report?.subscriptions.find(({ name }) => name === subscription)?.backlog;
        const isPruned = report === undefined;
        if (isPruned || (backlog === undefined ? this.#read.has(segmentId) : backlog === 0 && report.isTerminated)) drained.add(segmentId);
      });
    }
  }
}
