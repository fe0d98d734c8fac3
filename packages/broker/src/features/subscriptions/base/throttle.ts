import type { Clock } from '@daybook/runtime';
import { type MessageRate, noRates, type RateLevel, tightest } from '../../../cluster/policies/message-rate.ts';
import type { Delivery } from '../../../common/contract/topic.ts';

/** Under the names of the statistics. */
type WaitCounter = `dispatchThrottled${'Msg' | 'Bytes'}EventsBy${RateLevel}Limit`;

/** The rates at which a subscription may deliver; without any it costs nothing. */
export class Throttle {
  rates = noRates;
  /** How often it had to wait, and for what. */
  waits: Partial<Record<WaitCounter, number>> | undefined;
  /** Until when nothing goes out. */
  untilMs: number | undefined;
  readonly #clock: Clock;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Who holds up messages right now. */
  get limitedBy(): MessageRate | undefined {
    return this.rates.length === 0 ? undefined : tightest(this.rates);
  }

  /** How many of `count` messages may go out now. A result of 0 always sets {@link untilMs}. */
  allow(count: number, messageBytes: number): number {
    this.untilMs = undefined;
    let allowedCount = count;
    for (const rate of this.rates) allowedCount = Math.min(allowedCount, rate.roomCount(messageBytes));
    if (allowedCount > 0) return allowedCount;
    // The clock runs on between two readings, so the rate may have room again already. The wake-up is still owed.
    const by = this.limitedBy;
    this.untilMs = this.#clock.monoMs() + (by?.waitMs ?? 0);
    if (by !== undefined) {
      const counter: WaitCounter = `dispatchThrottled${by.lacks}EventsBy${by.level}Limit`;
      this.waits ??= {};
      this.waits[counter] = (this.waits[counter] ?? 0) + 1;
    }
    return 0;
  }

  took(deliveries: readonly Delivery[]): void {
    if (this.rates.length === 0) return;
    let bytes = 0;
    let count = 0;
    for (const { entry, messagesCount } of deliveries) {
      bytes += entry.payload.length;
      count += messagesCount;
    }
    for (const rate of this.rates) rate.take(count, bytes);
  }
}
