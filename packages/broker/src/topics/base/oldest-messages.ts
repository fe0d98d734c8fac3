import { comparePositions, type Position } from '@daybook/proto';
import { publishTimeOf, storedAtMs } from '../../features/subscriptions/reading/entry-times.ts';
import type { Acknowledgements, ReadableLog } from '../../storage/managed-ledger-api.ts';
import type { Delays } from './delays.ts';

export interface MessageTimes {
  /** Of the first unacknowledged message, by the producer's clock. */
  readonly publishTimeMs: number | undefined;
  /** Ages count from here: the earliest time at which one of the messages is due, by the broker's clock. If all are delayed, it is still to come. */
  readonly dueMs: number;
  /** That time is the end of a delay. Otherwise it is in the future only if the clock has been set back. */
  readonly isDelayed: boolean;
}

interface Known {
  readonly markDelete: Position;
  readonly publishTimeMs: number | undefined;
  /** When the first entry without a delay was stored, and the position before it. */
  readonly undelayed: { readonly after: Position; readonly storedAtMs: number } | undefined;
  lastTimes?: MessageTimes | undefined;
}

/** The times of each subscription's oldest unacknowledged message, read once for each mark-delete position. */
export class OldestMessages {
  readonly #log: ReadableLog;
  readonly #delays: Delays;
  /** Of durable subscriptions. */
  readonly #cursors: () => readonly Acknowledgements[];
  #known: WeakMap<Acknowledgements, Known> | undefined;

  constructor(log: ReadableLog, delays: Delays, cursors: () => readonly Acknowledgements[]) {
    this.#log = log;
    this.#delays = delays;
    this.#cursors = cursors;
  }

  /** The earliest {@link MessageTimes.dueMs} of these cursors; undefined if everything is acknowledged. */
  async dueMs(cursors = this.#cursors()): Promise<number | undefined> {
    let firstMs: number | undefined;
    for (const cursor of cursors.filter(({ backlog }) => backlog > 0).sort((a, b) => comparePositions(a.markDelete, b.markDelete))) {
      const times = await this.read(cursor);
      if (times !== undefined) firstMs = Math.min(firstMs ?? times.dueMs, times.dueMs);
      // The other cursors have nothing older than its first message, unless that is delayed.
      if (this.#log.countBetween(cursor.markDelete, this.#delays.undelayedMark(cursor)) === 0) break;
    }
    return firstMs;
  }

  /** Makes the times of every subscription {@link known}. */
  async readAll(): Promise<void> {
    for (const cursor of this.#cursors()) if (cursor.backlog > 0) await this.read(cursor);
  }

  /** Undefined if they have not been read since the oldest message was acknowledged. */
  known(cursor: Acknowledgements): MessageTimes | undefined {
    const known = this.#known?.get(cursor);
    if (known === undefined || comparePositions(known.markDelete, cursor.markDelete) !== 0) return undefined;
    const after = this.#delays.undelayedMark(cursor);
    const isRead = known.undelayed !== undefined && comparePositions(known.undelayed.after, after) === 0;
    if (!isRead && this.#log.countBetween(after, this.#log.lastConfirmed) > 0) return undefined;
    return this.#timesOf(cursor, known, isRead ? known.undelayed?.storedAtMs : undefined);
  }

  /** The last times that were read, even if the mark has moved since: a gap in a metric would reset its alerts. */
  lastKnown(cursor: Acknowledgements): MessageTimes | undefined {
    return this.known(cursor) ?? this.#known?.get(cursor)?.lastTimes;
  }

  /** Makes the times of a cursor with a backlog {@link known}, unless `isWanted` ends the search behind its delayed messages. */
  async read(cursor: Acknowledgements, isWanted: () => boolean = () => true): Promise<MessageTimes | undefined> {
    const times = this.known(cursor);
    if (times !== undefined) return times;
    const log = this.#log;
    const { markDelete } = cursor;
    const before = this.#known?.get(cursor);
    let publishTimeMs = before && comparePositions(before.markDelete, markDelete) === 0 ? before.publishTimeMs : undefined;
    let after = this.#delays.undelayedMark(cursor);
    let entry = await log.readOne(log.next(after));
    while (entry !== undefined && this.#delays.isDelayed(entry)) {
      if (!isWanted()) return undefined;
      await this.#delays.load(cursor, { upTo: entry.position });
      after = this.#delays.undelayedMark(cursor);
      entry = await log.readOne(log.next(after));
    }
    if (publishTimeMs === undefined) {
      const first = log.countBetween(markDelete, after) === 0 ? entry : await log.readOne(log.next(markDelete));
      publishTimeMs = first && publishTimeOf(first);
    }
    const known: Known = { markDelete, publishTimeMs, undelayed: entry && { after, storedAtMs: storedAtMs(log, entry) } };
    this.#known ??= new WeakMap();
    this.#known.set(cursor, known);
    return this.#timesOf(cursor, known, known.undelayed?.storedAtMs);
  }

  #timesOf(cursor: Acknowledgements, known: Known, undelayedMs: number | undefined): MessageTimes | undefined {
    const { firstDueMs } = this.#delays.tally(cursor);
    const isDelayed = firstDueMs < (undelayedMs ?? Number.POSITIVE_INFINITY);
    const dueMs = isDelayed ? firstDueMs : undelayedMs;
    known.lastTimes = dueMs === undefined ? undefined : { publishTimeMs: known.publishTimeMs, dueMs, isDelayed };
    return known.lastTimes;
  }
}
