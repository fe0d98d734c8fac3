import type { Position, StoredMessage, TopicName } from '@daybook/proto';
import type { ManagedLedger, ManagedLedgerStats, StoredEntry } from '../../storage/managed-ledger-api.ts';
import type { MigrationTarget } from './cluster-migration.ts';
import type { Failure, Redriven, Sender } from './dead-letters.ts';
import type { StoredId } from './idempotency.ts';
import type { Attempt, Queue, WorkerNotice, WorkerReport } from './jobs.ts';
import type { User } from './users.ts';

/** Who asks: part of every call that a client causes. */
export interface Caller {
  /** Undefined where nobody has to say who they are. */
  readonly role: string | undefined;
  /** Set if the caller's token carries its own permissions. */
  readonly user?: User | undefined;
  /** `/10.0.0.1:5000`, as statistics show it. */
  readonly address: string;
  /** Undefined for the broker's own work. */
  readonly protocol?: 'rest' | 'websocket' | 'binary' | undefined;
  /** For a forwarded call: the id of the broker that forwarded it, and the address that it came from. */
  readonly through?: string | undefined;
  readonly peer?: string | undefined;
  readonly clientVersion?: string | undefined;
  /** Properties of a producer or consumer, for the statistics. */
  readonly metadata?: Readonly<Record<string, string>>;
}

export interface SessionOrigin {
  caller: Caller;
  /** The client is already connected, and a broker attaches it after an unload or to a new partition. Tenant quotas count it, but do not refuse it. */
  isAdmitted?: boolean | undefined;
}

/** What the layers below `topics` may ask of a topic that this broker serves. Errors: `topicErrors`. */
export interface LoadedTopic {
  readonly name: TopicName;
  readonly subscriptionNames: readonly string[];
  /** `TOPIC_PRODUCER_BUSY` when a live producer has that name, `TOPIC_TOO_MANY_PRODUCERS`; `TOPIC_TAKEN` and `TOPIC_PRODUCER_FENCED` when one has the topic for itself. `WaitForExclusive` resolves when it is its turn. */
  addProducer(options: ProducerOptions, session: ProducerSession): Promise<TopicProducer>;
  setPolicy(field: string, value: unknown): Promise<void>;
  readonly storage: {
    readonly log: ManagedLedger;
    readUncommitted(position: Position): Promise<ReadEntry | undefined>;
    examine(from: 'latest', number: number): Promise<ReadEntry | undefined>;
    passRedriven(messages: readonly Redriven[]): Promise<void>;
    cancelMoved(position: Position, message: StoredMessage, sender: Sender): Promise<void>;
  };
}

export interface NewSubscription {
  /** See {@link SubscribeOptions}. */
  readonly isStartUnnamed?: boolean | undefined;
  /** Its consumer will give it a filter. */
  readonly isFiltered?: boolean | undefined;
  /** That consumer is a user's. */
  readonly isUsersFilter?: boolean | undefined;
}

/** One entry or message, a number of entries (a batch counts as one), an exact number of messages, or the whole backlog. */
export type SkipTarget = MessageIds | number | { readonly messagesCount: number } | { readonly upTo: Position } | 'all';

export interface BacklogAnalysis {
  readonly entries: number;
  readonly messages: number;
  readonly first: Position | undefined;
  readonly last: Position | undefined;
  /** There is more. */
  readonly isAborted: boolean;
}

/** What operators say of a subscription. */
export interface SubscriptionNotes {
  readonly properties: ReadonlyMap<string, string>;
  /** Whether other clusters should have it, too. */
  readonly isReplicated: boolean;
}

/** Of the last run since the topic was loaded. */
export interface CompactionStatus {
  readonly status: 'NOT_RUN' | 'RUNNING' | 'SUCCESS' | 'ERROR';
  readonly lastError: string;
}

/** The log's state, and how far each subscription has read and handed out. */
export interface TopicInternalStats {
  log: ManagedLedgerStats;
  reading: ReadonlyMap<string, SubscriptionReading>;
}

export interface SubscriptionReading {
  /** Read and handed out up to and including this entry. */
  position: Position;
  /** Entries after the mark-delete position up to {@link position}. */
  entriesSinceMarkDelete: number;
  isWaitingForAppend: boolean;
  isReading: boolean;
  isReadingAgain: boolean;
  /** Acknowledgements since the topic was loaded. */
  acknowledgedCount: number;
  hasConsumers: boolean;
}

export interface ProducerOptions extends SessionOrigin {
  /** Undefined: the broker makes one. */
  producerName: string | undefined;
  initialSequenceId: bigint | undefined;
  /** Its messages are encrypted; without that a topic may refuse it with `TOPIC_ENCRYPTION_REQUIRED`. */
  isEncrypted?: boolean;
  /** Its messages are written with one of the topic's schemas; without that a topic may refuse it with `SCHEMA_REQUIRED`. */
  hasSchema?: boolean;
  /** Undefined: `Shared`. */
  accessMode?: AccessMode | undefined;
  /** Of a producer that had the topic for itself and comes back: {@link TopicProducer.topicEpoch}. */
  topicEpoch?: number | undefined;
  /** Aborted when nobody waits for its turn any more. */
  giveUp?: AbortSignal | undefined;
  /** Called when a `WaitForExclusive` producer has to wait. */
  queued?: () => void;
  /** Above the backlog quota, `publish` throws instead of waiting. For connections that also carry the acknowledgements that lift it. */
  failsOverQuota?: boolean;
  /** The front end verifies the checksum of every entry that has one, so the ledger's digest is derived from it. */
  verifiesChecksums?: boolean;
  /** The size limit applies to each message of an uncompressed batch. For batches that the broker has formed itself. */
  limitsEachMessage?: boolean;
  /** Set if the producer forwards the messages of others. Encryption and schema are then checked only per message. */
  forwards?: Forwarded | undefined;
  /** The remote cluster whose replicator this is. A front end sets it only after authorisation, and only on a persistent topic. */
  replicatesFrom?: string | undefined;
  /** A replicator that connects only to exchange markers is admitted beyond a quota. Its entries are still refused. */
  isForMarkers?: boolean;
  /** The client publishes its own dead letters, and its role may also consume the topic: docs/jobs.md#retries-and-dead-letters. */
  publishesDeadLetters?: boolean;
  /** A durable subscription to create first, at the earliest message. `TOPIC_INITIAL_SUBSCRIPTION_REFUSED`. */
  initialSubscription?: string | undefined;
}

/** No policy applies to `restore`, whose messages the topic has accepted before. */
export type Forwarded = 'dead-letters' | 'redrive' | 'import' | 'restore';

/**
 * All but the first want the topic for themselves: if nobody else is there; as soon as nobody is there; or at once, so that all others are sent away, with the reason
 * `fenced`.
 */
export type AccessMode = 'Shared' | 'Exclusive' | 'WaitForExclusive' | 'ExclusiveWithFencing';

/** What a message says of itself, under the names of its metadata: a decoded `MessageMetadata` is one of these. */
export interface MessageFacts {
  readonly producerName: string;
  /** Of a batch: the first one's. */
  readonly sequenceId: bigint;
  /** Of a batch: the last one's. */
  readonly highestSequenceId?: bigint | undefined;
  readonly publishTimeMs: number;
  /** Set only by a restore: when a broker first stored the message. */
  readonly storedAtMs?: number | undefined;
  readonly eventTimeMs?: number | undefined;
  readonly deliverAtMs?: number | undefined;
  readonly partitionKey?: string | undefined;
  /** Wins over the key. */
  readonly orderingKey?: Uint8Array | undefined;
  /** Set: the entry holds a client's batch of so many messages. */
  readonly messagesInBatch?: number | undefined;
  /** Always set for a compressed batch. */
  readonly compression?: string | undefined;
  readonly schemaVersion?: Uint8Array | undefined;
  /** Chunks of one message share it; `chunkId` counts them from 0. */
  readonly uuid?: string | undefined;
  readonly chunkId?: number | undefined;
  readonly chunksCount?: number | undefined;
  readonly transactionMostBits?: bigint | undefined;
  readonly transactionLeastBits?: bigint | undefined;
  /** The cluster it came from. */
  readonly replicatedFrom?: string | undefined;
  /** Read only with {@link replicatedFrom} or from a binary client, and then the list of the decoded metadata. */
  readonly properties?: unknown;
  /** Not empty if the payload is encrypted. */
  readonly encryptionKeys?: readonly unknown[] | undefined;
  /** Set for a control message of geo-replication, which is confirmed with -1:-1 and never stored. */
  readonly markerType?: number | undefined;
  /** The messages of a batch, if the front end has them at hand. */
  readonly batched?: readonly { readonly sequenceId: bigint }[] | undefined;
  /** Set if a message has an idempotency key. See `joinDigests`. */
  readonly idempotencyDigest?: string | undefined;
  /** The topic refuses the message unless deduplication is enabled. */
  readonly needsDeduplication?: boolean | undefined;
  /** Only a redrive may set it. */
  readonly jobId?: string | undefined;
}

/** Implemented by the session; called from the event loop, never from inside `publish`. */
export interface ProducerSession {
  /**
   * The oldest `count` unanswered publishes of this producer are stored as consecutive entries of one ledger beginning at `first`. One that was stored before, as its
   * sequence id says, is answered in its turn like any other, with -1:-1. So is one that repeats an idempotency key, alone and with the id of its `original`.
   */
  published(first: Position, count: number, original?: StoredId): void;
  /** The oldest `count` unanswered publishes failed. */
  publishFailed(count: number, error: Error): void;
  /** The topic no longer serves this producer; what is unanswered was failed before. See {@link EndReason}. */
  ended(reason: EndReason | 'fenced'): void;
  /** Called before `addProducer` rejects with `TOPIC_MIGRATED`. */
  migrated?(target: MigrationTarget): void;
  /** Resolves when the client has handled the receipts so far, or after a short wait. For clients that follow a layout themselves. */
  receiptsHandled?(): Promise<void>;
}

export interface TopicProducer {
  readonly producerName: string;
  /** Undefined for one that shares the topic. */
  readonly topicEpoch: number | undefined;
  /** Id for the next message's metadata: 0, 1, 2, ... or from `initialSequenceId` + 1, else from the last one that deduplication knows of this name; or `own`, after which the following ones are counted. */
  nextSequenceId(own?: bigint): bigint;
  /** Whether deduplication knows a message with this sequence id: publishing it is answered with -1:-1 and stores nothing. */
  isDuplicate(sequenceId: bigint): boolean;
  /**
   * Appends one entry (MessageMetadata + payload, encoded by the session or its client), of which the session knows the facts. Both may be used again when it
   * returns. Throws what {@link refusalOf} returns, `TOPIC_QUOTA_EXCEEDED` and `TOPIC_TERMINATED`: then the entry is not in flight, and no other is affected.
   */
  publish(entry: Uint8Array, facts?: MessageFacts): void;
  /** The error if the topic's rules refuse this message: size, delay, encryption or schema. */
  refusalOf(entry: Uint8Array, facts: MessageFacts): Error | undefined;
  /** True while the topic takes no more: stop reading the socket until `onDrain`. Rate limits depend on the clock, so read it once per decision. */
  readonly isFull: boolean;
  /** Calls `task` once when there may be room, even if {@link isFull} has turned false since it was read. */
  onDrain(task: () => void): void;
  /** The client was told that the oldest of its `unansweredCount` publishes failed. True: it was not under way yet, and is dropped; nobody answers it. */
  withdraw(unansweredCount: number): boolean;
  /** The largest payload that the topic accepts now. */
  readonly payloadBytesMax: number;
  /** Set if a batch has to be smaller than that. */
  readonly batchBytesMax?: number | undefined;
  /** For how long a message may be delayed. */
  readonly delayMaxMs: number;
  /** Frees the name at once. Publishes under way are still stored but no longer answered. */
  close(): void;
}

/**
 * `unloaded`: look the topic up again and attach again (it may be here or on another broker). `topic-deleted`, `subscription-deleted`: close the socket
 * for good.
 */
export type EndReason = 'unloaded' | 'topic-deleted' | 'subscription-deleted';

export type SubscriptionType = 'Exclusive' | 'Shared' | 'Failover' | 'Key_Shared';
/** Slots of keys, 0 to 65535, both ends included. */
export interface KeyRange {
  readonly first: number;
  readonly last: number;
}
/** A message, which may be one of a batch, and whether it is the first to come or the last that does not. */
export type InitialPosition = 'earliest' | 'latest' | { readonly position: MessageIds; readonly isInclusive: boolean };

/** With a time: the first message published then or later. */
export type SeekTarget = InitialPosition | { readonly publishTimeMs: number };

export interface SubscribeOptions extends SessionOrigin {
  subscription: string;
  type: SubscriptionType;
  /** False: lives in memory, ends with its last consumer, holds nothing back (readers). */
  isDurable: boolean;
  /** It comes from a WebSocket or an event stream, and only acknowledges. */
  isReader?: boolean | undefined;
  /** Only for a new subscription. */
  initial: InitialPosition;
  /** The caller has named no position, so the topic's first durable subscription starts at the earliest message instead. */
  isStartUnnamed?: boolean | undefined;
  /** Undefined: the broker makes one. */
  consumerName: string | undefined;
  priorityLevel: number;
  /** Key_Shared and Exclusive: the keys it gets; undefined: the broker decides. `TOPIC_CONSUMER_BUSY` when another one has some of them. */
  keyRanges?: readonly KeyRange[] | undefined;
  /** Key_Shared: whole entries are dispatched by these buckets of the hash's low half, which ascend without gaps. All consumers must agree. */
  entryBuckets?: readonly KeyRange[] | undefined;
  /** Key_Shared: a key moves to another consumer without waiting for acknowledgements. All consumers must agree. */
  allowsOutOfOrder?: boolean | undefined;
  /** Replaces the subscription's filter; empty: removes it. `TOPIC_CONSUMER_BUSY` if connected consumers have another. */
  filter?: string | undefined;
  negativeAckDelayMs: number;
  /** Each time a message is given back its delay doubles, up to this. */
  negativeAckDelayMaxMs?: number | undefined;
  /** 0: off. */
  ackTimeoutMs: number;
  /** Messages that came again so often without being acknowledged go to another topic. */
  deadLetters?: { readonly maxRedeliverCount: number; readonly topic: TopicName } | undefined;
  flow: Flow;
  /** Makes the consumer a worker, which keeps its running jobs when it returns with this id. It needs credit flow. */
  worker?: string | undefined;
  /** The client also consumes other topics or partitions. */
  isOneOfSeveral?: boolean | undefined;
  /** The client prefers some of its topics to others. */
  isPrioritized?: boolean | undefined;
  /** Shared: so many messages of one key may be held at once, and keys take turns. The lowest value among the consumers holds. */
  heldPerKeyMax?: number | undefined;
  /** That limit holds for these topics together. */
  queue?: Queue | undefined;
  /** Of what was compacted, only the last message of each key. For Exclusive and Failover. */
  isCompacted?: boolean | undefined;
  /** A compacted reader that begins behind a message gets everything since, with what deleted keys, or is `outrun` where some of it is gone, or less is left of all. */
  needsDeletions?: boolean | undefined;
  /** A compacted reader that starts at a message may be reconnecting, and gets the tombstones after it, unless it has sought there. */
  hasSought?: boolean | undefined;
  /** For routing: the client is told when it has missed messages, so `earliest` is resolved to a position as `latest` is. */
  hasGapNotices?: boolean | undefined;
  /** A reader that passes entries which are not for it is told its position now and then. */
  hasPositionNotices?: boolean | undefined;
  /** A reader is told when it has received all of a terminated topic, whatever it has acknowledged. */
  hasEndNotice?: boolean | undefined;
  /** The session reassembles chunked messages, so only the last chunk takes a slot or permit. */
  joinsChunks?: boolean | undefined;
  /**
   * Another broker fetches one message ahead for the client, and sends the next permit when it passes that message on. The
   * permit restarts the message's acknowledgement timeout. A timeout before the permit does not count as a redelivery.
   */
  isPrefetching?: boolean | undefined;
  /** The front end has waited for a turn of the event loop for this subscription alone, so the topic does not wait again. */
  hasHadTurn?: boolean | undefined;
  /** For routing: the origin of the client's message ids, or empty if it has none yet. Undefined: it does not track origins. */
  origin?: string | undefined;
  /** With an empty origin: the one that the client has presented for another partition. */
  voucher?: string | undefined;
}

/**
 * `window`: up to `size` messages outstanding; a slot is free again when a message delivered to this consumer is acknowledged (by whomever), negatively
 * acknowledged, or times out. `credit`: nothing moves but by `permit`.
 */
export type Flow = { readonly kind: 'window'; readonly size: number } | { readonly kind: 'credit'; readonly pool?: CreditPool };

/** Permits that one client gave for several topics together: {@link TopicConsumer.writable} says that there are new ones. */
export interface CreditPool {
  readonly available: number;
  /** The pool asks its topics whether they have a backlog, so a topic on another broker has to find that out. */
  readonly needsBacklog?: boolean;
  /** So many messages go out, which may be more than {@link available}. */
  take(count: number): void;
}

export interface ConsumerSession {
  /** One or more entries in order; each of their messages holds a slot or has used a permit. A batch comes whole, also when there is room for a part of it. */
  deliver(deliveries: readonly Delivery[]): void;
  /** False while the client is not reading (bytes waiting in its socket are at their bound): nothing is delivered until {@link TopicConsumer.writable}. */
  readonly isWritable: boolean;
  /** `outrun`: messages that a reader of a compacted topic has not got were removed. It has to begin again, as it may have missed that a key was deleted. */
  ended(reason: EndReason | 'outrun'): void;
  /** For a worker, in order with the deliveries. Must not call back into the consumer. */
  notice?(notice: WorkerNotice): void;
  /** Messages were deleted before this non-durable subscription received them. It continues after them. */
  missed?(): void;
  /** This reader has been given all of its messages up to here. */
  passed?(position: Position): void;
  /** Failover: whether this consumer is the active one; on joining and on each change. */
  activeChanged?(isActive: boolean): void;
  /** The subscription was moved by a seek or reset. `heldCount`: the unacknowledged messages that this session had. */
  repositioned?(start: InitialPosition, heldCount: number): void;
  /** With `isPrefetching`: this message has timed out before its permit. Must not call back into the consumer. */
  prefetchExpired?(position: Position): void;
  /** The topic is terminated and fully acknowledged, or fully delivered with `hasEndNotice`. May be called repeatedly. */
  reachedEnd?(): void;
  /** The topic has moved to another cluster, and nothing is left to consume here. May be called repeatedly. */
  migrated?(target: MigrationTarget): void;
}

/** A stored entry on its way to somebody. */
export interface ReadEntry {
  readonly entry: StoredEntry;
  /** What is in the entry; decoded when somebody asks for the first time. Undefined: these bytes are no message. */
  readonly message: StoredMessage | undefined;
}

export interface Delivery extends ReadEntry {
  readonly redeliveryCount: number;
  /** For a worker: these messages may have killed earlier workers, so each has to run alone. */
  readonly mustRunAlone?: boolean | undefined;
  /** Set if many consumers get this entry: a front end keeps here what it has encoded for the first of them. */
  readonly encodings?: string[] | undefined;
  /** How many messages the entry brings. */
  readonly messagesCount: number;
  /** The indexes of a batch that are not part of this delivery: acknowledged, or delivered separately. */
  readonly acknowledgedIndexes: readonly number[];
  /** Set for a batch that a filter has thinned, if the subscription is durable and has a consumer of the binary protocol. */
  readonly condensed?: CondensedBatch | undefined;
}

/** A batch of only the messages that match a filter. `indexes` are their places in the stored batch. */
export interface CondensedBatch {
  readonly payload: Buffer;
  readonly indexes: readonly number[];
}

/** Messages of one entry: all of them, or those of a batch with these indexes. */
export interface MessageIds extends Position {
  readonly batchIndexes?: readonly number[];
  /** How many messages the batch has, as far as the client says. */
  readonly batchSize?: number | undefined;
  /** With `batchIndexes`: also every message from this index on. An ack set names no more than that. */
  readonly restFrom?: number | undefined;
}

/** One message that a session could not pass on, or that its client could not read. */
export interface UndeliverableReport {
  /** Its entries: several for a chunked message. */
  readonly positions: readonly Position[];
  readonly cause: string;
  /** It is acknowledged anyway. */
  readonly isSkipped: boolean;
}

export interface TopicConsumer {
  readonly consumerName: string;
  /** Everything up to here is acknowledged. */
  readonly markDelete: Position;
  readonly isFiltered?: boolean;
  /** A hint that a permit would bring a message. */
  readonly hasBacklog?: boolean | undefined;
  /** Credit flow: `count` more messages may come; kept for messages to come. */
  permit(count: number): void;
  /** Takes effect at once. Returns the number of slots in use, which may exceed the new size until messages are settled. */
  resizeWindow?(size: number): number;
  /** The session takes messages again. */
  writable(): void;
  /**
   * Any messages of this subscription, whoever holds them; cumulative: and everything before them. What is not outstanding (unknown, foreign, already
   * acknowledged) has no effect. `TOPIC_CUMULATIVE_REFUSED` on Shared and Key_Shared.
   */
  acknowledge(ids: readonly MessageIds[], options?: { readonly isCumulative?: boolean }): void;
  /**
   * They come again after `delayMs`, or the consumer's negative-ack delay, never earlier; `all`: whatever it holds. What it does not hold has no effect. The other
   * messages of a batch stay with their consumer.
   */
  negativeAcknowledge(ids: readonly MessageIds[] | 'all', delayMs?: number, failure?: Failure): void;
  /** The message's acknowledgement timeout ends no earlier than `timeoutMs` from now. False if the consumer, or the worker's attempt, does not hold it. */
  extend?(id: MessageIds, timeoutMs: number, attempt?: Attempt): boolean;
  /** No effect unless the consumer is a worker. */
  report?(report: WorkerReport): void;
  /** Resolves when all acknowledgements so far survive a failover. Absent where nothing is stored. */
  persistAcknowledgements?(): Promise<void>;
  /** Shows the message in `explain` and the metrics, and frees its slots. */
  reportUndeliverable?(report: UndeliverableReport): void;
  /** The subscription begins there again, whatever was acknowledged. Its consumers stay, hold nothing any more, and get what comes from there. Durable when it resolves. */
  seek(to: SeekTarget): Promise<void>;
  /** Deletes the subscription when this is its only consumer, else `TOPIC_SUBSCRIPTION_IN_USE`. */
  unsubscribe(): Promise<void>;
  /** True when the topic was terminated, and all that is unacknowledged is with this consumer: nothing new will come. */
  isEndOfTopic(): boolean;
  /** As {@link isEndOfTopic}, but messages that wait for their delivery time or for a retry do not count. */
  hasReceivedAll?(): boolean;
  /** Whether all messages up to there were acknowledged. */
  hasPassed(position: Position): boolean;
  /** Frees the place at once. Unacknowledged messages are redelivered; their count rises unless the close is clean. */
  close(how?: { readonly isClean: boolean }): void;
}

/** A reader's acknowledgements only make room in its window. */
export type TopicReader = Pick<
  TopicConsumer,
  'consumerName' | 'markDelete' | 'writable' | 'acknowledge' | 'reportUndeliverable' | 'isEndOfTopic' | 'hasReceivedAll' | 'hasPassed' | 'close'
>;
