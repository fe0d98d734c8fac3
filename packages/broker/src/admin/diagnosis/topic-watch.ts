import type { Clock } from '@daybook/runtime';
import type { SurveyedSubscription, TopicCondition } from '../../common/contract/diagnosis.ts';
import { causeForTenants } from '../../features/replication/replicator-status.ts';
import type { Obstacle } from '../../features/subscriptions/base/explain.ts';
import { userMark } from '../../features/subscriptions/base/subscription-id.ts';
import { reasonsOf } from '../../features/subscriptions/reasons.ts';
import type { Subscription } from '../../features/subscriptions/subscription.ts';
import type { Cursor } from '../../storage/managed-ledger-api.ts';
import { deadLetterCursor, isBrokersCursor } from '../../storage/stored-state.ts';
import { isMigratingIn } from '../../topics/base/log-properties.ts';
import { explainOffload } from '../../topics/parts/topic-offload.ts';
import { beingLoaded, explainPublishing } from '../../topics/publish/explain-publishing.ts';
import type { PersistentTopic } from '../../topics/topic/persistent-topic.ts';
import { LongJobs } from './long-jobs.ts';
import { thresholds } from './thresholds.ts';

/** Since when each condition has held at every observation, on the monotonic clock. */
type Onsets = Record<string, number | undefined>;

interface Watched {
  readonly onsets: Onsets;
  acknowledgedCount: number;
  transaction?: string | undefined;
  /** Since the last acknowledgement. */
  jobs?: LongJobs | undefined;
}

/** These keep messages in the backlog even while others are acknowledged. */
export const lastingObstacles: readonly string[] = ['storage', 'dead-letters', 'undeliverable'] satisfies Obstacle['kind'][];
const obstaclesMax = 5;

/** Observes loaded topics, and remembers for how long each condition has held. Healthy topics take no memory. */
export class TopicWatch {
  readonly #clock: Clock;
  readonly #ofTopics = new WeakMap<PersistentTopic, Onsets>();
  readonly #ofSubscriptions = new WeakMap<Subscription, Watched>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  subscription(topic: PersistentTopic, subscription: Subscription): SurveyedSubscription {
    const { name, cursor, traffic, consumers } = subscription;
    const nowMs = this.#clock.monoMs();
    const entriesCount = cursor.backlog - subscription.rejectedCount;
    const surveyed = {
      topic: topic.name.full,
      subscription: name,
      isLoaded: true,
      backlog: entriesCount === 0 ? 0 : cursor.backlogMessages,
      consumers: consumers.length,
      rateIn: topic.inflow.rate(nowMs).countPerSecond,
      ackRate: traffic.ackRate.read(nowMs).countPerSecond,
    };
    // A restore or import refuses consumers until it ends.
    if (entriesCount === 0 || topic.isLoading) {
      this.#ofSubscriptions.delete(subscription);
      return surveyed;
    }
    return Object.assign(surveyed, this.#waiting(topic, subscription, surveyed, entriesCount), topic.isSealed && { holdsChildren: true });
  }

  #waiting(
    topic: PersistentTopic,
    subscription: Subscription,
    { backlog, rateIn, ackRate }: SurveyedSubscription,
    entriesCount: number,
  ): Partial<SurveyedSubscription> {
    const { cursor, traffic, unusedMs } = subscription;
    const delayedCount = topic.delays.notDueCount(subscription);
    const known = this.#ofSubscriptions.getOrInsertComputed(subscription, () => ({ onsets: {}, acknowledgedCount: traffic.acknowledgedCount }));
    const { onsets } = known;
    if (known.acknowledgedCount !== traffic.acknowledgedCount) {
      onsets.stalled = undefined;
      known.jobs = undefined;
    }
    known.acknowledgedCount = traffic.acknowledgedCount;
    const ageMs = this.#ageMs(topic, cursor);
    const isDue = entriesCount > delayedCount;
    const waitingMs = this.#heldForMs(onsets, 'waiting', isDue) ?? 0;
    const isOfUser = cursor.properties.has(userMark) || hasPrivateSubscriptions(topic.effectivePolicies);
    // A consumer that keeps crashing and reconnecting is stalled, not absent.
    const isAttended = subscription.type !== undefined && (isOfUser ? unusedMs === 0 : unusedMs < thresholds.noConsumersMs);
    const obstacles = isAttended ? subscription.explain() : [];
    const transaction = obstacles.find((obstacle) => 'transaction' in obstacle)?.transaction;
    if (transaction !== known.transaction) onsets.blocked = undefined;
    known.transaction = transaction;
    const isExpected = transaction !== undefined;
    const quietMs = this.#heldForMs(onsets, 'stalled', isAttended && isDue && !isExpected && !awaitsLateRetry(subscription, obstacles));
    if (quietMs !== undefined && subscription.consumers.some(({ ackTimeoutMs, worker }) => ackTimeoutMs > 0 || worker !== undefined))
      known.jobs ??= new LongJobs();
    const isRunning = known.jobs?.isOneRunning(subscription, this.#clock.wallMs()) === true;
    const isStuck = obstacles.some(({ kind }) => lastingObstacles.includes(kind));
    const isFailing = known.jobs?.isFailing || obstacles.some(isEarlyRetry);
    const isBusy = isRunning || ackRate > 0;
    const isOutpaced = backlog - delayedCount >= thresholds.growingBacklogMin && rateIn > ackRate * thresholds.growingRatio;
    const isUnattended = !isOfUser && subscription.consumers.length === 0 && isDue && topic.deadLetters.pendingCount === 0;
    return {
      ageMs,
      delayedCount: delayedCount || undefined,
      // Without a consumer since the topic was loaded, only the messages tell for how long it has had none.
      unattendedMs: isUnattended ? Math.min(ageMs ?? waitingMs, subscription.type === undefined ? Number.POSITIVE_INFINITY : unusedMs) : undefined,
      stalledMs: this.#heldForMs(onsets, 'stuck', isStuck) ?? (isRunning ? undefined : quietMs),
      sharedWorkers: sharedWorkersOf(subscription, isBusy, isStuck || isFailing),
      growingMs: this.#heldForMs(onsets, 'growing', isAttended && isOutpaced && !isExpected && delayedCount < entriesCount / 2),
      blockedMs: this.#heldForMs(onsets, 'blocked', isExpected),
      reasons: obstacles.length > 0 ? reasonsOf(obstacles.slice(0, obstaclesMax)) : undefined,
    };
  }

  conditions(topic: PersistentTopic): TopicCondition[] {
    const { name, log, publishing } = topic;
    const excess = publishing.control?.quota?.excess;
    // A timeout fails all pending messages, but the problem lasts until the log can be written again.
    const isWriting = log.pendingBytes > 0 || this.#ofTopics.get(topic)?.writes !== undefined;
    // A migration takes days, during which its clients use the source.
    const isRestoring = topic.isLoading && !isMigratingIn(log.properties);
    const failure = isWriting
      ? explainPublishing(log, undefined, { count: 0, migration: undefined }).find(({ code }) => code === 'storage')
      : undefined;
    const writes = isRestoring ? beingLoaded(log) : failure;
    const [offload] = log.offload.isEnabled ? explainOffload(log) : [];
    const migration = publishing.producers.migration?.explain();
    const migrating = migration?.code === 'migrating' ? migration : undefined;
    const found = this.#deadLetters(topic);
    if ((excess ?? writes ?? offload ?? migrating) === undefined) {
      this.#ofTopics.delete(topic);
      return found;
    }
    const onsets = this.#ofTopics.getOrInsertComputed(topic, () => ({}));
    const [quotaMs = 0, writesMs = 0, offloadMs = 0, migratingMs = 0] = Object.entries({ excess, writes, offload, migrating }).map(([key, value]) =>
      this.#heldForMs(onsets, key, value !== undefined),
    );
    if (excess !== undefined) {
      const sizes = topic
        .backlogCursors()
        .filter(({ name }) => !isBrokersCursor(name))
        .map((cursor) => ({ name: cursor.name, bytes: topic.delays.backlogBytes(cursor) }));
      const slowest = slowestOf(sizes)?.name;
      const slowestRemote = [...(topic.replication?.replicators.values() ?? [])].find(({ cursor }) => cursor.name === slowest)?.remoteCluster;
      found.push({
        kind: 'backlog-quota',
        topic: name.full,
        forMs: quotaMs,
        excess,
        retention: topic.policies.retention_policies,
        slowest: slowestRemote ? undefined : slowest,
        slowestRemote,
      });
    }
    if (writes !== undefined) found.push({ kind: 'failing-writes', topic: name.full, forMs: writesMs, reason: writes });
    if (offload !== undefined) found.push({ kind: 'failing-offload', topic: name.full, forMs: offloadMs, reason: offload });
    if (migrating !== undefined) found.push({ kind: 'stuck-migration', topic: name.full, forMs: migratingMs, reason: migrating });
    return found;
  }

  /** Replicators keep their own times, so they need no sampling. */
  replicators({ name, replication }: PersistentTopic, isForSuperuser: boolean): TopicCondition[] {
    const nowMs = this.#clock.wallMs();
    return (replication?.statuses() ?? []).flatMap(({ remoteCluster: cluster, state, cause, sinceMs = nowMs, backlog, oldestAgeMs = 0 }) => {
      const stoppedMs = state === 'disconnected' || state === 'paused' ? Math.max(0, nowMs - sinceMs) : undefined;
      const cursor = replication?.replicators.get(cluster)?.cursor.name;
      if (cursor === undefined || (backlog === 0 && stoppedMs === undefined)) return [];
      const reason = isForSuperuser ? cause : causeForTenants(cause, cluster);
      return { kind: 'replication', topic: name.full, forMs: oldestAgeMs, cluster, cursor, backlog, stoppedMs, reason };
    });
  }

  snapshots({ name, replication }: PersistentTopic): TopicCondition[] {
    return [...(replication?.replicators.keys() ?? [])].flatMap((cluster) => {
      const reason = replication?.subscriptions.explain(cluster);
      return reason === undefined ? [] : { kind: 'unanswered-snapshots', topic: name.full, forMs: Number(reason.unansweredMs), cluster, reason };
    });
  }

  #deadLetters(topic: PersistentTopic): TopicCondition[] {
    const cursor = topic.log.cursors.get(deadLetterCursor);
    if (cursor === undefined || cursor.backlog === 0) return [];
    const { status, lastError } = topic.deadLetters.status;
    if (status === 'RUNNING' && lastError === '') return [];
    const isBeingHandled = topic.subscriptions.listDurable().some((one) => one.consumers.length > 0);
    const forMs = this.#ageMs(topic, cursor) ?? null;
    return [
      { kind: 'dead-letters', topic: topic.name.full, forMs, count: cursor.backlogMessages, isBeingHandled, redriveError: lastError || undefined },
    ];
  }

  #ageMs({ oldest }: PersistentTopic, cursor: Cursor): number | undefined {
    const times = oldest.known(cursor);
    return times && Math.max(0, this.#clock.wallMs() - times.dueMs);
  }

  #heldForMs(onsets: Onsets, key: string, holds: boolean): number | undefined {
    const nowMs = this.#clock.monoMs();
    onsets[key] = holds ? (onsets[key] ?? nowMs) : undefined;
    return holds ? nowMs - (onsets[key] ?? nowMs) : undefined;
  }
}

/** Each belongs to one user, for whom being offline is normal. */
export function hasPrivateSubscriptions(policies: Readonly<Record<string, unknown>> | undefined): boolean {
  return policies?.subscription_auth_mode === 'Private';
}

/** The subscription that a backlog quota measures. */
export function slowestOf<T extends { readonly bytes: number }>(subscriptions: readonly T[]): T | undefined {
  return subscriptions.reduce<T | undefined>((slowest, one) => (one.bytes > (slowest?.bytes ?? -1) ? one : slowest), undefined);
}

function isEarlyRetry(obstacle: Obstacle): boolean {
  return obstacle.kind === 'waiting-for-redelivery' && obstacle.nextDueInMs <= thresholds.stalledMs;
}

function sharedWorkersOf({ consumers }: Subscription, isBusy: boolean, isFailing: boolean): SurveyedSubscription['sharedWorkers'] {
  const [id] = consumers.flatMap(({ worker }) => (worker?.isOneOfSeveral ? worker.id : [])).sort();
  return id === undefined ? undefined : { id, isBusy, isFailing };
}

/** No consumer has anything to do, and the next retry is far off. Jobs that fail again and again at short intervals are a stall. */
function awaitsLateRetry({ consumers }: Subscription, obstacles: readonly Obstacle[]): boolean {
  const isLate = obstacles.some((one) => one.kind === 'waiting-for-redelivery' && one.nextDueInMs > thresholds.stalledMs);
  const isAllThatWaits = obstacles.every(({ kind }) => kind === 'waiting-for-redelivery' || kind === 'delayed' || kind === 'key-retrying');
  return isLate && isAllThatWaits && consumers.every(({ heldCount }) => heldCount === 0);
}
