import { comparePositions, type Position } from '@daybook/proto';
import { invariant } from '@daybook/runtime';
import { topicErrors } from '../contract/errors.js';
import type { ConsumerSession, EndReason, MessageIds, SeekTarget, SkipTarget, SubscribeOptions, SubscriptionType } from '../contract/topic.js';
import type { Cursor, StoredEntry } from '../managed-ledger/managed-ledger-api.js';
import { Books } from './books.js';
import { Consumer, type ConsumerOwner, EntryDelivery, randomConsumerName } from './consumer.js';
import { DelayedDelivery } from './delayed-delivery.js';
import { Deliveries } from './deliveries.js';
import type { Dispatcher } from './dispatcher.js';
import { newDispatcher } from './dispatchers.js';
import { DueTimer, earliest } from './due-timer.js';
import { EntryReader } from './entry-reader.js';
import { explain, type Obstacle, positionText } from './explain.js';
import type { RedeliveryRun } from './ready-messages.js';
import { missingOf } from './redelivery.js';
import { Settlement } from './settlement.js';
import type { SubscriptionParts } from './subscription-parts.js';
import { Throttle } from './throttle.js';
import { countAcknowledged, countDelivered, RateWindow, Traffic } from './traffic.js';

const attemptsBeforeWarning = 4;
/** How long the next active consumer waits for what the former one holds; then it gets that, too. */
const handoverMaxMs = 1000;

/**
 * A read position in a topic (cursor), its consumers (dispatcher), and the books between them: every unacknowledged message is either not yet read,
 * held by exactly one consumer, waiting for its redelivery time, or ready to go out again.
 *
 * It reads only as much as consumers have room for, one read at a time. What was read and finds no room any more is forgotten and read again later, so
 * there is no hidden queue. Nothing runs while nothing is due.
 */
export class Subscription implements ConsumerOwner {
  readonly name: string;
  readonly cursor: Cursor;
  readonly traffic = new Traffic();
  readonly throttle: Throttle;
  readonly settlement: Settlement;
  lastMarkDeleteAdvancedMs = 0;
  /** Messages that were there before it began at the end; 0 when it did not, or that is not known any more. */
  earlierCount = 0;
  expiredCount = 0;
  readonly expireRate = new RateWindow();
  lastExpiredMs = 0;
  readonly #parts: SubscriptionParts;
  readonly #books: Books;
  readonly #deliveries: Deliveries;
  readonly #delayed: DelayedDelivery;
  /** Up to here what is read may be in the books already. */
  #readUpTo: Position;
  readonly #reader: EntryReader;
  readonly #timer: DueTimer;

  /** Until when one consumer waits for what this one holds. */
  #handover: { readonly from: Consumer; readonly dueMs: number } | undefined;
  #missedCount = 0;
  #unusedSinceMs: number;

  #isWakeScheduled = false;
  #isClosed = false;

  constructor(parts: SubscriptionParts) {
    this.name = parts.name;
    this.cursor = parts.cursor;
    this.#parts = parts;
    this.#books = new Books(parts.cursor);
    this.settlement = new Settlement(parts, this.#books, this);
    this.#deliveries = new Deliveries(parts, this.#books, this.settlement);
    this.#readUpTo = [parts.cursor.markDelete, ...(this.#deliveries.deadLetters?.positions ?? [])].sort(comparePositions).at(-1) as Position;
    this.#unusedSinceMs = parts.clock.monoMs();
    this.throttle = new Throttle(parts.clock);
    this.#delayed = new DelayedDelivery({
      clock: parts.clock,
      bytesMax: parts.limits.delayedBytesMax,
      due: (positions) => this.#due(positions),
      readAgainFrom: (position) => this.#readAgainFrom(position),
    });
    this.#timer = new DueTimer(parts.clock, () => this.#onTimer());
    this.#reader = new EntryReader({
      clock: parts.clock,
      log: parts.log,
      start: parts.cursor.markDelete,
      entriesMax: parts.limits.readEntriesMax,
      bytesMax: parts.limits.readBytesMax,
      isAcknowledged: (position) => parts.cursor.isAcknowledged(position),
      memory: parts.memory,
      received: (entries, run) => this.#received(entries, run),
      wake: () => this.wake(),
      missed: (count) => this.#missed(count),
      failed: () => this.#readFailed(),
    });
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** The type of the connected consumers, or of the last ones; undefined before the first. */
  get type(): SubscriptionType | undefined {
    return this.#dispatcher?.type;
  }

  get consumers(): readonly Consumer[] {
    return this.#dispatcher?.consumers ?? [];
  }

  get activeConsumer(): Consumer | undefined {
    return this.#dispatcher?.activeConsumer;
  }

  /** Ready to go out again. */
  get replayCount(): number {
    return this.#books.redelivery.readyCount;
  }

  /** Read, and not to be delivered before their time. */
  get delayed(): Pick<DelayedDelivery, 'count' | 'bytesCount'> {
    return this.#delayed;
  }

  /** Delivered by a connected consumer's count: held, or given back and not yet due. */
  get unackedCount(): number {
    let count = 0;
    for (const consumer of this.consumers) count += consumer.heldCount + consumer.waitingCount;
    return count;
  }

  /** Messages that were removed before anybody got them. Nothing is removed that a durable subscription has not passed. */
  get missedCount(): number {
    return this.cursor.isDurable ? 0 : this.#missedCount + this.#reader.removedCount;
  }

  /** How many unacknowledged messages one consumer may hold. */
  get unackedPerConsumerMax(): number {
    const { unackedPerConsumerMax, unackedPerSubscriptionMax } = this.#parts.host.limits;
    return this.#dispatcher?.isOrdered ? unackedPerSubscriptionMax : Math.min(unackedPerConsumerMax, unackedPerSubscriptionMax);
  }

  get isBlockedOnUnacked(): boolean {
    return this.consumers.length > 0 && this.#books.count >= this.#parts.host.limits.unackedPerSubscriptionMax;
  }

  /** For how long it has had no consumers, as far as this broker knows: those of a broker that was lost need time to come back. */
  get unusedMs(): number {
    return this.consumers.length > 0 ? 0 : this.#parts.clock.monoMs() - this.#unusedSinceMs;
  }

  get reader(): Pick<EntryReader, 'position' | 'isReading' | 'isReadingAgain' | 'isWaitingForAppend'> {
    return this.#reader;
  }

  /** Takes a place; what blocks it from others is free again the moment its consumer closes. `TOPIC_CONSUMER_BUSY`. */
  addConsumer(options: SubscribeOptions, session: ConsumerSession): Consumer {
    invariant(!this.#isClosed, 'consumers are added only to open subscriptions');
    const dispatcher = this.#dispatcherFor(options.type);
    const nowMs = this.#parts.clock.wallMs();
    const consumer = new Consumer({
      owner: this,
      session,
      options,
      consumerName: options.consumerName ?? randomConsumerName(this.#parts.random),
      connectedSinceMs: nowMs,
    });
    dispatcher.add(consumer);
    this.#books.serve(dispatcher);
    // They know no delays: everything goes out in the order of the log.
    if (dispatcher.isOrdered && this.#delayed.nextDueMs !== undefined) {
      this.#delayed.clear();
      this.#readAgainFrom(this.cursor.markDelete);
    }
    if (options.flow.kind === 'window') this.traffic.lastFlowMs = nowMs;
    this.#arm();
    this.wake();
    return consumer;
  }

  wake(): void {
    if (this.#isWakeScheduled || this.#isClosed) return;
    this.#isWakeScheduled = true;
    this.#parts.clock.endOfTurn(() => {
      this.#isWakeScheduled = false;
      this.#step();
    });
  }

  permitted(consumer: Consumer): void {
    consumer.traffic.lastFlowMs = this.#parts.clock.wallMs();
    this.traffic.lastFlowMs = consumer.traffic.lastFlowMs;
    this.wake();
  }

  acknowledge(consumer: Consumer, ids: readonly MessageIds[]): void {
    if (this.#isClosed) return;
    const markBefore = this.cursor.markDelete;
    let count = 0;
    // Not delivered here is fine: whoever knows an id of this topic may acknowledge it, and it never comes.
    for (const id of ids) count += this.settlement.settle(id);
    if (count === 0) return;
    countAcknowledged(count, this.#parts.clock, [consumer.traffic, this.traffic]);
    if (comparePositions(this.cursor.markDelete, markBefore) !== 0) this.lastMarkDeleteAdvancedMs = this.traffic.lastAckedMs;
  }

  /** Everything up to and including this message. An id that is none here has no effect. */
  acknowledgeUpTo(consumer: Consumer, position: MessageIds): void {
    const { log, clock } = this.#parts;
    if (this.#isClosed || comparePositions(log.next(log.previous(position)), position) !== 0 || comparePositions(position, log.lastConfirmed) > 0)
      return;
    const count = this.#passUpTo(position);
    if (count > 0) countAcknowledged(count, clock, [consumer.traffic, this.traffic]);
  }

  /** What is older than an operator or a policy wants is passed. Durable when it resolves, with how many messages there were. */
  async expire(upTo: MessageIds): Promise<number> {
    const count = this.#passUpTo(upTo);
    if (count > 0) {
      this.#recountDelayed(count);
      this.expiredCount += count;
      this.expireRate.add(this.#parts.clock.monoMs(), count, 0);
      this.lastExpiredMs = this.#parts.clock.wallMs();
    }
    await this.cursor.flush();
    return count;
  }

  /** Begins there again, whatever was acknowledged. Nobody holds anything then; the consumers stay. Durable when it resolves. */
  async seek(to: SeekTarget): Promise<void> {
    const set = await this.#parts.host.placeOf(to);
    if (this.#isClosed) throw topicErrors.UNAVAILABLE(this.#parts.topicName, 'it is being closed');
    this.#books.forgetUpTo(undefined);
    this.#delayed.clear();
    this.#deliveries.deadLetters?.forget();
    const isDurable = set(this.cursor);
    this.#readAgainFrom(this.cursor.markDelete);
    this.#reader.retry(Number.POSITIVE_INFINITY);
    for (const { session } of [...this.consumers]) session.repositioned?.();
    await isDurable;
  }

  /** Acknowledges messages on an operator's request. Durable when it resolves, with how many were skipped. */
  async skip(what: SkipTarget): Promise<number> {
    let skippedCount: number;
    if (what === 'all') skippedCount = this.#passUpTo(this.#parts.log.lastConfirmed);
    else if (typeof what === 'number') skippedCount = await this.settlement.skip(what, 'entries');
    else if ('messagesCount' in what) skippedCount = await this.settlement.skip(what.messagesCount, 'messages');
    else skippedCount = this.settlement.settle(what);
    this.#recountDelayed(skippedCount);
    this.#reader.retry(Number.POSITIVE_INFINITY);
    this.wake();
    await this.cursor.flush();
    return skippedCount;
  }

  #recountDelayed(removedCount: number): void {
    this.#delayed.prune(removedCount, (position) => this.cursor.isAcknowledged(position));
  }

  negativeAcknowledge(consumer: Consumer, ids: readonly MessageIds[] | 'all', askedMs: number | undefined): void {
    if (this.#isClosed) return;
    const nowMs = this.#parts.clock.monoMs();
    if (ids === 'all') this.#books.giveBackAll(consumer, nowMs, askedMs);
    else for (const id of ids) this.#books.giveBack(id, consumer, nowMs, askedMs);
    this.#arm();
    this.wake();
  }

  async unsubscribe(consumer: Consumer): Promise<void> {
    if (this.consumers.length > 1) throw topicErrors.SUBSCRIPTION_IN_USE();
    consumer.close();
    // A transient one went with its last consumer.
    if (!this.#isClosed) await this.#parts.host.remove(this.name);
  }

  isAtEnd(consumer: Consumer): boolean {
    return this.#parts.log.terminatedAt !== undefined && this.cursor.backlog <= this.#books.entriesHeldBy(consumer);
  }

  hasPassed(position: Position): boolean {
    return comparePositions(this.#parts.log.next(this.cursor.markDelete), position) > 0;
  }

  closed(consumer: Consumer, isClean: boolean): void {
    this.#dispatcher?.remove(consumer);
    if (this.#isClosed) return;
    this.#books.takeBack(consumer, { isFailure: !isClean });
    this.#books.disown(consumer);
    if (this.consumers.length === 0) this.#unusedSinceMs = this.#parts.clock.monoMs();
    if (this.consumers.length === 0 && !this.cursor.isDurable) {
      this.#shutDown();
      this.#parts.host.abandoned(this.name);
      return;
    }
    this.#arm();
    this.wake();
  }

  /** Ends all sessions; nothing moves any more. The cursor is left to the topic. */
  close(reason: EndReason): void {
    if (this.#isClosed) return;
    this.#shutDown();
    for (const consumer of [...this.consumers]) consumer.end(reason);
  }

  /** What blocks it right now; empty when it moves. */
  explain(): Obstacle[] {
    const dueMs = this.#books.nextRedeliveryMs;
    return explain({
      backlogCount: this.cursor.backlog,
      earlierCount: this.traffic.messagesOutCount + this.expiredCount === 0 ? this.earlierCount : 0,
      heldCount: this.#books.heldCount,
      readyCount: this.#books.redelivery.readyCount,
      waitingCount: this.#books.waitingCount,
      nextDueInMs: dueMs === undefined ? undefined : Math.max(0, dueMs - this.#parts.clock.monoMs()),
      unackedMax: this.#parts.host.limits.unackedPerSubscriptionMax,
      consumers: this.consumers.map((consumer) => ({
        name: consumer.consumerName,
        permitsAvailable: consumer.permits.available,
        isWritable: consumer.isWritable,
        heldCount: consumer.heldCount,
        unackedMax: consumer.unackedMax,
      })),
      handingOver: this.#dispatcher?.handingOver?.consumerName,
      keyWaits: (this.#dispatcher?.keyWaits?.() ?? []).map(({ holder, ...wait }) => ({ consumer: holder.consumerName, ...wait })),
      delayedCount: this.#delayed.count,
      delayedUntilMs: this.#delayed.nextDueMs,
      deadLetters: { count: this.#books.leavingCount, failure: this.#deliveries.deadLetters?.failure },
      readFailure: this.#reader.failure,
      isWaitingForMemory: this.#reader.isWaitingForMemory,
      rate: this.throttle.limitedBy,
    });
  }

  get #dispatcher(): Dispatcher | undefined {
    return this.#books.dispatcher;
  }

  #dispatcherFor(type: SubscriptionType): Dispatcher {
    const current = this.#dispatcher;
    if (current?.type === type) return current;
    if (current !== undefined && current.consumers.length > 0) {
      throw topicErrors.CONSUMER_BUSY(
        `Subscription is of different type. Active subscription type of '${current.type}' is different than the connecting consumer's type '${type}'.`,
      );
    }
    return newDispatcher(type, this.#parts);
  }

  /** Returns how many messages of these were unacknowledged. */
  #passUpTo(id: MessageIds): number {
    const count = this.settlement.settleUpTo(id);
    if (comparePositions(this.#reader.position, this.cursor.markDelete) < 0) this.#readAgainFrom(this.cursor.markDelete);

    if (count > 0) this.lastMarkDeleteAdvancedMs = this.#parts.clock.wallMs();
    return count;
  }

  #missed(count: number): void {
    if (this.cursor.isDurable) return;
    this.#missedCount += count;
    const { topicName, logger } = this.#parts;
    logger.warn(
      { topic: topicName, subscription: this.name, missedCount: count },
      'messages were removed before a reader received them: it continues after them',
    );
    // What a compaction left has the rest. Not now: a read is under way.
    const outrun = this.consumers.filter(({ isCompacted }) => isCompacted);
    if (outrun.length === 0) return;
    this.#parts.clock.endOfTurn(() => {
      for (const consumer of outrun) consumer.end('outrun');
    });
  }

  /** What passes within a second is not worth a line. */
  #readFailed(): void {
    const { topicName, logger } = this.#parts;
    const failure = this.#reader.failure;
    if (failure?.attempts === attemptsBeforeWarning) {
      const position = positionText(failure.position);
      logger.warn({ topic: topicName, subscription: this.name, position, error: failure.error }, 'a message cannot be read: its subscription waits');
    }
    this.#arm();
  }

  #shutDown(): void {
    this.#isClosed = true;
    this.#reader.close();
    this.#deliveries.deadLetters?.close();
    this.#timer.arm(undefined);
  }

  /** Starts the next read if there is room for what it brings: given-back messages first, then new ones. */
  #step(): void {
    if (this.#isClosed || !this.#reader.canRead) return;
    if (this.#parts.log.terminatedAt !== undefined && this.cursor.backlog === 0) for (const { session } of this.consumers) session.reachedEnd?.();
    const roomCount = Math.ceil(this.#allow(this.#dispatcher?.roomCount ?? 0) / this.#deliveries.messagesPerEntry);
    if (roomCount === 0) return;
    if (this.#delayed.nextDueMs !== undefined) {
      this.#delayed.release(this.#books.redelivery.readyCount);
      this.#arm();
    }
    const run = this.#books.redelivery.firstRun(Math.min(roomCount, this.#reader.entriesMax));
    if (run !== undefined) {
      this.#reader.readRun(run);
      return;
    }
    const newCount = Math.min(roomCount, this.#parts.host.limits.unackedPerSubscriptionMax - this.#books.count);
    if (newCount > 0) this.#reader.readNew(newCount);
  }

  /** Of so many messages that consumers have room for, how many the rates let go out now. */
  #allow(roomCount: number): number {
    const { log } = this.#parts;
    if (roomCount === 0 || this.throttle.rates.length === 0 || this.cursor.backlog === 0) return roomCount;
    const allowedCount = this.throttle.allow(roomCount, log.totalBytes / Math.max(1, log.entriesCount * this.#deliveries.messagesPerEntry));
    if (allowedCount === 0) this.#arm();
    return allowedCount;
  }

  #received(entries: readonly StoredEntry[], run: RedeliveryRun | undefined): void {
    const touched: Consumer[] = [];
    if (run === undefined) this.#handOutNew(entries, touched);
    else this.#handOutAgain(entries, run, touched);
    this.#flush(touched);
  }

  /** What finds no room is forgotten: the position stays before it, and it is read again. */
  #handOutNew(entries: readonly StoredEntry[], touched: Consumer[]): void {
    const isSecondTime = comparePositions(this.#reader.position, this.#readUpTo) < 0;
    // While this was being read, a consumer left or gave something back.
    if (this.#dispatcher?.isOrdered && this.#books.redelivery.readyCount > 0) return;
    for (const entry of entries) {
      const isKnown = isSecondTime && this.#books.has(entry.position);
      if (!isKnown && !this.cursor.isAcknowledged(entry.position)) {
        const delivery = new EntryDelivery(entry);
        if (!this.#isDelayed(delivery, this.#reader.position)) {
          const consumer = this.#dispatcher?.next(delivery);
          if (consumer === undefined) break;
          if (consumer === 'later') this.#books.redelivery.putAside(entry.position);
          else this.#deliveries.give(consumer, delivery, touched);
        }
      }
      this.#reader.position = entry.position;
    }
    if (comparePositions(this.#reader.position, this.#readUpTo) > 0) this.#readUpTo = this.#reader.position;
  }

  #handOutAgain(entries: readonly StoredEntry[], run: RedeliveryRun, touched: Consumer[]): void {
    const missing = missingOf(run, entries).filter((position) => this.#books.redelivery.isReady(position));
    for (const position of missing) this.#books.forget(position);
    if (missing.length > 0) this.#missed(missing.length);
    for (const entry of entries) {
      if (!this.#books.redelivery.isReady(entry.position)) continue;
      if (this.cursor.isAcknowledged(entry.position)) {
        this.#books.forget(entry.position);
        continue;
      }
      const delivery = new EntryDelivery(entry);
      // Consumers of another type may have had it before.
      if (!this.#books.isSplit(entry.position) && this.#isDelayed(delivery, undefined)) {
        this.#books.redelivery.take(entry.position);
        continue;
      }
      const consumer = this.#dispatcher?.next(delivery);
      if (consumer === undefined) return;
      if (consumer === 'later') continue;
      this.#books.redelivery.take(entry.position);
      this.#deliveries.give(consumer, delivery, touched);
    }
  }

  /** True when its time is still to come, and this type waits for it. */
  #isDelayed({ entry, message }: EntryDelivery, after: Position | undefined): boolean {
    const dueMs = message?.metadata.deliverAtMs;
    if (dueMs === undefined || this.#dispatcher?.isOrdered || !this.#parts.host.limits.isDelaying) return false;
    return this.#delayed.holds(entry.position, dueMs, after);
  }

  #due(positions: readonly Position[]): void {
    for (const position of positions)
      if (!this.cursor.isAcknowledged(position) && !this.#books.has(position)) this.#books.redelivery.putAside(position);
    this.wake();
  }

  /** New entries are read from there on; what the books know of is passed over. */
  #readAgainFrom(position: Position): void {
    this.#reader.moveTo(position);
    this.wake();
  }

  #flush(touched: readonly Consumer[]): void {
    for (const consumer of touched) {
      if (consumer.turn !== undefined) {
        countDelivered(consumer.turn.deliveries, this.#parts.clock, [consumer.traffic, this.traffic]);
        this.throttle.took(consumer.turn.deliveries);
      }
      consumer.flush();
    }
    this.#arm();
    // Through the event loop, so that a long backlog does not keep everybody else waiting.
    this.wake();
  }

  /** Nothing is due while nobody is connected: what waits is looked at when somebody comes. */
  #arm(): void {
    const from = this.#dispatcher?.handingOver;
    if (from !== this.#handover?.from) this.#handover = from && { from, dueMs: this.#parts.clock.monoMs() + handoverMaxMs };
    this.#timer.arm(this.#isClosed || this.consumers.length === 0 ? undefined : this.#nextDueMs());
  }

  #nextDueMs(): number | undefined {
    const { nextRedeliveryMs, nextDeadlineMs } = this.#books;
    return earliest(
      nextRedeliveryMs,
      nextDeadlineMs,
      this.#delayed.nextCheckMs,
      this.#reader.retryAtMs,
      this.#handover?.dueMs,
      this.throttle.untilMs,
    );
  }

  #onTimer(): void {
    const nowMs = this.#parts.clock.monoMs();
    this.#books.tick(nowMs);
    if (this.#handover !== undefined && this.#handover.dueMs <= nowMs) this.#books.takeBack(this.#handover.from, { isFailure: false });
    this.#reader.retry(nowMs);
    this.throttle.untilMs = undefined;
    this.#delayed.timerFired();
    this.#arm();
    this.#step();
  }
}
