import { partitionOf, type TopicName } from '@daybook/proto';
import { forEachOf } from '@daybook/runtime';
import type { ClusterCalls } from '../../cluster/calls/cluster-calls.ts';
import type { StoredDirectory } from '../../cluster/policies/directory.ts';
import type { BrokerContext } from '../../common/broker-context.ts';
import { contradictionIn, rateKinds, type ScalingPolicy, scalingPolicy, scalingPolicyField } from '../../common/config/scaling-policy.ts';
import type { BrokerCore } from '../../common/contract/broker.ts';
import type { TopicRef } from '../../common/contract/calls.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import type { Layout, LayoutChange, SegmentReport } from '../../common/contract/scalable-topics.ts';
import { pruned, segmentOf } from '../../common/rules/segment-layout.ts';
import type { StoredPartitions } from '../../topics/partitions/partitioned-topics.ts';
import { decideScaling, isCold, type Rates, type SegmentLoad } from './scaling-decision.ts';

export interface AutoScalerParts extends BrokerContext {
  readonly broker: Pick<BrokerCore, 'owner'> & { readonly directory: StoredDirectory; readonly partitionedTopics: StoredPartitions };
  readonly cluster: ClusterCalls;
  readonly topics: {
    change(name: TopicName, change: LayoutChange): Promise<Layout>;
    find(topic: TopicRef): Promise<{ layout: Layout; incarnation: string }>;
  };
  /** What each broker last reported to the load balancer; empty if that is off. */
  brokerLoads(): Promise<ReadonlyMap<string, number>>;
  /** The size of the topic's largest group of stream consumers. */
  orderedConsumersCount(name: TopicName): number;
}

interface Sample extends Partial<SegmentLoad> {
  readonly totals: SegmentReport['totals'];
  readonly atMs: number;
}

interface Watched {
  evaluatedMs: number;
  isRunning: boolean;
  samples: ReadonlyMap<number, Sample>;
  /** When this broker first saw each sealed segment. The layout's times come from other clocks. */
  sealedSeenMs?: ReadonlyMap<number, number>;
}

const callsAtOnceMax = 16;
/** Clients need the parent in a layout to pass it. */
const sealedAgeMinMs = 10_000;
/** How many ids a split looks at to place its children. */
const idCandidatesCount = 24;

/**
 * Splits, merges and prunes the scalable topics whose controller this broker is. It keeps only measurements, and layouts change by
 * compare-and-set, so a former controller can do no harm.
 */
export class AutoScaler {
  readonly #parts: AutoScalerParts;
  readonly #watched = new Map<string, Watched>();

  constructor(parts: AutoScalerParts) {
    this.#parts = parts;
  }

  /** The broker of each segment asks for this, so it does nothing more than once in an interval unless `isUrgent`. Never rejects. */
  async evaluate(name: TopicName, { isUrgent = false } = {}): Promise<void> {
    const { clock, config, logger } = this.#parts;
    const nowMs = clock.monoMs();
    const intervalMs = config.scalableTopicAutoScaleIntervalSeconds * 1000;
    for (const [full, one] of this.#watched) if (!one.isRunning && nowMs - one.evaluatedMs > 5 * intervalMs) this.#watched.delete(full);
    const watched: Watched = this.#watched.get(name.full) ?? { evaluatedMs: Number.NEGATIVE_INFINITY, isRunning: false, samples: new Map() };
    const isDue = nowMs - watched.evaluatedMs >= 0.9 * intervalMs;
    if (watched.isRunning || !(isDue || isUrgent)) return;
    this.#watched.set(name.full, watched);
    watched.isRunning = true;
    if (isDue) watched.evaluatedMs = nowMs;
    try {
      await this.#evaluate(name, watched, isDue);
    } catch (error) {
      if (!topicErrors.NOT_FOUND.is(error)) logger.warn({ topic: name.full, error }, 'cannot scale the topic now');
    } finally {
      watched.isRunning = false;
    }
  }

  contradictionWith(...levels: readonly unknown[]): string | undefined {
    return contradictionIn(scalingPolicy(this.#parts.config, ...levels));
  }

  async policyOf(name: TopicName): Promise<ScalingPolicy> {
    const { config, broker } = this.#parts;
    const [namespace, topic] = await Promise.all([broker.directory.namespace(name.namespaceName), broker.partitionedTopics.find(name)]);
    return scalingPolicy(config, namespace?.[scalingPolicyField], topic?.policies?.[scalingPolicyField]);
  }

  /** An urgent evaluation uses the last rates, because a short sample would be noise. */
  async #evaluate(name: TopicName, watched: Watched, isDue: boolean): Promise<void> {
    const { topics, cluster, clock } = this.#parts;
    const [{ layout, incarnation }, policy] = await Promise.all([topics.find({ name }), this.policyOf(name)]);
    if ((layout.pending ?? layout.unrestoredIds) !== undefined) return;
    const reports = new Map<number, SegmentReport>();
    await forEachOf(isDue ? layout.segments : [], callsAtOnceMax, async ({ segmentId }) => {
      reports.set(segmentId, await cluster.at({ name: partitionOf(name, segmentId) }).call('segment', 'inspect', {}));
    });
    if (isDue) watched.samples = new Map(Array.from(reports, ([id, report]) => [id, this.#sampled(report, watched.samples.get(id), policy)]));
    const restored = new Map([...reports].filter(([, { isJustRestored }]) => isJustRestored));
    if ((await this.#repair({ name, incarnation }, layout, restored.size > 0 ? restored : reports)) || restored.size > 0) return;
    await this.#prune({ name, incarnation }, layout, reports, watched);
    if (!policy.enabled || layout.isTerminated) return;
    const contradiction = contradictionIn(policy);
    if (contradiction !== undefined) throw new Error(`its scaling policy is contradictory: ${contradiction}`);
    const loads = new Map(
      [...watched.samples].flatMap(([id, { rates, coldMs = 0 }]) => (rates === undefined ? [] : [[id, { rates, coldMs }] as const])),
    );
    const change = decideScaling({ layout, policy, loads, orderedConsumersCount: this.#parts.orderedConsumersCount(name), nowMs: clock.wallMs() });
    if (change !== undefined) await topics.change(name, await this.#placed(name, layout, change, loads));
  }

  /** The totals start again when a segment is loaded, which leaves its load unknown for one round. */
  #sampled({ totals }: SegmentReport, before: Sample | undefined, policy: ScalingPolicy): Sample {
    const atMs = this.#parts.clock.monoMs();
    if (before === undefined || rateKinds.some((kind) => totals[kind] < before.totals[kind])) return { totals, atMs };
    const spanMs = Math.max(1, atMs - before.atMs);
    const rates = Object.fromEntries(rateKinds.map((kind) => [kind, ((totals[kind] - before.totals[kind]) * 1000) / spanMs])) as Rates;
    return { totals, atMs, rates, coldMs: isCold(rates, policy) ? (before.coldMs ?? 0) + spanMs : 0 };
  }

  /** A backup that was taken during a split can restore segments that disagree with the layout. Returns whether the layout changed. */
  async #repair({ name, incarnation }: TopicRef, layout: Layout, reports: ReadonlyMap<number, SegmentReport>): Promise<boolean> {
    const { topics, cluster } = this.#parts;
    for (const { segmentId, state, bucketsCount } of layout.segments) {
      const isTerminated = reports.get(segmentId)?.isTerminated;
      if (state === 'SEALED' && isTerminated === false)
        await cluster.at({ name: partitionOf(name, segmentId), incarnation }).call('segment', 'seal', {});
      if (state !== 'ACTIVE' || isTerminated !== true || layout.isTerminated) continue;
      // The report may be newer than the layout.
      const { epoch, pending } = (await topics.find({ name })).layout;
      if (epoch === layout.epoch && pending === undefined) await topics.change(name, { kind: 'rebucket', segmentId, bucketsCount });
      return true;
    }
    return false;
  }

  /** A segment leaves the layout first, with a note that has its log deleted also after a crash. */
  async #prune({ name, incarnation }: TopicRef, before: Layout, reports: ReadonlyMap<number, SegmentReport>, watched: Watched): Promise<void> {
    const { cluster, broker, clock, logger } = this.#parts;
    const sealed = before.segments.filter(({ state }) => state === 'SEALED');
    const seenMs = new Map(sealed.map(({ segmentId }) => [segmentId, watched.sealedSeenMs?.get(segmentId) ?? clock.monoMs()]));
    watched.sealedSeenMs = seenMs;
    let layout = before;
    for (const { segmentId, sealedAtMs } of sealed) {
      const isOld = clock.monoMs() - (seenMs.get(segmentId) as number) >= sealedAgeMinMs;
      if (!isOld || !reports.get(segmentId)?.isPrunable || segmentOf(layout, segmentId).parentIds.length > 0) continue;
      const isSame = (stored: Layout): boolean => stored.segments.some((one) => one.segmentId === segmentId && one.sealedAtMs === sealedAtMs);
      const prune = (stored: Layout): Layout => (isSame(stored) ? pruned(stored, segmentId, reports.get(segmentId)?.trimmed) : stored);
      layout = await broker.partitionedTopics.changeLayout({ name, incarnation }, prune);
      logger.info({ topic: name.full, segmentId }, 'segment pruned');
    }
    const { prunedIds = [] } = layout;
    if (prunedIds.length === 0) return;
    for (const id of prunedIds) await cluster.at({ name: partitionOf(name, id) }).call('segment', 'remove', {});
    await broker.partitionedTopics.changeLayout({ name, incarnation }, (stored) => ({
      ...stored,
      prunedIds: stored.prunedIds?.filter((id) => !prunedIds.includes(id)),
    }));
  }

  /** A segment's id decides its bundle, and so its broker. The children get the next ids that fall to the least loaded brokers. */
  async #placed(name: TopicName, layout: Layout, change: LayoutChange, loads: ReadonlyMap<number, SegmentLoad>): Promise<LayoutChange> {
    if (change.kind !== 'split') return change;
    const { broker, brokerLoads } = this.#parts;
    const ownerOf = async (id: number): Promise<string> => (await broker.owner(partitionOf(name, id))).brokerId;
    const costOf = (id: number): number => {
      const { MsgRateIn = 0, MsgRateOut = 0, BytesRateIn = 0, BytesRateOut = 0 } = loads.get(id)?.rates ?? {};
      return 1 + MsgRateIn + MsgRateOut + (BytesRateIn + BytesRateOut) / 1024;
    };
    const own = new Map<string, number>();
    const add = (costs: Map<string, number>, brokerId: string, cost: number): unknown => costs.set(brokerId, (costs.get(brokerId) ?? 0) + cost);
    for (const { segmentId, state } of layout.segments) if (state === 'ACTIVE') add(own, await ownerOf(segmentId), costOf(segmentId));
    // The reports are up to a minute old, so this topic's fresh rates count if they are higher.
    const costs = new Map(await brokerLoads());
    for (const [brokerId, cost] of own) costs.set(brokerId, Math.max(cost, costs.get(brokerId) ?? 0));
    add(costs, await ownerOf(change.segmentId), -costOf(change.segmentId));
    const ids = Array.from({ length: idCandidatesCount }, (_, index) => layout.nextSegmentId + index);
    const candidates = await Promise.all(ids.map(async (id) => ({ id, brokerId: await ownerOf(id) })));
    const childIds = [0, 1].map(() => {
      candidates.sort((a, b) => (costs.get(a.brokerId) ?? 0) - (costs.get(b.brokerId) ?? 0) || a.id - b.id);
      const { id, brokerId } = candidates.shift() as (typeof candidates)[number];
      add(costs, brokerId, costOf(change.segmentId) / 2);
      return id;
    });
    return { ...change, childIds: childIds.sort((a, b) => a - b) };
  }
}
