import { comparePositions, type Position } from '@daybook/proto';
import type { MessageIds } from '../../../common/contract/topic.ts';
import { entriesOf } from '../../../storage/read/entries-of.ts';
import { messageIn } from '../base/decoded-entry.ts';
import type { SubscriptionParts } from '../reading/subscription-parts.ts';
import type { Deliveries } from './deliveries.ts';

/**
 * A cumulative acknowledgement must spare the chunks of messages that end after it. The subscription knows those only where it has read,
 * so an acknowledgement from before the topic was loaded waits here until its entries have been inspected.
 */
export class UnreadCumulativeAcks {
  readonly #parts: SubscriptionParts;
  readonly #deliveries: Deliveries;
  #last: Promise<void> = Promise.resolve();
  /** The highest acknowledgement that waits. */
  #pending: { readonly id: MessageIds; apply(): void } | undefined;
  #inspectedUpTo: Position | undefined;

  constructor(parts: SubscriptionParts, deliveries: Deliveries) {
    this.#parts = parts;
    this.#deliveries = deliveries;
  }

  /** Whether the entries in (after, upTo] may include chunks. */
  static mayHaveChunks({ log }: SubscriptionParts, after: Position, upTo: Position): boolean {
    if (comparePositions(upTo, after) <= 0) return false;
    return log.ledgers().some(({ ledgerId, lastStamp }) => ledgerId >= after.ledgerId && ledgerId <= upTo.ledgerId && lastStamp?.hasChunks);
  }

  /** Resolves when the acknowledgements so far are applied. After a failed read, their messages are redelivered instead. */
  get applied(): Promise<void> {
    return this.#last;
  }

  add(id: MessageIds, apply: () => void): void {
    const isScheduled = this.#pending !== undefined;
    if (this.#pending === undefined || comparePositions(id, this.#pending.id) >= 0) this.#pending = { id, apply };
    if (!isScheduled) this.#last = this.#last.then(() => this.#inspect()).catch(() => this.clear());
  }

  /** After a seek, or when the subscription closes. */
  clear(): void {
    this.#pending = undefined;
    this.#inspectedUpTo = undefined;
  }

  async #inspect(): Promise<void> {
    const { log, cursor } = this.#parts;
    for (let pending = this.#pending; pending !== undefined; pending = this.#pending) {
      const inspected = this.#inspectedUpTo ?? cursor.markDelete;
      for await (const entry of entriesOf(log, comparePositions(inspected, cursor.markDelete) > 0 ? inspected : cursor.markDelete, pending.id)) {
        if (this.#pending === undefined) return;
        const message = messageIn(entry);
        if (message !== undefined && !cursor.isAcknowledged(entry.position)) this.#deliveries.note(entry, message.metadata);
        this.#inspectedUpTo = entry.position;
      }
      if (pending !== this.#pending) continue;
      this.#pending = undefined;
      pending.apply();
    }
  }
}
