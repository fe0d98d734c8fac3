import { rateKinds, type ScalingPolicy } from '../../common/config/scaling-policy.ts';
import type { Layout, LayoutChange, Segment } from '../../common/contract/scalable-topics.ts';
import { activeSegments, bucketsMax } from '../../common/rules/segment-layout.ts';

export type Rates = Readonly<Record<(typeof rateKinds)[number], number>>;

export interface SegmentLoad {
  readonly rates: Rates;
  /** For how long it has been below all merge thresholds. */
  readonly coldMs: number;
}

export interface ScalingFacts {
  readonly layout: Layout;
  readonly policy: ScalingPolicy;
  /** By segment id. A segment whose load is not known yet neither splits for it nor merges. */
  readonly loads: ReadonlyMap<number, SegmentLoad>;
  /** Of the largest group of stream consumers. */
  readonly orderedConsumersCount: number;
  readonly nowMs: number;
}

/** At most one change. Pure. */
export function decideScaling(facts: ScalingFacts): LayoutChange | undefined {
  return decideGrowth(facts) ?? decideMerge(facts);
}

export function isCold(rates: Rates, policy: ScalingPolicy): boolean {
  return rateKinds.every((kind) => rates[kind] < policy[`merge${kind}Threshold`]);
}

/** Above 1, the segment is over a split threshold. */
function heatOf({ loads, policy }: ScalingFacts, { segmentId }: Segment): number {
  const rates = loads.get(segmentId)?.rates;
  return rates === undefined ? 0 : Math.max(...rateKinds.map((kind) => rates[kind] / policy[`split${kind}Threshold`]));
}

function decideGrowth(facts: ScalingFacts): LayoutChange | undefined {
  const { layout, policy, loads, orderedConsumersCount } = facts;
  const active = activeSegments(layout);
  const widthOf = ({ hashRange }: Segment): number => hashRange.end - hashRange.start;
  const [busiest] = active.filter((one) => widthOf(one) > 0).sort((a, b) => heatOf(facts, b) - heatOf(facts, a) || widthOf(b) - widthOf(a));
  const lacksSegments = orderedConsumersCount > active.length;
  const isBusy = (loads.get(busiest?.segmentId ?? -1)?.rates.MsgRateIn ?? 0) >= policy.splitVsRebucketMinMsgRateInThreshold;
  if (busiest !== undefined && active.length < policy.maxSegments) {
    const wantsSplit = active.length < policy.minSegments || heatOf(facts, busiest) > 1 || (lacksSegments && isBusy);
    if (wantsSplit) return hasCooledDown(facts, 'split') ? { kind: 'split', segmentId: busiest.segmentId } : undefined;
  }
  const [fewest] = [...active].sort((a, b) => a.bucketsCount - b.bucketsCount);
  const lacksBuckets = orderedConsumersCount > active.reduce((sum, { bucketsCount }) => sum + bucketsCount, 0);
  if (fewest === undefined || !lacksBuckets || fewest.bucketsCount === bucketsMax || !hasCooledDown(facts, 'rebucket')) return undefined;
  const bucketsCount = Math.min(bucketsMax, Math.max(2 * fewest.bucketsCount, Math.ceil(orderedConsumersCount / active.length)));
  return { kind: 'rebucket', segmentId: fewest.segmentId, bucketsCount };
}

function decideMerge(facts: ScalingFacts): LayoutChange | undefined {
  const { layout, policy, loads } = facts;
  const active = activeSegments(layout);
  if (active.length <= policy.minSegments || !hasCooledDown(facts, 'merge')) return undefined;
  const depths = mergeDepths(layout);
  const mayMerge = ({ segmentId }: Segment): boolean => {
    const load = loads.get(segmentId);
    const isLongCold = load !== undefined && isCold(load.rates, policy) && load.coldMs >= policy.mergeWindowSeconds * 1000;
    return isLongCold && (depths.get(segmentId) ?? 0) < policy.maxDagDepth;
  };
  const pairs = active.slice(1).map((upper, index) => {
    const lower = active[index] as Segment;
    return { lower, upper, heat: heatOf(facts, lower) + heatOf(facts, upper) };
  });
  // A child that is over a split threshold would split again.
  const [coldest] = pairs.filter(({ lower, upper, heat }) => mayMerge(lower) && mayMerge(upper) && heat < 1).sort((a, b) => a.heat - b.heat);
  return coldest && { kind: 'merge', segmentIds: [coldest.lower.segmentId, coldest.upper.segmentId] };
}

/** The most merges on any path to each segment. */
function mergeDepths({ segments }: Layout): Map<number, number> {
  const depths = new Map<number, number>();
  for (const { segmentId, parentIds } of segments)
    depths.set(segmentId, Math.max(0, ...parentIds.map((id) => depths.get(id) ?? 0)) + Number(parentIds.length > 1));
  return depths;
}

function hasCooledDown({ layout, policy, nowMs }: ScalingFacts, kind: LayoutChange['kind']): boolean {
  const changedAtMs = layout.changedAtMs?.[kind];
  // A time in the future comes from another broker's clock.
  return changedAtMs === undefined || Math.abs(nowMs - changedAtMs) >= policy[`${kind}CooldownSeconds`] * 1000;
}
