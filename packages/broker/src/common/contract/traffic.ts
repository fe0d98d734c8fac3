import type { Clock } from '@daybook/runtime';
import type { Delivery } from './topic.ts';

const bucketMs = 10_000;
const bucketsCount = 7;
/** Rates are averages over the last minute: six whole buckets plus the current one's part. */
const windowMs = bucketMs * (bucketsCount - 1);

interface Rate {
  countPerSecond: number;
  bytesPerSecond: number;
}

/**
 * Messages and bytes per second over a sliding minute. Nothing runs by itself: old buckets are dropped when somebody adds or looks, so that an idle
 * topic costs no time, and one that never had traffic no memory.
 */
export class RateWindow {
  /** Messages, then bytes, of each earlier bucket. */
  #sums: number[] | undefined;
  /** The current bucket; -1 before any traffic. Its sums are here, so that adding touches no other memory. */
  #bucket = -1;
  #count = 0;
  #bytes = 0;
  #beganMs = 0;

  /** Once per batch; `nowMs` on the monotonic clock. */
  add(nowMs: number, count: number, bytes: number): void {
    if (this.#bucket < 0) this.#beganMs = Math.floor(nowMs);
    this.#advance(nowMs);
    this.#count += count;
    this.#bytes += bytes;
  }

  read(nowMs: number): Rate {
    if (this.#bucket < 0) return { countPerSecond: 0, bytesPerSecond: 0 };
    this.#advance(nowMs);
    let count = this.#count;
    let bytes = this.#bytes;
    for (let index = 0; index < (this.#sums?.length ?? 0); index += 2) {
      count += this.#sums![index]!;
      bytes += this.#sums![index + 1]!;
    }
    const spanMs = Math.min(windowMs + (nowMs % bucketMs), Math.max(1000, nowMs - this.#beganMs));
    return { countPerSecond: (count * 1000) / spanMs, bytesPerSecond: (bytes * 1000) / spanMs };
  }

  #advance(nowMs: number): void {
    const bucket = Math.floor(nowMs / bucketMs);
    if (bucket <= this.#bucket) return;
    if (this.#bucket < 0 || bucket - this.#bucket >= bucketsCount) this.#sums = undefined;
    else {
      this.#sums ??= new Array(2 * bucketsCount).fill(0);
      for (let at = this.#bucket; at <= bucket; at++) {
        this.#sums[2 * (at % bucketsCount)] = at === this.#bucket ? this.#count : 0;
        this.#sums[2 * (at % bucketsCount) + 1] = at === this.#bucket ? this.#bytes : 0;
      }
    }
    this.#bucket = bucket;
    this.#count = this.#bytes = 0;
  }
}

/** What one producer or a whole topic has received. Between readings, its rate is updated once per bucket. */
export class Inflow {
  messagesCount = 0;
  bytesCount = 0;
  /** When the last message arrived. */
  lastMonoMs: number | undefined = undefined;
  readonly #rate = new RateWindow();
  #bucket: number | undefined;
  /** The totals already added to `#rate`. Later messages belong to `#bucket`. */
  #ratedCount = 0;
  #ratedBytes = 0;

  add(monoMs: number, count: number, bytes: number): void {
    const bucket = Math.floor(monoMs / bucketMs);
    if (bucket !== this.#bucket) {
      this.#updateRate(this.lastMonoMs ?? monoMs);
      this.#bucket = bucket;
    }
    this.messagesCount += count;
    this.bytesCount += bytes;
    // V8 stores a small integer in the object itself, but allocates a fraction.
    this.lastMonoMs = Math.floor(monoMs);
  }

  rate(nowMs: number): Rate {
    if (this.lastMonoMs !== undefined) this.#updateRate(this.lastMonoMs);
    return this.#rate.read(nowMs);
  }

  #updateRate(monoMs: number): void {
    this.#rate.add(monoMs, this.messagesCount - this.#ratedCount, this.bytesCount - this.#ratedBytes);
    this.#ratedCount = this.messagesCount;
    this.#ratedBytes = this.bytesCount;
  }
}

/** What went out and came back, of one consumer or of a whole subscription: counters, rates and times for the statistics. */
export class Traffic {
  readonly outRate = new RateWindow();
  /** Created for the first redelivery. */
  redeliverRate: RateWindow | undefined;
  readonly ackRate = new RateWindow();
  messagesOutCount = 0;
  entriesOutCount = 0;
  bytesOutCount = 0;
  acknowledgedCount = 0;
  lastConsumedMs = 0;
  lastAckedMs = 0;
  /** The last time somebody got room: at the start of a window, and with each permit. */
  lastFlowMs = 0;
}

/** Counts one handout, for both its consumer and the subscription. */
export function countDelivered(deliveries: readonly Delivery[], clock: Clock, both: readonly Traffic[]): void {
  const wallMs = clock.wallMs();
  const monoMs = clock.monoMs();
  let bytes = 0;
  let count = 0;
  let againCount = 0;
  for (const { entry, redeliveryCount, messagesCount } of deliveries) {
    bytes += entry.payload.length;
    count += messagesCount;
    if (redeliveryCount > 0) againCount += messagesCount;
  }
  for (const traffic of both) {
    traffic.messagesOutCount += count;
    traffic.entriesOutCount += deliveries.length;
    traffic.bytesOutCount += bytes;
    traffic.lastConsumedMs = wallMs;
    traffic.outRate.add(monoMs, count, bytes);
    if (againCount === 0) continue;
    traffic.redeliverRate ??= new RateWindow();
    traffic.redeliverRate.add(monoMs, againCount, 0);
  }
}

export function countAcknowledged(count: number, clock: Clock, counters: readonly Traffic[]): void {
  const wallMs = clock.wallMs();
  const monoMs = clock.monoMs();
  for (const traffic of counters) {
    traffic.lastAckedMs = wallMs;
    traffic.acknowledgedCount += count;
    traffic.ackRate.add(monoMs, count, 0);
  }
}
