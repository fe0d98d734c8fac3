import { comparePositions, type Position } from '@daybook/proto';
import type { Clock } from '@daybook/runtime';
import type { Delivery, MessageIds } from '../../../common/contract/topic.js';
import { countDelivered } from '../../../common/contract/traffic.js';
import type { MessageFilter, Term } from '../../../common/filters/message-filter.js';
import { justBefore } from '../../../storage/managed-ledger-api.js';
import { type Consumer, EntryDelivery } from '../base/consumer.js';
import type { DecodedEntry } from '../base/decoded-entry.js';
import { countersOf, explain, type Obstacle } from '../base/explain.js';
import { splitMessagesMax } from '../books/split-batches.js';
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

/** An unacknowledged entry. */
export interface HeldEntry extends Position {
  readonly batchSize?: number;
}

/** What all readers get for the entries that the feed offers them. */
interface Offer {
  readonly deliveries: readonly Delivery[];
  readonly held: readonly HeldEntry[];
  readonly messagesCount: number;
  readonly hasBatches: boolean;
}

/** Null: some entry needs the machinery. */
const offers = new WeakMap<readonly DecodedEntry[], Offer | null>();

const nothingWaits = {
  ...{ readyCount: 0, waitingCount: 0, nextDueInMs: undefined, unackedMax: Number.POSITIVE_INFINITY, handingOver: undefined, keyWaits: [] },
  ...{ delayedCount: 0, delayedUntilMs: undefined, deadLetters: { count: 0, failure: undefined } },
  ...{ readFailure: undefined, isWaitingForMemory: false, rate: undefined },
};

/**
 * All that a reader needs while it keeps up with the end of its topic: it gets messages from the feed, and acknowledges them in
 * order. For anything else it rouses its subscription, whose books and dispatch loop then take over.
 */
export class RestingReader implements TailReader {
  readonly consumer: Consumer;
  /** Delivered and unacknowledged, in order. Everything else up to its position counts as acknowledged. */
  readonly held: HeldEntry[];
  /** How many messages of the first held entry are acknowledged, if that is a batch. */
  leadingCount = 0;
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
    const all = sharedOffer(entries);
    // A filter has to rewrite batches.
    const offer = filter === undefined ? all : all?.hasBatches === false && offerOf(entries.filter(({ subject }) => filter.matches(subject)));
    if (!offer || !this.#hasRoomFor(offer)) return this.#owner.rouse().take(entries);
    this.skip(this.#position, (entries[entries.length - 1] as DecodedEntry).position, this.#ordinal + entries.length);
    if (offer.messagesCount === 0) return true;
    for (const entry of offer.held) this.held.push(entry);
    consumer.take(offer.messagesCount);
    countDelivered(offer.deliveries, this.#clock, consumer.traffics);
    consumer.session.deliver(offer.deliveries);
    return true;
  }

  #hasRoomFor({ messagesCount }: Offer): boolean {
    const { permits, session } = this.consumer;
    return messagesCount === 0 || (messagesCount <= permits.available && session.isWritable);
  }

  dropped(): void {
    this.#owner.rouse().dropped();
  }

  /** False, and without effect, unless these are the oldest messages that it holds. */
  acknowledge(ids: readonly MessageIds[]): boolean {
    let [entriesCount, leadingCount] = [0, this.leadingCount];
    for (const id of ids) {
      const entry = this.held[entriesCount];
      const { batchIndexes } = id;
      if (entry === undefined || comparePositions(id, entry) !== 0 || id.restFrom !== undefined) return false;
      const isNext = entry.batchSize === undefined ? batchIndexes === undefined : batchIndexes?.length === 1 && batchIndexes[0] === leadingCount;
      if (!isNext) return false;
      leadingCount = (leadingCount + 1) % (entry.batchSize ?? 1);
      if (leadingCount === 0) entriesCount++;
    }
    if (ids.length === 0) return false;
    this.held.splice(0, entriesCount);
    this.leadingCount = leadingCount;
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
    const [first] = this.held;
    if (first !== undefined && this.leadingCount > 0) cursor.acknowledgePart(first, { firstCount: this.leadingCount }, first.batchSize ?? 0);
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

function sharedOffer(entries: readonly DecodedEntry[]): Offer | null {
  let offer = offers.get(entries);
  if (offer === undefined) {
    offer = entries.every(isOrdinary) ? offerOf(entries) : null;
    offers.set(entries, offer);
  }
  return offer;
}

function offerOf(entries: readonly DecodedEntry[]): Offer {
  const offer = { deliveries: [] as Delivery[], held: [] as HeldEntry[], messagesCount: 0, hasBatches: false };
  for (const entry of entries) {
    const { ledgerId, entryId } = entry.position;
    const batchSize = entry.message?.metadata.messagesInBatch;
    const delivery = new EntryDelivery(entry);
    delivery.messagesCount = batchSize ?? 1;
    offer.deliveries.push(delivery);
    offer.held.push(batchSize === undefined ? entry.position : { ledgerId, entryId, batchSize });
    offer.messagesCount += delivery.messagesCount;
    offer.hasBatches ||= batchSize !== undefined;
  }
  return offer;
}

/** A whole message for everybody, or a batch whose messages can be told apart. */
function isOrdinary({ message }: DecodedEntry): boolean {
  if (message === undefined) return false;
  const { messagesInBatch, encryptionKeys, chunkId, onlyForSubscription } = message.metadata;
  if (chunkId !== undefined || onlyForSubscription !== undefined) return false;
  return messagesInBatch === undefined || (messagesInBatch > 0 && messagesInBatch <= splitMessagesMax && encryptionKeys.length === 0);
}
