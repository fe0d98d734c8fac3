import { comparePositions, type Position } from '@daybook/proto';
import { type ClusterPosition, decodeMarker, type SubscriptionMarker } from '@daybook/proto/internal';
import type { Timer } from '@daybook/runtime';
import { checkSubscriptionName } from '../../cluster/policies/names.ts';
import type { Reason } from '../../common/contract/explanation.ts';
import type { Marker, MarkerListener, Replicator } from '../../common/contract/replication.ts';
import { beforeAll } from '../../storage/managed-ledger-api.ts';
import { awaitsFilterKey, markAsUsers } from '../subscriptions/base/subscription-id.ts';
import { storeNotes } from '../subscriptions/filter-changes.ts';
import { isReplicated } from '../subscriptions/replication-role.ts';
import type { Subscription } from '../subscriptions/subscription.ts';
import { filterOf, notesWithFilter } from '../subscriptions/subscription-filter.ts';
import { type CancelledInTopic, CrossingCancellations } from './crossing-cancellations.ts';
import { RemoteProgress } from './remote-progress.ts';
import { unansweredSnapshots } from './replicator-status.ts';
import type { GapParts } from './snapshot-gap.ts';
import { type SnapshotParts, SnapshotTaker } from './snapshot-taker.ts';
import { StoredSnapshots, type StoredSnapshotsParts } from './stored-snapshots.ts';
import { UpdateSender } from './update-sender.ts';

/** What replication needs of a topic's subscriptions. */
export interface TopicSubscriptions {
  list(): Subscription[];
  find(name: string): Subscription | undefined;
  createCopy(name: string, generation: number): Promise<void>;
}

export interface ReplicatedSubscriptionsParts extends GapParts, SnapshotParts, StoredSnapshotsParts {
  readonly subscriptions: TopicSubscriptions;
  readonly cancellations: CancelledInTopic;
  readonly snapshotIntervalMs: number;
}

/** A cluster is reported after this many snapshot intervals without a response. */
const silentIntervalsMax = 20;
const silenceMinMs = 2_000;

type Update = Extract<SubscriptionMarker, { kind: 'update' }>;

/**
 * Keeps the replicated subscriptions of one topic at matching positions in all clusters: docs/internals/geo-replication.md.
 * Only the cluster whose consumers acknowledge sends positions, so expiry on a standby never skips messages on the active one.
 */
export class ReplicatedSubscriptions implements MarkerListener {
  readonly #parts: ReplicatedSubscriptionsParts;
  readonly #cancellations: CrossingCancellations;
  readonly #taker: SnapshotTaker;
  readonly #senders = new WeakMap<Subscription, UpdateSender>();
  readonly #progress = new WeakMap<Subscription, RemoteProgress>();
  readonly #searches = new Map<Subscription, () => Promise<void>>();
  /** The clusters that have responded since their replicator connected. The others may be dropping markers. */
  readonly #responding = new Set<string>();
  #snapshots: StoredSnapshots | undefined;
  #timer: Timer | undefined;
  #lastWarning = '';
  #isClosed = false;

  constructor(parts: ReplicatedSubscriptionsParts) {
    this.#parts = parts;
    this.#taker = new SnapshotTaker(parts);
    this.#cancellations = new CrossingCancellations({ ...parts, warn: (error) => this.#warn(error) });
  }

  /** Whether a snapshot covers every stored message. Undefined without a replicated subscription. */
  get hasCurrentSnapshot(): boolean | undefined {
    return this.#snapshots === undefined || !this.isInUse ? undefined : this.#taker.isCurrent;
  }

  get isInUse(): boolean {
    return this.#replicated().length > 0;
  }

  /** Why positions do not reach a cluster that is connected. */
  explain(cluster: string): Reason | undefined {
    const { clusterName, snapshotIntervalMs } = this.#parts;
    const silenceMs = Math.round(this.#taker.silenceMs(cluster));
    return silenceMs < Math.max(silenceMinMs, silentIntervalsMax * snapshotIntervalMs)
      ? undefined
      : unansweredSnapshots(cluster, clusterName, silenceMs);
  }

  /** Call when a subscription may have become replicated, or a message was cancelled. */
  wake(): void {
    this.#cancellations.wake();
    if (!this.#isClosed) this.#timer ??= this.#parts.clock.after(this.#parts.snapshotIntervalMs / 2, () => this.#tick());
  }

  replicatorsChanged(): void {
    this.#taker.reset();
    this.wake();
  }

  replicatorConnected(remoteCluster: string): void {
    for (const subscription of this.#replicated()) this.#senders.get(subscription)?.repeat(remoteCluster);
    this.#taker.retry();
  }

  /** Without a replicator back to the sender no snapshot can complete, so its markers are dropped. */
  markerReceived(remoteCluster: string, encoded: Marker): void {
    if (this.#isClosed || !this.#parts.replicators.has(remoteCluster)) return;
    try {
      const marker = decodeMarker(encoded);
      if (marker?.kind === 'request') this.#taker.respond(remoteCluster, marker.snapshotId);
      else if (marker?.kind === 'response' && marker.cluster.cluster === remoteCluster) this.#responded(marker.snapshotId, marker.cluster);
      else if (marker?.kind === 'update') this.#follow(remoteCluster, marker).catch((error: unknown) => this.#warn(error));
    } catch (error) {
      this.#warn(error);
    }
    if (this.#taker.owesResponses) this.wake();
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#timer?.cancel();
    this.#cancellations.close();
    await this.#snapshots?.close();
  }

  #replicated(): Subscription[] {
    return this.#parts.subscriptions.list().filter(({ cursor }) => isReplicated(cursor));
  }

  #tick(): void {
    const { replicators, snapshotIntervalMs } = this.#parts;
    this.#timer = undefined;
    this.#taker.respondLate();
    for (const cluster of this.#responding) if (!replicators.get(cluster)?.isConnected) this.#responding.delete(cluster);
    const replicated = replicators.size === 0 ? [] : this.#replicated();
    if (replicated.length > 0 || this.#taker.owesResponses) this.wake();
    if (replicated.length === 0) {
      this.#taker.reset();
      return;
    }
    this.#snapshots ??= new StoredSnapshots(this.#parts);
    if (!this.#snapshots.isReady) return;
    // Every second tick, also if a timer fires a little early.
    this.#taker.request(0.75 * snapshotIntervalMs);
    for (const subscription of replicated) {
      const sender = this.#senders.getOrInsertComputed(
        subscription,
        () => new UpdateSender({ ...this.#parts, warn: (error) => this.#warn(error) }, subscription),
      );
      sender.send(this.#snapshots.history);
    }
  }

  #responded(snapshotId: string, answer: ClusterPosition): void {
    if (!this.#responding.has(answer.cluster)) for (const subscription of this.#replicated()) this.#senders.get(subscription)?.repeat(answer.cluster);
    this.#responding.add(answer.cluster);
    const snapshot = this.#taker.responded(snapshotId, answer);
    if (snapshot === undefined) return;
    const history = this.#snapshots?.history;
    const needed = this.#replicated().map(
      (subscription) => history?.newestPassed((position) => subscription.hasPassed(position))?.local ?? beforeAll,
    );
    this.#snapshots?.add(snapshot, needed.sort(comparePositions)[0]);
  }

  async #follow(remoteCluster: string, update: Update): Promise<void> {
    const { subscriptions, clusterName } = this.#parts;
    const { subscription: name, generation = 0, start, next, unconsumed = [] } = update;
    const own = update.clusters?.find(({ cluster }) => cluster === clusterName);
    if (own === undefined) return this.#cancellations.received(this.#parts.replicators.get(remoteCluster) as Replicator, update);
    if (subscriptions.find(name) === undefined) {
      checkSubscriptionName(name);
      await subscriptions.createCopy(name, generation);
    }
    const subscription = subscriptions.find(name);
    if (subscription === undefined || !subscription.cursor.isDurable || this.#isClosed) return;
    const target = start ?? own;
    if (![target, next ?? target].every((position) => this.#taker.isOwn(remoteCluster, position)))
      throw new Error(`the position for ${name} belongs to an earlier history of this topic`);
    const { replicationRole } = subscription;
    replicationRole.join(generation);
    this.wake();
    await followFilter(subscription, update, own.position.ledgerId >= 0 || (start ?? next) !== undefined);
    // A subscription that is created again at the end must not skip what the same name has yet to consume here.
    const isIgnored = start !== undefined && !replicationRole.isCopyOf(generation);
    if (isIgnored || (own.position.ledgerId < 0 && (start ?? next) === undefined))
      return this.#senders.get(subscription)?.repeatPosition(remoteCluster);
    const remote = this.#parts.replicators.get(remoteCluster);
    if (remote === undefined) return;
    const progress = this.#progress.getOrInsertComputed(subscription, () => new RemoteProgress(this.#parts, subscription));
    // A new subscription is due no earlier message, replicated or not.
    if (start !== undefined) subscription.follow(positionOf(start));
    await this.#searchInTurn(subscription, async () => {
      await progress.follow(remote, positionOf(target));
      if (next !== undefined) await progress.followIntoGap(remote, positionOf(next), unconsumed);
    });
  }

  /** Runs one search at a time for each subscription. Of those that arrive meanwhile, only the newest runs. */
  async #searchInTurn(subscription: Subscription, search: () => Promise<void>): Promise<void> {
    const isRunning = this.#searches.has(subscription);
    this.#searches.set(subscription, search);
    if (isRunning) return;
    try {
      for (let done: typeof search | undefined; done !== this.#searches.get(subscription);) {
        done = this.#searches.get(subscription);
        await done?.();
      }
    } finally {
      this.#searches.delete(subscription);
    }
  }

  /** A remote cluster repeats its markers several times a second. */
  #warn(error: unknown): void {
    const { logger, log } = this.#parts;
    if (this.#isClosed || this.#lastWarning === String(error)) return;
    this.#lastWarning = String(error);
    logger.warn({ log: log.name, error }, 'cannot exchange the position of a replicated subscription');
  }
}

/** A copy takes the filter of the cluster that leads, or of any other until a local consumer has chosen one. */
async function followFilter(subscription: Subscription, { filter: text, isOfUser }: Update, isFromLeader: boolean): Promise<void> {
  const { cursor, consumers, replicationRole } = subscription;
  const follows = cursor.properties.has(awaitsFilterKey) || (isFromLeader && replicationRole.current === 'follows');
  if (text === undefined || consumers.length > 0 || !follows) return;
  if (isOfUser) markAsUsers(cursor);
  if (text !== (subscription.filter?.text ?? '')) await storeNotes(subscription, notesWithFilter(cursor, filterOf(text)));
}

function positionOf({ position: { ledgerId, entryId } }: ClusterPosition): Position {
  return { ledgerId, entryId } as Position;
}
