import type { Watch } from '@daybook/metadata';
import type { Command } from '@daybook/proto';
import { batchMessagesMax, encodePulsarFrame } from '@daybook/proto';
import { checkSubscriptionName } from '../../cluster/policies/names.ts';
import type { MigrationTarget } from '../../common/contract/cluster-migration.ts';
import type { ConnectionUse } from '../../common/contract/connections.ts';
import { keyRangesConflict, topicErrors } from '../../common/contract/errors.ts';
import type {
  ConsumerSession,
  Delivery,
  InitialPosition,
  KeyRange,
  MessageIds,
  SubscribeOptions,
  TopicConsumer,
} from '../../common/contract/topic.ts';
import type { TransactionId } from '../../common/contract/transactions.ts';
import { transactionErrors } from '../../common/contract/transactions.ts';
import { refuseUser } from '../../common/contract/users.ts';
import { allOf } from '../../common/contract/watches.ts';
import { filterProperty } from '../../common/filters/message-filter.ts';
import { bucketsMax } from '../../common/rules/segment-layout.ts';
import { comingFilter } from '../../features/subscriptions/subscription-filter.ts';
import { positionText } from '../../storage/managed-ledger-api.ts';
import type { Topic } from '../../topics/topic/topic.ts';
import { persistent } from '../../topics/topic/topic.ts';
import { AccumulatedAcks } from './accumulated-acks.ts';
import { BatchHistory } from './batch-history.ts';
import { CondensedBatches } from './condensed-batches.ts';
import { acknowledgedBy, ackSetOf, bitsCountOf, entryPositionOf, startAt, withAllIndexes } from './message-ids.ts';
import type { Peer } from './peer.ts';
import { auditRefusal, authorized, callerWith, evictDeadHolders, holdPlace, noRequest, recordOf, sendMigrated, watchPermission } from './peer.ts';
import { checkConsumerSchema } from './schemas.ts';
import { attachedTopic, spreadSubscription } from './segments.ts';
import type { Failure } from './server-errors.ts';
import { failureOf, Rejection } from './server-errors.ts';
import { transactionIdIn } from './transactions.ts';

/** Smaller entries cost less to copy than to write separately. */
const uncopiedBytesMin = 16 * 1024;
/** Bounds the work for one ACK, whose ids may claim any batch size. */
const ackBitsMax = 4_000_000;
/** Processing this many ack set bits takes about a millisecond. */
const ackBitsPerTurn = 10_000;
const ambiguousAck = 'the request does not identify one message of the batch: nack it to retry, and check that EnableBatchIndexAcknowledgment is set';

interface Attached {
  readonly topic: Topic;
  readonly consumer: TopicConsumer;
}

/** One consumer or reader of a connection. */
export class BinaryConsumer implements ConsumerSession {
  readonly #peer: Peer;
  readonly #command: Command<'SUBSCRIBE'>;
  readonly #removed: (nextStart: InitialPosition | undefined) => void;
  readonly #isOrdered: boolean;
  readonly #watches: Watch[] = [];
  #attached: Attached | undefined;
  /** Commands and notices that came before the subscription was confirmed. */
  #earlyPermits = 0;
  #isActive: boolean | undefined;
  #epoch: bigint | undefined;
  #accumulated: AccumulatedAcks | undefined;
  /** Both are set on a durable subscription of a persistent topic. */
  #condensed: CondensedBatches | undefined;
  #history: BatchHistory | undefined;
  /** Set while deliveries wait for a batch that is being thinned. */
  #thinning: Promise<void> | undefined;
  /** As the client numbers it, which compares it as a part of message ids. A segment has none. */
  #partition = -1;
  /** On a segment: the message of its last cumulative acknowledgement. */
  #lastCumulative: MessageIds | undefined;
  #isSegment = false;
  #isEndTold = false;
  /** Seeks in progress. A client that reconnects before their response drops what it has received by then. */
  #seeksCount = 0;
  #owesClose = false;
  #isClosed = false;

  /** `removed` gets a reader's seek position, where the reader starts when its client resubscribes. */
  constructor(peer: Peer, command: Command<'SUBSCRIBE'>, removed: (nextStart: InitialPosition | undefined) => void) {
    this.#peer = peer;
    this.#command = command;
    this.#removed = removed;
    this.#isOrdered = command.subType === 'Exclusive' || command.subType === 'Failover';
    this.#epoch = command.consumerEpoch;
  }

  async open(start: InitialPosition | undefined): Promise<void> {
    const peer = this.#peer;
    const command = this.#command;
    const { subscription, subType } = command;
    checkSubscriptionName(subscription);
    const isReader = command.durable === false && subType === 'Exclusive' && /^(?:reader|multiTopicsReader)-/.test(subscription);
    const target = await authorized(peer, 'consumer', command.topic, subscription, isReader);
    this.#checkNotClosed();
    this.#watches.push(peer.parts.broker.accounts.occupy(peer.identity, 'sessions'));
    if (!target.topic.isScalable) this.#partition = target.topic.partition ?? -1;
    const create = command.forceTopicCreation !== false;
    const { topic, segment } = await attachedTopic(peer, { text: command.topic, name: target.topic, create, as: 'consumer' });
    const options = await subscribeOptions(peer, topic, command);
    await checkConsumerSchema(peer, topic, command.schema);
    const place = JSON.stringify(['subscription', topic.name.full, subscription]);
    await evictDeadHolders(peer, [place]);
    // An abandoned attempt must not take an exclusive subscription from the client's retry.
    this.#checkNotClosed();
    this.#isSegment = segment !== undefined || /-seg-\d+$/.test(command.consumerName ?? '');
    const isNew = segment !== undefined && !topic.subscriptionNames.includes(subscription);
    const consumer = await topic
      .subscribe(start === undefined ? options : { ...options, initial: start, hasSought: true }, this)
      .catch((error: Error) => {
        throw topicErrors.CONSUMER_BUSY.is(error) && error.cause === keyRangesConflict ? new Rejection('ConsumerAssignError', error.message) : error;
      });
    try {
      if (options.isDurable && topic.name.domain === 'persistent') await this.#storeNotes(topic);
      if (options.isDurable && segment !== undefined) {
        // An earlier attempt may have ended halfway, too late for the children to inherit the subscription.
        const mayBeMissing = isNew || (segment.state === 'ACTIVE' && topic.storage.log.terminatedAt !== undefined);
        const start = options.initial === 'latest' ? 'latest' : 'earliest';
        await spreadSubscription(peer, topic.name, { subscription, start, mayBeMissing, ...comingFilter(topic.name, options) });
      }
      this.#checkNotClosed();
    } catch (error) {
      consumer.close({ isClean: true });
      throw error;
    }
    this.#attached = { topic, consumer };
    if (options.isDurable && topic.name.domain === 'persistent') this.#condenseFor(topic, consumer);
    this.#watches.push(watchPermission(peer, 'consumer', target, () => this.ended()));
    if (subType === 'Exclusive') this.#watches.push(holdPlace(peer, place));
    peer.send('SUCCESS', command);
    if (this.#isActive !== undefined) this.activeChanged(this.#isActive);
    consumer.permit(this.#earlyPermits);
  }

  #condenseFor({ name, storage }: Topic, { isFiltered = false }: TopicConsumer): void {
    const { parts, caller } = this.#peer;
    const cursor = storage.log.cursors.get(this.#command.subscription);
    if (cursor === undefined) return;
    // A client compares the ids from a compacted view with that of the last message.
    const mayThin = (): boolean => !this.#command.readCompacted && parts.broker.features.supports('thinnedBatches');
    this.#history = new BatchHistory(cursor, caller.clientVersion);
    this.#condensed = new CondensedBatches({ work: { clock: parts.clock, owner: name.tenant }, cursor, history: this.#history, isFiltered, mayThin });
  }

  /** The client has repeated its SUBSCRIBE command. */
  confirm(requestId: bigint): void {
    this.#ready();
    this.#peer.send('SUCCESS', { requestId });
  }

  /** Equal for all partitions and topics of one consumer in the client. */
  get sharedName(): string {
    return JSON.stringify([this.#command.subscription, this.#command.consumerName]);
  }

  /** Undefined until it is attached. */
  get use(): ConnectionUse | undefined {
    if (this.#attached === undefined) return undefined;
    const { subscription, durable } = this.#command;
    const { topic, consumer } = this.#attached;
    return { kind: durable === false ? 'reader' : 'consumer', topic: topic.name.full, subscription, name: consumer.consumerName };
  }

  get isWritable(): boolean {
    return this.#peer.socket.isWritable && this.#thinning === undefined;
  }

  writable(): void {
    this.#attached?.consumer.writable();
  }

  permit(count: number): void {
    if (this.#attached === undefined) this.#earlyPermits += count;
    else this.#attached.consumer.permit(count);
  }

  deliver(deliveries: readonly Delivery[]): void {
    const consumerEpoch = this.#isOrdered ? this.#epoch : undefined;
    const condensed = this.#condensed;
    if (condensed === undefined) this.#send(deliveries, consumerEpoch);
    else if (this.#thinning === undefined && !condensed.needThinning(deliveries))
      this.#send(
        deliveries.map((one) => condensed.condense(one)),
        consumerEpoch,
      );
    else {
      const thinning = this.#sendThinned(condensed, deliveries, consumerEpoch).then(() => {
        if (this.#thinning !== thinning) return;
        this.#thinning = undefined;
        if (!this.#isClosed) this.writable();
      });
      this.#thinning = thinning;
    }
  }

  async #sendThinned(condensed: CondensedBatches, deliveries: readonly Delivery[], consumerEpoch: bigint | undefined): Promise<void> {
    await this.#thinning;
    try {
      const thinned = await condensed.thin(deliveries);
      if (!this.#isClosed) this.#send(thinned, consumerEpoch);
    } catch (error) {
      this.#peer.parts.logger.warn({ topic: this.#command.topic, error }, 'cannot rebuild a batch: the consumer has to connect again');
      this.ended();
    }
  }

  #send(deliveries: readonly Delivery[], consumerEpoch: bigint | undefined): void {
    const { consumerId } = this.#command;
    const partition = this.#partition;
    const tenant = this.#attached?.topic.name.tenant;
    if (tenant !== undefined) this.#peer.socket.chargeTo(tenant);
    for (const delivery of deliveries) {
      const { position, payload } = delivery.entry;
      const messageId = { ledgerId: position.ledgerId, entryId: position.entryId, partition };
      const redeliveryCount = this.#isOrdered ? undefined : delivery.redeliveryCount || undefined;
      const command = { consumerId, messageId, redeliveryCount, ackSet: ackSetOf(delivery), consumerEpoch };
      // A view of a much larger buffer would keep more memory than the connection is charged for.
      const isCopied = payload.length < uncopiedBytesMin || payload.buffer.byteLength > 2 * payload.length;
      const frame = encodePulsarFrame('MESSAGE', command, isCopied ? payload : []);
      if (!isCopied) frame.writeUInt32BE(frame.length - 4 + payload.length);
      this.#peer.socket.send(frame, 'delivery');
      if (!isCopied) this.#peer.socket.send(payload, 'delivery');
    }
  }

  /** If the client asks for a receipt, the result comes once the acknowledgement is durable. */
  acknowledge(command: Command<'ACK'>): Failure | undefined | Promise<Failure | undefined> {
    const { ackType, messageId = [], txnidMostBits, validationError, requestId } = command;
    const bitsCount = messageId.reduce((sum, id) => sum + bitsCountOf(id), 0);
    if (bitsCount > ackBitsPerTurn) this.#peer.socket.endTurn();
    if (bitsCount > ackBitsMax) return { error: 'NotAllowedError', message: `One acknowledgement may cover at most ${ackBitsMax} batched messages` };
    const isCumulative = ackType === 'Cumulative';
    const ids = (isCumulative ? messageId.slice(0, 1) : messageId).map((id) => acknowledgedBy(id, isCumulative)).filter((id) => id !== undefined);
    const isRepeat = isCumulative && this.#isSegment && JSON.stringify(ids[0]) === JSON.stringify(this.#lastCumulative);
    if (isCumulative && this.#isSegment) this.#lastCumulative = ids[0];
    if (txnidMostBits !== undefined) return this.#acknowledgeIn(transactionIdIn(command), ids, { isCumulative, isRepeat });
    const consumer = this.#attached?.consumer;
    if (consumer === undefined) return { error: 'ServiceNotReady', message: 'The consumer is still being created' };
    if (isCumulative && !this.#isOrdered) return { error: 'NotAllowedError', message: topicErrors.CUMULATIVE_REFUSED().message };
    if (validationError !== undefined)
      consumer.reportUndeliverable?.({ positions: ids.slice(0, 1), cause: `the client discarded it with ${validationError}`, isSkipped: true });
    const condensed = this.#condensed;
    // A cumulative acknowledgement with doubtful indexes still covers the earlier entries.
    const stored = (id: MessageIds): MessageIds | [] => condensed?.stored(id) ?? (isCumulative ? { ...id, batchIndexes: [-1] } : []);
    consumer.acknowledge(condensed === undefined || ids.every(({ batchIndexes }) => batchIndexes === undefined) ? ids : ids.flatMap(stored), {
      isCumulative,
    });
    if (requestId === undefined) return undefined;
    return consumer.persistAcknowledgements?.().then(
      () => undefined,
      (error: unknown) => failureOf(error, this.#peer.parts.logger),
    );
  }

  async #acknowledgeIn(
    id: TransactionId,
    ids: readonly MessageIds[],
    { isCumulative, isRepeat }: { isCumulative: boolean; isRepeat: boolean },
  ): Promise<Failure | undefined> {
    const { parts, identity, caller } = this.#peer;
    const accumulates = !isCumulative && /^Pulsar[ -]Go/.test(caller.clientVersion ?? '');
    try {
      refuseUser(caller, 'transactions');
      const named = await this.#withAllIndexes(ids);
      // A stream consumer acknowledges its position in every segment, also in those where it has not moved.
      if (isRepeat && named.every((one) => this.#isAcknowledged(this.#storedIds(id, one)))) return undefined;
      await parts.broker.transactions.call(this.#ready().topic.name, 'acknowledge', {
        id,
        role: identity.role,
        subscription: this.#command.subscription,
        ids: (accumulates ? await this.#newlyAcknowledged(id, named) : named).map((one) => this.#storedIds(id, one)),
        isCumulative,
      });
      return undefined;
    } catch (error) {
      auditRefusal(this.#peer, 'acknowledge', error, { topic: this.#command.topic, subscription: this.#command.subscription });
      return failureOf(error, parts.logger);
    }
  }

  #storedIds(transaction: TransactionId, id: MessageIds): MessageIds {
    const stored = this.#condensed === undefined ? id : this.#condensed.stored(id, { isInTransaction: true });
    if (stored === undefined) throw transactionErrors.CONFLICT(transaction, positionText(id), 'it was not delivered on this connection');
    return stored;
  }

  /** The size of a batch as the client has got it. */
  async #batchSizeOf(id: MessageIds): Promise<number | undefined> {
    return this.#condensed?.sizeOf(id) ?? (await persistent(this.#ready().topic, 'Get messages').read(id))?.message?.metadata.messagesInBatch;
  }

  #isAcknowledged({ batchIndexes, batchSize = 0, ...position }: MessageIds): boolean {
    const { topic, consumer } = this.#ready();
    if (consumer.hasPassed(position)) return true;
    const acknowledged = new Set(topic.storage.acknowledgedInBatch(this.#command.subscription, position, batchSize));
    return batchIndexes?.every((index) => acknowledged.has(index)) === true;
  }

  async #withAllIndexes(ids: readonly MessageIds[]): Promise<MessageIds[]> {
    const named: MessageIds[] = [];
    for (const id of ids) {
      const size = id.restFrom === undefined || id.batchSize ? undefined : await this.#batchSizeOf(id);
      named.push(withAllIndexes(id, size ?? Math.min(id.batchSize ?? 0, batchMessagesMax)));
    }
    return named;
  }

  async #newlyAcknowledged(transaction: TransactionId, ids: readonly MessageIds[]): Promise<MessageIds[]> {
    this.#accumulated ??= new AccumulatedAcks();
    const own: MessageIds[] = [];
    for (const id of ids) {
      const batchSize = (await this.#batchSizeOf(id)) ?? 1;
      const index = this.#accumulated.added(id, batchSize);
      if (index === undefined) throw transactionErrors.CONFLICT(transaction, positionText(id), ambiguousAck);
      own.push(batchSize === 1 ? id : { ...id, batchSize, batchIndexes: [index] });
    }
    return own;
  }

  /** Clients keep their own redelivery delays. Ordered subscriptions rewind, because the client has dropped its queue. */
  redeliver({ messageIds, consumerEpoch }: Command<'REDELIVER_UNACKNOWLEDGED_MESSAGES'>): void {
    if (consumerEpoch !== undefined && consumerEpoch > (this.#epoch ?? -1n)) this.#epoch = consumerEpoch;
    const ids = this.#isOrdered || messageIds === undefined ? 'all' : messageIds.flatMap((id) => entryPositionOf(id) ?? []);
    this.#attached?.consumer.negativeAcknowledge(ids, 0);
  }

  async seek({ requestId, messageId, messagePublishTime: publishTimeMs }: Command<'SEEK'>): Promise<void> {
    const { topic } = this.#ready();
    const to = messageId === undefined ? (publishTimeMs === undefined ? undefined : { publishTimeMs }) : startAt(messageId);
    if (to === undefined) throw new Rejection('MetadataError', 'A seek needs a message id or a publish time');
    if (typeof to === 'object' && 'position' in to) this.#history?.seeking(to.position);
    this.#seeksCount++;
    try {
      await this.#audited('seek', topic, persistent(topic, 'Reset-cursor').seek(this.#command.subscription, to, this.#peer.caller));
    } finally {
      this.#seeksCount--;
      this.#sendClose();
    }
    this.#peer.send('SUCCESS', { requestId });
  }

  async unsubscribe({ requestId, force }: Command<'UNSUBSCRIBE'>): Promise<void> {
    const attached = this.#ready();
    await this.#audited('unsubscribe', attached.topic, this.#unsubscribe(attached, force === true));
    this.#peer.send('SUCCESS', { requestId });
  }

  async #unsubscribe({ topic, consumer }: Attached, force: boolean): Promise<void> {
    const { subscription } = this.#command;
    if (!force) await consumer.unsubscribe();
    this.close();
    if (force && topic.subscriptionNames.includes(subscription)) await topic.deleteSubscription(subscription, true);
  }

  /** As in Pulsar, a consumer sets the properties only of a subscription that has none, and never clears the replicated mark. */
  async #storeNotes(topic: Topic): Promise<void> {
    const { subscription, subscriptionProperties, replicateSubscriptionState } = this.#command;
    const { properties, isReplicated } = topic.storage.notesOf(subscription);
    // The filter has been stored by subscribing, together with that of the token.
    const given = Object.entries(recordOf(subscriptionProperties)).filter(([key]) => key !== filterProperty);
    if (given.length > 0 && properties.size === Number(properties.has(filterProperty))) {
      const notes = { properties: new Map([...given, ...properties]) };
      await this.#audited('set-properties', topic, topic.storage.setNotes(subscription, notes));
    }
    if (replicateSubscriptionState === true && !isReplicated)
      await this.#audited('set-replicated', topic, topic.storage.setNotes(subscription, { isReplicated: true }));
  }

  /** A reader changes nothing that is stored. */
  #audited(action: string, topic: Topic, work: Promise<void>): Promise<void> {
    const { parts, caller } = this.#peer;
    const { subscription, durable } = this.#command;
    return durable === false ? work : parts.broker.gate.audit.change({ caller, action, target: { topic: topic.name.full, subscription } }, work);
  }

  async lastMessageId(requestId: bigint): Promise<void> {
    const { topic, consumer } = this.#ready();
    const { readCompacted, subscription } = this.#command;
    const last = await topic.storage.lastMessage({ isCompacted: readCompacted === true, subscription, caller: this.#peer.caller });
    const lastMessageId = { ledgerId: -1, entryId: -1, batchIndex: -1, ...last, partition: this.#partition };
    this.#peer.send('GET_LAST_MESSAGE_ID_RESPONSE', { requestId, lastMessageId, consumerMarkDeletePosition: consumer.markDelete });
  }

  stats(requestId: bigint): void {
    refuseUser(this.#peer.caller, 'statistics');
    const { topic, consumer } = this.#ready();
    const { consumers = [], type, msgBacklog, msgRateExpired } = topic.stats().subscriptions[this.#command.subscription] ?? {};
    const own = consumers.find(({ consumerName, address }) => consumerName === consumer.consumerName && address === this.#peer.caller.address);
    this.#peer.send('CONSUMER_STATS_RESPONSE', { ...own, requestId, type, msgBacklog, msgRateExpired });
  }

  activeChanged(isActive: boolean): void {
    this.#isActive = isActive;
    if (this.#attached !== undefined && this.#peer.protocolVersion >= 12)
      this.#peer.send('ACTIVE_CONSUMER_CHANGE', { consumerId: this.#command.consumerId, isActive });
  }

  reachedEnd(): void {
    if (this.#attached === undefined || this.#isEndTold) return;
    this.#isEndTold = true;
    this.#peer.send('REACHED_END_OF_TOPIC', this.#command);
  }

  migrated(target: MigrationTarget): void {
    if (this.#attached !== undefined && sendMigrated(this.#peer, 'Consumer', this.#command.consumerId, target)) this.ended();
  }

  /**
   * Only a reconnect makes the client drop its prefetched messages and send new permits. A non-durable subscription ends
   * with its last consumer, so the connection remembers where it starts again.
   */
  repositioned(start: InitialPosition, heldCount: number): void {
    if (this.#command.durable !== false) this.#dismiss(undefined);
    // After a reconnect without a seek of its own, Java's client would drop the last message that it had read.
    else if (this.#isOrdered || heldCount > 0 || this.#seeksCount > 0) this.#dismiss(start);
  }

  ended(): void {
    this.#dismiss(undefined);
  }

  /** As in Pulsar, closing a consumer never raises redelivery counts, because clients use them for dead-lettering. */
  close(nextStart?: InitialPosition): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#attached?.consumer.close({ isClean: true });
    allOf(this.#watches).stop();
    this.#removed(nextStart);
  }

  #dismiss(nextStart: InitialPosition | undefined): void {
    this.#owesClose ||= !this.#isClosed && this.#attached !== undefined;
    this.#sendClose();
    this.close(nextStart);
  }

  #sendClose(): void {
    if (!this.#owesClose || this.#seeksCount > 0) return;
    this.#owesClose = false;
    this.#peer.send('CLOSE_CONSUMER', { consumerId: this.#command.consumerId, requestId: noRequest });
  }

  #checkNotClosed(): void {
    if (this.#isClosed) throw new Rejection('ServiceNotReady', 'The consumer was closed while it was being created');
  }

  #ready(): Attached {
    if (this.#attached === undefined) throw new Rejection('ServiceNotReady', 'The consumer is still being created');
    return this.#attached;
  }
}

async function subscribeOptions(peer: Peer, topic: Topic, command: Command<'SUBSCRIBE'>): Promise<SubscribeOptions> {
  const { subType: type, durable: isDurable = true, startMessageId, startMessageRollbackDurationSec: rollbackS = 0, keySharedMeta } = command;
  if (command.readCompacted && (type === 'Shared' || type === 'Key_Shared' || topic.name.domain !== 'persistent')) {
    throw new Rejection('NotAllowedError', 'readCompacted needs an Exclusive or Failover subscription on a persistent topic');
  }
  const keyRanges =
    keySharedMeta?.keySharedMode === 'STICKY' ? (keySharedMeta.hashRanges ?? []).map(({ start, end }) => ({ first: start, last: end })) : undefined;
  const entryBuckets = keySharedMeta?.entryBucketDispatch ? checkedBuckets(topic, type, keyRanges) : undefined;
  if (
    keyRanges?.length === 0 ||
    (entryBuckets === undefined && (keyRanges?.length ?? 0) > 1000) ||
    keyRanges?.some(({ first, last }) => first < 0 || first > last || last > 65_535)
  ) {
    throw new Rejection('ConsumerAssignError', 'A sticky consumer needs 1 to 1000 hash ranges within 0 to 65535');
  }
  if (keyRanges !== undefined && type !== 'Key_Shared' && type !== 'Exclusive')
    throw new Rejection('NotAllowedError', 'Hash ranges need a Key_Shared or Exclusive subscription, or a reader');
  let initial: InitialPosition = command.initialPosition === 'Earliest' ? 'earliest' : 'latest';
  if (rollbackS > 0) initial = await topic.storage.startOf({ publishTimeMs: peer.parts.clock.wallMs() - rollbackS * 1000 });
  else if (!isDurable && startMessageId !== undefined) initial = startAt({ ...startMessageId, ackSet: undefined });
  return {
    subscription: command.subscription,
    type,
    isDurable,
    initial,
    ...(entryBuckets === undefined ? { keyRanges } : { entryBuckets }),
    consumerName: command.consumerName || undefined,
    priorityLevel: command.priorityLevel ?? 0,
    // Python's client has only the properties of a consumer.
    filter: recordOf(command.subscriptionProperties)[filterProperty] ?? recordOf(command.metadata)[filterProperty],
    negativeAckDelayMs: 0,
    ackTimeoutMs: 0,
    flow: { kind: 'credit' },
    isCompacted: command.readCompacted,
    hasSought: rollbackS > 0,
    allowsOutOfOrder: type === 'Key_Shared' && keySharedMeta?.allowOutOfOrderDelivery,
    caller: callerWith(peer, command.metadata),
  };
}

function checkedBuckets(topic: Topic, type: SubscribeOptions['type'], ranges: readonly KeyRange[] = []): readonly KeyRange[] {
  if (type !== 'Key_Shared' || topic.name.domain !== 'persistent')
    throw new Rejection('NotAllowedError', 'Entry buckets need a Key_Shared subscription on a persistent topic');
  const buckets = ranges.toSorted((one, other) => one.first - other.first);
  const hasGap = buckets.some(({ first }, index) => first !== (buckets[index - 1]?.last ?? -1) + 1);
  if (hasGap || buckets.at(-1)?.last !== 65_535 || buckets.length > bucketsMax)
    throw new Rejection('ConsumerAssignError', `Entry buckets are 1 to ${bucketsMax} ranges that cover 0 to 65535 exactly`);
  return buckets;
}
