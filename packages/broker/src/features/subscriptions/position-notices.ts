import type { Timer } from '@daybook/runtime';
import { eachInSteps, inSlices } from '@daybook/runtime/internal';
import type { Work } from '../../common/contract/work.js';
import type { Subscription } from './subscription.js';

const intervalMs = 60_000;
const readersPerStep = 100;

/**
 * Tells a topic's filtered readers how far they are. A quiet one would otherwise resume at its last message, long after that was
 * trimmed. It is told its cursor's mark, which passes nothing that it has yet to acknowledge.
 */
export class PositionNotices {
  readonly #work: Work;
  readonly #subscriptions: () => Iterable<Subscription>;
  #timer: Timer | undefined;

  constructor(work: Work, subscriptions: () => Iterable<Subscription>) {
    this.#work = work;
    this.#subscriptions = subscriptions;
  }

  /** Call when a filtered reader has joined. The notices go on for as long as the topic has one. */
  start(): void {
    this.#timer ??= this.#work.clock.after(intervalMs, () => {
      this.#timer = undefined;
      void this.send();
    });
  }

  send(): Promise<void> {
    const tellAgain = (subscription: Subscription): void => {
      if (tell(subscription)) this.start();
    };
    return inSlices(this.#work.clock, this.#work.owner, eachInSteps(this.#subscriptions(), readersPerStep, tellAgain));
  }

  /** `isMoving`: the readers get a last notice, because the next owner cannot tell whether trimmed messages would have matched. */
  stop({ isMoving }: { isMoving: boolean }): void {
    this.#timer?.cancel();
    if (isMoving) for (const subscription of this.#subscriptions()) tell(subscription);
  }
}

/** False unless it is a filtered reader. */
function tell(subscription: Subscription): boolean {
  const consumer = subscription.filter && subscription.activeConsumer;
  if (consumer?.session.passed === undefined || consumer.isCompacted || subscription.isClosed || subscription.cursor.isDurable) return false;
  consumer.session.passed(subscription.cursor.markDelete);
  return true;
}
