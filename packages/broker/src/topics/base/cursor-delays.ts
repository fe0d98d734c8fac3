import { comparePositions, type Position } from '@daybook/proto';
import type { Clock } from '@daybook/runtime';
import type { AttemptsRecord } from '../../common/contract/jobs.ts';
import { recordName } from '../../features/subscriptions/jobs/job-records.ts';
import { type Acknowledgements, type CursorWatcher, type DelayedEntry, positionText, type ReadableLog } from '../../storage/managed-ledger-api.ts';
import { latestOf } from '../../storage/position-order.ts';
import type { DelayBlock, DelayedEntries } from './delayed-entries.ts';

/** The unacknowledged delayed entries of a cursor, or of one block, at some time. */
export interface DelayTally {
  notDueCount: number;
  dueCount: number;
  dueBytes: number;
  /** The earliest due time, past or not. Like the next one, it is Infinity if there is none. */
  firstDueMs: number;
  /** The earliest due time that is still to come. */
  nextDueMs: number;
}

interface BlockTally extends DelayTally {
  readonly atMs: number;
  readonly blockCount: number;
}

export interface KnownDelays {
  readonly clock: Pick<Clock, 'wallMs'>;
  readonly log: ReadableLog;
  readonly entries: DelayedEntries;
}

/** The delayed entries in one cursor's backlog. A block is counted again only after it has changed, or one of its entries has become due. */
export class CursorDelays implements CursorWatcher {
  readonly #known: KnownDelays;
  readonly #cursor: Acknowledgements;
  #tallies = new WeakMap<DelayBlock, BlockTally>();
  /** The cursor's mark at its last change. */
  #mark: Position;
  #undelayedMark: Position | undefined;
  /** The jobs that a request has made due, by position. Each counts as due from when that was first seen. */
  #advanced = new Map<string, number>();

  constructor(known: KnownDelays, cursor: Acknowledgements) {
    this.#known = known;
    this.#cursor = cursor;
    this.#mark = cursor.markDelete;
    cursor.watch?.(this);
    this.readRecords();
  }

  /** Call it after a job was made due ahead of its time. */
  readRecords(): void {
    const before = this.#advanced;
    this.#advanced = new Map();
    for (const [name, value] of this.#cursor.records ?? [])
      if (recordName.test(name) && (JSON.parse(value) as AttemptsRecord).isDue)
        this.#advanced.set(name, before.get(name) ?? this.#known.clock.wallMs());
    this.#tallies = new WeakMap();
  }

  /** With the times at which they are due for this cursor. */
  entriesOf(block: DelayBlock): DelayedEntry[] {
    if (this.#advanced.size === 0) return block.entries();
    return block
      .entries()
      .map((entry) => ({ ...entry, dueMs: Math.min(entry.dueMs, this.#advanced.get(positionText(entry.position)) ?? entry.dueMs) }));
  }

  /** Every entry up to here is acknowledged or delayed. The next one is neither, or is not known to be delayed. */
  get undelayedMark(): Position {
    const { log, entries } = this.#known;
    const { markDelete } = this.#cursor;
    const from = latestOf(markDelete, this.#undelayedMark);
    let next = this.#cursor.nextUnacknowledged(from);
    while (next !== undefined && entries.has(next)) next = this.#cursor.nextUnacknowledged(next);
    this.#undelayedMark = latestOf(from, next === undefined ? log.lastConfirmed : log.previous(next));
    return this.#undelayedMark;
  }

  tally(nowMs: number): DelayTally {
    const sum = noDelays();
    for (const block of this.#known.entries.blocksBetween(this.#cursor.markDelete)) {
      const { notDueCount, dueCount, dueBytes, firstDueMs, nextDueMs } = this.#tallyOf(block, nowMs);
      sum.notDueCount += notDueCount;
      sum.dueCount += dueCount;
      sum.dueBytes += dueBytes;
      sum.firstDueMs = Math.min(sum.firstDueMs, firstDueMs);
      sum.nextDueMs = Math.min(sum.nextDueMs, nextDueMs);
    }
    return sum;
  }

  /** The unacknowledged entries that were due at `timeMs`, in the order of the log. */
  dueBy(timeMs: number, nowMs: number): DelayedEntry[] {
    return this.#known.entries
      .blocksBetween(this.#cursor.markDelete)
      .filter((block) => this.#tallyOf(block, nowMs).firstDueMs <= timeMs)
      .flatMap((block) => this.entriesOf(block).filter(({ position, dueMs }) => dueMs <= timeMs && !this.#cursor.isAcknowledged(position)));
  }

  acknowledged(first: Position, last: Position): void {
    for (const block of this.#known.entries.blocksBetween(latestOf(first, this.#mark), last))
      if (comparePositions(first, last) !== 0 || block.has(last.entryId)) this.#tallies.delete(block);
    this.#mark = this.#cursor.markDelete;
  }

  reset(): void {
    this.readRecords();
    this.#mark = this.#known.log.beforeFirst;
    this.#undelayedMark = undefined;
  }

  #tallyOf(block: DelayBlock, nowMs: number): BlockTally {
    const known = this.#tallies.get(block);
    if (known?.blockCount === block.count && known.atMs <= nowMs && nowMs < known.nextDueMs) return known;
    const tally = Object.assign(noDelays(), { atMs: nowMs, blockCount: block.count });
    for (const { position, dueMs, bytes } of this.entriesOf(block)) {
      if (this.#cursor.isAcknowledged(position)) continue;
      tally.firstDueMs = Math.min(tally.firstDueMs, dueMs);
      if (dueMs > nowMs) {
        tally.notDueCount++;
        tally.nextDueMs = Math.min(tally.nextDueMs, dueMs);
      } else {
        tally.dueCount++;
        tally.dueBytes += bytes;
      }
    }
    this.#tallies.set(block, tally);
    return tally;
  }
}

export function noDelays(): DelayTally {
  return { notDueCount: 0, dueCount: 0, dueBytes: 0, firstDueMs: Number.POSITIVE_INFINITY, nextDueMs: Number.POSITIVE_INFINITY };
}
