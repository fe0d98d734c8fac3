import { comparePositions, type Position } from '@daybook/proto';
import type { MessageIds } from '../../../common/contract/topic.js';
import type { MessageFilter } from '../../../common/filters/message-filter.js';
import { idsOf } from '../../../common/payloads/letter-format.js';
import { isHeld } from '../../../storage/visibility.js';
import type { Consumer } from '../base/consumer.js';
import { countersOf, explain, type Obstacle } from '../base/explain.js';
import { Books } from '../books/books.js';
import { ExclusiveDispatcher } from '../dispatchers/exclusive.js';
import type { SubscriptionParts } from '../reading/subscription-parts.js';
import { Attempts } from './attempts.js';
import { Deliveries } from './deliveries.js';
import { DispatchLoop, type LoopOwner } from './dispatch-loop.js';
import type { FeedPlace, RestingReader } from './resting-reader.js';
import { Settlement, type SettlementOwner } from './settlement.js';

/** Taking over more would cost more than a rest saves. */
const restingHeldMax = 200;

/** What a subscription needs to dispatch in every case. A reader has it only while a {@link RestingReader} will not do. */
export class Machinery {
  readonly books: Books;
  readonly settlement: Settlement;
  readonly deliveries: Deliveries;
  readonly loop: DispatchLoop;
  readonly attempts: Attempts;
  readonly #parts: SubscriptionParts;

  constructor(parts: SubscriptionParts, owner: LoopOwner & SettlementOwner, filter: MessageFilter | undefined) {
    this.#parts = parts;
    this.books = new Books(parts.cursor, parts.clock);
    this.settlement = new Settlement(parts, this.books, owner);
    this.deliveries = new Deliveries(parts, this.books, this.settlement);
    this.loop = new DispatchLoop(parts, this.books, this.deliveries, this.settlement, owner);
    this.attempts = new Attempts(parts, this.books, this.deliveries, this.loop);
    if (filter !== undefined) this.loop.filter = filter;
  }

  /** Continues where a reader has rested. Its cursor has to be up to date. */
  takeOver({ consumer, held, leadingCount }: RestingReader, place: FeedPlace): void {
    const dispatcher = new ExclusiveDispatcher();
    dispatcher.add(consumer);
    this.loop.serve(dispatcher);
    const handout = this.books.pending.open(consumer, undefined);
    for (const [index, entry] of held.entries()) this.books.adopt(entry, entry.batchSize, index === 0 ? leadingCount : 0, handout);
    this.loop.takeOver(place);
  }

  /** The reverse, which ends this machinery. Undefined if it knows more than a resting reader could. */
  handOver(consumer: Consumer): { held: Position[]; place: FeedPlace } | undefined {
    const { books, loop } = this;
    const { cursor, log } = this.#parts;
    if (!books.hasOnlyHeldEntries || books.count > restingHeldMax || this.deliveries.chunks !== undefined) return undefined;
    // Something that it has not read yet may be acknowledged.
    if (cursor.backlog !== books.count + log.countBetween(loop.reader.position, log.lastConfirmed)) return undefined;
    const place = loop.handOver();
    return place && { held: books.pending.removeAllOf(consumer), place };
  }

  left(consumer: Consumer, isClean: boolean): void {
    if (consumer.worker === undefined) this.books.holds.takeBack(consumer, { isFailure: !isClean });
    else this.loop.workers.left(consumer, consumer.worker, isClean);
    this.books.disown(consumer);
    this.loop.consumersChanged();
  }

  /** What a worker's cumulative acknowledgement covers while earlier messages may be withheld from it. Undefined if it covers all. */
  heldUpTo(consumer: Consumer, last: MessageIds): MessageIds[] | undefined {
    const { books, loop } = this;
    const isComplete = loop.delayed.nextDueMs === undefined && !books.lanes.isActive && books.waitingCount + books.redelivery.readyCount === 0;
    if (isComplete && comparePositions(last, loop.reader.position) <= 0) return undefined;
    return books.refsHeldBy(consumer).flatMap((ref) => (comparePositions(ref, last) < 0 && books.takesSlot(ref) ? idsOf(ref) : []));
  }

  /** For a terminated topic, as is the next one. */
  isAtEnd(consumer: Consumer): boolean {
    const { books, loop } = this;
    if (!consumer.needsRewind || consumer !== books.dispatcher?.activeConsumer)
      return !loop.isInView && this.#parts.cursor.backlog <= books.entriesHeldBy(consumer);
    return this.#hasReadAll && books.redelivery.count === 0 && !books.lanes.isWaiting;
  }

  hasDeliveredAllTo(consumer: Consumer): boolean {
    this.loop.workers.tellSealedKeys();
    // A worker holds back the keys that wait here.
    const waits = consumer.worker === undefined ? this.books.lanes.isWaiting : this.books.lanes.hasOpen;
    if (this.isAtEnd(consumer)) return true;
    const { activeConsumer = consumer, consumers = [] } = this.books.dispatcher ?? {};
    const isAlone = activeConsumer === consumer && consumers.every((one) => one === consumer || one.heldCount === 0);
    return isAlone && this.books.redelivery.readyCount === 0 && !waits && this.#hasReadAll;
  }

  get #hasReadAll(): boolean {
    const { log } = this.#parts;
    const { position, compacted } = this.loop.reader;
    return !compacted?.covers(position) && log.countBetween(position, log.lastConfirmed) === 0;
  }

  /** What keeps messages from its consumers, with the obstacles that they have reported themselves. */
  explain(undelivered: readonly Obstacle[], earlierCount: number): Obstacle[] {
    const { books } = this;
    const { consumerName: consumer = '', filteredCount = 0 } = books.dispatcher?.activeConsumer ?? {};
    const count = Math.min(filteredCount, this.#parts.cursor.backlog - books.count);
    const filtered: Obstacle[] = count > 0 ? [{ kind: 'outside-key-ranges', consumer, count }] : [];
    // Such messages count as held, but no consumer can acknowledge them.
    const areAllStuck = undelivered.some((one) => one.kind === 'undeliverable' && one.count >= books.heldCount);
    return [...this.#obstacles(earlierCount).filter(({ kind }) => kind !== 'all-delivered' || !areAllStuck), ...filtered, ...undelivered];
  }

  #obstacles(earlierCount: number): Obstacle[] {
    const { books, loop, deliveries } = this;
    const consumers = books.dispatcher?.consumers ?? [];
    const dueMs = books.nextRedeliveryMs;
    const {
      host: { transactions },
      log,
      cursor,
      name,
    } = this.#parts;
    // Without a consumer nothing is read, so the reader never reaches the transaction.
    const isHeldBack = cursor.backlog > 0 && (consumers.length === 0 || isHeld(log, log.next(loop.reader.position)));
    return explain({
      heldBy: isHeldBack ? transactions?.heldBy : undefined,
      reservedBy: transactions?.reserved.get(name)?.anyHolder,
      backlogCount: Math.max(cursor.backlog, loop.isInView ? books.count + 1 : 0),
      earlierCount,
      heldCount: books.heldCount,
      readyCount: books.redelivery.readyCount,
      waitingCount: books.waitingCount,
      nextDueInMs: dueMs === undefined ? undefined : Math.max(0, dueMs - this.#parts.clock.monoMs()),
      unackedMax: deliveries.unackedMax,
      consumers: consumers.map(countersOf),
      handingOver: books.dispatcher?.handingOver?.consumerName,
      keyWaits: (books.dispatcher?.keyWaits?.() ?? []).map(({ holder, ...wait }) => ({ consumer: holder.consumerName, ...wait })),
      awaitedWorkersCount: loop.workers.awaitedCount,
      ...books.lanes.waits,
      delayedCount: loop.delayed.count,
      delayedUntilMs: loop.delayed.nextDueMs,
      deadLetters: { count: books.leavingCount, failure: deliveries.deadLetters?.failure },
      readFailure: loop.reader.failure,
      isWaitingForMemory: loop.reader.isWaitingForMemory,
      rate: loop.throttle.limitedBy,
    });
  }
}
