import type { EntryId, LedgerId, Position } from '@daybook/proto';
import { EntryBits } from './entry-bits.ts';

/** What was acknowledged beyond a cursor's mark since its last write. */
export class AckChanges {
  readonly #entries = new Map<LedgerId, EntryBits>();
  readonly #batches = new Map<LedgerId, Set<EntryId>>();

  addRun({ ledgerId, entryId }: Position, lastEntryId: EntryId): void {
    this.#entries.getOrInsertComputed(ledgerId, newBits).addRange(entryId, lastEntryId);
  }

  /** A part of the batch was acknowledged. */
  addBatch({ ledgerId, entryId }: Position): void {
    this.#batches.getOrInsertComputed(ledgerId, newSet).add(entryId);
  }

  /** The acknowledged entries after `mark`, by ledger. It forgets the others. */
  entriesAfter(mark: Position): [LedgerId, EntryBits][] {
    this.#entries.get(mark.ledgerId)?.clearBelow(mark.entryId + 1);
    return [...this.#entries].filter(([ledgerId, { count }]) => ledgerId >= mark.ledgerId && count > 0);
  }

  batches(): Position[] {
    return [...this.#batches].flatMap(([ledgerId, entryIds]) => Array.from(entryIds, (entryId) => ({ ledgerId, entryId })));
  }
}

const newBits = (): EntryBits => new EntryBits();
const newSet = (): Set<EntryId> => new Set();
