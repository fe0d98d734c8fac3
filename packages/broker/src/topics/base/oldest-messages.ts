import { comparePositions, type Position } from '@daybook/proto';
import { publishTimeOf, storedAtMs } from '../../features/subscriptions/reading/entry-times.ts';
import type { Cursor, ManagedLedger } from '../../storage/managed-ledger-api.ts';

export interface MessageTimes {
  /** By the producer's clock. */
  readonly publishTimeMs: number | undefined;
  /** By the broker's clock, which decides ages. */
  readonly storedAtMs: number;
}

/** The times of each subscription's oldest unacknowledged message, read once for each mark-delete position. */
export class OldestMessages {
  readonly #log: ManagedLedger;
  /** Of durable subscriptions. */
  readonly #cursors: () => readonly Cursor[];
  #known: WeakMap<Cursor, { readonly markDelete: Position; readonly times: MessageTimes | undefined }> | undefined;

  constructor(log: ManagedLedger, cursors: () => readonly Cursor[]) {
    this.#log = log;
    this.#cursors = cursors;
  }

  /** Of the durable subscription that is furthest behind; undefined if everything is acknowledged. */
  async storedAtMs(): Promise<number | undefined> {
    let last: Cursor | undefined;
    for (const cursor of this.#cursors()) {
      if (cursor.backlog > 0 && (last === undefined || comparePositions(cursor.markDelete, last.markDelete) < 0)) last = cursor;
    }
    return last && (await this.read(last))?.storedAtMs;
  }

  /** Makes the times of every subscription {@link known}. */
  async readAll(): Promise<void> {
    for (const cursor of this.#cursors()) if (cursor.backlog > 0) await this.read(cursor);
  }

  /** Undefined if they have not been read since the mark moved. */
  known(cursor: Cursor): MessageTimes | undefined {
    const known = this.#known?.get(cursor);
    return known !== undefined && comparePositions(known.markDelete, cursor.markDelete) === 0 ? known.times : undefined;
  }

  /** The last times that were read, even if the mark has moved since: a gap in a metric would reset its alerts. */
  lastKnown(cursor: Cursor): MessageTimes | undefined {
    return this.#known?.get(cursor)?.times;
  }

  /** Makes the times of a cursor with a backlog {@link known}. */
  async read(cursor: Cursor): Promise<MessageTimes | undefined> {
    const { markDelete } = cursor;
    const known = this.known(cursor);
    if (known !== undefined) return known;
    const entry = await this.#log.readOne(this.#log.next(markDelete));
    const times = entry && { publishTimeMs: publishTimeOf(entry), storedAtMs: storedAtMs(this.#log, entry) };
    this.#known ??= new WeakMap();
    this.#known.set(cursor, { markDelete, times });
    return times;
  }
}
