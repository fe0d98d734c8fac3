import type { Position } from '@daybook/proto';
import type { Consumer } from '../base/consumer.ts';
import { ReadyQueue } from '../base/ready-messages.ts';
import type { Dispatcher } from './dispatcher.ts';

/**
 * Any number of consumers, of which one gets everything in order; when it leaves, another takes over. Who is active: one of the lowest priority level. Of a plain
 * topic the one that has been connected longest, so that a newcomer changes nothing. The partitions of a topic are spread over the consumers by their names.
 */
export class FailoverDispatcher implements Dispatcher {
  readonly type = 'Failover';
  readonly isOrdered = true;
  readonly ready = new ReadyQueue();
  readonly #partition: number | undefined;
  readonly #isTerminated: () => boolean;
  #consumers: readonly Consumer[] = [];
  #active: Consumer | undefined;
  /** Was active and still holds messages: what comes after them waits, so that two consumers never work on them at once. */
  #former: Consumer | undefined;

  constructor(partition: number | undefined, isTerminated: () => boolean) {
    this.#partition = partition;
    this.#isTerminated = isTerminated;
  }

  get consumers(): readonly Consumer[] {
    return this.#consumers;
  }

  get activeConsumer(): Consumer | undefined {
    return this.#active;
  }

  add(consumer: Consumer): void {
    this.#become([...this.#consumers, consumer]);
  }

  remove(consumer: Consumer): void {
    this.#become(this.#consumers.filter((one) => one !== consumer));
  }

  get handingOver(): Consumer | undefined {
    return this.#former !== undefined && this.#former.heldCount > 0 ? this.#former : undefined;
  }

  gave(_position: Position, consumer: Consumer): void {
    // A worker that was active under an earlier owner has reclaimed a job.
    if (consumer !== this.#active) this.#former = consumer;
  }

  countRoom(): number {
    return this.handingOver === undefined ? (this.#active?.roomCount ?? 0) : 0;
  }

  next(): Consumer | undefined {
    return this.countRoom() > 0 ? this.#active : undefined;
  }

  #become(consumers: readonly Consumer[]): void {
    const known = this.#consumers;
    const before = this.#active;
    this.#consumers = consumers;
    this.#active = this.#choose();
    for (const one of consumers) if (this.#active !== before || !known.includes(one)) one.session.activeChanged?.(one === this.#active);
    // Only one consumer holds messages at a time, and the active one never waits for itself.
    this.#former = consumers.find((one) => one !== this.#active && one.heldCount > 0);
  }

  #choose(): Consumer | undefined {
    const level = Math.min(...this.#consumers.map((consumer) => consumer.priorityLevel));
    const first = this.#consumers.filter((consumer) => consumer.priorityLevel === level);
    if (this.#partition === undefined) return first[0];
    // A worker that has received a sealed segment goes on to its children, which would overtake the jobs that it gave back.
    if (this.#active?.worker !== undefined && this.#isTerminated() && this.#consumers.includes(this.#active)) return this.#active;
    first.sort((a, b) => (a.consumerName < b.consumerName ? -1 : 1));
    return first[this.#partition % first.length];
  }
}
