import type { Position } from '@daybook/proto';
import type { NextAttempt } from '../../../common/contract/topic.js';
import type { Consumer } from '../base/consumer.js';
import { PendingAcks } from '../base/pending-acks.js';
import { CutConnections } from './cut-connections.js';
import { ownReasons } from './failure-reasons.js';
import { Redelivery } from './redelivery.js';

/** Negatively acknowledged messages become due in steps of this, and are late by less than two steps. */
const redeliveryTickMs = 20;

/** A failure, with its reason filled in. Without `delayMs` the consumer's backoff applies. */
export interface Rejection {
  readonly delayMs: number | undefined;
  readonly reason: string;
}

export interface UnackedOwner {
  /** A consumer no longer holds this position. */
  released(position: Position, holder: Consumer): void;
  /** The position has had what may be its last attempt. */
  exhausted(position: Position, reason: string): void;
}

/** Unacknowledged positions, each held by a consumer or awaiting redelivery, and the transitions between the two. */
export class Unacked {
  readonly pending = new PendingAcks<Consumer>();
  readonly redelivery = new Redelivery<Consumer>(redeliveryTickMs);
  /** Created for the first cut connection of a consumer with a dead-letter policy. */
  cuts: CutConnections | undefined;
  readonly #owner: UnackedOwner;
  readonly #entryOf: (position: Position) => Position;

  /** `entryOf` is for positions that name messages of a batch. */
  constructor(owner: UnackedOwner, entryOf = (position: Position): Position => position) {
    this.#entryOf = entryOf;
    this.#owner = owner;
  }

  /** A negative acknowledgement. No effect unless the position is held. */
  giveBack(position: Position, consumer: Consumer, nowMs: number, rejection: Rejection): void {
    if (!this.#release(position)) return;
    const delayMs = rejection.delayMs ?? consumer.negativeAckDelayMs(this.redelivery.countOf(position));
    if (delayMs <= 0) this.redelivery.returnNow(position);
    else {
      this.redelivery.returnAt(position, nowMs + delayMs, consumer);
      consumer.waitingCount++;
    }
    this.#failed(position, consumer, rejection.reason);
  }

  /** The position becomes ready, unless it already awaits redelivery. */
  returnNow(position: Position, reason: string): void {
    if (this.redelivery.has(position)) return;
    this.#release(position);
    this.redelivery.returnNow(position);
    this.#owner.exhausted(position, reason);
  }

  /** Everything that the consumer holds becomes ready. Only a failure raises the redelivery count. */
  takeBack(consumer: Consumer, { isFailure, wasAlone }: { isFailure: boolean; wasAlone: boolean }): void {
    const { redelivery } = this;
    for (const position of this.pending.removeAllOf(consumer)) {
      this.#owner.released(position, consumer);
      if (isFailure) redelivery.setCount(position, redelivery.countOf(position) + this.#failuresOfCut(position, consumer, wasAlone));
      redelivery.putAside(position);
      if (isFailure) this.#failed(position, consumer, ownReasons.cut);
    }
  }

  #failed(position: Position, { deadLetters }: Consumer, reason: string): void {
    if (deadLetters !== undefined && this.redelivery.countOf(position) > deadLetters.maxRedeliverCount) this.#owner.exhausted(position, reason);
  }

  #failuresOfCut(position: Position, { deadLetters }: Consumer, wasAlone: boolean): number {
    if (deadLetters === undefined) return 1;
    this.cuts ??= new CutConnections();
    return this.cuts.add(position, wasAlone);
  }

  /** Counts a failure of a message that stays with the consumer. Undefined if that does not hold it, or the message has had its last attempt. */
  retry(position: Position, consumer: Consumer, { delayMs, reason }: Rejection): NextAttempt | undefined {
    if (this.pending.holderOf(position) !== consumer) return undefined;
    const count = this.redelivery.countOf(position);
    if (count >= (consumer.deadLetters?.maxRedeliverCount ?? Number.POSITIVE_INFINITY)) return void this.returnNow(position, reason);
    this.redelivery.setCount(position, count + 1);
    return { redeliveryCount: count + 1, delayMs: delayMs ?? consumer.negativeAckDelayMs(count) };
  }

  /** Makes positions ready whose redelivery delay or acknowledgement timeout has passed. */
  tick(nowMs: number): void {
    this.redelivery.release(nowMs, (owner) => {
      owner.waitingCount--;
    });
    this.pending.removeDue(nowMs, (position, holder, isRenewed) => {
      this.#owner.released(position, holder);
      if (!holder.isPrefetching || isRenewed) {
        this.redelivery.returnNow(position);
        return this.#failed(position, holder, ownReasons.timeout);
      }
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
    if (holder !== undefined) this.#owner.released(position, holder);
    return holder !== undefined;
  }
}
