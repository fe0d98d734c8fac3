import type { Position } from '@daybook/proto';
import { comparePositions } from '@daybook/proto';
import type { UndeliverableReport } from '../../../common/contract/topic.ts';
import { countDelivered } from '../../../common/contract/traffic.ts';
import type { MessageFilter, Term } from '../../../common/filters/message-filter.ts';
import type { KeySlots } from '../../../common/rules/key-slots.ts';
import type { StoredEntry } from '../../../storage/managed-ledger-api.ts';
import { positionText } from '../../../storage/managed-ledger-api.ts';
import { isPassed, lastStable } from '../../../storage/visibility.ts';
import type { Consumer } from '../base/consumer.ts';
import type { DecodedEntry } from '../base/decoded-entry.ts';
import { DueTimer, earliest } from '../base/due-timer.ts';
import type { RedeliveryRun } from '../base/ready-messages.ts';
import type { Throttle } from '../base/throttle.ts';
import type { Dispatcher } from '../dispatchers/dispatcher.ts';
import { DelayedDelivery } from '../jobs/delayed-delivery.ts';
import type { Jobs } from '../jobs/jobs.ts';
import { KeyGate } from '../jobs/key-gate.ts';
import { Workers } from '../jobs/workers.ts';
import { CompactedReads } from '../reading/compacted-reads.ts';
import { EntryReader, filteredReadMin } from '../reading/entry-reader.ts';
import { type SubscriptionParts, workOf } from '../reading/subscription-parts.ts';
import type { Follower, TailReader } from '../reading/tail-feed.ts';
import { leaveView } from '../reading/view-position.ts';
import type { Deliveries } from './deliveries.ts';
import { HandOut } from './hand-out.ts';
import { type Redaction, screen } from './screening.ts';
import type { Settlement } from './settlement.ts';

const attemptsBeforeWarning = 4;
/** How long the next active consumer waits for what the former one holds; then it gets that, too. */
const handoverMaxMs = 1000;

export interface LoopOwner {
  readonly throttle: Throttle;
  reportUndeliverable(report: UndeliverableReport): void;
}

/**
 * Reads a subscription's entries and assigns them to its consumers: redeliveries first, then new entries.
 *
 * It reads only what consumers have room for, one read at a time. An entry that finds no room is dropped and read again
 * later, so there is no hidden queue. Nothing runs while nothing is due.
 */
export class DispatchLoop implements TailReader {
  readonly throttle: Throttle;
  readonly #parts: SubscriptionParts;
  readonly #jobs: Jobs;
  readonly #deliveries: Deliveries;
  readonly #settlement: Settlement;
  readonly #owner: LoopOwner;
  readonly delayed: DelayedDelivery;
  readonly #handOut: HandOut;
  readonly reader: EntryReader;
  readonly workers: Workers;
  readonly gate: KeyGate;
  readonly #timer: DueTimer;
  /** Where keys take turns, reads of new entries alternate with the others. */
  #isScanDue = true;

  /** Until when one consumer waits for what this one holds. A worker keeps the jobs that it has begun. */
  #handover: { readonly from: Consumer; readonly dueMs: number | undefined } | undefined;
  /** The consumer that the read position was set for. */
  served: Consumer | undefined;
  #filter: MessageFilter | undefined;
  #follower: Follower | undefined;
  #missedCount = 0;
  #isWakeScheduled = false;
  #isClosed = false;

  constructor(parts: SubscriptionParts, jobs: Jobs, deliveries: Deliveries, settlement: Settlement, owner: LoopOwner) {
    this.#parts = parts;
    this.#jobs = jobs;
    this.#deliveries = deliveries;
    this.#settlement = settlement;
    this.#owner = owner;
    this.#handOut = new HandOut(parts, jobs, deliveries, settlement, this);
    this.throttle = owner.throttle;
    this.delayed = new DelayedDelivery({
      clock: parts.clock,
      bytesMax: parts.limits.delayedBytesMax,
      due: (positions) => this.#due(positions),
      readAgainFrom: (position) => this.readAgainFrom(position),
    });
    this.workers = new Workers(parts, jobs, { changed: () => this.changed(), releaseChunks: (job, holder) => deliveries.releaseChunks(job, holder) });
    this.gate = new KeyGate(parts, jobs, () => this.wake());
    this.#timer = new DueTimer(parts.clock, () => this.#onTimer());
    this.reader = new EntryReader({
      clock: parts.clock,
      log: parts.log,
      start: parts.cursor.markDelete,
      entriesMax: parts.limits.readEntriesMax,
      bytesMax: parts.limits.readBytesMax,
      isAcknowledged: (position) => isPassed(parts.log, parts.cursor, position) && !deliveries.mayEndChunks(position),
      memory: parts.memory,
      host: parts.host,
      received: (entries, run, upTo) => this.#received(entries, run, upTo),
      follow: (after) => this.#follow(after),
      wake: () => this.wake(),
      missed: (count) => this.missed(count),
      failed: () => this.#readFailed(),
    });
  }

  /** Messages that were removed before anybody got them. Nothing is removed that a durable subscription has not passed. */
  get missedCount(): number {
    return this.#parts.cursor.isDurable ? 0 : this.#missedCount + this.reader.removedCount;
  }

  /** True if there are entries to redeliver or to read, and no rate limit or failed read delays them. */
  get hasWork(): boolean {
    const { log } = this.#parts;
    if (this.throttle.untilMs !== undefined || this.reader.retryAtMs !== undefined) return false;
    return (
      this.#jobs.table.ready.size > 0 ||
      this.#jobs.table.lanes.hasOpen ||
      this.gate.isRefilling ||
      this.delayed.isDue ||
      (!this.reader.isFollowing && comparePositions(this.reader.position, lastStable(log)) < 0)
    );
  }

  get filter(): MessageFilter | undefined {
    return this.#filter;
  }

  /** The new filter is applied to all unacknowledged entries. */
  set filter(filter: MessageFilter | undefined) {
    this.#filter = filter;
    this.reader.prepare = filter && ((entries) => screen(workOf(this.#parts), filter, entries, this.#redaction));
    this.#select();
    this.delayed.clear();
    this.rewind();
  }

  #select(): void {
    this.reader.selection = this.#filter && { filter: this.#filter, user: this.#parts.host.accounts.ofUser(this.served?.caller) };
  }

  get #redaction(): Redaction {
    return this.#parts.cursor.isDurable && this.#consumers.some(({ caller }) => caller.protocol === 'binary') ? 'condense' : 'empty';
  }

  /** @internal For the feed, as are the three below. */
  get terms(): readonly Term[] | undefined {
    return this.#filter?.terms;
  }

  skip(after: Position, upTo: Position, ordinal: number): void {
    this.#settlement.passRange(after, upTo);
    this.reader.skipTo(upTo, ordinal);
  }

  take(entries: readonly DecodedEntry[]): boolean {
    const { reader } = this;
    const filter = this.#filter;
    if (!reader.canRead || this.#jobs.table.ready.size > 0) return false;
    if (filter !== undefined && entries.some(({ message }) => message?.metadata.messagesInBatch !== undefined)) return false;
    const count = Math.min(this.#roomCount(), this.#deliveries.newEntriesMax);
    if (count > 0) reader.receiveNew(count < entries.length ? entries.slice(0, count) : entries);
    return reader.position === entries.at(-1)?.position;
  }

  dropped(): void {
    this.reader.stopWaiting();
    this.wake();
  }

  #follow(after: Position): { stop(): void } | undefined {
    const { host } = this.#parts;
    const follower = host.hasFanOut || this.#filter !== undefined ? host.feed.follow(this, after) : undefined;
    this.#follower = follower;
    return follower && { stop: () => this.#leaveFeed() };
  }

  #leaveFeed(): void {
    if (this.#follower !== undefined) this.#parts.host.feed.leave(this.#follower);
    this.#follower = undefined;
  }

  wake(): void {
    if (this.#isWakeScheduled || this.#isClosed) return;
    this.#isWakeScheduled = true;
    this.#parts.clock.endOfTurn(() => {
      this.#isWakeScheduled = false;
      this.#step();
    });
  }

  changed(): void {
    this.arm();
    this.wake();
  }

  /** New entries are read from there on; what the table of jobs has is passed over. */
  readAgainFrom(position: Position): void {
    this.reader.moveTo(position);
    this.wake();
  }

  /** Forgets what was delivered, and reads everything unacknowledged again in order. */
  rewind(): void {
    const consumer = this.served;
    this.#jobs.rewind();
    this.reader.compacted?.close();
    this.reader.compacted = consumer?.readsView
      ? new CompactedReads(this.#parts, { settle: (id) => void this.#settlement.settle(id), outrun: () => this.#outrun() })
      : undefined;
    if (consumer !== undefined) {
      consumer.hasUntracked = false;
      consumer.filteredCount = 0;
    }
    this.readAgainFrom(this.#parts.cursor.markDelete);
  }

  /** A consumer has joined `dispatcher`, which may be of another type than the last one. */
  serve(dispatcher: Dispatcher): void {
    const changesOrder = this.#dispatcher?.isOrdered === !dispatcher.isOrdered;
    if (dispatcher !== this.#dispatcher) this.workers.detachAway();
    this.#jobs.table.serve(dispatcher);
    this.consumersChanged();
    // Ordered types ignore delays. Without a rewind, returned entries would overtake delayed messages or their earlier chunks.
    if (changesOrder && (this.delayed.nextDueMs !== undefined || this.#deliveries.chunks !== undefined)) {
      this.delayed.clear();
      this.rewind();
    }
    this.followActiveConsumer();
  }

  /** The last consumer's limit per key stays, because its jobs may still be running. */
  consumersChanged(): void {
    if (this.#consumers.length === 0) return;
    const limits = this.#consumers.flatMap(({ options }) => options.heldPerKeyMax ?? []);
    if (limits.length > 0) this.keySlots?.setQueues(this.#consumers.flatMap(({ options }) => options.queue ?? []));
    const limit = limits.length === 0 ? undefined : limits.reduce((one, other) => Math.min(one, other));
    this.#jobs.table.lanes.configure(limit, this.#dispatcher?.type !== 'Shared');
  }

  get keySlots(): KeySlots | undefined {
    const { lanes } = this.#jobs.table;
    lanes.slots ??= this.#parts.host.keySlotsFor?.(this.#parts.name, {
      lanes,
      canDeliver: () => this.reader.retryAtMs === undefined && this.#roomCount() > 0,
      whenKnown: () => this.workers.records.whenKnown(),
      wake: () => this.wake(),
    });
    return lanes.slots;
  }

  /** Rewinds if the active consumer has changed and the table of jobs does not tell what it has to get. Returns whether it did. */
  followActiveConsumer(): boolean {
    const active = this.#dispatcher?.activeConsumer ?? this.#consumers[0];
    if (active === undefined || this.#dispatcher?.handingOver !== undefined) return false;
    if (active === this.served && this.reader.isFollowing) return false;
    if (!active.readsView) leaveView(this.#parts.cursor);
    const before = this.served;
    this.served = active;
    if (active !== before) this.#select();
    // Of the ordered consumers, only workers get a delayed message at its time.
    const endsDelays = this.#dispatcher?.isOrdered === true && active.worker === undefined && this.delayed.nextDueMs !== undefined;
    const mustRewind = active !== before && (active.readsView || before?.needsRewind === true || endsDelays);
    if (mustRewind && endsDelays) this.delayed.clear();
    if (mustRewind) this.rewind();
    // A handover does not wait for entries without a slot, such as the chunks of an incomplete message.
    else if (before !== undefined && active !== before && this.#dispatcher?.isOrdered && before.worker?.state.kind !== 'away')
      this.#jobs.takeBack(before, { hasCrashed: false });
    return mustRewind;
  }

  /** True if the compacted view has entries that the subscription has not acknowledged. They are not in the cursor's backlog. */
  get isInView(): boolean {
    return this.reader.compacted?.covers(this.#parts.cursor.markDelete) === true;
  }

  /** Nothing is due while nobody is connected: what waits is looked at when somebody comes. */
  arm(): void {
    const from = this.#dispatcher?.handingOver;
    if (from !== this.#handover?.from) {
      this.#handover = from && { from, dueMs: from.worker === undefined ? this.#parts.clock.monoMs() + handoverMaxMs : undefined };
      if (from !== undefined) this.workers.ask(from, 'handing-over');
    }
    this.#timer.arm(this.#isClosed || this.#consumers.length === 0 ? undefined : this.#nextDueMs());
  }

  recountDelayed(removedCount: number): void {
    this.delayed.prune(
      removedCount,
      (position) => this.#parts.cursor.isAcknowledged(position) || this.#jobs.table.find(position)?.record?.isDue === true,
    );
  }

  close(): void {
    this.#isClosed = true;
    this.workers.close();
    this.gate.close();
    this.reader.close();
    this.reader.compacted?.close();
    this.#timer.arm(undefined);
  }

  get #dispatcher(): Dispatcher | undefined {
    return this.#jobs.table.dispatcher;
  }

  get #consumers(): readonly Consumer[] {
    return this.#dispatcher?.consumers ?? [];
  }

  reportUndeliverable(report: UndeliverableReport): void {
    this.#owner.reportUndeliverable(report);
  }

  missed(count: number): void {
    if (this.#parts.cursor.isDurable) return;
    this.#missedCount += count;
    const { topicName, logger } = this.#parts;
    logger.warn(
      { topic: topicName, subscription: this.#parts.name, missedCount: count },
      'messages were removed before a reader received them: it continues after them',
    );
    for (const { session } of this.#consumers) session.missed?.();
    this.#outrun();
  }

  /** Compacted readers have to rebuild their state. They are closed after the read in progress. */
  #outrun(): void {
    const outrun = this.#consumers.filter(({ options }) => options.isCompacted);
    if (outrun.length === 0) return;
    this.#parts.clock.endOfTurn(() => {
      for (const consumer of outrun) consumer.end('outrun');
    });
  }

  /** What passes within a second is not worth a line. */
  #readFailed(): void {
    const { topicName, logger } = this.#parts;
    const failure = this.reader.failure;
    if (failure?.attempts === attemptsBeforeWarning) {
      const position = positionText(failure.position);
      logger.warn(
        { topic: topicName, subscription: this.#parts.name, position, error: failure.error },
        'a message cannot be read: its subscription waits',
      );
    }
    this.arm();
  }

  /** Starts the next read if there is room for what it brings: given-back messages first, then new ones. */
  #step(): void {
    if (this.#isClosed || !this.reader.canRead) return;
    if (this.#follower !== undefined && this.reader.isFollowing && this.#parts.log.terminatedAt !== undefined)
      this.#parts.host.feed.drop(this.#follower);
    this.followActiveConsumer();
    if (this.#parts.log.terminatedAt !== undefined) this.#tellEnd();
    const roomCount = this.#roomCount();
    if (this.#scan(roomCount) || roomCount === 0) return;
    if (this.delayed.nextDueMs !== undefined) {
      this.delayed.release(this.#jobs.table.ready.size);
      this.arm();
    }
    const run = this.#nextRun(Math.min(roomCount, this.reader.entriesMax));
    this.#isScanDue = true;
    if (run !== undefined) {
      this.reader.readRun(run);
      return;
    }
    const newCount = Math.min(this.#isSparse ? Math.max(roomCount, filteredReadMin) : roomCount, this.#deliveries.newEntriesMax);
    if (newCount > 0) this.reader.readNew(newCount);
  }

  /** Where keys take turns, new entries are read without room too, so that every key is known. True if such a read has begun. */
  #scan(roomCount: number): boolean {
    const isWanted = this.#jobs.table.lanes.isFair && (this.#isScanDue || roomCount === 0) && this.#consumers.length > 0;
    if (!isWanted || this.workers.holdsDeliveries || this.gate.isRestoring || this.#deliveries.newEntriesMax <= 0) return false;
    this.#isScanDue = false;
    this.reader.readNew(this.reader.entriesMax);
    return this.reader.isReading;
  }

  #nextRun(countMax: number): RedeliveryRun | undefined {
    const { ready, lanes } = this.#jobs.table;
    // Entries without a turn go to their lanes, and need no room.
    const run = ready.firstRun(lanes.isFair && this.throttle.rates.length === 0 ? this.reader.entriesMax : countMax);
    if (run !== undefined || !lanes.hasOpen) return run;
    this.gate.giveTurns(Math.min(countMax, Math.max(Number(ready.size === 0), this.#deliveries.newEntriesMax)));
    return ready.firstRun(countMax);
  }

  #tellEnd(): void {
    this.workers.tellSealedKeys();
    const isAcknowledged = this.#parts.cursor.backlog === 0 && !this.isInView;
    for (const consumer of this.#consumers)
      if (isAcknowledged || (consumer.options.hasEndNotice && consumer.hasReceivedAll())) consumer.session.reachedEnd?.();
  }

  /** A rate limit counts on reads that bring no more than was asked for. */
  get #isSparse(): boolean {
    return this.#filter !== undefined && (this.#handOut.hasRejected || this.#filter.terms === undefined) && this.throttle.rates.length === 0;
  }

  /** In entries. */
  #roomCount(): number {
    if (this.workers.holdsDeliveries || this.gate.isRestoring) return 0;
    const { messagesPerEntry } = this.#deliveries;
    return Math.ceil(this.#allow(this.#dispatcher?.countRoom(this.reader.entriesMax * messagesPerEntry) ?? 0) / messagesPerEntry);
  }

  /** Of so many messages that consumers have room for, how many the rates let go out now. */
  #allow(roomCount: number): number {
    const { log } = this.#parts;
    if (roomCount === 0 || this.throttle.rates.length === 0 || (this.#parts.cursor.backlog === 0 && !this.isInView)) return roomCount;
    const allowedCount = this.throttle.allow(roomCount, log.totalBytes / Math.max(1, log.entriesCount * this.#deliveries.messagesPerEntry));
    if (allowedCount === 0) this.arm();
    return allowedCount;
  }

  #received(entries: readonly StoredEntry[], run: RedeliveryRun | undefined, upTo?: Position): void {
    if (this.followActiveConsumer()) return;
    if (this.#wouldOvertake(run) || this.workers.holdsDeliveries || (entries.length > 0 && this.workers.records.store())) {
      this.#flush([]);
      return;
    }
    const touched: Consumer[] = [];
    this.#deliveries.splitCount = 0;
    if (run === undefined) this.#handOut.newEntries(entries, touched, upTo);
    else this.#handOut.again(entries, run, touched);
    this.#flush(touched);
  }

  /** True if earlier messages became ready during the read. A cumulative acknowledgement would skip them. */
  #wouldOvertake(run: RedeliveryRun | undefined): boolean {
    const ready = this.#dispatcher?.isOrdered ? this.#jobs.table.ready.firstRun(1) : undefined;
    return ready !== undefined && (run === undefined || comparePositions(ready.first, run.first) < 0);
  }

  #due(positions: readonly Position[]): void {
    for (const position of positions)
      if (!this.#parts.cursor.isAcknowledged(position) && !this.#jobs.table.has(position)) this.#jobs.table.enqueue(position);
    this.wake();
  }

  #flush(touched: readonly Consumer[]): void {
    for (const consumer of touched) {
      if (consumer.turn !== undefined) {
        countDelivered(consumer.turn.deliveries, this.#parts.clock, consumer.traffics);
        this.throttle.took(consumer.turn.deliveries);
        this.workers.delivered(consumer);
      }
      consumer.flush();
    }
    if (!this.reader.isFollowing || !this.#dispatcher?.isOrdered || this.delayed.count > 0 || touched.some(({ ackTimeoutMs }) => ackTimeoutMs > 0))
      this.arm();
    // Through the event loop, so that a long backlog does not keep everybody else waiting.
    if (!this.reader.isFollowing || this.#jobs.table.ready.size > 0 || this.#jobs.table.lanes.hasOpen) this.wake();
  }

  #nextDueMs(): number | undefined {
    const { retries, deadlines } = this.#jobs.table;
    return earliest(retries.nextMs, deadlines.nextMs, this.delayed.nextCheckMs, this.reader.retryAtMs, this.#handover?.dueMs, this.throttle.untilMs);
  }

  #onTimer(): void {
    const nowMs = this.#parts.clock.monoMs();
    this.#jobs.tick();
    if (this.#handover?.dueMs !== undefined && this.#handover.dueMs <= nowMs) this.#jobs.takeBack(this.#handover.from, { hasCrashed: false });
    this.reader.retry(nowMs);
    this.throttle.untilMs = undefined;
    this.delayed.timerFired();
    this.arm();
    this.#step();
  }
}
