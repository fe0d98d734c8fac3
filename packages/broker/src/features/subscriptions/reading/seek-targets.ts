import { type Position, parseTopicName } from '@daybook/proto';
import { MessageReader } from './scanned-messages.ts';
import type { SubscriptionParts } from './subscription-parts.ts';

/** Orders a subscription's seeks, whose targets take reads to resolve. The newest seek wins. */
export class SeekTargets {
  readonly #parts: SubscriptionParts;
  #seeksCount = 0;
  #lastApplied = 0;
  /** Searches read the log, so they run one at a time. */
  #lastSearch: Promise<Position | undefined> = Promise.resolve(undefined);

  constructor(parts: SubscriptionParts) {
    this.#parts = parts;
  }

  /** The first chunk of the message that ends at `position`. Undefined if a later seek has replaced this one. */
  async startOf(position: Position): Promise<Position | undefined> {
    const number = this.begin();
    this.#lastSearch = this.#lastSearch.then(() => (number === this.#seeksCount ? this.#search(position) : undefined));
    const first = await this.#lastSearch;
    return number === this.#seeksCount ? (first ?? position) : undefined;
  }

  /** Returns the number of a new seek. */
  begin(): number {
    return ++this.#seeksCount;
  }

  /** False if a later seek has already moved the cursor. */
  tryApply(number: number): boolean {
    this.#lastApplied = Math.max(this.#lastApplied, number);
    return number === this.#lastApplied;
  }

  /** A failed read must not fail the seek, which may be meant to get past damaged entries. */
  #search(position: Position): Promise<Position | undefined> {
    const { log, host, clock, logger, topicName: topic, name: subscription } = this.#parts;
    return new MessageReader({ log, index: host.index }, { clock, owner: parseTopicName(topic).tenant })
      .firstChunkOf(position)
      .catch((error: unknown) => {
        logger.warn({ topic, subscription, position, error }, 'cannot search for earlier chunks: seeking to the entry itself');
        return undefined;
      });
  }
}
