import { comparePositions } from '@daybook/proto';
import type { MessageIds } from '../../../common/contract/topic.ts';
import { idsOf } from '../../../common/payloads/letter-format.ts';
import { isHeld } from '../../../storage/visibility.ts';
import type { Consumer } from '../base/consumer.ts';
import { countersOf, explain, type Obstacle } from '../base/explain.ts';
import type { Jobs } from '../jobs/jobs.ts';
import type { SubscriptionParts } from '../reading/subscription-parts.ts';
import type { Deliveries } from './deliveries.ts';
import type { DispatchLoop } from './dispatch-loop.ts';

/** Answers how far a subscription has got with its messages, and what holds it up. It changes nothing. */
export class Progress {
  readonly #parts: SubscriptionParts;
  readonly #jobs: Jobs;
  readonly #deliveries: Deliveries;
  readonly #loop: DispatchLoop;

  constructor(parts: SubscriptionParts, jobs: Jobs, deliveries: Deliveries, loop: DispatchLoop) {
    this.#parts = parts;
    this.#jobs = jobs;
    this.#deliveries = deliveries;
    this.#loop = loop;
  }

  /** What a worker's cumulative acknowledgement covers while earlier messages may be withheld from it. Undefined if it covers all. */
  heldUpTo(consumer: Consumer, last: MessageIds): MessageIds[] | undefined {
    const { table } = this.#jobs;
    const loop = this.#loop;
    const isComplete = loop.delayed.nextDueMs === undefined && !table.lanes.isActive && table.counts.retrying.count + table.ready.size === 0;
    if (isComplete && comparePositions(last, loop.reader.position) <= 0) return undefined;
    return table.heldBy(consumer).flatMap(({ ref, messagesCount }) => (comparePositions(ref, last) < 0 && messagesCount > 0 ? idsOf(ref) : []));
  }

  /** For a terminated topic, as is the next one. */
  isAtEnd(consumer: Consumer): boolean {
    const { table } = this.#jobs;
    const loop = this.#loop;
    if (!consumer.needsRewind || consumer !== table.dispatcher?.activeConsumer)
      return !loop.isInView && this.#parts.cursor.backlog <= table.countEntriesOf(consumer);
    return this.#hasReadAll && table.counts.retrying.count + table.ready.size === 0 && !table.lanes.isWaiting;
  }

  hasDeliveredAllTo(consumer: Consumer): boolean {
    // The jobs of a worker that does not return will be delivered again.
    if (this.#loop.workers.awaitedCount > 0) return false;
    // A worker holds back the keys that wait here.
    const waits = consumer.worker === undefined ? this.#jobs.table.lanes.isWaiting : this.#jobs.table.lanes.hasOpen;
    if (this.isAtEnd(consumer)) return true;
    const { activeConsumer = consumer, consumers = [] } = this.#jobs.table.dispatcher ?? {};
    const isAlone = activeConsumer === consumer && consumers.every((one) => one === consumer || one.heldCount === 0);
    return isAlone && this.#jobs.table.ready.size === 0 && !waits && this.#hasReadAll;
  }

  get #hasReadAll(): boolean {
    const { log } = this.#parts;
    const { position, compacted } = this.#loop.reader;
    return !compacted?.covers(position) && log.countBetween(position, log.lastConfirmed) === 0;
  }

  /** What keeps messages from its consumers, with the obstacles that they have reported themselves. */
  explain(undelivered: readonly Obstacle[], earlierCount: number): Obstacle[] {
    const { table } = this.#jobs;
    const { consumerName: consumer = '', filteredCount = 0 } = table.dispatcher?.activeConsumer ?? {};
    const count = Math.min(filteredCount, this.#parts.cursor.backlog - table.count);
    const filtered: Obstacle[] = count > 0 ? [{ kind: 'outside-key-ranges', consumer, count }] : [];
    // Such messages count as held, but no consumer can acknowledge them.
    const areAllStuck = undelivered.some((one) => one.kind === 'undeliverable' && one.count >= table.heldCount);
    return [...this.#obstacles(earlierCount).filter(({ kind }) => kind !== 'all-delivered' || !areAllStuck), ...filtered, ...undelivered];
  }

  #obstacles(earlierCount: number): Obstacle[] {
    const { table } = this.#jobs;
    const loop = this.#loop;
    const deliveries = this.#deliveries;
    const consumers = table.dispatcher?.consumers ?? [];
    const dueMs = table.retries.nextMs;
    const { host, log, cursor, name } = this.#parts;
    const { transactions } = host;
    // Without a consumer nothing is read, so the reader never reaches the transaction.
    const isHeldBack = cursor.backlog > 0 && (consumers.length === 0 || isHeld(log, log.next(loop.reader.position)));
    return explain({
      heldBy: isHeldBack ? transactions?.heldBy : undefined,
      reservedBy: transactions?.reserved.get(name)?.anyHolder,
      backlogCount: Math.max(cursor.backlog, loop.isInView ? table.count + 1 : 0),
      earlierCount,
      heldCount: table.heldCount,
      readyCount: table.ready.size,
      waitingCount: table.counts.retrying.count,
      nextDueInMs: dueMs === undefined ? undefined : Math.max(0, dueMs - this.#parts.clock.monoMs()),
      unackedMax: deliveries.unackedMax,
      consumers: consumers.map(countersOf),
      handingOver: table.dispatcher?.handingOver?.consumerName,
      keyWaits: (table.dispatcher?.keyWaits?.() ?? []).map(({ holder, ...wait }) => ({ consumer: holder.consumerName, ...wait })),
      unstoredWorkersCount: loop.workers.records.storingCount,
      awaitedWorkersCount: loop.workers.awaitedCount,
      ...table.lanes.waits,
      delayedCount: loop.delayed.count,
      delayedUntilMs: loop.delayed.nextDueMs,
      deadLetters: { count: table.counts.dead.count, failure: deliveries.deadLetters?.failure },
      readFailure: loop.reader.failure,
      isWaitingForMemory: loop.reader.isWaitingForMemory,
      rate: loop.throttle.limitedBy,
    });
  }
}
