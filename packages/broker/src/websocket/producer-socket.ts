import { encodeSharedBatch, MessageEncoder, messageMetadataBytesMax, type Position } from '@daybook/proto';
import { DaybookError, type Timer } from '@daybook/runtime';
import { topicErrors } from '../contract/errors.js';
import type { EndReason, MessageFacts, ProducerSession, Topic, TopicProducer } from '../contract/topic.js';
import { closeCodes } from '../front-end/close-codes.js';
import { encryptedEntry, encryptionFault } from '../front-end/encryption.js';
import { PublishRequest } from '../front-end/entry-codec.js';
import { isChangingHands } from '../front-end/locate-topic.js';
import { groupIntoEntries } from '../front-end/shared-entries.js';
import { moveSession, type SessionParts } from './attach-session.js';
import type { WebSocketLimits } from './limits.js';
import { isMessageList, type ListedMessage, readBinaryList, readTextList } from './message-list.js';
import { type Echo, ListAnswer, ProducerAnswers } from './producer-answers.js';
import { contextAtEnd, type PublishRefusal, readProducerFrame } from './producer-frame.js';
import type { ProducerParameters } from './session-request.js';
import { type ClientSession, holds, type SessionHandler, type TooLargeMessage } from './session-socket.js';

export interface ProducerSocketOptions extends SessionParts {
  parameters: ProducerParameters;
}

/** Of the frame being read: all sockets share it, as nothing of it outlives that. */
const request = new PublishRequest();

/** What one unanswered publish is counted as beside its payload. */
const publishOverheadBytes = 256;

/** So many lists may wait for their answers. */
const listsMax = 1000;

/**
 * A producer's WebSocket. States: attached to a topic; moving (its topic was unloaded: the socket is not read, the topic is looked up and loaded again);
 * ended. Answers come in publish order, except that a refused frame is answered at once.
 */
export class ProducerSocket implements ProducerSession, SessionHandler {
  readonly #options: ProducerSocketOptions;
  readonly #session: ClientSession;
  readonly #answers: ProducerAnswers;
  #producer: TopicProducer | undefined;
  #encoder: MessageEncoder | undefined;
  #producerName: string | undefined;
  #lastSequenceId: bigint | undefined;
  /** Of a topic that it has for itself: when that is loaded again, nobody else may have had it in between. */
  #topicEpoch: number | undefined;
  /** Of one that may have to wait for its turn. */
  readonly #leaving: AbortController | undefined;
  #isDrainAwaited = false;
  #timeout: Timer | undefined;
  /** Publishes under way that were already answered, with a timeout: what becomes of them is told to nobody. */
  #expiredCount = 0;

  constructor(options: ProducerSocketOptions) {
    this.#options = options;
    this.#session = options.session;
    this.#answers = new ProducerAnswers(options.topic.partition ?? -1, (octets) => this.#session.send(octets));
    this.#lastSequenceId = options.parameters.initialSequenceId;
    this.#producerName = options.parameters.producerName;
    if (options.parameters.accessMode === 'WaitForExclusive') this.#leaving = new AbortController();
  }

  async attach(topic: Topic): Promise<void> {
    const { accessMode, encryptionKeys, schemaVersion } = this.#options.parameters;
    const joining = topic.addProducer(
      {
        producerName: this.#producerName,
        initialSequenceId: this.#lastSequenceId,
        accessMode,
        isEncrypted: encryptionKeys !== undefined,
        hasSchema: schemaVersion !== undefined,
        topicEpoch: this.#topicEpoch,
        giveUp: this.#leaving?.signal,
        caller: this.#session.caller,
      },
      this,
    );
    if (accessMode !== 'WaitForExclusive') this.#joined(await joining);
    // The socket opens, and is not read until it is its turn.
    else
      joining
        .then((producer) => this.#joined(producer))
        .then(
          () => this.#goOn(),
          (error: unknown) => this.#notJoined(error),
        );
  }

  #joined(producer: TopicProducer): void {
    if (this.#session.isEnded) {
      producer.close();
      return;
    }
    this.#producer = producer;
    this.#topicEpoch = producer.topicEpoch;
    this.#producerName = producer.producerName;
    this.#encoder = new MessageEncoder(producer.producerName);
  }

  #notJoined(error: unknown): void {
    if (this.#session.isEnded) return;
    if (isChangingHands(error)) this.#move();
    else this.#session.close(topicErrors.PRODUCER_FENCED.is(error) ? closeCodes.fenced : closeCodes.serviceRestart, (error as Error).message);
  }

  /** At a bound the socket is not read until there is room again. */
  get isReady(): boolean {
    const producer = this.#producer;
    const hasRoom = this.#answers.unanswered.bytes < this.#options.limits.unansweredBytesMax && this.#answers.listsCount < listsMax;
    const isFull = producer?.isFull === true;
    if (producer !== undefined && !isFull && hasRoom) return true;
    this.#session.hold(holds.topic);
    if (isFull) this.#awaitDrain(producer);
    return false;
  }

  binaryMessage(data: Buffer): void {
    this.#publishList(readBinaryList(data, this.#options.clock.wallMs()));
  }

  tooLargeMessage(message: TooLargeMessage): void {
    const { refusal, isList } = frameTooLarge(message, this.#options.limits);
    if (isList) this.#answers.refuseList(refusal);
    else this.#answers.refuse(refusal);
  }

  writable(): void {}

  closed(): void {
    this.#disarmTimeout();
    this.#leaving?.abort();
    this.#producer?.close();
    this.#producer = undefined;
  }

  published(first: Position, count: number): void {
    const from = this.#skipExpired(count);
    this.#answers.stored(first, from, count);
    this.#goOn();
  }

  publishFailed(count: number, error: Error): void {
    const text = error instanceof DaybookError ? error.message : 'the message could not be stored';
    if (!(error instanceof DaybookError)) this.#options.logger.error({ error, topic: this.#options.topic.full }, 'publishing failed unexpectedly');
    // What was not stored has to come again before what follows it, and that may be on its way here already.
    if (this.#answers.listsCount > 0) {
      this.#session.close(closeCodes.serviceRestart, `Reconnect and resend unconfirmed messages: ${text}`);
      return;
    }
    this.#answers.failed(count - this.#skipExpired(count), text);
    this.#goOn();
  }

  ended(reason: EndReason | 'fenced'): void {
    this.#producer = undefined;
    this.#isDrainAwaited = false;
    this.#answers.failed(this.#answers.unanswered.count, 'the topic was closed before the message was confirmed');
    this.#expiredCount = 0;
    if (this.#session.isEnded) return;
    const { full } = this.#options.topic;
    if (reason === 'unloaded') this.#move();
    else if (reason === 'fenced') this.#session.close(closeCodes.fenced, `Another producer has taken exclusive access to topic ${full}`);
    else this.#session.close(closeCodes.topicDeleted, `Topic ${full} was deleted`);
  }

  #move(): void {
    this.#session.hold(holds.topic);
    void moveSession(
      this.#options,
      (found) => this.attach(found),
      () => this.#goOn(),
    );
  }

  #awaitDrain(producer: TopicProducer): void {
    if (this.#isDrainAwaited) return;
    this.#isDrainAwaited = true;
    producer.onDrain(() => {
      this.#isDrainAwaited = false;
      this.#goOn();
    });
  }

  /** Something was answered, or there is room: the socket is read again, unless {@link isReady} finds a reason not to. */
  #goOn(): void {
    if (this.#answers.unanswered.count === 0) this.#disarmTimeout();
    if (this.#producer !== undefined) this.#session.release(holds.topic);
  }

  message(data: Buffer): void {
    const producer = this.#producer as TopicProducer;
    const nowMs = this.#options.clock.wallMs();
    if (isMessageList(data)) {
      this.#publishList(readTextList(data, nowMs));
      return;
    }
    const refusal = readProducerFrame(data, nowMs, request) ?? this.#faultOf(request, producer);
    if (refusal !== undefined) {
      this.#answers.refuse(refusal);
      return;
    }
    this.#complete(request, producer.nextSequenceId(), nowMs);
    const entry = this.#encode(request);
    const metadataRefusal = metadataTooLarge(entry, request);
    if (metadataRefusal !== undefined) this.#answers.refuse(metadataRefusal);
    else this.#publish(entry, request, request.context, request.payload.length + (request.context?.length ?? 0));
  }

  /** Several messages of one frame: those that may share an entry do, and one that is refused concerns no other. */
  #publishList(list: readonly ListedMessage[] | PublishRefusal): void {
    if ('code' in list) {
      this.#answers.refuseList(list);
      return;
    }
    const producer = this.#producer as TopicProducer;
    const nowMs = this.#options.clock.wallMs();
    const answer = new ListAnswer(list.map(({ context }) => context));
    this.#answers.begin(answer);
    const taken: PublishRequest[] = [];
    for (const [place, message] of list.entries()) {
      const refusal = message instanceof PublishRequest ? this.#faultOf(message, producer) : message;
      if (refusal !== undefined) {
        answer.refuse(place, refusal);
        continue;
      }
      const accepted = message as PublishRequest;
      accepted.place = place;
      this.#complete(accepted, producer.nextSequenceId(accepted.ownSequenceId), nowMs);
      taken.push(accepted);
    }
    const isDuplicate = ({ sequenceId }: PublishRequest) => producer.isDuplicate(sequenceId);
    // Clients encrypt message by message.
    const mayBatch = this.#options.parameters.encryptionKeys === undefined && this.#options.broker.features.supports('batches');
    const bytesMax = mayBatch ? this.#options.limits.messageBytesMax : 0;
    for (const messages of groupIntoEntries(taken, bytesMax, isDuplicate)) this.#publishListed(messages, answer);
    this.#answers.end();
  }

  #publishListed(messages: readonly PublishRequest[], answer: ListAnswer): void {
    const first = messages[0] as PublishRequest;
    const isBatch = messages.length > 1;
    const entry = isBatch ? encodeSharedBatch(first.producerName, messages) : this.#encode(first);
    const refusal = isBatch ? undefined : metadataTooLarge(entry, first);
    if (refusal !== undefined) {
      answer.refuse(first.place, refusal);
      return;
    }
    const { producerName, sequenceId, publishTimeMs, partitionKey } = first;
    const highestSequenceId = messages.at(-1)?.sequenceId;
    const facts = isBatch ? { producerName, sequenceId, highestSequenceId, publishTimeMs, partitionKey, messagesInBatch: messages.length } : first;
    this.#publish(entry, facts, { list: answer, places: messages.map(({ place }) => place) }, entry.length);
  }

  /** What the session has to say of a message. */
  #complete(message: PublishRequest, sequenceId: bigint, nowMs: number): void {
    message.producerName = (this.#producer as TopicProducer).producerName;
    message.sequenceId = sequenceId;
    message.publishTimeMs = nowMs;
    message.schemaVersion ??= this.#options.parameters.schemaVersion;
    this.#lastSequenceId = sequenceId;
  }

  #publish(entry: Uint8Array, facts: MessageFacts, echo: Echo | undefined, bytes: number): void {
    const { unanswered } = this.#answers;
    unanswered.push(echo, bytes + publishOverheadBytes, this.#options.clock.monoMs());
    this.#armTimeout();
    try {
      (this.#producer as TopicProducer).publish(entry, facts);
    } catch (error) {
      // This one did not even start. Those before it are still under way, so that its answer has to be given here, out of turn.
      if (!(error instanceof DaybookError)) throw error;
      this.#answers.newestFailed(error.message);
    }
  }

  #encode(message: PublishRequest): Buffer {
    const { encryptionKeys } = this.#options.parameters;
    return encryptionKeys === undefined ? (this.#encoder as MessageEncoder).encodeShared(message) : encryptedEntry(message, encryptionKeys);
  }

  #faultOf(message: PublishRequest, { payloadBytesMax, delayMaxMs }: TopicProducer): PublishRefusal | undefined {
    const { context, payload, deliverAtMs = 0 } = message;
    const messageBytesMax = Math.min(this.#options.limits.messageBytesMax, payloadBytesMax);
    if (payload.length > messageBytesMax) return { code: 8, text: topicErrors.TOO_LARGE(payload.length, messageBytesMax).message, context };
    if (deliverAtMs - this.#options.clock.wallMs() > delayMaxMs) return { code: 8, text: topicErrors.DELAY_TOO_LONG(delayMaxMs).message, context };
    const unsupported = this.#unsupported(message);
    if (unsupported !== undefined) return { code: 8, text: unsupported.message, context };
    const fault = this.#options.parameters.encryptionKeys === undefined ? undefined : encryptionFault(message);
    return fault === undefined ? undefined : { code: 7, text: fault, context };
  }

  #unsupported({ deliverAtMs }: PublishRequest): Error | undefined {
    const { broker, clock, parameters } = this.#options;
    const delayRefusal = deliverAtMs !== undefined && deliverAtMs > clock.wallMs() ? broker.features.refusal('delayedDelivery') : undefined;
    return delayRefusal ?? (parameters.encryptionKeys === undefined ? undefined : broker.features.refusal('encryption'));
  }

  /** How many of the oldest `count` publishes were answered with a timeout before. */
  #skipExpired(count: number): number {
    const skipped = Math.min(count, this.#expiredCount);
    this.#expiredCount -= skipped;
    return skipped;
  }

  /** One timer a socket, for its oldest publish; none while nothing is unanswered. */
  #armTimeout(): void {
    const { clock, parameters } = this.#options;
    const { oldest } = this.#answers.unanswered;
    if (this.#timeout !== undefined || parameters.sendTimeoutMs === 0 || oldest === undefined) return;
    this.#timeout = clock.after(Math.max(1, oldest.sentAtMs + parameters.sendTimeoutMs - clock.monoMs()), () => {
      this.#timeout = undefined;
      this.#expire();
      this.#armTimeout();
      this.#goOn();
    });
  }

  #disarmTimeout(): void {
    this.#timeout?.cancel();
    this.#timeout = undefined;
  }

  #expire(): void {
    const { clock, parameters } = this.#options;
    if (this.#session.isEnded) return;
    const dueMs = clock.monoMs() - parameters.sendTimeoutMs;
    const { unanswered } = this.#answers;
    while (unanswered.oldest !== undefined && unanswered.oldest.sentAtMs <= dueMs) {
      if (this.#producer?.withdraw(unanswered.count) !== true) this.#expiredCount++;
      this.#answers.failed(1, `The message was not confirmed within the send timeout of ${parameters.sendTimeoutMs} ms`);
    }
  }
}

/** Why a frame was passed over, and whether it held a list, which is answered in its turn. */
export function frameTooLarge(
  { bytes, end, isText }: TooLargeMessage,
  { messageBytesMax }: WebSocketLimits,
): { refusal: PublishRefusal; isList: boolean } {
  const text = topicErrors.FRAME_TOO_LARGE(bytes, messageBytesMax).message;
  return { refusal: { code: 8, text, context: contextAtEnd(end) }, isList: !isText || end.toString('latin1').trimEnd().endsWith(']') };
}

function metadataTooLarge(entry: Uint8Array, { payload, context }: PublishRequest): PublishRefusal | undefined {
  if (entry.length - payload.length <= messageMetadataBytesMax) return undefined;
  return { code: 8, text: topicErrors.METADATA_TOO_LARGE(messageMetadataBytesMax).message, context };
}
