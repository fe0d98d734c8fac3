import type { Position } from '@daybook/proto';
import { OneAtATime } from '@daybook/runtime/internal';
import { noRates } from '../../cluster/policies/message-rate.ts';
import type { Policies } from '../../cluster/policies/namespace-policies.ts';
import { type TopicLimits, topicLimits } from '../../cluster/policies/topic-limits.ts';
import type { TenantAccount } from '../../cluster/quotas/tenant-account.ts';
import type { Account, Accounts } from '../../common/contract/accounts.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import type {
  Caller,
  ConsumerSession,
  EndReason,
  InitialPosition,
  NewSubscription,
  SubscribeOptions,
  TopicReader,
} from '../../common/contract/topic.ts';
import type { TopicFeature } from '../../common/contract/topic-feature.ts';
import type { Inflow } from '../../common/contract/traffic.ts';
import type { MessageFilter } from '../../common/filters/message-filter.ts';
import type { KeySlots, LocalKeys } from '../../common/rules/key-slots.ts';
import { noteLetterTopic } from '../../common/rules/letter-topics.ts';
import { deletedGeneration, recordDeletion } from '../../features/replication/deleted-subscriptions.ts';
import { type Consumer, readsView } from '../../features/subscriptions/base/consumer.ts';
import {
  awaitsFilterKey,
  markAsUsers,
  subscriptionIdOf,
  userMark,
  withNewSubscriptionId,
} from '../../features/subscriptions/base/subscription-id.ts';
import { recordRole, withRole } from '../../features/subscriptions/base/subscription-roles.ts';
import { checkFilterChange, type FilterChange, type FilterSearch } from '../../features/subscriptions/filter-changes.ts';
import { skipCancelled } from '../../features/subscriptions/jobs/cancelled-jobs.ts';
import type { CompactedView } from '../../features/subscriptions/reading/compacted-view.ts';
import { indexKey } from '../../features/subscriptions/reading/index-store.ts';
import type { OpenTransactions, SubscriptionHost } from '../../features/subscriptions/reading/subscription-parts.ts';
import { TailFeed } from '../../features/subscriptions/reading/tail-feed.ts';
import { TopicIndex } from '../../features/subscriptions/reading/topic-index.ts';
import { migrateViewPosition, withBaseline } from '../../features/subscriptions/reading/view-position.ts';
import { copyProperties, generationOf, replicatedMark } from '../../features/subscriptions/replication-role.ts';
import { Subscription } from '../../features/subscriptions/subscription.ts';
import { storedFilter, supersedes, sweptUpTo, wantedFilter } from '../../features/subscriptions/subscription-filter.ts';
import { storeUnusedMs } from '../../features/subscriptions/unused-time.ts';
import { ParticipantState } from '../../features/transactions/participant-state.ts';
import type { Cursor, ManagedLedger } from '../../storage/managed-ledger-api.ts';
import { deadLetterCursor, isBrokersCursor, isSubscriptionCursor, withheldPrefix } from '../../storage/stored-state.ts';
import { skipAborted } from '../../storage/visibility.ts';
import { admitConsumer, admitSubscription, SubscribeRate } from '../base/admission.ts';
import { endsWaiting } from '../base/retention-rule.ts';
import { begun, resolvedStart } from '../base/start-position.ts';
import { Tombstones } from '../base/tombstones.ts';
import type { TopicHost } from '../base/topic-host.ts';
import { admitUserSubscription } from '../base/user-limits.ts';
import type { WaitingMessages } from '../base/waiting-messages.ts';
import { changeFilter } from './consumer-filters.ts';
import { type DispatchRates, dispatchRates } from './dispatch-rates.ts';
import { Readers } from './readers.ts';
import { SharedKeySlots } from './shared-key-slots.ts';
import { type NewCursor, type StartsParts, SubscriptionStarts } from './subscription-starts.ts';
import { SubscriptionTable } from './subscription-table.ts';

/** Subscriptions may be created without a pause. */
const skipRoundsMax = 10;

/** With fewer subscriptions, sharing their reads gains nothing. */
const fanOutMin = 4;

/** What the subscriptions need of their topic. */
export interface SubscriptionsParts extends StartsParts {
  /** What is published. */
  readonly inflow: Inflow;
}

/** Creates and deletes the subscriptions of one topic, and admits their consumers. */
export class Subscriptions extends SubscriptionTable implements SubscriptionHost {
  limits: TopicLimits;
  readonly starts: SubscriptionStarts;
  readonly readers: Readers;
  /** Undefined until the policies are known. */
  #ratesOf: DispatchRates | undefined;
  readonly #host: TopicHost;
  readonly #log: ManagedLedger;
  readonly #parts: SubscriptionsParts;
  /** Names whose cursor is being made or deleted right now. Whoever wants to use one waits, looks again, and acts in the same turn: others have waited, too. */
  #busy: Map<string, Promise<void>> | undefined;
  readonly #tombstones: Tombstones;
  readonly #subscribeRate = new SubscribeRate();
  #feed: TailFeed | undefined;
  #index: TopicIndex | undefined;
  #sweeps: OneAtATime | undefined;
  #isClosed = false;

  constructor(host: TopicHost, parts: SubscriptionsParts) {
    super(parts.name);
    const { log } = parts;
    this.#parts = parts;
    this.starts = new SubscriptionStarts(parts, host.clock);
    this.#host = host;
    this.#log = log;
    this.#tombstones = new Tombstones(host.clock);
    this.readers = new Readers(host, parts, this);
    this.limits = topicLimits(host.brokerPolicies);
    if (log.properties.has(indexKey)) this.#index = this.#newIndex();
    for (const cursor of log.cursors.values()) if (isSubscriptionCursor(cursor)) this.#add(cursor);
  }

  get transactions(): OpenTransactions | undefined {
    const { visibility } = this.#log;
    return visibility instanceof ParticipantState ? visibility : undefined;
  }

  get waiting(): WaitingMessages {
    return this.#parts.waiting;
  }

  get feed(): TailFeed {
    this.#feed ??= new TailFeed({ clock: this.#host.clock, owner: this.topic.tenant }, this.#log, this.readers);
    return this.#feed;
  }

  get accounts(): Accounts {
    return this.#host.accounts;
  }

  get index(): TopicIndex {
    this.#index ??= this.#newIndex();
    return this.#index;
  }

  #newIndex(): TopicIndex {
    const index = new TopicIndex({ work: this.accounts.named(this.topic.tenant), log: this.#log, logger: this.#host.logger });
    if (this.#isClosed) void index.close();
    return index;
  }

  /** Closes the stored index with the topic, if there is one by then. */
  get indexFeature(): TopicFeature {
    return { close: () => this.#index?.close() };
  }

  get hasFanOut(): boolean {
    return this.subscriptionsCount >= fanOutMin;
  }

  get sweeps(): OneAtATime {
    this.#sweeps ??= new OneAtATime();
    return this.#sweeps;
  }

  keySlotsFor(subscription: string, local: LocalKeys): KeySlots | undefined {
    const { clock, logger, others } = this.#host;
    return others && new SharedKeySlots({ clock, logger, others, topic: this.topic, subscription }, local);
  }

  /** Takes out of the backlogs what filters have rejected lately. */
  applyFilters(): void {
    this.#feed?.skipAll();
  }

  get #account(): TenantAccount | undefined {
    return this.#host.accountOf(this.topic.tenant);
  }

  get compactedView(): CompactedView | undefined {
    return this.#parts.compaction.view;
  }

  /** Holds from now on, also for those who are connected: nobody is sent away. */
  limit(limits: TopicLimits, policies: Readonly<Policies>): void {
    this.limits = limits;
    this.#ratesOf = dispatchRates(this.#host, this.topic.tenant, this.#parts.inflow, policies);
    for (const { name, throttle } of this.listMetered()) throttle.rates = this.#ratesOf(name);
    this.wake();
  }

  /** `sparesFollowers`: only a transaction has ended, which the feed handles for those that follow it. */
  wake({ sparesFollowers = false } = {}): void {
    this.#feed?.wake();
    for (const subscription of this) {
      if (!(sparesFollowers && subscription.reader.isFollowing)) subscription.wake();
    }
    this.readers.wake();
  }

  /** The cursors that expiry moves, those of replicators included. */
  expiringCursors(): Cursor[] {
    const expires = ({ name }: Cursor): boolean => name === deadLetterCursor || name.startsWith(withheldPrefix) || !isBrokersCursor(name);
    return [...[...this.#log.cursors.values()].filter(expires), ...this.waiting.backlogs];
  }

  subscribe(options: SubscribeOptions, session: ConsumerSession): Promise<Consumer> {
    return this.#join(options, async () => {
      const consumer = await this.#subscribe(options, session);
      const isInView = readsView(options) && this.compactedView !== undefined;
      const filter = this.find(options.subscription)?.filter;
      if (!options.isDurable && !isInView && this.readers.hasMissed(options.initial, filter)) session.missed?.();
      return consumer;
    });
  }

  openReader(options: SubscribeOptions, session: ConsumerSession): Promise<TopicReader> {
    return this.#join(options, async () => {
      this.#assertOpen();
      this.#admitNew(options);
      const reader = this.readers.open(options, session);
      reader.throttle.rates = this.#ratesOf?.(reader.name) ?? noRates;
      this.#account?.joined(session);
      return reader;
    });
  }

  #join<T>(options: SubscribeOptions, join: () => Promise<T>): Promise<T> {
    this.#subscribeRate.count(this.#host.clock, this.limits, options);
    // A reader's subscription ends with an unload.
    return options.isAdmitted && !options.isDurable ? join() : this.#withinQuota(options.subscription, join);
  }

  #admitNew(options: SubscribeOptions): void {
    const name = options.subscription;
    if (this.#tombstones.has(name)) throw topicErrors.RECENTLY_DELETED(`subscription ${name} of ${this.topic.full}`);
    if (this.findListed(name) !== undefined) throw topicErrors.CONSUMER_BUSY('Exclusive consumer is already connected');
    admitConsumer(this.topic, this, options, undefined);
  }

  /** Runs `use`, which creates the subscription if it is missing, within the tenant's `maxSubscriptions`. */
  #withinQuota<T>(name: string, use: () => Promise<T>): Promise<T> {
    const account = this.byName.has(name) ? undefined : this.#account;
    return account === undefined ? use() : account.addSubscriptions(() => (this.byName.has(name) ? 0 : 1), use);
  }

  async #subscribe(options: SubscribeOptions, session: ConsumerSession): Promise<Consumer> {
    const name = options.subscription;
    const wanted = wantedFilter(this.topic, options);
    for (;;) {
      this.#assertOpen();
      const existing = this.find(name);
      const busy = this.#busy?.get(name);
      if (busy !== undefined) await busy;
      else if (existing === undefined) {
        // A reader's subscription is created and joined in one step, as nothing else would end it.
        const creating = this.#createFor(options, typeof wanted === 'object');
        if (creating !== undefined) await creating;
      } else {
        const filter = wanted === 'none' ? undefined : (wanted ?? existing.filter);
        if (filter?.text === existing.filter?.text) return this.#attach(existing, options, session);
        return this.#attachWith(filter, existing, options, session);
      }
    }
  }

  /** Creates a consumer's subscription, at once unless it is durable. */
  #createFor(options: SubscribeOptions, isFiltered: boolean): Promise<void> | undefined {
    const { subscription: name, caller, initial, isStartUnnamed } = options;
    this.#admitNew(options);
    admitUserSubscription(this.topic, options.caller, name, () => new Set([...this.byName.keys(), ...(this.#busy?.keys() ?? [])]));
    if (options.isDurable) {
      const own = new Map(withRole(new Map(), caller?.role));
      if (caller?.user !== undefined) own.set(userMark, 1n);
      if (isFiltered) own.set(awaitsFilterKey, 1n);
      const wanted = { initial, isStartUnnamed, properties: own, readsView: readsView(options) };
      return this.#whileBusy(name, () => this.#open(name, wanted)).then(() => this.auditCreation(name, caller));
    }
    const { mark, properties } = this.starts.at(initial, readsView(options));
    const own = readsView(options) && typeof initial === 'object' && !options.hasSought ? withBaseline(properties, mark) : properties;
    this.#add(begun(this.#log.openTransientCursor(name, mark, own), initial), initial);
    return undefined;
  }

  /** Moves every durable subscription past this position and calls `trim`, again if one was created meanwhile. A reader is told of the gap instead. */
  async skipAll(upTo: Position, trim: () => Promise<void>): Promise<void> {
    const skipped = new Set<Subscription>();
    const left = (): Subscription[] => this.listDurable().filter((one) => !skipped.has(one));
    for (let round = 0; round < skipRoundsMax; round++) {
      await Promise.all(this.#busy?.values() ?? []);
      for (const subscription of left()) {
        skipped.add(subscription);
        await subscription.skip({ upTo });
      }
      await trim();
      if (this.#log.countBetween(this.#log.beforeFirst, upTo) === 0 || (this.#busy === undefined && left().length === 0)) return;
    }
    throw topicErrors.UNAVAILABLE(this.topic.full, 'new subscriptions keep the messages that its truncation has to delete');
  }

  /** Records a subscription that a client has created by connecting. */
  auditCreation(subscription: string, caller: Caller | undefined): void {
    if (caller?.protocol !== undefined)
      this.#host.audit?.created({ caller, action: 'create-subscription', target: { topic: this.topic.full, subscription } });
  }

  /** `TOPIC_SUBSCRIPTION_EXISTS`. */
  async create(name: string, start: InitialPosition, { isStartUnnamed, isFiltered, isUsersFilter }: NewSubscription = {}): Promise<void> {
    const initial = await resolvedStart(this.#log, start, this.#parts.compaction);
    const properties = new Map<string, bigint>();
    if (isUsersFilter) properties.set(userMark, 1n);
    if (isFiltered) properties.set(awaitsFilterKey, 1n);
    await this.#withinQuota(name, () => this.#create(name, { initial, isStartUnnamed, properties }));
  }

  /** Creates the copy of a remote cluster's replicated subscription, unless it exists, or this generation was deleted here. */
  async createCopy(name: string, generation: number): Promise<void> {
    const isWanted = (): boolean => !this.byName.has(name) && generation > deletedGeneration(this.#log, name);
    if (!isWanted()) return;
    await this.#withinQuota(name, async () => {
      while (this.#busy?.has(name)) await this.#busy.get(name);
      this.#assertOpen();
      if (!isWanted()) return;
      admitSubscription(this.topic, this, name);
      const properties = new Map(copyProperties(generation)).set(awaitsFilterKey, 1n);
      await this.#whileBusy(name, () => this.#open(name, { initial: 'earliest', properties, isCopy: true }));
    });
  }

  /** Creates a subscription of a parent segment. No limit applies: a refusal would stop the split, and with it the producers. */
  inherit(name: string, properties: Cursor['properties']): Promise<void> {
    return this.#create(name, { initial: 'earliest', properties, isCopy: true });
  }

  async #create(name: string, wanted: NewCursor): Promise<void> {
    while (this.#busy?.has(name)) await this.#busy.get(name);
    this.#assertOpen();
    if (this.findListed(name) !== undefined) throw topicErrors.SUBSCRIPTION_EXISTS();
    if (!wanted.isCopy) admitSubscription(this.topic, this, name);
    this.#tombstones.lift(name);
    await this.#whileBusy(name, () => this.#open(name, wanted));
  }

  /** If `id` is given, the subscription is deleted only if it still has that id. */
  async delete(name: string, force: boolean, id?: number): Promise<void> {
    while (this.#busy?.has(name)) await this.#busy.get(name);
    const subscription = this.listed(name);
    if (id !== undefined && id !== subscriptionIdOf(subscription.cursor)) throw topicErrors.SUBSCRIPTION_NOT_FOUND(name, this.topic.full);
    if (subscription.consumers.length > 0) {
      if (!force) throw topicErrors.SUBSCRIPTION_IN_USE();
      // Its clients would come back and make it again before anybody saw that it was gone.
      this.#tombstones.add(name);
    }
    await this.remove(name);
  }

  async remove(name: string): Promise<void> {
    this.readers.find(name)?.activeConsumer.end('subscription-deleted');
    const subscription = this.find(name);
    if (subscription === undefined) return;
    const { cursor } = subscription;
    this.forget(subscription);
    subscription.close('subscription-deleted');
    if (!cursor.isDurable) return;
    await this.#whileBusy(name, async () => {
      try {
        if (endsWaiting(cursor)) await Promise.all([this.waiting.leaving(cursor, this.durableCursors()), this.#parts.first?.forget(name)]);
        else await this.waiting.userLeaving(this.#search(undefined), cursor, !this.hasDurable);
        if (cursor.properties.has(replicatedMark)) await recordDeletion(this.#log, name, generationOf(cursor));
        await this.#log.deleteCursor(withheldPrefix + name, { keepsOnFailure: true });
        await this.#log.deleteCursor(name, { keepsOnFailure: true });
      } catch (error) {
        // Not deleted as far as we know: it must not be gone from sight while it still holds data back.
        this.#tombstones.lift(name);
        const left = this.#log.cursors.get(name);
        if (left !== undefined && !this.#isClosed) this.#add(left);
        throw error;
      }
    });
  }

  abandoned(name: string): void {
    const subscription = this.find(name);
    if (subscription !== undefined) this.forget(subscription);
  }

  close(reason: EndReason): void {
    this.#isClosed = true;
    if (reason === 'unloaded') this.applyFilters();
    this.#feed?.close();
    this.#index?.stop();
    this.readers.close(reason);
    for (const subscription of this.list()) subscription.close(reason);
  }

  #attach(subscription: Subscription, options: SubscribeOptions, session: ConsumerSession): Consumer {
    this.#admit(subscription, options);
    this.#account?.joined(session);
    const { cursor } = subscription;
    // An administrator may have created the subscription.
    if (options.caller?.user !== undefined) markAsUsers(cursor);
    recordRole(cursor, options.caller?.role);
    if (cursor.properties.has(awaitsFilterKey)) cursor.setProperties(new Map([...cursor.properties].filter(([key]) => key !== awaitsFilterKey)));
    storeUnusedMs(cursor, 0);
    // The segment that moves a letter may be pruned, so its successors have to know the topic too.
    if (options.deadLetters !== undefined && this.#log.options.hashRange !== undefined) noteLetterTopic(cursor, options.deadLetters.topic);
    return subscription.addConsumer(options, session);
  }

  /** Changes the subscription's filter first. */
  async #attachWith(
    filter: MessageFilter | undefined,
    subscription: Subscription,
    options: SubscribeOptions,
    session: ConsumerSession,
  ): Promise<Consumer> {
    const { name, cursor } = subscription;
    const conflict = (): Error => topicErrors.CONSUMER_BUSY(`The connected consumers of ${name} have another filter`);
    this.#admit(subscription, options);
    const { consumers, type } = subscription;
    const mayJoin = cursor.isDurable && type === options.type && type !== 'Exclusive';
    if (consumers.length > 0 && !(mayJoin && supersedes(this.topic, options, consumers))) throw conflict();
    if (!cursor.isDurable) {
      subscription.setFilter(filter);
      return this.#attach(subscription, options, session);
    }
    return this.#whileBusy(name, async () => {
      const search = this.#search(this.accounts.ofUser(options.caller));
      await changeFilter({ ...this.#parts, search, siblings: this.#host.siblingFilters }, subscription, filter, options);
      this.#assertOpen();
      if (subscription.isClosed || subscription.filter?.text !== filter?.text) throw conflict();
      return this.#attach(subscription, options, session);
    });
  }

  /** Rejects with `TOPIC_FILTER_DISCARDS`. */
  checkFilterChange(name: string, change: FilterChange): Promise<void> {
    return checkFilterChange(this.#search(undefined), this.get(name), change);
  }

  #search(user: Account | undefined): FilterSearch {
    return { work: { clock: this.#host.clock, owner: this.topic.tenant }, log: this.#log, index: this.index, user };
  }

  #admit(subscription: Subscription, options: SubscribeOptions): void {
    admitConsumer(this.topic, this, options, subscription);
    if (subscription.cursor.isDurable !== options.isDurable) {
      const kind = subscription.cursor.isDurable ? 'Durable' : 'NonDurable';
      throw topicErrors.CONSUMER_BUSY(`${kind} subscription with the same name already exists.`);
    }
  }

  async #open(name: string, wanted: NewCursor): Promise<void> {
    this.openingCount++;
    try {
      const { cursor, initial } = await this.starts.open(name, {
        ...wanted,
        properties: withNewSubscriptionId(wanted.properties, this.#host.random),
      });
      this.#assertOpen();
      this.#add(cursor, initial);
    } finally {
      this.openingCount--;
    }
  }

  /** `initial`: of one that is new. */
  #add(cursor: Cursor, initial?: InitialPosition): void {
    const { clock, random, limits, logger, memory, letterbox } = this.#host;
    const parts = {
      name: cursor.name,
      topicName: this.topic.full,
      partition: this.topic.partition,
      clock,
      random,
      limits,
      logger,
      memory: memory.account(this.topic.tenant),
      letterbox,
      log: this.#log,
      cursor,
      host: this,
    };
    migrateViewPosition(this.#log, cursor);
    skipAborted(this.#log, cursor);
    skipCancelled(cursor);
    const subscription = new Subscription(parts);
    subscription.throttle.rates = this.#ratesOf?.(cursor.name) ?? noRates;
    const filter = cursor.isDurable ? storedFilter(cursor) : undefined;
    if (filter !== undefined) subscription.setFilter(filter, sweptUpTo(cursor));
    if (initial !== undefined) subscription.startedMs = clock.wallMs();
    if (initial === 'latest') subscription.earlierCount = this.#log.countBetween(this.#log.beforeFirst, cursor.markDelete);
    this.remember(subscription);
  }

  async #whileBusy<T>(name: string, work: () => Promise<T>): Promise<T> {
    const done = work();
    const settled = done.then(
      () => {},
      () => {},
    );
    this.#busy ??= new Map();
    this.#busy.set(name, settled);
    try {
      return await done;
    } finally {
      this.#busy?.delete(name);
      if (this.#busy?.size === 0) this.#busy = undefined;
    }
  }

  #assertOpen(): void {
    if (this.#isClosed) throw topicErrors.UNAVAILABLE(this.topic.full, 'it is being closed');
  }
}
