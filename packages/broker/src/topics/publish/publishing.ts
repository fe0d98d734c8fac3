import { ledgerErrors } from '@daybook/ledger';
import type { EntryId, LedgerId, Position } from '@daybook/proto';
import { entryId, noEntry } from '@daybook/proto';
import { bytesBeforePayload, checksummedFrom } from '@daybook/proto/internal';
import { noteTraffic, recentMonoMs, within } from '@daybook/runtime/internal';
import { ageLimits } from '../../cluster/policies/ageing.ts';
import { isSubscriptionCreated } from '../../cluster/policies/auto-creation.ts';
import type { BacklogLimits } from '../../cluster/policies/backlog-quota.ts';
import type { Policies } from '../../cluster/policies/namespace-policies.ts';
import type { TopicLimits } from '../../cluster/policies/topic-limits.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import type { Resends, StoredSends } from '../../common/contract/idempotency.ts';
import { digestsIn, type Original } from '../../common/contract/idempotency.ts';
import type { MarkerListener } from '../../common/contract/replication.ts';
import type { Caller, MessageFacts, ProducerOptions, ProducerSession, TopicProducer } from '../../common/contract/topic.ts';
import type { TopicFeature } from '../../common/contract/topic-feature.ts';
import type { Inflow } from '../../common/contract/traffic.ts';
import type { TransactionUse } from '../../common/contract/transactions.ts';
import { transactionOf } from '../../common/contract/transactions.ts';
import { isLeadingChunk } from '../../common/payloads/chunks.ts';
import { hasDeadLetterName } from '../../common/payloads/letter-format.ts';
import type { DeadLetterTopic } from '../../features/dead-letters/dead-letter-topic.ts';
import { isReplicated, vouched } from '../../features/replication/inbound/source-position.ts';
import { SourcePositions } from '../../features/replication/inbound/source-positions.ts';
import type { CursorChoice } from '../../features/subscriptions/reading/backlog-size.ts';
import { fingerprintOf } from '../../features/transactions/participant-state.ts';
import type { TopicParticipant } from '../../features/transactions/topic-participant.ts';
import type { HostingTopic } from '../../features/transactions/transaction-host.ts';
import type { Cursor, DelayedEntry, ManagedAppendListener, ManagedLedger } from '../../storage/managed-ledger-api.ts';
import { stateKinds } from '../../storage/state-kinds.ts';
import { admitProducer } from '../base/admission.ts';
import type { Cut, Delays } from '../base/delays.ts';
import { epochKey, soleRoleKey } from '../base/log-properties.ts';
import type { OldestMessages } from '../base/oldest-messages.ts';
import type { SharedPolicies } from '../base/own-policies.ts';
import type { TopicHost } from '../base/topic-host.ts';
import type { Subscriptions } from '../parts/subscriptions.ts';
import type { TopicTransactions } from '../parts/topic-transactions.ts';
import { AppendRuns } from './append-runs.ts';
import { DeduplicationLog } from './deduplication-log.ts';
import { ExclusiveAccess } from './exclusive-access.ts';
import { withoutRepeats } from './keyed-entries.ts';
import type { ProducerOwner } from './producers.ts';
import { type Producer, Producers } from './producers.ts';
import type { HeldPublish } from './publish-control.ts';
import { type PublishControl, type PublishPolicies, publishControl, publishRates, sharedPublishRates } from './publish-control.ts';
import { Repeats } from './repeats.ts';
import { recordSoleRole, soleRoleWith } from './sole-role.ts';

/** The position in the receipt of a duplicate, as in Pulsar, and of a dropped marker. */
const storedBefore: Position = { ledgerId: -1 as LedgerId, entryId: noEntry };

/** A larger marker is dropped. */
const markerBytesMax = 64 * 1024;

/** How long an unload waits for publishes under way before it fails them. */
const drainMaxMs = 1000;

/** How long a producer waits for the first check of the backlog quota. */
const measureMaxMs = 5000;

export type TopicState = 'open' | 'closing' | 'closed';

export interface PublishedTopic extends HostingTopic {
  readonly isSegment: boolean;
  readonly state: TopicState;
  readonly inflow: Inflow;
  readonly delays: Delays;
  readonly oldest: OldestMessages;
  readonly subscriptions: Subscriptions;
  readonly features: readonly TopicFeature[];
  readonly transactions: TopicTransactions;
  readonly deadLetters: DeadLetterTopic;
  readonly effectivePolicies: Readonly<Policies> | undefined;
  backlogCursors(): readonly Cursor[];
  cursorsLimitingRemotes(quotaBytes: number): readonly Cursor[];
  evict(cut: Cut, isChosen: CursorChoice): void;
}

/** The write path of a persistent topic: admits producers, appends their entries and returns receipts in order. */
export class Publishing implements ProducerOwner, ManagedAppendListener {
  readonly producers: Producers;
  readonly deduplication: DeduplicationLog;
  readonly repeats: Repeats;
  readonly access: ExclusiveAccess;
  markerListener: MarkerListener | undefined;
  readonly #host: TopicHost;
  readonly #topic: PublishedTopic;
  readonly #log: ManagedLedger;
  readonly #runs = new AppendRuns<Producer>();
  /** Undefined unless the topic has had a remote replicator. */
  #sources: SourcePositions | undefined;
  readonly #shared: SharedPolicies | undefined;
  #control: PublishControl | undefined;
  #preparingSends: Promise<void> | undefined;
  #terminating: Promise<Position> | undefined;
  #whenAnswered: (() => void)[] | undefined;

  constructor(host: TopicHost, topic: PublishedTopic, log: ManagedLedger, shared?: SharedPolicies) {
    this.#shared = shared;
    this.#host = host;
    this.#topic = topic;
    this.#log = log;
    this.producers = new Producers(host, topic.name);
    log.listen(this);
    const { clock, logger, producerInactiveMs: inactiveMs } = host;
    this.access = new ExclusiveAccess({
      producers: () => this.producers.list(),
      clock: host.clock,
      epoch: () => Number(log.properties.get(epochKey) ?? -1),
      record: (role, isReturn) => this.#recordAccess(role, isReturn),
      skipEpoch: () => log.setProperties(raiseEpoch),
    });
    this.deduplication = new DeduplicationLog({
      clock,
      logger,
      topicName: topic.name.full,
      log,
      inactiveMs,
      underWayCount: () => this.#runs.count,
    });
    // Frees the entries that a crash has left behind the cursor.
    if (log.cursors.get(stateKinds.sourcePositions.cursor)?.backlog) void this.#openSources().release();
    else if (log.cursors.has(stateKinds.sourcePositions.cursor)) this.#openSources();
    this.repeats = new Repeats(host, topic.name, log, shared?.keySiblings);
  }

  get features(): TopicFeature[] {
    return [this.deduplication, this.repeats];
  }

  admitKeys(producer: Producer, digests: string): Promise<void> | undefined {
    // The append is refused.
    if (this.#log.terminatedAt !== undefined) return undefined;
    // An admission of keys holds for one turn, so a message cannot wait for the backlog quota after it.
    return this.#control?.untilReleased(producer) ?? this.repeats.openKeys().admit(digestsIn(digests));
  }

  /** Call once the producer has reconnected, so that its earlier connection can publish nothing more. */
  async storedSends(resends: Resends): Promise<StoredSends[]> {
    await this.#runs.settled();
    this.#topic.assertOpen();
    return this.repeats.openSends().find(resends);
  }

  #openSources(): SourcePositions {
    const { clock, logger } = this.#host;
    this.#sources ??= new SourcePositions({
      clock,
      logger,
      topicName: this.#topic.name.full,
      log: this.#log,
      isSegment: this.#topic.isSegment,
      underWayCount: () => this.#runs.count,
    });
    return this.#sources;
  }

  /** Stores the deduplication state, so that the log can be trimmed up to its end. */
  async takeSnapshots(): Promise<void> {
    await Promise.all([this.deduplication.release(), this.#sources?.release(), this.repeats.release()]);
  }

  get pendingDeletionId(): string | undefined {
    return this.#shared?.pendingDeletionId;
  }

  get control(): PublishControl | undefined {
    return this.#control;
  }

  get pacedBatchBytesMax(): number | undefined {
    return this.#control?.batchBytesMax;
  }

  isFullFor({ isReplicator }: Producer): boolean {
    return this.#topic.state !== 'open' || this.#log.isFull || this.#control?.isFull(isReplicator) === true;
  }

  applyPolicies(effective: Readonly<Policies>, limits: TopicLimits, backlog: BacklogLimits): void {
    this.producers.applyLimits(limits);
    this.#controlBy({ backlog, rates: publishRates(this.#host, this.#topic.name, effective) });
  }

  /** During a restore or import. An import is paced by the rates that the tenant's admins cannot change. */
  applyLoadPolicies(effective: Readonly<Policies>, limits: TopicLimits, isImport: boolean): void {
    this.producers.applyLimits(limits);
    if (isImport) this.#controlBy({ rates: sharedPublishRates(this.#host, this.#topic.name, effective) });
  }

  #controlBy(policies: PublishPolicies): void {
    const before = this.#control;
    this.#control = publishControl(policies, {
      clock: this.#host.clock,
      logger: this.#host.logger,
      topicName: this.#topic.name.full,
      log: this.#log,
      delays: this.#topic.delays,
      oldest: this.#topic.oldest,
      agePauseMs: this.#host.limits.quotaCheckMs,
      evict: (cut, isChosen) => this.#topic.evict(cut, isChosen),
      cursors: () => this.#topic.backlogCursors(),
      cursorsLimitingRemotes: (quotaBytes) => this.#topic.cursorsLimitingRemotes(quotaBytes),
      publish: (held) => this.#publishHeld(held),
    });
    const held = before?.close() ?? [];
    if (this.#control !== undefined) this.#control.adopt(held);
    else for (const one of held) this.#publishHeld(one);
  }

  addProducer(options: ProducerOptions, session: ProducerSession): Promise<TopicProducer> {
    return this.producers.connect(options, session, () => this.#addProducer(options, session));
  }

  async #addProducer(options: ProducerOptions, session: ProducerSession): Promise<TopicProducer> {
    if (this.producers.storageQuota !== undefined) await this.producers.storageQuota.ready();
    await this.producers.lookUpSchema();
    for (const feature of this.#topic.features) if (feature.ready !== undefined) await feature.ready();
    // Until the backlog has been measured, its delayed messages count for the quota.
    const quota = this.#control?.quota;
    if (quota?.excess !== undefined && quota.firstCheck !== undefined) await within(this.#host.clock, measureMaxMs, quota.firstCheck);
    // A producer that is refused must not create a cursor or fence another producer.
    this.#admitProducer(options);
    if (options.replicatesFrom !== undefined) await this.#openSources().ready();
    const mayResend = options.caller?.protocol === 'websocket' && options.producerName !== undefined && options.forwards === undefined;
    if (mayResend) this.#preparingSends ??= this.#prepareSends();
    // The others wait too, or one that waits for exclusive access would overtake the holder after a move.
    if (this.#preparingSends !== undefined) await this.#preparingSends;
    if (options.initialSubscription !== undefined) await this.#createSubscription(options.initialSubscription, options.caller);
    if (options.forwards === 'dead-letters') await this.#topic.deadLetters.expectFromBroker({ hasRetention: this.#hasRetention });
    else if (options.publishesDeadLetters) await this.#topic.deadLetters.expectFromClient();
    const { name } = this.#topic;
    const role = options.caller?.role;
    const isChecked = hasDeadLetterName(name) && options.forwards !== 'restore';
    const mayBeDeadLetters = isChecked && (role === undefined || (await this.#host.mayBeDeadLetters?.(name, role)) !== false);
    const join = (topicEpoch: number | undefined): Producer => {
      this.#assertAdmitting();
      this.#assertNotTerminated();
      const producer = this.producers.add(this, options, session, topicEpoch, this.#topic.isSegment);
      if (isChecked) producer.mayBeDeadLetters = mayBeDeadLetters;
      if (mayResend) producer.sent = this.repeats.openSends().join(producer.producerName);
      return producer;
    };
    const isReplicator = options.replicatesFrom !== undefined;
    if (!isReplicator && (options.accessMode ?? 'Shared') !== 'Shared') return this.access.take(options, join);
    for (let step = this.#stepToShare(options); step !== undefined; step = this.#stepToShare(options)) await step;
    if (options.replicatesFrom !== undefined) this.markerListener?.replicatorConnected(options.replicatesFrom);
    return join(undefined);
  }

  /** What has to be stored before a shared producer joins. Undefined if it may join now. */
  #stepToShare({ replicatesFrom, isForMarkers, caller }: ProducerOptions): Promise<unknown> | undefined {
    // Exclusive access is a matter of each cluster.
    if (replicatesFrom === undefined) this.access.checkShared();
    const vacating = replicatesFrom !== undefined || isForMarkers ? undefined : this.access.vacate();
    const soleRole = (): ReturnType<typeof soleRoleWith> => soleRoleWith(this.#log, caller?.role, false);
    if (vacating !== undefined || this.#log.properties.get(soleRoleKey) === soleRole()) return vacating;
    return this.#log.setProperties((all) => recordSoleRole(all, soleRole()));
  }

  #prepareSends(): Promise<void> | undefined {
    return this.repeats
      .openSends()
      .prepare()
      ?.catch((error: Error) => {
        throw topicErrors.UNAVAILABLE(this.#topic.name.full, `its record of sends cannot be created: ${error.message}`);
      })
      .finally(() => {
        this.#preparingSends = undefined;
      });
  }

  #assertAdmitting(): void {
    this.#topic.assertOpen();
    if (this.pendingDeletionId !== undefined) throw topicErrors.UNAVAILABLE(this.#topic.name.full, 'its deletion has been requested');
  }

  #admitProducer(options: ProducerOptions): void {
    this.#assertAdmitting();
    this.#assertNotTerminated();
    admitProducer(this.producers, options);
    if (options.isForMarkers) return;
    const refusal = options.isAdmitted ? undefined : this.producers.storageRefusal(options);
    if (refusal !== undefined) throw refusal;
    const excess = this.#control?.excessFor(options.replicatesFrom !== undefined);
    if (excess !== undefined) throw topicErrors.PRODUCER_OVER_QUOTA(excess.detail);
  }

  async #createSubscription(subscription: string, caller: Caller | undefined): Promise<void> {
    const { name, subscriptions, effectivePolicies = {} } = this.#topic;
    if (subscriptions.names.includes(subscription)) return;
    if (!isSubscriptionCreated(effectivePolicies)) throw topicErrors.INITIAL_SUBSCRIPTION_REFUSED(subscription, name.full);
    await subscriptions.create(subscription, 'earliest').then(
      () => subscriptions.auditCreation(subscription, caller),
      (error: unknown) => (topicErrors.SUBSCRIPTION_EXISTS.is(error) ? undefined : Promise.reject(error)),
    );
  }

  get #hasRetention(): boolean {
    const { ageMs, isDefault } = ageLimits(this.#topic.effectivePolicies ?? {}).retention;
    return ageMs > 0 && !isDefault;
  }

  left(producer: Producer): void {
    if (producer.isReplicator) return;
    this.deduplication.left(producer.producerName);
    if (producer.sent !== undefined) this.repeats.sends?.left();
    this.access.left(producer);
  }

  onDrain(task: () => void, { isReplicator }: Producer): void {
    // Not open: the sessions are about to be told that it ends.
    if (this.#topic.state !== 'open') return;
    if (this.#log.isFull) this.#log.onDrain(task);
    else if (this.#control !== undefined) this.#control.onDrain(task, isReplicator);
    else this.#host.clock.endOfTurn(task);
  }

  admit(use: TransactionUse): Promise<void> | undefined {
    return this.#topic.transactions.admit(use);
  }

  append(producer: Producer, entry: Uint8Array, facts: MessageFacts): void {
    this.#assertNotTerminated();
    if (facts.replicatedFrom !== undefined && producer.claims.forwards !== 'restore')
      ({ entry, facts } = vouched(entry, facts, producer.claims.replicatesFrom));
    if (this.#control === undefined || this.#control.admit(producer, entry, facts)) this.#publish(producer, entry, facts);
  }

  withdraw(producer: Producer, unansweredCount: number): boolean {
    return this.#control?.withdraw(producer, unansweredCount) === true;
  }

  appended(ledgerId: LedgerId, first: EntryId, count: number): void {
    if (this.#topic.state !== 'closed') {
      this.deduplication.stored(count);
      this.repeats.stored(ledgerId, first, count);
      this.#topic.transactions.participant?.stored(ledgerId, first, count);
    }
    this.#answer(count, { ledgerId, entryId: first });
  }

  delayed(entries: readonly DelayedEntry[]): void {
    this.#topic.delays.appended(entries);
  }

  failed(count: number, error: Error): void {
    if (this.#topic.state === 'closed') return;
    const isTracked = this.deduplication.isEnabled || this.#sources !== undefined || this.repeats.keys?.hasAppendsInFlight;
    if (isTracked || this.#topic.transactions.participant?.hasAppendsInFlight) {
      // They may be stored all the same, and only who opens the log again can tell.
      this.#topic.lose(error);
      return;
    }
    this.#failRuns(count, error);
    this.#checkDrained();
  }

  fenced(error: Error): void {
    this.#topic.lose(error);
  }

  terminate(caller?: Caller): Promise<Position> {
    this.#terminating ??= this.#terminate(caller).finally(() => {
      this.#terminating = undefined;
    });
    return this.#terminating;
  }

  /** Before an unload: waits briefly for the receipts of publishes in flight. */
  async drain(): Promise<void> {
    for (const held of this.#control?.close() ?? []) this.#publishHeld(held);
    const { clock } = this.#host;
    const { lookups } = this.repeats;
    if (lookups !== undefined) await within(clock, drainMaxMs, lookups);
    if (this.#runs.count > 0) await within(clock, drainMaxMs, this.#allAnswered());
    const writes = this.repeats.drain();
    if (writes !== undefined) await within(clock, drainMaxMs, writes);
    this.deduplication.finish();
    this.repeats.finish();
    this.#sources?.close({ isClean: this.#runs.count === 0 });
  }

  /** The topic has closed: everything in flight fails. */
  failAll(error: Error): void {
    for (const { producer } of this.#control?.close() ?? []) if (!producer.isClosed) producer.session.publishFailed(1, error);
    this.#sources?.close({ isClean: false });
    this.access.close(error);
    this.#failRuns(this.#runs.count, error);
    this.#checkDrained();
  }

  async #recordAccess(role: string | undefined, isReturn: boolean): Promise<number> {
    const log = this.#log;
    const mayBeSole = (): boolean => this.#runs.count === 0 && this.producers.replicators.size === 0;
    if (!isReturn || log.properties.get(soleRoleKey) !== soleRoleWith(log, role, mayBeSole()))
      await log.setProperties((all) => {
        recordSoleRole(all, soleRoleWith(log, role, mayBeSole()));
        if (!isReturn) raiseEpoch(all);
      });
    return Number(log.properties.get(epochKey));
  }

  /** What is under way is answered first: nothing is published after this began, unless it fails. */
  async #terminate(caller: Caller | undefined): Promise<Position> {
    this.#topic.assertOpen();
    this.#control?.release();
    // They came before the end.
    this.#control?.flush();
    if (this.#runs.count > 0) await this.#allAnswered();
    this.#topic.assertOpen();
    const isNew = this.#log.terminatedAt === undefined;
    const last = await this.#log.terminate();
    this.#topic.subscriptions.wake();
    if (isNew)
      this.#host.logger.info(
        { topic: this.#topic.name.full, last, caller: caller?.address },
        'the topic was terminated: it accepts no more messages',
      );
    return last;
  }

  /** Whoever published it may be gone meanwhile: then nobody knows of it. */
  #publishHeld({ producer, entry, facts }: HeldPublish): void {
    if (!producer.isClosed) this.#publish(producer, entry, facts);
  }

  #publish(producer: Producer, entry: Uint8Array, facts: MessageFacts): void {
    const { messagesInBatch = 1 } = facts;
    if (facts.markerType !== undefined) {
      this.#passOnMarker(producer, entry, facts.markerType);
      this.#drop(producer);
      return;
    }
    if (facts.idempotencyDigest !== undefined && producer.isOrigin) this.#publishWithKeys(producer, entry, facts);
    else this.#publishWithoutKeys(producer, entry, facts);
    const monoMs = recentMonoMs(this.#host.clock);
    this.#topic.inflow.add(monoMs, messagesInBatch, entry.length);
    producer.inflow.add(monoMs, messagesInBatch, entry.length);
  }

  #publishWithoutKeys(producer: Producer, entry: Uint8Array, facts: MessageFacts): void {
    const sources = isReplicated(facts) ? this.#sources : undefined;
    // After an interruption, a forwarder looks for its entries in the log, so none may be dropped.
    const isForwarded = producer.claims.forwards !== undefined;
    const isDuplicate = sources === undefined ? !isForwarded && this.deduplication.isDuplicate(facts) : sources.isDuplicate(entry, facts);
    if (isDuplicate || !this.#storeOnce(producer, entry, facts)) this.#drop(producer);
    else {
      this.#noteAppend(producer, entry, facts);
      sources?.published(entry, facts);
    }
  }

  /** An idempotency key alone decides, whatever the sequence id is. That counts only for a batch that also has messages without a key. */
  #publishWithKeys(producer: Producer, entry: Uint8Array, facts: MessageFacts): void {
    const keys = this.repeats.openKeys();
    const isMixed = facts.messagesInBatch !== undefined && digestsIn(facts.idempotencyDigest as string).includes('');
    const rest = withoutRepeats({ entry, facts }, (digest) => keys.originalOf(digest));
    if ('original' in rest) this.#drop(producer, rest.original);
    else if (isMixed && this.deduplication.isDuplicate(facts)) this.#drop(producer);
    else {
      this.#store(producer, rest.entry, rest.facts);
      this.#noteAppend(producer, rest.entry, rest.facts);
      keys.published(digestsIn(rest.facts.idempotencyDigest as string), rest.facts.messagesInBatch !== undefined, this.#runs.count);
    }
  }

  #noteAppend(producer: Producer, entry: Uint8Array, facts: MessageFacts): void {
    this.#control?.published(facts.messagesInBatch ?? 1, entry.length);
    if (producer.mayBeDeadLetters !== undefined)
      this.#topic.deadLetters.publishingUnderName({ mayBeDeadLetter: producer.mayBeDeadLetters, isAppending: this.#runs.count > 0 });
    this.#runs.push(producer);
    this.deduplication.published(facts);
    producer.sent?.published(entry, facts);
    if (producer.claims.forwards !== 'dead-letters') this.#topic.deadLetters.ordinaryMessagePublished();
  }

  /** The receipt comes behind those of the appends in flight, and never from inside `publish`. */
  #drop(producer: Producer, original?: Original): void {
    this.#runs.pushDuplicate(producer, original);
    if (this.#runs.count === 0) this.#host.clock.endOfTurn(() => this.#answer(0));
  }

  #passOnMarker({ claims: { replicatesFrom } }: Producer, entry: Uint8Array, type: number): void {
    if (replicatesFrom === undefined || entry.length > markerBytesMax) return;
    const payload = Uint8Array.from(entry.subarray(bytesBeforePayload(entry)));
    this.#sources?.whenStored((isStored) => isStored && this.markerListener?.markerReceived(replicatesFrom, { type, payload }));
  }

  /** False if the entry's transaction already has it. */
  #storeOnce(producer: Producer, entry: Uint8Array, facts: MessageFacts): boolean {
    const id = transactionOf(facts);
    if (id === undefined) {
      this.#store(producer, entry, facts);
      return true;
    }
    return this.#storeInTransaction(id, producer, entry, facts);
  }

  #storeInTransaction(id: string, producer: Producer, entry: Uint8Array, facts: MessageFacts): boolean {
    const participant = this.#topic.transactions.participant as TopicParticipant;
    return participant.publish(id, fingerprintOf(entry, facts), this.#runs.count, () => this.#store(producer, entry, facts));
  }

  #store(producer: Producer, entry: Uint8Array, facts: MessageFacts): void {
    try {
      const { messagesInBatch = 1, publishTimeMs, storedAtMs, deliverAtMs } = facts;
      const dueMs = deliverAtMs !== undefined && deliverAtMs > (storedAtMs ?? this.#host.clock.wallMs()) ? deliverAtMs : undefined;
      const checkedFrom = producer.verifiesChecksums ? checksummedFrom(entry) : undefined;
      this.#log.append(entry, { messagesCount: isLeadingChunk(facts) ? 0 : messagesInBatch, publishTimeMs, dueMs, storedAtMs, checkedFrom });
      this.producers.storageQuota?.stored(entry.length);
    } catch (error) {
      // About this entry alone: whoever published it is told, everybody else goes on.
      if (ledgerErrors.TOO_LARGE.is(error)) throw error;
      // Answered in its turn with everything else that is under way, and never from inside `publish`.
      this.#host.clock.endOfTurn(() => this.#topic.lose(error instanceof Error ? error : new Error(String(error))));
    }
  }

  /** The oldest `count` publishes under way are stored from `first` on; those in between and behind them were stored before. */
  #answer(count: number, first?: Position): void {
    noteTraffic(this.#host.clock, this.#topic.name.tenant);
    if (this.#topic.state === 'closed') return;
    this.#runs.shift(count, (producer, runCount, offset, original) => {
      const position =
        offset === undefined || first === undefined ? storedBefore : { ledgerId: first.ledgerId, entryId: entryId(first.entryId + offset) };
      if (producer.sent !== undefined && position !== storedBefore) this.repeats.sends?.confirm(producer.sent, position, runCount);
      producer.responded(runCount);
      if (!producer.isClosed) producer.session.published(position, runCount, original?.id);
    });
    this.#sources?.stored(count);
    this.#checkDrained();
  }

  #assertNotTerminated(): void {
    if (this.#terminating !== undefined || this.#log.terminatedAt !== undefined) throw topicErrors.TERMINATED(this.#topic.name.full);
  }

  #allAnswered(): Promise<void> {
    return new Promise((resolve) => {
      this.#whenAnswered = [...(this.#whenAnswered ?? []), resolve];
    });
  }

  #checkDrained(): void {
    if (this.#whenAnswered === undefined || this.#runs.count > 0) return;
    for (const resolve of this.#whenAnswered) resolve();
    this.#whenAnswered = undefined;
  }

  #failRuns(count: number, error: Error): void {
    this.#runs.shift(count, (producer, runCount, offset) => {
      if (producer.sent !== undefined && offset !== undefined) this.repeats.sends?.fail(producer.sent, runCount);
      producer.responded(runCount);
      if (!producer.isClosed) producer.session.publishFailed(runCount, error);
    });
  }
}

function raiseEpoch(properties: Map<string, string>): void {
  properties.set(epochKey, String(Number(properties.get(epochKey) ?? -1) + 1));
}
