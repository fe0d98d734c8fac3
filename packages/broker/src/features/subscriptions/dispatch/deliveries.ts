import { batchIn, comparePositions, type Position, parseTopicName, type TopicName } from '@daybook/proto';
import { codecOf, isPlainBatch } from '../../../common/codecs/decompress.ts';
import type { Delivery, MessageFacts, MessageIds } from '../../../common/contract/topic.ts';
import { isLeadingChunk } from '../../../common/payloads/chunks.ts';
import { idsOf } from '../../../common/payloads/letter-format.ts';
import { isSmall } from '../../../common/payloads/unpack.ts';
import type { StoredEntry } from '../../../storage/managed-ledger-api.ts';
import { indexesExcept, splitMessagesMax } from '../base/batch-indexes.ts';
import type { Consumer } from '../base/consumer.ts';
import { EntryDelivery, messageIn } from '../base/decoded-entry.ts';
import { type ChunkGroup, ChunkGroups, chunksMax } from '../jobs/chunk-groups.ts';
import { roundedUp } from '../jobs/due-times.ts';
import type { Job } from '../jobs/job.ts';
import { ownReasons } from '../jobs/job-records.ts';
import type { Jobs } from '../jobs/jobs.ts';
import type { SubscriptionParts } from '../reading/subscription-parts.ts';
import { DeadLetters } from './dead-letters.ts';
import { isMoveNote } from './message-mover.ts';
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
  readonly #jobs: Jobs;
  readonly #settlement: Settlement;

  constructor(parts: SubscriptionParts, jobs: Jobs, settlement: Settlement) {
    this.#parts = parts;
    this.#jobs = jobs;
    this.#settlement = settlement;
    // The previous owner may have had dead letters in flight. Consumers must not get those.
    if (parts.cursor.properties.keys().some(isMoveNote))
      for (const position of this.#deadLetters().positions) jobs.giveUp(jobs.table.jobOf(position));
  }

  /**
   * At so many unacknowledged entries, nothing new is read. As in Pulsar, the policy applies only to Shared and Key_Shared:
   * other consumers may acknowledge rarely, or never.
   */
  get unackedMax(): number {
    const { dispatcher } = this.#jobs.table;
    if (dispatcher?.isOrdered !== true) return this.#parts.host.limits.unackedPerSubscriptionMax;
    return dispatcher.activeConsumer?.mayBeUntracked ? Number.POSITIVE_INFINITY : this.#trackedMax;
  }

  get #trackedMax(): number {
    return this.#parts.limits.orderedTrackedMax ?? orderedTrackedMax;
  }

  /** Adds the entry to the consumer's turn. A consumer whose turn begins is added to `touched`. */
  give(consumer: Consumer, delivery: EntryDelivery, touched: Consumer[]): void {
    const { table } = this.#jobs;
    const { entry, message } = delivery;
    const { position } = entry;
    const size = message?.metadata.messagesInBatch;
    this.#jobs.verify(position, size);
    const job = table.find(position);
    const mustRunAlone = job?.mustRunAlone(consumer) === true;
    delivery.redeliveryCount = job?.failuresCount ?? 0;
    if (size !== undefined) {
      delivery.acknowledgedIndexes = this.#parts.cursor.acknowledgedPart(position, size);
      delivery.messagesCount = size - delivery.acknowledgedIndexes.length;
      // All were acknowledged while the size of the batch was unknown.
      if (delivery.messagesCount <= 0) {
        this.#settlement.settle(position);
        return;
      }
      const isSplit = job?.batch?.parts !== undefined;
      // A batch that is too large to split waits for the dead letters that an earlier owner had begun to move.
      if (isSplit && size > splitMessagesMax) return;
      if (isSplit || delivery.admitted?.has(-1) === false || this.#isReserved(position) || needsSplitting(delivery, consumer, mustRunAlone)) {
        this.#giveMessages(consumer, delivery, size, touched);
        return;
      }
    }
    if (this.#isReserved(position)) return;
    const isLeading = message !== undefined && isLeadingChunk(message.metadata);
    const group = message && this.note(entry, message.metadata);
    if (job !== undefined && this.#divertEntry(job, delivery, group, consumer)) return;
    this.messagesPerEntry += (delivery.messagesCount - this.messagesPerEntry) / 16;
    if (consumer.options.joinsChunks && isLeading) delivery.messagesCount = 0;
    const turn = this.#turnOf(consumer, touched);
    turn.deliveries.push(delivery);
    if (consumer.mayBeUntracked && table.count >= this.#trackedMax) {
      consumer.hasUntracked = true;
      consumer.permits.take(delivery.messagesCount);
      return;
    }
    // The timeout starts when the message is complete.
    this.#jobs.deliver(delivery, consumer, isLeading ? undefined : turn.dueMs);
    if (isLeading) return;
    if (mustRunAlone) isolate(consumer, delivery);
    if (delivery.admitted !== undefined) table.lanes.took(position, delivery.admitted.get(-1));
    if (group !== undefined) this.#alignChunks(group, delivery.redeliveryCount, turn.dueMs);
  }

  /** Gives the held leading chunks the deadline and the redelivery count of the last one, so that all return together. */
  #alignChunks({ leading }: ChunkGroup, failuresCount: number, dueMs: number | undefined): void {
    const { table } = this.#jobs;
    for (const chunk of leading.flatMap((one) => table.named(one))) {
      if (chunk.holder === undefined) continue;
      chunk.failuresCount = failuresCount;
      table.move(chunk, chunk.state, chunk.holder, dueMs);
    }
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
  awaitsIdleConsumer({ entry: { position }, message }: EntryDelivery, consumer: Consumer): boolean {
    const { table } = this.#jobs;
    const job = consumer.heldCount === 0 || consumer.worker !== undefined || table.crashedCount === 0 ? undefined : table.find(position);
    const indexes = job?.batch?.parts === undefined ? [-1] : [...table.freeIndexes(position, job.batch.size)];
    if (job === undefined || !indexes.some((index) => table.find(position, index)?.mustRunAlone(consumer))) return false;
    if (message !== undefined && isLeadingChunk(message.metadata)) return false;
    consumer.isolation ??= 'drains';
    return true;
  }

  /** How many new entries may be read under {@link unackedMax}. Incomplete messages cannot be acknowledged, so they alone do not stop reading. */
  get newEntriesMax(): number {
    const { count, heldCount, dispatcher } = this.#jobs.table;
    const leftCount = this.unackedMax - count;
    if (leftCount > 0 || this.chunks === undefined || -leftCount >= chunksMax) return leftCount;
    return count === heldCount && dispatcher?.consumers.every((consumer) => consumer.heldCount === 0) ? 1 : 0;
  }

  /** True on Shared if earlier chunks of the message came back while this one was being read. The other types keep order by themselves. */
  awaitsEarlierChunks({ entry: { position }, message }: EntryDelivery): boolean {
    if (this.#jobs.table.dispatcher?.type !== 'Shared' || !message?.metadata.chunkId) return false;
    const first = this.chunks?.firstOf(position, message.metadata);
    return first !== undefined && comparePositions(first, position) < 0 && this.#jobs.table.ready.has(first);
  }

  /** Its worker has lost the job, and with it the message's other chunks. */
  releaseChunks({ ref }: Job, holder: Consumer): void {
    for (const chunk of this.chunks?.groupOf(ref)?.leading ?? []) for (const job of this.#jobs.heldOf(chunk, holder)) this.#jobs.release(job);
  }

  /** Delivers the free messages of a batch: one delivery for each run with the same redelivery count. */
  #giveMessages(consumer: Consumer, { entry, admitted }: EntryDelivery, size: number, touched: Consumer[]): void {
    const { table } = this.#jobs;
    const { position } = entry;
    const roomCount = consumer.batchRoomCount;
    const free = (admitted?.keys() ?? table.freeIndexes(position, size)).filter((index) => !this.#isReserved(position, index));
    const offered = free.take(roomCount + 1).toArray();
    this.splitCount += offered.length + size / 32;
    const parts = offered.slice(0, roomCount).map((index) => table.jobOf({ ...position, batch: { index, size } }));
    const wanted = parts.filter((job) => !this.#divert(job, consumer));
    // A worker isolates a job by itself, so later entries would overtake a rest that stayed behind.
    const aloneAt = consumer.worker === undefined ? wanted.findIndex((job) => job.mustRunAlone(consumer)) : -1;
    const given = aloneAt < 0 ? wanted : wanted.slice(0, Math.max(1, aloneAt));
    if (offered.length > roomCount || given.length < wanted.length) table.enqueue(position);
    if (given.length === 0) return;
    const turn = this.#turnOf(consumer, touched);
    const runs: { redeliveryCount: number; mustRunAlone: boolean; indexes: number[] }[] = [];
    this.#jobs.deliverParts(given, consumer, turn.dueMs);
    for (const job of given) {
      const last = runs.at(-1);
      const index = job.ref.batch?.index as number;
      const mustRunAlone = job.mustRunAlone(consumer);
      if (last?.redeliveryCount === job.failuresCount && !last.mustRunAlone && !mustRunAlone) last.indexes.push(index);
      else runs.push({ redeliveryCount: job.failuresCount, mustRunAlone, indexes: [index] });
      if (admitted !== undefined) table.lanes.took(job.ref, admitted.get(index));
    }
    for (const { redeliveryCount, mustRunAlone, indexes } of runs) {
      const part = { redeliveryCount, messagesCount: indexes.length, acknowledgedIndexes: indexesExcept(size, indexes) };
      const delivery = Object.assign(new EntryDelivery(entry), part);
      turn.deliveries.push(delivery);
      if (mustRunAlone) isolate(consumer, delivery);
    }
  }

  /** Only its last chunk counts for a message, because leading chunks also return from deliveries that the application never saw. */
  #divertEntry(job: Job, { message }: EntryDelivery, group: ChunkGroup | undefined, consumer: Consumer): boolean {
    if (message === undefined) return false;
    if (message.metadata.chunkId === undefined)
      return this.#divert(job, consumer, isPlainBatch(message) ? message.metadata.messagesInBatch : undefined);
    const target = group && deadLetterTopicOf(this.#jobs.table.find(group.last), consumer);
    if (group !== undefined && target !== undefined) this.#divertTogether(group, target, this.#jobs.reasonOf(group.last) ?? ownReasons.unknown);
    return target !== undefined;
  }

  /** Sends the job to the dead-letter topic if it is over the consumer's limit; true if so. */
  #divert(job: Job, consumer: Consumer, batchSize?: number): boolean {
    const target = deadLetterTopicOf(job, consumer);
    if (target === undefined) return false;
    this.#jobs.giveUp(job);
    this.#deadLetters().add({ position: job.ref, target, batchSize });
    return true;
  }

  #divertTogether({ leading, last }: ChunkGroup, target: TopicName, reason: string): void {
    for (const chunk of [...leading, last]) {
      if (this.#parts.cursor.isAcknowledged(chunk) || this.#jobs.isDead(chunk)) continue;
      this.#jobs.giveUp(this.#jobs.table.jobOf(chunk), reason);
      this.#deadLetters().add({ position: chunk, target, isLeadingChunk: chunk !== last });
    }
  }

  /** Sends held messages to the dead-letter topic at once. Those that a transaction has reserved stay, as do those of a batch that cannot be split. */
  divertNow(id: MessageIds, consumer: Consumer, reason: string): void {
    const target = consumer.deadLetters?.topic;
    if (target === undefined) return;
    for (const { ref, batch } of this.#jobs.heldOf(id, consumer)) {
      const isOneMessage = ref.batch !== undefined || (id.batchIndexes === undefined && (batch?.size ?? 0) <= splitMessagesMax);
      if (isOneMessage && !this.#isReserved(ref, ref.batch?.index))
        this.#divertTogether(this.chunks?.groupOf(ref) ?? { leading: [], last: ref }, target, reason);
    }
  }

  #isReserved(position: Position, index?: number): boolean {
    const { host, name } = this.#parts;
    return host.transactions?.reserved.get(name)?.holderOf(position, index) !== undefined;
  }

  /** A worker's timeout starts when it reports that the job has begun. */
  #turnOf(consumer: Consumer, touched: Consumer[]): NonNullable<Consumer['turn']> {
    if (consumer.turn !== undefined) return consumer.turn;
    const { ackTimeoutMs, worker } = consumer;
    const dueMs = ackTimeoutMs > 0 && worker === undefined ? roundedUp(this.#parts.clock.monoMs() + ackTimeoutMs) : undefined;
    consumer.turn = { deliveries: [], dueMs };
    touched.push(consumer);
    return consumer.turn;
  }

  #deadLetters(): DeadLetters {
    this.deadLetters ??= new DeadLetters({
      ...this.#parts,
      sender: { topicName: this.#parts.topicName, subscription: this.#parts.name },
      work: { clock: this.#parts.clock, owner: parseTopicName(this.#parts.topicName).tenant },
      isWanted: (position) => this.#jobs.isDead(position),
      reasonOf: (position) => this.#jobs.reasonOf(position) ?? ownReasons.unknown,
      moved: (positions) => {
        for (const position of positions) if (this.#jobs.isDead(position)) this.#settlement.settle(idsOf(position));
      },
    });
    return this.deadLetters;
  }
}

/** Undefined while the job has retries left. */
function deadLetterTopicOf(job: Job | undefined, { deadLetters }: Consumer): TopicName | undefined {
  if (job === undefined || deadLetters === undefined) return undefined;
  return job.failuresCount > deadLetters.maxRedeliverCount || job.record?.isFinal ? deadLetters.topic : undefined;
}

/** Dispatch does not decompress, so a compressed batch counts as readable. */
function needsSplitting(
  { message, redeliveryCount, messagesCount }: Delivery,
  { deadLetters, batchRoomCount }: Consumer,
  mustRunAlone: boolean,
): boolean {
  const isOverLimit = redeliveryCount > (deadLetters?.maxRedeliverCount ?? Number.POSITIVE_INFINITY);
  if (!(isOverLimit || messagesCount > (mustRunAlone ? 1 : batchRoomCount)) || message === undefined || !isPlainBatch(message)) return false;
  if ((message.metadata.messagesInBatch ?? 0) > splitMessagesMax) return false;
  return codecOf(message.metadata) !== undefined || !isSmall(message) || batchIn(message) !== undefined;
}

/** A worker runs the message alone by itself, because it may also have messages of other partitions. */
function isolate(consumer: Consumer, delivery: EntryDelivery): void {
  if (consumer.worker === undefined) consumer.isolation = 'runs-alone';
  else delivery.mustRunAlone = true;
}
