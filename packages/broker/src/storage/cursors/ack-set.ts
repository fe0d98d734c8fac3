import { comparePositions, type EntryId, type LedgerId, type MessageRange, type Position } from '@daybook/proto';
import { LazyMap } from '@daybook/runtime/internal';
import type { AckChanges } from './ack-changes.ts';
import { BatchAcks, type BatchPart } from './batch-acks.ts';
import { EntryBits } from './entry-bits.ts';

/** What an ack set has to know about the log; a {@link LedgerChain} does. */
export interface PositionOrder {
  /** The first existing position after `position`; at the end, where the next entry will be. */
  next(position: Position): Position;
  /** Whether the entry is stored and confirmed. */
  has(position: Position): boolean;
  countBetween(after: Position, upTo: Position): number;
}

/**
 * What was acknowledged: everything up to the mark, single entries above it, and parts of batches. Pure. The mark is always as far as it can be: the entry after it is
 * not acknowledged. An acknowledgement in order touches no bitmap.
 */
export class AckSet {
  /** Of entries that are not acknowledged as a whole. */
  readonly batches = new BatchAcks();
  /** While it is set, new acknowledgements are noted in it. Taking one back unsets it, because changes only add. */
  changes: AckChanges | undefined;
  readonly #order: PositionOrder;
  #mark: Position;
  #bits = new LazyMap<LedgerId, EntryBits>();
  #aboveCount = 0;
  /** No earlier ledger has bits. */
  #firstLedgerId = Number.POSITIVE_INFINITY;

  constructor(order: PositionOrder, mark: Position) {
    this.#order = order;
    this.#mark = mark;
  }

  get mark(): Position {
    return this.#mark;
  }

  /** Entries acknowledged one by one above the mark. */
  get aboveCount(): number {
    return this.#aboveCount;
  }

  has(position: Position): boolean {
    return comparePositions(position, this.#mark) <= 0 || this.#bits.get(position.ledgerId)?.has(position.entryId) === true;
  }

  /** The first stored entry after this position that is not acknowledged. */
  nextUnset(after: Position): Position | undefined {
    let next = this.#order.next(comparePositions(after, this.#mark) > 0 ? after : this.#mark);
    while (this.#order.has(next)) {
      const { ledgerId } = next;
      const entryId = this.#bits.get(ledgerId)?.firstUnset(next.entryId) ?? next.entryId;
      if (entryId === next.entryId) return next;
      next = this.#order.next({ ledgerId, entryId: (entryId - 1) as EntryId });
    }
    return undefined;
  }

  /** False when it was acknowledged before or is no stored entry. */
  add(position: Position): boolean {
    if (comparePositions(position, this.#mark) <= 0 || !this.#order.has(position)) return false;
    if (!this.batches.isEmpty) this.batches.forget(position);
    if (comparePositions(position, this.#order.next(this.#mark)) === 0) {
      if (this.#bits.get(position.ledgerId)?.has(position.entryId) === true) return false;
      this.#moveMark(position);
      return true;
    }
    if (!this.#bitsOf(position.ledgerId).add(position.entryId)) return false;
    this.#aboveCount++;
    this.changes?.addRun(position, position.entryId);
    return true;
  }

  /** Acknowledges some messages of a batch of `size`; with the last one the entry is. Returns how many were not acknowledged before. */
  addPart(position: Position, part: BatchPart, size: number): number {
    if (this.has(position) || !this.#order.has(position)) return 0;
    const { addedCount, isDone } = this.batches.add(position, part, size);
    if (isDone) this.add(position);
    else if (addedCount > 0) this.changes?.addBatch(position);
    return addedCount;
  }

  /** Acknowledges everything up to and including `position`; false when the mark was there already. */
  addUpTo(position: Position): boolean {
    if (comparePositions(position, this.#mark) <= 0) return false;
    this.#moveMark(position);
    return true;
  }

  /** Acknowledges confirmed entries of one ledger. */
  addRun({ ledgerId, entryId }: Position, lastEntryId: EntryId): void {
    if (!this.batches.isEmpty) this.batches.forgetRun(ledgerId, entryId, lastEntryId);
    this.restoreRange(ledgerId, entryId, lastEntryId);
    this.changes?.addRun({ ledgerId, entryId }, lastEntryId);
    if (comparePositions({ ledgerId, entryId }, this.#order.next(this.#mark)) <= 0) this.settle();
  }

  /** Moves the mark back, and keeps the single acknowledgements above the old one. */
  rewind(mark: Position): void {
    this.changes = undefined;
    this.#mark = mark;
  }

  /** Forgets the acknowledgement of an entry above the mark, and of its parts. */
  remove(position: Position): void {
    this.changes = undefined;
    const bits = this.#bits.get(position.ledgerId);
    this.batches.forget(position);
    if (bits?.delete(position.entryId)) this.#aboveCount--;
    if (bits?.count === 0) this.#bits.delete(position.ledgerId);
  }

  /** Back or forth, forgetting single acknowledgements. */
  reset(mark: Position): void {
    this.changes = undefined;
    this.#mark = mark;
    this.batches.clear();
    this.#bits.clear();
    this.#aboveCount = 0;
  }

  /** Ledgers before `first` are gone: the mark is at least before the first one that is left. */
  trimmed(beforeFirst: Position): void {
    if (comparePositions(this.#mark, beforeFirst) < 0) this.#moveMark(beforeFirst);
  }

  /** Puts back what was stored; {@link settle} has to follow. */
  restoreRange(ledgerId: LedgerId, first: number, last: number): void {
    this.#restore(ledgerId, (bits) => bits.addRange(first, last));
  }

  restoreWord(ledgerId: LedgerId, wordIndex: number, word: number): void {
    this.#restore(ledgerId, (bits) => bits.setWord(wordIndex, word));
  }

  /** Drops what lies at or below the mark and moves the mark as far as it can be. */
  settle(): void {
    this.#moveMark(this.#mark);
  }

  /** In entries. Acknowledgements in ledgers before `firstLedgerId` do not reduce it. */
  backlog(lastConfirmed: Position, firstLedgerId = 0): number {
    let count = this.#order.countBetween(this.#mark, lastConfirmed) - this.#aboveCount;
    if (this.#mark.ledgerId < firstLedgerId) for (const [ledgerId, bits] of this.#bits) if (ledgerId < firstLedgerId) count += bits.count;
    return Math.max(0, count);
  }

  /** The ledgers with single acknowledgements, ascending. */
  ledgers(): [LedgerId, EntryBits][] {
    return [...this.#bits].sort((a, b) => a[0] - b[0]);
  }

  /** At most `rangesMax` ranges, ascending. */
  ranges(rangesMax = Number.POSITIVE_INFINITY): MessageRange[] {
    const out: MessageRange[] = [];
    for (const [ledgerId, bits] of this.ledgers()) {
      for (const run of bits.runs(rangesMax - out.length)) {
        out.push({ lower: { ledgerId, entryId: (run.first - 1) as EntryId }, upper: { ledgerId, entryId: run.last as EntryId } });
      }
      if (out.length >= rangesMax) break;
    }
    return out;
  }

  /** How many ranges there are, without making them. */
  rangesCount(): number {
    let count = 0;
    for (const bits of this.#bits.values()) count += bits.runsCount();
    return count;
  }

  #bitsOf(ledgerId: LedgerId): EntryBits {
    let bits = this.#bits.get(ledgerId);
    if (bits === undefined) {
      bits = new EntryBits();
      this.#bits.set(ledgerId, bits);
      this.#firstLedgerId = Math.min(this.#firstLedgerId, ledgerId);
    }
    return bits;
  }

  #restore(ledgerId: LedgerId, change: (bits: EntryBits) => void): void {
    const bits = this.#bitsOf(ledgerId);
    this.#aboveCount -= bits.count;
    change(bits);
    this.#aboveCount += bits.count;
  }

  /** To `mark`, then on over what is acknowledged one by one; bits that are passed are dropped. */
  #moveMark(mark: Position): void {
    this.#mark = mark;
    if (!this.batches.isEmpty) this.batches.forgetUpTo(mark);
    if (this.#bits.size === 0) return;
    this.#forget(mark);
    for (;;) {
      const next = this.#order.next(this.#mark);
      const bits = this.#bits.get(next.ledgerId);
      const unset = bits?.firstUnset(next.entryId) ?? next.entryId;
      if (unset === next.entryId) return;
      this.#mark = { ledgerId: next.ledgerId, entryId: (unset - 1) as EntryId };
      this.#forget(this.#mark);
    }
  }

  #forget(upTo: Position): void {
    if (this.#firstLedgerId < upTo.ledgerId) this.#forgetLedgersBefore(upTo.ledgerId);
    const bits = this.#bits.get(upTo.ledgerId);
    if (bits === undefined) return;
    this.#aboveCount -= bits.count;
    bits.clearBelow(upTo.entryId + 1);
    this.#aboveCount += bits.count;
    if (bits.count === 0) this.#bits.delete(upTo.ledgerId);
  }

  #forgetLedgersBefore(first: LedgerId): void {
    this.#firstLedgerId = first;
    for (const [ledgerId, bits] of this.#bits) {
      if (ledgerId >= first) continue;
      this.#aboveCount -= bits.count;
      this.#bits.delete(ledgerId);
    }
  }
}
