import { type EntryId, encodeSharedBatch, encodeSharedPlainBatch, inTransaction, type LedgerId, plainBatchBytesMax } from '@daybook/proto';
import { needingDeduplication, withIdempotencyDigest } from '@daybook/proto/internal';
import { topicErrors } from '../../common/contract/errors.ts';
import type { Resends } from '../../common/contract/idempotency.ts';
import { idempotencyDigest, idempotencyKeyFault, routingKeyOf, type StoredId } from '../../common/contract/idempotency.ts';
import { transactionIdFault, transactionIdParts } from '../../common/contract/transactions.ts';
import { factsIn } from '../../common/payloads/message-facts.ts';
import { PartitionRouter } from '../routing/partition-router.ts';
import { type Partition, type ProducerClient, RoutedProducer } from '../routing/routed-producer.ts';
import type { Opening } from '../routing/routes.ts';
import { SegmentedProducer } from '../routing/segmented-producer.ts';
import { clusterIdentity } from '../routing/topic-origin.ts';
import type { Ending } from '../routing/topic-owner.ts';
import { encryptedEntry, encryptionFault } from '../shared/encryption.ts';
import { PublishRequest } from '../shared/entry-codec.ts';
import type { WebSocketLimits } from '../shared/session-limits.ts';
import { groupIntoEntries } from '../shared/shared-entries.ts';
import { topicEpochsText } from '../shared/topic-epochs.ts';
import { holds } from './holds.ts';
import { isMessageList, type ListedMessage, readBinaryList, readTextList } from './message-list.ts';
import { type PlainList, scanPlainList } from './plain-list.ts';
import { type Echo, ListAnswer, ProducerAnswers } from './producer-answers.ts';
import { contextAtEnd, type PublishRefusal, readProducerFrame, textFault } from './producer-frame.ts';
import { findResent } from './resent-messages.ts';
import { closeWith, type SessionParts } from './session-parts.ts';
import type { ProducerParameters } from './session-request.ts';
import type { ClientSession, SessionHandler, TooLargeMessage } from './session-socket.ts';
import { WaitingEntries } from './waiting-entries.ts';

export interface ProducerSocketOptions extends SessionParts {
  parameters: ProducerParameters;
}

/** Of the frame being read: all sockets share it, as nothing of it outlives that. */
const request = new PublishRequest();

/** So many lists may wait for their answers. */
const listsMax = 1000;

/**
 * A producer's WebSocket, on a plain topic or on all partitions of one. Responses come in publish order for each partition,
 * except that a refused frame is answered at once.
 */
export class ProducerSocket implements ProducerClient<Echo>, SessionHandler {
  readonly #options: ProducerSocketOptions;
  readonly #session: ClientSession;
  readonly #answers = new ProducerAnswers((octets) => this.#session.send(octets));
  readonly #producer: RoutedProducer<Echo> | SegmentedProducer<Echo>;
  readonly #waiting: WaitingEntries<Echo>;
  /** Only for a partitioned topic. */
  readonly #router: PartitionRouter | undefined;
  #isAtListsLimit = false;
  /** Set until the stored ones among the client's resends are known. No frame is read before. */
  #resends: Omit<Resends, 'producerName'> | undefined;
  #isAsking = false;
  /** The message ids of those stored ones, by sequence id, until the client has resent them. */
  #resent: { readonly ids: ReadonlyMap<number, string>; readonly lastSequenceId: number } | undefined;

  constructor(options: ProducerSocketOptions) {
    const { session, parameters, spread, random } = options;
    const { producerName, initialSequenceId, accessMode, sendTimeoutMs, encryptionKeys, schemaVersion } = parameters;
    const format = { isEncrypted: encryptionKeys !== undefined, hasSchema: schemaVersion !== undefined };
    this.#options = options;
    this.#session = session;
    const request = { producerName, initialSequenceId, accessMode, sendTimeoutMs, ...format, caller: session.caller };
    const isScalable = spread?.isScalable === true;
    this.#producer = isScalable ? new SegmentedProducer(options, request, this, parameters) : new RoutedProducer(options, request, this);
    this.#waiting = new WaitingEntries(this.#producer);
    this.#router = spread && !isScalable ? new PartitionRouter(parameters, random, spread.topics) : undefined;
    if (options.topic.domain === 'persistent') this.#resends = parameters.resends;
  }

  async open(how: Opening): Promise<string | undefined> {
    const { parameters, broker } = this.#options;
    if (parameters.isClusterTold) this.#options.session.send(`{"cluster":"${await clusterIdentity(broker)}"}`);
    return this.#producer.open(how);
  }

  /** At a bound the socket is not read until there is room again. */
  get isReady(): boolean {
    this.#isAtListsLimit = this.#answers.listsCount >= listsMax;
    if (!this.#isAtListsLimit && this.#waiting.isEmpty && this.#producer.isReady) {
      if (this.#resends === undefined) return true;
      if (!this.#isAsking) void this.#askForStored(this.#resends);
    }
    this.#session.hold(holds.topic);
    return false;
  }

  /** The producer is attached, so its earlier connection has ended at every owner. */
  async #askForStored(resends: Omit<Resends, 'producerName'>): Promise<void> {
    const { broker, topic } = this.#options;
    const { producerName } = this.#producer.partition(0).producer;
    this.#isAsking = true;
    try {
      const ids = await findResent(broker, topic, { ...resends, producerName });
      if (ids.size > 0) this.#resent = { ids, lastSequenceId: resends.lastSequenceId };
    } catch (error) {
      return this.ended({ kind: 'serviceRestart', reason: `Reconnect and resend unconfirmed messages: ${(error as Error).message}` });
    }
    this.#resends = undefined;
    this.resume();
  }

  resume(): void {
    this.#waiting.advance();
    this.#session.release(holds.topic);
  }

  previousEpoch(index: number): number | undefined {
    return this.#options.parameters.topicEpochs?.(index);
  }

  attached(epochs: readonly (number | undefined)[]): void {
    if (this.#options.parameters.topicEpochs !== undefined) this.#options.session.send(`{"topicEpochs":"${topicEpochsText(epochs)}"}`);
  }

  binaryMessage(data: Buffer): void {
    const plain = this.#resent === undefined ? scanPlainList(data) : undefined;
    if (plain === undefined || !this.#publishPlain(plain)) this.#publishList(readBinaryList(data, this.#options.clock.wallMs()));
  }

  tooLargeMessage(message: TooLargeMessage): void {
    this.#auditRefusal(topicErrors.FRAME_TOO_LARGE);
    const { refusal, isList } = frameTooLarge(message, this.#options.limits);
    if (isList) this.#answers.refuseList(refusal);
    else this.#answers.refuse(refusal);
  }

  writable(): void {}

  closed(): void {
    this.#waiting.clear();
    this.#producer.close(this.#session.isDismissed !== true);
  }

  /** Clients that send lists resend them after a failure. */
  get needsOrder(): boolean {
    return this.#answers.listsCount > 0;
  }

  stored(echo: Echo, ledgerId: LedgerId, entryId: EntryId, partition: number, original?: StoredId): void {
    if (original === undefined) this.#answers.stored(echo, ledgerId, entryId, partition);
    else this.#answers.repeated(echo, original);
    this.#answered();
  }

  failed(echo: Echo, error: Error): void {
    this.#auditRefusal(error);
    this.#answers.failed(echo, error.message);
    this.#answered();
  }

  ended(ending: Ending): void {
    this.#waiting.clear();
    closeWith(this.#session, ending);
  }

  #answered(): void {
    if (!this.#isAtListsLimit) return;
    this.#isAtListsLimit = false;
    this.#options.clock.endOfTurn(() => this.resume());
  }

  message(data: Buffer): void {
    const nowMs = this.#options.clock.wallMs();
    if (isMessageList(data)) this.#publishList(readTextList(data, nowMs));
    else {
      const refusal = readProducerFrame(data, nowMs, request) ?? this.#publishOne(request, nowMs);
      if (refusal !== undefined) this.#answers.refuse(refusal);
    }
  }

  #publishOne(message: PublishRequest, nowMs: number): PublishRefusal | undefined {
    this.#digestKey(message);
    const partition = this.#producer.partition(this.#router?.route(routingKeyOf(message), this.#producer.partitionsCount) ?? 0);
    const fault = this.#faultOf(message);
    if (fault !== undefined) return fault;
    this.#complete(message, partition, undefined, nowMs);
    const entry = this.#encode(message, partition);
    const facts = message.transaction === undefined ? message : factsIn(entry);
    partition.producer.publish(entry, facts, message.context, entry.length + (message.context?.length ?? 0));
    return undefined;
  }

  /** False, with nothing published, unless all messages are new and fit into one entry. */
  #publishPlain(list: PlainList): boolean {
    const { clock, parameters } = this.#options;
    const sequenceId = BigInt(list.firstSequenceId);
    const index = this.#router === undefined ? 0 : this.#router.routeTogether(sequenceId, this.#producer.partitionsCount);
    if (index === undefined) return false;
    const partition = this.#producer.partition(index);
    const { producer } = partition;
    if (plainBatchBytesMax(list) > this.#batchBytesMax(partition) || producer.isDuplicate(sequenceId)) return false;
    if (partition.mayShareEntry?.(sequenceId, list.sizes.length) === false) return false;
    const { producerName } = producer;
    const publishTimeMs = clock.wallMs();
    const messagesInBatch = list.sizes.length;
    const highestSequenceId = partition.nextSequenceId(sequenceId + BigInt(messagesInBatch - 1));
    const entry = encodeSharedPlainBatch(producerName, { ...list, publishTimeMs, schemaVersion: parameters.schemaVersion });
    const answer = new ListAnswer(new Array(messagesInBatch), parameters.hasBatchReceipts);
    this.#answers.begin(answer);
    const facts = { producerName, sequenceId, highestSequenceId, publishTimeMs, partitionKey: undefined, messagesInBatch };
    producer.publish(entry, facts, { list: answer, places: list.sizes.map((_, place) => place) }, entry.length);
    return true;
  }

  /** Several messages of one frame: those that may share an entry do, and one that is refused concerns no other. */
  #publishList(list: readonly ListedMessage[] | PublishRefusal): void {
    if ('code' in list) {
      this.#answers.refuseList(list);
      return;
    }
    const answer = new ListAnswer(
      list.map(({ context }) => context),
      this.#options.parameters.hasBatchReceipts,
    );
    this.#answers.begin(answer);
    for (const message of list) if (message instanceof PublishRequest) this.#digestKey(message);
    const indexes = this.#router?.routeList(
      list.map((message) => ('code' in message ? {} : message)),
      this.#producer.partitionsCount,
    );
    const resent = this.#resent;
    if (resent !== undefined || indexes?.some((index) => index !== indexes[0])) numberAll(list);
    const shares = new Map<number, PublishRequest[]>();
    for (const [place, message] of list.entries()) {
      if (!(message instanceof PublishRequest)) {
        answer.refuse(place, message);
        continue;
      }
      if (resent !== undefined) {
        const sequenceId = Number(message.ownSequenceId);
        const messageId = resent.ids.get(sequenceId);
        if (sequenceId >= resent.lastSequenceId) this.#resent = undefined;
        if (messageId !== undefined) {
          answer.found(place, messageId);
          continue;
        }
      }
      message.place = place;
      const index = indexes?.[place] ?? 0;
      shares.getOrInsertComputed(index, () => []).push(message);
    }
    // A partition may only be asked while the producer is ready, so all are before the first is published to.
    const grouped = [];
    for (const [index, share] of shares) {
      const partition = this.#producer.partition(index);
      grouped.push({ index, encoder: partition.encoder, entries: this.#entriesOf(share, partition, answer) });
    }
    for (const share of grouped) for (const messages of share.entries) this.#publishListed(messages, share, answer);
    this.#answers.end();
  }

  #entriesOf(share: readonly PublishRequest[], partition: Partition<Echo>, answer: ListAnswer): PublishRequest[][] {
    const { clock } = this.#options;
    const { producer } = partition;
    const nowMs = clock.wallMs();
    const taken = share.filter((message) => {
      const refusal = this.#faultOf(message);
      if (refusal === undefined) this.#complete(message, partition, message.ownSequenceId, nowMs);
      else answer.refuse(message.place, refusal);
      return refusal === undefined;
    });
    const isDuplicate = ({ sequenceId }: PublishRequest) => producer.isDuplicate(sequenceId);
    return groupIntoEntries(taken, this.#batchBytesMax(partition), isDuplicate);
  }

  #batchBytesMax({ producer }: Partition<Echo>): number {
    const { parameters, limits } = this.#options;
    // Clients encrypt message by message.
    const mayBatch = parameters.encryptionKeys === undefined && !parameters.hasSeparateEntries;
    return mayBatch ? Math.min(limits.messageBytesMax, producer.batchBytesMax) : 0;
  }

  #publishListed(messages: readonly PublishRequest[], partition: Pick<Partition<Echo>, 'encoder'> & { index: number }, answer: ListAnswer): void {
    const first = messages[0] as PublishRequest;
    const isBatch = messages.length > 1;
    const entry = isBatch ? withExtraFields(encodeSharedBatch(first.producerName, messages), first) : this.#encode(first, partition);
    const { producerName, sequenceId, publishTimeMs, partitionKey, schemaVersion, needsDeduplication } = first;
    const highestSequenceId = messages.at(-1)?.sequenceId;
    const facts = isBatch
      ? {
          producerName,
          sequenceId,
          highestSequenceId,
          publishTimeMs,
          partitionKey,
          schemaVersion,
          needsDeduplication,
          messagesInBatch: messages.length,
          batched: messages,
        }
      : first;
    const echo = { list: answer, places: messages.map(({ place }) => place) };
    this.#waiting.publish(partition.index, entry, first.transaction === undefined ? facts : factsIn(entry), echo);
  }

  #digestKey(message: PublishRequest): void {
    if (message.idempotencyKey !== undefined) message.idempotencyDigest = idempotencyDigest(this.#session.caller, message.idempotencyKey);
  }

  /** Fills in the fields that the session supplies. */
  #complete(message: PublishRequest, partition: Partition<Echo>, ownSequenceId: bigint | undefined, nowMs: number): void {
    message.producerName = partition.producer.producerName;
    message.sequenceId = partition.nextSequenceId(ownSequenceId);
    message.publishTimeMs = nowMs;
    message.encryptionKeys = this.#options.parameters.encryptionKeys;
    message.schemaVersion ??= this.#options.parameters.schemaVersion;
  }

  #encode(message: PublishRequest, { encoder }: Pick<Partition<Echo>, 'encoder'>): Buffer {
    const { encryptionKeys } = this.#options.parameters;
    return withExtraFields(encryptionKeys === undefined ? encoder.encodeShared(message) : encryptedEntry(message, encryptionKeys), message);
  }

  /** Why this broker cannot encode or forward the message. The topic checks it against its policies. */
  #faultOf(message: PublishRequest): PublishRefusal | undefined {
    const { context, payload } = message;
    const { limits, parameters } = this.#options;
    const error =
      payload.length > limits.messageBytesMax ? topicErrors.TOO_LARGE(payload.length, limits.messageBytesMax) : this.#unsupported(message);
    if (error !== undefined) {
      this.#auditRefusal(error);
      return { code: 8, text: error.message, context };
    }
    const fault = textFault(message) ?? (parameters.encryptionKeys === undefined ? undefined : encryptionFault(message));
    return fault === undefined ? undefined : { code: 7, text: fault, context };
  }

  #auditRefusal(error: unknown): void {
    const { broker, topic } = this.#options;
    broker.gate.audit.refused({ caller: this.#session.caller, action: 'send', target: { topic: topic.full } }, error);
  }

  #unsupported({ transaction, idempotencyKey }: PublishRequest): Error | undefined {
    const keyFault = idempotencyKey === undefined ? undefined : idempotencyKeyFault(idempotencyKey);
    if (keyFault !== undefined) return keyFault;
    return transaction === undefined ? undefined : transactionIdFault(transaction);
  }
}

/** A message without a sequence id follows the one before it, which may go to another partition. */
function numberAll(list: readonly ListedMessage[]): void {
  let next: bigint | undefined;
  for (const message of list) {
    if (message instanceof PublishRequest) {
      message.ownSequenceId ??= next;
      next = message.ownSequenceId;
    }
    if (next !== undefined) next++;
  }
}

/** Why a frame was passed over, and whether it held a list, which is answered in its turn. */
function frameTooLarge({ bytes, end, isText }: TooLargeMessage, { messageBytesMax }: WebSocketLimits): { refusal: PublishRefusal; isList: boolean } {
  const text = topicErrors.FRAME_TOO_LARGE(bytes, messageBytesMax).message;
  return { refusal: { code: 8, text, context: contextAtEnd(end) }, isList: !isText || end.toString('latin1').trimEnd().endsWith(']') };
}

/** Adds the metadata that the encoders do not write, because few messages have it. */
function withExtraFields(entry: Buffer, { transaction, idempotencyDigest, needsDeduplication }: PublishRequest): Buffer {
  if (idempotencyDigest !== undefined) entry = withIdempotencyDigest(entry, idempotencyDigest);
  if (needsDeduplication) entry = needingDeduplication(entry);
  return transaction === undefined ? entry : inTransaction(entry, transactionIdParts(transaction));
}
