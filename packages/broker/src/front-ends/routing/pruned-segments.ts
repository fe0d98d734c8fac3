import type { Layout } from '../../common/contract/scalable-topics.ts';
import type { InitialPosition } from '../../common/contract/topic.ts';
import { ancestorsOf } from '../../common/rules/segment-layout.ts';
import { startInTrimmed } from '../../topics/base/start-position.ts';

/** Whether a pruned segment may have had messages for a reader with these starts. A start in a segment means that its ancestors were read. */
export function hasMissedPruned(layout: Layout, starts: ReadonlyMap<number, InitialPosition>): boolean {
  const { segments, prunedSegments = [], pending } = layout;
  const startedIds = [...starts.keys()];
  const begun = new Set([...startedIds, ...ancestorsOf(layout, startedIds)]);
  const known = new Set([...segments, ...prunedSegments, ...(pending?.children ?? [])].map(({ segmentId }) => segmentId));
  const hasUnbegunRoot = segments.some(({ segmentId, parentIds }) => parentIds.length === 0 && !begun.has(segmentId));
  if (hasUnbegunRoot && startedIds.some((id) => !known.has(id))) return true;
  for (const { segmentId, childIds } of prunedSegments.toReversed()) if (childIds.some((id) => begun.has(id))) begun.add(segmentId);
  const due = new Map(starts);
  for (const { segmentId, childIds, lastTrimmed } of prunedSegments) {
    const start = due.get(segmentId);
    if (start === undefined) continue;
    for (const id of childIds) due.set(id, starts.get(id) ?? 'earliest');
    if (lastTrimmed === undefined || childIds.some((id) => begun.has(id))) continue;
    if (start === 'earliest' || startInTrimmed({ lastTrimmed }, start) !== undefined) return true;
  }
  return false;
}
