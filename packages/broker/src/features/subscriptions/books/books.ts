import type { Position } from '@daybook/proto';
import { comparePositions } from '@daybook/proto';
import type { Clock } from '@daybook/runtime';
import type { MessageRef } from '../../../common/contract/dead-letters.ts';
import type { Delivery, MessageIds } from '../../../common/contract/topic.ts';
import { isLeadingChunk } from '../../../common/payloads/chunks.ts';
import { refText } from '../../../common/payloads/letter-format.ts';
import type { BatchPart } from '../../../storage/cursors/batch-acks.ts';
import type { Cursor } from '../../../storage/managed-ledger-api.ts';
import { latestOf } from '../../../storage/position-order.ts';
import type { Consumer } from '../base/consumer.ts';
import { earliest } from '../base/due-timer.ts';
import type { Handout } from '../base/pending-acks.ts';
import { PositionMap } from '../base/position-map.ts';
import type { Dispatcher } from '../dispatchers/dispatcher.ts';
import type { ChunkGroup } from './chunk-groups.ts';
import { CutConnections } from './cut-connections.ts';
import { Holds } from './holds.ts';
import { KeyLanes } from './key-lanes.ts';
import { indexesExcept, messageKey, type SplitBatch, SplitBatches, splitMessagesMax } from './split-batches.ts';
import { ownReasons, StoredAttempts } from './stored-attempts.ts';
import { type Rejection, Unacked } from './unacked.ts';

/** While consumers hold so many messages of split batches, a negative acknowledgement returns its whole batch. */
const splitHeldMax = 100_000;

interface HeldBatch {
  readonly size: number;
  /** An encrypted or very large batch is redelivered as a whole. */
  readonly isOpaque: boolean;
  outstandingCount: number;
}

/** The indexes that a part names, and those of `known` that its range covers. */
function indexesOf(part: BatchPart, known: Iterable<number>): readonly number[] {
  if ('firstCount' in part) return [...known].filter((index) => index >= 0 && index < part.firstCount);
  return 'restFrom' in part ? [...part.indexes, ...[...known].filter((index) => index >= part.restFrom)] : part;
}

/**
 * Every message that was read and is unacknowledged: held by one consumer, awaiting redelivery, or on its way to a
 * dead-letter topic. All transitions happen here, so that the consumers' counters and the order by key stay right.
 */
export class Books {
  readonly attempts: StoredAttempts;
  readonly holds: Holds;
  readonly lanes: KeyLanes = new KeyLanes();
  /** Is told of each attempt that has passed its acknowledgement timeout. */
  timedOut: ((ref: MessageRef, holder: Consumer, key: string | undefined) => void) | undefined;
  /** The last entry that has come into the books without being read. */
  lastEntered: Position | undefined;
  readonly #cursor: Cursor;
  readonly #clock: Clock;
  readonly #entries = new Unacked({
    released: (position, holder) => {
      holder.release(this.#batches.delete(position)?.outstandingCount ?? 1);
      this.#released(position);
    },
    failed: (position, failure) => this.#failed(position, failure),
    timedOut: (position, holder, key) => this.timedOut?.(position, holder, key),
  });
  readonly pending = this.#entries.pending;
  readonly redelivery = this.#entries.redelivery;
  /** Entries with messages that go to a dead-letter topic: their batch indexes, or -1 for the whole entry. */
  readonly #leaving = new PositionMap<Set<number>>();
  /** Batches that a consumer holds as a whole, and chunks that take no slot. */
  readonly #batches = new PositionMap<HeldBatch>();
  /** Entries that were due for delivery while a transaction had them reserved, or that {@link waitForLetters}. */
  #parked: PositionMap<true> | undefined;
  /** Created when the first batch is split. */
  #split: SplitBatches | undefined;
  /** The entries, and the messages of split batches. */
  readonly #levels: Unacked[] = [this.#entries];
  #dispatcher: Dispatcher | undefined;

  constructor(cursor: Cursor, clock: Clock) {
    this.#cursor = cursor;
    this.#clock = clock;
    this.attempts = new StoredAttempts(cursor, (ref, { key }) => this.lanes.unblock(key, refText(ref)));
    this.holds = new Holds(this, cursor, clock);
  }

  /** The level that tracks a message. A batch is split for this, without being read. Undefined if the message is acknowledged. */
  enter(ref: MessageRef): Unacked | undefined {
    this.lastEntered = latestOf(ref, this.lastEntered);
    if (ref.batch === undefined) return this.#entries;
    const { batches, messages } = this.#splitBatches();
    if (!batches.has(ref)) this.#splitUp(ref, ref.batch.size, true);
    return batches.get(ref)?.open.has(ref.batch.index) ? messages : undefined;
  }

  levelOf({ batch }: MessageRef): Unacked {
    return batch === undefined ? this.#entries : this.#splitBatches().messages;
  }

  #released(ref: MessageRef): void {
    this.#dispatcher?.released?.(ref);
    this.lanes.released(ref);
  }

  #failed(ref: MessageRef, { count, reason, delayMs }: { count: number; reason: string; delayMs: number }): void {
    this.attempts.update(ref, { count, reason, untilMs: delayMs > 0 ? this.#clock.wallMs() + Math.ceil(delayMs) : undefined });
  }

  get dispatcher(): Dispatcher | undefined {
    return this.#dispatcher;
  }

  /** Consumers of this type are served from now on. */
  serve(dispatcher: Dispatcher): void {
    if (dispatcher !== this.#dispatcher) this.redelivery.serveFrom(dispatcher.ready);
    this.#dispatcher = dispatcher;
  }

  /** In entries. */
  get count(): number {
    return this.pending.count + this.redelivery.count + this.#leaving.size + (this.#split?.batches.size ?? 0);
  }

  /** As {@link count}, but a split batch counts with its open messages. It visits all of those batches. */
  countMessages(): number {
    let { count } = this;
    this.#split?.batches.forEach((_, { open }) => {
      count += open.size;
    });
    return count;
  }

  get heldCount(): number {
    return this.#levels.reduce((sum, { pending }) => sum + pending.count, 0);
  }

  get waitingCount(): number {
    return this.#levels.reduce((sum, { redelivery }) => sum + redelivery.waitingCount, 0);
  }

  get leavingCount(): number {
    return this.#leaving.size;
  }

  get nextRedeliveryMs(): number | undefined {
    return earliest(this.redelivery.nextDueMs, this.#split?.messages.redelivery.nextDueMs);
  }

  get nextDeadlineMs(): number | undefined {
    return earliest(this.pending.nextDeadlineMs, this.#split?.messages.pending.nextDeadlineMs);
  }

  /** True if all of the entry is tracked. Dead letters inherited from the previous owner do not cover the rest of their batch. */
  has(position: Position): boolean {
    return (
      this.pending.has(position) ||
      this.redelivery.has(position) ||
      this.#leaving.get(position)?.has(-1) === true ||
      this.#parked?.has(position) === true ||
      this.#split?.batches.get(position)?.hasUnread === false
    );
  }

  /** How many entries the consumer holds with all of their unacknowledged messages. */
  entriesHeldBy(consumer: Consumer): number {
    let count = this.pending.heldBy(consumer).length;
    this.#split?.batches.forEach((position, { open }) => {
      if ([...open].every((index) => this.#split?.messages.pending.holderOf(messageKey(position, index)) === consumer)) count++;
    });
    return count;
  }

  /** A whole entry goes out to the holder of this handout. */
  give({ entry: { position }, message, messagesCount }: Delivery, handout: Handout<Consumer>): void {
    const size = message?.metadata.messagesInBatch;
    const { holder } = handout;
    // A consumer cannot acknowledge part of a message, so its first chunks must not use up its limit.
    const isFree = messagesCount === 0 || (message !== undefined && isLeadingChunk(message.metadata) && holder.permits.flow.kind === 'credit');
    if (size !== undefined) {
      const isOpaque = size > splitMessagesMax || message?.metadata.encryptionKeys.length !== 0;
      this.#batches.set(position, { size, isOpaque, outstandingCount: messagesCount });
    } else if (isFree) this.#batches.set(position, { size: 0, isOpaque: true, outstandingCount: 0 });
    holder.take(size === undefined && isFree ? 0 : messagesCount, messagesCount);
    this.pending.add(position, handout);
    this.#dispatcher?.gave?.(position, holder, message?.metadata);
  }

  /** Gives the held leading chunks the deadline and the redelivery count of the last one, so that all return together. */
  alignChunks({ leading, last }: ChunkGroup): void {
    const { pending, redelivery } = this;
    const deadlineMs = pending.deadlineOf(last);
    const count = redelivery.countOf(last);
    for (const chunk of leading) {
      const holder = pending.holderOf(chunk);
      if (holder === undefined) continue;
      if (redelivery.countOf(chunk) !== count) redelivery.setCount(chunk, count);
      pending.remove(chunk);
      pending.add(chunk, pending.open(holder, deadlineMs));
    }
  }

  /** The consumer holds this entry without using a slot for it. */
  holdWithoutSlot(position: Position, consumer: Consumer): void {
    this.#batches.set(position, { size: 0, isOpaque: true, outstandingCount: 0 });
    this.pending.add(position, this.pending.open(consumer, undefined));
  }

  /** A held entry stays unacknowledged, but no longer fills its holder's window. */
  freeSlots(position: Position): void {
    const holder = this.pending.holderOf(position);
    if (holder === undefined) return;
    const batch = this.#batches.get(position);
    holder.release(batch?.outstandingCount ?? 1);
    this.#batches.set(position, { size: batch?.size ?? 0, isOpaque: true, outstandingCount: 0 });
  }

  /** True for a batch whose messages have to be delivered through {@link readyMessages}. */
  isSplit(position: Position): boolean {
    return this.#split?.batches.has(position) === true || this.#leaving.has(position);
  }

  /** Splits a batch if necessary, and returns its first messages that can be delivered now. Those outside `only` count as unread. */
  readyMessages(
    position: Position,
    size: number,
    countMax: number,
    only?: ReadonlyMap<number, unknown>,
  ): { index: number; redeliveryCount: number }[] {
    const split = this.#splitBatches();
    const { redelivery, pending } = split.messages;
    // A worker may have stated a wrong size.
    if (split.batches.get(position)?.size !== size) {
      for (const index of split.batches.get(position)?.open ?? []) split.forgetMessage(position, index);
      this.#splitUp(position, size, true);
    }
    const batch = split.batches.get(position) as SplitBatch;
    for (const index of only === undefined ? [] : split.readyIndexes(position)) if (!only?.has(index)) redelivery.take(messageKey(position, index));
    for (const index of only?.keys() ?? (batch.hasUnread ? batch.open : [])) {
      const key = messageKey(position, index);
      if (!pending.has(key) && !redelivery.has(key) && !this.#leaving.get(position)?.has(index)) redelivery.putAside(key);
    }
    batch.hasUnread = only !== undefined;
    return split.readyIndexes(position, countMax).map((index) => ({ index, redeliveryCount: redelivery.countOf(messageKey(position, index)) }));
  }

  /** The messages of a batch that nobody holds and that wait for no time, ascending. */
  *freeIndexes(position: Position, size: number): Generator<number> {
    const split = this.#split;
    const leaving = this.#leaving.get(position);
    const open = split?.batches.get(position)?.open ?? indexesExcept(size, this.#cursor.acknowledgedPart(position, size));
    const isFree = (key: Position): boolean =>
      !split?.messages.pending.has(key) && (!split?.messages.redelivery.has(key) || split.messages.redelivery.isReady(key));
    for (const index of open) if (!leaving?.has(index) && isFree(messageKey(position, index))) yield index;
  }

  splitBatchAt(position: Position): SplitBatch | undefined {
    return this.#split?.batches.get(position);
  }

  /** What is ready of this entry counts as unread, and keeps its counts. */
  unread(position: Position): void {
    const batch = this.splitBatchAt(position);
    if (batch !== undefined) batch.hasUnread = true;
    for (const index of this.#split?.readyIndexes(position) ?? []) this.#split?.messages.redelivery.take(messageKey(position, index));
    this.redelivery.take(position);
  }

  /** False for a leading chunk, and for a message that its consumer could not pass on. */
  takesSlot(ref: MessageRef): boolean {
    return ref.batch !== undefined || this.#batches.get(ref)?.outstandingCount !== 0;
  }

  holdersOf(id: MessageIds): Consumer[] {
    const indexes = id.batchIndexes ?? this.#split?.batches.get(id)?.open ?? [];
    const holders = [this.pending.holderOf(id), ...Array.from(indexes, (index) => this.#split?.messages.pending.holderOf(messageKey(id, index)))];
    return [...new Set(holders)].filter((holder) => holder !== undefined);
  }

  heldRefs(): MessageRef[] {
    const [refs, split]: [MessageRef[], SplitBatches | undefined] = [[], this.#split];
    this.pending.forEach((position) => void refs.push(position));
    split?.messages.pending.forEach((key) => void refs.push(split.refOf(key)));
    return refs;
  }

  /** The entries, and the messages of split batches, that the consumer holds. */
  refsHeldBy(consumer: Consumer): MessageRef[] {
    const split = this.#split;
    return [...this.pending.heldBy(consumer), ...(split?.messages.pending.heldBy(consumer).map((key) => split.refOf(key)) ?? [])];
  }

  /** Messages of a split batch go out. The entry stays ready as long as any other of its messages is. */
  giveMessages(position: Position, indexes: readonly number[], consumer: Consumer, deadlineMs: number | undefined): void {
    const split = this.#splitBatches();
    if (indexes.length > 0) {
      for (const index of indexes) split.messages.redelivery.take(messageKey(position, index));
      consumer.take(indexes.length);
      this.#hold(position, indexes, consumer, deadlineMs);
    }
    if (split.readyIndexes(position, 1).length > 0) this.#makeReady(position);
    else this.redelivery.take(position);
  }

  /** The message goes to a dead-letter topic, and is not delivered meanwhile. `reason` replaces that of its last failure. */
  leave(ref: MessageRef, reason?: string): void {
    if (reason !== undefined) this.attempts.update(ref, { reason, isFinal: true, untilMs: undefined });
    this.#leaving.set(ref, (this.#leaving.get(ref) ?? new Set<number>()).add(ref.batch?.index ?? -1));
    if (ref.batch !== undefined) this.#split?.messages.forget(messageKey(ref, ref.batch.index));
  }

  reasonOf(ref: MessageRef): string {
    return this.attempts.reasonOf(ref) ?? ownReasons.unknown;
  }

  /** The named messages that the consumer holds. A batch is split for this; one that cannot be appears as its whole entry. */
  heldOf(id: MessageIds, consumer: Consumer): MessageRef[] {
    const position: Position = { ledgerId: id.ledgerId, entryId: id.entryId };
    this.splitHeld(position);
    const batch = this.#split?.batches.get(position);
    if (batch === undefined) return this.pending.holderOf(position) === consumer ? [position] : [];
    return [...(id.batchIndexes ?? batch.open)]
      .filter((index) => batch.open.has(index) && this.#split?.messages.pending.holderOf(messageKey(position, index)) === consumer)
      .map((index) => ({ ...position, batch: { index, size: batch.size } }));
  }

  /** Parks a batch that is too large to split until its inherited dead letters have moved. False if it need not wait. */
  waitForLetters(position: Position, size: number): boolean {
    if (size <= splitMessagesMax || !this.#leaving.has(position) || this.#split?.batches.has(position)) return false;
    this.park(position);
    return true;
  }

  /** A transaction has reserved this ready message, so it is not delivered until {@link restore}. */
  park(position: Position, index?: number): void {
    if (index !== undefined) {
      this.#split?.messages.redelivery.take(messageKey(position, index));
      return;
    }
    this.#parked ??= new PositionMap();
    this.#parked.set(position, true);
  }

  /** The transaction has aborted: its messages are redelivered, whether they are parked or still held. */
  restore(id: MessageIds): void {
    const position: Position = { ledgerId: id.ledgerId, entryId: id.entryId };
    if (id.batchIndexes !== undefined) this.splitHeld(position);
    const open = this.#split?.batches.get(position)?.open;
    if (open === undefined && (this.#parked?.delete(position) || this.pending.has(position))) this.#entries.returnNow(position, ownReasons.aborted);
    for (const index of id.batchIndexes ?? open ?? [])
      if (open?.has(index) && !this.#leaving.get(position)?.has(index))
        this.#split?.messages.returnNow(messageKey(position, index), ownReasons.aborted);
  }

  /** True for a message whose whole entry is leaving, and for an entry of which any message is. */
  isLeaving(ref: MessageRef): boolean {
    const indexes = this.#leaving.get(ref);
    return indexes !== undefined && (ref.batch === undefined || indexes.has(-1) || indexes.has(ref.batch.index));
  }

  /** Undefined unless the entry is a batch that is held or split. */
  batchSize(position: Position): number | undefined {
    return (this.#batches.get(position) ?? this.#split?.batches.get(position))?.size || undefined;
  }

  /** Part of a batch was acknowledged, `count` messages of it for the first time; others are left. */
  releasePart(position: Position, part: BatchPart, count: number): void {
    const batch = this.#batches.get(position);
    if (batch !== undefined) {
      const releasedCount = Math.min(count, batch.outstandingCount);
      batch.outstandingCount -= releasedCount;
      this.pending.holderOf(position)?.release(releasedCount);
      return;
    }
    const leaving = this.#leaving.get(position);
    const known = this.#split?.batches.get(position)?.open ?? leaving ?? [];
    for (const index of indexesOf(part, known)) {
      this.#split?.forgetMessage(position, index);
      this.attempts.forgetMessage(position, index);
      leaving?.delete(index);
    }
    if (leaving?.size !== 0) return;
    this.#leaving.delete(position);
    if (this.#parked?.delete(position)) this.#makeReady(position);
  }

  /** A negative acknowledgement. Messages of a batch that it does not name stay with their consumer. */
  giveBack(id: MessageIds, consumer: Consumer, nowMs: number, rejection: Rejection): void {
    const position: Position = { ledgerId: id.ledgerId, entryId: id.entryId };
    if (id.batchIndexes !== undefined) this.splitHeld(position);
    const open = this.#split?.batches.get(position)?.open;
    if (open === undefined) this.#entries.giveBack(position, consumer, nowMs, rejection);
    else
      for (const index of id.batchIndexes ?? open)
        if (open.has(index)) this.#split?.messages.giveBack(messageKey(position, index), consumer, nowMs, rejection);
  }

  giveBackAll(consumer: Consumer, nowMs: number, rejection: Rejection): void {
    for (const level of this.#levels) for (const position of level.pending.heldBy(consumer)) level.giveBack(position, consumer, nowMs, rejection);
  }

  get hasCuts(): boolean {
    return this.#levels.some(({ cuts }) => cuts?.isEmpty === false);
  }

  /** Whether the message, or any that is ready in this entry, may have killed its consumers. */
  isSuspect(position: Position, { deadLetters }: Consumer, index?: number): boolean {
    if (deadLetters === undefined || !this.hasCuts) return false;
    const { maxRedeliverCount } = deadLetters;
    const split = this.#split;
    if (!split?.batches.has(position)) return this.#entries.cuts?.isSuspect(position, maxRedeliverCount) === true;
    const indexes = index === undefined ? split.readyIndexes(position) : [index];
    return indexes.some((one) => split.messages.cuts?.isSuspect(messageKey(position, one), maxRedeliverCount));
  }

  /** The consumer has left. Its negatively acknowledged messages keep their delay. */
  disown(consumer: Consumer): void {
    if (consumer.waitingCount === 0) return;
    for (const { redelivery } of this.#levels) redelivery.disown(consumer);
  }

  tick(nowMs: number): void {
    for (const level of this.#levels) level.tick(nowMs);
  }

  /** The consumer's prefetched message has reached the client, unless it had timed out before. */
  restartAckTimeout(consumer: Consumer, nowMs: number): void {
    for (const { pending } of this.#levels) pending.renew(consumer, nowMs + consumer.ackTimeoutMs);
  }

  /** The entry is acknowledged, or counts as unread again. */
  forget(position: Position): void {
    this.#split?.forget(position);
    this.#parked?.delete(position);
    this.#leaving.delete(position);
    this.attempts.forget(position);
    this.#entries.forget(position);
  }

  /** Everything up to and including `mark`, or only what follows `after`. */
  forgetUpTo(mark: Position | undefined, after?: Position): void {
    const positions: Position[] = [];
    const visit = (position: Position) => {
      if (after !== undefined && comparePositions(position, after) <= 0) return;
      if (mark === undefined || comparePositions(position, mark) <= 0) positions.push(position);
    };
    this.pending.forEach(visit);
    this.redelivery.forEach(visit);
    this.#leaving.forEach(visit);
    this.#parked?.forEach(visit);
    this.#split?.batches.forEach(visit);
    this.attempts.forEach(visit);
    for (const position of positions) this.forget(position);
    if (mark === undefined) this.lanes.clear();
  }

  /** Everything counts as unread again, except dead letters, retry delays and the jobs of workers. The next read parks what is still reserved. */
  forgetDelivered(): void {
    const positions: Position[] = [];
    for (const tracked of [this.pending, this.redelivery, this.#parked, this.#split?.batches])
      tracked?.forEach((position: Position) => void positions.push(position));
    for (const position of positions) {
      if (this.#leaving.has(position) || this.pending.holderOf(position)?.worker !== undefined) continue;
      const { pending } = this.#split?.messages ?? {};
      for (const index of this.#split?.batches.get(position)?.open ?? [])
        if (pending?.holderOf(messageKey(position, index))?.worker === undefined) this.#split?.messages.release(messageKey(position, index));
      this.#parked?.delete(position);
      this.#entries.release(position);
      this.unread(position);
    }
    this.lanes.forgetWaiting();
  }

  #splitBatches(): SplitBatches {
    if (this.#split === undefined) {
      this.#split = new SplitBatches({
        ready: (entry) => this.#makeReady(entry),
        released: (ref) => this.#released(ref),
        failed: (ref, failure) => this.#failed(ref, failure),
        timedOut: (ref, holder, key) => this.timedOut?.(ref, holder, key),
      });
      this.#levels.push(this.#split.messages);
    }
    return this.#split;
  }

  #makeReady(position: Position): void {
    if (!this.redelivery.isReady(position)) this.redelivery.putAside(position);
  }

  /** Returns the indexes of the unacknowledged messages. */
  #splitUp(position: Position, size: number, hasUnread: boolean): number[] {
    const indexes = indexesExcept(size, this.#cursor.acknowledgedPart(position, size));
    const split = this.#splitBatches();
    split.add(position, { size, open: new Set(indexes), hasUnread }, this.redelivery.countOf(position));
    if (this.#entries.cuts !== undefined) {
      split.messages.cuts ??= new CutConnections();
      this.#entries.cuts.handOver(position, split.messages.cuts, () => indexes.map((index) => messageKey(position, index)));
    }
    return indexes;
  }

  /** The holder of a whole batch holds its messages one by one from now on, with the same deadline. */
  splitHeld(position: Position): void {
    const batch = this.#batches.get(position);
    const holder = this.pending.holderOf(position);
    if (batch === undefined || batch.isOpaque || holder === undefined || (this.#split?.messages.pending.count ?? 0) >= splitHeldMax) return;
    this.#hold(position, this.#splitUp(position, batch.size, false), holder, this.pending.deadlineOf(position));
    this.#batches.delete(position);
    this.pending.remove(position);
    this.#dispatcher?.released?.(position);
  }

  #hold(position: Position, indexes: readonly number[], holder: Consumer, deadlineMs: number | undefined): void {
    const { pending } = this.#splitBatches().messages;
    const handout = pending.open(holder, deadlineMs);
    for (const index of indexes) {
      pending.add(messageKey(position, index), handout);
      this.#dispatcher?.gave?.(position, holder);
    }
  }
}
