import type { Clock, Timer } from '@daybook/runtime';
import type { CreditPool } from '../../common/contract/topic.ts';
import type { PartitionConsumer } from './topic-owner.ts';

export interface PermitUser {
  readonly consumer: Pick<PartitionConsumer, 'hasBacklog' | 'roundTripMs'> | undefined;
}

const reservationMs = 50;
/** A topic on another broker gets up to this much more, to fetch its message. */
const fetchMaxMs = 250;
/** Follows an unused reservation, so that a topic that cannot deliver costs the client little of its time. */
const pauseMs = 1000;

/**
 * The unused permits of a consumer of several topics. The topic that answers first would get all of them, so one permit
 * is reserved for each topic with a backlog in turn.
 */
export class PermitPool implements CreditPool {
  available = 0;
  readonly #clock: Clock;
  readonly #wake: () => void;
  #reservation: { readonly user: PermitUser; readonly timer: Timer } | undefined;
  #nextIndex = 0;
  #pausedUntilMs = Number.NEGATIVE_INFINITY;

  /** `wake` is called when a reserved permit becomes available to all topics. */
  constructor(clock: Clock, wake: () => void) {
    this.#clock = clock;
    this.#wake = wake;
  }

  add(count: number): void {
    this.available = Math.min(this.available + count, Number.MAX_SAFE_INTEGER);
  }

  take(count: number): void {
    this.available -= count;
  }

  /** Returns the user that has got a new reservation. */
  reserveForNext<U extends PermitUser>(users: readonly U[]): U | undefined {
    if (this.available <= 0 || this.#reservation !== undefined || this.#clock.monoMs() < this.#pausedUntilMs) return undefined;
    for (let i = 0; i < users.length; i++) {
      const user = users[this.#nextIndex++ % users.length];
      if (!user?.consumer?.hasBacklog) continue;
      const fetchMs = Math.min(3 * (user.consumer.roundTripMs ?? 0), fetchMaxMs);
      this.#reservation = { user, timer: this.#clock.after(reservationMs + fetchMs, () => this.#expire()) };
      return user;
    }
    return undefined;
  }

  cancelReservation(): void {
    this.#reservation?.timer.cancel();
    this.#reservation = undefined;
  }

  /** The permits that one topic may use. */
  viewOf(user: PermitUser): CreditPool {
    const availableCount = (): number => {
      if (this.#reservation === undefined) return this.available;
      // Another topic's batch may have overdrawn the pool.
      return this.#reservation.user === user ? Math.max(this.available, 1) : this.available - 1;
    };
    return {
      get available() {
        return availableCount();
      },
      take: (count) => {
        this.take(count);
        if (count > 0 && this.#reservation?.user === user) this.cancelReservation();
      },
    };
  }

  #expire(): void {
    this.#reservation = undefined;
    this.#pausedUntilMs = this.#clock.monoMs() + pauseMs;
    this.#wake();
  }
}
