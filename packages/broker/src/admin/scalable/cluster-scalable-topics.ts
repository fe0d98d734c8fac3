import { deleteKey, paths } from '@daybook/metadata';
import { parseTopicName, partitionedTopicOf, partitionOf, type TopicName } from '@daybook/proto';
import { forEachOf } from '@daybook/runtime';
import type { ClusterCalls } from '../../cluster/calls/cluster-calls.ts';
import type { BundleLoads } from '../../cluster/ownership/load-balance.ts';
import type { StoredDirectory } from '../../cluster/policies/directory.ts';
import { StoredRecords } from '../../cluster/policies/named-records.ts';
import { isSystemTopic } from '../../cluster/policies/names.ts';
import type { BrokerContext } from '../../common/broker-context.ts';
import type { BrokerCore, PartitionedTopic } from '../../common/contract/broker.ts';
import type { TopicRef } from '../../common/contract/calls.ts';
import { type CallRequest, dispatch } from '../../common/contract/calls.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import type { Layout, LayoutChange, SegmentCalls, SegmentReport, SpreadOptions } from '../../common/contract/scalable-topics.ts';
import { scalableErrors } from '../../common/contract/scalable-topics.ts';
import type { Caller } from '../../common/contract/topic.ts';
import { partitionRefs } from '../../common/contract/topic-groups.ts';
import { isCoordinatorTopic } from '../../common/contract/transactions.ts';
import { activeSegments, begun, completed, migratingLayout, newLayout } from '../../common/rules/segment-layout.ts';
import { isUnchanged } from '../../topics/partitions/partition-record.ts';
import type { StoredPartitions } from '../../topics/partitions/partitioned-topics.ts';
import type { ServedTopics } from '../../topics/registry/topics.ts';
import type { PersistentTopic } from '../../topics/topic/persistent-topic.ts';
import { AutoScaler } from './auto-scaler.ts';
import { ClusterConsumerGroups } from './cluster-consumer-groups.ts';
import { segmentService } from './segment-service.ts';

export interface ScalableTopicsParts extends BrokerContext {
  readonly broker: Pick<BrokerCore, 'owner'> & {
    readonly directory: StoredDirectory;
    readonly partitionedTopics: StoredPartitions;
    readonly topics: Pick<ServedTopics, 'loadExisting' | 'creation' | 'delete'>;
  };
  readonly cluster: ClusterCalls;
}

const firstEvaluationMs = 1000;
const conversionAttemptsMax = 3;
const callsAtOnceMax = 16;

/**
 * Creates scalable topics and changes their layouts. A change is stored first, its steps can be repeated, and a compare-and-set
 * ends it. So it needs no lock, and any broker can complete it after a crash.
 */
export class ClusterScalableTopics {
  readonly autoScaler: AutoScaler;
  readonly groups: ClusterConsumerGroups;
  readonly #parts: ScalableTopicsParts;
  /** The topics with a segment that is loaded here. */
  readonly #scaled = new Set<string>();

  constructor(parts: ScalableTopicsParts) {
    this.#parts = parts;
    this.groups = new ClusterConsumerGroups({
      ...parts,
      graceMs: parts.config.scalableTopicConsumerSessionGracePeriodSeconds * 1000,
      inspect: (segment) => this.call(segment, 'inspect', {}),
      joined: (name) => void this.autoScaler.evaluate(name, { isUrgent: true }),
    });
    this.autoScaler = new AutoScaler({
      ...parts,
      topics: this,
      brokerLoads: () => this.#brokerLoads(),
      orderedConsumersCount: (name) => this.groups.consumersCount(name),
    });
  }

  async create(name: TopicName, segmentsCount: number, properties: ReadonlyMap<string, string>, caller?: Caller): Promise<void> {
    const { broker, clock } = this.#parts;

    await broker.partitionedTopics.create(name, segmentsCount, properties, caller, newLayout(segmentsCount, clock.wallMs()));
  }

  /** With one segment, for a client that uses a missing topic. */
  createAutomatically(name: TopicName, caller: Caller): Promise<void> {
    return this.#parts.broker.partitionedTopics.createAutomatically(name, 1, caller, newLayout(1, this.#parts.clock.wallMs()));
  }

  /** `TOPIC_NOT_FOUND` unless it is a scalable topic. */
  async layoutOf(name: TopicName): Promise<Layout> {
    return (await this.find({ name })).layout;
  }

  /** `TOPIC_NOT_FOUND` unless it is a scalable topic, and the same incarnation if one is given. */
  async find({ name, incarnation }: TopicRef): Promise<{ layout: Layout; incarnation: string }> {
    const topic = await this.#parts.broker.partitionedTopics.find(name);
    if (topic?.layout === undefined || topic.isDeleting || topic.incarnation !== (incarnation ?? topic.incarnation))
      throw topicErrors.NOT_FOUND(name.full);
    return { layout: topic.layout, incarnation: topic.incarnation };
  }

  /** Those with all these properties, sorted. */
  async list(namespaceName: string, wanted: readonly (readonly [string, string])[] = []): Promise<TopicName[]> {
    const matches = ({ layout, isDeleting, properties }: PartitionedTopic): boolean =>
      layout !== undefined && !isDeleting && wanted.every(([key, value]) => properties.get(key) === value);
    return (await this.#parts.broker.partitionedTopics.recordsIn(namespaceName, 'persistent')).flatMap(({ name, topic }) =>
      matches(topic) ? name : [],
    );
  }

  /** See {@link SegmentCalls.isFirst}. */
  async isFirstSubscription(name: TopicName, subscription: string, isUsersFilter = false): Promise<boolean> {
    const { layout, incarnation } = await this.find({ name });
    const { segmentId } = activeSegments(layout)[0] as Layout['segments'][number];
    return this.call(partitionOf(name, segmentId), 'isFirst', { subscription, isUsersFilter }, incarnation);
  }

  /**
   * Creates a subscription in every segment that lacks it, until no new one appears: a parent that is sealed meanwhile does not pass it on.
   * `active`: at the start of the active segments. Those newer than `asOf` start at their earliest message. The caller checks the quota.
   */
  async createSubscription(
    name: TopicName,
    subscription: string,
    start: 'earliest' | 'active' | 'latest',
    { asOf, ...how }: SpreadOptions = {},
  ): Promise<void> {
    const done = new Set<number>();
    const { layout, incarnation } = await this.find({ name });
    const { epoch } = asOf ?? layout;
    for (;;) {
      const { segments, pending } = (await this.find({ name, incarnation })).layout;
      const missing = [...segments, ...(pending?.children ?? [])].filter(({ segmentId }) => !done.has(segmentId) && done.add(segmentId));
      if (missing.length === 0) return;
      await forEachOf(missing, callsAtOnceMax, (segment) => {
        const isPassed =
          segment.createdAtEpoch <= epoch && (start === 'latest' || (start === 'active' && (segment.sealedAtEpoch ?? epoch + 1) <= epoch));
        return this.call(
          partitionOf(name, segment.segmentId),
          'subscribe',
          { ...how, subscription, initial: isPassed ? 'latest' : 'earliest' },
          incarnation,
        );
      });
    }
  }

  /** Resolves with the layout after the change. If it rejects after the change was stored, the change is completed later. */
  async change(name: TopicName, change: LayoutChange, caller?: Caller, wanted?: string): Promise<Layout> {
    const { broker, clock, logger } = this.#parts;
    const begin = (layout: Layout): Layout => begun(layout, change, clock.wallMs());
    const topic = await this.find({ name, incarnation: wanted });
    const { incarnation } = topic;
    const before = await this.complete(name, topic);
    const { parentIds = [], children = [] } = begin(before).pending ?? {};
    // A stored change is never undone, so an import or restore has to refuse it first.
    for (const id of parentIds) await this.call(partitionOf(name, id), 'inspect', {}, incarnation);
    // A repeated write must not take its own first attempt for another change.
    const beginOnce = (layout: Layout): Layout => (isSameChange(layout, begin(before)) ? layout : begin(layout));
    const layout = await broker.topics.creation.admit(name, children.length, () =>
      broker.partitionedTopics.changeLayout({ name, incarnation }, beginOnce),
    );
    const after = await this.complete(name, { layout, incarnation });
    logger.info({ topic: name.full, ...change, epoch: after.epoch, caller: caller?.address }, 'layout changed');
    return after;
  }

  /** Makes a partitioned topic scalable. Its partitions become sealed segments, and the parents of as many new ones. */
  async migrate(name: TopicName, caller?: Caller): Promise<void> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await this.#migrateOnce(name, caller);
      } catch (error) {
        if (attempt === conversionAttemptsMax || !scalableErrors.CHANGING.is(error)) throw error;
      }
    }
  }

  async #migrateOnce(name: TopicName, caller: Caller | undefined): Promise<void> {
    const { broker, clock, logger } = this.#parts;
    if (isSystemTopic(name) || isCoordinatorTopic(name)) throw topicErrors.SYSTEM_TOPIC(name.full);
    const topic = await broker.partitionedTopics.find(name);
    if (topic === undefined || topic.isDeleting) throw topicErrors.NOT_FOUND(name.full);
    if ((await broker.directory.remoteClustersOf(name)).length > 0)
      throw scalableErrors.NOT_APPLICABLE('A conversion during geo-replication, which would leave the remote clusters with partitions,', name.full);
    await broker.partitionedTopics.migratePolicies(name);
    const { incarnation } = topic;
    await forEachOf(topic.layout === undefined ? partitionRefs(name, topic) : [], callsAtOnceMax, async ({ name: partition }) => {
      if ((await this.call(partition, 'inspect', {}, incarnation)).isTerminated) throw scalableErrors.INVALID(`${partition.full} is terminated`);
    });
    const layoutFor = (now: PartitionedTopic): Layout => {
      // An operation may have terminated the partitions since they were asked.
      if (topic.operationId !== undefined || !isUnchanged(now, topic)) throw scalableErrors.CHANGING();
      return migratingLayout(now.partitions, clock.wallMs());
    };
    const begin = (): Promise<Layout> => broker.partitionedTopics.changeLayout({ name, incarnation }, (layout) => layout, layoutFor);
    await this.complete(name, { incarnation, layout: topic.layout ?? (await broker.topics.creation.admit(name, topic.partitions, begin)) });
    logger.info({ topic: name.full, caller: caller?.address }, 'partitioned topic migrated');
  }

  /** Removes the consumer groups of a deleted topic. */
  async forget(name: TopicName, store = this.#parts.store): Promise<void> {
    if ((await store.get(paths.consumerGroups(name))) !== undefined) await deleteKey(store, paths.consumerGroups(name));
  }

  /** A segment of the topic is loaded here. */
  notice(name: TopicName): void {
    if (!this.#scaled.has(name.full)) void this.#keepScaling(name);
  }

  call<N extends keyof SegmentCalls>(
    segment: TopicName,
    name: N,
    body: Parameters<SegmentCalls[N]>[0],
    incarnation?: string,
  ): ReturnType<SegmentCalls[N]> {
    return this.#parts.cluster.at({ name: segment, incarnation }).call('segment', name, body as never) as ReturnType<SegmentCalls[N]>;
  }

  async serve(request: CallRequest<'segment' | 'group'>): Promise<unknown> {
    if (request.service === 'group') return this.groups.serve(request);
    const { name, body, incarnation } = request;
    const topic = parseTopicName(request.topic);
    if (name === 'evaluate') {
      void this.autoScaler.evaluate(topic);
      return undefined;
    }
    if (name === 'remove') return this.#remove(topic);
    const segment = (await this.#parts.broker.topics.loadExisting({ name: topic, incarnation })) as PersistentTopic;
    // After its change has ended, this would bring back subscriptions that have been deleted since.
    if (name === 'prepare' && !(await this.#isPendingChild(topic))) return undefined;
    return dispatch(segmentService(segment), { name, body });
  }

  async #isPendingChild(segment: TopicName): Promise<boolean> {
    const { pending } = await this.layoutOf(partitionedTopicOf(segment));
    return pending?.children.some(({ segmentId }) => segmentId === segment.partition) === true;
  }

  /** Asks the controller, which may have no segment of its own, for as long as one is loaded here. */
  async #keepScaling(name: TopicName): Promise<void> {
    const { clock, stop, config, broker } = this.#parts;
    const intervalMs = config.scalableTopicAutoScaleIntervalSeconds * 1000;
    this.#scaled.add(name.full);
    await clock.sleep(Math.min(firstEvaluationMs, intervalMs), stop);
    while (!stop.aborted && broker.partitionedTopics.hasLoadedPartition(name))
      await Promise.allSettled([this.call(name, 'evaluate', {}), clock.sleep(intervalMs, stop)]);
    this.#scaled.delete(name.full);
  }

  /** The layout is read again, so that no stale or forged request deletes a segment that is in use. */
  async #remove(segment: TopicName): Promise<void> {
    const { layout, incarnation } = await this.find({ name: partitionedTopicOf(segment) });
    if (!layout.prunedIds?.includes(segment.partition as number)) return;
    await this.#parts.broker.topics.delete(segment, { force: true, incarnation }).catch((error: unknown) => {
      if (!topicErrors.NOT_FOUND.is(error)) throw error;
    });
  }

  async #brokerLoads(): Promise<Map<string, number>> {
    const reports = Object.entries(await new StoredRecords(this.#parts.store, paths.brokerLoads).all());
    return new Map(reports.map(([brokerId, { bundles }]) => [brokerId, Object.values(bundles as BundleLoads).reduce((sum, load) => sum + load, 0)]));
  }

  /** Producers wait only from the sealing to the new layout, so the children are loaded and subscribed before. */
  async complete(name: TopicName, { layout, incarnation }: { layout: Layout; incarnation: string }): Promise<Layout> {
    if (layout.unrestoredIds !== undefined) throw topicErrors.BEING_LOADED(name.full);
    if (layout.pending === undefined) return layout;
    const { broker, clock } = this.#parts;
    const { parentIds, children } = layout.pending;
    const inherited = new Set<string>();
    const inheritAfter = async (step: 'inspect' | 'seal'): Promise<void> => {
      const reports: SegmentReport[] = [];
      await forEachOf(parentIds.entries(), callsAtOnceMax, async ([at, id]) => {
        reports[at] = await this.call(partitionOf(name, id), step, {}, incarnation);
      });
      const subscriptions = reports.flatMap((report) => report.subscriptions).filter((one) => !inherited.has(one.name) && inherited.add(one.name));
      // The segment with the lowest hashes is the lock of exclusive producers.
      const { producerEpoch, exclusiveProducer } = reports[0] ?? {};
      const properties = reports.flatMap((report) => report.properties ?? []);
      const body = { subscriptions, properties, isCompacted: reports.some(({ isCompacted }) => isCompacted), producerEpoch, exclusiveProducer };
      if (step === 'inspect' || subscriptions.length + properties.length > 0 || body.isCompacted || producerEpoch !== undefined)
        await forEachOf(children, callsAtOnceMax, ({ segmentId }) => this.call(partitionOf(name, segmentId), 'prepare', body, incarnation));
    };
    await inheritAfter('inspect');
    await inheritAfter('seal');
    return broker.partitionedTopics.changeLayout({ name, incarnation }, (stored) =>
      isSameChange(stored, layout) ? completed(stored, clock.wallMs()) : stored,
    );
  }
}

/** The creation time of the first segment stands in for a missing incarnation. */
function isSameChange(one: Layout, other: Layout): boolean {
  const describe = ({ epoch, pending, segments }: Layout): string =>
    JSON.stringify([epoch, segments[0]?.createdAtMs, pending?.parentIds, pending?.children.map((child) => [child.hashRange, child.bucketsCount])]);
  return describe(one) === describe(other);
}
