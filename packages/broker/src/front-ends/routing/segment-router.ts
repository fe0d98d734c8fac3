import { mixed, partitionOf, type TopicName } from '@daybook/proto';
import { wholeMurmur3 } from '@daybook/proto/internal';
import { forEachOf } from '@daybook/runtime';
import { topicErrors } from '../../common/contract/errors.js';
import type { HashRange, Layout, ScalableTopics, Segment } from '../../common/contract/scalable-topics.js';
import { activeSegments } from '../../common/contract/segment-layout.js';
import type { RoutingParameters } from './partition-router.js';

export type SegmentRouting = Pick<RoutingParameters, 'producerName' | 'isRoundRobin'>;

/** Messages without a key go to one segment for so many sequence ids. */
export const sequenceBlockSize = 16_384n;
const callsAtOnceMax = 16;

/**
 * Chooses the segment of each message of one producer. Every segment deduplicates by itself, so the choice depends only on
 * the key, or on the producer's name and the sequence id. A resent message may belong to a segment that has been sealed
 * since, so the router also knows how far the producer got in those.
 */
export class SegmentRouter {
  readonly #topics: Pick<ScalableTopics, 'call'>;
  readonly #name: TopicName;
  readonly #producerName: string | undefined;
  /** Undefined where the segment has nothing of this producer. */
  #sealed = new Map<number, { readonly hashRange: HashRange; readonly lastSequenceId: bigint } | undefined>();
  #active: readonly Segment[] = [];
  #sealedSequenceIdMax = -1n;
  readonly #isRoundRobin: boolean;
  readonly #nameHash: number;
  #turn: number;

  /** Without a name nothing is resent, so messages without a key start at the hash of `turn`. */
  constructor(topics: Pick<ScalableTopics, 'call'>, name: TopicName, { producerName, isRoundRobin }: SegmentRouting, turn: number) {
    this.#topics = topics;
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
    await forEachOf(unknown, callsAtOnceMax, async ({ segmentId, hashRange }) => {
      const found = await this.#topics
        .call(partitionOf(this.#name, segmentId), 'lastSequenceId', { producerName: producerName as string })
        // It has just been pruned.
        .catch((error: unknown) => (topicErrors.NOT_FOUND.is(error) ? null : Promise.reject(error)));
      sealed.set(segmentId, found === null ? undefined : { hashRange, lastSequenceId: BigInt(found) });
    });
    this.#sealed = new Map(layout.segments.flatMap(({ segmentId }) => (sealed.has(segmentId) ? [[segmentId, sealed.get(segmentId)]] : [])));
    this.#sealedSequenceIdMax = [...this.#sealed.values()].reduce(
      (max, one) => (one !== undefined && one.lastSequenceId > max ? one.lastSequenceId : max),
      -1n,
    );
    this.#active = activeSegments(layout);
  }

  hashOf(key: string | undefined, sequenceId: bigint | undefined): number {
    if (key !== undefined) return wholeMurmur3(Buffer.from(key)) >>> 16;
    if (!this.#isRoundRobin) return mixed(this.#nameHash) >>> 16;
    if (this.#producerName === undefined || sequenceId === undefined) return mixed(this.#turn++) >>> 16;
    return mixed(this.#nameHash + Number(BigInt.asUintN(32, sequenceId / sequenceBlockSize))) >>> 16;
  }

  segmentIdOf(hash: number): number {
    return (this.#active.find(({ hashRange }) => hash <= hashRange.end) as Segment).segmentId;
  }

  isInSealedSegment(hash: number, sequenceId: bigint): boolean {
    if (sequenceId > this.#sealedSequenceIdMax) return false;
    return [...this.#sealed.values()].some(
      (one) => one && one.hashRange.start <= hash && hash <= one.hashRange.end && sequenceId <= one.lastSequenceId,
    );
  }
}
