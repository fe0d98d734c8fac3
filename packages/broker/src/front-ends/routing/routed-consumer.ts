import type { Watch } from '@daybook/metadata';
import { type Position, partitionedTopicOf, type TopicName } from '@daybook/proto';
import { within } from '@daybook/runtime/internal';
import type { Failure } from '../../common/contract/dead-letters.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import type { Attempt, Queue, WorkerNotice } from '../../common/contract/jobs.ts';
import type { Delivery, InitialPosition, SeekTarget, SubscribeOptions, UndeliverableReport } from '../../common/contract/topic.ts';
import type { TransactionId } from '../../common/contract/transactions.ts';
import { transactionErrors } from '../../common/contract/transactions.ts';
import { refuseUser } from '../../common/contract/users.ts';
import type { MemoryAccount } from '../../common/memory/fair-budget.ts';
import { evictionReasons } from '../../common/memory/message-memory.ts';
import { beforeAll, positionText } from '../../storage/managed-ledger-api.ts';
import { Refused } from '../shared/error-mapping.ts';
import type { ClientMessageId } from '../shared/message-id-text.ts';
import type { ClientOrigins } from './client-origins.ts';
import { ConsumedTopics } from './consumed-topics.ts';
import type { ConsumerClient } from './consumer-client.ts';
import { ConsumerRoute, type RouteParent } from './consumer-route.ts';
import { DeliveryOrder } from './delivery-order.ts';
import { OpeningOrder } from './history/opening-order.ts';
import { acrossPartitions, findStart, type ReaderStart, type StartSearch } from './history/reader-start.ts';
import { StoredTopic } from './history/stored-topic.ts';
import { MessageSources } from './message-sources.ts';
import { PermitPool } from './permit-pool.ts';
import type { TopicStart } from './reader-position.ts';
import { type Opening, Routes, type RoutesOptions, type RoutesUser } from './routes.ts';
import type { SegmentConsumer } from './segment-set.ts';
import { SubscriptionCommands } from './subscription-commands.ts';
import { whenAtEnd } from './topic-end.ts';
import { type Ending, type PartitionConsumer, type Question, subscriptionDeleted } from './topic-owner.ts';
import { TopicPriorities } from './topic-priorities.ts';
import { WakeRotation } from './wake-rotation.ts';
import { WindowShares } from './window-shares.ts';
import { type ClientReport, type Source, WorkerRoutes } from './worker-routes.ts';

/** The client is paused while so many of its commands wait for an owner. */
const pendingMax = 20_000;
/** Acknowledgements have no response. After a topic's share of this many, a query shows whether its owner keeps up. */
const acknowledgementsPerProbe = 2000;
const acknowledgementsPerProbeMin = 50;
/** How long a closed consumer stays attached to finish an unsubscribe. */
const unsubscribeWaitMaxMs = 5000;
const noStarts: ReaderStart['partitionStarts'] = new Map();

export interface RoutedConsumerOptions extends RoutesOptions {
  readonly subscribe: SubscribeOptions;
  /** For partitions that do not start at `subscribe.initial`. */
  readonly partitionStarts?: ReadonlyMap<number, InitialPosition> | undefined;
  /** Adds to those when it opens. */
  readonly search?: StartSearch | undefined;
  /** Set if the client tracks origins. */
  readonly origins?: ClientOrigins | undefined;
  /** The topics in the order in which they get permits. */
  readonly preferred?: readonly TopicName[] | undefined;
  /** Entries go on to another broker as they are, which reassembles chunked messages. */
  readonly isForPeer?: boolean;
}

/** A consumer or reader of one topic, or of several on any brokers. */
export class RoutedConsumer implements PartitionConsumer, RouteParent, RoutesUser<ConsumerRoute> {
  readonly #options: RoutedConsumerOptions;
  readonly client: ConsumerClient;
  readonly #routes: Routes<ConsumerRoute>;
  /** Undefined for a single topic. */
  readonly #sources: MessageSources<ConsumerRoute> | undefined;
  readonly #topics: ConsumedTopics | undefined;
  /** For cumulative acknowledgements on several partitions. */
  readonly #order: DeliveryOrder | undefined;
  /** For several topics in window flow. */
  readonly #shares: WindowShares | undefined;
  /** For credit flow. */
  readonly #pool: PermitPool | undefined;
  readonly #priorities: TopicPriorities | undefined;
  /** For several topics. */
  readonly #rotation: WakeRotation | undefined;
  /** Set if it differs from the options. */
  #start: ReaderStart | undefined;
  #opening: OpeningOrder | undefined;
  /** For a limit per key on several topics. All routes that attach together share it. */
  #queue: { readonly routes: readonly ConsumerRoute[]; readonly queue: Queue } | undefined;
  #isStarted = false;
  #isClosed = false;
  /** The unsubscribe in flight. Unlike `#isUnsubscribing`, this also covers the check for other consumers. */
  #pendingUnsubscribe: Promise<void> | undefined;
  #isUnsubscribing = false;
  #isPartlyUnsubscribed = false;
  #pendingCount = 0;
  #endWatch: Watch | undefined;

  constructor(options: RoutedConsumerOptions, client: ConsumerClient) {
    this.#options = options;
    this.client = client;
    const { spread, clock } = options;
    const { flow, type } = options.subscribe;
    if (flow.kind === 'credit') this.#pool = new PermitPool(clock, this.writable.bind(this));
    if (spread === undefined) {
      this.#routes = new Routes(options, this);
      return;
    }
    const fixesEarliest = spread.isScalable === true && this.#isDueAll;
    if (options.subscribe.isReader) this.#start = acrossPartitions(this.#readerStart, fixesEarliest);
    const hasRoom = (): boolean => this.isWritable && (this.#pool?.available ?? 1) > 0;
    this.#sources = new MessageSources();
    if (options.preferred && this.#pool) this.#priorities = new TopicPriorities(clock, options.preferred, this.#pool, () => this.#routes.all);
    this.#rotation = new WakeRotation(clock, () => this.#routes.all, hasRoom);
    if (!options.subscribe.isReader && (type === 'Exclusive' || type === 'Failover')) this.#order = new DeliveryOrder();
    if (flow.kind === 'window') this.#shares = new WindowShares(flow.size, clock, () => this.#routes.all);
    this.#topics = new ConsumedTopics(options, spread.topics, this.#asSegmentConsumer());
    this.#routes = new Routes({ ...options, spread: { ...spread, topics: this.#topics } }, this);
  }

  /** @internal For {@link Routes}, as are the four below. */
  get needsEveryTopic(): boolean {
    return false;
  }

  routeTo(topic: TopicName, isLate: boolean): ConsumerRoute {
    const segments = this.#topics?.segmentsOf(topic);
    // A segment joins again after a seek on this connection, which is no change of origin.
    if (isLate && segments !== undefined) this.#options.origins?.forget(topic);
    const route = new ConsumerRoute(topic, this.#startIn(topic, isLate), this);
    for (const { id, isCumulative } of segments?.takeEarlyAcks(topic) ?? []) route[isCumulative ? 'acknowledgeUpTo' : 'acknowledge']([id]);
    return route;
  }

  removed(route: ConsumerRoute): void {
    const { topic } = route;
    this.#sources?.forget(route);
    if (this.subscribe.worker !== undefined) this.notice(route, { kind: 'keys', isFirst: true, added: [], removed: [] });
    this.#order?.forget(topic, { isAfresh: this.#topics?.segmentsOf(topic)?.isWaiting(topic.partition ?? -1) !== true });
  }

  isSegment(topic: TopicName): boolean {
    return this.#topics?.segmentsOf(topic) !== undefined;
  }

  ended(ending: Ending): void {
    this.client.ended(ending);
  }

  get #readerStart(): ReaderStart {
    const { subscribe, partitionStarts = noStarts, search } = this.#options;
    return this.#start ?? { initial: subscribe.initial, partitionStarts, search };
  }

  async #findStart(search: StartSearch, { isOver }: Opening): Promise<void> {
    const { broker, clock, topic, subscribe } = this.#options;
    const { initial, partitionStarts } = this.#readerStart;
    const { order, ids, hasMissed } = await findStart({ broker, caller: subscribe.caller, isOver }, topic, search, subscribe.filter);
    const found = Array.from(ids, ([partition, position]) => [partition, { position, isInclusive: false }] as const);
    this.#start = { initial, partitionStarts: new Map([...found, ...partitionStarts]) };
    if (hasMissed && !(subscribe.isCompacted && 'to' in search)) this.missed();
    if (order === undefined) return;
    const released = (): void => clock.endOfTurn(() => this.writable());
    this.#opening = new OpeningOrder(clock, order, { deliver: (from, deliveries) => this.client.deliver(from, deliveries), released });
  }

  /** A compacted reader does not need every message. */
  get #isDueAll(): boolean {
    return this.subscribe.hasGapNotices === true && !this.subscribe.isCompacted;
  }

  #startIn(topic: TopicName, isLate: boolean): InitialPosition {
    const { origins } = this.#options;
    const { initial, partitionStarts } = this.#readerStart;
    const isFromStart =
      isLate || this.#topics?.isLater(topic) || origins?.isNewPartition(topic) || this.#topics?.segmentsOf(topic)?.isFirstSubscription;
    const start = partitionStarts.get(topic.partition ?? -1) ?? (isFromStart ? 'earliest' : initial);
    // The partition is younger than the reader, which has therefore missed whatever was trimmed from it.
    const isDueAll = start === 'earliest' && this.#isDueAll && (isLate || partitionStarts.size > 0);
    return isDueAll ? { position: beforeAll, isInclusive: false } : start;
  }

  #asSegmentConsumer(): SegmentConsumer {
    const { subscribe } = this.#options;
    const ask = async (route: ConsumerRoute, question: Question): Promise<boolean> => (await route.consumer?.query(question)) === true;
    return {
      ...subscribe,
      starts: () => this.#readerStart.partitionStarts,
      missed: () => this.missed(),
      attached: () => this.#routes.all.map(({ topic }) => topic),
      confirms: ({ full }, question) => {
        const route = this.#routeTo(full);
        return route && ask(route, question).catch(() => false);
      },
    };
  }

  #routeTo(full: string): ConsumerRoute | undefined {
    return this.#routes.all.find(({ topic }) => topic.full === full);
  }

  /** See {@link Routes.open}. */
  async open(how: Opening): Promise<string | undefined> {
    try {
      const { search } = this.#readerStart;
      if (search !== undefined) await this.#findStart(search, how);
      const elsewhere = await this.#routes.open(how);
      for (const segments of this.#topics?.scalable ?? []) await segments.spreadSubscription();
      return elsewhere;
    } catch (error) {
      this.close({ isClean: true });
      throw error;
    }
  }

  /** False: the client should send no commands until it is resumed. One of several topics may move without that. */
  get isReady(): boolean {
    return this.#pendingCount < pendingMax && (this.#sources !== undefined || this.#routes.all[0]?.consumer !== undefined);
  }

  /** Whether the client's message ids are from another origin. Valid once {@link open} has resolved. */
  get isOriginReset(): boolean {
    return this.#options.origins?.isReset(this.#routes.all.length) === true;
  }

  permit(count: number): void {
    if (this.#pool === undefined || count === 0) return;
    this.#pool.add(count);
    if (this.#sources === undefined) {
      this.#routes.all[0]?.consumer?.permit(count);
      return;
    }
    if (this.#priorities !== undefined) {
      this.#priorities.restart();
      return;
    }
    const { all } = this.#routes;
    // A non-persistent topic drops a message that finds no permit.
    const reserved = all.every(({ topic }) => topic.domain === 'persistent') ? this.#pool.reserveForNext(all) : undefined;
    this.writable();
    reserved?.consumer?.writable();
  }

  writable(): void {
    if (this.#rotation === undefined) this.#routes.all[0]?.consumer?.writable();
    else this.#rotation.wake();
  }

  /** `isPartitionOnly`: the client has the message from another connection, which may have delivered in another order. */
  acknowledge(ids: readonly ClientMessageId[], options?: { readonly isCumulative?: boolean; readonly isPartitionOnly?: boolean }): void {
    const { type } = this.#options.subscribe;
    const isCumulative = options?.isCumulative === true;
    if (isCumulative && (type === 'Shared' || type === 'Key_Shared')) throw topicErrors.CUMULATIVE_REFUSED();
    for (const segments of this.#topics?.scalable ?? [])
      for (const id of segments.isPartial ? ids : [])
        if (this.#sources?.sourceOf(id) === undefined) segments.keepIfWaiting(id.partition ?? -1, { id, isCumulative });
    if (!isCumulative) {
      this.#settle(ids, acknowledgeOn);
      return;
    }
    this.#settle(ids, (route, own) => {
      route.acknowledgeUpTo(own);
      for (const id of options?.isPartitionOnly ? [] : own)
        for (const [full, position] of this.#order?.takeBefore(route.topic, id) ?? []) this.#routeTo(full)?.acknowledgeUpTo([position]);
    });
  }

  /** Resolves when the transaction has reserved all of the messages. */
  async acknowledgeIn(
    id: TransactionId,
    ids: readonly ClientMessageId[],
    { isCumulative, isPartitionOnly }: { readonly isCumulative: boolean; readonly isPartitionOnly?: boolean | undefined },
  ): Promise<void> {
    const {
      broker,
      subscribe: { subscription, caller },
    } = this.#options;
    if (caller !== undefined) refuseUser(caller, 'transactions');
    const byRoute = new Map<ConsumerRoute, ClientMessageId[]>();
    for (const message of ids) {
      const [route, other] = this.#sources?.candidates(message, this.#routes.all) ?? this.#routes.all;
      if (route === undefined || other !== undefined)
        throw transactionErrors.CONFLICT(id, positionText(message), 'it was not delivered on this connection');
      byRoute.getOrInsertComputed(route, () => []).push(message);
      for (const [full, position] of (isCumulative && !isPartitionOnly && this.#order?.before(route.topic, message)) || []) {
        const earlier = this.#routeTo(full);
        if (earlier !== undefined) byRoute.set(earlier, [position]);
      }
    }
    await Promise.all(
      Array.from(byRoute, ([route, own]) =>
        broker.transactions.call(route.topic, 'acknowledge', {
          id,
          role: caller?.role,
          subscription,
          isCumulative,
          ids: isCumulative ? own.slice(-1) : route.withChunks(own),
        }),
      ),
    );
  }

  negativeAcknowledge(ids: readonly ClientMessageId[], delayMs?: number, failure?: Failure): void {
    this.#settle(ids, (route, own) => route.negativeAcknowledge(own, delayMs, failure));
  }

  /** See `TopicConsumer.extend`. */
  async extend(id: ClientMessageId, timeoutMs: number, attempt?: Attempt & Source): Promise<boolean> {
    const known = this.#sources === undefined ? this.#routes.all[0] : this.#sources.sourceOf(id);
    const route = known ?? (attempt && new WorkerRoutes(this.#routes.all, this.#sources).routeOf(attempt));
    if (route === undefined && attempt !== undefined) throw new Refused(503, "the message's partition is not attached");
    return (await route?.call((consumer) => consumer.extend?.(id, timeoutMs, attempt))) === true;
  }

  /** Resolves when every owner has handled the commands so far. */
  async sync(): Promise<void> {
    await this.#onAll<unknown>((consumer) => consumer.query('hasBacklog'));
  }

  report(report: ClientReport): void {
    new WorkerRoutes(this.#routes.all, this.#sources).report(report);
  }

  /** For a single topic only. */
  reportUndeliverable(report: UndeliverableReport): void {
    this.#routes.all[0]?.consumer?.reportUndeliverable?.(report);
  }

  /** The client cannot be given this message. A subscription keeps it unacknowledged, and a reader moves on. */
  undeliverable(topic: TopicName, positions: readonly Position[], cause: string, permitsCount: number): void {
    const { logger, subscribe, clock } = this.#options;
    const route = this.#routeTo(topic.full);
    logger.warn({ topic: topic.full, subscription: subscribe.subscription, position: positions.at(-1) }, `a message is not delivered: ${cause}`);
    const entries = route?.withChunks(positions) ?? positions;
    route?.consumer?.reportUndeliverable?.({ positions: entries, cause, isSkipped: !subscribe.isDurable });
    if (!subscribe.isDurable) route?.acknowledge(entries);
    this.missed();
    // The client will not use the permits that the message has taken.
    clock.endOfTurn(() => this.permit(permitsCount));
  }

  /** See {@link StoredTopic.completeIds}. */
  async completeIds(ids: readonly ClientMessageId[]): Promise<ClientMessageId[]> {
    const { broker, subscribe, topic } = this.#options;
    const context = { broker, caller: subscribe.caller, isOver: () => this.#isClosed };
    const attached = this.#routes.all.map((route) => ({ name: route.topic }));
    return (this.#topics?.isMultiTopic ? new StoredTopic(context, attached) : await StoredTopic.of(context, topic)).completeIds(ids);
  }

  /** See {@link SubscriptionCommands.seek}. */
  seek(to: SeekTarget, topicName?: string): Promise<Position | undefined> {
    return this.#pending(this.#routes.all.length, this.#commands.seek(to, topicName));
  }

  /** See {@link SubscriptionCommands.hasGapFrom}. */
  hasGapFrom(to: SeekTarget, topicName?: string): Promise<boolean> {
    return this.#commands.hasGapFrom(to, topicName);
  }

  /** For a single topic only. */
  async resizeWindow(size: number): Promise<number | undefined> {
    return this.#routes.all[0]?.resizeWindow(size);
  }

  /** True if it holds for every topic. */
  query(question: Question): boolean | Promise<boolean> {
    if (this.#topics?.scalable.some(({ isPartial }) => isPartial)) return false;
    const answers = this.#routes.all.map((route) => route.call((consumer) => consumer.query(question)));
    if (answers.every((answer) => typeof answer === 'boolean')) return answers.length > 0 && answers.every(Boolean);
    return this.#pending(answers.length, Promise.allSettled(answers)).then((all) => all.every((one) => one.status === 'fulfilled' && one.value));
  }

  unsubscribe(): Promise<void> {
    this.#pendingUnsubscribe ??= this.#unsubscribe().finally(() => {
      this.#pendingUnsubscribe = undefined;
    });
    return this.#pendingUnsubscribe;
  }

  async #unsubscribe(): Promise<void> {
    this.#topics?.freeze();
    try {
      // A refusal by one topic must not drop the backlog of the others.
      if (this.#routes.all.length > 1 && (await this.hasOtherConsumers())) throw topicErrors.SUBSCRIPTION_IN_USE();
      this.#isUnsubscribing = true;
      await this.#pending(this.#routes.all.length, this.#commands.unsubscribe());
    } catch (error) {
      this.#topics?.thaw();
      throw error;
    } finally {
      this.#isUnsubscribing = false;
    }
    for (const route of this.#routes.all) this.lost(route, subscriptionDeleted(this.#options.subscribe.subscription));
  }

  /** An unsubscribe has deleted the subscription in some topic, to which this consumer does not attach again. */
  get isPartlyUnsubscribed(): boolean {
    return this.#isPartlyUnsubscribed;
  }

  async hasOtherConsumers(): Promise<boolean> {
    return (await this.#onAll((consumer) => consumer.hasOtherConsumers?.())).includes(true);
  }

  close(how?: { readonly isClean: boolean }): void {
    this.#isClosed = true;
    this.#shares?.close();
    this.#endWatch?.stop();
    this.#opening?.close();
    this.#pool?.cancelReservation();
    this.#priorities?.close();
    const closeRoutes = (): void => this.#routes.close(how?.isClean === true);
    // An unsubscribe has no response, so a client may close right after sending it.
    if (this.#pendingUnsubscribe === undefined) closeRoutes();
    else within(this.#options.clock, unsubscribeWaitMaxMs, this.#pendingUnsubscribe).then(closeRoutes, closeRoutes);
  }

  /** Ends it because of an error. */
  fail(error: unknown): void {
    this.#routes.fail(error);
  }

  /** @internal For the routes, as are the public members below. */
  get isWritable(): boolean {
    return !this.#isClosed && this.client.isWritable;
  }

  holdsBack({ topic }: ConsumerRoute): boolean {
    return this.#opening?.holds(topic) === true;
  }

  get joinsChunks(): boolean {
    return this.#options.isForPeer !== true;
  }

  get subscribe(): SubscribeOptions {
    return this.#options.subscribe;
  }

  subscribeOptionsOf(route: ConsumerRoute): SubscribeOptions {
    const { subscribe, spread, origins } = this.#options;
    let { flow } = subscribe;
    if (this.#shares !== undefined) flow = { kind: 'window', size: this.#shares.equalShare };
    else if (spread !== undefined && this.#pool !== undefined) flow = { kind: 'credit', pool: (this.#priorities ?? this.#pool).viewOf(route) };
    return {
      ...subscribe,
      flow,
      isOneOfSeveral: subscribe.isOneOfSeveral || spread !== undefined,
      queue: subscribe.heldPerKeyMax !== undefined && this.#topics?.isMultiTopic ? this.#currentQueue() : subscribe.queue,
      joinsChunks: true,
      origin: origins?.of(route.topic),
      voucher: origins?.voucherFor(route.topic) ?? subscribe.voucher,
    };
  }

  #currentQueue(): Queue {
    const { preferred } = this.#options;
    const routes = this.#routes.all;
    if (this.#queue?.routes === routes) return this.#queue.queue;
    const names = (preferred ?? routes.map(({ topic }) => topic)).filter(({ domain }) => domain === 'persistent');
    const topics = [...new Set(names.map((name) => partitionedTopicOf(name).full))];
    this.#queue = { routes, queue: { topics, isPrioritized: preferred !== undefined } };
    return this.#queue.queue;
  }

  originTold(origin: string, isChanged: boolean): void {
    this.#options.origins?.told(origin, isChanged);
    this.client.originTold?.(origin, isChanged);
  }

  started(): void {
    const { all } = this.#routes;
    if (this.#isStarted || all.findLast(({ start }) => start === undefined)) return;
    this.#isStarted = true;
    this.client.started(all as readonly TopicStart[]);
  }

  attached(consumer: PartitionConsumer): void {
    if (this.#sources === undefined && this.#pool !== undefined && this.#pool.available > 0) consumer.permit(this.#pool.available);
    this.client.resume?.();
  }

  deliver(route: ConsumerRoute, deliveries: readonly Delivery[]): void {
    if (this.#isClosed) return;
    let count = 0;
    for (const { messagesCount } of deliveries) count += messagesCount;
    if (this.#sources !== undefined) this.#sources.delivered(route, deliveries);
    else this.#pool?.take(count);
    this.#order?.delivered(route.topic, deliveries);
    (this.#opening ?? this.client).deliver(route.topic, deliveries);
    this.#shares?.delivered(route, count);
  }

  notice({ topic }: ConsumerRoute, notice: WorkerNotice): void {
    if (!this.#isClosed) this.client.notice?.(topic, notice);
  }

  discard(route: ConsumerRoute, isReset: boolean): void {
    this.#opening?.end();
    const isAttaching = isReset && route.consumer === undefined;
    const waiting = (!isAttaching && this.#topics?.segmentsOf(route.topic)?.rewound(route.topic, { isSeek: isReset })) || [];
    for (const one of waiting.flatMap(({ full }) => this.#routeTo(full) ?? [])) this.#routes.suspend(one);
    let unsentCount = 0;
    for (const topic of [route.topic, ...waiting.filter(({ full }) => full !== route.topic.full)]) {
      unsentCount += this.client.discard(topic, isReset);
      this.#order?.forget(topic, { isAfresh: isReset });
    }
    this.permit(unsentCount);
  }

  missed(): void {
    if (this.#options.subscribe.hasGapNotices) this.client.missed?.();
  }

  reachedEnd(): void {
    if (this.#isClosed || this.#routes.all.findLast(({ isAtEnd }) => !isAtEnd)) return;
    this.#endWatch?.stop();
    if (this.#options.spread === undefined) {
      this.client.reachedEnd?.();
      return;
    }
    this.#endWatch = whenAtEnd(this.#options, this.#routes, () => {
      this.#opening?.end();
      this.client.reachedEnd?.();
    });
  }

  chunkMemory(route: ConsumerRoute, movedBytes: () => number): MemoryAccount {
    const { broker, subscribe } = this.#options;
    const { tenant, full: topic } = route.topic;
    const evict = (): void => {
      broker.memory.noteEviction('reassembling', { tenant, topic, subscription: subscribe.subscription });
      this.lost(route, { kind: 'serviceRestart', reason: `${evictionReasons.reassembling}: connect again` });
    };
    return broker.memory.reassembling.account(tenant, { movedBytes, isPaused: () => false, waitsForProducer: true, evict });
  }

  chunksLost(route: ConsumerRoute, ids: readonly Position[]): void {
    // For a single topic, the pool counts only what was delivered.
    if (this.#sources === undefined) this.#pool?.take(1);
    this.undeliverable(route.topic, ids, 'its chunks are incomplete, or larger than 64 MiB together', 1);
  }

  lost(route: ConsumerRoute, ending: Ending): void {
    const segments = this.#topics?.segmentsOf(route.topic);
    if (segments !== undefined && ending.kind === 'subscriptionDeleted' && !this.#isUnsubscribing) segments.isFrozen = true;
    if (this.#isUnsubscribing && ending.kind === 'subscriptionDeleted') this.#isPartlyUnsubscribed = true;
    else this.#routes.lost(route, ending);
  }

  get #commands(): SubscriptionCommands {
    return new SubscriptionCommands(this.#options, { routes: () => this.#routes.all, topics: this.#topics, sources: this.#sources });
  }

  #settle(ids: readonly ClientMessageId[], act: typeof acknowledgeOn): void {
    const { all } = this.#routes;
    if (this.#sources === undefined) {
      act(all[0] as ConsumerRoute, ids);
      return;
    }
    for (const id of ids) {
      for (const route of this.#sources.settle(id, all)) {
        act(route, [id]);
        if (++route.unprobedCount >= Math.max(acknowledgementsPerProbe / all.length, acknowledgementsPerProbeMin)) this.#probe(route);
      }
    }
  }

  #probe(route: ConsumerRoute): void {
    void this.#pending(route.unprobedCount, Promise.allSettled([route.call((consumer) => consumer.query('isEndOfTopic'))]));
    route.unprobedCount = 0;
  }

  #onAll<T>(request: (consumer: PartitionConsumer) => T | Promise<T>): Promise<T[]> {
    const { all } = this.#routes;
    return this.#pending(all.length, Promise.all(all.map((route) => route.call(request))));
  }

  #pending<T>(count: number, work: Promise<T>): Promise<T> {
    this.#pendingCount += count;
    return work.finally(() => {
      this.#pendingCount -= count;
      this.client.resume?.();
    });
  }
}

function acknowledgeOn(route: ConsumerRoute, ids: readonly ClientMessageId[]): void {
  route.acknowledge(ids);
}
