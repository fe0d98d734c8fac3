import type { Clock } from '@daybook/runtime';
import type { CreditPool, Delivery, Flow } from '../contract/topic.js';
import type { ConsumerListener } from './topic-owner.js';

/** The owner takes a message back after its acknowledgement timeout. 0: never. */
export interface PrefetchExpiry {
  readonly clock: Clock;
  readonly ackTimeoutMs: number;
}

/**
 * Passes on deliveries from another broker. That broker cannot draw on a shared pool of permits, so it gets one permit at a
 * time, and its message waits here until the pool has one.
 */
export class Prefetch {
  readonly #pool: CreditPool | undefined;
  readonly #listener: ConsumerListener;
  readonly #permit: (count: number) => void;
  readonly #kept: Delivery[] = [];
  #expiry: PrefetchExpiry | undefined;
  #receivedMs = 0;

  constructor(flow: Flow, listener: ConsumerListener, permit: (count: number) => void) {
    this.#pool = flow.kind === 'credit' ? flow.pool : undefined;
    this.#listener = listener;
    this.#permit = permit;
  }

  get isEmpty(): boolean {
    return this.#kept.length === 0;
  }

  get isExpired(): boolean {
    return !this.isEmpty && this.#expiry !== undefined && this.#expiry.clock.monoMs() - this.#receivedMs >= this.#expiry.ackTimeoutMs;
  }

  start(expiry?: PrefetchExpiry): void {
    if (expiry?.ackTimeoutMs) this.#expiry = expiry;
    if (this.#pool !== undefined) this.#permit(1);
  }

  add(deliveries: readonly Delivery[]): void {
    if (this.#pool === undefined) return void this.#listener.deliver(deliveries);
    this.#receivedMs = this.#expiry?.clock.monoMs() ?? 0;
    this.#kept.push(...deliveries);
    this.release();
  }

  release(): void {
    while (this.#pool !== undefined && this.#pool.available > 0 && !this.isEmpty) {
      const { isExpired } = this;
      const delivery = this.#kept.shift() as Delivery;
      this.#permit(delivery.messagesCount);
      // Leading chunks count as 0 messages, and have no timeout until their message is complete.
      if (isExpired && delivery.messagesCount > 0) this.#listener.expired(delivery);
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
