import type { EntryId, LedgerId, Position } from '@daybook/proto';

/** 32 entries of a ledger from 32 x `index` on, one bit each. Persisted. */
export type AbortedWord = readonly [ledgerId: LedgerId, index: number, bits: number];

/** The positions of aborted entries, as a sparse bitmap per ledger. */
export class AbortedEntries {
  readonly #ledgers = new Map<LedgerId, Map<number, number>>();

  add({ ledgerId, entryId }: Position): void {
    this.addWord([ledgerId, Math.floor(entryId / 32), 1 << (entryId % 32)]);
  }

  addWord([ledgerId, index, bits]: AbortedWord): void {
    const words = this.#ledgers.get(ledgerId) ?? new Map<number, number>();
    this.#ledgers.set(ledgerId, words.set(index, (words.get(index) ?? 0) | bits));
  }

  has({ ledgerId, entryId }: Position): boolean {
    return ((this.#ledgers.get(ledgerId)?.get(Math.floor(entryId / 32)) ?? 0) & (1 << (entryId % 32))) !== 0;
  }

  /** In no particular order. */
  *after(position: Position): Generator<Position> {
    for (const [ledgerId, index, bits] of this.words(position.ledgerId)) {
      for (let bit = 0; bit < 32; bit++) {
        const entryId = (index * 32 + bit) as EntryId;
        if ((bits & (1 << bit)) !== 0 && (ledgerId > position.ledgerId || entryId > position.entryId)) yield { ledgerId, entryId };
      }
    }
  }

  *words(fromLedgerId = 0): Generator<AbortedWord> {
    for (const [ledgerId, words] of this.#ledgers) if (ledgerId >= fromLedgerId) for (const [index, bits] of words) yield [ledgerId, index, bits];
  }

  ledgersBefore(first: LedgerId): LedgerId[] {
    return [...this.#ledgers.keys()].filter((ledgerId) => ledgerId < first);
  }

  dropBefore(first: LedgerId): void {
    for (const ledgerId of this.ledgersBefore(first)) this.#ledgers.delete(ledgerId);
  }
}
