import { Queue } from '@daybook/runtime/internal';
import type { MessageFacts } from '../../common/contract/topic.ts';
import { factsIn } from '../../common/payloads/message-facts.ts';
import type { Partition } from '../routing/routed-producer.ts';

interface Target<Tag> {
  readonly isReady: boolean;
  partition(index: number): Partition<Tag>;
}

/** The entries of one list that its topic has no room for yet, as under a rate limit. No further frame is read meanwhile, which bounds them. */
export class WaitingEntries<Tag> {
  readonly #target: Target<Tag>;
  #queue: Queue<{ readonly index: number; readonly entry: Buffer; readonly tag: Tag }> | undefined;

  constructor(target: Target<Tag>) {
    this.#target = target;
  }

  get isEmpty(): boolean {
    return this.#queue === undefined;
  }

  /** Publishes an entry to a partition, now or in its turn. */
  publish(index: number, entry: Buffer, facts: MessageFacts, tag: Tag): void {
    if (this.#queue === undefined && this.#target.isReady) this.#target.partition(index).producer.publish(entry, facts, tag, entry.length);
    else {
      this.#queue ??= new Queue();
      this.#queue.push({ index, entry: Buffer.from(entry), tag });
    }
  }

  /** Publishes as many as there is room for. */
  advance(): void {
    while (this.#queue !== undefined && this.#target.isReady) {
      const next = this.#queue.shift();
      if (this.#queue.length === 0) this.#queue = undefined;
      if (next !== undefined) this.#target.partition(next.index).producer.publish(next.entry, factsIn(next.entry), next.tag, next.entry.length);
    }
  }

  clear(): void {
    this.#queue = undefined;
  }
}
