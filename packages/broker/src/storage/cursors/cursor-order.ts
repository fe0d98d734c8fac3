import { comparePositions, type EntryId, type Position } from '@daybook/proto';
import type { LedgerChain } from '../chain/ledger-chain.ts';
import type { LedgerList } from '../chain/ledger-list.ts';
import { justBefore, keepsTrimmedKey, precedesTrimmed } from '../managed-ledger-api.ts';
import type { PositionOrder } from './ack-set.ts';

export interface OrderedLog {
  readonly chain: LedgerChain;
  readonly list: Pick<LedgerList, 'info'>;
}

/**
 * The positions that one cursor can have: those of its log, and with {@link keepsTrimmedKey} those in trimmed ledgers too.
 * The lengths of trimmed ledgers are unknown, so there the mark moves over a gap only by a cumulative acknowledgement.
 */
export class CursorOrder implements PositionOrder {
  readonly #log: OrderedLog;
  readonly #properties: ReadonlyMap<string, bigint>;

  /** `properties`: the cursor's own, whose changes take effect here. */
  constructor(log: OrderedLog, properties: ReadonlyMap<string, bigint>) {
    this.#log = log;
    this.#properties = properties;
  }

  /** True if the cursor can stay at this mark although entries after it were trimmed. */
  keeps(mark: Position): boolean {
    return this.#properties.size > 0 && this.#properties.has(keepsTrimmedKey) && precedesTrimmed(this.#log.list.info, mark);
  }

  next(position: Position): Position {
    return this.keeps(position) ? { ledgerId: position.ledgerId, entryId: (position.entryId + 1) as EntryId } : this.#log.chain.next(position);
  }

  has(position: Position): boolean {
    return this.#log.chain.has(position) || (position.entryId >= 0 && this.keeps(justBefore(position)));
  }

  countBetween(after: Position, upTo: Position): number {
    return this.#log.chain.countBetween(after, upTo);
  }

  /** The valid mark that is equivalent to `position`, at most the newest confirmed entry. */
  markAt(position: Position): Position {
    if (this.keeps(position)) return position;
    const { chain } = this.#log;
    const { beforeFirst, lastConfirmed } = chain;
    if (comparePositions(position, lastConfirmed) >= 0) return comparePositions(lastConfirmed, beforeFirst) < 0 ? beforeFirst : lastConfirmed;
    return chain.has(position) ? position : chain.previous(chain.next(position));
  }
}
