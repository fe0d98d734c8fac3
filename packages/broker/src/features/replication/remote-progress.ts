import { comparePositions, type Position } from '@daybook/proto';
import type { ClusterPosition } from '@daybook/proto/internal';
import type { Replicator } from '../../common/contract/replication.ts';
import { beforeAll, justBefore, precedesTrimmed } from '../../storage/managed-ledger-api.ts';
import { earliestOf, latestOf } from '../../storage/position-order.ts';
import type { Subscription } from '../subscriptions/subscription.ts';
import { excludesCluster } from './replicator-cursor.ts';
import { type GapParts, type OriginatedEntry, originsOf } from './snapshot-gap.ts';

type Remote = Pick<Replicator, 'remoteCluster' | 'unsent'>;

/** Acknowledges what a subscription has consumed in a remote cluster. The messages that were never sent there stay in its backlog. */
export class RemoteProgress {
  readonly #parts: GapParts;
  readonly #subscription: Subscription;
  /** Every entry up to here is acknowledged, or has to stay. */
  #followedUpTo: Position = beforeAll;

  constructor(parts: GapParts, subscription: Subscription) {
    this.#parts = parts;
    this.#subscription = subscription;
  }

  /** The remote subscription has consumed all that it has got up to here. */
  async follow(remote: Remote, upTo: Position): Promise<void> {
    if (!this.#subscription.replicationRole.accepts(upTo)) return;
    const { withheldUpTo } = remote.unsent;
    const inspectedUpTo = earliestOf(withheldUpTo, upTo);
    if (comparePositions(this.#start(remote), inspectedUpTo) < 0) await this.#followEach(remote, inspectedUpTo, () => true);
    this.#subscription.follow(upTo, latestOf(this.#start(remote), inspectedUpTo));
  }

  /** Moves towards `upTo`, and stops before the first entry that the remote subscription may not have consumed. */
  async followIntoGap(remote: Remote, upTo: Position, unconsumed: readonly ClusterPosition[]): Promise<void> {
    const { cursor, replicationRole } = this.#subscription;
    // A compacted view has entries that the log no longer shows.
    if (!replicationRole.accepts(upTo) || precedesTrimmed(this.#parts.log, cursor.markDelete)) return;
    const limits = new Map(unconsumed.map(({ cluster, position }) => [cluster, position as Position]));
    await this.#followEach(
      remote,
      upTo,
      ({ origin, source }) => source !== beforeAll && comparePositions(source, limits.get(origin) ?? beforeAll) < 0,
    );
  }

  async #followEach(remote: Remote, upTo: Position, isPassed: (entry: OriginatedEntry) => boolean): Promise<void> {
    const subscription = this.#subscription;
    for await (const entry of originsOf(this.#parts, this.#start(remote), upTo)) {
      if (!isPassed(entry) || subscription.isClosed || subscription.hasPassed(upTo)) return;
      const { position, origin, replicateTo } = entry;
      const isWithheld = origin === this.#parts.clusterName && excludesCluster(replicateTo, remote.remoteCluster);
      if (!isWithheld) subscription.follow(position, justBefore(position));
      this.#followedUpTo = position;
    }
  }

  /** A copy of a remote subscription is not due the messages from before replication began. */
  #start({ unsent }: Remote): Position {
    const { cursor, replicationRole } = this.#subscription;
    return latestOf(cursor.markDelete, this.#followedUpTo, replicationRole.isCopy ? beforeAll : unsent.startedAfter);
  }
}
