import { comparePositions, type Position } from '@daybook/proto';
import type { Failure } from '../../../common/contract/dead-letters.js';
import type { MessageIds, NextAttempt } from '../../../common/contract/topic.js';
import { justBefore } from '../../../storage/managed-ledger-api.js';
import type { Consumer } from '../base/consumer.js';
import type { Books } from '../books/books.js';
import { ownReasons } from '../books/failure-reasons.js';
import type { Rejection } from '../books/unacked.js';
import type { SubscriptionParts } from '../reading/subscription-parts.js';
import type { Deliveries } from './deliveries.js';
import type { DispatchLoop } from './dispatch-loop.js';

/** What consumers report of a delivered message, other than success: it has failed, or needs more time. The caller wakes the subscription. */
export class Attempts {
  readonly #parts: SubscriptionParts;
  readonly #books: Books;
  readonly #deliveries: Deliveries;
  readonly #loop: DispatchLoop;

  constructor(parts: SubscriptionParts, books: Books, deliveries: Deliveries, loop: DispatchLoop) {
    this.#parts = parts;
    this.#books = books;
    this.#deliveries = deliveries;
    this.#loop = loop;
  }

  /** See `TopicConsumer.negativeAcknowledge`. */
  giveBack(consumer: Consumer, ids: readonly MessageIds[] | 'all', delayMs: number | undefined, failure: Failure | undefined): void {
    const nowMs = this.#parts.clock.monoMs();
    const rejection = rejectionOf(delayMs, failure);
    if (ids !== 'all') {
      for (const id of this.#withChunks(ids)) {
        this.track(id);
        if (failure?.isFinal) this.#deliveries.divertNow(id, consumer, rejection.reason);
        this.#books.giveBack(id, consumer, nowMs, rejection);
      }
    } else if (consumer === this.#books.dispatcher?.activeConsumer && consumer.needsRewind) this.#loop.rewind();
    else this.#books.giveBackAll(consumer, nowMs, rejection);
    this.#loop.arm();
  }

  /** See `TopicConsumer.retry`. */
  retry(consumer: Consumer, id: MessageIds, delayMs: number | undefined, failure: Failure | undefined): NextAttempt | undefined {
    const rejection = rejectionOf(delayMs, failure);
    this.track(id);
    if (failure?.isFinal) this.#deliveries.divertNow(id, consumer, rejection.reason);
    const retry = this.#books.retry(id, consumer, this.#parts.clock.monoMs(), rejection);
    // After its last attempt, the message is ready for the dead-letter topic, which takes all of its chunks.
    if (retry === undefined && this.#books.redelivery.isReady(id))
      for (const chunk of this.#withChunks([id]).slice(0, -1)) this.#books.giveBack(chunk, consumer, 0, { ...rejection, delayMs: 0 });
    return retry;
  }

  /** See `TopicConsumer.extend`. */
  extend(consumer: Consumer, id: MessageIds, timeoutMs: number): boolean {
    this.track(id);
    const held = this.#books.heldOf(id, consumer);
    if (held.length === 0) return false;
    const deadlineMs = this.#parts.clock.monoMs() + timeoutMs;
    for (const ref of [...(this.#deliveries.chunks?.groupOf(id)?.leading ?? []), ...held]) this.#books.extend(ref, deadlineMs);
    return true;
  }

  /** Enters a message in the books that was delivered without them, so that it can be redelivered alone. */
  track({ ledgerId, entryId }: Position): void {
    const { cursor, log } = this.#parts;
    const consumer = this.#books.dispatcher?.activeConsumer;
    const position = { ledgerId, entryId };
    if (!consumer?.hasUntracked || this.#books.has(position) || cursor.isAcknowledged(position)) return;
    const isDelivered = comparePositions(position, this.#loop.reader.position) <= 0 && log.countBetween(justBefore(position), position) === 1;
    if (isDelivered) this.#books.holdWithoutSlot(position, consumer);
  }

  #withChunks(ids: readonly MessageIds[]): readonly MessageIds[] {
    return this.#deliveries.chunks?.expand(ids, 'nack') ?? ids;
  }
}

function rejectionOf(delayMs: number | undefined, failure: Failure | undefined): Rejection {
  return { delayMs, reason: failure?.reason || ownReasons.none };
}
