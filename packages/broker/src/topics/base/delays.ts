import { comparePositions, type EntryId, type Position } from '@daybook/proto';
import { type Clock, invariant } from '@daybook/runtime';
import { countsByShare } from '../../features/subscriptions/reading/backlog-size.ts';
import { dueMsOf, lastStoredBefore } from '../../features/subscriptions/reading/entry-times.ts';
import type { ListedSubscription } from '../../features/subscriptions/reading/listed-subscription.ts';
import type { EntryRange, Expired } from '../../storage/cursors/acknowledge-range.ts';
import { blankStamp } from '../../storage/entry-stamp.ts';
import {
  type Acknowledgements,
  type DelayedEntry,
  justBefore,
  type ManagedLedger,
  type ReadableLog,
  type StoredEntry,
} from '../../storage/managed-ledger-api.ts';
import { earliestOf } from '../../storage/position-order.ts';
import { CursorDelays, type DelayTally, noDelays } from './cursor-delays.ts';
import { blockSize, DelayedEntries, endOfBlock } from './delayed-entries.ts';

const readBytesMax = 1024 * 1024;

/** What the TTL, an eviction or a request takes from a backlog: the entries up to a position, apart from the delayed ones that are due later. */
export interface Cut {
  readonly upTo: Position;
  readonly dueByMs: number;
  /** Of the entries that are due at exactly that time, only those up to here. */
  readonly tiesUpTo?: Position | undefined;
}

/** The cut of everything that was due at this time. */
export async function cutAt(log: ManagedLedger, timeMs: number): Promise<Cut> {
  return { upTo: await lastStoredBefore(log, timeMs + 1), dueByMs: timeMs };
}

export interface DelaysParts {
  readonly clock: Pick<Clock, 'wallMs'>;
  readonly log: ReadableLog;
  /** What they have all passed is forgotten. */
  cursors(): readonly Acknowledgements[];
}

export interface LoadOptions {
  readonly upTo?: Position;
  /** Leaves out the ledgers that do not say whether they have delayed entries. */
  readonly isForFigures?: boolean;
  /** Reading stops once it returns false. */
  isWanted?(): boolean;
}

/**
 * The delayed entries of a topic, for expiry, quotas and figures, which must not depend on what a consumer has read. This owner's appends
 * are noted as they are stored. Earlier ledgers are read once and on demand, unless their stamps say that they have no such entry.
 */
export class Delays {
  /** False while a policy delivers delayed messages at once. */
  isEnabled = true;
  readonly #parts: DelaysParts;
  /** These two are created on first use: most topics have no delays. */
  #entries: DelayedEntries | undefined;
  #ofCursors: WeakMap<Acknowledgements, CursorDelays> | undefined;
  #reading: Promise<void> | undefined;

  /** `entries`: what was found in the same log earlier. */
  constructor(parts: DelaysParts, entries?: DelayedEntries) {
    this.#parts = parts;
    this.#entries = entries;
  }

  get entries(): DelayedEntries {
    this.#entries ??= new DelayedEntries();
    return this.#entries;
  }

  appended(entries: readonly DelayedEntry[]): void {
    for (const entry of entries) if (this.entries.appended(entry)) this.forgetPassed();
  }

  forgetPassed(): void {
    const { log, cursors } = this.#parts;
    this.#entries?.forgetBefore(cursors().reduce((first, { markDelete }) => earliestOf(first, markDelete), log.lastConfirmed));
  }

  /** Undefined if no delayed entry is known after its mark. */
  of(cursor: Acknowledgements): CursorDelays | undefined {
    const entries = this.#entries;
    if (!this.isEnabled || !entries?.hasAnyAfter(cursor.markDelete)) return undefined;
    this.#ofCursors ??= new WeakMap();
    return this.#ofCursors.getOrInsertComputed(cursor, () => new CursorDelays({ clock: this.#parts.clock, log: this.#parts.log, entries }, cursor));
  }

  /** As far as they are known. */
  tally(cursor: Acknowledgements): DelayTally {
    return this.of(cursor)?.tally(this.#parts.clock.wallMs()) ?? noDelays();
  }

  /** The position before the cursor's oldest unacknowledged entry that is not known to be delayed. */
  undelayedMark(cursor: Acknowledgements): Position {
    return this.of(cursor)?.undelayedMark ?? cursor.markDelete;
  }

  isDelayed(entry: StoredEntry): boolean {
    if (!this.isEnabled) return false;
    return this.#isUnknown(entry.position, false) ? dueMsOf(entry) !== undefined : this.#entries?.has(entry.position) === true;
  }

  /** The known bytes of the delayed entries after a position, acknowledged or not. */
  bytesAfter(position: Position): number {
    return this.isEnabled && this.#entries?.hasAnyAfter(position) ? this.#entries.totalAfter(position).bytes : 0;
  }

  /** The share of the undelayed entries after {@link undelayedMark} that counts as the backlog's size. */
  shareOf(cursor: Acknowledgements): number {
    if (!countsByShare(cursor)) return 1;
    const { log } = this.#parts;
    const { dueCount, notDueCount } = this.tally(cursor);
    const mark = this.undelayedMark(cursor);
    const delayedCount = this.of(cursor) === undefined ? 0 : this.entries.totalAfter(mark).count;
    return (cursor.backlog - dueCount - notDueCount) / Math.max(1, log.countBetween(mark, log.lastConfirmed) - delayedCount);
  }

  /** Estimates the size of a backlog, as quotas and statistics count it. A delayed entry counts by itself, and only once it is due. */
  backlogBytes(cursor: Acknowledgements): number {
    const { log } = this.#parts;
    const mark = this.undelayedMark(cursor);
    return Math.round(Math.max(0, log.bytesAfter(mark) - this.bytesAfter(mark)) * this.shareOf(cursor) + this.tally(cursor).dueBytes);
  }

  /** Whether {@link load} has nothing to read. */
  isLoaded(cursor: Acknowledgements, options: LoadOptions = {}): boolean {
    return this.#firstUnknown(cursor, this.undelayedMark(cursor), options) === undefined;
  }

  /**
   * How many entries of a subscription's backlog are not due. Consumers that ignore delays hold some of those, and are counted as
   * running them. What the subscription has read itself helps while earlier ledgers are unread.
   */
  notDueCount({ cursor, unackedCount, delayed }: Pick<ListedSubscription, 'cursor' | 'unackedCount' | 'delayed'>): number {
    const readCount = Math.min(delayed?.count ?? 0, cursor.backlog);
    const count = Math.min(this.tally(cursor).notDueCount, Math.max(readCount, cursor.backlog - unackedCount));
    return readCount > count && !this.isLoaded(cursor) ? readCount : count;
  }

  /** Finds the delayed entries among those that a cursor has not acknowledged. */
  async load(cursor: Acknowledgements, options: LoadOptions = {}): Promise<void> {
    let unknown = this.#firstUnknown(cursor, this.undelayedMark(cursor), options);
    while (unknown !== undefined && options.isWanted?.() !== false) {
      // Callers take turns, so that no block is read twice.
      if (this.#reading === undefined) await this.#read(unknown);
      else await this.#reading.catch(() => {});
      unknown = this.#firstUnknown(cursor, justBefore(unknown), options);
    }
  }

  /** What a cut takes from this cursor. It stops at the first entry that has not been {@link load}ed. */
  expired(cursor: Acknowledgements, cut: Cut): Expired {
    const { log, clock } = this.#parts;
    const mark = this.undelayedMark(cursor);
    const unknown = this.#firstUnknown(cursor, mark, cut);
    const upTo = unknown === undefined ? cut.upTo : log.previous(unknown);
    const delays = this.of(cursor);
    if (delays === undefined) return upTo;
    const isTaken = ({ position, dueMs }: DelayedEntry): boolean =>
      dueMs < cut.dueByMs || (dueMs === cut.dueByMs && comparePositions(position, cut.tiesUpTo ?? position) <= 0);
    const ranges: EntryRange[] = delays
      .dueBy(cut.dueByMs, clock.wallMs())
      .filter((entry) => isTaken(entry) && comparePositions(entry.position, earliestOf(mark, upTo)) <= 0)
      .map(({ position }) => ({ after: log.previous(position), upTo: position }));
    let after = mark;
    for (const block of this.entries.blocksBetween(mark, upTo)) {
      for (const entry of delays.entriesOf(block)) {
        const { position } = entry;
        if (isTaken(entry) || comparePositions(position, mark) <= 0 || comparePositions(position, upTo) > 0) continue;
        if (log.countBetween(after, position) > 1) ranges.push({ after, upTo: log.previous(position) });
        after = position;
      }
    }
    if (log.countBetween(after, upTo) > 0) ranges.push({ after, upTo });
    return ranges;
  }

  /** The first unacknowledged entry after a position that may be delayed without that being known. */
  #firstUnknown(cursor: Acknowledgements, after: Position, { upTo, isForFigures = false }: LoadOptions): Position | undefined {
    const { log } = this.#parts;
    let next = this.isEnabled ? cursor.nextUnacknowledged(after) : undefined;
    while (next !== undefined && comparePositions(next, upTo ?? next) <= 0) {
      if (this.#isUnknown(next, isForFigures)) return next;
      const { ledgerId } = next;
      const lastId = (log.ledger(ledgerId)?.entries ?? 0) - 1;
      next = cursor.nextUnacknowledged(this.#entries?.knows(next) ? endOfBlock(next) : { ledgerId, entryId: lastId as EntryId });
    }
    return undefined;
  }

  #isUnknown(position: Position, isForFigures: boolean): boolean {
    const mayHaveDelays = this.#parts.log.ledger(position.ledgerId)?.lastStamp?.hasDelays ?? !isForFigures;
    return mayHaveDelays && this.#entries?.knows(position) !== true;
  }

  #read(position: Position): Promise<void> {
    this.#reading = this.#readBlock(position).finally(() => (this.#reading = undefined));
    return this.#reading;
  }

  async #readBlock(position: Position): Promise<void> {
    const { log } = this.#parts;
    const end = endOfBlock(position);
    const found: DelayedEntry[] = [];
    let after: Position = { ledgerId: end.ledgerId, entryId: (end.entryId - blockSize) as EntryId };
    for (let leftCount = log.countBetween(after, end); leftCount > 0; leftCount = log.countBetween(after, end)) {
      const entries = await log.read(after, { entriesMax: leftCount, bytesMax: readBytesMax });
      invariant(entries.length > 0 || log.countBetween(after, end) === 0, 'a read of stored entries returns at least one');
      for (const entry of entries) {
        const dueMs = comparePositions(entry.position, end) <= 0 ? dueMsOf(entry) : undefined;
        const bytes = entry.payload.length + (entry.stamp === undefined ? 0 : blankStamp.length);
        if (dueMs !== undefined) found.push({ position: entry.position, dueMs, bytes });
        after = entry.position;
      }
    }
    this.entries.read(position, found);
  }
}
