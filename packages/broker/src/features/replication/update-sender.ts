import type { Position } from '@daybook/proto';
import { type ClusterPosition, encodeMarker } from '@daybook/proto/internal';
import type { Replicator } from '../../common/contract/replication.ts';
import { beforeAll, precedesTrimmed } from '../../storage/managed-ledger-api.ts';
import { awaitsFilterKey, userMark } from '../subscriptions/base/subscription-id.ts';
import { generationOf } from '../subscriptions/replication-role.ts';
import type { Subscription } from '../subscriptions/subscription.ts';
import { type GapParts, SnapshotGap } from './snapshot-gap.ts';
import type { Snapshot, SnapshotHistory } from './snapshot-history.ts';

export interface UpdateSenderParts extends GapParts {
  readonly replicators: ReadonlyMap<string, Replicator>;
  readonly snapshotIntervalMs: number;
  warn(error: unknown): void;
}

/** How far a subscription has consumed. Without any field, an update only creates the subscription, which then keeps the messages for a failover. */
interface Progress {
  readonly passed?: Snapshot | undefined;
  readonly next?: Snapshot;
  readonly unconsumed?: readonly ClusterPosition[];
}

/** Snapshots that are further apart, in snapshot intervals, have a gap between them. */
const gapIntervalsMin = 3;
const readRetryMs = 30_000;

/** Sends the position of one replicated subscription to the remote clusters. */
export class UpdateSender {
  readonly #parts: UpdateSenderParts;
  readonly #subscription: Subscription;
  /** By cluster: the update that it has, or that is in flight. */
  readonly #sent = new Map<string, { readonly payload: Buffer; readonly hasPosition: boolean; isInFlight: boolean }>();
  #gap: SnapshotGap | undefined;
  #readAgainMs = 0;

  constructor(parts: UpdateSenderParts, subscription: Subscription) {
    this.#parts = parts;
    this.#subscription = subscription;
  }

  /** Sends what has changed since the last call. */
  send(history: SnapshotHistory): void {
    const isFollowing = this.#subscription.replicationRole.current === 'follows';
    if (isFollowing) this.#gap = undefined;
    const progress = isFollowing ? {} : this.#progress(history);
    for (const replicator of this.#parts.replicators.values()) this.#sendTo(replicator, progress);
  }

  /** The cluster may have lost or dropped the last update. */
  repeat(cluster: string): void {
    this.#sent.delete(cluster);
  }

  /** The cluster has announced a subscription without a position, as it does after creating it again. */
  repeatPosition(cluster: string): void {
    if (this.#sent.get(cluster)?.hasPosition) this.repeat(cluster);
  }

  #progress(history: SnapshotHistory): Progress {
    const { log, snapshotIntervalMs } = this.#parts;
    const { markDelete } = this.#subscription.cursor;
    const hasPassed = (position: Position): boolean => this.#subscription.hasPassed(position);
    const passed = history.newestPassed(hasPassed);
    const next = history.oldestAhead(hasPassed);
    const isAtStart = log.lastTrimmed === undefined && log.countBetween(log.beforeFirst, markDelete) === 0;
    const isBeyondPassed = passed === undefined ? !isAtStart : log.countBetween(passed.local, markDelete) > 0;
    const isWide = passed === undefined || (next?.takenMs ?? 0) - passed.takenMs > gapIntervalsMin * snapshotIntervalMs;
    // A compacted view has entries that the log no longer shows.
    if (next === undefined || !isBeyondPassed || !isWide || precedesTrimmed(log, markDelete)) {
      this.#gap = undefined;
      return { passed };
    }
    if (!this.#gap?.covers(markDelete, next)) this.#readGap(markDelete, next);
    const unconsumed = this.#gap?.unconsumed(markDelete);
    return unconsumed === undefined ? { passed } : { passed, next, unconsumed };
  }

  #readGap(after: Position, next: Snapshot): void {
    const { clock, clusterName, replicators, warn } = this.#parts;
    this.#gap = undefined;
    if (clock.monoMs() < this.#readAgainMs) return;
    const gap = new SnapshotGap(clusterName, replicators.keys(), after, next);
    this.#gap = gap;
    gap
      .read(this.#parts, () => this.#gap === gap && !this.#subscription.isClosed)
      .catch((error: unknown) => {
        this.#gap = undefined;
        this.#readAgainMs = clock.monoMs() + readRetryMs;
        warn(error);
      });
  }

  #sendTo(replicator: Replicator, { passed, next, unconsumed }: Progress): void {
    const { remoteCluster: cluster, isConnected } = replicator;
    // A cluster that has crashed may have lost the last update after confirming it.
    if (!isConnected) {
      this.#sent.delete(cluster);
      return;
    }
    const { name, cursor, replicationRole } = this.#subscription;
    const positionIn = (snapshot: Snapshot | undefined): ClusterPosition | undefined =>
      snapshot?.remotes.find((remote) => remote.cluster === cluster);
    const nowhere = { cluster, position: beforeAll };
    const position = positionIn(passed) ?? nowhere;
    const positions = replicationRole.current === 'starts' ? { clusters: [nowhere], start: position } : { clusters: [position] };
    const marker = encodeMarker({
      kind: 'update',
      subscription: name,
      generation: generationOf(cursor),
      ...positions,
      next: positionIn(next),
      unconsumed,
      filter: cursor.properties.has(awaitsFilterKey) ? undefined : (this.#subscription.filter?.text ?? ''),
      isOfUser: cursor.properties.has(userMark) || undefined,
    });
    if (this.#sent.get(cluster)?.isInFlight || this.#sent.get(cluster)?.payload.equals(marker.payload)) return;
    const update = { payload: marker.payload, hasPosition: (passed ?? next) !== undefined, isInFlight: true };
    this.#sent.set(cluster, update);
    void replicator.sendMarker(marker, beforeAll).then((isConfirmed) => {
      update.isInFlight = false;
      if (!isConfirmed) this.repeat(cluster);
    });
  }
}
