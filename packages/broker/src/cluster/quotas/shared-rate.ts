import type { Clock } from '@daybook/runtime';
import { MessageRate, type RateLimit, unlimited } from '../policies/message-rate.ts';

/** A broker keeps its share for so long after its last message. */
const activeMs = 5000;

/** This broker's share of a tenant's publish or dispatch rate. The brokers that use the rate divide it equally. */
export class SharedRate {
  /** Undefined without a limit. It outlasts changes of the limit, which therefore grant no new burst. */
  rate: MessageRate | undefined;
  readonly #clock: Clock;
  #takenCount = 0;
  #activeUntilMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Whether this broker has used the rate lately. To be called about every second. */
  checkActive(): boolean {
    const { rate } = this;
    if (rate === undefined) return false;
    if (rate.takenCount !== this.#takenCount || rate.waitMs > 0) this.#activeUntilMs = this.#clock.monoMs() + activeMs;
    this.#takenCount = rate.takenCount;
    return this.#clock.monoMs() < this.#activeUntilMs;
  }

  /** 0 is no limit. `othersCount`: the other brokers that are active. */
  divide({ messages = 0, bytes = 0 }: { messages: number | undefined; bytes: number | undefined }, othersCount: number): void {
    const share = (limit: number): number => (limit || Number.POSITIVE_INFINITY) / (othersCount + 1);
    const limit: RateLimit = { ...unlimited, messages: share(messages), bytes: share(bytes) };
    if (messages === 0 && bytes === 0) this.rate = undefined;
    else if (this.rate === undefined) this.rate = new MessageRate(this.#clock, 'Tenant', limit);
    else this.rate.limit = limit;
  }
}
