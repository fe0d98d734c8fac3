import type { TopicName } from '@daybook/proto';
import { segmentText } from '@daybook/proto/internal';
import { isoTime } from '../../../../common/codecs/iso-time.ts';
import type { Layout } from '../../../../common/contract/scalable-topics.ts';
import type { TopicStats } from '../../../../common/contract/topic-stats.ts';

export interface SegmentedStats {
  readonly name: TopicName;
  readonly layout: Layout;
  readonly controllerBroker: string;
  readonly segments: readonly { readonly partition: TopicName; readonly result: TopicStats }[];
}

/** The fields that are added up over segments. */
const summed = {
  topic: ['msgRateIn', 'byteRateIn', 'msgRateOut', 'byteRateOut', 'storageSize', 'backlogSize'],
  producer: ['msgRateIn', 'byteRateIn'],
  subscription: ['msgBacklog', 'backlogSize', 'unackedMessages', 'msgRateOut', 'byteRateOut', 'msgRateRedeliver', 'messageAckRate'],
  consumer: ['msgRateOut', 'byteRateOut', 'unackedMessages', 'availablePermits'],
} as const;

/** A topic's statistics, with the names that Pulsar uses for a segment added. */
export function segmentStats(stats: TopicStats) {
  const withBytesOut = <T extends { msgThroughputOut: number }>(one: T) => ({ ...one, byteRateOut: one.msgThroughputOut });
  const subscriptions = Object.entries(stats.subscriptions).map(
    ([name, one]) => [name, { ...withBytesOut(one), consumers: one.consumers.map(withBytesOut) }] as const,
  );
  return {
    ...withBytesOut(stats),
    byteRateIn: stats.msgThroughputIn,
    producers: stats.publishers.map((one) => ({ ...one, byteRateIn: one.msgThroughputIn })),
    subscriptions: Object.fromEntries(subscriptions),
  };
}

type SegmentStats = ReturnType<typeof segmentStats>;

/** The statistics of a scalable topic in Pulsar's form, from those of its segments. */
export function scalableStats({ name, layout, controllerBroker, segments }: SegmentedStats): object {
  const byId = new Map(segments.map(({ partition, result }) => [partition.partition as number, segmentStats(result)]));
  const shownSegments = layout.segments.map((segment) => {
    const { segmentId, state, parentIds, childIds, bucketsCount: entryBuckets } = segment;
    const [createdAt, sealedAt] = [segment.createdAtMs, segment.sealedAtMs].map((ms) => ms && isoTime(ms));
    const own = { terminated: state === 'SEALED', ownerBroker: byId.get(segmentId)?.ownerBroker };
    return [segmentId, { name: segmentText(name, segment), state, parentIds, childIds, entryBuckets, createdAt, sealedAt, ...own }];
  });
  const all = [...byId.values()];
  const producers = Map.groupBy(
    all.flatMap((one) => one.producers),
    ({ producerName }) => clientName(producerName),
  );
  return {
    controllerBroker,
    ...sums(all, summed.topic),
    producers: [...producers].map(([producerName, parts]) => ({
      producerName,
      accessMode: parts[0]!.accessMode,
      ...clientOf(parts[0]!),
      ...sums(parts, summed.producer),
    })),
    layout: { epoch: layout.epoch, segments: Object.fromEntries(shownSegments) },
    subscriptions: subscriptionsIn(byId),
  };
}

function subscriptionsIn(segments: ReadonlyMap<number, SegmentStats>): object {
  const all = [...segments].flatMap(([segmentId, { subscriptions }]) =>
    Object.entries(subscriptions).map(([name, one]) => ({ ...one, name, segmentId })),
  );
  const shown = [...Map.groupBy(all, ({ name }) => name)].map(([name, parts]) => {
    const attached = parts.flatMap(({ consumers, segmentId }) => consumers.map((one) => ({ ...one, segmentId })));
    const consumers = [...Map.groupBy(attached, ({ consumerName }) => clientName(consumerName))].map(([consumerName, own]) => ({
      consumerName,
      connected: true,
      segmentIds: own.map(({ segmentId }) => segmentId),
      ...clientOf(own[0]!),
      ...sums(own, summed.consumer),
    }));
    const bySegment = parts.map((one) => [one.segmentId, { ...sums([one], summed.subscription), consumerCount: one.consumers.length }]);
    const type = parts.some((one) => one.type === 'Shared') ? 'QUEUE' : 'STREAM';
    return [name, { type, ...sums(parts, summed.subscription), segments: Object.fromEntries(bySegment), consumers }];
  });
  return Object.fromEntries(shown);
}

function sums<F extends string>(parts: readonly Record<F, number>[], fields: readonly F[]): object {
  return Object.fromEntries(fields.map((field) => [field, parts.reduce((sum, part) => sum + part[field], 0)]));
}

function clientOf({ address, connectedSince, clientVersion }: Record<'address' | 'connectedSince' | 'clientVersion', string>): object {
  return { address, connectedSince, clientVersion };
}

/** Pulsar's client appends the segment to the user's name. */
function clientName(name: string): string {
  return name.replace(/-seg-\d+$/, '');
}
