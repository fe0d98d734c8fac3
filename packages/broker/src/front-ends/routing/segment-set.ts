import type { Watch } from '@daybook/metadata';
import { partitionedTopicOf, partitionOf, type TopicName } from '@daybook/proto';
import { forEachOf, type Timer } from '@daybook/runtime';
import { topicErrors } from '../../common/contract/errors.ts';
import type { Layout, SubscriptionTemplate } from '../../common/contract/scalable-topics.ts';
import type { InitialPosition, MessageIds, SubscribeOptions } from '../../common/contract/topic.ts';
import { filterProperty } from '../../common/filters/message-filter.ts';
import { holdIn } from '../../common/rules/deletion-hold.ts';
import { ancestorsOf, descendantsOf, readableSegments } from '../../common/rules/segment-layout.ts';
import { comingFilter, wantedFilter } from '../../features/subscriptions/subscription-filter.ts';
import type { RoutingParts } from './local-owner.ts';
import { hasMissedPruned } from './pruned-segments.ts';
import type { Question } from './topic-owner.ts';

/** Who reads the segments. */
export interface SegmentConsumer
  extends Pick<
    SubscribeOptions,
    'subscription' | 'type' | 'isDurable' | 'isReader' | 'initial' | 'isStartUnnamed' | 'isCompacted' | 'caller' | 'filter'
  > {
  /** A reader's positions, by segment. */
  starts(): ReadonlyMap<number, InitialPosition>;
  /** A segment that the reader may not have finished has been deleted. */
  missed(): void;
  /** The topics that it has routes to. */
  attached(): readonly TopicName[];
  /** Undefined without a route to the segment. */
  confirms(segment: TopicName, question: Question): Promise<boolean> | undefined;
}

/** An acknowledgement that arrives while its segment waits for its ancestors. */
export interface EarlyAck {
  readonly id: MessageIds;
  readonly isCumulative: boolean;
}

const callsAtOnceMax = 16;
/** Beyond this many, acknowledgements for waiting segments are dropped, and their messages come again. */
const earlyAcksMax = 20_000;
const waitingMs = { min: 20, max: 500 };
/** A reset of the subscription can bring drained segments back. */
const drainedCheckMs = 5000;
/** An operation that takes longer has an unavailable segment, and must not stop the consumer. */
const operationWaitMaxMs = 10_000;

/**
 * The segments of one topic that a consumer reads now. A durable Shared consumer takes all that have messages. Any other gets a
 * segment once it has *passed* all ancestors, which keeps each key in order: it has received whatever is left in them. It stays on
 * a passed segment until that is *drained*, for acknowledgements and redeliveries.
 */
export class SegmentSet {
  readonly name: TopicName;
  /** Somebody else is deleting the subscription. Attaching to a further segment would create it again there. */
  isFrozen = false;
  /** The consumer has named no position, and creates the topic's first subscription. All segments start at their earliest message. */
  isFirstSubscription = false;
  readonly #parts: RoutingParts;
  readonly #consumer: SegmentConsumer;
  readonly #isLate: boolean;
  readonly #changed: () => void;
  readonly #watch: Watch;
  #first: { readonly layout: Layout; readonly incarnation: string } | undefined;
  #layout: Layout | undefined;
  #passed = new Set<number>();
  #drained: ReadonlySet<number> = new Set();
  #current: readonly TopicName[] = [];
  #earlyAcks: (EarlyAck & { readonly segmentId: number })[] = [];
  /** Detached by a move, or drained by expiry. The client may still have their messages, which a seek makes void. */
  readonly #suspended = new Set<number>();
  /** These wait for their ancestors. */
  #waiting = new Set<number>();
  #rewindsCount = 0;
  #isSpread = false;
  #isDue = true;
  #isStopped = false;
  #waitMs = waitingMs.min;
  #timer: Timer | undefined;

  /** `isLate`: the topic has appeared, or has become scalable, after the client connected. */
  constructor(parts: RoutingParts, name: TopicName, consumer: SegmentConsumer, { isLate, changed }: { isLate: boolean; changed(): void }) {
    this.#parts = parts;
    this.name = name;
    this.#consumer = consumer;
    this.#isLate = isLate;
    this.#changed = changed;
    this.#watch = parts.broker.partitionedTopics.watch(name, () => this.recheck());
  }

  /** Some segments wait for their ancestors. */
  get isPartial(): boolean {
    return this.#waiting.size > 0;
  }

  /** As of the last {@link update}. */
  get current(): readonly TopicName[] {
    return this.isFrozen ? this.#attached() : this.#current;
  }

  /** Call it once the consumer has been admitted to the first segments: the others must keep their messages for it too. */
  async spreadSubscription(): Promise<void> {
    const { subscription, isDurable, isCompacted, isStartUnnamed } = this.#consumer;
    const start = this.#startsAtEnd ? 'latest' : 'earliest';
    if (isDurable && !this.#isSpread) {
      const how = { asOf: this.#first?.layout, isCompacted, isStartUnnamed, ...comingFilter(this.name, this.#consumer) };
      await this.#parts.broker.scalableTopics.createSubscription(this.name, subscription, start, how);
    }
    this.#isSpread = true;
  }

  /** The segment delivers again, after a seek or a move. Returns those that wait for their ancestors from now on, and whose deliveries are void. */
  rewound({ partition = -1 }: TopicName, { isSeek }: { isSeek: boolean }): TopicName[] {
    const layout = this.#layout;
    if (isSeek) this.#earlyAcks = [];
    if (layout === undefined || !this.#consumer.isDurable) return [];
    for (const segment of this.#attached()) this.#suspended.delete(segment.partition ?? -1);
    const left = isSeek ? Array.from(this.#suspended, (id) => partitionOf(this.name, id)) : [];
    if (isSeek) this.#suspended.clear();
    if (!this.#isOrdered) return left;
    const later = descendantsOf(layout, [partition]);
    // A seek may reach its ancestors after it.
    if (isSeek && ancestorsOf(layout, [partition]).size > 0) later.add(partition);
    if (isSeek) this.#passed.clear();
    for (const id of [partition, ...later]) this.#passed.delete(id);
    for (const id of later) this.#waiting.add(id);
    this.#rewindsCount++;
    this.#current = this.#current.filter((segment) => !later.has(segment.partition ?? -1));
    if (later.size > 0) this.#parts.clock.endOfTurn(this.#changed);
    if (later.size > 0) this.#isDue = true;
    const waiting = this.#attached().filter((segment) => later.has(segment.partition ?? -1));
    if (!isSeek) for (const segment of waiting) this.#suspended.add(segment.partition ?? -1);
    return [...waiting, ...left];
  }

  /** The client may have messages of a waiting segment from before a move or a reconnection. */
  keepIfWaiting(segmentId: number, ack: EarlyAck): void {
    if (this.isWaiting(segmentId) && this.#earlyAcks.length < earlyAcksMax && this.#consumer.isDurable) this.#earlyAcks.push({ ...ack, segmentId });
  }

  isWaiting(segmentId: number): boolean {
    return this.#waiting.has(segmentId);
  }

  takeEarlyAcks({ partition }: TopicName): EarlyAck[] {
    const own = this.#earlyAcks.filter(({ segmentId }) => segmentId === partition);
    if (own.length > 0) this.#earlyAcks = this.#earlyAcks.filter(({ segmentId }) => segmentId !== partition);
    return own;
  }

  recheck(): void {
    this.#isDue = true;
    this.#changed();
  }

  /** Brings {@link current} up to date. `TOPIC_NOT_FOUND` once the topic is deleted. */
  async update(): Promise<void> {
    if (!this.#isDue) return;
    this.#isDue = false;
    this.#timer?.cancel();
    const layout = await this.#readProgress().catch((error: unknown) => {
      this.#isDue = true;
      throw error;
    });
    const isReadable = new Set(readableSegments(layout, (id) => this.#passed.has(id)).map(({ segmentId }) => segmentId));
    const undrained = layout.segments.map(({ segmentId }) => segmentId).filter((id) => !this.#drained.has(id));
    const ids = undrained.filter((id) => !this.#isOrdered || isReadable.has(id) || this.#passed.has(id));
    const isSame = ids.length === this.#current.length && ids.every((id, at) => id === this.#current[at]?.partition);
    this.#waitMs = isSame && layout.epoch === this.#layout?.epoch ? Math.min(waitingMs.max, 2 * this.#waitMs) : waitingMs.min;
    this.#layout = layout;
    for (const { partition = -1 } of this.#current) if (this.#drained.has(partition)) this.#suspended.add(partition);
    this.#current = ids.map((id) => partitionOf(this.name, id));
    this.#waiting = new Set(undrained);
    for (const id of ids) this.#waiting.delete(id);
    const mayChange = layout.segments.some(({ segmentId, state }) => state === 'SEALED' && (this.#consumer.isDurable || ids.includes(segmentId)));
    if (mayChange && !this.#isStopped) this.#timer = this.#parts.clock.after(this.isPartial ? this.#waitMs : drainedCheckMs, () => this.recheck());
  }

  stop(): void {
    this.#isStopped = true;
    this.#watch.stop();
    this.#timer?.cancel();
  }

  get #startsAtEnd(): boolean {
    // After a reconciliation, the segments start a new subscription at the earliest message.
    const mayBeLost = this.#consumer.isDurable && holdIn(this.#parts.broker.settings.policies) !== undefined;
    return this.#consumer.initial === 'latest' && !this.#isLate && !this.isFirstSubscription && !mayBeLost;
  }

  get #isOrdered(): boolean {
    return !this.#consumer.isDurable || this.#consumer.type !== 'Shared';
  }

  #attached(): TopicName[] {
    return this.#consumer.attached().filter((topic) => topic.partition !== undefined && partitionedTopicOf(topic).full === this.name.full);
  }

  /** A seek in progress may have rewound a child, and not yet its parent. So the backlogs are read between operations. */
  async #readProgress(): Promise<Layout> {
    const { broker, clock } = this.#parts;
    for (const deadlineMs = clock.monoMs() + operationWaitMaxMs; ; await clock.sleep(waitingMs.min)) {
      const topic = await broker.partitionedTopics.find(this.name);
      const layout = topic?.isDeleting === false ? topic.layout : undefined;
      if (topic === undefined || layout === undefined || topic.incarnation !== (this.#first ?? topic).incarnation)
        throw topicErrors.NOT_FOUND(this.name.full);
      if (this.#first === undefined && !this.#isLate) await this.#checkExclusive(layout);
      if (this.#first === undefined) await this.#begin(layout, topic.incarnation);
      if (this.#isLate) await this.spreadSubscription();
      const mustWait = this.#consumer.isDurable && layout.segments.some(({ state }) => state === 'SEALED') && clock.monoMs() < deadlineMs;
      if (mustWait && topic.operationId !== undefined) continue;
      const rewindsCount = this.#rewindsCount;
      const { passed, drained } = await this.#progressIn(layout);
      if (mustWait && passed.size > 0 && (await broker.partitionedTopics.find(this.name))?.growthFence !== topic.growthFence) continue;
      if (rewindsCount !== this.#rewindsCount) continue;
      this.#passed = passed;
      this.#drained = drained;
      return layout;
    }
  }

  /**
   * A newcomer must not take a child before the Exclusive consumer of its parent gets there. That consumer joins children before
   * it leaves their parents, so a scan in the order of ids cannot miss it.
   */
  async #checkExclusive({ segments }: Layout): Promise<void> {
    const { subscription, type, isDurable } = this.#consumer;
    if (type !== 'Exclusive' || !isDurable || segments.every(({ state }) => state !== 'SEALED')) return;
    for (const id of segments.map(({ segmentId }) => segmentId).sort((a, b) => a - b)) {
      // A segment that is unavailable refuses a second consumer itself.
      const report = await this.#parts.broker.scalableTopics.call(partitionOf(this.name, id), 'inspect', {}).catch(() => undefined);
      if (report?.subscriptions.some(({ name, hasConsumers }) => name === subscription && hasConsumers))
        throw topicErrors.CONSUMER_BUSY('Exclusive consumer is already connected');
    }
  }

  /** A reader has finished the ancestors of every segment that it has begun, and needs all of their descendants. */
  async #begin(layout: Layout, incarnation: string): Promise<void> {
    const { subscription, isStartUnnamed, isDurable } = this.#consumer;
    const startedIds = [...this.#consumer.starts().keys()];
    if (isStartUnnamed && isDurable)
      this.isFirstSubscription = await this.#parts.broker.scalableTopics.isFirstSubscription(
        this.name,
        subscription,
        comingFilter(this.name, this.#consumer).isUsersFilter,
      );
    this.#first = { layout, incarnation };
    if (this.#isLate) return;
    const following = descendantsOf(layout, startedIds);
    const isSkipped = ({ segmentId, state }: Layout['segments'][number]): boolean =>
      this.#startsAtEnd && state === 'SEALED' && !following.has(segmentId) && !startedIds.includes(segmentId);
    const skipped = layout.segments.filter(isSkipped).map(({ segmentId }) => segmentId);
    this.#drained = new Set([...skipped, ...ancestorsOf(layout, [...startedIds, ...skipped])]);
    if (hasMissedPruned(layout, this.#consumer.starts())) this.#consumer.missed();
  }

  async #progressIn(layout: Layout): Promise<{ passed: Set<number>; drained: Set<number> }> {
    const passed = new Set<number>();
    const drained = new Set<number>();
    const inspected = new Set<number>();
    for (;;) {
      const candidates = this.#isOrdered ? readableSegments(layout, (id) => passed.has(id)) : layout.segments;
      const sealed = candidates.filter(({ segmentId, state }) => state === 'SEALED' && !inspected.has(segmentId) && inspected.add(segmentId));
      if (sealed.length === 0) return { passed, drained };
      await forEachOf(sealed, callsAtOnceMax, async ({ segmentId }) => {
        // A restore is about to fill it again, so its children have to wait.
        if (this.#consumer.isDurable && layout.unrestoredIds?.includes(segmentId)) return;
        const state = await (this.#consumer.isDurable ? this.#durableState(segmentId) : this.#nonDurableState(segmentId));
        if (state !== 'unread') passed.add(segmentId);
        if (state === 'drained') drained.add(segmentId);
      });
    }
  }

  /** A segment without the subscription is drained only if the subscription starts behind it, or has been deleted since. */
  async #durableState(segmentId: number): Promise<'unread' | 'passed' | 'drained'> {
    const report = await this.#parts.broker.scalableTopics
      .call(partitionOf(this.name, segmentId), 'inspect', {})
      .catch((error: unknown) => (topicErrors.NOT_FOUND.is(error) ? undefined : Promise.reject(error)));
    const { backlog, hasConsumers, notes } = report?.subscriptions.find(({ name }) => name === this.#consumer.subscription) ?? {};
    const isPruned = report === undefined;
    const isDrained =
      isPruned || (backlog === undefined ? this.#drained.has(segmentId) : backlog === 0 && report.isTerminated && !this.#changesFilter(notes));
    // A newcomer must be admitted beside the consumers that have not moved on yet.
    if (isDrained) return hasConsumers && this.#layout === undefined ? 'passed' : 'drained';
    // A seek has brought it back.
    if (this.#drained.has(segmentId)) this.#passed.delete(segmentId);
    return this.#isOrdered && (await this.#hasPassed(segmentId)) ? 'passed' : 'unread';
  }

  /** A user's new filter may bring messages back, so the consumer has to attach to the segment with it. */
  #changesFilter(notes: SubscriptionTemplate['notes'] = []): boolean {
    const stored = notes.find(([key]) => key === filterProperty)?.[1];
    if (this.#consumer.caller.user === undefined || stored === undefined) return false;
    const wanted = wantedFilter(this.name, this.#consumer);
    return typeof wanted !== 'object' || wanted.text !== stored;
  }

  async #nonDurableState(segmentId: number): Promise<'unread' | 'passed' | 'drained'> {
    if (this.#drained.has(segmentId)) return 'drained';
    if (!(await this.#hasPassed(segmentId))) return 'unread';
    const { isReader, confirms } = this.#consumer;
    return isReader || ((await confirms(partitionOf(this.name, segmentId), 'isDrained')) ?? true) ? 'drained' : 'passed';
  }

  async #hasPassed(segmentId: number): Promise<boolean> {
    return this.#passed.has(segmentId) || (await this.#consumer.confirms(partitionOf(this.name, segmentId), 'hasReceivedAll')) === true;
  }
}
