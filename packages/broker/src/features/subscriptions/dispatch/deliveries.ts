import { batchIn, comparePositions, type Position, parseTopicName, type TopicName } from '@daybook/proto';
import { codecOf, isPlainBatch } from '../../../common/codecs/decompress.ts';
import type { MessageRef } from '../../../common/contract/dead-letters.ts';
import type { Delivery, MessageFacts, MessageIds } from '../../../common/contract/topic.ts';
import { isLeadingChunk } from '../../../common/payloads/chunks.ts';
import { idsOf } from '../../../common/payloads/letter-format.ts';
import { isSmall } from '../../../common/payloads/unpack.ts';
import type { StoredEntry } from '../../../storage/managed-ledger-api.ts';
import { type Consumer, EntryDelivery } from '../base/consumer.ts';
import { creationKeys } from '../base/creation-time.ts';
import { messageIn } from '../base/decoded-entry.ts';
import type { Handout } from '../base/pending-acks.ts';
import { subscriptionIdKey, userMark } from '../base/subscription-id.ts';
import { rolesKey } from '../base/subscription-roles.ts';
import type { Books } from '../books/books.ts';
import { type ChunkGroup, ChunkGroups, chunksMax } from '../books/chunk-groups.ts';
import { indexesExcept, splitMessagesMax } from '../books/split-batches.ts';
import type { SubscriptionParts } from '../reading/subscription-parts.ts';
import { DeadLetters } from './dead-letters.ts';
import type { Settlement } from './settlement.ts';

const orderedTrackedMax = 200_000;

/** Turns an entry and its chosen consumer into deliveries, or into dead letters once the consumer's limit is exceeded. */
export class Deliveries {
  /** A moving average: room is counted in messages, reads in entries. */
  messagesPerEntry = 1;
  /** Messages of split batches that were looked at. The dispatch loop resets it for each read. */
  splitCount = 0;
  /** Created for the first dead letter. */
  deadLetters: DeadLetters | undefined;
  /** Created for the first chunk. */
  chunks: ChunkGroups | undefined;
  readonly #parts: SubscriptionParts;
  readonly #books: Books;
  readonly #settlement: Settlement;

  constructor(parts: SubscriptionParts, books: Books, settlement: Settlement) {
    this.#parts = parts;
    this.#books = books;
    this.#settlement = settlement;
    // The previous owner may have had dead letters in flight. Consumers must not get those.
    const { properties } = parts.cursor;
    if (properties.size > [subscriptionIdKey, ...creationKeys, userMark, rolesKey].filter((key) => properties.has(key)).length)
      for (const position of this.#deadLetters().positions) books.leave(position);
  }

  /**
   * At so many unacknowledged entries, nothing new is read. As in Pulsar, the policy applies only to Shared and Key_Shared:
   * other consumers may acknowledge rarely, or never.
   */
  get unackedMax(): number {
    const { dispatcher } = this.#books;
    if (dispatcher?.isOrdered !== true) return this.#parts.host.limits.unackedPerSubscriptionMax;
    return dispatcher.activeConsumer?.mayBeUntracked ? Number.POSITIVE_INFINITY : this.#trackedMax;
  }

  get #trackedMax(): number {
    return this.#parts.limits.orderedTrackedMax ?? orderedTrackedMax;
  }

  /** Adds the entry to the consumer's turn. A consumer whose turn begins is added to `touched`. */
  give(consumer: Consumer, delivery: EntryDelivery, touched: Consumer[]): void {
    const { entry, message } = delivery;
    const { position } = entry;
    const size = message?.metadata.messagesInBatch;
    delivery.redeliveryCount = this.#books.redelivery.countOf(position);
    if (size !== undefined) {
      delivery.acknowledgedIndexes = this.#parts.cursor.acknowledgedPart(position, size);
      delivery.messagesCount = size - delivery.acknowledgedIndexes.length;
      // All were acknowledged while the size of the batch was unknown.
      if (delivery.messagesCount <= 0) {
        this.#settlement.settle(position);
        return;
      }
      if (this.#books.waitForLetters(position, size)) return;
      if (
        this.#books.isSplit(position) ||
        (delivery.admitted !== undefined && !delivery.admitted.has(-1)) ||
        this.#isReserved(position) ||
        needsSplitting(delivery, consumer, this.#books.isSuspect(position, consumer))
      ) {
        this.#giveMessages(consumer, delivery, size, touched);
        return;
      }
    }
    if (this.#isReserved(position)) {
      this.#books.park(position);
      return;
    }
    const isLeading = message !== undefined && isLeadingChunk(message.metadata);
    const group = message && this.note(entry, message.metadata);
    if (this.#divertEntry(delivery, group, consumer)) return;
    this.messagesPerEntry += (delivery.messagesCount - this.messagesPerEntry) / 16;
    if (consumer.joinsChunks && isLeading) delivery.messagesCount = 0;
    const turn = turnOf(consumer, touched);
    turn.deliveries.push(delivery);
    if (consumer.mayBeUntracked && this.#books.count >= this.#trackedMax) {
      consumer.hasUntracked = true;
      consumer.take(0, delivery.messagesCount);
      return;
    }
    // The ack timeout starts when the message is complete.
    if (isLeading) {
      this.#books.give(delivery, this.#books.pending.open(consumer, undefined));
      return;
    }
    if (this.#books.isSuspect(position, consumer)) isolate(consumer, delivery);
    if (delivery.admitted !== undefined) this.#books.lanes.took(position, delivery.admitted.get(-1));
    turn.handout ??= this.#handoutFor(consumer);
    this.#books.give(delivery, turn.handout);
    if (group !== undefined) this.#books.alignChunks(group);
  }

  /** Tracks chunked messages. Returns the group of a chunk whose message is complete. */
  note({ position, stamp }: StoredEntry, facts: MessageFacts): ChunkGroup | undefined {
    if (facts.chunkId !== undefined) this.chunks ??= new ChunkGroups(this.#parts.cursor);
    this.chunks?.reached(stamp?.storedAtMs ?? facts.publishTimeMs);
    return facts.chunkId === undefined ? undefined : this.chunks?.add(position, facts);
  }

  /** Whether an acknowledged entry may be the last chunk of a message whose other chunks are still in the backlog. */
  mayEndChunks(position: Position): boolean {
    return this.chunks?.isSearching === true && comparePositions(position, this.#parts.cursor.markDelete) > 0;
  }

  /** A client names only a message's last chunk. If that was before this owner had read the others, they are acknowledged now. */
  passAcknowledged(entry: StoredEntry): void {
    if (!this.mayEndChunks(entry.position)) return;
    this.chunks?.searched();
    const facts = messageIn(entry)?.metadata;
    if (facts?.chunkId === undefined || isLeadingChunk(facts)) return;
    for (const chunk of this.note(entry, facts)?.leading ?? []) this.#settlement.settle(chunk);
  }

  /** True if the entry has to wait until the consumer holds nothing else. The consumer then gets nothing more. */
  awaitsIdleConsumer({ entry, message }: EntryDelivery, consumer: Consumer): boolean {
    if (consumer.heldCount === 0 || consumer.worker !== undefined || !this.#books.isSuspect(entry.position, consumer)) return false;
    if (message !== undefined && isLeadingChunk(message.metadata)) return false;
    consumer.isolation ??= 'drains';
    return true;
  }

  /** How many new entries may be read under {@link unackedMax}. Incomplete messages cannot be acknowledged, so they alone do not stop reading. */
  get newEntriesMax(): number {
    const { count, pending, dispatcher } = this.#books;
    const leftCount = this.unackedMax - count;
    if (leftCount > 0 || this.chunks === undefined || -leftCount >= chunksMax) return leftCount;
    return count === pending.count && dispatcher?.consumers.every(({ heldCount }) => heldCount === 0) ? 1 : 0;
  }

  /** True on Shared if earlier chunks of the message came back while this one was being read. The other types keep order by themselves. */
  awaitsEarlierChunks({ entry: { position }, message }: EntryDelivery): boolean {
    if (this.#books.dispatcher?.type !== 'Shared' || !message?.metadata.chunkId) return false;
    const first = this.chunks?.firstOf(position, message.metadata);
    return first !== undefined && comparePositions(first, position) < 0 && this.#books.redelivery.isReady(first);
  }

  /** Delivers the ready messages of a split batch: one delivery for each run with the same redelivery count. */
  #giveMessages(consumer: Consumer, { entry, admitted }: EntryDelivery, size: number, touched: Consumer[]): void {
    const { position } = entry;
    const ready = this.#books.readyMessages(position, size, consumer.batchRoomCount, admitted);
    this.splitCount += ready.length + size / 32;
    for (const { index } of ready) if (this.#isReserved(position, index)) this.#books.park(position, index);
    const wanted = ready.filter(
      ({ index, redeliveryCount }) =>
        !this.#isReserved(position, index) && !this.#divert({ ...position, batch: { index, size } }, redeliveryCount, consumer),
    );
    const runs: { redeliveryCount: number; isSuspect: boolean; indexes: number[] }[] = [];
    // A worker isolates a suspect by itself, so later entries would overtake a rest that stayed behind.
    const suspectAt = consumer.worker === undefined ? wanted.findIndex(({ index }) => this.#books.isSuspect(position, consumer, index)) : -1;
    const countMax = suspectAt < 0 ? wanted.length : Math.max(1, suspectAt);
    for (const { index, redeliveryCount } of wanted.slice(0, countMax)) {
      const last = runs.at(-1);
      const isSuspect = this.#books.isSuspect(position, consumer, index);
      if (last?.redeliveryCount === redeliveryCount && !last.isSuspect && !isSuspect) last.indexes.push(index);
      else runs.push({ redeliveryCount, isSuspect, indexes: [index] });
    }
    this.#books.giveMessages(
      position,
      runs.flatMap(({ indexes }) => indexes),
      consumer,
      this.#deadlineMs(consumer),
    );
    for (const { redeliveryCount, isSuspect, indexes } of runs) {
      const part = { redeliveryCount, messagesCount: indexes.length, acknowledgedIndexes: indexesExcept(size, indexes) };
      const delivery = Object.assign(new EntryDelivery(entry), part);
      turnOf(consumer, touched).deliveries.push(delivery);
      if (isSuspect) isolate(consumer, delivery);
      for (const index of admitted === undefined ? [] : indexes)
        this.#books.lanes.took({ ...position, batch: { index, size } }, admitted?.get(index));
    }
  }

  #divertEntry({ entry, message, redeliveryCount }: EntryDelivery, group: ChunkGroup | undefined, consumer: Consumer): boolean {
    if (message === undefined) return false;
    if (message.metadata.chunkId !== undefined) return group !== undefined && this.#divertChunks(group, consumer);
    return this.#divert(entry.position, redeliveryCount, consumer, isPlainBatch(message) ? message.metadata.messagesInBatch : undefined);
  }

  #isExhausted(ref: MessageRef, redeliveryCount: number, maxRedeliverCount: number): boolean {
    return redeliveryCount > maxRedeliverCount || this.#books.attempts.get(ref)?.isFinal === true;
  }

  /** Sends the message to the dead-letter topic if it is over the consumer's limit; true if so. */
  #divert(position: MessageRef, redeliveryCount: number, { deadLetters }: Consumer, batchSize?: number): boolean {
    if (deadLetters === undefined || !this.#isExhausted(position, redeliveryCount, deadLetters.maxRedeliverCount)) return false;
    this.#books.leave(position);
    this.#deadLetters().add({ position, target: deadLetters.topic, batchSize });
    return true;
  }

  /**
   * The same for all chunks of a message together. Only the last chunk's redelivery count is the message's: leading chunks also
   * return from deliveries that ended before the application saw anything.
   */
  #divertChunks(group: ChunkGroup, { deadLetters }: Consumer): boolean {
    if (deadLetters === undefined) return false;
    if (!this.#isExhausted(group.last, this.#books.redelivery.countOf(group.last), deadLetters.maxRedeliverCount)) return false;
    this.#leaveTogether(group, deadLetters.topic, this.#books.reasonOf(group.last));
    return true;
  }

  #leaveTogether({ leading, last }: ChunkGroup, target: TopicName, reason: string): void {
    for (const chunk of [...leading, last]) {
      if (this.#parts.cursor.isAcknowledged(chunk) || this.#books.isLeaving(chunk)) continue;
      this.#books.forget(chunk);
      this.#books.leave(chunk, reason);
      this.#deadLetters().add({ position: chunk, target, isLeadingChunk: chunk !== last });
    }
  }

  /** Sends held messages to the dead-letter topic at once. Those that a transaction has reserved stay, as do those of a batch that cannot be split. */
  divertNow(id: MessageIds, consumer: Consumer, reason: string): void {
    const target = consumer.deadLetters?.topic;
    if (target === undefined) return;
    for (const ref of this.#books.heldOf(id, consumer)) {
      if (this.#isReserved(ref, ref.batch?.index)) continue;
      if (ref.batch !== undefined) {
        this.#books.leave(ref, reason);
        this.#deadLetters().add({ position: ref, target });
      } else if (id.batchIndexes === undefined && (this.#books.batchSize(ref) ?? 0) <= splitMessagesMax)
        this.#leaveTogether(this.chunks?.groupOf(ref) ?? { leading: [], last: ref }, target, reason);
    }
  }

  #isReserved(position: Position, index?: number): boolean {
    const { host, name } = this.#parts;
    return host.transactions?.reserved.get(name)?.holderOf(position, index) !== undefined;
  }

  #handoutFor(consumer: Consumer): Handout<Consumer> {
    const handout = consumer.standingHandout ?? this.#books.pending.open(consumer, this.#deadlineMs(consumer));
    if (handout.deadlineMs === undefined) consumer.standingHandout = handout;
    return handout;
  }

  /** A worker's timeout starts when it reports that the job has begun. */
  #deadlineMs({ ackTimeoutMs, worker }: Consumer): number | undefined {
    return ackTimeoutMs > 0 && worker === undefined ? this.#parts.clock.monoMs() + ackTimeoutMs : undefined;
  }

  #deadLetters(): DeadLetters {
    this.deadLetters ??= new DeadLetters({
      ...this.#parts,
      sender: { topicName: this.#parts.topicName, subscription: this.#parts.name },
      work: { clock: this.#parts.clock, owner: parseTopicName(this.#parts.topicName).tenant },
      isWanted: (position) => this.#books.isLeaving(position),
      reasonOf: (position) => this.#books.reasonOf(position),
      moved: (positions) => {
        for (const position of positions) if (this.#books.isLeaving(position)) this.#settlement.settle(idsOf(position));
      },
    });
    return this.deadLetters;
  }
}

/** Dispatch does not decompress, so a compressed batch counts as readable. */
function needsSplitting(
  { message, redeliveryCount, messagesCount }: Delivery,
  { deadLetters, batchRoomCount }: Consumer,
  isSuspect: boolean,
): boolean {
  const isOverLimit = redeliveryCount > (deadLetters?.maxRedeliverCount ?? Number.POSITIVE_INFINITY);
  if (!(isOverLimit || messagesCount > (isSuspect ? 1 : batchRoomCount)) || message === undefined || !isPlainBatch(message)) return false;
  if ((message.metadata.messagesInBatch ?? 0) > splitMessagesMax) return false;
  return codecOf(message.metadata) !== undefined || !isSmall(message) || batchIn(message) !== undefined;
}

/** A worker runs the message alone by itself, because it may also have messages of other partitions. */
function isolate(consumer: Consumer, delivery: EntryDelivery): void {
  if (consumer.worker === undefined) consumer.isolation = 'holds-suspect';
  else delivery.isSuspect = true;
}

function turnOf(consumer: Consumer, touched: Consumer[]): NonNullable<Consumer['turn']> {
  if (consumer.turn === undefined) {
    consumer.turn = { deliveries: [], handout: undefined };
    touched.push(consumer);
  }
  return consumer.turn;
}
