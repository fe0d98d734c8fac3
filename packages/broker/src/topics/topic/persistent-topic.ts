import { type Position, partitionedTopicOf, type TopicName } from '@daybook/proto';
import type { Timer } from '@daybook/runtime';
import { takeTurn, within } from '@daybook/runtime/internal';
import { isUsersTopic } from '../../cluster/ownership/lookup.ts';
import { defaultRetention } from '../../cluster/policies/ageing.ts';
import { isSubscriptionCreated } from '../../cluster/policies/auto-creation.ts';
import type { DeletionRules } from '../../cluster/policies/deletion-rules.ts';
import { deletionRules } from '../../cluster/policies/deletion-rules.ts';
import { Grants } from '../../cluster/policies/grants.ts';
import type { Policies } from '../../cluster/policies/namespace-policies.ts';
import { isOutdated } from '../../cluster/policies/outdated.ts';
import { effectivePolicies } from '../../cluster/policies/policy-table.ts';
import { replicatorDispatchRate } from '../../cluster/policies/rates.ts';
import { type TopicLimits, topicLimits } from '../../cluster/policies/topic-limits.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import type { SubscriptionExplanation, TopicExplanation } from '../../common/contract/explanation.ts';
import type { Inheritance } from '../../common/contract/scalable-topics.ts';
import type {
  Caller,
  ConsumerSession,
  EndReason,
  InitialPosition,
  LoadedTopic,
  NewSubscription,
  ProducerOptions,
  ProducerSession,
  SeekTarget,
  SubscribeOptions,
  TopicConsumer,
  TopicInternalStats,
  TopicProducer,
  TopicReader,
} from '../../common/contract/topic.ts';
import type { TopicFeature } from '../../common/contract/topic-feature.ts';
import type { TopicStats } from '../../common/contract/topic-stats.ts';
import { isCoordinatorTopic } from '../../common/contract/transactions.ts';
import { afterReconciliation } from '../../common/rules/deletion-hold.ts';
import { activeSegments } from '../../common/rules/segment-layout.ts';
import { Compaction, compactionWantedKey } from '../../features/compaction/compaction.ts';
import { DeadLetterTopic } from '../../features/dead-letters/dead-letter-topic.ts';
import { dismissPatternUsers, joinWithoutLetters } from '../../features/dead-letters/letter-access.ts';
import { type ReplicationHost, remoteClustersOf } from '../../features/replication/replication-host.ts';
import { TopicReplication } from '../../features/replication/topic-replication.ts';
import type { CursorChoice } from '../../features/subscriptions/reading/backlog-size.ts';
import type { RecoveredParticipant } from '../../features/transactions/participant-recovery.ts';
import { whenHoldsLapse } from '../../storage/backup-holds.ts';
import type { Expired } from '../../storage/cursors/acknowledge-range.ts';
import type { Cursor, ManagedLedger } from '../../storage/managed-ledger-api.ts';
import type { StorageCounts } from '../../storage/storage-meter.ts';
import { isReplicatorCursor } from '../../storage/stored-state.ts';
import { type Cut, Delays } from '../base/delays.ts';
import { changeUserProperties, epochKey, isImporting, namedKey } from '../base/log-properties.ts';
import { OldestMessages } from '../base/oldest-messages.ts';
import { OwnPolicies, type SharedPolicies } from '../base/own-policies.ts';
import type { TopicHost } from '../base/topic-host.ts';
import { WaitingMessages } from '../base/waiting-messages.ts';
import { Cancellations } from '../parts/cancellations.ts';
import { subscribeForDeletions } from '../parts/subscribe-compacted.ts';
import { Subscriptions } from '../parts/subscriptions.ts';
import { offloadOwner } from '../parts/topic-offload.ts';
import { TopicTransactions } from '../parts/topic-transactions.ts';
import { storeUnusedTimes } from '../parts/unused-subscriptions.ts';
import type { TopicState } from '../publish/publishing.ts';
import { Publishing } from '../publish/publishing.ts';
import { Ageing } from '../upkeep/ageing.ts';
import { explainSubscription, explainTopic } from './explain-topic.ts';
import { evictBacklogs, freeForQuota } from './free-space.ts';
import { lookAtAges, persistentTopicInternalStats, persistentTopicStats } from './persistent-topic-stats.ts';
import { delaysDeletion, keepsTopic } from './state-in-use.ts';
import { StoredMessages } from './stored-messages.ts';
import { TopicContents } from './topic-contents.ts';
import { followMigration } from './topic-migration.ts';

const subscribingCpuMs = 0.5;

/** How long a request waits for a running expiry check, so that it sees no expired messages. */
const expiryWaitMaxMs = 2000;

/**
 * A topic over a managed ledger: producers append to it, subscriptions read from it.
 *
 * open -> closing (unload: publishes under way are answered, nobody new gets in) -> closed (sessions ended). Loss of the log goes to closed at once. The
 * log is this topic's alone, and ends with it.
 */
export class PersistentTopic extends TopicContents implements LoadedTopic {
  readonly publishing: Publishing;
  readonly transactions: TopicTransactions;
  readonly subscriptions: Subscriptions;
  /** What holds for it; undefined until it is known. */
  effectivePolicies: Readonly<Policies> | undefined;
  readonly delays: Delays;
  readonly oldest: OldestMessages;

  readonly compaction: Compaction;
  readonly deadLetters: DeadLetterTopic;
  readonly cancellations: Cancellations;
  /** In the order in which they close. Replication joins once the topic has a remote cluster. */
  readonly features: TopicFeature[];
  readonly #host: TopicHost;
  readonly #shared: SharedPolicies | undefined;

  readonly #ageing: Ageing;
  readonly #policies: { stop(): void };
  readonly #ownPolicies: OwnPolicies;
  #namespacePolicies: Readonly<Policies> | undefined;
  /** Undefined until it is known what holds; nobody gets in before. */
  #limits: TopicLimits | undefined;
  #whenKnown: (() => void)[] = [];
  /** Defined while the log is held. */
  #holdTimer: Timer | undefined;
  #updatesCount = 0;

  #state: TopicState = 'open';

  /** Over a log that was just opened: nobody listens to it yet. */
  constructor(host: TopicHost, name: TopicName, log: ManagedLedger, recovered?: RecoveredParticipant, shared?: SharedPolicies) {
    super(name, log);
    this.#shared = shared;
    this.#host = host;
    this.#ownPolicies = new OwnPolicies(log, shared, () => this.#applyPolicies());

    this.delays = new Delays({ clock: host.clock, log, cursors: () => this.subscriptions.expiringCursors() });
    this.oldest = new OldestMessages(log, this.delays, () => this.backlogCursors());
    // Field by field: an object that is spread from another one has a hidden class of its own, half a kilobyte for each topic.
    const { clock, logger } = host;
    this.compaction = new Compaction({
      clock,
      logger,
      topicName: name,
      log,
      tombstonesNeededAfter: () => this.subscriptions.tombstonesNeededAfter(),
      olderValuesAmong: shared?.olderValuesAmong,
    });
    const hasDefaultRetention = (): boolean => this.effectivePolicies?.retention_policies === defaultRetention && isUsersTopic(name);
    const waiting = new WaitingMessages({ log, work: { clock, owner: name.tenant }, logger, hasDefaultRetention });
    const subscriptions = new Subscriptions(host, {
      name,
      log,
      inflow: this.inflow,
      compaction: this.compaction,
      waiting,
      first: shared?.firstSubscription,
      expiredOf: (cursor) => this.#expiredOf(cursor),
    });
    this.subscriptions = subscriptions;
    this.#ageing = new Ageing({
      clock,
      logger,
      topicName: name.full,
      log,
      waiting,
      delays: this.delays,
      oldest: this.oldest,
      cursors: () => subscriptions.expiringCursors(),
      expire: (cut) => this.evict(cut),
    });
    const expectsLetters = (): void => dismissPatternUsers(this);
    this.deadLetters = new DeadLetterTopic({ host, name, log, subscriptions, expectsLetters, marked: () => this.#applyPolicies() });
    this.cancellations = new Cancellations(host, this);
    this.transactions = new TopicTransactions(host, this, log, recovered);
    this.publishing = new Publishing(host, this, log, shared);
    this.features = [
      this.transactions,
      this.deadLetters,
      this.cancellations,
      this.compaction,
      ...this.publishing.features,
      subscriptions.indexFeature,
    ];
    if (host.replication !== undefined && [...log.cursors.values()].some(isReplicatorCursor)) this.#addReplication(host.replication);
    this.#watchHolds();
    this.#policies = host.followPolicies(name.namespaceName, (policies) => {
      this.#namespacePolicies = policies;
      this.#applyPolicies();
    });
  }

  get state(): TopicState {
    return this.#state;
  }

  get brokerId(): string {
    return this.#host.brokerId;
  }

  /** What the log wrote and read in the last complete period, and how many copies it keeps. */
  get storageUse(): { readonly counts: Readonly<StorageCounts>; readonly replicasCount: number } {
    return { counts: this.log.meter.lastComplete(this.#host.clock.monoMs()), replicasCount: this.log.options.writeQuorumSize };
  }

  evict(cut: Cut, isChosen: CursorChoice = () => true): void {
    evictBacklogs(this, cut, isChosen, this.#host.logger);
  }

  freeAcknowledged(quota: { isReached: boolean }): Promise<void> {
    return freeForQuota(this, quota);
  }

  /** A backup or export is copying it, or it has just been restored. */
  get isHeld(): boolean {
    return this.#holdTimer !== undefined;
  }

  /** Somebody has created it by name, or has given it policies, properties or grants of its own. */
  get isSetUp(): boolean {
    const hasGrants = this.hasGrants || new Grants(this.#namespacePolicies ?? {}).hasAnyOnTopic(partitionedTopicOf(this.name).full);
    return hasGrants || this.log.properties.has(namedKey) || Object.keys(this.policies).length > 0 || this.properties.size > 0;
  }

  get deletionRules(): DeletionRules {
    const effective = this.effectivePolicies;
    return deletionRules({
      effective,
      isOutdated: this.#ownPolicies.isOutdated || isOutdated(this.#namespacePolicies) || isOutdated(this.#host.brokerPolicies),
      own: this.policies,
      isHeld: this.isHeld,
      hasMessages: this.meteredBytes > 0,
      isInternal: !isUsersTopic(this.name),
      isDeadLetterTopic: this.deadLetters.isExemptFromExpiry,
      awaitsCompactionCursor: this.isCompacted && this.compaction.cursor === undefined,
      hasLastingState: keepsTopic(this) || this.#hasWork || this.log.terminatedAt !== undefined,
      isNamed: this.log.properties.has(namedKey),
    });
  }

  get #hasWork(): boolean {
    return this.#updatesCount > 0 || delaysDeletion(this);
  }

  get isCompacted(): boolean {
    return this.compaction.isWanted(Number(this.effectivePolicies?.compaction_threshold ?? 0));
  }

  get hasGrants(): boolean {
    return new Grants(this.#namespacePolicies ?? {}).hasAnyOnTopic(this.name.full);
  }

  /** It is terminated, retains nothing, and may be deleted for that. A topic that has moved to another cluster stays to say so. */
  get isFinished(): boolean {
    if (this.log.terminatedAt === undefined || this.meteredBytes > 0 || this.connectionsCount > 0 || this.#hasWork) return false;
    return this.publishing.producers.migration === undefined && Number.isFinite(this.deletionRules.finishedTopicMaxMs);
  }

  /** `TOPIC_NOT_PERSISTENT` when nothing is. */
  get storage(): StoredMessages {
    return new StoredMessages(this.#host, this);
  }

  /** Durable when it resolves. */
  async setProperties(change: (properties: Map<string, string>) => void): Promise<void> {
    await this.#update(() => this.log.setProperties((all) => changeUserProperties(all, change)));
  }

  /** What is said for this topic alone, by field. */
  get policies(): Readonly<Record<string, unknown>> {
    return this.#ownPolicies.values;
  }

  /** Durable when it resolves, and holds at once; undefined takes it back: then its namespace's word holds. */
  async setPolicy(key: string, value: unknown, expected?: Readonly<Policies>): Promise<void> {
    await this.#update(() => this.#ownPolicies.set(key, value, expected));
    this.#applyPolicies();
  }

  /** A policy or property prevents deletion as inactive from the start of its write. */
  async #update(write: () => Promise<void>): Promise<void> {
    this.assertOpen();
    this.#updatesCount++;
    await write().finally(() => this.#updatesCount--);
  }

  /** Call after a change of the log's holds. */
  applyHolds(): void {
    if (this.#state !== 'open') return;
    this.#watchHolds();
    this.#ageing.apply(this.deletionRules);
  }

  #watchHolds(): void {
    this.#holdTimer?.cancel();
    this.#holdTimer = whenHoldsLapse(this.#host.clock, this.log, () => this.applyHolds());
  }

  /** Takes over from a parent segment what its producers and readers rely on. */
  async inherit({ isCompacted, producerEpoch, exclusiveProducer, properties = [] }: Inheritance): Promise<void> {
    if (exclusiveProducer !== undefined) this.publishing.access.reserveFor(exclusiveProducer);
    if (!isCompacted && producerEpoch === undefined && properties.length === 0) return;
    await this.log.setProperties((all) => {
      for (const [key, value] of properties) all.getOrInsert(key, value);
      if (isCompacted) all.set(compactionWantedKey, '');
      if (producerEpoch !== undefined) all.set(epochKey, String(Math.max(producerEpoch, Number(all.get(epochKey) ?? -1))));
    });
    this.#applyPolicies();
  }

  #applyPolicies(): void {
    const namespace = this.#namespacePolicies;
    if (namespace === undefined || this.#state !== 'open') return;
    const levels = { broker: this.#host.brokerPolicies, namespace, topic: this.policies };
    const effective = effectivePolicies(levels);
    this.log.options = { ...this.#host.ledgerOptions(effective), hashRange: this.log.options.hashRange };
    if (this.log.offload.isEnabled) this.log.offload.follow(offloadOwner(this, this.log, levels));
    if (this.isLoading) {
      this.#limits = topicLimits(effective);
      this.publishing.applyLoadPolicies(effective, this.#limits, isImporting(this.log.properties));
      this.#replicate(namespace, effective, undefined);
      this.#wakeEntrants();
      return;
    }
    this.effectivePolicies = effective;
    const limits = topicLimits(effective);
    this.delays.isEnabled = limits.isDelaying;
    const rules = this.deletionRules;
    this.#replicate(namespace, effective, rules.ttlMs);
    this.#ageing.apply(rules);
    for (const feature of this.features) feature.applyPolicies?.(effective, () => this.#ageing.apply(this.deletionRules));
    this.#limits = limits;
    this.subscriptions.limit(this.#limits, effective);
    this.publishing.applyPolicies(effective, this.#limits, rules.backlog);
    followMigration(this.#host, this, this.publishing.producers, namespace);
    this.#wakeEntrants();
  }

  #replicate(namespace: Readonly<Policies>, effective: Readonly<Policies>, ttlMs: number | undefined): void {
    const host = this.#host.replication;
    if (host === undefined || isCoordinatorTopic(this.name)) return;
    const isRestoring = this.isLoading && !isImporting(this.log.properties);
    const remotes = isRestoring ? undefined : remoteClustersOf(host.clusterName, namespace, effective);
    if (remotes?.length && this.replication === undefined) this.#addReplication(host);
    this.replication?.apply({ remotes, rate: replicatorDispatchRate(effective), ttlMs });
  }

  #addReplication(host: ReplicationHost): void {
    this.replication = new TopicReplication(host, this, this.log);
    this.features.push(this.replication);
  }

  /** Reads the oldest unacknowledged message, or that of each subscription, so that {@link stats} knows the age, and counts the backlogs in messages. What cannot be read in time has no age, and an estimated count. */
  lookAtAges(waitMaxMs: number, { ofAll }: { ofAll: boolean }): Promise<void> {
    return lookAtAges(this, this.#host.clock, waitMaxMs, ofAll);
  }

  /** Resolves once the policies are known and overdue messages have expired, as after downtime. */
  async policiesApplied(): Promise<void> {
    await this.#knownLimits();
    if (this.#ageing.running !== undefined) await within(this.#host.clock, expiryWaitMaxMs, this.#ageing.running).catch(() => {});
  }

  get isRetentionDue(): boolean {
    return this.#ageing.isDue && this.log.entriesCount > 0;
  }

  /** Brings expiry and the retention boundary up to date. */
  checkAges(): Promise<void> {
    this.#ageing.refresh();
    return this.policiesApplied();
  }

  /** If the messages cannot be read in time, the next check expires them. */
  #expiredOf(cursor: Cursor): Promise<Expired | undefined> | undefined {
    if (!this.#ageing.hasTtl) return undefined;
    return within(this.#host.clock, expiryWaitMaxMs, this.#ageing.expiredOf(cursor)).catch(() => undefined);
  }

  async #knownLimits({ isLoader = false } = {}): Promise<void> {
    this.assertOpen();
    if (this.isLoading && !isLoader) throw topicErrors.BEING_LOADED(this.name.full);
    if (this.#limits === undefined) await new Promise<void>((resolve) => this.#whenKnown.push(resolve));
    this.assertOpen();
  }

  #wakeEntrants(): void {
    for (const wake of this.#whenKnown.splice(0)) wake();
  }

  async addProducer(options: ProducerOptions, session: ProducerSession): Promise<TopicProducer> {
    await this.#knownLimits({ isLoader: options.forwards === 'import' || options.forwards === 'restore' });
    return joinWithoutLetters(this, options.caller, 'produce', () => this.publishing.addProducer(options, session));
  }

  /** `TOPIC_CONSUMER_BUSY` (Exclusive taken, other type connected), `TOPIC_TYPE_DISABLED`, `TOPIC_TOO_MANY_...`. Creates the subscription when it is new. */
  subscribe(options: SubscribeOptions, session: ConsumerSession): Promise<TopicConsumer> {
    return this.#join(options, session, async () => {
      const { subscription, isCompacted, needsDeletions, initial: start } = options;
      const isNew = options.isDurable && this.subscriptions.find(subscription) === undefined;
      if (isNew && !isSubscriptionCreated(this.effectivePolicies ?? {})) throw topicErrors.SUBSCRIPTION_NOT_FOUND(subscription, this.name.full);
      if (isCompacted && needsDeletions && typeof start === 'object')
        return subscribeForDeletions(this, { options, start: start.position, session, clock: this.#host.clock });
      return this.subscriptions.subscribe(isNew ? afterReconciliation(this.effectivePolicies, options) : options, session);
    });
  }

  /** The same for a reader with a window that reads every key of the log. */
  openReader(options: SubscribeOptions, session: ConsumerSession): Promise<TopicReader> {
    return this.#join(options, session, () => this.subscriptions.openReader(options, session));
  }

  async #join<T extends TopicReader>(options: SubscribeOptions, session: ConsumerSession, join: () => Promise<T>): Promise<T> {
    if (!options.hasHadTurn) await takeTurn(this.#host.clock, this.name.tenant, subscribingCpuMs / (options.isDurable ? 1 : 5));
    await this.policiesApplied();
    const account = this.#host.accountOf(this.name.tenant);
    return joinWithoutLetters(this, options.caller, 'consume', () => account?.connect(session, options, join) ?? join());
  }

  /** `TOPIC_SUBSCRIPTION_EXISTS`. */
  async createSubscription(name: string, initial: InitialPosition, _caller?: Caller, how?: NewSubscription): Promise<void> {
    await this.#knownLimits();
    const wanted = afterReconciliation(this.effectivePolicies, { ...how, initial });
    await this.subscriptions.create(name, wanted.initial, wanted);
  }

  /** `TOPIC_SUBSCRIPTION_NOT_FOUND`; `TOPIC_SUBSCRIPTION_IN_USE` unless forced (then its sessions end with `subscription-deleted`). */
  async deleteSubscription(name: string, force: boolean): Promise<void> {
    this.assertOpen();
    await this.subscriptions.delete(name, force);
  }

  /** Moves a subscription, see {@link TopicConsumer.seek}. `TOPIC_SUBSCRIPTION_NOT_FOUND`. */
  async seek(subscription: string, to: SeekTarget, caller?: Caller): Promise<void> {
    this.assertOpen();
    await this.subscriptions.listed(subscription).seek(to);
    this.#host.logger.info({ topic: this.name.full, subscription, to, caller: caller?.address }, 'subscription reset on request');
  }

  /** Begins to keep the last message of each key, for readers that want only those. `TOPIC_COMPACTION_RUNNING`. */
  compact(caller?: Caller): void {
    this.assertOpen();
    this.compaction.start();
    this.#host.logger.info({ topic: this.name.full, caller: caller?.address }, 'compaction started');
  }

  stats(): TopicStats {
    const { clock, figures } = this.#host;
    this.subscriptions.applyFilters();
    return persistentTopicStats(this, figures, { monoMs: clock.monoMs(), wallMs: clock.wallMs() });
  }

  get isSegment(): boolean {
    return this.#shared?.layout !== undefined;
  }

  /** Other segments have taken over its keys. */
  get isSealed(): boolean {
    const layout = this.#shared?.layout;
    const isLast = layout?.isTerminated && activeSegments(layout).some(({ segmentId }) => segmentId === this.name.partition);
    return layout !== undefined && this.log.terminatedAt !== undefined && !isLast;
  }

  /** Why producers and subscriptions wait, if they do. */
  explain(): TopicExplanation {
    return explainTopic(this);
  }

  /** `TOPIC_SUBSCRIPTION_NOT_FOUND`. */
  explainSubscription(name: string): SubscriptionExplanation {
    return explainSubscription(this, name, this.#shared?.layout);
  }

  /** Takes no more messages, for good; resolves with the last one's position, each time. Publishing and new producers fail with `TOPIC_TERMINATED`. */
  terminate(caller?: Caller): Promise<Position> {
    return this.publishing.terminate(caller);
  }

  internalStats(): TopicInternalStats {
    return persistentTopicInternalStats(this, this.log);
  }

  /** What is being published is answered before, as far as that goes quickly; then all sessions end, and everything is durable. */
  async unload(): Promise<void> {
    if (this.#state === 'open') {
      this.#state = 'closing';
      await this.publishing.drain();
      if (this.#state === 'closing') storeUnusedTimes(this, 0);
      this.#end('unloaded', this.#unavailable());
    }
    await this.#closeFeatures();
    await this.log.close();
  }

  async delete(): Promise<void> {
    this.#end('topic-deleted', this.#unavailable());
    await this.#closeFeatures();
    await this.log.delete();
  }

  async #closeFeatures(): Promise<void> {
    for (const feature of this.features) await feature.close?.(this.#unavailable());
  }

  /** Somebody else has it: nothing may be served any more, from this moment on. */
  async abandon(error: Error): Promise<void> {
    this.#end('unloaded', error);
    await Promise.all([this.log.close(), ...this.features.map((feature) => feature.close?.(error))]);
  }

  assertOpen(): void {
    if (this.#state !== 'open') throw this.#unavailable();
  }

  #unavailable(): Error {
    return topicErrors.UNAVAILABLE(this.name.full, 'it is being closed');
  }

  /** The log can no longer be used: the topic closes, and is loaded again on demand. */
  lose(error: Error): void {
    if (this.#state === 'closed') return;
    this.#end('unloaded', error);
    this.#host.lost(this, error);
  }

  #end(reason: EndReason, error: Error): void {
    if (this.#state === 'closed') return;
    this.#state = 'closed';
    this.#policies.stop();
    this.#ownPolicies.stop();
    this.#holdTimer?.cancel();
    this.#ageing.close();
    for (const feature of this.features) feature.stop?.(error);
    this.publishing.producers.migration?.close();
    this.#wakeEntrants();
    this.publishing.failAll(error);
    this.subscriptions.close(reason);
    const { producers } = this.publishing;
    for (const producer of [...producers.list(), ...producers.replicators.values()]) producer.end(reason);
  }
}
