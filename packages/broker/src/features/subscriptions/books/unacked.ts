import type { Position } from '@daybook/proto';
import type { Consumer } from '../base/consumer.ts';
import { PendingAcks } from '../base/pending-acks.ts';
import { CutConnections } from './cut-connections.ts';
import { Redelivery } from './redelivery.ts';
import { ownReasons } from './stored-attempts.ts';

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
  /** An attempt has ended badly, and the position has its new count. */
  failed(position: Position, failure: { readonly count: number; readonly reason: string; readonly delayMs: number }): void;
  /** Follows {@link failed}. */
  timedOut(position: Position, holder: Consumer, key: string | undefined): void;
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

  /** A negative acknowledgement. No effect unless the consumer holds the position. */
  giveBack(position: Position, consumer: Consumer, nowMs: number, rejection: Rejection): void {
    if (this.pending.holderOf(position) !== consumer) return;
    this.release(position);
    const delayMs = rejection.delayMs ?? consumer.negativeAckDelayMs(this.redelivery.countOf(position));
    if (delayMs <= 0) this.redelivery.returnNow(position);
    else {
      this.redelivery.returnAt(position, nowMs + delayMs, consumer);
      consumer.waitingCount++;
    }
    if (consumer.seesCounts) this.#failed(position, rejection.reason, delayMs);
  }

  /** The position becomes ready, unless it already awaits redelivery. */
  returnNow(position: Position, reason: string): void {
    if (this.redelivery.has(position)) return;
    this.release(position);
    this.redelivery.returnNow(position);
    this.#failed(position, reason);
  }

  /** A held position becomes ready because its consumer has gone silent. */
  cut(position: Position, consumer: Consumer, wasAlone: boolean, reason: string): void {
    const { redelivery } = this;
    this.release(position);
    redelivery.putAside(position);
    if (consumer.deadLetters !== undefined) this.cuts ??= new CutConnections();
    const addedCount = consumer.deadLetters === undefined ? 1 : (this.cuts?.add(position, wasAlone, consumer.worker !== undefined) ?? 0);
    if (addedCount === 0) return;
    redelivery.setCount(position, redelivery.countOf(position) + addedCount);
    if (consumer.seesCounts) this.#failed(position, reason);
  }

  /** The position is neither held, nor waiting, nor ready any more. Its count stays. */
  withdraw(position: Position): void {
    this.release(position);
    this.redelivery.take(position);
    const owner = this.redelivery.stopWaiting(position);
    if (owner !== undefined) owner.waitingCount--;
  }

  #failed(position: Position, reason: string, delayMs = 0): void {
    this.#owner.failed(position, { count: this.redelivery.countOf(position), reason, delayMs });
  }

  /** Makes positions ready whose redelivery delay or acknowledgement timeout has passed. */
  tick(nowMs: number): void {
    this.redelivery.release(nowMs, (owner) => {
      owner.waitingCount--;
    });
    this.pending.removeDue(nowMs, (position, { holder, isRenewed, key }) => {
      this.#owner.released(position, holder);
      if (!holder.isPrefetching || isRenewed) {
        this.redelivery.returnNow(position);
        this.#failed(position, ownReasons.timeout);
        return this.#owner.timedOut(position, holder, key);
      }
      this.redelivery.putAside(position);
      holder.session.prefetchExpired?.(this.#entryOf(position));
    });
  }

  forget(position: Position): void {
    this.release(position);
    this.cuts?.forget(position);
    if (this.redelivery.isTracking) {
      const owner = this.redelivery.forget(position);
      if (owner !== undefined) owner.waitingCount--;
    }
  }

  release(position: Position): void {
    const holder = this.pending.remove(position);
    if (holder !== undefined) this.#owner.released(position, holder);
  }
}
