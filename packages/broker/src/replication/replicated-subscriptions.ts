import { comparePositions, type Position } from '@daybook/proto';
import { type ClusterPosition, decodeMarker, encodeMarker } from '@daybook/proto/internal';
import type { Timer } from '@daybook/runtime';
import { topicErrors } from '../contract/errors.js';
import type { Reason } from '../contract/explanation.js';
import type { Marker, MarkerListener, Replicator } from '../contract/replication.js';
import { beforeAll } from '../managed-ledger/managed-ledger-api.js';
import { checkSubscriptionName } from '../policies/names.js';
import { isReplicated, replicatedMark } from '../subscription/replication-role.js';
import type { Subscription } from '../subscription/subscription.js';
import type { Subscriptions } from '../topic/subscriptions.js';
import { unansweredSnapshots } from './replicator-status.js';
import type { Snapshot } from './snapshot-history.js';
import { type SnapshotParts, SnapshotTaker } from './snapshot-taker.js';
import { StoredSnapshots, type StoredSnapshotsParts } from './stored-snapshots.js';

export interface ReplicatedSubscriptionsParts extends SnapshotParts, StoredSnapshotsParts {
  readonly subscriptions: Pick<Subscriptions, 'list' | 'find' | 'create'>;
  readonly snapshotIntervalMs: number;
}

/** A cluster is reported after this many snapshot intervals without a response. */
const silentIntervalsMax = 20;
const silenceMinMs = 2_000;

/** The update that each cluster has, or that is in flight. */
type SentUpdates = Map<string, { readonly snapshot: Snapshot | undefined; isInFlight: boolean }>;

/**
 * Keeps the replicated subscriptions of one topic at matching positions in all clusters: docs/internals/geo-replication.md.
 * Only the cluster whose consumers acknowledge sends positions, so expiry on a standby never skips messages on the active one.
 */
export class ReplicatedSubscriptions implements MarkerListener {
  readonly #parts: ReplicatedSubscriptionsParts;
  readonly #taker: SnapshotTaker;
  readonly #sent = new WeakMap<Subscription, SentUpdates>();
  /** The clusters that have responded since their replicator connected. The others may be dropping markers. */
  readonly #responding = new Set<string>();
  #snapshots: StoredSnapshots | undefined;
  #timer: Timer | undefined;
  #lastWarning = '';
  #isClosed = false;

  constructor(parts: ReplicatedSubscriptionsParts) {
    this.#parts = parts;
    this.#taker = new SnapshotTaker(parts);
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

  /** Call when a subscription may have become replicated. */
  wake(): void {
    if (!this.#isClosed) this.#timer ??= this.#parts.clock.after(this.#parts.snapshotIntervalMs / 2, () => this.#tick());
  }

  replicatorsChanged(): void {
    this.#taker.reset();
    this.wake();
  }

  /** Without a replicator back to the sender no snapshot can complete, so its markers are dropped. */
  markerReceived(remoteCluster: string, encoded: Marker): void {
    if (this.#isClosed || !this.#parts.replicators.has(remoteCluster)) return;
    try {
      const marker = decodeMarker(encoded);
      if (marker?.kind === 'request') this.#taker.respond(remoteCluster, marker.snapshotId);
      else if (marker?.kind === 'response' && marker.cluster.cluster === remoteCluster) this.#responded(marker.snapshotId, marker.cluster);
      else if (marker?.kind === 'update') {
        const own = marker.clusters?.find(({ cluster }) => cluster === this.#parts.clusterName);
        if (own !== undefined) this.#follow(remoteCluster, marker.subscription, own).catch((error: unknown) => this.#warn(error));
      }
    } catch (error) {
      this.#warn(error);
    }
    if (this.#taker.owesResponses) this.wake();
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#timer?.cancel();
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
    if (replicated.length === 0) return void this.#taker.reset();
    this.#snapshots ??= new StoredSnapshots(this.#parts);
    if (!this.#snapshots.isReady) return;
    // Every second tick, also if a timer fires a little early.
    this.#taker.request(0.75 * snapshotIntervalMs);
    for (const subscription of replicated) {
      const sent: SentUpdates = this.#sent.get(subscription) ?? new Map();
      this.#sent.set(subscription, sent);
      const snapshot = subscription.replicationRole.updateLead() ? this.#newestPassed(subscription) : undefined;
      for (const replicator of replicators.values()) this.#sendUpdate(replicator, { name: subscription.name, snapshot, sent });
    }
  }

  #newestPassed(subscription: Subscription): Snapshot | undefined {
    return this.#snapshots?.history.newestPassed((position) => subscription.hasPassed(position));
  }

  /** An update without a snapshot only creates the subscription, which then keeps the messages for a failover. */
  #sendUpdate(replicator: Replicator, { name, snapshot, sent }: { name: string; snapshot: Snapshot | undefined; sent: SentUpdates }): void {
    const { remoteCluster: cluster, isConnected } = replicator;
    // A cluster that has crashed may have lost the last update after confirming it.
    if (!isConnected) return void sent.delete(cluster);
    const last = sent.get(cluster);
    if (last !== undefined && (last.isInFlight || snapshot === undefined || last.snapshot === snapshot)) return;
    const position = snapshot?.remotes.find((remote) => remote.cluster === cluster) ?? { cluster, position: beforeAll };
    const update = { snapshot, isInFlight: true };
    sent.set(cluster, update);
    void replicator.sendMarker(encodeMarker({ kind: 'update', subscription: name, clusters: [position] }), beforeAll).then((isConfirmed) => {
      update.isInFlight = false;
      if (!isConfirmed) sent.delete(cluster);
    });
  }

  #responded(snapshotId: string, answer: ClusterPosition): void {
    if (!this.#responding.has(answer.cluster)) for (const subscription of this.#replicated()) this.#sent.get(subscription)?.delete(answer.cluster);
    this.#responding.add(answer.cluster);
    const snapshot = this.#taker.responded(snapshotId, answer);
    if (snapshot === undefined) return;
    const needed = this.#replicated().map((subscription) => this.#newestPassed(subscription)?.local ?? beforeAll);
    this.#snapshots?.add(snapshot, needed.sort(comparePositions)[0]);
  }

  async #follow(remoteCluster: string, name: string, target: ClusterPosition): Promise<void> {
    const { subscriptions } = this.#parts;
    if (subscriptions.find(name) === undefined) await this.#create(name);
    const subscription = subscriptions.find(name);
    if (subscription === undefined || !subscription.cursor.isDurable || this.#isClosed) return;
    if (!this.#taker.isOwn(remoteCluster, target)) throw new Error(`the position for ${name} belongs to an earlier history of this topic`);
    const { cursor } = subscription;
    const { ledgerId, entryId } = target.position;
    subscription.follow({ ledgerId, entryId } as Position);
    // An operator's choice not to replicate it from here stays.
    if (!cursor.properties.has(replicatedMark)) cursor.setProperties(new Map(cursor.properties).set(replicatedMark, 1n));
    this.wake();
  }

  async #create(name: string): Promise<void> {
    checkSubscriptionName(name);
    await this.#parts.subscriptions.create(name, 'earliest').catch((error: unknown) => {
      if (!topicErrors.SUBSCRIPTION_EXISTS.is(error)) throw error;
    });
  }

  /** A remote cluster repeats its markers several times a second. */
  #warn(error: unknown): void {
    const { logger, log } = this.#parts;
    if (this.#isClosed || this.#lastWarning === String(error)) return;
    this.#lastWarning = String(error);
    logger.warn({ log: log.name, error }, "cannot apply a remote cluster's update of a replicated subscription");
  }
}
