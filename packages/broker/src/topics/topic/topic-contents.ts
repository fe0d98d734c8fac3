import type { Position, TopicName } from '@daybook/proto';
import type { MeteredTopic } from '../../cluster/quotas/topic-usage.ts';
import type { InitialPosition, ReadEntry } from '../../common/contract/topic.ts';
import type { TopicFeature } from '../../common/contract/topic-feature.ts';
import { Inflow } from '../../common/contract/traffic.ts';
import type { Compaction } from '../../features/compaction/compaction.ts';
import type { ReplicatorBacklog } from '../../features/replication/replicator-backlog.ts';
import type { TopicReplication } from '../../features/replication/topic-replication.ts';
import { EntryDelivery } from '../../features/subscriptions/base/decoded-entry.ts';
import type { ListedSubscription } from '../../features/subscriptions/reading/listed-subscription.ts';
import type { Cursor, ManagedLedger } from '../../storage/managed-ledger-api.ts';
import { isAborted, isHeld, lastReadable } from '../../storage/visibility.ts';
import type { Usage } from '../base/inactive-topics.ts';
import { loadingKey, userProperties } from '../base/log-properties.ts';
import { startOf } from '../base/start-position.ts';
import type { Cancellations } from '../parts/cancellations.ts';
import type { Subscriptions } from '../parts/subscriptions.ts';
import type { Publishing } from '../publish/publishing.ts';

/** Tells what a persistent topic holds and who uses it. It changes nothing. */
export abstract class TopicContents {
  readonly name: TopicName;
  readonly log: ManagedLedger;
  readonly inflow = new Inflow();
  /** A restore or import is writing to it: clients are refused, and only storage policies apply. Changes only by an unload. */
  readonly isLoading: boolean;
  /** Undefined for a topic without remote clusters. */
  replication: TopicReplication | undefined;
  abstract readonly publishing: Publishing;
  abstract readonly subscriptions: Subscriptions;
  abstract readonly cancellations: Cancellations;
  abstract readonly compaction: Compaction;
  abstract readonly features: readonly TopicFeature[];

  constructor(name: TopicName, log: ManagedLedger) {
    this.name = name;
    this.log = log;
    this.isLoading = log.properties.has(loadingKey);
  }

  get subscriptionNames(): readonly string[] {
    return this.subscriptions.names;
  }

  /** The position before the first stored message. */
  get beforeFirst(): Position {
    return this.log.beforeFirst;
  }

  get lastPosition(): Position {
    return this.log.lastConfirmed;
  }

  /** The last entry that consumers can receive now; undefined if transactions hide none. */
  get lastReadablePosition(): Position | undefined {
    return this.log.visibility && lastReadable(this.log);
  }

  get properties(): ReadonlyMap<string, string> {
    return userProperties(this.log.properties);
  }

  /** Undefined if there is no such subscription. */
  markDeleteOf(subscription: string): Position | undefined {
    return this.subscriptions.findListed(subscription)?.cursor.markDelete;
  }

  /** Undefined unless the subscription was created since the topic was loaded. */
  subscriptionStartedMs(subscription: string): number | undefined {
    return this.subscriptions.find(subscription)?.startedMs;
  }

  get meteredBytes(): number {
    return this.log.totalBytes + this.log.pendingBytes + (this.compaction.last?.bytes ?? 0);
  }

  get isHeldByRemoteQuota(): boolean {
    return this.replication?.hasBacklogHeldByQuota === true;
  }

  listMetered(): ReturnType<MeteredTopic['listMetered']> {
    return this.subscriptions.listMetered();
  }

  /** The cursors of durable subscriptions, replicators and waiting messages, whose backlogs count towards quotas. */
  backlogCursors(): Cursor[] {
    const cursors = [...this.subscriptions.durableCursors(), ...this.subscriptions.waiting.backlogs];
    for (const feature of this.features) if (feature.backlogCursors !== undefined) cursors.push(...feature.backlogCursors());
    return cursors;
  }

  cursorsLimitingRemotes(quotaBytes: number): Cursor[] {
    return this.replication?.cursorsLimitingRemotes(quotaBytes) ?? this.subscriptions.durableCursors();
  }

  /** A subscription, or a replicator by the name of its cursor. Throws `TOPIC_SUBSCRIPTION_NOT_FOUND`. */
  backlogOf(name: string): ListedSubscription | ReplicatorBacklog {
    return this.replication?.backlogNamed(name) ?? this.subscriptions.listed(name);
  }

  /** About how many bytes the messages have that a subscription would get from there on. */
  bytesFrom(initial: InitialPosition): number {
    return this.log.bytesAfter(startOf(this.log, initial));
  }

  /** Connected producers and consumers. */
  get connectionsCount(): number {
    return this.publishing.producers.connectedCount + this.subscriptions.consumersCount;
  }

  get usage(): Usage {
    return {
      producersCount: this.publishing.producers.connectedCount,
      consumersCount: this.subscriptions.consumersCount,
      subscriptionsCount: this.subscriptions.subscriptionsCount,
      hasBacklog: this.subscriptions.list().some(({ cursor }) => cursor.backlog > 0),
      publishedCount: this.inflow.messagesCount,
    };
  }

  /** Undefined when there is no such entry (any more). */
  async read(position: Position): Promise<ReadEntry | undefined> {
    if (isHeld(this.log, position) || isAborted(this.log, position)) return undefined;
    const entry = await this.log.readOne(position);
    return entry && new EntryDelivery(entry);
  }
}
