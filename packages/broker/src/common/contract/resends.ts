import type { EntryId, LedgerId } from '@daybook/proto';

/** The messages that a producer has sent on an earlier connection without getting their receipts. */
export interface Resends {
  readonly producerName: string;
  readonly firstSequenceId: number;
  readonly lastSequenceId: number;
  /** When the first of them was sent. Only a broker on the previous release uses it. */
  readonly sinceMs: number;
}

/** An entry with such messages. Their sequence ids are in batch order, and relative to `firstSequenceId`. */
export type StoredSends = readonly [LedgerId, EntryId, offsets: readonly number[]];
