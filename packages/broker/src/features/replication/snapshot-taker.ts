import { comparePositions, type Position } from '@daybook/proto';
import { type ClusterPosition, encodeMarker, type SubscriptionMarker } from '@daybook/proto/internal';
import type { Clock, Random } from '@daybook/runtime';
import type { Replicator } from '../../common/contract/replication.ts';
import { beforeAll, type ManagedLedger, positionText } from '../../storage/managed-ledger-api.ts';
import { lastStable } from '../../storage/visibility.ts';
import type { Snapshot } from './snapshot-history.ts';
import { SnapshotRequests } from './snapshot-requests.ts';

export interface SnapshotParts {
  readonly clock: Clock;
  readonly random: Random;
  readonly clusterName: string;
  readonly log: ManagedLedger;
  readonly replicators: ReadonlyMap<string, Replicator>;
}

/** Pulsar's value. */
const timeoutMs = 30_000;
const firstRetryMs = 2_000;
/** Pulsar stores each request, so an idle topic must stop asking a cluster that never responds. */
const retriesMax = 6;
const responsesWaitingMax = 256;
/** Marks a request whose cluster has no new messages. It causes no other snapshot, so an idle topic stops sending markers. */
const repeatPrefix = 'repeat-';

/** Both sides of the exchange that pairs a position of this cluster's log with positions in the remote ones. */
export class SnapshotTaker {
  readonly #parts: SnapshotParts;
  readonly #requests = new SnapshotRequests();
  /** The newest request of each cluster whose replicator was not connected. */
  readonly #unanswered = new Map<string, string>();
  /** When each cluster was first asked since its last response. */
  readonly #askedSinceMs = new Map<string, number>();
  /** The newest request. `progress` describes the log and the replicators at that time. */
  #last: { readonly id: string; readonly progress: string; readonly atMs: number; readonly retriesCount: number; isComplete: boolean } | undefined;
  #responsesWaitingCount = 0;
  /** A remote log may have grown since the newest request, with messages from a third cluster that are already here. */
  #hasRemoteProgress = false;

  constructor(parts: SnapshotParts) {
    this.#parts = parts;
  }

  get owesResponses(): boolean {
    return this.#unanswered.size > 0;
  }

  get isCurrent(): boolean {
    const { log, replicators } = this.#parts;
    const isReplicated = [...replicators.values()].every(({ confirmedUpTo }) => log.countBetween(confirmedUpTo, log.lastConfirmed) === 0);
    return isReplicated && this.#last?.isComplete === true && this.#last.progress === this.#progress;
  }

  /** Any response counts, so this stays low on a busy topic, whose newest request is always open. */
  silenceMs(cluster: string): number {
    const nowMs = this.#parts.clock.monoMs();
    return nowMs - (this.#askedSinceMs.get(cluster) ?? nowMs);
  }

  get #progress(): string {
    const { log, replicators } = this.#parts;
    return [log.lastConfirmed, ...Array.from(replicators.values(), ({ confirmedUpTo }) => confirmedUpTo)].map(positionText).join();
  }

  /** Starts a snapshot if a message was stored or replicated since the last one, here or remotely, or that one seems lost. */
  request(intervalMs: number): void {
    const { clock, random, replicators } = this.#parts;
    if (![...replicators.values()].every(({ isConnected }) => isConnected)) {
      this.reset();
      return;
    }
    const nowMs = clock.monoMs();
    const progress = this.#progress;
    const last = this.#last;
    const isRepeat = last?.progress === progress;
    const isRetry = isRepeat && !this.#hasRemoteProgress;
    if (isRetry && (last.isComplete || last.retriesCount >= retriesMax)) return;
    if (last !== undefined && nowMs - last.atMs < (isRetry ? firstRetryMs * 2 ** last.retriesCount : intervalMs)) return;
    const id = (isRepeat ? repeatPrefix : '') + Buffer.from(random.bytes(12)).toString('hex');
    if (!this.#requests.start(id, [...replicators.keys()], { nowMs, timeoutMs })) return;
    this.#last = { id, progress, atMs: nowMs, retriesCount: isRetry ? last.retriesCount + 1 : 0, isComplete: false };
    this.#hasRemoteProgress = false;
    this.#sendRequests(id);
  }

  /** Asks again soon if the newest request is unanswered, also after the retries have run out. */
  retry(): void {
    if (this.#last?.isComplete === false) this.#last = undefined;
  }

  /** Gives up the pending snapshots, whose markers may be lost or whose clusters have changed. */
  reset(): void {
    this.#requests.clear();
    this.#askedSinceMs.clear();
    this.#last = undefined;
  }

  /** Returns the snapshot that this response completes. Everything that the cluster sent before it is stored. */
  responded(id: string, answer: ClusterPosition): Snapshot | undefined {
    this.#askedSinceMs.delete(answer.cluster);
    const step = this.#requests.answered(id, answer);
    if (step === undefined) return undefined;
    if ('nextRoundId' in step) {
      this.#sendRequests(step.nextRoundId);
      return undefined;
    }
    if (this.#last !== undefined && id.startsWith(this.#last.id)) this.#last.isComplete = true;
    const { clock, log } = this.#parts;
    return { takenMs: clock.wallMs(), local: log.lastConfirmed, remotes: step.remotes };
  }

  /** The response names the end of the log, and leaves once the requester has everything up to there. */
  respond(cluster: string, snapshotId: string): void {
    const { clusterName, log, replicators } = this.#parts;
    const replicator = replicators.get(cluster);
    this.#unanswered.delete(cluster);
    if (replicator === undefined) return;
    if (!replicator.isConnected || this.#responsesWaitingCount >= responsesWaitingMax) {
      this.#unanswered.set(cluster, snapshotId);
      return;
    }
    if (replicators.size > 1 && !snapshotId.startsWith(repeatPrefix)) this.#hasRemoteProgress = true;
    const position = lastStable(log);
    const response: SubscriptionMarker = {
      kind: 'response',
      snapshotId,
      cluster: { cluster: clusterName, position, incarnation: replicator.incarnation },
    };
    this.#responsesWaitingCount++;
    void replicator.sendMarker(encodeMarker(response), position).then(() => this.#responsesWaitingCount--);
  }

  respondLate(): void {
    for (const [cluster, snapshotId] of [...this.#unanswered]) this.respond(cluster, snapshotId);
  }

  /** False for a position that this log cannot have given out: it belongs to a history that a restore or a rebuild has replaced. */
  isOwn(remoteCluster: string, { position, incarnation }: ClusterPosition): boolean {
    const { log, replicators } = this.#parts;
    if (incarnation !== undefined && incarnation !== replicators.get(remoteCluster)?.incarnation) return false;
    return position.entryId < 0 || comparePositions(position as Position, lastStable(log)) <= 0;
  }

  #sendRequests(snapshotId: string): void {
    const { clock, clusterName: sourceCluster, replicators } = this.#parts;
    const request = encodeMarker({ kind: 'request', snapshotId, sourceCluster });
    for (const [cluster, replicator] of replicators) {
      if (!this.#askedSinceMs.has(cluster)) this.#askedSinceMs.set(cluster, clock.monoMs());
      void replicator.sendMarker(request, beforeAll);
    }
  }
}
