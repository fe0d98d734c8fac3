import { comparePositions, decodeMessage, type EntryId, type LedgerId, type Position } from '@daybook/proto';
import type { ClusterPosition } from '@daybook/proto/internal';
import type { Clock } from '@daybook/runtime';
import { takeTurn } from '@daybook/runtime/internal';
import { beforeAll, type ManagedLedger, type StoredEntry } from '../../storage/managed-ledger-api.ts';
import { entriesOf } from '../../storage/read/entries-of.ts';
import { sourcePositionOf } from './inbound/source-position.ts';
import { type Snapshot, snapshotsMax } from './snapshot-history.ts';

/*
 * No snapshot covers the messages from before a subscription was replicated, or from an outage. Each entry carries its position in
 * the cluster that it was published to, so within such a gap the sender names the first unconsumed position of each origin, and the
 * receiver looks for these in its own log.
 */

export interface GapParts {
  readonly clock: Clock;
  readonly clusterName: string;
  readonly tenant: string;
  readonly log: ManagedLedger;
}

/** Consecutive entries of one origin. No entry of that origin from the run's start to the end of the gap is before `lowest`. */
interface Run {
  readonly lowest: Position;
  /** The local position of its last entry. */
  last: Position;
  count: number;
}

const afterAll: Position = { ledgerId: Number.MAX_SAFE_INTEGER as LedgerId, entryId: 0 as EntryId };
const entriesPerTurn = 1000;

/** The entries between a subscription's position and the next snapshot, indexed by their origins. */
export class SnapshotGap {
  readonly #clusterName: string;
  readonly #after: Position;
  readonly #upTo: Position;
  readonly #runs: ReadonlyMap<string, Run[]>;
  #isRead = false;

  constructor(clusterName: string, remotes: Iterable<string>, after: Position, { local }: Snapshot) {
    this.#clusterName = clusterName;
    this.#after = after;
    this.#upTo = local;
    this.#runs = new Map(Array.from(remotes, (cluster) => [cluster, []]));
  }

  covers(markDelete: Position, { local }: Snapshot): boolean {
    return comparePositions(markDelete, this.#after) >= 0 && comparePositions(local, this.#upTo) === 0;
  }

  /** Reads the gap once, for as long as `isWanted`. */
  async read(parts: GapParts, isWanted: () => boolean): Promise<void> {
    const runLength = parts.log.countBetween(this.#after, this.#upTo) / snapshotsMax;
    for await (const { position, origin, source } of originsOf(parts, this.#after, this.#upTo)) {
      if (!isWanted()) return;
      const runs = this.#runs.get(origin);
      if (runs === undefined) continue;
      // A restored cluster uses lower positions again.
      while (runs.length > 0 && comparePositions((runs.at(-1) as Run).lowest, source) >= 0) runs.pop();
      const run = runs.at(-1);
      if (run === undefined || run.count >= runLength) runs.push({ lowest: source, last: position, count: 1 });
      else Object.assign(run, { last: position, count: run.count + 1 });
    }
    this.#isRead = true;
  }

  /** For each origin, a position before which the subscription has consumed all of the gap. Undefined until the gap has been read. */
  unconsumed(markDelete: Position): ClusterPosition[] | undefined {
    if (!this.#isRead) return undefined;
    const remotes = Array.from(this.#runs, ([cluster, runs]) => ({
      cluster,
      position: runs.find(({ last }) => comparePositions(last, markDelete) > 0)?.lowest ?? afterAll,
    }));
    return [{ cluster: this.#clusterName, position: { ledgerId: markDelete.ledgerId, entryId: markDelete.entryId + 1 } }, ...remotes];
  }
}

export interface OriginatedEntry {
  readonly position: Position;
  /** The cluster that it was published to, and its position there: `beforeAll` if that is unknown. */
  readonly origin: string;
  readonly source: Position;
  readonly replicateTo: readonly string[];
}

export async function* originsOf(parts: GapParts, after: Position, upTo: Position): AsyncGenerator<OriginatedEntry> {
  let count = 0;
  for await (const entry of entriesOf(parts.log, after, upTo)) {
    if (++count % entriesPerTurn === 0) await takeTurn(parts.clock, parts.tenant, 1);
    yield { position: entry.position, ...originOf(entry, parts.clusterName) };
  }
}

function originOf({ position, payload }: StoredEntry, clusterName: string): Omit<OriginatedEntry, 'position'> {
  // A restore leaves empty entries in the place of aborted ones.
  const metadata = payload.length === 0 ? undefined : decodeMessage(payload).metadata;
  if (metadata?.replicatedFrom === undefined) return { origin: clusterName, source: position, replicateTo: metadata?.replicateTo ?? [] };
  const ids = sourcePositionOf(metadata);
  return {
    origin: metadata.replicatedFrom,
    replicateTo: metadata.replicateTo,
    source: ids === undefined ? beforeAll : ({ ledgerId: Number(ids[0]), entryId: Number(ids[1]) } as Position),
  };
}
