import { messagePayloadBytesMax, type TopicName } from '@daybook/proto';
import type { Clock } from '@daybook/runtime';
import { LazyMap, type RecentValues, recentValues } from '@daybook/runtime/internal';
import { type TopicLimits, topicLimits } from '../../cluster/policies/topic-limits.ts';
import type { StorageQuota } from '../../cluster/quotas/storage-quota.ts';
import type { Account, Accounts } from '../../common/contract/accounts.ts';
import type { MigrationTarget } from '../../common/contract/cluster-migration.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import type { Reason } from '../../common/contract/explanation.ts';
import { idempotencyProperty } from '../../common/contract/idempotency.ts';
import type { AccessMode, Caller, EndReason, MessageFacts, ProducerOptions, ProducerSession, TopicProducer } from '../../common/contract/topic.ts';
import { Inflow } from '../../common/contract/traffic.ts';
import type { TransactionUse } from '../../common/contract/transactions.ts';
import { transactionOf } from '../../common/contract/transactions.ts';
import { type NamePattern, ownProducerName, permissionOf, userRefusal } from '../../common/contract/users.ts';
import type { Work } from '../../common/contract/work.ts';
import { chunkedMessageKey } from '../../common/payloads/chunks.ts';
import { factsIn } from '../../common/payloads/message-facts.ts';
import type { EncodedMessage } from '../../common/rules/publish-all.ts';
import { AdmissionQueue } from '../../features/transactions/admission-queue.ts';
import { admitProducer, checkMessage, lacksEncryption, type ProducedTopic, type ProducerClaims } from '../base/admission.ts';
import type { TopicHost } from '../base/topic-host.ts';
import { withoutClaimedSender } from './claimed-sender.ts';
import type { DeduplicationLog } from './deduplication-log.ts';
import { type Inspection, inspected } from './inspected-batch.ts';
import { keyInTransaction, withKeyDigests } from './keyed-entries.ts';
import { keyRefusal } from './publish-keys.ts';
import { prepareStamping, stamped, stampedBatchBytesMax, unstampable } from './sender-stamp.ts';
import type { SentEntries } from './sent-entries.ts';

/** A producer remembers this many of its latest refused chunked messages. */
const refusedMessagesMax = 32;

/** What a producer asks of the topic it belongs to. */
export interface ProducerOwner {
  readonly deduplication: Pick<DeduplicationLog, 'joined' | 'isDuplicate' | 'status'>;
  /** Resolves when the topic may store entries of this transaction; undefined if it may already. */
  admit(use: TransactionUse): Promise<void> | undefined;
  /** Undefined if an entry with these idempotency keys may be appended in this turn. Otherwise, ask again when it resolves. */
  admitKeys(producer: Producer, digests: string): Promise<void> | undefined;
  append(producer: Producer, entry: Uint8Array, facts: MessageFacts): void;
  /** Set while a rate limits publishing: how large a batch may be that the broker makes. */
  readonly pacedBatchBytesMax?: number | undefined;
  isFullFor(producer: Producer): boolean;
  onDrain(task: () => void, producer: Producer): void;
  /** It is closed, and its name free. */
  left(producer: Producer): void;
  withdraw(producer: Producer, unansweredCount: number): boolean;
}

/** The move of a topic's clients to another cluster. */
export interface Migration {
  readonly target: MigrationTarget;
  refusal(producer: Pick<ProducerOptions, 'forwards' | 'replicatesFrom'>): Error | undefined;
  explain(): Reason;
  close(): void;
}

/** One connected producer: its name, its sequence and its counters. */
export class Producer implements TopicProducer {
  readonly producerName: string;
  readonly producerId: number;
  readonly caller: Caller;
  readonly connectedSinceMs: number;
  readonly accessMode: AccessMode;
  readonly failsOverQuota: boolean;
  readonly verifiesChecksums: boolean;
  readonly topicEpoch: number | undefined;
  readonly claims: ProducerClaims;
  readonly inflow = new Inflow();
  readonly session: ProducerSession;
  readonly #owner: ProducerOwner;
  readonly #producers: Producers;
  /** Shared by all producers of a user on this broker. */
  readonly #userAccount: Account | undefined;
  readonly #publishKeys: readonly NamePattern[] | undefined;
  /** It is an authenticated client. Without authentication, no sender can be trusted anyway. */
  readonly #mayClaimSender: boolean;
  inFlightCount = 0;
  /** Whether its messages can be dead letters. Known only on a topic that is named like a dead-letter topic. */
  mayBeDeadLetters: boolean | undefined;
  /** Set if the topic records its entries, for its resends. */
  sent: SentEntries | undefined;
  /** It is a client that gives idempotency keys as properties. */
  readonly #hasKeyProperties: boolean;
  #admissions: AdmissionQueue | undefined;
  /** By message, because concurrent sends interleave their chunks. */
  #refusedChunks: RecentValues<{ readonly chunkId: number; readonly error: Error }> | undefined;
  #nextSequenceId: bigint;
  #isEvicted = false;
  #isClosed = false;

  constructor(parts: {
    owner: ProducerOwner;
    session: ProducerSession;
    options: ProducerOptions;
    producerName: string;
    producerId: number;
    connectedSinceMs: number;
    producers: Producers;
    topicEpoch: number | undefined;
  }) {
    this.#owner = parts.owner;
    this.#producers = parts.producers;
    this.session = parts.session;
    this.producerName = parts.producerName;
    this.producerId = parts.producerId;
    this.caller = parts.options.caller;
    this.#userAccount = parts.producers.accounts.ofUser(this.caller);
    this.#publishKeys = parts.producers.publishKeysOf(this.caller);
    this.connectedSinceMs = parts.connectedSinceMs;
    this.accessMode = parts.options.accessMode ?? 'Shared';
    this.failsOverQuota = parts.options.failsOverQuota === true;
    this.verifiesChecksums = parts.options.verifiesChecksums === true;
    this.topicEpoch = parts.topicEpoch;
    const { isEncrypted = false, hasSchema = false, forwards, limitsEachMessage = false, replicatesFrom } = parts.options;
    this.claims = { isEncrypted, hasSchema, forwards, limitsEachMessage, replicatesFrom };
    this.#mayClaimSender = this.caller.role !== undefined && forwards === undefined && replicatesFrom === undefined;
    this.#hasKeyProperties = this.caller.protocol === 'binary' && this.isOrigin;
    const lastSequenceId = replicatesFrom !== undefined ? undefined : parts.owner.deduplication.joined(parts.producerName);
    this.#nextSequenceId = (parts.options.initialSequenceId ?? lastSequenceId ?? -1n) + 1n;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  get isReplicator(): boolean {
    return this.claims.replicatesFrom !== undefined;
  }

  nextSequenceId(own = this.#nextSequenceId): bigint {
    this.#nextSequenceId = own + 1n;
    return own;
  }

  isDuplicate(sequenceId: bigint): boolean {
    return this.#owner.deduplication.isDuplicate({ producerName: this.producerName, sequenceId });
  }

  refusalOf(entry: Uint8Array, facts: MessageFacts): Error | undefined {
    const producers = this.#producers;
    let refusal = producers.migration?.refusal(this.claims) ?? checkMessage(producers, this.claims, entry, facts);
    if (this.caller.user !== undefined && transactionOf(facts) !== undefined) return userRefusal(this.caller, 'transactions');
    if (facts.jobId !== undefined && this.isOrigin) return topicErrors.MESSAGE_INVALID('only a redrive may set the metadata field 1004, a job id');
    if (this.#publishKeys !== undefined) refusal ??= keyRefusal(this.#publishKeys, entry);
    if (facts.encryptionKeys?.length && facts.messagesInBatch !== undefined && this.#stampsSender) return unstampable('that is encrypted');
    if (refusal === undefined && (facts.needsDeduplication || facts.idempotencyDigest !== undefined)) refusal = this.#deduplicationRefusal(facts);
    // A marker is not stored.
    return refusal ?? (this.isReplicator && facts.markerType !== undefined ? undefined : producers.storageRefusal(this.claims));
  }

  /** False for a producer that passes on messages which another topic or cluster has accepted. */
  get isOrigin(): boolean {
    return this.claims.forwards === undefined && !this.isReplicator;
  }

  #deduplicationRefusal(facts: MessageFacts): Error | undefined {
    if (!this.isOrigin) return undefined;
    if (facts.needsDeduplication && this.#owner.deduplication.status === 'Disabled')
      return topicErrors.MESSAGE_INVALID('sequenceId has no effect without the deduplication policy. Enable that, or use idempotencyKey');
    if (facts.idempotencyDigest === undefined) return undefined;
    // These clients write the metadata themselves, and could name another role's key.
    if (this.caller.protocol === 'binary')
      return topicErrors.MESSAGE_INVALID(`a binary client gives its idempotency key as the property ${idempotencyProperty}`);
    return transactionOf(facts) === undefined ? undefined : keyInTransaction();
  }

  #admission(facts: MessageFacts): Promise<void> | undefined {
    const id = facts.markerType === undefined ? transactionOf(facts) : undefined;
    if (id !== undefined) return this.#owner.admit({ id, role: this.caller.role });
    return this.keysAdmission(facts);
  }

  keysAdmission({ idempotencyDigest }: MessageFacts): Promise<void> | undefined {
    return idempotencyDigest !== undefined && this.isOrigin ? this.#owner.admitKeys(this, idempotencyDigest) : undefined;
  }

  get #removesSender(): boolean {
    return this.#mayClaimSender && !this.#stampsSender;
  }

  readonly #inspect: Inspection = (entry, facts, decompressed) => {
    const cleaned = this.#removesSender ? withoutClaimedSender(entry, facts, decompressed) : entry;
    if (!this.#hasKeyProperties) return cleaned;
    return withKeyDigests(cleaned, cleaned === entry ? facts : factsIn(cleaned), this.caller, decompressed);
  };

  publish(entry: Uint8Array, facts: MessageFacts = factsIn(entry)): void {
    if (this.#isClosed) return;
    const refusal = facts.chunkId === undefined ? this.refusalOf(entry, facts) : this.#chunkRefusal(entry, facts);
    if (refusal !== undefined) throw refusal;
    const { user } = this.caller;
    if (user !== undefined) this.#userAccount?.published(facts.messagesInBatch ?? 1, entry.length, user.limits);
    if (user !== undefined || this.#producers.limits.stampsSender) ({ entry, facts } = this.#stamped(entry, facts));
    const checked = this.#hasKeyProperties || this.#removesSender ? inspected(this.#producers.work, entry, facts, this.#inspect) : entry;
    const pending = checked instanceof Promise ? checked : undefined;
    if (checked !== entry && !(checked instanceof Promise)) {
      entry = checked;
      facts = factsIn(checked);
    }
    const admission = this.#admission(facts);
    if (admission === undefined && pending === undefined && this.#admissions?.isEmpty !== false) {
      this.append(entry, facts);
      return;
    }
    this.#admissions ??= new AdmissionQueue(this);
    this.#admissions.add(entry, admission, pending);
  }

  /** Replicated, imported and restored messages keep what their origin has stored. */
  get #stampsSender(): boolean {
    const { forwards } = this.claims;
    return this.#producers.limits.stampsSender && !this.isReplicator && forwards !== 'import' && forwards !== 'restore';
  }

  #stamped(entry: Uint8Array, facts: MessageFacts): EncodedMessage {
    const { caller, claims } = this;
    const sender = this.#stampsSender ? { caller, forwards: claims.forwards } : undefined;
    const needsName = caller.user !== undefined && (facts.producerName !== this.producerName || facts.uuid !== undefined);
    if ((sender === undefined && !needsName) || facts.markerType !== undefined) return { entry, facts };
    return stamped(entry, { producerName: needsName ? this.producerName : undefined, sender });
  }

  append(entry: Uint8Array, facts: MessageFacts = factsIn(entry)): void {
    this.#owner.append(this, entry, facts);
    this.inFlightCount++;
  }

  /** So many publishes have their response. */
  responded(count: number): void {
    this.inFlightCount -= count;
    // The topic is still in the middle of its responses.
    if (this.inFlightCount > 0) return;
    if (this.#admissions?.isEmpty === false) queueMicrotask(() => this.#admissions?.advance());
    if (this.#isEvicted) queueMicrotask(() => this.evict());
  }

  /** Disconnects the producer once its publishes have their responses. It learns the reason when it reconnects. */
  evict(): void {
    this.#isEvicted = true;
    if (this.inFlightCount === 0) this.end('unloaded');
  }

  get isFull(): boolean {
    return this.#owner.isFullFor(this) || this.#admissions?.isFull === true || (this.#userAccount?.publishWaitMs ?? 0) > 0;
  }

  onDrain(task: () => void): void {
    const waitMs = this.#userAccount?.publishWaitMs ?? 0;
    if (waitMs > 0) this.#producers.clock.after(waitMs, task);
    else if (this.#admissions?.isFull) this.#admissions.onDrain(task);
    else this.#owner.onDrain(task, this);
  }

  withdraw(unansweredCount: number): boolean {
    const isWithdrawn = this.#owner.withdraw(this, unansweredCount);
    if (isWithdrawn) this.responded(1);
    return isWithdrawn;
  }

  get payloadBytesMax(): number {
    return this.#producers.payloadBytesMax;
  }

  get batchBytesMax(): number | undefined {
    const isRead = this.#producers.limits.stampsSender || this.#publishKeys !== undefined;
    const paced = this.#owner.pacedBatchBytesMax;
    if (!isRead && paced === undefined) return undefined;
    return Math.min(this.payloadBytesMax, isRead ? stampedBatchBytesMax : Number.POSITIVE_INFINITY, paced ?? Number.POSITIVE_INFINITY);
  }

  get delayMaxMs(): number {
    return this.#producers.limits.delayMaxMs;
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#producers.removed(this);
    this.#owner.left(this);
  }

  end(reason: EndReason | 'fenced'): void {
    if (this.#isClosed) return;
    this.close();
    this.session.ended(reason);
  }

  /** The chunks behind a refused one are refused too. Clients take the last chunk's response for the result of the whole message. */
  #chunkRefusal(entry: Uint8Array, facts: MessageFacts): Error | undefined {
    const { chunkId = 0 } = facts;
    const key = chunkedMessageKey(facts);
    const refused = this.#refusedChunks?.get(key);
    if (refused !== undefined && chunkId > refused.chunkId) return refused.error;
    this.#refusedChunks?.delete(key);
    const error = this.refusalOf(entry, facts);
    if (error === undefined) return undefined;
    this.#refusedChunks ??= recentValues(refusedMessagesMax);
    this.#refusedChunks.set(key, { chunkId, error });
    return error;
  }
}

const noReplicators: ReadonlyMap<string, Producer> = new Map();

/** The producers of one topic, and the limits that apply to them. A name belongs to one producer, and is free when that closes. */
export class Producers implements ProducedTopic {
  readonly name: TopicName;
  readonly clock: Clock;
  readonly accounts: Accounts;
  limits: TopicLimits;
  payloadBytesMax = messagePayloadBytesMax;
  /** Set if the topic is persistent and its tenant has `maxStoredBytes`. */
  storageQuota: StorageQuota | undefined;
  /** Set while the topic's clients are sent to another cluster. */
  migration: Migration | undefined;
  readonly #host: TopicHost;
  readonly #byName = new LazyMap<string, Producer>();
  #replicators: Map<string, Producer> | undefined;
  #topicHasSchema = false;
  #nextId = 0;

  constructor(host: TopicHost, name: TopicName) {
    this.#host = host;
    this.name = name;
    this.clock = host.clock;
    this.accounts = host.accounts;
    this.limits = topicLimits(host.brokerPolicies);
  }

  get work(): Work {
    return { clock: this.clock, owner: this.name.tenant };
  }

  get isSchemaRequired(): boolean {
    return this.limits.isSchemaEnforced && this.#topicHasSchema;
  }

  /** Also applies to connected producers. */
  applyLimits(limits: TopicLimits): void {
    this.limits = limits;
    if (this.name.domain === 'persistent') this.storageQuota = this.#host.accountOf(this.name.tenant)?.storage;
    this.payloadBytesMax = Math.min(limits.payloadBytesMax, topicLimits(this.#host.brokerPolicies).payloadBytesMax, messagePayloadBytesMax);
    if (this.count === 0) return;
    for (const producer of this.list()) if (lacksEncryption(limits, producer.claims)) producer.evict();
    this.lookUpSchema().catch((error: unknown) => {
      this.#host.logger.warn({ topic: this.name.full, error }, 'cannot read the schema, so connected producers are not checked for one');
    });
  }

  storageRefusal({ forwards, replicatesFrom }: ProducerClaims): Error | undefined {
    if (this.storageQuota === undefined || forwards === 'restore') return undefined;
    return replicatesFrom === undefined ? this.storageQuota.refusal(forwards === 'dead-letters') : this.storageQuota.replicatorRefusal();
  }

  /** Runs `join` within the tenant's `maxConnections`. The broker's own producers and replicators are never refused for it. */
  connect(options: ProducerOptions, session: ProducerSession, join: () => Promise<TopicProducer>): Promise<TopicProducer> {
    const isExclusive = (options.accessMode ?? 'Shared') !== 'Shared';
    const refusal = (isExclusive ? userRefusal(options.caller, 'exclusive access') : undefined) ?? this.migration?.refusal(options);
    if (this.migration !== undefined && topicErrors.MIGRATED.is(refusal)) session.migrated?.(this.migration.target);
    if (refusal !== undefined) return Promise.reject(refusal);
    const { forwards, replicatesFrom } = options;
    const account = (forwards ?? replicatesFrom) === undefined || forwards === 'import' ? this.#host.accountOf(this.name.tenant) : undefined;
    const prepared = this.publishKeysOf(options.caller) === undefined ? join : () => prepareStamping().then(join);
    return account === undefined ? prepared() : account.connect(session, options, prepared);
  }

  publishKeysOf(caller: Caller | undefined): readonly NamePattern[] | undefined {
    return caller?.user && permissionOf(caller.user, this.name, 'produce')?.publishKeys;
  }

  /** Updates {@link isSchemaRequired}, and loads what stamping needs. Call it before admitting a producer. */
  async lookUpSchema(): Promise<void> {
    if (this.limits.stampsSender) await prepareStamping();
    if (this.limits.isSchemaEnforced) this.#topicHasSchema = await this.#host.hasSchema(this.name);
  }

  get count(): number {
    return this.#byName.size;
  }

  /** The connected replicators of remote clusters, by cluster, or in a segment by name: each remote segment has its own. {@link count} and {@link list} leave them out. */
  get replicators(): ReadonlyMap<string, Producer> {
    return this.#replicators ?? noReplicators;
  }

  /** Includes replicators. */
  get connectedCount(): number {
    return this.count + this.replicators.size;
  }

  /** @internal For a producer that closes. */
  removed(producer: Producer): void {
    const { replicatesFrom } = producer.claims;
    if (replicatesFrom === undefined) this.#byName.delete(producer.producerName);
    else for (const [key, one] of this.replicators) if (one === producer) this.#replicators?.delete(key);
  }

  has(producerName: string): boolean {
    return this.#byName.has(producerName);
  }

  list(): Producer[] {
    return [...this.#byName.values()];
  }

  /** Throws what {@link admitProducer} throws, and `TOPIC_PRODUCER_BUSY`. */
  add(owner: ProducerOwner, options: ProducerOptions, session: ProducerSession, topicEpoch?: number, isSegment = false): Producer {
    admitProducer(this, options);
    const { replicatesFrom } = options;
    const producerName =
      replicatesFrom === undefined ? this.#freeName(options.caller, options.producerName) : (options.producerName ?? replicatesFrom);
    const connectedSinceMs = this.clock.wallMs();
    const producer = new Producer({
      owner,
      session,
      options,
      producerName,
      producerId: this.#nextId++,
      connectedSinceMs,
      producers: this,
      topicEpoch,
    });
    if (replicatesFrom === undefined) {
      this.#byName.set(producerName, producer);
      this.#host.accountOf(this.name.tenant)?.joined(session);
    } else {
      // After a lost connection, the predecessor has not timed out yet.
      this.#replicators ??= new Map();
      const key = isSegment ? producerName : replicatesFrom;
      this.#replicators.get(key)?.end('unloaded');
      this.#replicators.set(key, producer);
    }
    return producer;
  }

  #freeName(caller: Caller, asked: string | undefined): string {
    let name = ownProducerName(caller, asked);
    if (name !== undefined && this.#byName.has(name)) throw topicErrors.PRODUCER_BUSY(name, this.name.full);
    while (name === undefined || this.#byName.has(name)) name = ownProducerName(caller, this.#host.makeProducerName());
    return name;
  }
}
