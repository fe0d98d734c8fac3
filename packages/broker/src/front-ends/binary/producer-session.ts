import type { Watch } from '@daybook/metadata';
import type { Command, Position, TopicName } from '@daybook/proto';
import { decodeMessage, encodeMessage, messageMetadataBytesMax, parseTopicName, verifyMessageChecksum } from '@daybook/proto';
import { decodeMetadata, hasBrokerEntry, ReceiptEncoder } from '@daybook/proto/internal';
import { Queue } from '@daybook/runtime/internal';
import { passes } from '../../cluster/auth/passes.ts';
import { checkSubscriptionName } from '../../cluster/policies/names.ts';
import type { MigrationTarget } from '../../common/contract/cluster-migration.ts';
import type { ConnectionUse } from '../../common/contract/connections.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import type { Target } from '../../common/contract/gate.ts';
import type { StoredId } from '../../common/contract/idempotency.ts';
import { quotaErrors } from '../../common/contract/quotas.ts';
import { markersOnlyKey } from '../../common/contract/replication.ts';
import type { ProducerOptions, ProducerSession, TopicProducer } from '../../common/contract/topic.ts';
import { isTransactionRefusal, transactionOf } from '../../common/contract/transactions.ts';
import { refuseUser } from '../../common/contract/users.ts';
import { allOf } from '../../common/contract/watches.ts';
import { propertiesCountFault } from '../../common/rules/message-limits.ts';
import type { EncodedMessage } from '../../common/rules/publish-all.ts';
import { watchReplicationRight, whyNotReplicator, wrongCluster } from '../../features/replication/inbound/authorisation.ts';
import { claimedSource } from '../../features/replication/inbound/source-position.ts';
import { type EntryProducer, isPolicyEventsTopic, PolicyEvents } from '../../features/replication/policies/policy-events.ts';
import type { Topic } from '../../topics/topic/topic.ts';
import type { Peer } from './peer.ts';
import { auditRefusal, authorized, callerWith, evictDeadHolders, holdPlace, noRequest, sendMigrated, watchPermission } from './peer.ts';
import { withReplicatorIds } from './replicator-sends.ts';
import { registerSchema } from './schemas.ts';
import { SealedSends, untilReplaced } from './sealed-sends.ts';
import { attachedTopic, followsLayout } from './segments.ts';
import type { Failure } from './server-errors.ts';
import { failureOf, Rejection } from './server-errors.ts';
import { transactionIdIn } from './transactions.ts';

/** The broker stops reading the connection at this many sends in flight. */
const pendingMax = 10_000;
/** The next PRODUCER command reports these. A SEND_ERROR would make some clients close the whole connection. */
const reportedOnReconnect = [
  topicErrors.TERMINATED,
  topicErrors.MIGRATING,
  topicErrors.MIGRATED,
  topicErrors.QUOTA_EXCEEDED,
  quotaErrors.STORAGE_QUOTA_REACHED,
];

/** A replicator adds a few fields to metadata that may be at its limit. */
const replicatorFieldsMax = 8;

/** A cluster's replicators share a connection, which gets one warning. */
const warnedPeers = new WeakSet<Peer>();

const receipts = new ReceiptEncoder();

type GrantedOptions = Pick<ProducerOptions, 'initialSubscription' | 'publishesDeadLetters' | 'replicatesFrom' | 'isForMarkers'>;

interface PendingSend {
  readonly command: Command<'SEND'>;
  /** A rejected send keeps its error here until all earlier sends have their responses. */
  failure: Failure | undefined;
}

/** One producer of a connection. Responses go out in the order of the sends. */
export class BinaryProducer implements ProducerSession {
  /** Undefined until the client is authorized. */
  use: ConnectionUse | undefined;
  readonly #peer: Peer;
  readonly #id: bigint;
  readonly #removed: (unreported: Failure | undefined) => void;
  /** Only a producer that asks for exclusive access has one, because signals are costly. */
  #waiting: AbortController | undefined;
  #isClosed = false;
  readonly #watches: Watch[] = [];
  readonly #pending = new Queue<PendingSend>();
  #producer: EntryProducer | undefined;
  #topic = '';
  /** Its name is a replicator's. That changes its responses, whether or not it is authorised to act as one. */
  #isNamedReplicator = false;
  #followsLayout = false;
  /** Set once a producer that follows a layout has been refused by a sealed segment. */
  #sealed: { readonly failure: Failure; readonly sends: SealedSends } | undefined;
  #unreported: Failure | undefined;
  #success: Command<'PRODUCER_SUCCESS'> | undefined;
  /** Set while closing: sends are dropped, and this runs after the last response. */
  #whenDrained: (() => void) | undefined;

  /** `removed` gets the refusal that the client's next PRODUCER command with this id has to fail with, if any. */
  constructor(peer: Peer, id: bigint, removed: (unreported: Failure | undefined) => void) {
    this.#peer = peer;
    this.#id = id;
    this.#removed = removed;
  }

  async open(command: Command<'PRODUCER'>): Promise<void> {
    const peer = this.#peer;
    if ((command.producerAccessMode ?? 'Shared') !== 'Shared') this.#waiting = new AbortController();
    const target = await authorized(peer, 'producer', command.topic);
    this.#checkNotClosed();
    this.#watches.push(peer.parts.broker.accounts.occupy(peer.identity, 'sessions'));
    this.use = { kind: 'producer', topic: target.topic.full, name: command.producerName };
    this.#followsLayout = followsLayout(target.topic, command.metadata);
    const source = target.topic.domain === 'persistent' ? claimedSource(command.producerName) : undefined;
    const isReplicator = source !== undefined && (await admitsReplicator(peer, command.producerName ?? '', source));
    const { producer, schemaVersion } = await this.#create(command, target, isReplicator ? source : undefined);
    if (this.#isClosed) producer.close();
    this.#checkNotClosed();
    this.#producer = producer;
    this.#topic = command.topic;
    const { producerName, topicEpoch } = producer;
    this.#watches.push(watchPermission(peer, 'producer', target, () => this.#dismiss()));
    if (isReplicator) peer.hasReplicator = true;
    else this.#watches.push(holdPlace(peer, placeOf(target.topic, topicEpoch === undefined ? producerName : undefined)));
    this.#isNamedReplicator = source !== undefined;
    if (source !== undefined)
      this.#watches.push(watchReplicationRight(peer.parts.broker, peer.identity, source, isReplicator, () => this.#dismiss()));
    this.#success = {
      requestId: command.requestId,
      producerName,
      lastSequenceId: producer.nextSequenceId() - 1n,
      schemaVersion,
      topicEpoch,
      producerReady: true,
      ...(isReplicator && { extraFrameBytes: messageMetadataBytesMax }),
    };
    peer.send('PRODUCER_SUCCESS', this.#success);
  }

  /** The client has repeated its PRODUCER command. */
  confirm({ requestId, topic }: Command<'PRODUCER'>): void {
    if (this.#success === undefined || this.#whenDrained !== undefined)
      throw new Rejection('ServiceNotReady', 'The producer is being created or closed');
    if (topic !== this.#topic) throw new Rejection('NotAllowedError', `The producer id ${this.#id} is in use for another topic`);
    this.#peer.send('PRODUCER_SUCCESS', { ...this.#success, requestId });
  }

  send(command: Command<'SEND'>, given: Buffer): void {
    const producer = this.#producer;
    if (producer === undefined || this.#whenDrained !== undefined) return;
    if (this.#sealed !== undefined) {
      this.#refuseAsSealed(command);
      return;
    }
    let failure: Failure | undefined;
    let answered = command;
    try {
      const { entry, facts } = messageOf(command, given, producer.producerName, this.#peer.hasReplicator);
      producer.publish(entry, facts);
      if (this.#isNamedReplicator && this.#peer.expectsSourcePositions) answered = withReplicatorIds(command, facts);
    } catch (error) {
      if (this.#isSealedBy(error)) {
        this.#refuseAsSealed(command);
        return;
      }
      auditRefusal(this.#peer, 'send', error, { topic: this.#topic });
      if (reportedOnReconnect.some((row) => row.is(error))) {
        this.#dismiss();
        return;
      }
      failure = this.#sendFailure(error);
      if (this.#isNamedReplicator) {
        this.#stopReplicator(command, failure);
        return;
      }
      if (this.#defers(failure)) {
        this.#dismiss();
        return;
      }
    }
    this.#pending.push({ command: answered, failure });
    if (failure !== undefined) this.#respond(undefined, 0);
    if (this.#pending.length >= pendingMax) this.#peer.socket.hold(this.#pending);
    if (!producer.isFull) return;
    this.#peer.socket.hold(this);
    producer.onDrain(() => this.#peer.socket.release(this));
  }

  /** A CLOSE_PRODUCER would make the client drop its whole connection, and resend what other segments have stored. */
  #isSealedBy(error: unknown): boolean {
    if (!this.#followsLayout || !topicErrors.TERMINATED.is(error)) return false;
    if (this.#sealed !== undefined) return true;
    this.#sealed = { failure: failureOf(error, this.#peer.parts.logger), sends: new SealedSends(this.#peer) };
    void this.#leaveSealedSegment();
    return true;
  }

  /** A client that gets TopicTerminatedError before the new layout never sends CLOSE_PRODUCER. */
  async #leaveSealedSegment(): Promise<void> {
    await untilReplaced(this.#peer, parseTopicName(this.#topic), () => this.#isClosed);
    this.#sealed?.sends.release();
    // A closed producer would get no responses to its publishes in flight.
    if (this.#pending.length === 0) this.#producer?.close();
  }

  #refuseAsSealed(command: Command<'SEND'>): void {
    this.#pending.push({ command, failure: this.#sealed?.failure });
    this.#respond(undefined, 0);
    if (this.#pending.length >= pendingMax) this.#peer.socket.hold(this.#pending);
  }

  async receiptsHandled(): Promise<void> {
    if (this.#followsLayout) await this.#peer.caughtUp();
  }

  published(first: Position, count: number, original?: StoredId): void {
    this.#respond(original === undefined ? first : { ledgerId: original[0], entryId: original[1] }, count);
  }

  /** A refused message fails only its own send. After any other failure the client reconnects and resends, which keeps the order. */
  publishFailed(_count: number, error: Error): void {
    const isSealed = this.#isSealedBy(error);
    if (!isSealed) auditRefusal(this.#peer, 'send', error, { topic: this.#topic });
    const oldest = this.#pending.first;
    if (oldest === undefined || this.#isNamedReplicator || !(isSealed || isTransactionRefusal(error) || topicErrors.MESSAGE_INVALID.is(error))) {
      this.ended();
      return;
    }
    oldest.failure = this.#sendFailure(error);
    // The sends behind a refused transaction have not reached the topic yet.
    if (this.#defers(oldest.failure)) this.ended();
    else this.#respond(undefined, 0);
  }

  ended(): void {
    if (this.#isClosed) return;
    this.#pending.takeAll();
    if (this.#whenDrained === undefined) this.#dismiss();
    else this.#respond(undefined, 0);
  }

  migrated(target: MigrationTarget): void {
    sendMigrated(this.#peer, 'Producer', this.#id, target);
  }

  /** Closes once the pending sends have their responses, then calls `done`. */
  drain(done: () => void): void {
    const before = this.#whenDrained;
    this.#whenDrained = () => {
      before?.();
      done();
    };
    this.#respond(undefined, 0);
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#waiting?.abort();
    this.#sealed?.sends.release();
    this.#producer?.close();
    allOf(this.#watches).stop();
    this.#removed(this.#unreported);
    this.#peer.parts.clock.endOfTurn(() => this.#peer.socket.release(this));
  }

  /** On a transaction's own error codes, clients would reconnect and resend without end. */
  #sendFailure(error: unknown): Failure {
    const failure = failureOf(error, this.#peer.parts.logger, 'NotAllowedError');
    return isTransactionRefusal(error) ? { ...failure, error: 'NotAllowedError' } : failure;
  }

  /**
   * True if the failure is kept for the client's reconnect. After a send fails with `NotAllowedError`, the Go client forgets
   * its producer, and the C++ client resends the message without end. So their producer is closed instead, and the reconnect
   * fails once with the only error on which they fail their pending messages and try again.
   */
  #defers({ error, message }: Failure): boolean {
    if (error !== 'NotAllowedError' || !/^Pulsar.(Go|CPP)/.test(this.#peer.caller.clientVersion ?? '')) return false;
    this.#unreported = {
      error: 'ProducerBlockedQuotaExceededException',
      message: `A message was refused, so the pending ones were not stored: ${message}`,
    };
    return true;
  }

  /**
   * Nothing behind a refused entry is stored, so that its retry keeps the order. On a SEND_ERROR, Pulsar would either skip the entry or
   * close the connection that all its replicators share, so it learns the cause when it reconnects.
   */
  #stopReplicator(command: Command<'SEND'>, { message }: Failure): void {
    const failure: Failure = { error: 'PersistenceError', message };
    if (this.#peer.caller.clientVersion?.startsWith('Pulsar-Java')) this.#unreported = failure;
    else this.#pending.push({ command, failure });
    this.#dismiss();
  }

  #dismiss(): void {
    if (this.#whenDrained === undefined) this.drain(() => this.#peer.send('CLOSE_PRODUCER', { producerId: this.#id, requestId: noRequest }));
  }

  /** Responds to the oldest `count` stored sends, and to the refused ones among and directly behind them. */
  #respond(first: Position | undefined, count: number): void {
    const producerId = this.#id;
    const pendingCount = this.#pending.length;
    let storedCount = 0;
    for (let oldest = this.#pending.first; oldest !== undefined; oldest = this.#pending.first) {
      const { command, failure } = oldest;
      if (failure !== undefined) {
        const { sequenceId, highestSequenceId = 0n } = command;
        this.#sendReceipts();
        const response = { producerId, sequenceId: highestSequenceId > 0n ? highestSequenceId : sequenceId, ...failure };
        if (this.#sealed === undefined) this.#peer.send('SEND_ERROR', response);
        else this.#sealed.sends.refuse(response);
      } else if (first === undefined || storedCount === count) break;
      else {
        // Duplicates by their sequence ids all have the id -1:-1.
        receipts.add(command, first.ledgerId, first.ledgerId < 0 ? -1 : first.entryId + storedCount);
        storedCount++;
      }
      this.#pending.shift();
    }
    this.#sendReceipts();
    const hasRegainedRoom = pendingCount >= pendingMax && this.#pending.length < pendingCount;
    const isDrained = this.#pending.length === 0 && this.#whenDrained !== undefined;
    if (hasRegainedRoom || isDrained) this.#peer.parts.clock.endOfTurn(() => this.#peer.socket.release(this.#pending));
    if (!isDrained) return;
    this.close();
    this.#whenDrained?.();
  }

  #sendReceipts(): void {
    const length = receipts.take();
    if (length === 0) return;
    this.#sealed?.sends.flush();
    this.#peer.socket.sendCopy(receipts.bytes, length);
  }

  async #create(
    command: Command<'PRODUCER'>,
    target: Target & { topic: TopicName },
    source: string | undefined,
  ): Promise<{ producer: EntryProducer; schemaVersion: Uint8Array }> {
    const peer = this.#peer;
    const { producerName = '' } = command;
    if (source !== undefined && isPolicyEventsTopic(target.topic))
      return { producer: new PolicyEvents(peer.parts, { topic: target.topic, source, producerName }, this), schemaVersion: new Uint8Array(0) };
    const as = this.#followsLayout ? 'layout producer' : 'classic producer';
    const { topic } = await attachedTopic(peer, { text: command.topic, name: target.topic, create: true, as });
    const schemaVersion = await registerSchema(peer, topic, command.schema);
    const isForMarkers = command.metadata?.some(({ key }) => key === markersOnlyKey) === true;
    const granted = source === undefined ? await this.#cursorOptions(topic, command, target) : { replicatesFrom: source, isForMarkers };
    if (source === undefined) await evictDeadHolders(peer, [placeOf(topic.name, command.producerName), placeOf(topic.name, undefined)]);
    // An abandoned attempt must not fence other producers, or take its name from the client's retry.
    this.#checkNotClosed();
    return { producer: await this.#join(topic, command, schemaVersion, granted), schemaVersion };
  }

  #checkNotClosed(): void {
    if (this.#isClosed) throw new Rejection('ServiceNotReady', 'The producer was closed while it was being created');
  }

  async #join(topic: Topic, command: Command<'PRODUCER'>, schemaVersion: Uint8Array, granted: GrantedOptions): Promise<TopicProducer> {
    const { requestId, producerName = '' } = command;
    const options: ProducerOptions = {
      ...granted,
      producerName: producerName || undefined,
      initialSequenceId: undefined,
      isEncrypted: command.encrypted === true,
      hasSchema: schemaVersion.length > 0,
      accessMode: command.producerAccessMode,
      topicEpoch: command.topicEpoch,
      giveUp: this.#waiting?.signal,
      queued: () => this.#peer.send('PRODUCER_SUCCESS', { requestId, producerName, schemaVersion, producerReady: false }),
      failsOverQuota: true,
      verifiesChecksums: true,
      caller: callerWith(this.#peer, command.metadata),
    };
    return topic.addProducer(options, this).catch(async (error: Error) => {
      if (this.#followsLayout && topicErrors.TERMINATED.is(error)) await untilReplaced(this.#peer, topic.name, () => this.#isClosed);
      if (!topicErrors.PRODUCER_OVER_QUOTA.is(error)) throw error;
      // On the other error, a replicator of Pulsar would fail its pending sends and could resend them out of order.
      const isHeld = granted.replicatesFrom !== undefined || topic.explain().publishing.some(({ policy }) => policy === 'producer_request_hold');
      throw new Rejection(isHeld ? 'ProducerBlockedQuotaExceededError' : 'ProducerBlockedQuotaExceededException', error.message);
    });
  }

  /** Both options make the topic keep messages, which takes the permission to consume. */
  async #cursorOptions(topic: Topic, { producerName, initialSubscriptionName }: Command<'PRODUCER'>, target: Target): Promise<GrantedOptions> {
    const peer = this.#peer;
    if (initialSubscriptionName) refuseUser(peer.caller, 'an initial subscription');
    if (topic.name.domain !== 'persistent' || peer.caller.user !== undefined) return {};
    const initialSubscription =
      initialSubscriptionName && !topic.subscriptionNames.includes(initialSubscriptionName) ? initialSubscriptionName : undefined;
    if (initialSubscription !== undefined) {
      checkSubscriptionName(initialSubscription);
      await authorized(peer, 'consumer', topic.name.full, initialSubscription);
    }
    // The Java and Go clients name their dead-letter producers like this, whatever the topic is called.
    const publishesDeadLetters = producerName?.endsWith('-DLQ') === true && (await passes(peer.parts.broker.gate, 'consumer', peer.identity, target));
    return { initialSubscription, publishesDeadLetters };
  }
}

/** False for a producer that has a replicator's name but not its rights. Throws if it has reached the wrong cluster. */
async function admitsReplicator(peer: Peer, producerName: string, source: string): Promise<boolean> {
  const { broker, logger } = peer.parts;
  const cause = await whyNotReplicator(broker, peer.identity, source);
  const refusal = wrongCluster(broker.clusterName, producerName, cause === undefined);
  if (refusal !== undefined) throw new Rejection('NotAllowedError', refusal);
  if (cause === undefined) return true;
  if (!warnedPeers.has(peer))
    logger.warn(
      { cluster: source.slice(0, 200), role: peer.identity.role, cause },
      'a replicator is treated as an ordinary producer: it is not deduplicated by position, and moves no replicated subscriptions',
    );
  warnedPeers.add(peer);
  return false;
}

/** Without a name: the exclusive place. */
function placeOf(topic: TopicName, producerName: string | undefined): string {
  return JSON.stringify(['producer', topic.full, producerName]);
}

/** Decodes the message of a SEND once. */
function messageOf(command: Command<'SEND'>, entry: Buffer, producerName: string, isFromReplicator: boolean): EncodedMessage {
  verifyMessageChecksum(entry);
  const tooCostly = propertiesCountFault(entry, isFromReplicator ? replicatorFieldsMax : 0);
  if (tooCostly !== undefined) throw tooCostly;
  const metadata = decodeMetadata(entry, producerName);
  if (hasBrokerEntry(entry) || command.messageId !== undefined)
    throw new Rejection('NotAllowedError', 'Broker metadata and shadow topics are not supported');
  const { txnidMostBits: transactionMostBits, txnidLeastBits: transactionLeastBits = 0n } = command;
  if (transactionMostBits === undefined || transactionOf(metadata) === transactionIdIn(command)) return { entry, facts: metadata };
  if (transactionOf(metadata) !== undefined) throw new Rejection('NotAllowedError', 'The command and the message name different transactions');
  // Go's client names the transaction only in the command. Recovery needs it in the stored entry.
  const facts = { ...metadata, transactionMostBits, transactionLeastBits };
  return { entry: encodeMessage({ metadata: facts, payload: decodeMessage(entry).payload }), facts };
}
