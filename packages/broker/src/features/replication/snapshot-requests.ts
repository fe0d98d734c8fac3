import type { ClusterPosition } from '@daybook/proto/internal';

interface PendingSnapshot {
  readonly startedMs: number;
  readonly clustersCount: number;
  /** The answers of the first round. */
  readonly remotes: ClusterPosition[];
  /** The clusters that have not answered the current round. */
  readonly awaited: Set<string>;
}

/** What a response leads to: a second round of requests, or a complete snapshot. */
export type SnapshotStep = { readonly nextRoundId: string } | { readonly remotes: readonly ClusterPosition[] };

const pendingMax = 128;

/**
 * The snapshots that wait for responses, without any I/O. They overlap, so a lost marker costs only its own snapshot.
 *
 * With several remote clusters, a second round ensures that whatever one of them had received from another at its first
 * answer has arrived here too. That round has its own id, because Pulsar may send a response twice.
 */
export class SnapshotRequests {
  readonly #pending = new Map<string, PendingSnapshot>();

  /** False if too many are pending, and the oldest is younger than `timeoutMs`. */
  start(id: string, clusters: readonly string[], { nowMs, timeoutMs }: { nowMs: number; timeoutMs: number }): boolean {
    for (const [pendingId, { startedMs }] of this.#pending) if (nowMs - startedMs > timeoutMs) this.#pending.delete(pendingId);
    if (this.#pending.size >= pendingMax) return false;
    this.#pending.set(id, { startedMs: nowMs, clustersCount: clusters.length, remotes: [], awaited: new Set(clusters) });
    return true;
  }

  answered(id: string, answer: ClusterPosition): SnapshotStep | undefined {
    const pending = this.#pending.get(id);
    if (!pending?.awaited.delete(answer.cluster)) return undefined;
    const { remotes, clustersCount, awaited } = pending;
    const isFirstRound = remotes.length < clustersCount;
    if (isFirstRound) remotes.push(answer);
    if (awaited.size > 0) return undefined;
    this.#pending.delete(id);
    if (!isFirstRound || clustersCount === 1) return { remotes };
    for (const { cluster } of remotes) awaited.add(cluster);
    const nextRoundId = `${id}-2`;
    this.#pending.set(nextRoundId, pending);
    return { nextRoundId };
  }

  clear(): void {
    this.#pending.clear();
  }
}
