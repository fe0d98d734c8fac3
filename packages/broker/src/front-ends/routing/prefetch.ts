import { comparePositions, type Position } from '@daybook/proto';
import type { CreditPool, Delivery, Flow } from '../../common/contract/topic.js';
import type { ConsumerListener } from './topic-owner.js';

/**
 * Passes on deliveries from another broker. That broker cannot draw on a shared pool of permits, so it gets one permit at a
 * time, and its message waits here until the pool has one.
 */
export class Prefetch {
  readonly #pool: CreditPool | undefined;
  readonly #listener: ConsumerListener;
  readonly #permit: (count: number) => void;
  readonly #kept: Delivery[] = [];
  #expired: WeakSet<Delivery> | undefined;

  constructor(flow: Flow, listener: ConsumerListener, permit: (count: number) => void) {
    this.#pool = flow.kind === 'credit' ? flow.pool : undefined;
    this.#listener = listener;
    this.#permit = permit;
  }

  get isEmpty(): boolean {
    return this.#kept.length === 0;
  }

  start(): void {
    if (this.#pool !== undefined) this.#permit(1);
  }

  add(deliveries: readonly Delivery[]): void {
    if (this.#pool === undefined) return void this.#listener.deliver(deliveries);
    this.#kept.push(...deliveries);
    this.release();
  }

  /** The owner has taken this message back. It is fetched again only when the client has a permit for it. */
  expire(position: Position): void {
    // Only leading chunks can precede it.
    const last = this.#kept.at(-1);
    if (last !== undefined && comparePositions(last.entry.position, position) === 0) this.#expired = (this.#expired ?? new WeakSet()).add(last);
  }

  release(): void {
    while (this.#pool !== undefined && this.#pool.available > 0 && !this.isEmpty) {
      const delivery = this.#kept.shift() as Delivery;
      this.#permit(delivery.messagesCount);
      if (this.#expired?.has(delivery)) this.#listener.expired(delivery);
      else {
        this.#pool.take(delivery.messagesCount);
        this.#listener.deliver([delivery]);
      }
    }
  }

  discard(isReset = false): void {
    for (const { messagesCount } of this.#kept.splice(0)) this.#permit(messagesCount);
    this.#listener.discard(isReset);
  }
}
