import { mixed, partitionOf, type TopicName } from '@daybook/proto';
import { wholeMurmur3 } from '@daybook/proto/internal';
import { forEachOf } from '@daybook/runtime';
import type { BrokerApi } from '../../admin/broker-api.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import type { HashRange, Layout, Segment } from '../../common/contract/scalable-topics.ts';
import { activeSegments, segmentHashOf } from '../../common/rules/segment-layout.ts';
import { clockSequenceIdMin, PartitionRouter, type RoutingParameters } from './partition-router.ts';

type Source = Pick<BrokerApi, 'scalableTopics' | 'partitionedTopics'>;

/** Messages without a key go to one segment for so many sequence ids. */
export const sequenceBlockSize = 16_384n;
const callsAtOnceMax = 16;

/**
 * Chooses the segment of each message of one producer. Every segment deduplicates by itself, so the choice depends only on
 * the key, or on the producer's name and the sequence id. A resent message may belong to a segment that has been sealed
 * since, so the router also knows how far the producer got in those.
 */
export class SegmentRouter {
  readonly #broker: Source;
  readonly #parameters: RoutingParameters;
  readonly #name: TopicName;
  readonly #producerName: string | undefined;
  /** Undefined where the segment has nothing of this producer. */
  #sealed = new Map<number, { readonly hashRange: HashRange | undefined; readonly lastSequenceId: bigint } | undefined>();
  #active: readonly Segment[] = [];
  #sealedSequenceIdMax = -1n;
  /** The partitions of a converted topic, while the producer is known in one of them. */
  #former: { readonly count: number; readonly router: PartitionRouter } | undefined;
  readonly #isRoundRobin: boolean;
  readonly #nameHash: number;
  #turn: number;

  /** Without a name nothing is resent, so messages without a key start at the hash of `turn`. */
  constructor(broker: Source, name: TopicName, parameters: RoutingParameters, turn: number) {
    const { producerName, isRoundRobin } = parameters;
    this.#broker = broker;
    this.#parameters = parameters;
    this.#name = name;
    this.#producerName = producerName;
    this.#isRoundRobin = isRoundRobin;
    this.#nameHash = producerName === undefined ? turn : wholeMurmur3(Buffer.from(producerName));
    this.#turn = turn;
  }

  /** Higher sequence ids are in no sealed segment. */
  get sealedSequenceIdMax(): bigint {
    return this.#sealedSequenceIdMax;
  }

  async follow(layout: Layout): Promise<void> {
    const producerName = this.#producerName;
    const sealed = new Map(this.#sealed);
    const unknown = producerName === undefined ? [] : layout.segments.filter(({ segmentId, state }) => state === 'SEALED' && !sealed.has(segmentId));
    await forEachOf(unknown, callsAtOnceMax, async ({ segmentId, hashRange, isRangeUnknown }) => {
      const found = await this.#broker.scalableTopics
        .call(partitionOf(this.#name, segmentId), 'lastSequenceId', { producerName: producerName as string })
        // It has just been pruned.
        .catch((error: unknown) => (topicErrors.NOT_FOUND.is(error) ? null : Promise.reject(error)));
      // Without its range, a segment cannot tell which messages went to it, and a duplicate is better than a loss.
      sealed.set(segmentId, found === null ? undefined : { hashRange: isRangeUnknown ? undefined : hashRange, lastSequenceId: BigInt(found) });
    });
    if (this.#former === undefined && layout.segments.some(({ segmentId, isLegacy }) => isLegacy && sealed.get(segmentId) !== undefined)) {
      // The first children follow the partitions, and outlive them.
      const count = (layout.segments.find(({ isLegacy }) => !isLegacy) as Segment).segmentId;
      const topic = await this.#broker.partitionedTopics.find(this.#name);
      this.#former = { count, router: new PartitionRouter(this.#parameters, { u32: () => 0 }, topic ?? {}) };
    }
    this.#sealed = new Map(layout.segments.flatMap(({ segmentId }) => (sealed.has(segmentId) ? [[segmentId, sealed.get(segmentId)]] : [])));
    this.#sealedSequenceIdMax = [...this.#sealed.values()].reduce(
      (max, one) => (one !== undefined && one.lastSequenceId > max ? one.lastSequenceId : max),
      -1n,
    );
    this.#active = activeSegments(layout);
  }

  hashOf(key: string | undefined, sequenceId: bigint | undefined): number {
    if (key !== undefined) return segmentHashOf(key);
    if (!this.#isRoundRobin) return mixed(this.#nameHash) >>> 16;
    if (this.#producerName === undefined || sequenceId === undefined) return mixed(this.#turn++) >>> 16;
    return mixed(this.#nameHash + Number(BigInt.asUintN(32, sequenceId / sequenceBlockSize))) >>> 16;
  }

  segmentIdOf(hash: number): number {
    return (this.#active.find(({ hashRange }) => hash <= hashRange.end) as Segment).segmentId;
  }

  isInSealedSegment(hash: number, key: string | undefined, sequenceId: bigint): boolean {
    if (sequenceId > this.#sealedSequenceIdMax) return false;
    const { count = 0, router } = this.#former ?? {};
    const has = (segmentId: number): boolean => sequenceId <= (this.#sealed.get(segmentId)?.lastSequenceId ?? -1n);
    for (const [id, one] of this.#sealed)
      if (id >= count && one?.hashRange && one.hashRange.start <= hash && hash <= one.hashRange.end && has(id)) return true;
    if (router === undefined) return false;
    // Only the partition that a message went to can tell. With ids from the clock, round robin leaves that open, and a duplicate is better than a loss.
    if (key === undefined && this.#isRoundRobin && sequenceId >= clockSequenceIdMin) return [...new Array(count).keys()].every(has);
    return has(router.routeList([{ partitionKey: key, ownSequenceId: sequenceId }], count)[0] as number);
  }
}
