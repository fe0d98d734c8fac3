import { comparePositions, type Position } from '@daybook/proto';
import type { Cursor, ManagedLedger } from '../managed-ledger/managed-ledger-api.js';
import { EntryDelivery } from '../subscription/consumer.js';

/** When the first message that a subscription has not acknowledged was published: read once for each place that its mark stands at. */
export class OldestMessages {
  readonly #log: ManagedLedger;
  /** Of durable subscriptions. */
  readonly #cursors: () => readonly Cursor[];
  #known: WeakMap<Cursor, { readonly markDelete: Position; readonly publishTimeMs: number | undefined }> | undefined;

  constructor(log: ManagedLedger, cursors: () => readonly Cursor[]) {
    this.#log = log;
    this.#cursors = cursors;
  }

  /** Over all durable subscriptions, which is that of the one furthest behind, as times rise; undefined: everything is acknowledged. */
  async publishTimeMs(): Promise<number | undefined> {
    let last: Cursor | undefined;
    for (const cursor of this.#cursors()) {
      if (cursor.backlog > 0 && (last === undefined || comparePositions(cursor.markDelete, last.markDelete) < 0)) last = cursor;
    }
    return last && this.#read(last);
  }

  /** So that {@link knownMs} knows it of each subscription. */
  async readAll(): Promise<void> {
    for (const cursor of this.#cursors()) if (cursor.backlog > 0) await this.#read(cursor);
  }

  /** Without reading: undefined when it was not read since the mark moved. */
  knownMs(cursor: Cursor): number | undefined {
    const known = this.#known?.get(cursor);
    return known !== undefined && comparePositions(known.markDelete, cursor.markDelete) === 0 ? known.publishTimeMs : undefined;
  }

  /** The last time that was read, even if the mark has moved since: a gap in a metric would reset its alerts. */
  lastKnownMs(cursor: Cursor): number | undefined {
    return this.#known?.get(cursor)?.publishTimeMs;
  }

  async #read(cursor: Cursor): Promise<number | undefined> {
    const { markDelete } = cursor;
    const known = this.#known?.get(cursor);
    if (known !== undefined && comparePositions(known.markDelete, markDelete) === 0) return known.publishTimeMs;
    const entry = await this.#log.readOne(this.#log.next(markDelete));
    const publishTimeMs = entry && new EntryDelivery(entry).message?.metadata.publishTimeMs;
    this.#known ??= new WeakMap();
    this.#known.set(cursor, { markDelete, publishTimeMs });
    return publishTimeMs;
  }
}
