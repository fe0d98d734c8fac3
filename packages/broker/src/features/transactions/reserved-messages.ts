import type { Position } from '@daybook/proto';
import { batchMessagesMax, comparePositions } from '@daybook/proto';
import type { MessageIds } from '../../common/contract/topic.ts';
import type { TransactionId } from '../../common/contract/transactions.ts';
import { PositionMap } from '../subscriptions/base/position-map.ts';
import type { Reservations } from '../subscriptions/reading/subscription-parts.ts';

/** An acknowledgement that takes effect when its transaction commits. Persisted. */
export interface PendingAck {
  readonly id: TransactionId;
  readonly subscription: string;
  readonly message: MessageIds;
  readonly isCumulative: boolean;
}

const wholeEntry = -1;

/** The messages of one subscription that open transactions have acknowledged. No two transactions hold the same one. */
export class ReservedMessages implements Reservations {
  /** The furthest cumulative acknowledgement. Only one transaction at a time may have any. */
  cumulative: PendingAck | undefined;
  /** By batch index. */
  readonly #holders = new PositionMap<Map<number, TransactionId>>();

  get isEmpty(): boolean {
    return this.cumulative === undefined && this.#holders.size === 0;
  }

  get anyHolder(): TransactionId | undefined {
    let found: TransactionId | undefined;
    this.#holders.forEach((_, holders) => {
      found ??= holders.values().next().value;
    });
    return found;
  }

  holderOf(position: Position, index?: number): TransactionId | undefined {
    const holders = this.#holders.get(position);
    return index === undefined ? holders?.values().next().value : (holders?.get(wholeEntry) ?? holders?.get(index));
  }

  /** The transaction that is in the way. That can be the same one: it has then processed a redelivered message twice. */
  conflictWith({ id, message, isCumulative }: PendingAck): TransactionId | undefined {
    const { cumulative } = this;
    if (cumulative !== undefined && isCumulative && cumulative.id !== id) return cumulative.id;
    for (const index of message.batchIndexes ?? [undefined]) {
      if (cumulative !== undefined && covers(cumulative.message, message, index ?? (isCumulative ? batchMessagesMax : 0))) return cumulative.id;
      const holder = this.holderOf(message, index);
      if (holder !== undefined) return holder;
    }
    return isCumulative ? this.#otherHolderUpTo(message, id) : undefined;
  }

  add(ack: PendingAck): void {
    const { id, message, isCumulative } = ack;
    if (isCumulative) {
      this.cumulative = ack;
      return;
    }
    const holders = this.#holders.get(message) ?? new Map<number, TransactionId>();
    for (const index of message.batchIndexes ?? [wholeEntry]) holders.set(index, id);
    this.#holders.set(message, holders);
  }

  remove({ message, isCumulative }: PendingAck): void {
    if (isCumulative) {
      this.cumulative = undefined;
      return;
    }
    const holders = this.#holders.get(message);
    for (const index of message.batchIndexes ?? [wholeEntry]) holders?.delete(index);
    if (holders?.size === 0) this.#holders.delete(message);
  }

  #otherHolderUpTo(last: MessageIds, id: TransactionId): TransactionId | undefined {
    let found: TransactionId | undefined;
    this.#holders.forEach((position, holders) => {
      for (const [index, holder] of holders) if (holder !== id && covers(last, position, index)) found = holder;
    });
    return found;
  }
}

/** Whether a cumulative acknowledgement of `last` includes a message. */
function covers(last: MessageIds, position: Position, index: number): boolean {
  return (comparePositions(position, last) || index - (last.batchIndexes?.at(-1) ?? batchMessagesMax)) <= 0;
}
