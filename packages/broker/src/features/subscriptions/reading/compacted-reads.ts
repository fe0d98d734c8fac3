import { comparePositions, type Position } from '@daybook/proto';
import type { Account } from '../../../common/contract/accounts.ts';
import type { MessageIds } from '../../../common/contract/topic.ts';
import type { MessageFilter } from '../../../common/filters/message-filter.ts';
import { beforeAll, justBefore, keepsTrimmedKey, precedesTrimmed, type StoredEntry } from '../../../storage/managed-ledger-api.ts';
import { EntryDelivery } from '../base/decoded-entry.ts';
import type { CompactedView, ViewPage } from './compacted-view.ts';
import { type SubscriptionParts, workOf } from './subscription-parts.ts';
import { baselineOf, withBaseline } from './view-position.ts';

type ReadLimits = { entriesMax: number; bytesMax: number };

/** Narrows a read to the entries that may match. */
export interface Selection {
  readonly filter: MessageFilter;
  /** Who is charged for the search. */
  readonly user: Account | undefined;
}

export interface ReadResult {
  readonly entries: readonly StoredEntry[];
  readonly isFromView: boolean;
  /** Set if a filter has selected the entries from the log: no other one up to here matches. */
  readonly upTo?: Position | undefined;
}

/** The view has nothing for the subscription in (after, upTo]. */
interface Gap {
  readonly after: Position;
  readonly upTo: Position;
}

export interface CompactedReadsOwner {
  /** Acknowledges messages of a batch that are not to be delivered. */
  settle(id: MessageIds): void;
  /** A compaction has removed tombstones that the consumer needs. Only the compaction of an earlier release does that. */
  outrun(): void;
}

/**
 * Reads for a consumer with `readCompacted`: from the compacted view, then from the log. Entries keep their positions in the
 * topic, so the subscription's one cursor serves both, and any later view can continue an earlier one. Whatever the view omits
 * is acknowledged when the mark reaches it.
 */
export class CompactedReads {
  readonly #parts: SubscriptionParts;
  readonly #owner: CompactedReadsOwner;
  /** From here on the consumer gets every entry that the log still has. Undefined until it has read something. */
  #logFrom: Position | undefined;
  /** Tombstones that were gone before the consumer came are no reason to disconnect it. */
  readonly #lostUpTo: Position;
  /** Ascending from `#head`, all above the mark. */
  #gaps: Gap[] = [];
  #head = 0;
  #isClosed = false;

  constructor(parts: SubscriptionParts, owner: CompactedReadsOwner) {
    this.#parts = parts;
    this.#owner = owner;
    this.#lostUpTo = this.#view?.tombstonesAfter ?? beforeAll;
    const { cursor } = parts;
    if (!cursor.properties.has(keepsTrimmedKey)) cursor.setProperties(new Map(cursor.properties).set(keepsTrimmedKey, 1n));
  }

  /** True if the entries after this position come from the view. */
  covers(after: Position): boolean {
    const view = this.#view;
    if (view === undefined || comparePositions(after, view.upTo) >= 0) return false;
    return this.#logFrom === undefined || comparePositions(after, this.#logFrom) < 0 || precedesTrimmed(this.#parts.log, after);
  }

  /** New entries from the view may be none although more follow: continue {@link past} `after`. */
  async read(after: Position, limits: ReadLimits, isRedelivery: boolean, only?: Selection): Promise<ReadResult> {
    for (;;) {
      const view = this.#view;
      if (view === undefined || !this.covers(after)) {
        const result = await this.#readLog(after, limits, only);
        // The log was trimmed during the read.
        if (precedesTrimmed(this.#parts.log, after) && this.covers(after)) continue;
        const hasMoved = comparePositions(result.upTo ?? result.entries[0]?.position ?? after, after) > 0;
        if (hasMoved && this.#logFrom === undefined) this.#begin(view?.upTo ?? beforeAll);
        if (!isRedelivery) this.#noteLogGap(after, result.entries, hasMoved);
        return result;
      }
      const page = await view
        .read(after, limits, only && { ...only, work: workOf(this.#parts) })
        .catch((error: unknown) => (view === this.#view ? Promise.reject(error) : undefined));
      if (this.#isClosed) return { entries: [], isFromView: true };
      if (page === undefined) continue;
      return { entries: isRedelivery ? this.#visible(page, beforeAll) : this.#newEntries(view, after, page), isFromView: true };
    }
  }

  /** Moves a read position over the gap at the end of the last page. */
  past(position: Position): Position {
    const gap = this.#gaps.at(-1);
    const next = gap !== undefined && comparePositions(position, gap.after) >= 0 ? gap.upTo : this.#parts.cursor.markDelete;
    return comparePositions(next, position) > 0 ? next : position;
  }

  /** Moves the mark over the gaps that it has reached. */
  advance(): void {
    const { cursor } = this.#parts;
    for (let gap = this.#gaps[this.#head]; gap !== undefined && comparePositions(cursor.markDelete, gap.after) >= 0; gap = this.#gaps[++this.#head])
      cursor.acknowledgeUpTo(gap.upTo);
    if (this.#head * 2 > this.#gaps.length) {
      this.#gaps = this.#gaps.slice(this.#head);
      this.#head = 0;
    }
  }

  close(): void {
    this.#isClosed = true;
  }

  get #view(): CompactedView | undefined {
    return this.#parts.host.compactedView;
  }

  async #readLog(after: Position, limits: ReadLimits, only: Selection | undefined): Promise<ReadResult> {
    const { log, host } = this.#parts;
    const found = only ? await host.index.read(only.filter, after, limits, only.user) : { entries: await log.read(after, limits) };
    return { ...found, isFromView: false };
  }

  /** If these ledgers are trimmed before they are acknowledged, only this gap leads the mark from one to the next. */
  #noteLogGap(after: Position, entries: readonly StoredEntry[], hasMoved: boolean): void {
    if (!this.#isClosed) this.#noteGaps(after, entries.slice(0, 1), entries.length === 0 && hasMoved ? this.#parts.log.beforeFirst : after);
  }

  /** Returns the subscription's baseline, which is `horizon` if it had none. */
  #begin(horizon: Position): Position {
    const { cursor } = this.#parts;
    this.#logFrom = horizon;
    const baseline = baselineOf(cursor);
    if (baseline === undefined && !this.#isClosed) cursor.setProperties(withBaseline(cursor.properties, horizon));
    return baseline ?? horizon;
  }

  #newEntries(view: CompactedView, after: Position, page: ViewPage): StoredEntry[] {
    const baseline = this.#begin(view.upTo);
    if ([baseline, after, this.#lostUpTo].every((known) => comparePositions(view.tombstonesAfter, known) > 0)) {
      this.#owner.outrun();
      return [];
    }
    const entries = this.#visible(page, baseline);
    this.#noteGaps(after, entries, page.upTo);
    return entries;
  }

  /** Of everything in (after, upTo], the subscription gets only these entries. */
  #noteGaps(after: Position, entries: readonly StoredEntry[], upTo: Position): void {
    while (this.#gaps.length > this.#head && comparePositions((this.#gaps.at(-1) as Gap).after, after) >= 0) this.#gaps.pop();
    let last = after;
    for (const { position } of entries) {
      this.#addGap(last, justBefore(position));
      last = position;
    }
    this.#addGap(last, upTo);
    this.advance();
  }

  #addGap(after: Position, upTo: Position): void {
    if (comparePositions(after, upTo) < 0) this.#gaps.push({ after, upTo });
  }

  /** Leaves out superseded messages, and the tombstones up to `baseline`. */
  #visible({ entries }: ViewPage, baseline: Position): StoredEntry[] {
    return entries.flatMap(({ entry, droppedIndexes, tombstoneIndexes }) => {
      const hidden = comparePositions(entry.position, baseline) <= 0 ? droppedIndexes.concat(tombstoneIndexes) : droppedIndexes;
      if (hidden.length === 0) return entry;
      const batchSize = new EntryDelivery(entry).message?.metadata.messagesInBatch ?? 1;
      if (hidden.length >= batchSize) return [];
      this.#owner.settle({ ...entry.position, batchIndexes: hidden, batchSize });
      return entry;
    });
  }
}
