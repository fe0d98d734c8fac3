import { comparePositions, type Position } from '@daybook/proto';
import { invariant } from '@daybook/runtime';
import { topicErrors } from '../../common/contract/errors.ts';
import type { CancelledJob, KnownJob } from '../../common/contract/jobs.ts';
import type {
  ConsumerSession,
  EndReason,
  MessageIds,
  SeekTarget,
  SkipTarget,
  SubscribeOptions,
  SubscriptionType,
  UndeliverableReport,
} from '../../common/contract/topic.ts';
import { countAcknowledged, RateWindow, Traffic } from '../../common/contract/traffic.ts';
import type { MessageFilter } from '../../common/filters/message-filter.ts';
import type { KeySlots } from '../../common/rules/key-slots.ts';
import type { Expired } from '../../storage/cursors/acknowledge-range.ts';
import type { Cursor } from '../../storage/managed-ledger-api.ts';
import { justBefore, keepsTrimmedKey, precedesTrimmed, storesAllBatchesKey } from '../../storage/managed-ledger-api.ts';
import { Consumer, type ConsumerOwner, randomConsumerName } from './base/consumer.ts';
import type { Obstacle } from './base/explain.ts';
import { Throttle } from './base/throttle.ts';
import { Attempts } from './dispatch/attempts.ts';
import { Deliveries } from './dispatch/deliveries.ts';
import { DispatchLoop } from './dispatch/dispatch-loop.ts';
import { FilterSweep } from './dispatch/filter-sweep.ts';
import { beginFilterTrial, filterTrialStart } from './dispatch/filter-trial.ts';
import { Progress } from './dispatch/progress.ts';
import { Settlement } from './dispatch/settlement.ts';
import { TrimmedAcks } from './dispatch/trimmed-acks.ts';
import { Undeliverable } from './dispatch/undeliverable.ts';
import { UnreadCumulativeAcks } from './dispatch/unread-cumulative-acks.ts';
import type { Dispatcher } from './dispatchers/dispatcher.ts';
import { newDispatcher } from './dispatchers/dispatchers.ts';
import type { DelayedDelivery } from './jobs/delayed-delivery.ts';
import { type Finisher, Jobs } from './jobs/jobs.ts';
import { isWorker } from './jobs/workers.ts';
import type { EntryReader } from './reading/entry-reader.ts';
import type { ListedSubscription } from './reading/listed-subscription.ts';
import { SeekTargets } from './reading/seek-targets.ts';
import type { SubscriptionParts } from './reading/subscription-parts.ts';
import { baselineOf } from './reading/view-position.ts';
import { ReplicationRole } from './replication-role.ts';
import { sweptUpTo } from './subscription-filter.ts';
import { storedUnusedMs, storeUnusedMs } from './unused-time.ts';

/** A position in a topic (its cursor), the consumers that share it (its dispatcher), and the jobs between the two. */
export class Subscription implements ConsumerOwner, ListedSubscription {
  readonly name: string;
  readonly cursor: Cursor;
  readonly settlement: Settlement;
  readonly traffic = new Traffic();
  readonly throttle: Throttle;
  lastMarkDeleteAdvancedMs = 0;
  /** Messages that were there before it began at the end; 0 when it did not, or that is not known any more. */
  earlierCount = 0;
  /** When it was created or last moved by a seek. Undefined if neither has happened since its topic was loaded. */
  startedMs: number | undefined;
  expiredCount = 0;
  expireRate: RateWindow | undefined;
  lastExpiredMs = 0;
  readonly #parts: SubscriptionParts;
  readonly #jobs: Jobs;
  readonly #deliveries: Deliveries;
  readonly #loop: DispatchLoop;
  readonly #attempts: Attempts;
  readonly #progress: Progress;
  /** These are created on first use. */
  #unreadAcks: UnreadCumulativeAcks | undefined;
  #undeliverable: Undeliverable | undefined;
  #trimmedAcks: TrimmedAcks | undefined;
  #unusedSinceMs: number;

  #isClosed = false;
  #replicationRole: ReplicationRole | undefined;
  #seekTargets: SeekTargets | undefined;
  #sweep: FilterSweep | undefined;

  constructor(parts: SubscriptionParts) {
    this.name = parts.name;
    this.#parts = parts;
    this.#unusedSinceMs = parts.clock.monoMs() - storedUnusedMs(parts.cursor);
    this.throttle = new Throttle(parts.clock);
    this.cursor = parts.cursor;
    this.#jobs = new Jobs(parts.cursor, parts.clock);
    this.settlement = new Settlement(parts, this.#jobs, this);
    this.#deliveries = new Deliveries(parts, this.#jobs, this.settlement);
    this.#loop = new DispatchLoop(parts, this.#jobs, this.#deliveries, this.settlement, this);
    this.#attempts = new Attempts(parts, this.#jobs, this.#deliveries, this.#loop);
    this.#progress = new Progress(parts, this.#jobs, this.#deliveries, this.#loop);
  }

  get isDurable(): boolean {
    return this.cursor.isDurable;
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
    return this.#jobs.table.ready.size;
  }

  /** Read, and not to be delivered before their time. */
  get delayed(): Pick<DelayedDelivery, 'count' | 'bytesCount'> {
    return this.#loop.delayed;
  }

  /** Delivered by a connected consumer's count: held, or given back and not yet due. */
  get unackedCount(): number {
    return this.consumers.reduce((count, { heldCount, retrying }) => count + heldCount + retrying.count, 0);
  }

  get hasCrashedJobs(): boolean {
    return this.#jobs.table.crashedCount > 0;
  }

  get keySlots(): KeySlots | undefined {
    return this.#loop.keySlots;
  }

  get missedCount(): number {
    return this.#loop.missedCount;
  }

  get undeliverableCount(): number {
    return this.#undeliverable?.count ?? 0;
  }

  /** How many unacknowledged messages one consumer may hold. */
  get unackedPerConsumerMax(): number {
    if (this.#dispatcher?.isOrdered) return Number.POSITIVE_INFINITY;
    const { unackedPerConsumerMax, unackedPerSubscriptionMax } = this.#parts.host.limits;
    return Math.min(unackedPerConsumerMax, unackedPerSubscriptionMax);
  }

  get isBlockedOnUnacked(): boolean {
    return this.consumers.length > 0 && this.#jobs.table.count >= this.#deliveries.unackedMax;
  }

  /** True until it has acknowledged the compacted view that it started with. Expiry would cost it keys that never expire. */
  get isLoadingView(): boolean {
    const end = baselineOf(this.cursor) ?? (this.activeConsumer?.readsView ? this.#parts.host.compactedView?.upTo : undefined);
    return end !== undefined && comparePositions(this.cursor.markDelete, end) < 0;
  }

  /** For how long it has had no consumers, as far as this broker knows: those of a broker that was lost need time to come back. */
  get unusedMs(): number {
    return this.consumers.length > 0 ? 0 : this.#parts.clock.monoMs() - this.#unusedSinceMs;
  }

  get reader(): Pick<EntryReader, 'position' | 'isReading' | 'isReadingAgain' | 'isWaitingForAppend' | 'isFollowing'> {
    return this.#loop.reader;
  }

  /** The entries in the backlog that its filter has rejected lately. Taking them out costs a write. */
  get rejectedCount(): number {
    return this.#sweep?.rejectedCount ?? 0;
  }

  get filter(): MessageFilter | undefined {
    return this.#loop.filter;
  }

  /** Connected consumers attach again, so that the filters of their tokens still apply. `appliedUpTo`: the filter has been applied that far. */
  setFilter(filter: MessageFilter | undefined, appliedUpTo = this.cursor.markDelete): void {
    if (this.#isClosed || filter?.text === this.filter?.text) return;
    this.#loop.filter = filter;
    if (filter?.terms !== undefined) this.#parts.host.index.follow();
    this.#sweepFrom(appliedUpTo);
    for (const consumer of [...this.consumers]) consumer.end('unloaded');
  }

  #sweepFrom(start: Position): void {
    this.#sweep?.close();
    this.#sweep = this.filter && this.cursor.isDurable ? new FilterSweep(this.#parts, this.filter, this.settlement, start) : undefined;
  }

  /** Takes a place; what blocks it from others is free again the moment its consumer closes. `TOPIC_CONSUMER_BUSY`. */
  addConsumer(options: SubscribeOptions, session: ConsumerSession): Consumer {
    invariant(!this.#isClosed, 'consumers are added only to open subscriptions');
    const nowMs = this.#parts.clock.wallMs();
    const consumer = new Consumer({
      owner: this,
      session,
      options,
      consumerName: options.consumerName ?? randomConsumerName(this.#parts.random),
      connectedSinceMs: nowMs,
      // A non-durable subscription ends with its consumer.
      isOnlyOne: options.type === 'Exclusive' && !options.isDurable,
    });
    const { type } = options;
    const dispatcher = this.#dispatcherFor(type);
    if (type === 'Exclusive' && dispatcher.activeConsumer !== undefined) this.#loop.workers.makeWay(consumer, dispatcher.activeConsumer);
    dispatcher.add(consumer);
    if (isWorker(consumer)) this.#loop.workers.joined(consumer);
    this.#loop.serve(dispatcher);
    this.#loop.changed();
    if (options.flow.kind === 'window') this.traffic.lastFlowMs = consumer.traffic.lastFlowMs = nowMs;
    return consumer;
  }

  wake(): void {
    this.#loop.wake();
  }

  settled(): void {
    this.#loop.reader.compacted?.advance();
    this.wake();
  }

  permitted(consumer: Consumer): void {
    if (consumer.isPrefetching && consumer.ackTimeoutMs > 0)
      this.#jobs.table.startPrefetched(consumer, this.#parts.clock.monoMs() + consumer.ackTimeoutMs);
    for (const traffic of consumer.traffics) traffic.lastFlowMs = this.#parts.clock.wallMs();
    this.wake();
  }

  acknowledge(consumer: Consumer, ids: readonly MessageIds[]): void {
    if (this.#isClosed) return;
    consumer.worker?.heard(this.#parts.clock.monoMs());
    const markBefore = this.cursor.markDelete;
    let count = 0;
    // Not delivered here is fine: whoever knows an id of this topic may acknowledge it, and it never comes.
    for (const id of this.withChunks(ids)) count += this.#settle(id, consumer);
    if (count === 0) return;
    this.#countAcknowledged(count, consumer.traffics);
    if (comparePositions(this.cursor.markDelete, markBefore) !== 0) this.lastMarkDeleteAdvancedMs = this.traffic.lastAckedMs;
  }

  #countAcknowledged(count: number, traffics: readonly Traffic[]): void {
    countAcknowledged(count, this.#parts.clock, traffics);
    if (count > 0) this.replicationRole.acknowledged();
  }

  /** Adds the leading chunks to the ids of delivered last chunks. */
  withChunks(ids: readonly MessageIds[]): readonly MessageIds[] {
    return this.#deliveries.chunks?.expand(ids, 'ack') ?? ids;
  }

  /** Everything up to and including this message. An id that is none here has no effect. */
  acknowledgeUpTo(consumer: Consumer, position: MessageIds): void {
    if (this.#isClosed || !this.#isOwn(position)) return;
    const held = consumer.worker && this.#progress.heldUpTo(consumer, position);
    if (held !== undefined) {
      this.acknowledge(consumer, held);
      return;
    }
    const apply = (): void => {
      const count = this.#passDelivered(position);
      if (count > 0) this.#countAcknowledged(count, consumer.traffics);
    };
    if (!this.cursor.isDurable || !UnreadCumulativeAcks.mayHaveChunks(this.#parts, this.#loop.reader.position, position)) {
      apply();
      return;
    }
    this.#unreadAcks ??= new UnreadCumulativeAcks(this.#parts, this.#deliveries);
    this.#unreadAcks.add(position, apply);
  }

  /** A consumer's cumulative acknowledgement. It spares the chunks of messages that end later, which the application has not seen. */
  #passDelivered(id: MessageIds): number {
    const spared = (this.cursor.isDurable && this.#deliveries.chunks?.unfinishedAt(id)) || [];
    let count = 0;
    for (const [index, chunk] of spared.entries()) count += this.#passUpTo(this.#parts.log.previous(chunk), spared[index - 1]);
    return count + this.#passUpTo(id, spared.at(-1));
  }

  #isOwn(position: Position): boolean {
    const { log } = this.#parts;
    const isStored = comparePositions(log.next(log.previous(position)), position) === 0 && comparePositions(position, log.lastConfirmed) <= 0;
    return isStored || this.isOnlyInView(position);
  }

  /** Resolves when every acknowledgement so far survives a failover. */
  async persistAcknowledgements(): Promise<void> {
    if (this.#isClosed) throw topicErrors.UNAVAILABLE(this.#parts.topicName, 'it is being closed');
    const { properties, isDurable } = this.cursor;
    if (isDurable && !properties.has(storesAllBatchesKey)) this.cursor.setProperties(new Map(properties).set(storesAllBatchesKey, 1n));
    await this.#trimmedAcks?.applied();
    if (this.#unreadAcks !== undefined) await this.#unreadAcks.applied;
    await this.cursor.flush();
  }

  /** Applies the acknowledgements of a committed transaction. Durable when it resolves. */
  async commit(acks: readonly { readonly message: MessageIds; readonly isCumulative: boolean }[]): Promise<void> {
    const { properties } = this.cursor;
    if (!properties.has(storesAllBatchesKey) && acks.some(({ message }) => message.batchIndexes !== undefined))
      this.cursor.setProperties(new Map(properties).set(storesAllBatchesKey, 1n));
    let count = 0;
    for (const { message, isCumulative } of acks) {
      if (!isCumulative) count += this.#settle(message);
      else if (this.#isOwn(message)) count += this.#passDelivered(message);
    }
    this.#countAcknowledged(count, [this.traffic]);
    if (this.#trimmedAcks !== undefined) await this.#trimmedAcks.applied();
    await this.cursor.flush();
  }

  /** The transaction that acknowledged these messages has aborted. */
  redeliver(ids: readonly MessageIds[]): void {
    for (const id of ids) {
      this.#attempts.abort(id);
      this.#deliveries.chunks?.reopen(id);
    }
    this.wake();
  }

  reportUndeliverable(report: UndeliverableReport): void {
    this.#undeliverable ??= new Undeliverable(this.cursor);
    // Expiry or a skip may have passed the first chunks of a message. Nobody can use the others then.
    const rest = this.#deliveries.chunks?.restOfCutMessage(this.#parts.log.next(this.cursor.markDelete)) ?? [];
    for (const chunk of rest) this.settlement.settle(chunk);
    if (!report.positions.every((position) => rest.length > 0 && this.cursor.isAcknowledged(position))) this.#undeliverable.add(report);
    // They stay unacknowledged, but no longer fill their holder's window.
    for (const position of report.positions) if (this.#jobs.table.at(position)?.holder) this.#jobs.table.shrink(this.#jobs.table.jobOf(position), 0);
    this.wake();
  }

  /** What is older than an operator or a policy wants is passed. Durable when it resolves, with how many messages there were. */
  async expire(what: MessageIds | Expired): Promise<number> {
    const count = 'ledgerId' in what ? this.#passUpTo(what, undefined, 'expired') : this.settlement.settleRanges(what);
    if (count > 0) {
      this.replicationRole.resign();
      this.#loop.recountDelayed(count);
      this.expiredCount += count;
      this.expireRate ??= new RateWindow();
      this.expireRate.add(this.#parts.clock.monoMs(), count, 0);
      this.lastExpiredMs = this.#parts.clock.wallMs();
    }
    await this.cursor.flush();
    return count;
  }

  get replicationRole(): ReplicationRole {
    this.#replicationRole ??= new ReplicationRole(this.cursor);
    return this.#replicationRole;
  }

  /** Acknowledges what was consumed in another cluster: everything up to here, or only what follows `after`. */
  follow(upTo: Position, after = this.cursor.markDelete): void {
    this.#unusedSinceMs = this.#parts.clock.monoMs();
    storeUnusedMs(this.cursor, 0);
    const count =
      comparePositions(upTo, after) > 0 && !this.#isClosed && this.replicationRole.accepts(upTo) ? this.#passUpTo(upTo, after, 'expired') : 0;
    if (count === 0) return;
    this.replicationRole.resign();
    this.#loop.recountDelayed(count);
  }

  /**
   * Begins there again, whatever was acknowledged. A replay also keeps the unacknowledged messages before the target. Nobody holds
   * anything then; the consumers stay. Durable when it resolves.
   */
  async seek(to: SeekTarget, { isReplay = false } = {}): Promise<void> {
    this.#seekTargets ??= new SeekTargets(this.#parts);
    const number = this.#seekTargets.begin();
    const { start, move } = await this.#parts.host.starts.placeOf(to, this.cursor, isReplay);
    const { log } = this.#parts;
    while (this.cursor.isDurable && log.trimInFlight !== undefined) await log.trimInFlight;
    if (this.#isClosed) throw topicErrors.UNAVAILABLE(this.#parts.topicName, 'it is being closed');
    if (!this.#seekTargets.tryApply(number)) return this.cursor.flush();
    const heldCounts = new Map(this.consumers.map((consumer) => [consumer, consumer.heldCount]));
    this.settlement.cancelSkips();
    this.#loop.delayed.clear();
    this.#deliveries.deadLetters?.forget();
    this.#trimmedAcks?.clear();
    this.#unreadAcks?.clear();
    const from = this.cursor.markDelete;
    this.replicationRole.resign();
    const isDurable = this.#jobs.startOver(() => move(this.cursor));
    if (filterTrialStart(this.cursor) !== undefined) beginFilterTrial(this.cursor, sweptUpTo(this.cursor));
    this.replicationRole.rewound(from);
    this.#loop.rewind();
    this.#sweepFrom(this.cursor.markDelete);
    this.#loop.reader.retry(Number.POSITIVE_INFINITY);
    this.startedMs = this.#parts.clock.wallMs();
    for (const [{ session }, heldCount] of heldCounts) session.repositioned?.(start, heldCount);
    this.#loop.workers.reset([...heldCounts.keys()].filter((consumer) => heldCounts.get(consumer) !== 0));
    await isDurable;
  }

  /** Starts a chunked message at its first chunk. */
  async seekWholeMessage(to: SeekTarget): Promise<void> {
    if (typeof to === 'string' || !('position' in to) || !to.isInclusive || to.position.batchIndexes !== undefined) return this.seek(to);
    this.#seekTargets ??= new SeekTargets(this.#parts);
    const position = await this.#seekTargets.startOf(to.position);
    if (position !== undefined) await this.seek({ ...to, position });
  }

  /** Acknowledges messages on an operator's request. Durable when it resolves, with how many were skipped. */
  async skip(what: SkipTarget): Promise<number> {
    if (this.cursor.backlog > 0) this.replicationRole.resign();
    return await this.#skip(what, 'cancelled');
  }

  async #skip(what: SkipTarget, by?: Finisher): Promise<number> {
    let skippedCount: number;
    if (what === 'all') skippedCount = this.#passUpTo(this.#parts.log.lastConfirmed, undefined, by);
    else if (typeof what === 'number') skippedCount = await this.settlement.skip(what, 'entries');
    else if ('upTo' in what) skippedCount = this.#passUpTo(what.upTo, undefined, by);
    else if ('messagesCount' in what) skippedCount = await this.settlement.skip(what.messagesCount, 'messages');
    else skippedCount = this.settlement.settle(what, by);
    this.#loop.recountDelayed(skippedCount);
    this.#loop.reader.retry(Number.POSITIVE_INFINITY);
    this.wake();
    await this.cursor.flush();
    return skippedCount;
  }

  /** In no particular order. */
  knownJobs(): KnownJob[] {
    return this.#isClosed ? [] : this.#jobs.list();
  }

  get jobCounts(): Jobs['table']['counts'] {
    return this.#jobs.table.counts;
  }

  /** Makes a delayed or retrying job due. Durable when it resolves. */
  async runNow(id: MessageIds, leadingChunks: readonly Position[] = []): Promise<void> {
    if (this.#isClosed) throw topicErrors.UNAVAILABLE(this.#parts.topicName, 'it is being closed');
    const index = id.batchIndexes?.[0];
    for (const ref of [...leadingChunks, { ...id, batch: index === undefined ? undefined : { index, size: id.batchSize ?? 0 } }])
      this.#jobs.runNow(ref);
    this.#loop.recountDelayed(1);
    this.#loop.changed();
    await this.cursor.flush();
  }

  /** Acknowledges one message with its chunks, and tells the worker that runs it. A replicated subscription keeps its lead. Durable when it resolves. */
  async cancel(id: MessageIds, leadingChunks: readonly Position[] = [], beforeSettling?: () => void): Promise<CancelledJob> {
    await this.#loop.workers.records.whenKnown();
    if (this.#isClosed) throw topicErrors.UNAVAILABLE(this.#parts.topicName, 'it is being closed');
    beforeSettling?.();
    const answer = this.#attempts.withdraw(id);
    for (const chunk of [...this.withChunks([id]).slice(0, -1), ...leadingChunks]) this.settlement.settle(chunk);
    const [count, state] = await Promise.all([this.#skip(id), answer]);
    return count === 0 ? 'finished' : state === 'retrying' ? 'waiting' : state;
  }

  get attempts(): Attempts | undefined {
    return this.#isClosed ? undefined : this.#attempts;
  }

  async unsubscribe(consumer: Consumer): Promise<void> {
    if (this.consumers.length > 1) throw topicErrors.SUBSCRIPTION_IN_USE();
    consumer.close();
    // A transient one went with its last consumer.
    if (!this.#isClosed) await this.#parts.host.remove(this.name);
  }

  isAtEnd(consumer: Consumer): boolean {
    return this.#parts.log.terminatedAt !== undefined && this.#progress.isAtEnd(consumer);
  }

  hasDeliveredAllTo(consumer: Consumer): boolean {
    if (this.#parts.log.terminatedAt === undefined) return false;
    this.#loop.workers.tellSealedKeys();
    return this.#progress.hasDeliveredAllTo(consumer);
  }

  hasBacklogFor(consumer: Consumer): boolean {
    return (this.activeConsumer ?? consumer) === consumer && this.#loop.hasWork;
  }

  hasPassed(position: Position): boolean {
    const { markDelete } = this.cursor;
    return this.#loop.isInView ? comparePositions(markDelete, position) >= 0 : comparePositions(this.#parts.log.next(markDelete), position) > 0;
  }

  /** True for a trimmed position that this subscription may have read from the compacted view. */
  isOnlyInView(position: Position): boolean {
    return this.cursor.properties.has(keepsTrimmedKey) && position.entryId >= 0 && precedesTrimmed(this.#parts.log, justBefore(position));
  }

  closed(consumer: Consumer, isClean: boolean): void {
    this.#dispatcher?.remove(consumer);
    if (this.#isClosed) return;
    if (isWorker(consumer)) this.#loop.workers.left(consumer, isClean);
    else {
      this.#jobs.takeBack(consumer, { hasCrashed: !isClean });
      this.#jobs.table.dropHolder(consumer);
    }
    this.#loop.consumersChanged();
    if (this.consumers.length === 0) this.#unusedSinceMs = this.#parts.clock.monoMs();
    if (this.consumers.length === 0 && !this.cursor.isDurable) {
      this.#shutDown();
      this.#parts.host.abandoned(this.name);
      return;
    }
    this.#loop.changed();
  }

  /** Ends all sessions; nothing moves any more. The cursor is left to the topic. */
  close(reason: EndReason): void {
    if (this.#isClosed) return;
    this.#shutDown();
    for (const consumer of [...this.consumers]) consumer.end(reason);
  }

  /** What blocks it right now; empty when it moves. */
  explain(): Obstacle[] {
    const earlierCount = this.traffic.messagesOutCount + this.expiredCount === 0 ? this.earlierCount : 0;
    return this.#progress.explain(this.#undeliverable?.explain() ?? [], earlierCount);
  }

  get #dispatcher(): Dispatcher | undefined {
    return this.#jobs.table.dispatcher;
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

  /** A consumer's acknowledgement. Returns how many messages were unacknowledged. */
  #settle(id: MessageIds, by?: Consumer): number {
    if (!this.isOnlyInView(id) || this.#jobs.table.has(id) || this.cursor.isAcknowledged(id)) return this.settlement.settle(id, by);
    this.#trimmedAcks ??= new TrimmedAcks(this.#parts.host, this.settlement);
    this.#trimmedAcks.add(id);
    return 0;
  }

  /** Returns how many messages of these were unacknowledged. */
  #passUpTo(id: MessageIds, after?: Position, by?: Finisher): number {
    const count = this.settlement.settleUpTo(id, after, by);
    if (comparePositions(this.#loop.reader.position, this.cursor.markDelete) < 0) this.#loop.readAgainFrom(this.cursor.markDelete);

    if (count > 0) this.lastMarkDeleteAdvancedMs = this.#parts.clock.wallMs();
    return count;
  }

  #shutDown(): void {
    this.#isClosed = true;
    this.#loop.close();
    this.#sweep?.close();
    this.#trimmedAcks?.clear();
    this.#unreadAcks?.clear();
    this.#deliveries.deadLetters?.close();
  }
}
