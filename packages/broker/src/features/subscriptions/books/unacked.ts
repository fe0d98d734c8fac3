import type { Position } from '@daybook/proto';
import type { NextAttempt } from '../../../common/contract/topic.js';
import type { Consumer } from '../base/consumer.js';
import { PendingAcks } from '../base/pending-acks.js';
import { CutConnections } from './cut-connections.js';
import { Redelivery } from './redelivery.js';

/** Negatively acknowledged messages become due in steps of this, and are late by less than two steps. */
const redeliveryTickMs = 20;

/** Unacknowledged positions, each held by a consumer or awaiting redelivery, and the transitions between the two. */
export class Unacked {
  readonly pending = new PendingAcks<Consumer>();
  readonly redelivery = new Redelivery<Consumer>(redeliveryTickMs);
  /** Created for the first cut connection of a consumer with a dead-letter policy. */
  cuts: CutConnections | undefined;
  readonly #released: (position: Position, holder: Consumer) => void;
  readonly #entryOf: (position: Position) => Position;

  /** `released` is called whenever a consumer stops holding a position. `entryOf` is for positions that name messages of a batch. */
  constructor(released: (position: Position, holder: Consumer) => void, entryOf = (position: Position): Position => position) {
    this.#entryOf = entryOf;
    this.#released = released;
  }

  /** A negative acknowledgement. Without `askedMs` the consumer's backoff applies. No effect unless the position is held. */
  giveBack(position: Position, consumer: Consumer, nowMs: number, askedMs: number | undefined): void {
    if (!this.#release(position)) return;
    const delayMs = askedMs ?? consumer.negativeAckDelayMs(this.redelivery.countOf(position));
    if (delayMs <= 0) this.redelivery.returnNow(position);
    else {
      this.redelivery.returnAt(position, nowMs + delayMs, consumer);
      consumer.waitingCount++;
    }
  }

  /** The position becomes ready, unless it already awaits redelivery. */
  returnNow(position: Position): void {
    if (this.redelivery.has(position)) return;
    this.#release(position);
    this.redelivery.returnNow(position);
  }

  /** Everything that the consumer holds becomes ready. Only a failure raises the redelivery count. */
  takeBack(consumer: Consumer, { isFailure, wasAlone }: { isFailure: boolean; wasAlone: boolean }): void {
    const { redelivery } = this;
    for (const position of this.pending.removeAllOf(consumer)) {
      this.#released(position, consumer);
      if (isFailure) redelivery.setCount(position, redelivery.countOf(position) + this.#failuresOfCut(position, consumer, wasAlone));
      redelivery.putAside(position);
    }
  }

  #failuresOfCut(position: Position, { deadLetters }: Consumer, wasAlone: boolean): number {
    if (deadLetters === undefined) return 1;
    this.cuts ??= new CutConnections();
    return this.cuts.add(position, wasAlone);
  }

  /** Counts a failure of a message that stays with the consumer. Undefined if that does not hold it, or the message has had its last attempt. */
  retry(position: Position, consumer: Consumer, askedMs: number | undefined): NextAttempt | undefined {
    if (this.pending.holderOf(position) !== consumer) return undefined;
    const count = this.redelivery.countOf(position);
    if (count >= (consumer.deadLetters?.maxRedeliverCount ?? Number.POSITIVE_INFINITY)) return void this.returnNow(position);
    this.redelivery.setCount(position, count + 1);
    return { redeliveryCount: count + 1, delayMs: askedMs ?? consumer.negativeAckDelayMs(count) };
  }

  /** Makes positions ready whose redelivery delay or acknowledgement timeout has passed. */
  tick(nowMs: number): void {
    this.redelivery.release(nowMs, (owner) => {
      owner.waitingCount--;
    });
    this.pending.removeDue(nowMs, (position, holder, isRenewed) => {
      this.#released(position, holder);
      if (!holder.isPrefetching || isRenewed) return void this.redelivery.returnNow(position);
      this.redelivery.putAside(position);
      holder.session.prefetchExpired?.(this.#entryOf(position));
    });
  }

  forget(position: Position): void {
    this.#release(position);
    this.cuts?.forget(position);
    if (this.redelivery.isTracking) {
      const owner = this.redelivery.forget(position);
      if (owner !== undefined) owner.waitingCount--;
    }
  }

  #release(position: Position): boolean {
    const holder = this.pending.remove(position);
    if (holder !== undefined) this.#released(position, holder);
    return holder !== undefined;
  }
}
