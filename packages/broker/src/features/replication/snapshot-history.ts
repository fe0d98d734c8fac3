import { comparePositions, type Position } from '@daybook/proto';
import type { ClusterPosition } from '@daybook/proto/internal';
import { partitionPoint } from '@daybook/runtime/internal';
import type { LoggedState } from '../transactions/state-log.ts';

/** Whoever has consumed this cluster's log up to `local` has consumed each remote log up to its position. Persisted as JSON. */
export interface Snapshot {
  readonly takenMs: number;
  readonly local: Position;
  readonly remotes: readonly ClusterPosition[];
}

export interface SnapshotRecord {
  readonly snapshot: Snapshot;
  /** No subscription needs the snapshots before this position any more. */
  readonly keptFrom?: Position | undefined;
}

export const snapshotsMax = 8192;

/** The snapshots of a topic that some subscription may still pass, by ascending local position. */
export class SnapshotHistory implements LoggedState<SnapshotRecord> {
  #snapshots: Snapshot[] = [];

  apply({ snapshot, keptFrom }: SnapshotRecord): void {
    const snapshots = this.#snapshots;
    if (keptFrom !== undefined)
      snapshots.splice(
        0,
        this.#countWhile(({ local }) => comparePositions(local, keptFrom) < 0),
      );
    snapshots.length = this.#countWhile(({ local }) => comparePositions(local, snapshot.local) < 0);
    if (snapshots.push(snapshot) > snapshotsMax) this.#thinOut();
  }

  snapshot(): SnapshotRecord[] {
    return this.#snapshots.map((snapshot) => ({ snapshot }));
  }

  newestPassed(hasPassed: (position: Position) => boolean): Snapshot | undefined {
    return this.#snapshots[this.#countWhile(({ local }) => hasPassed(local)) - 1];
  }

  oldestAhead(hasPassed: (position: Position) => boolean): Snapshot | undefined {
    return this.#snapshots[this.#countWhile(({ local }) => hasPassed(local))];
  }

  /** Keeps at most one snapshot for each equal period, because a slow subscription needs the oldest as much as the newest. */
  #thinOut(): void {
    const times = this.#snapshots.map(({ takenMs }) => takenMs);
    const periodMs = (Math.max(...times) - Math.min(...times) + 1) / (0.75 * snapshotsMax);
    const periods = new Set<number>();
    this.#snapshots = this.#snapshots.filter(({ takenMs }, index) => {
      const countBefore = periods.size;
      return periods.add(Math.floor(takenMs / periodMs)).size > countBefore || index === times.length - 1;
    });
  }

  /** `holds` must be true for a prefix of the snapshots. */
  #countWhile(holds: (snapshot: Snapshot) => boolean): number {
    return partitionPoint(0, this.#snapshots.length, (index) => holds(this.#snapshots[index] as Snapshot));
  }
}
