import { mixed } from '@daybook/proto';
import type { Clock, Timer } from '@daybook/runtime';
import type { TopicConsumer } from '../../common/contract/topic.ts';

export interface Wakeable {
  readonly consumer: Pick<TopicConsumer, 'hasBacklog' | 'writable'> | undefined;
}

const backlogsPerStepMin = 64;
const stepMs = 2;

/**
 * Tells a consumer's topics in turn that it has room. Each topic with a backlog then reads from storage, and discards what finds
 * no room. So they are woken a few at a time, and only while room remains.
 */
export class WakeRotation {
  readonly #clock: Clock;
  readonly #topics: () => readonly Wakeable[];
  readonly #hasRoom: () => boolean;
  #nextIndex = 0;
  #stepsCount = 0;
  #timer: Timer | undefined;

  /** After `hasRoom` was false, the caller calls {@link wake} again when there is room. */
  constructor(clock: Clock, topics: () => readonly Wakeable[], hasRoom: () => boolean) {
    this.#clock = clock;
    this.#topics = topics;
    this.#hasRoom = hasRoom;
  }

  wake(): void {
    this.#step(this.#topics(), 0);
  }

  #step(all: readonly Wakeable[], wokenCount: number): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    const first = this.#nextIndex;
    const step = ++this.#stepsCount;
    // The first topic of a step can take all the room. With steps of one size, some topics would never be first.
    const backlogsMax = backlogsPerStepMin + ((mixed(step) >>> 0) % backlogsPerStepMin);
    let count = 0;
    for (let backlogsCount = 0; wokenCount + count < all.length && backlogsCount < backlogsMax; count++) {
      const consumer = all[(first + count) % all.length]?.consumer;
      if (consumer?.hasBacklog) backlogsCount++;
      consumer?.writable();
    }
    // A topic that delivers at once can cause a nested call, which has then started a whole round.
    if (this.#stepsCount !== step) return;
    this.#nextIndex += count === all.length ? 1 : count;
    if (wokenCount + count < all.length)
      this.#timer = this.#clock.after(stepMs, () => {
        if (this.#hasRoom()) this.#step(all, wokenCount + count);
      });
  }
}
