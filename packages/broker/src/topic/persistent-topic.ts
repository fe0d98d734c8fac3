import { ledgerErrors } from '@daybook/ledger';
import { type EntryId, entryId, type LedgerId, noEntry, type Position, type TopicName } from '@daybook/proto';
import { Grants } from '../auth/grants.js';
import { Compaction } from '../compaction/compaction.js';
import { subscribeCompacted } from '../compaction/subscribe-compacted.js';
import { topicErrors } from '../contract/errors.js';
import type { SubscriptionExplanation, TopicExplanation } from '../contract/explanation.js';
import type {
  Caller,
  CompactionStatus,
  ConsumerSession,
  EndReason,
  InitialPosition,
  MessageFacts,
  MessageIds,
  ProducerOptions,
  ProducerSession,
  ReadEntry,
  SeekTarget,
  SkipTarget,
  SubscribeOptions,
  Topic,
  TopicConsumer,
  TopicInternalStats,
  TopicProducer,
} from '../contract/topic.js';
import type { TopicStats } from '../contract/topic-stats.js';
import { DeadLetterTopic } from '../dead-letters/dead-letter-topic.js';
import type { ManagedAppendListener, ManagedLedger } from '../managed-ledger/managed-ledger-api.js';
import { deadLetterCursor } from '../managed-ledger/managed-ledger-api.js';
import { isSubscriptionCreated } from '../policies/auto-creation.js';
import type { BacklogLimits } from '../policies/backlog-quota.js';
import type { DeletionRules } from '../policies/deletion-rules.js';
import { deletionRules } from '../policies/deletion-rules.js';
import type { Policies } from '../policies/namespace-policies.js';
import { effectivePolicies } from '../policies/policy-table.js';
import { type TopicLimits, topicLimits } from '../policies/topic-limits.js';
import { schemaErrors } from '../schemas/errors.js';
import { EntryDelivery } from '../subscription/consumer.js';
import { reasonsOf } from '../subscription/reasons.js';
import { Inflow } from '../subscription/traffic.js';
import { Ageing } from './ageing.js';
import { AppendRuns } from './append-runs.js';
import { DeduplicationLog, deduplicationSettings } from './deduplication-log.js';
import { ExclusiveAccess } from './exclusive-access.js';
import { explainPublishing } from './explain-publishing.js';
import type { Usage } from './inactive-topics.js';
import { changeUserProperties, epochKey, policiesIn, policiesKey, userProperties } from './log-properties.js';
import { OldestMessages } from './oldest-messages.js';
import { persistentTopicInternalStats, persistentTopicStats } from './persistent-topic-stats.js';
import { type Producer, type ProducerOwner, Producers } from './producers.js';
import { type HeldPublish, type PublishControl, publishControl } from './publish-control.js';
import { startOf } from './start-position.js';
import { StoredMessages } from './stored-messages.js';
import { Subscriptions } from './subscriptions.js';
import type { TopicHost } from './topic-host.js';

/** The position of what was stored before: as Pulsar says it. */
const storedBefore: Position = { ledgerId: -1 as LedgerId, entryId: noEntry };

/** How long an unload waits for publishes under way before it fails them. */
const drainMaxMs = 1000;

/** How long a request waits for a running expiry check, so that it sees no expired messages. */
const expiryWaitMaxMs = 2000;

/**
 * A topic over a managed ledger: producers append to it, subscriptions read from it.
 *
 * open -> closing (unload: publishes under way are answered, nobody new gets in) -> closed (sessions ended). Loss of the log goes to closed at once. The
 * log is this topic's alone, and ends with it.
 */
export class PersistentTopic implements Topic, ProducerOwner, ManagedAppendListener {
  readonly name: TopicName;
  readonly producers = new Producers();
  readonly subscriptions: Subscriptions;
  readonly inflow = new Inflow();
  /** What holds for it; undefined until it is known. */
  effectivePolicies: Readonly<Policies> | undefined;
  readonly oldest: OldestMessages;
  readonly deduplication: DeduplicationLog;
  readonly access: ExclusiveAccess;
  readonly compaction: Compaction;
  readonly deadLetters: DeadLetterTopic;
  readonly #host: TopicHost;
  readonly #log: ManagedLedger;
  readonly #runs = new AppendRuns<Producer>();
  readonly #ageing: Ageing;
  readonly #policies: { stop(): void };
  #namespacePolicies: Readonly<Policies> | undefined;
  /** Undefined until it is known what holds; nobody gets in before. */
  #limits: TopicLimits | undefined;
  #whenKnown: (() => void)[] = [];
  #control: PublishControl | undefined;
  #state: 'open' | 'closing' | 'closed' = 'open';
  #terminating: Promise<Position> | undefined;
  #whenAnswered: (() => void)[] = [];

  /** Over a log that was just opened: nobody listens to it yet. */
  constructor(host: TopicHost, name: TopicName, log: ManagedLedger) {
    this.name = name;
    this.#log = log;
    this.#host = host;
    log.listen(this);
    this.oldest = new OldestMessages(log, () => this.subscriptions.durableCursors());
    this.subscriptions = new Subscriptions(host, name, log, this.inflow);
    // Field by field: an object that is spread from another one has a hidden class of its own, half a kilobyte for each topic.
    const { clock, logger, producerInactiveMs: inactiveMs } = host;
    const { subscriptions } = this;
    this.#ageing = new Ageing({
      clock,
      logger,
      topicName: name.full,
      log,
      cursors: () => subscriptions.expiringCursors(),
      expire: (mark) => subscriptions.evict(mark),
    });
    this.deadLetters = new DeadLetterTopic({ host, name, log, subscriptions, marked: () => this.#applyPolicies() });
    this.compaction = new Compaction({ clock, logger, topicName: name, log, ledgers: host.ledgers });
    this.access = new ExclusiveAccess({
      producers: () => this.producers.list(),
      epoch: () => Number(log.properties.get(epochKey) ?? -1),
      raiseEpoch: () => this.#raiseEpoch(),
    });
    this.deduplication = new DeduplicationLog({
      clock,
      logger,
      topicName: name.full,
      log,
      inactiveMs,
      underWayCount: () => this.#runs.count,
    });
    this.#policies = host.followPolicies(name.namespaceName, (policies) => {
      this.#namespacePolicies = policies;
      this.#applyPolicies();
    });
  }

  get brokerId(): string {
    return this.#host.brokerId;
  }

  get subscriptionNames(): readonly string[] {
    return this.subscriptions.names;
  }

  get lastPosition(): Position {
    return this.#log.lastConfirmed;
  }

  get storageBytes(): number {
    return this.#log.totalBytes;
  }

  /** Connected producers and consumers. */
  get connectionsCount(): number {
    return this.producers.count + this.subscriptions.consumersCount;
  }

  get usage(): Usage {
    const cursors = this.subscriptions.list().map(({ cursor }) => cursor);
    return {
      producersCount: this.producers.count,
      consumersCount: this.subscriptions.consumersCount,
      subscriptionsCount: cursors.length,
      hasBacklog: cursors.some(({ backlog }) => backlog > 0),
      publishedCount: this.inflow.messagesCount,
    };
  }

  get deletionRules(): DeletionRules {
    const effective = this.effectivePolicies;
    const isCompacted = this.compaction.isWanted(Number(effective?.compaction_threshold ?? 0));
    const hasGrants = new Grants(this.#namespacePolicies ?? {}).hasAnyOnTopic(this.name.full);
    return deletionRules({
      effective,
      own: this.policies,
      isDeadLetterTopic: this.#log.cursors.has(deadLetterCursor),
      awaitsCompactionCursor: isCompacted && this.compaction.cursor === undefined,
      hasLastingState:
        isCompacted || hasGrants || this.properties.size > 0 || this.deadLetters.pendingCount > 0 || this.#log.terminatedAt !== undefined,
    });
  }

  get storage(): StoredMessages {
    return new StoredMessages(this.#host, this, this.#log);
  }

  get properties(): ReadonlyMap<string, string> {
    return userProperties(this.#log.properties);
  }

  async setProperties(change: (properties: Map<string, string>) => void): Promise<void> {
    this.#assertOpen();
    await this.#log.setProperties((all) => changeUserProperties(all, change));
  }

  get policies(): Readonly<Record<string, unknown>> {
    return policiesIn(this.#log.properties);
  }

  async setPolicy(field: string, value: unknown): Promise<void> {
    this.#assertOpen();
    await this.#log.setProperties((all) => all.set(policiesKey, JSON.stringify({ ...policiesIn(all), [field]: value })));
    this.#applyPolicies();
  }

  #applyPolicies(): void {
    const namespace = this.#namespacePolicies;
    if (namespace === undefined || this.#state !== 'open') return;
    const effective = effectivePolicies({ broker: this.#host.brokerPolicies, namespace, topic: this.policies });
    this.effectivePolicies = effective;
    const rules = this.deletionRules;
    this.#ageing.apply(rules);
    this.deduplication.apply(deduplicationSettings(effective));
    this.compaction.apply(Number(effective.compaction_threshold ?? 0), () => this.#ageing.apply(this.deletionRules));
    this.#limits = topicLimits(effective);
    this.#log.options = this.#host.ledgerOptions(effective);
    this.subscriptions.limit(this.#limits, effective);
    this.#controlPublishing(effective, rules.backlog);
    this.#wakeEntrants();
  }

  get control(): PublishControl | undefined {
    return this.#control;
  }

  async lookAtAges(waitMaxMs: number, { ofAll }: { ofAll: boolean }): Promise<void> {
    if (waitMaxMs <= 0) return;
    await this.#waitAtMost(
      waitMaxMs,
      this.policiesApplied().then<unknown>(() => (ofAll ? this.oldest.readAll() : this.oldest.publishTimeMs())),
    );
  }

  /** Resolves once the policies are known and overdue messages have expired, as after downtime. */
  async policiesApplied(): Promise<void> {
    await this.#knownLimits();
    if (this.#ageing.running !== undefined) await this.#waitAtMost(expiryWaitMaxMs, this.#ageing.running);
  }

  async #waitAtMost(waitMaxMs: number, work: Promise<unknown>): Promise<void> {
    const stop = new AbortController();
    await Promise.race([work.catch(() => {}), this.#host.clock.sleep(waitMaxMs, stop.signal)]);
    stop.abort();
  }

  #controlPublishing(effective: Readonly<Policies>, backlog: BacklogLimits): void {
    const before = this.#control;
    this.#control = publishControl(
      { effective, backlog, sharedRates: [this.#host.groupRate(effective.resource_group_name)?.publish, this.#host.publishRate] },
      {
        clock: this.#host.clock,
        topicName: this.name.full,
        log: this.#log,
        oldest: this.oldest,
        agePauseMs: this.#host.limits.quotaCheckMs,
        evict: (upTo) => this.subscriptions.evict(upTo),
        cursors: () => this.subscriptions.durableCursors(),
        publish: (held) => this.#publishHeld(held),
      },
    );
    const held = before?.close() ?? [];
    if (this.#control !== undefined) this.#control.adopt(held);
    else for (const one of held) this.#publishHeld(one);
  }

  async #knownLimits(): Promise<TopicLimits> {
    this.#assertOpen();
    if (this.#limits === undefined) await new Promise<void>((resolve) => this.#whenKnown.push(resolve));
    this.#assertOpen();
    return this.#limits as TopicLimits;
  }

  #wakeEntrants(): void {
    for (const wake of this.#whenKnown.splice(0)) wake();
  }

  get payloadBytesMax(): number {
    return this.#limits?.payloadBytesMax ?? Number.POSITIVE_INFINITY;
  }

  get delayMaxMs(): number {
    return this.#limits?.delayMaxMs ?? Number.POSITIVE_INFINITY;
  }

  async addProducer(options: ProducerOptions, session: ProducerSession): Promise<TopicProducer> {
    const { producersMax, isEncryptionRequired, isSchemaEnforced } = await this.#knownLimits();
    if (isEncryptionRequired && !options.isEncrypted) throw topicErrors.ENCRYPTION_REQUIRED(this.name.full);
    if (isSchemaEnforced && !options.hasSchema && (await this.#host.hasSchema(this.name))) throw schemaErrors.REQUIRED(this.name.full);
    await this.deduplication.ready();
    this.#assertOpen();
    this.#assertNotTerminated();
    if (this.producers.count >= producersMax) throw topicErrors.TOO_MANY_PRODUCERS(this.name.full, producersMax);
    this.#control?.quota?.publishing();
    const excess = this.#control?.quota?.excess;
    if (excess !== undefined) throw topicErrors.PRODUCER_OVER_QUOTA(excess.detail);
    const join = (topicEpoch: number | undefined) => {
      this.#assertOpen();
      return this.producers.add({
        owner: this,
        session,
        options,
        makeName: () => this.#host.makeProducerName(),
        connectedSinceMs: this.#host.clock.wallMs(),
        topicName: this.name.full,
        topicEpoch,
      });
    };
    if ((options.accessMode ?? 'Shared') !== 'Shared') return this.access.take(options, join);
    this.access.checkShared();
    return join(undefined);
  }

  left(producer: Producer): void {
    this.deduplication.left(producer.producerName);
    this.access.left(producer);
  }

  async #raiseEpoch(): Promise<number> {
    await this.#log.setProperties((all) => all.set(epochKey, String(Number(all.get(epochKey) ?? -1) + 1)));
    return Number(this.#log.properties.get(epochKey));
  }

  async subscribe(options: SubscribeOptions, session: ConsumerSession): Promise<TopicConsumer> {
    await this.policiesApplied();
    const isNew = options.isDurable && !this.subscriptions.names.includes(options.subscription);
    if (isNew && !isSubscriptionCreated(this.effectivePolicies ?? {})) throw topicErrors.SUBSCRIPTION_NOT_FOUND(options.subscription, this.name.full);
    if (!options.isCompacted) return this.subscriptions.subscribe(options, session);
    return subscribeCompacted(
      { host: this.#host, name: this.name, log: this.#log, compaction: this.compaction, subscriptions: this.subscriptions },
      options,
      session,
    );
  }

  async read(position: Position): Promise<ReadEntry | undefined> {
    const entry = await this.#log.readOne(position);
    return entry && new EntryDelivery(entry);
  }

  peek(subscription: string, number: number): Promise<ReadEntry | undefined> {
    return this.storage.peek(subscription, number);
  }

  async createSubscription(name: string, initial: InitialPosition): Promise<void> {
    await this.#knownLimits();
    await this.subscriptions.create(name, initial);
  }

  async deleteSubscription(name: string, force: boolean): Promise<void> {
    this.#assertOpen();
    await this.subscriptions.delete(name, force);
  }

  async seek(subscription: string, to: SeekTarget, caller?: Caller): Promise<void> {
    this.#assertOpen();
    await this.subscriptions.get(subscription).seek(to);
    this.#host.logger.info({ topic: this.name.full, subscription, to, caller: caller?.address }, 'subscription reset on request');
  }

  async expire(name: string, upTo: MessageIds | { readonly publishTimeMs: number }, caller?: Caller): Promise<void> {
    this.#assertOpen();
    await this.storage.expire(name, upTo, caller);
  }

  async skip(subscription: string, what: SkipTarget, caller?: Caller): Promise<void> {
    this.#assertOpen();
    const skippedCount = await this.subscriptions.get(subscription).skip(what);
    const fields = { topic: this.name.full, subscription, skippedCount, caller: caller?.address };
    this.#host.logger.info(fields, 'messages skipped on request');
  }

  compact(caller?: Caller): void {
    this.#assertOpen();
    this.compaction.start();
    this.#host.logger.info({ topic: this.name.full, caller: caller?.address }, 'compaction started');
  }

  get compactionStatus(): CompactionStatus {
    return this.compaction.status;
  }

  stats(): TopicStats {
    const { clock } = this.#host;
    return persistentTopicStats(this, this.#log, { monoMs: clock.monoMs(), wallMs: clock.wallMs() });
  }

  bytesFrom(initial: InitialPosition): number {
    return this.#log.bytesAfter(startOf(this.#log, initial));
  }

  explain(): TopicExplanation {
    const subscriptions = this.subscriptions.names.map((name) => [name, this.explainSubscription(name)]);
    return {
      publishing: explainPublishing(this.#log, this.#control, this.producers.count),
      subscriptions: Object.fromEntries(subscriptions) as TopicExplanation['subscriptions'],
    };
  }

  explainSubscription(name: string): SubscriptionExplanation {
    const subscription = this.subscriptions.get(name);
    return { backlog: subscription.cursor.backlog, reasons: reasonsOf(subscription.explain()) };
  }

  terminate(caller?: Caller): Promise<Position> {
    this.#terminating ??= this.#terminate(caller).finally(() => {
      this.#terminating = undefined;
    });
    return this.#terminating;
  }

  /** What is under way is answered first: nothing is published after this began, unless it fails. */
  async #terminate(caller: Caller | undefined): Promise<Position> {
    this.#assertOpen();
    this.#control?.release();
    // They came before the end.
    this.#control?.flush();
    if (this.#runs.count > 0) await new Promise<void>((resolve) => this.#whenAnswered.push(resolve));
    this.#assertOpen();
    const isNew = this.#log.terminatedAt === undefined;
    const last = await this.#log.terminate();
    for (const subscription of this.subscriptions.list()) subscription.wake();
    if (isNew)
      this.#host.logger.info({ topic: this.name.full, last, caller: caller?.address }, 'the topic was terminated: it accepts no more messages');
    return last;
  }

  internalStats(): TopicInternalStats {
    return persistentTopicInternalStats(this, this.#log);
  }

  get isFull(): boolean {
    return this.#state !== 'open' || this.#log.isFull || this.#control?.isFull === true;
  }

  onDrain(task: () => void): void {
    // Not open: the sessions are about to be told that it ends.
    if (this.#state !== 'open') return;
    if (this.#log.isFull) this.#log.onDrain(task);
    else if (this.#control !== undefined) this.#control.onDrain(task);
    else this.#host.clock.endOfTurn(task);
  }

  append(producer: Producer, entry: Uint8Array, facts: MessageFacts): void {
    this.#assertNotTerminated();
    if (this.#control === undefined || this.#control.admit(producer, entry, facts)) this.#publish(producer, entry, facts);
  }

  withdraw(producer: Producer, unansweredCount: number): boolean {
    return this.#control?.withdraw(producer, unansweredCount) === true;
  }

  /** Whoever published it may be gone meanwhile: then nobody knows of it. */
  #publishHeld({ producer, entry, facts }: HeldPublish): void {
    if (!producer.isClosed) this.#publish(producer, entry, facts);
  }

  #publish(producer: Producer, entry: Uint8Array, facts: MessageFacts): void {
    const { messagesInBatch = 1 } = facts;
    if (this.deduplication.isDuplicate(facts)) {
      this.#runs.pushDuplicate(producer);
      // Behind what is under way, and never from inside `publish`.
      if (this.#runs.count === 0) this.#host.clock.endOfTurn(() => this.#answer(0));
    } else {
      this.#store(entry);
      this.#control?.published(messagesInBatch, entry.length);
      this.#runs.push(producer);
      this.deduplication.published(facts);
    }
    this.inflow.add(messagesInBatch, entry.length);
    producer.inflow.add(messagesInBatch, entry.length);
  }

  #store(entry: Uint8Array): void {
    try {
      this.#log.append(entry);
    } catch (error) {
      // About this entry alone: whoever published it is told, everybody else goes on.
      if (ledgerErrors.TOO_LARGE.is(error)) throw error;
      // Answered in its turn with everything else that is under way, and never from inside `publish`.
      this.#host.clock.endOfTurn(() => this.#lose(error instanceof Error ? error : new Error(String(error))));
    }
  }

  appended(ledgerId: LedgerId, first: EntryId, count: number): void {
    if (this.#state !== 'closed') this.deduplication.stored(count);
    this.#answer(count, { ledgerId, entryId: first });
  }

  /** The oldest `count` publishes under way are stored from `first` on; those in between and behind them were stored before. */
  #answer(count: number, first?: Position): void {
    const monoMs = this.#host.clock.monoMs();
    this.inflow.settle(monoMs);
    if (this.#state === 'closed') return;
    this.#runs.shift(count, (producer, runCount, offset) => {
      producer.inflow.settle(monoMs);
      if (producer.isClosed) return;
      if (offset === undefined || first === undefined) producer.session.published(storedBefore, runCount);
      else producer.session.published({ ledgerId: first.ledgerId, entryId: entryId(first.entryId + offset) }, runCount);
    });
    this.#checkDrained();
  }

  failed(count: number, error: Error): void {
    if (this.#state === 'closed') return;
    if (this.deduplication.isEnabled) {
      // They may be stored all the same, and only who opens the log again can tell.
      this.#lose(error);
      return;
    }
    this.#failRuns(count, error);
    this.#checkDrained();
  }

  fenced(error: Error): void {
    this.#lose(error);
  }

  /** What is being published is answered before, as far as that goes quickly; then all sessions end, and everything is durable. */
  async unload(): Promise<void> {
    if (this.#state === 'open') {
      this.#state = 'closing';
      for (const held of this.#control?.close() ?? []) this.#publishHeld(held);
      if (this.#runs.count > 0) await this.#drain();
      this.deduplication.close({ isClean: true });
      this.#end('unloaded', this.#unavailable());
    }
    await this.compaction.close('unloaded');
    await this.#log.close();
  }

  async delete(): Promise<void> {
    this.#end('topic-deleted', this.#unavailable());
    await this.compaction.close('topic-deleted');
    await this.#log.delete();
  }

  /** Somebody else has it: nothing may be served any more, from this moment on. */
  async abandon(error: Error): Promise<void> {
    this.#end('unloaded', error);
    await Promise.all([this.#log.close(), this.compaction.close('unloaded')]);
  }

  #assertOpen(): void {
    if (this.#state !== 'open') throw this.#unavailable();
  }

  #assertNotTerminated(): void {
    if (this.#terminating !== undefined || this.#log.terminatedAt !== undefined) throw topicErrors.TERMINATED(this.name.full);
  }

  #unavailable(): Error {
    return topicErrors.UNAVAILABLE(this.name.full, 'it is being closed');
  }

  #drain(): Promise<void> {
    return new Promise((resolve) => {
      const timer = this.#host.clock.after(drainMaxMs, resolve);
      this.#whenAnswered.push(() => {
        timer.cancel();
        resolve();
      });
    });
  }

  #checkDrained(): void {
    if (this.#runs.count > 0 || this.#whenAnswered.length === 0) return;
    for (const task of this.#whenAnswered.splice(0)) task();
  }

  #lose(error: Error): void {
    if (this.#state === 'closed') return;
    this.#end('unloaded', error);
    this.#host.lost(this, error);
  }

  #end(reason: EndReason, error: Error): void {
    if (this.#state === 'closed') return;
    this.#state = 'closed';
    this.#policies.stop();
    this.#ageing.close();
    this.deadLetters.close();
    for (const { producer } of this.#control?.close() ?? []) if (!producer.isClosed) producer.session.publishFailed(1, error);
    this.#wakeEntrants();
    this.deduplication.close({ isClean: false });
    this.access.close(error);
    this.#failRuns(this.#runs.count, error);
    this.#checkDrained();
    this.subscriptions.close(reason);
    for (const producer of this.producers.list()) producer.end(reason);
  }

  #failRuns(count: number, error: Error): void {
    this.#runs.shift(count, (producer, runCount) => {
      if (!producer.isClosed) producer.session.publishFailed(runCount, error);
    });
  }
}
