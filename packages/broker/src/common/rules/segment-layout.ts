import { wholeMurmur3 } from '@daybook/proto/internal';
import { type HashRange, type Layout, type LayoutChange, type Segment, scalableErrors, type Trimmed } from '../contract/scalable-topics.ts';

/* The layout of a scalable topic, and its changes. Pure. Each function throws `SCALABLE_...` for what is invalid. */

const hashesCount = 65_536;
const allHashes: HashRange = { start: 0, end: hashesCount - 1 };
export const activeSegmentsMax = 256;
/** Sealed segments count until they are pruned. This bounds the topic's record to about 256 KiB. */
export const segmentsMax = 1024;
const prunedSegmentsMax = 256;
export const bucketsMax = 1024;
/** The buckets that the segments of a new topic share. */
const bucketBudget = 4;

/** Without an id, or with one that is used up, it gets the next one. */
type Child = Pick<Segment, 'hashRange' | 'bucketsCount'> & { readonly segmentId?: number | undefined };

export function newLayout(segmentsCount: number, nowMs: number): Layout {
  const empty: Layout = { epoch: -1, nextSegmentId: 0, segments: [] };
  return completed(withChildren(empty, [], evenChildren(segmentsCount), nowMs), nowMs);
}

/** What Pulsar 5's clients see. An ordinary topic gets one legacy segment for each partition, or a single one. */
export function clientLayout(topic: { readonly partitions: number; readonly layout?: Layout } | undefined): Layout {
  return topic?.layout ?? legacyLayout(topic?.partitions ?? 1, 0);
}

/** One active legacy segment for each partition. */
export function legacyLayout(partitions: number, nowMs: number): Layout {
  const whole = { hashRange: allHashes, bucketsCount: 1 };
  const legacy = (_: unknown, segmentId: number): Segment => ({
    ...newSegment(whole, { segmentId, parentIds: [], epoch: 0, nowMs }),
    isLegacy: true,
  });
  return { epoch: 0, nextSegmentId: partitions, segments: Array.from({ length: partitions }, legacy) };
}

/** Begins the migration of a partitioned topic: its partitions become the parents of as many segments. */
export function migratingLayout(partitions: number, nowMs: number): Layout {
  const legacy = legacyLayout(partitions, nowMs);
  return withChildren(legacy, legacy.segments, evenChildren(partitions), nowMs);
}

/** The layout with the change pending. */
export function begun(layout: Layout, change: LayoutChange, nowMs: number): Layout {
  if (layout.isTerminated) throw scalableErrors.INVALID('the topic is terminated');
  if (layout.pending !== undefined) throw scalableErrors.CHANGING();
  const ids = change.kind === 'merge' ? change.segmentIds : [change.segmentId];
  const parents = ids.map((id) => activeSegment(layout, id)).sort(byRange);
  const changed = { ...layout, changedAtMs: { ...layout.changedAtMs, [change.kind]: nowMs } };
  return withChildren(changed, parents, childrenOf(parents, change), nowMs);
}

/** The layout after its pending change. */
export function completed(layout: Layout, nowMs: number): Layout {
  if (layout.pending === undefined) return layout;
  const { pending, ...rest } = layout;
  const { parentIds, children } = pending;
  const epoch = layout.epoch + 1;
  const sealed = { state: 'SEALED', childIds: children.map(({ segmentId }) => segmentId), sealedAtEpoch: epoch, sealedAtMs: nowMs } as const;
  const segments = layout.segments.map((segment) => (parentIds.includes(segment.segmentId) ? { ...segment, ...sealed } : segment));
  return { ...rest, epoch, segments: [...segments, ...children] };
}

/** The layout without a sealed segment whose ancestors are gone. */
export function pruned(layout: Layout, segmentId: number, trimmed?: Trimmed): Layout {
  const { state, parentIds, childIds } = segmentOf(layout, segmentId);
  if (state !== 'SEALED' || parentIds.length > 0) throw scalableErrors.INVALID(`segment ${segmentId} is active, or still has parents`);
  if (layout.pending !== undefined) throw scalableErrors.CHANGING();
  const segments = layout.segments
    .filter((segment) => segment.segmentId !== segmentId)
    .map((segment) => ({ ...segment, parentIds: segment.parentIds.filter((id) => id !== segmentId) }));
  const earlier = layout.prunedSegments ?? [];
  // The time covers the earlier segments too, because the list forgets them.
  const publishTimeMaxMs = Math.max(-1, ...[trimmed, ...earlier].map((one) => one?.publishTimeMaxMs ?? -1));
  const prunedSegments = earlier.concat(trimmed ? { segmentId, childIds, ...trimmed, publishTimeMaxMs } : []).slice(-prunedSegmentsMax);
  return { ...layout, epoch: layout.epoch + 1, segments, prunedSegments, prunedIds: [...(layout.prunedIds ?? []), segmentId] };
}

/** A segment that a reconciliation has found on the bookies. Ledgers from before 0.7.0 do not tell its range. */
export interface RecoveredSegment {
  readonly segmentId: number;
  readonly hashRange?: HashRange | undefined;
}

/**
 * Adds segments, given by ascending id, whose parents are lost. A key only ever moves to a segment with a higher id, so a chain in the
 * order of ids keeps the order of every key. The chain begins with the active segments, and ends with new ones that replace them.
 */
export function withRecovered(layout: Layout, recovered: readonly RecoveredSegment[], nowMs: number): Layout {
  const epoch = layout.epoch + 1;
  const active = activeSegments(layout);
  const found = recovered.map(({ segmentId, hashRange = allHashes }) => ({ segmentId, hashRange, bucketsCount: 1 }));
  const added: Segment[] = [];
  let ends = active.map(({ segmentId }) => segmentId);
  for (const [at, { segmentId, ...child }] of found.entries()) {
    const segment = newSegment(child, { segmentId, parentIds: ends.filter((id) => id < segmentId), epoch, nowMs });
    added.push(recovered[at]?.hashRange === undefined ? { ...segment, isRangeUnknown: true } : segment);
    ends = [...ends.filter((id) => id > segmentId), segmentId];
  }
  const firstNewId = Math.max(layout.nextSegmentId, ...ends.map((id) => id + 1));
  const successors = active.some(({ isLegacy }) => !isLegacy) ? active : evenChildren(Math.min(activeSegmentsMax, newestCount(found)));
  for (const [at, { hashRange, bucketsCount }] of successors.entries())
    added.push(newSegment({ hashRange, bucketsCount }, { segmentId: firstNewId + at, parentIds: ends, epoch, nowMs }));
  const sealIfParent = (segment: Segment): Segment => {
    const childIds = added.filter(({ parentIds }) => parentIds.includes(segment.segmentId)).map(({ segmentId }) => segmentId);
    return childIds.length === 0 ? segment : { ...segment, state: 'SEALED', childIds, sealedAtEpoch: epoch, sealedAtMs: nowMs };
  };
  const segments = [...layout.segments, ...added].map(sealIfParent).sort((a, b) => a.segmentId - b.segmentId);
  // Only a topic that was created again can have gained segments after its termination.
  const { isTerminated: _, ...rest } = layout;
  return { ...rest, epoch, nextSegmentId: firstNewId + successors.length, segments };
}

/** How many of these segments share no hash with a later one. */
function newestCount(segments: readonly Child[]): number {
  const overlap = (one: HashRange, other: HashRange): boolean => one.start <= other.end && other.start <= one.end;
  return segments.filter((one, at) => !segments.slice(at + 1).some((later) => overlap(one.hashRange, later.hashRange))).length;
}

/** Of a segment or a pending child. A former partition has none. */
export function hashRangeOf({ segments, pending }: Layout, segmentId: number): HashRange | undefined {
  return [...segments, ...(pending?.children ?? [])].find((one) => one.segmentId === segmentId && !one.isLegacy)?.hashRange;
}

/** By ascending hash range. */
export function activeSegments({ segments }: Layout): Segment[] {
  return segments.filter(({ state }) => state === 'ACTIVE').sort(byRange);
}

/** The segments whose ancestors are all drained, and that are not drained themselves: an ordered consumer may read these now. */
export function readableSegments({ segments }: Layout, isDrained: (segmentId: number) => boolean): Segment[] {
  const finished = new Set<number>();
  const readable: Segment[] = [];
  for (const segment of segments) {
    if (!segment.parentIds.every((id) => finished.has(id))) continue;
    if (segment.state === 'SEALED' && isDrained(segment.segmentId)) finished.add(segment.segmentId);
    else readable.push(segment);
  }
  return readable.sort(byRange);
}

/** Of these segments, without themselves unless they are related. */
export function ancestorsOf({ segments }: Layout, segmentIds: readonly number[]): Set<number> {
  const found = new Set<number>();
  for (const { segmentId, parentIds } of segments.toReversed())
    if (found.has(segmentId) || segmentIds.includes(segmentId)) for (const id of parentIds) found.add(id);
  return found;
}

export function descendantsOf({ segments }: Layout, segmentIds: readonly number[]): Set<number> {
  const found = new Set<number>();
  for (const { segmentId, parentIds } of segments) if (parentIds.some((id) => found.has(id) || segmentIds.includes(id))) found.add(segmentId);
  return found;
}

/** The partitions of a converted topic are not sealed yet, and nobody may route keys by their ranges. */
export function isConverting({ segments }: Layout): boolean {
  return segments.some(({ isLegacy, state }) => isLegacy && state === 'ACTIVE');
}

/** The first hash of each entry bucket but the first. */
export function bucketSplits({ bucketsCount }: Segment): number[] {
  return bucketRanges(bucketsCount)
    .slice(1)
    .map(({ start }) => start);
}

export function bucketRanges(bucketsCount: number): HashRange[] {
  const startOf = (index: number): number => Math.floor((index * hashesCount) / bucketsCount);
  return Array.from({ length: bucketsCount }, (_, index) => ({ start: startOf(index), end: startOf(index + 1) - 1 }));
}

export function segmentOf({ segments }: Layout, segmentId: number): Segment {
  const segment = segments.find((one) => one.segmentId === segmentId);
  if (segment === undefined) throw scalableErrors.SEGMENT_NOT_FOUND(segmentId);
  return segment;
}

function activeSegment(layout: Layout, segmentId: number): Segment {
  const segment = segmentOf(layout, segmentId);
  if (segment.state !== 'ACTIVE') throw scalableErrors.INVALID(`segment ${segmentId} is sealed`);
  return segment;
}

export function byRange(one: Segment, other: Segment): number {
  return one.hashRange.start - other.hashRange.start || one.segmentId - other.segmentId;
}

function evenChildren(count: number): Child[] {
  if (!Number.isInteger(count) || count < 1 || count > activeSegmentsMax)
    throw scalableErrors.INVALID(`a scalable topic has 1 to ${activeSegmentsMax} active segments`);
  const width = Math.floor(hashesCount / count);
  const rangeOf = (index: number): HashRange => ({ start: index * width, end: (index === count - 1 ? hashesCount : (index + 1) * width) - 1 });
  return Array.from({ length: count }, (_, index) => ({ hashRange: rangeOf(index), bucketsCount: Math.max(1, Math.floor(bucketBudget / count)) }));
}

function childrenOf(parents: readonly Segment[], change: LayoutChange): Child[] {
  const [first, second = first] = parents as [Segment, Segment?];
  const { start, end } = first.hashRange;
  if (change.kind === 'merge') {
    if (end + 1 !== second.hashRange.start) throw scalableErrors.INVALID(`segments ${change.segmentIds.join(' and ')} are not adjacent`);
    return [{ hashRange: { start, end: second.hashRange.end }, bucketsCount: Math.min(bucketsMax, first.bucketsCount + second.bucketsCount) }];
  }
  if (change.kind === 'rebucket') {
    const { bucketsCount } = change;
    if (!Number.isInteger(bucketsCount) || bucketsCount < 1 || bucketsCount > bucketsMax)
      throw scalableErrors.INVALID(`a segment has 1 to ${bucketsMax} entry buckets`);
    return [{ hashRange: first.hashRange, bucketsCount }];
  }
  if (start === end) throw scalableErrors.INVALID(`segment ${change.segmentId} has a single hash, and cannot be split`);
  const middle = start + Math.floor((end - start) / 2);
  const bucketsCount = Math.max(1, Math.floor(first.bucketsCount / 2));
  return [
    { hashRange: { start, end: middle }, bucketsCount, segmentId: change.childIds?.[0] },
    { hashRange: { start: middle + 1, end }, bucketsCount, segmentId: change.childIds?.[1] },
  ];
}

function withChildren(layout: Layout, parents: readonly Segment[], children: readonly Child[], nowMs: number): Layout {
  if (activeSegments(layout).length - parents.length + children.length > activeSegmentsMax)
    throw scalableErrors.INVALID(`a scalable topic has at most ${activeSegmentsMax} active segments`);
  if (layout.segments.length + children.length > segmentsMax)
    throw scalableErrors.INVALID(`a scalable topic has at most ${segmentsMax} segments: sealed ones count until they are drained and pruned`);
  let { nextSegmentId } = layout;
  const parentIds = parents.map(({ segmentId }) => segmentId);
  const created = children.map((child) => {
    nextSegmentId = Math.max(nextSegmentId, child.segmentId ?? 0) + 1;
    return newSegment(child, { segmentId: nextSegmentId - 1, parentIds, epoch: layout.epoch + 1, nowMs });
  });
  return { ...layout, nextSegmentId, pending: { parentIds, children: created } };
}

function newSegment(child: Child, at: { segmentId: number; parentIds: readonly number[]; epoch: number; nowMs: number }): Segment {
  const { segmentId, parentIds, epoch: createdAtEpoch, nowMs: createdAtMs } = at;
  return { ...child, segmentId, state: 'ACTIVE', parentIds, childIds: [], createdAtEpoch, createdAtMs };
}

/** A key belongs to the active segment whose range has this hash. */
export function segmentHashOf(key: string): number {
  return wholeMurmur3(Buffer.from(key)) >>> 16;
}
