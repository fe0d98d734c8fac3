import { comparePositions, type Position } from '@daybook/proto';
import type { Clock } from '@daybook/runtime';
import type { Delivery, MessageIds } from '../../../common/contract/topic.js';
import { countDelivered } from '../../../common/contract/traffic.js';
import type { MessageFilter, Term } from '../../../common/filters/message-filter.js';
import { justBefore } from '../../../storage/managed-ledger-api.js';
import { type Consumer, EntryDelivery } from '../base/consumer.js';
import type { DecodedEntry } from '../base/decoded-entry.js';
import { countersOf, explain, type Obstacle } from '../base/explain.js';
import type { SubscriptionParts } from '../reading/subscription-parts.js';
import type { Follower, TailReader } from '../reading/tail-feed.js';

/** Where a subscription is in its topic's feed. */
export interface FeedPlace {
  readonly follower: Follower;
  readonly position: Position;
  readonly ordinal: number;
}

export interface RestingOwner {
  readonly filter: MessageFilter | undefined;
  /** Ends the rest, and returns what follows the feed instead. */
  rouse(): TailReader;
}

/** All readers get the same deliveries for what the feed offers them. Null: some entry is more than one message for everybody. */
const sharedDeliveries = new WeakMap<readonly DecodedEntry[], readonly Delivery[] | null>();

const nothingWaits = {
  ...{ readyCount: 0, waitingCount: 0, nextDueInMs: undefined, unackedMax: Number.POSITIVE_INFINITY, handingOver: undefined, keyWaits: [] },
  ...{ delayedCount: 0, delayedUntilMs: undefined, deadLetters: { count: 0, failure: undefined } },
  ...{ readFailure: undefined, isWaitingForMemory: false, rate: undefined },
};

/**
 * All that a reader needs while it keeps up with the end of its topic: it gets single messages from the feed, and acknowledges them in
 * order. For anything else it rouses its subscription, whose books and dispatch loop then take over.
 */
export class RestingReader implements TailReader {
  readonly consumer: Consumer;
  /** Delivered and unacknowledged, in order. Everything else up to its position counts as acknowledged. */
  readonly held: Position[];
  readonly #parts: SubscriptionParts;
  readonly #clock: Clock;
  readonly #owner: RestingOwner;
  readonly #filter: MessageFilter | undefined;
  #follower: Follower | undefined;
  #position: Position;
  #ordinal: number;
  #isCursorCurrent = true;

  /** Only a reader's consumer can rest, whose messages never come again by themselves. */
  static suits({ permits, ackTimeoutMs, deadLetters, isCompacted, keyRanges }: Consumer): boolean {
    return permits.flow.kind === 'window' && ackTimeoutMs === 0 && deadLetters === undefined && !isCompacted && keyRanges === undefined;
  }

  /** Without `place`, it joins the feed at the cursor's mark if that is possible. */
  constructor(parts: SubscriptionParts, owner: RestingOwner, consumer: Consumer, held: Position[], place?: FeedPlace) {
    this.consumer = consumer;
    this.held = held;
    this.#parts = parts;
    this.#clock = parts.clock;
    this.#owner = owner;
    this.#filter = owner.filter;
    this.#position = place?.position ?? parts.cursor.markDelete;
    this.#ordinal = place?.ordinal ?? parts.log.ordinal(this.#position);
    this.#follower = place?.follower ?? parts.host.feed.follow(this, this.#position);
    if (place !== undefined) place.follower.reader = this;
  }

  /** Undefined unless it has joined the feed. */
  get place(): FeedPlace | undefined {
    return this.#follower && { follower: this.#follower, position: this.#position, ordinal: this.#ordinal };
  }

  get terms(): readonly Term[] | undefined {
    return this.#filter?.terms;
  }

  get isDurable(): boolean {
    return false;
  }

  skip(_after: Position, upTo: Position, ordinal: number): void {
    this.#position = upTo;
    this.#ordinal = ordinal;
    this.#isCursorCurrent = false;
  }

  take(entries: readonly DecodedEntry[]): boolean {
    const { consumer } = this;
    const filter = this.#filter;
    const all = deliveriesOf(entries);
    const deliveries = filter === undefined ? all : all?.filter((_, index) => filter.matches((entries[index] as DecodedEntry).subject));
    const isTaken = deliveries && (deliveries.length === 0 || (deliveries.length <= consumer.permits.available && consumer.session.isWritable));
    if (!isTaken) return this.#owner.rouse().take(entries);
    this.skip(this.#position, (entries[entries.length - 1] as DecodedEntry).position, this.#ordinal + entries.length);
    if (deliveries.length === 0) return true;
    for (const { entry } of deliveries) this.held.push(entry.position);
    consumer.take(deliveries.length);
    countDelivered(deliveries, this.#clock, consumer.traffics);
    consumer.session.deliver(deliveries);
    return true;
  }

  dropped(): void {
    this.#owner.rouse().dropped();
  }

  /** False, and without effect, unless these are the oldest messages that it holds. */
  acknowledge(ids: readonly MessageIds[]): boolean {
    const { held } = this;
    if (ids.length === 0 || ids.length > held.length) return false;
    if (!ids.every((id, index) => id.batchIndexes === undefined && comparePositions(id, held[index] as Position) === 0)) return false;
    held.splice(0, ids.length);
    this.consumer.release(ids.length);
    this.#isCursorCurrent = false;
    return true;
  }

  /** Nothing depends on a reader's cursor until somebody looks at it. */
  updateCursor(): void {
    if (this.#isCursorCurrent) return;
    this.#isCursorCurrent = true;
    const { cursor } = this.#parts;
    let after = cursor.markDelete;
    const passUpTo = (upTo: Position): void => {
      if (comparePositions(after, upTo) < 0) cursor.acknowledgeUnread(after, upTo);
    };
    for (const position of this.held) {
      passUpTo(justBefore(position));
      after = position;
    }
    passUpTo(this.#position);
  }

  /** Statistics ask for this, and must not rouse every reader. */
  explain(earlierCount: number): Obstacle[] {
    this.updateCursor();
    const [backlogCount, heldCount] = [this.#parts.cursor.backlog, this.held.length];
    return explain({ ...nothingWaits, backlogCount, earlierCount, heldCount, consumers: [countersOf(this.consumer)] });
  }

  leave(): void {
    if (this.#follower !== undefined) this.#parts.host.feed.leave(this.#follower);
    this.#follower = undefined;
  }
}

function deliveriesOf(entries: readonly DecodedEntry[]): readonly Delivery[] | null {
  let deliveries = sharedDeliveries.get(entries);
  if (deliveries === undefined) {
    deliveries = entries.every(isSingleMessage) ? entries.map((entry) => new EntryDelivery(entry)) : null;
    sharedDeliveries.set(entries, deliveries);
  }
  return deliveries;
}

function isSingleMessage({ message }: DecodedEntry): boolean {
  if (message === undefined) return false;
  const { messagesInBatch, chunkId, onlyForSubscription } = message.metadata;
  return messagesInBatch === undefined && chunkId === undefined && onlyForSubscription === undefined;
}
