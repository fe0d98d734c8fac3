import { type EntryId, type LedgerId, noEntry, type Position } from '@daybook/proto';
import { invariant } from '@daybook/runtime';
import { partitionPoint } from '@daybook/runtime/internal';
import type { EntryStamp } from '../entry-stamp.ts';

/** One ledger of a log. Of the last one, entries and bytes are what is confirmed so far. */
export interface ChainLedger {
  /** The id in positions. */
  readonly ledgerId: LedgerId;
  /** The id on the bookies, if that differs because the ledger was restored from a backup. */
  readonly storedIn?: LedgerId | undefined;
  readonly entries: number;
  readonly bytes: number;
  /** When it was closed, milliseconds since the epoch; 0 while it is open. */
  readonly closedAtMs: number;
  /** Undefined if it is empty, or was written by a release without stamps. Its times are upper bounds. */
  readonly lastStamp?: EntryStamp | undefined;
}

type Changing<T> = { -readonly [K in keyof T]: T[K] };

interface Link extends Changing<ChainLedger> {
  /** Entries of all ledgers before this one, from a base that never changes: differences count entries. */
  startCount: number;
  /** The same for bytes. */
  startBytes: number;
  /** The same for messages. */
  startMessages: number;
}

/** The ledgers of a log in order, and how far it goes: pure arithmetic on positions, O(log ledgers). Ids rise; gaps between them mean nothing. */
export class LedgerChain {
  #links: Link[] = [];
  /** The last link is cached, because every append reads it. */
  #last: Link | undefined;
  #totalBytes = 0;
  #measured: Pick<Link, 'ledgerId' | 'entries' | 'bytes'> | undefined;
  #lastConfirmed: Position | undefined;

  constructor(ledgers: readonly ChainLedger[]) {
    for (const ledger of ledgers) this.addLedger(ledger);
  }

  get length(): number {
    return this.#links.length;
  }

  get first(): ChainLedger {
    return this.#links[0] as Link;
  }

  get last(): ChainLedger {
    return this.#last as Link;
  }

  /** The entries that are confirmed and not trimmed. */
  get entriesCount(): number {
    const last = this.#last as Link;
    return last.startCount + last.entries - (this.#links[0] as Link).startCount;
  }

  /** The newest confirmed entry, also when it was trimmed since; before the first ledger's first when there has never been one. */
  get lastConfirmed(): Position {
    return this.#lastConfirmed ?? this.beforeFirst;
  }

  get totalBytes(): number {
    return this.#totalBytes;
  }

  /** Copies, so that a change of the chain does not show through. */
  ledgers(): ChainLedger[] {
    return this.#links.map(({ ledgerId, storedIn, entries, bytes, closedAtMs, lastStamp }) => ({
      ledgerId,
      storedIn,
      entries,
      bytes,
      closedAtMs,
      lastStamp,
    }));
  }

  /** The id under which the bookies, the ledger list and tiered storage know one of these ledgers. These ids rise too. */
  storageId(ledgerId: LedgerId): LedgerId {
    return this.ledger(ledgerId)?.storedIn ?? ledgerId;
  }

  ledger(ledgerId: LedgerId): ChainLedger | undefined {
    const link = this.#links[this.#indexFrom(ledgerId)];
    return link?.ledgerId === ledgerId ? link : undefined;
  }

  addLedger(ledger: ChainLedger): void {
    const last = this.#last;
    invariant(last === undefined || last.ledgerId < ledger.ledgerId, 'ledger ids of a log rise');
    const { ledgerId, storedIn, entries, bytes, closedAtMs, lastStamp } = ledger;
    const { startCount, startBytes, startMessages } = last === undefined ? { startCount: 0, startBytes: 0, startMessages: 0 } : endOf(last);
    this.#last = { ledgerId, storedIn, entries, bytes, closedAtMs, lastStamp, startCount, startBytes, startMessages };
    this.#links.push(this.#last);
    this.#totalBytes += ledger.bytes;
    if (entries > 0) this.#lastConfirmed = { ledgerId, entryId: (entries - 1) as EntryId };
  }

  /** More entries of the last ledger are confirmed. */
  grow(entries: number, bytes: number, lastStamp?: EntryStamp): void {
    const last = this.#last as Link;
    last.lastStamp = lastStamp;
    last.entries += entries;
    last.bytes += bytes;
    this.#totalBytes += bytes;
    this.#lastConfirmed = { ledgerId: last.ledgerId, entryId: (last.entries - 1) as EntryId };
  }

  /** The last ledger ended: what it holds for good. */
  closeLast(end: { entries: number; bytes: number; closedAtMs: number }): void {
    const last = this.#last as Link;
    this.#totalBytes += end.bytes - last.bytes;
    last.entries = end.entries;
    last.bytes = end.bytes;
    last.closedAtMs = end.closedAtMs;
  }

  /** Takes the last ledger out, when it holds nothing. */
  removeEmptyLast(): void {
    const last = this.#links.pop();
    this.#last = this.#links.at(-1);
    invariant(last !== undefined && last.entries === 0, 'only an empty ledger is taken out at the end');
  }

  /**
   * How many of the first ledgers nobody needs: closed, and passed by every durable cursor. Without a mark, all but the last go.
   */
  trimmableCount(marks: readonly Position[]): number {
    let count = 0;
    while (count < this.#links.length - 1) {
      const { ledgerId, entries } = this.#links[count] as Link;
      const isPassed = (mark: Position) => mark.ledgerId > ledgerId || entries === 0 || (mark.ledgerId === ledgerId && mark.entryId >= entries - 1);
      if (!marks.every(isPassed)) break;
      count++;
    }
    return count;
  }

  dropFirst(count: number): void {
    for (const link of this.#links.splice(0, count)) this.#totalBytes -= link.bytes;
    this.#last = this.#links.at(-1);
  }

  /** Before the first entry that still exists: where `earliest` begins. */
  get beforeFirst(): Position {
    return { ledgerId: this.first.ledgerId, entryId: noEntry };
  }

  /** Whether this entry is stored and confirmed. */
  has(position: Position): boolean {
    return position.entryId >= 0 && position.entryId < (this.ledger(position.ledgerId)?.entries ?? 0);
  }

  /** The first existing position after `position`; at the end, the place the next entry of the last ledger takes. */
  next(position: Position): Position {
    let index = this.#indexFrom(position.ledgerId);
    let link = this.#links[index];
    let entryId = link?.ledgerId === position.ledgerId ? position.entryId + 1 : 0;
    while (link !== undefined && index < this.#links.length - 1 && entryId >= link.entries) {
      link = this.#links[++index];
      entryId = 0;
    }
    if (link !== undefined) return { ledgerId: link.ledgerId, entryId: entryId as EntryId };
    const last = this.#last as Link;
    return { ledgerId: last.ledgerId, entryId: last.entries as EntryId };
  }

  /** The last existing position before `position`; without one, before the first. Reading after it begins at `position`. */
  previous(position: Position): Position {
    let index = this.#indexFrom(position.ledgerId);
    let link = this.#links[index];
    if (link?.ledgerId === position.ledgerId) {
      const entryId = Math.min(position.entryId, link.entries) - 1;
      if (entryId >= 0) return { ledgerId: link.ledgerId, entryId: entryId as EntryId };
    }
    while (--index >= 0) {
      link = this.#links[index] as Link;
      if (link.entries > 0) return { ledgerId: link.ledgerId, entryId: (link.entries - 1) as EntryId };
    }
    return this.beforeFirst;
  }

  /** Confirmed entries in (after, upTo]; never below 0. */
  countBetween(after: Position, upTo: Position): number {
    return Math.max(0, this.ordinal(upTo) - this.ordinal(after));
  }

  /** How many entries there were up to and including `position`, counted from the fixed base; of a trimmed one, up to the first that is left. */
  ordinal(position: Position): number {
    const link = this.#links[this.#indexFrom(position.ledgerId)];
    if (link === undefined) {
      const last = this.#last as Link;
      return last.startCount + last.entries;
    }
    return link.ledgerId === position.ledgerId ? link.startCount + Math.min(position.entryId + 1, link.entries) : link.startCount;
  }

  /** How many messages precede this ledger, counted from the fixed base. */
  messagesBefore(ledgerId: LedgerId): number {
    return this.#links[this.#indexFrom(ledgerId)]?.startMessages ?? endOf(this.#last as Link).startMessages;
  }

  /** The bytes of the entries after `position`. Interpolated by entry count, unless {@link knowsBytesAfter}. */
  bytesAfter(position: Position): number {
    const { startBytes: endBytes } = endOf(this.#last as Link);
    const link = this.#links[this.#indexFrom(position.ledgerId)];
    if (link === undefined) return 0;
    const passedBytes = link.ledgerId === position.ledgerId ? this.#bytesOfFirst(link, position.entryId + 1) : 0;
    return Math.round(endBytes - link.startBytes - passedBytes);
  }

  /** True at the edges of ledgers, and at the position that was measured last. */
  knowsBytesAfter({ ledgerId, entryId }: Position): boolean {
    if (entryId < 0 || entryId + 1 >= (this.ledger(ledgerId)?.entries ?? 0)) return true;
    return this.#measured?.ledgerId === ledgerId && this.#measured.entries === entryId + 1;
  }

  /** Records the length of a ledger up to and including this entry. */
  measured({ ledgerId, entryId }: Position, bytes: number): void {
    this.#measured = { ledgerId, entries: entryId + 1, bytes };
  }

  #bytesOfFirst(link: Link, count: number): number {
    if (count >= link.entries) return link.bytes;
    const { entries, bytes } = this.#measured?.ledgerId === link.ledgerId ? this.#measured : link;
    return count <= entries ? (bytes * count) / entries : bytes + ((link.bytes - bytes) * (count - entries)) / (link.entries - entries);
  }

  /** The first position after which there are no more than about so many bytes. */
  positionBefore(bytes: number): Position {
    for (let index = this.#links.length - 1; index >= 0; index--) {
      const link = this.#links[index] as Link;
      const left = bytes - this.bytesAfter({ ledgerId: link.ledgerId, entryId: (link.entries - 1) as EntryId });
      if (link.bytes <= left) continue;
      const keptCount = Math.floor((link.entries * Math.max(0, left)) / link.bytes);
      return { ledgerId: link.ledgerId, entryId: (link.entries - keptCount - 1) as EntryId };
    }
    return this.beforeFirst;
  }

  /** Index of the first ledger whose id is at least `ledgerId`. */
  #indexFrom(ledgerId: LedgerId): number {
    const high = this.#links.length;
    // The end of a log is asked for most.
    if (high > 0 && (this.#links[high - 1] as Link).ledgerId === ledgerId) return high - 1;
    return partitionPoint(0, high, (index) => (this.#links[index] as Link).ledgerId < ledgerId);
  }
}

/** Where the next ledger begins. */
function endOf(link: Link): Pick<Link, 'startCount' | 'startBytes' | 'startMessages'> {
  return {
    startCount: link.startCount + link.entries,
    startBytes: link.startBytes + link.bytes,
    startMessages: link.startMessages + messagesIn(link),
  };
}

/** Without a stamp, each entry counts as one message. */
export function messagesIn({ entries, lastStamp }: ChainLedger): number {
  return lastStamp?.messagesCount ?? entries;
}

/** The latest publish time in a closed ledger. A producer's clock counts as at most a minute ahead. */
export function publishedByMs({ entries, lastStamp, closedAtMs }: ChainLedger): number {
  if (entries === 0) return 0;
  return lastStamp === undefined ? closedAtMs : Math.min(lastStamp.publishTimeMaxMs, lastStamp.storedAtMs + 60_000);
}
