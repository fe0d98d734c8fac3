import type { TopicName } from '@daybook/proto';
import { recentMonoMs } from '@daybook/runtime/internal';
import type { DeletionRules } from '../../cluster/policies/deletion-rules.ts';
import { deletionRules } from '../../cluster/policies/deletion-rules.ts';
import { Grants } from '../../cluster/policies/grants.ts';
import type { MessageRate } from '../../cluster/policies/message-rate.ts';
import type { Policies } from '../../cluster/policies/namespace-policies.ts';
import { effectivePolicies } from '../../cluster/policies/policy-table.ts';
import { type TopicLimits, topicLimits } from '../../cluster/policies/topic-limits.ts';
import type { TenantAccount } from '../../cluster/quotas/tenant-account.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import type { Reason, SubscriptionExplanation, TopicExplanation } from '../../common/contract/explanation.ts';
import type {
  ConsumerSession,
  EndReason,
  LoadedTopic,
  MessageFacts,
  ProducerOptions,
  ProducerSession,
  SubscribeOptions,
  TopicConsumer,
  TopicInternalStats,
  TopicProducer,
} from '../../common/contract/topic.ts';
import type { TopicStats } from '../../common/contract/topic-stats.ts';
import { Inflow } from '../../common/contract/traffic.ts';
import { remoteClustersOf } from '../../features/replication/replication-host.ts';
import { EntryDelivery } from '../../features/subscriptions/base/decoded-entry.ts';
import { NonPersistentSubscription, nowhere } from '../../features/subscriptions/non-persistent-subscription.ts';
import { wantedFilter } from '../../features/subscriptions/subscription-filter.ts';
import { admitConsumer, SubscribeRate } from '../base/admission.ts';
import type { Usage } from '../base/inactive-topics.ts';
import { namedKey, userProperties } from '../base/log-properties.ts';
import type { TopicHost } from '../base/topic-host.ts';
import { admitUserSubscription } from '../base/user-limits.ts';
import { rateReason } from '../publish/explain-publishing.ts';
import { type Producer, type ProducerOwner, Producers } from '../publish/producers.ts';
import { PublishControl, publishRates } from '../publish/publish-control.ts';
import { noLog, nonPersistentTopicStats } from './non-persistent-topic-stats.ts';
import type { StoredMessages } from './stored-messages.ts';
import { followMigration } from './topic-migration.ts';

const notReplicated: Reason = {
  code: 'not-replicated',
  text: 'non-persistent topics are not replicated: their messages stay in this cluster',
  wayOut: 'use a persistent topic',
};

/** A topic that stores nothing: a message goes to the consumers that have permits at that moment. It exists while its broker serves it. */
export class NonPersistentTopic implements LoadedTopic, ProducerOwner {
  readonly name: TopicName;
  readonly producers: Producers;
  readonly inflow = new Inflow();
  readonly properties: Map<string, string>;
  readonly #isNamed: boolean;
  readonly policies = {};
  /** Undefined until the namespace's policies have loaded. No client is admitted before. */
  effectivePolicies: Readonly<Policies> | undefined;
  readonly lastPosition = nowhere;
  readonly deduplication = { joined: () => undefined, isDuplicate: () => false, status: 'Disabled' } as const;
  readonly #host: TopicHost;
  readonly #subscriptions = new Map<string, NonPersistentSubscription>();
  /** Publishes of this turn, to be answered at its end. */
  #unanswered = new Map<Producer, number>();
  readonly #policies: { stop(): void };
  readonly #subscribeRate = new SubscribeRate();
  readonly #whenKnown: (() => void)[] = [];
  /** Undefined without a rate. */
  #control: PublishControl | undefined;
  /** The tenant's. No message can wait here, so producers wait for it instead. */
  #dispatchRate: MessageRate | undefined;
  #hasGrants = false;
  #isInReplicatedNamespace = false;
  #isClosed = false;

  constructor(host: TopicHost, name: TopicName, properties: ReadonlyMap<string, string>) {
    this.#host = host;
    this.name = name;
    this.properties = new Map(userProperties(properties));
    this.#isNamed = properties.has(namedKey);
    this.producers = new Producers(host, name);
    this.#policies = host.followPolicies(name.namespaceName, (policies) => this.#applyPolicies(policies));
  }

  #applyPolicies(namespace: Readonly<Policies>): void {
    const { clock, logger, brokerPolicies, replication } = this.#host;
    this.effectivePolicies = effectivePolicies({ broker: brokerPolicies, namespace, topic: {} });
    this.#hasGrants = new Grants(namespace).hasAnyOnTopic(this.name.full);
    const isReplicated = Boolean(replication && remoteClustersOf(replication.clusterName, namespace, this.effectivePolicies)?.length);
    if (isReplicated && !this.#isInReplicatedNamespace) logger.warn({ topic: this.name.full }, notReplicated.text);
    this.#isInReplicatedNamespace = isReplicated;
    this.producers.applyLimits(topicLimits(this.effectivePolicies));
    followMigration(this.#host, this, this.producers, namespace);
    this.#control?.close();
    const rates = publishRates(this.#host, this.name, this.effectivePolicies);
    const dispatchRate = this.#account?.dispatch.rate;
    this.#dispatchRate = dispatchRate;
    // Without a backlog quota, the control holds no message back.
    this.#control =
      rates.length === 0 && dispatchRate === undefined
        ? undefined
        : new PublishControl({ clock, topicName: this.name.full, rates, dispatchRate, quota: undefined, publish: () => {} });
    for (const wake of this.#whenKnown.splice(0)) wake();
  }

  async #policiesKnown(): Promise<void> {
    if (this.effectivePolicies === undefined && !this.#isClosed) await new Promise<void>((resolve) => this.#whenKnown.push(resolve));
  }

  get #account(): TenantAccount | undefined {
    return this.#host.accountOf(this.name.tenant);
  }

  get pacedBatchBytesMax(): number | undefined {
    return this.#control?.batchBytesMax;
  }

  isFullFor(): boolean {
    return this.#control?.isFull() === true;
  }

  get limits(): TopicLimits {
    return this.producers.limits;
  }

  get brokerId(): string {
    return this.#host.brokerId;
  }

  get subscriptionNames(): readonly string[] {
    return [...this.#subscriptions.keys()];
  }

  get subscriptions(): readonly NonPersistentSubscription[] {
    return [...this.#subscriptions.values()];
  }

  listMetered(): readonly NonPersistentSubscription[] {
    return this.subscriptions;
  }

  get consumersCount(): number {
    return this.subscriptions.reduce((sum, { consumers }) => sum + consumers.length, 0);
  }

  get subscriptionsCount(): number {
    return this.#subscriptions.size;
  }

  get connectionsCount(): number {
    return this.producers.count + this.consumersCount;
  }

  get deletionRules(): DeletionRules {
    const hasLastingState = this.#isNamed || this.#hasGrants || this.properties.size > 0;
    return deletionRules({ effective: this.effectivePolicies, own: {}, isDeadLetterTopic: false, awaitsCompactionCursor: false, hasLastingState });
  }

  get usage(): Usage {
    return {
      producersCount: this.producers.count,
      consumersCount: this.consumersCount,
      // They hold nothing: without consumers they are not missed.
      subscriptionsCount: this.consumersCount,
      hasBacklog: false,
      publishedCount: this.inflow.messagesCount,
    };
  }

  async addProducer(options: ProducerOptions, session: ProducerSession): Promise<TopicProducer> {
    if ((options.accessMode ?? 'Shared') !== 'Shared') throw topicErrors.NOT_PERSISTENT(`accessMode=${options.accessMode}`);
    await this.#policiesKnown();
    return this.producers.connect(options, session, async () => {
      await this.producers.lookUpSchema();
      this.#assertOpen();
      return this.producers.add(this, options, session);
    });
  }

  async subscribe(options: SubscribeOptions, session: ConsumerSession): Promise<TopicConsumer> {
    if (typeof wantedFilter(this.name, options) === 'object') throw topicErrors.FILTER_INVALID('filters need a persistent topic');
    await this.#policiesKnown();
    this.#subscribeRate.count(this.#host.clock, this.limits, options);
    const account = this.#account;
    const join = async (): Promise<TopicConsumer> => this.#subscribe(options, session);
    if (account === undefined) return join();
    const newCount = (): number => (this.#subscriptions.has(options.subscription) ? 0 : 1);
    return account.connect(session, options, () => (options.isAdmitted || newCount() === 0 ? join() : account.addSubscriptions(newCount, join)));
  }

  #subscribe(options: SubscribeOptions, session: ConsumerSession): TopicConsumer {
    this.#assertOpen();
    this.#account?.joined(session);
    const known = this.#subscriptions.get(options.subscription);
    admitConsumer(this.name, this, options, known);
    if (known !== undefined) return known.add(options, session);
    admitUserSubscription(this.name, options.caller, options.subscription, () => this.#subscriptions.keys());
    const { clock, random } = this.#host;
    const made = new NonPersistentSubscription({
      name: options.subscription,
      type: options.type,
      isDurable: options.isDurable,
      clock,
      random,
      remove: ({ name }) => this.#subscriptions.delete(name),
    });
    this.#subscriptions.set(made.name, made);
    return made.add(options, session);
  }

  /** Every message is confirmed, also if no consumer receives it. */
  append(producer: Producer, entry: Uint8Array, { messagesInBatch = 1, markerType }: MessageFacts): void {
    if (this.#unanswered.size === 0) this.#host.clock.endOfTurn(() => this.#answer());
    this.#unanswered.set(producer, (this.#unanswered.get(producer) ?? 0) + 1);
    if (markerType !== undefined) return;
    this.#control?.published(messagesInBatch, entry.length);
    const monoMs = recentMonoMs(this.#host.clock);
    this.inflow.add(monoMs, messagesInBatch, entry.length);
    producer.inflow.add(monoMs, messagesInBatch, entry.length);
    if (this.#subscriptions.size > 0) {
      const message = new EntryDelivery({ position: nowhere, payload: Buffer.from(entry) });
      for (const subscription of this.#subscriptions.values())
        if (subscription.publish(message)) this.#dispatchRate?.take(messagesInBatch, entry.length);
    }
  }

  left(): void {
    // Nobody waits for its place.
  }

  admit(): never {
    throw topicErrors.NOT_PERSISTENT('A transaction');
  }

  admitKeys(): never {
    throw topicErrors.NOT_PERSISTENT('An idempotency key');
  }

  withdraw(): boolean {
    return false;
  }

  onDrain(task: () => void): void {
    if (this.#control === undefined) this.#host.clock.endOfTurn(task);
    else this.#control.onDrain(task);
  }

  async createSubscription(): Promise<void> {
    throw topicErrors.ONLY_BY_CLIENTS();
  }

  async deleteSubscription(name: string, force: boolean): Promise<void> {
    const subscription = this.#subscriptions.get(name);
    if (subscription === undefined) throw topicErrors.SUBSCRIPTION_NOT_FOUND(name, this.name.full);
    if (subscription.consumers.length > 0 && !force) throw topicErrors.SUBSCRIPTION_IN_USE();
    this.#subscriptions.delete(name);
    subscription.close('subscription-deleted');
  }

  get storage(): StoredMessages {
    throw topicErrors.NOT_PERSISTENT('Managing stored messages');
  }

  async setProperties(change: (properties: Map<string, string>) => void): Promise<void> {
    change(this.properties);
  }

  async setPolicy(): Promise<void> {
    throw topicErrors.NOT_PERSISTENT('A topic-level policy');
  }

  stats(): TopicStats {
    return nonPersistentTopicStats(this, this.#host.clock.monoMs());
  }

  async lookAtAges(): Promise<void> {
    // Nothing stays long enough to have an age.
  }

  explain(): TopicExplanation {
    const rate = this.#control?.limitedBy;
    const publishing: Reason[] = [
      this.producers.migration?.explain() ??
        (rate === undefined
          ? { code: 'taking', text: 'messages are accepted without delay', wayOut: undefined, producersCount: this.producers.count }
          : rateReason(rate === this.#dispatchRate ? 'dispatch' : 'publish', rate)),
    ];
    if (this.#isInReplicatedNamespace) publishing.push(notReplicated);
    return { publishing, subscriptions: Object.fromEntries(this.subscriptionNames.map((name) => [name, this.explainSubscription(name)])) };
  }

  explainSubscription(name: string): SubscriptionExplanation {
    const subscription = this.#subscriptions.get(name);
    if (subscription === undefined) throw topicErrors.SUBSCRIPTION_NOT_FOUND(name, this.name.full);
    return { backlog: 0, reasons: [subscription.explain()] };
  }

  bytesFrom(): number {
    return 0;
  }

  internalStats(): TopicInternalStats {
    return { log: noLog, reading: new Map() };
  }

  async unload(): Promise<void> {
    this.#end('unloaded');
  }

  async delete(): Promise<void> {
    this.#end('topic-deleted');
  }

  async abandon(_error: Error): Promise<void> {
    this.#end('unloaded');
  }

  #end(reason: EndReason): void {
    if (this.#isClosed) return;
    this.#answer();
    this.#isClosed = true;
    this.#policies.stop();
    this.producers.migration?.close();
    this.#control?.close();
    for (const wake of this.#whenKnown.splice(0)) wake();
    for (const subscription of this.subscriptions) subscription.close(reason);
    for (const producer of this.producers.list()) producer.end(reason);
  }

  #answer(): void {
    const unanswered = this.#unanswered;
    this.#unanswered = new Map();
    for (const [producer, count] of unanswered) {
      producer.responded(count);
      for (let i = 0; i < count && !producer.isClosed; i++) producer.session.published(nowhere, 1);
    }
  }

  #assertOpen(): void {
    if (this.#isClosed) throw topicErrors.UNAVAILABLE(this.name.full, 'it is being closed');
  }
}
