import type { Clock } from '@daybook/runtime';
import type { Delivery } from './topic.js';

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
  /** Messages, then bytes, of each bucket. */
  #sums: number[] | undefined;
  #bucket = 0;
  #beganMs = 0;

  /** Once per batch; `nowMs` on the monotonic clock. */
  add(nowMs: number, count: number, bytes: number): void {
    if (this.#sums === undefined) {
      this.#sums = new Array(2 * bucketsCount).fill(0);
      this.#bucket = Math.floor(nowMs / bucketMs);
      this.#beganMs = Math.floor(nowMs);
    }
    this.#advance(this.#sums, nowMs);
    const index = 2 * (this.#bucket % bucketsCount);
    this.#sums[index]! += count;
    this.#sums[index + 1]! += bytes;
  }

  read(nowMs: number): Rate {
    if (this.#sums === undefined) return { countPerSecond: 0, bytesPerSecond: 0 };
    this.#advance(this.#sums, nowMs);
    let count = 0;
    let bytes = 0;
    for (let index = 0; index < this.#sums.length; index += 2) {
      count += this.#sums[index]!;
      bytes += this.#sums[index + 1]!;
    }
    const spanMs = Math.min(windowMs + (nowMs % bucketMs), Math.max(1000, nowMs - this.#beganMs));
    return { countPerSecond: (count * 1000) / spanMs, bytesPerSecond: (bytes * 1000) / spanMs };
  }

  #advance(sums: number[], nowMs: number): void {
    const bucket = Math.floor(nowMs / bucketMs);
    const steps = Math.min(bucket - this.#bucket, bucketsCount);
    for (let step = 1; step <= steps; step++) {
      const index = 2 * ((this.#bucket + step) % bucketsCount);
      sums[index] = 0;
      sums[index + 1] = 0;
    }
    this.#bucket = Math.max(bucket, this.#bucket);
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
  readonly redeliverRate = new RateWindow();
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
    if (againCount > 0) traffic.redeliverRate.add(monoMs, againCount, 0);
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
