import type { Position, TopicName } from '@daybook/proto';
import type { Timer } from '@daybook/runtime';
import { MessageRate, type RateLimit } from '../../cluster/policies/message-rate.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import type { TopicExplanation } from '../../common/contract/explanation.ts';
import { type MarkerListener, type ReplicatorStatus, replicatorPrefix } from '../../common/contract/replication.ts';
import type { TopicFeature } from '../../common/contract/topic-feature.ts';
import type { ReplicationStats } from '../../common/contract/topic-stats.ts';
import type { Inflow } from '../../common/contract/traffic.ts';
import type { Expired } from '../../storage/cursors/acknowledge-range.ts';
import type { Cursor, ManagedLedger } from '../../storage/managed-ledger-api.ts';
import { isReplicatorCursor } from '../../storage/stored-state.ts';
import { isReplicated } from '../subscriptions/replication-role.ts';
import type { CancelledInTopic } from './crossing-cancellations.ts';
import { ReplicatedSubscriptions, type TopicSubscriptions } from './replicated-subscriptions.ts';
import type { ReplicationHost } from './replication-host.ts';
import { ReplicatorBacklog } from './replicator-backlog.ts';
import { clusterOfCursor, openReplicatorCursor } from './replicator-cursor.ts';
import { outboundStats, replicatorStatus } from './replicator-status.ts';
import { TopicReplicator } from './topic-replicator.ts';

export interface ReplicatedTopic {
  readonly name: TopicName;
  readonly inflow: Inflow;
  readonly subscriptions: TopicSubscriptions;
  readonly cancellations: CancelledInTopic;
  readonly publishing: { markerListener: MarkerListener | undefined };
  /** Cursors are created for an import, but nothing is sent before it has finished. */
  readonly isLoading: boolean;
  readonly isSegment?: boolean;
}

export interface ReplicationPolicies {
  /** Undefined leaves the replicators as they are. */
  readonly remotes: readonly string[] | undefined;
  readonly rate?: RateLimit | undefined;
  readonly ttlMs?: number | undefined;
}

const retryMs = 2000;

/** The replicators of one topic. It exists only for topics that have, or have had, a remote cluster. */
export class TopicReplication implements TopicFeature {
  readonly subscriptions: ReplicatedSubscriptions;
  readonly #host: ReplicationHost;
  readonly #topic: ReplicatedTopic;
  readonly #log: ManagedLedger;
  readonly #replicators = new Map<string, TopicReplicator>();
  /** The remotes that have no cursor yet, each with the end of the log at the time when it was first wanted. */
  readonly #starts = new Map<string, Position>();
  #policies: ReplicationPolicies = { remotes: undefined };
  #syncing: Promise<void> | undefined;
  #isRegistered = false;
  #retry: Timer | undefined;
  #isClosed = false;

  constructor(host: ReplicationHost, topic: ReplicatedTopic, log: ManagedLedger) {
    this.#host = host;
    this.#topic = topic;
    this.#log = log;
    const { clock, random, logger, clusterName, snapshotIntervalMs } = host;
    const parts = { clock, random, logger, clusterName, snapshotIntervalMs, log, tenant: topic.name.tenant };
    // A position in one segment has no counterpart in a remote layout.
    const replicators = topic.isSegment ? new Map() : this.#replicators;
    this.subscriptions = new ReplicatedSubscriptions({
      ...parts,
      replicators,
      subscriptions: topic.subscriptions,
      cancellations: topic.cancellations,
    });
    topic.publishing.markerListener = this.subscriptions;
  }

  /** By remote cluster. */
  get replicators(): ReadonlyMap<string, TopicReplicator> {
    return this.#replicators;
  }

  get cursors(): Cursor[] {
    return [...this.#log.cursors.values()].filter(isReplicatorCursor);
  }

  backlogCursors(): Cursor[] {
    return this.cursors;
  }

  get hasPendingWork(): boolean {
    return this.#starts.size > 0 || this.cursors.some(({ backlog }) => backlog > 0);
  }

  /** Messages are kept because a remote cluster is over a quota. */
  get hasBacklogHeldByQuota(): boolean {
    return [...this.#replicators.values()].some(({ isHeldByQuota, cursor }) => isHeldByQuota && cursor.backlog > 0);
  }

  /**
   * The cursors whose backlog can refuse a remote cluster's replicator. A backlog that itself waits for a remote quota never does, or
   * clusters could wait for each other. Other replicators count once they exceed what all clusters may have accepted together.
   */
  cursorsLimitingRemotes(quotaBytes: number): Cursor[] {
    const replicators = [...this.#replicators.values()];
    const isHeld = replicators.some(({ isHeldByQuota }) => isHeldByQuota);
    const bytesMax = quotaBytes * (replicators.length + 1) - this.#log.pendingBytes;
    const subscriptions = this.#topic.subscriptions
      .list()
      .filter(({ cursor, consumers }) => cursor.isDurable && !(isHeld && isReplicated(cursor) && consumers.length === 0));
    const lagging = replicators.filter(({ isHeldByQuota, cursor }) => !isHeldByQuota && this.#log.bytesAfter(cursor.markDelete) >= bytesMax);
    return [...subscriptions, ...lagging].map(({ cursor }) => cursor);
  }

  /** False once the topic need not stay loaded for replication. */
  get isActive(): boolean {
    return this.#starts.size > 0 || this.cursors.length > 0 || this.#topic.isLoading;
  }

  apply(policies: ReplicationPolicies): void {
    const log = this.#log;
    const { remotes = [] } = policies;
    this.#policies = policies;
    for (const replicator of this.#replicators.values()) this.#configure(replicator);
    for (const cursor of this.cursors) this.#add(cursor);
    for (const cluster of this.#starts.keys()) if (!remotes.includes(cluster)) this.#starts.delete(cluster);
    const start = this.#host.startsAtEarliest ? log.beforeFirst : log.lastConfirmed;
    for (const cluster of remotes) if (!this.#replicators.has(cluster) && !this.#starts.has(cluster)) this.#starts.set(cluster, start);
    this.#sync().catch(() => {});
  }

  /** Resolves once every remote cluster of the policies has a durable cursor. Rejects with `TOPIC_UNAVAILABLE`. */
  async ready(): Promise<void> {
    try {
      if (this.#starts.size > 0) await this.#sync();
    } catch (error) {
      if (this.#starts.size > 0) throw topicErrors.UNAVAILABLE(this.#topic.name.full, `a replicator cannot be created: ${(error as Error).message}`);
    }
  }

  /** Resolves once the policies have taken effect, removals included. */
  settled(): Promise<void> {
    return this.#sync();
  }

  /** The backlog that a subscription name such as `pulsar.repl.b` stands for. */
  backlogNamed(name: string): ReplicatorBacklog | undefined {
    const replicator = name.startsWith(replicatorPrefix) ? this.#replicators.get(clusterOfCursor(name)) : undefined;
    return replicator?.cursor.name === name ? new ReplicatorBacklog(replicator, this.#log, this.#host.clock) : undefined;
  }

  #backlogs(): ReplicatorBacklog[] {
    return Array.from(this.#replicators.values(), (replicator) => new ReplicatorBacklog(replicator, this.#log, this.#host.clock));
  }

  /** For the TTL and backlog quotas. The cursors store their new position by themselves. */
  evict(expiredOf: (cursor: Cursor) => Expired): void {
    for (const backlog of this.#backlogs()) backlog.expire(expiredOf(backlog.cursor)).catch(() => {});
  }

  async truncate(upTo: Position): Promise<void> {
    for (const backlog of this.#backlogs()) await backlog.skip({ upTo });
  }

  wake(): void {
    for (const replicator of this.#replicators.values()) replicator.wake();
  }

  statuses(): ReplicatorStatus[] {
    return Array.from(this.#replicators.values(), (replicator) => replicatorStatus(replicator, this.#log, this.#host.clock.wallMs()));
  }

  explain(): TopicExplanation['replication'] {
    const { hasCurrentSnapshot } = this.subscriptions;
    const snapshot = hasCurrentSnapshot === undefined ? {} : { hasCurrentSnapshot };
    return Object.fromEntries(
      this.statuses().map(({ remoteCluster, cause, ...status }) => {
        const reasons = [cause, this.subscriptions.explain(remoteCluster)].filter((reason) => reason !== undefined);
        return [remoteCluster, { ...status, ...snapshot, reasons }];
      }),
    );
  }

  stats(now: { monoMs: number; wallMs: number }): Record<string, ReplicationStats> {
    return Object.fromEntries(Array.from(this.#replicators, ([cluster, replicator]) => [cluster, outboundStats(replicator, now)]));
  }

  close(): Promise<void> {
    return this.subscriptions.close();
  }

  stop(): void {
    this.#isClosed = true;
    this.#retry?.cancel();
    void this.subscriptions.close();
    for (const replicator of this.#replicators.values()) replicator.close();
  }

  #add(cursor: Cursor): void {
    if (this.#isClosed || this.#replicators.has(clusterOfCursor(cursor.name))) return;
    const hasReplicatedSubscriptions = (): boolean => this.subscriptions.isInUse;
    const isSegment = (): boolean => this.#topic.isSegment === true;
    const replicator = new TopicReplicator({
      host: this.#host,
      topic: this.#topic.name,
      log: this.#log,
      cursor,
      hasReplicatedSubscriptions,
      isSegment,
    });
    this.#replicators.set(replicator.remoteCluster, replicator);
    this.#configure(replicator);
    if (this.#topic.isLoading) return;
    replicator.start();
    this.subscriptions.replicatorsChanged();
  }

  #configure(replicator: TopicReplicator): void {
    const { clock } = this.#host;
    const { rate, ttlMs } = this.#policies;
    replicator.rate = rate && new MessageRate(clock, 'Subscription', rate, () => this.#topic.inflow.rate(clock.monoMs()));
    replicator.ttlMs = ttlMs;
    replicator.wake();
  }

  #sync(): Promise<void> {
    this.#syncing ??= this.#takeSteps();
    return this.#syncing;
  }

  /** One change at a time, each decided by the policies at its start. */
  async #takeSteps(): Promise<void> {
    // Lets the caller store the promise first.
    await undefined;
    const postponed = new Set<string>();
    try {
      for (let step = this.#nextStep(postponed); step !== undefined; step = this.#nextStep(postponed)) await step;
      if (postponed.size > 0) this.#retryLater();
    } catch (error) {
      if (!this.#isClosed) this.#host.logger.warn({ topic: this.#topic.name.full, error }, 'cannot change the replicators yet: retrying');
      this.#retryLater();
      throw error;
    } finally {
      this.#syncing = undefined;
    }
  }

  #retryLater(): void {
    this.#retry?.cancel();
    if (!this.#isClosed) this.#retry = this.#host.clock.after(retryMs, () => this.apply(this.#policies));
  }

  #nextStep(postponed: Set<string>): Promise<void> | undefined {
    if (this.#isClosed) return undefined;
    // The record goes when the last replicator does.
    this.#isRegistered &&= this.isActive;
    if (!this.#isRegistered && this.isActive) return this.#register();
    for (const [cluster, start] of this.#starts) return this.#create(cluster, start);
    const { remotes } = this.#policies;
    if (remotes === undefined || this.#topic.isLoading) return undefined;
    for (const [cluster, replicator] of this.#replicators)
      if (!remotes.includes(cluster) && !postponed.has(cluster)) return this.#drop(replicator, postponed);
    return undefined;
  }

  async #register(): Promise<void> {
    await this.#host.register(this.#topic.name);
    this.#isRegistered = true;
  }

  /** Earlier releases stored lists without acting on them, so a list may name a forbidden cluster. */
  async #create(cluster: string, start: Position): Promise<void> {
    if (await this.#host.isAllowed(this.#topic.name.tenant, cluster)) {
      this.#add(await openReplicatorCursor(this.#log, cluster, start));
      this.#host.logger.info({ topic: this.#topic.name.full, cluster }, 'replicator created');
    }
    this.#starts.delete(cluster);
  }

  /** This broker's copy of the policies may be older than a cursor that the previous owner created. */
  async #drop(replicator: TopicReplicator, postponed: Set<string>): Promise<void> {
    const { remoteCluster: cluster, cursor } = replicator;
    const stored = await this.#host.storedRemotes(this.#topic.name, this.#log.properties);
    if (this.#isClosed || this.#policies.remotes?.includes(cluster) !== false || stored?.includes(cluster) !== false) {
      postponed.add(cluster);
      return;
    }
    const { backlog } = cursor;
    replicator.close();
    this.#replicators.delete(cluster);
    this.subscriptions.replicatorsChanged();
    await this.#log.deleteCursor(cursor.name);
    this.#host.logger.info({ topic: this.#topic.name.full, cluster, backlog }, 'replicator removed');
  }
}
