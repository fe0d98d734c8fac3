import type { Position } from '@daybook/proto';
import { DaybookError } from '@daybook/runtime';
import { smallMessageBytes } from '../contract/message-memory.js';
import type {
  ConsumerSession,
  Delivery,
  EndReason,
  InitialPosition,
  MessageIds,
  SeekTarget,
  SubscribeOptions,
  Topic,
  TopicConsumer,
} from '../contract/topic.js';
import { type CloseCode, closeCodes } from '../front-end/close-codes.js';
import { ChunkJoiner } from '../payloads/chunks.js';
import { caughtUpAnswer, endOfTopicAnswer, seekAnswer, startAnswer } from './answer-frames.js';
import { moveSession, type SessionParts } from './attach-session.js';
import { type Command, scanAcknowledgement } from './command-frame.js';
import { DeliveryWriter } from './delivery-writer.js';
import { startText } from './session-request.js';
import { type ClientSession, holds, type SessionHandler } from './session-socket.js';

/** What takes about 10 ms to write as JSON. */
const propertiesAtOnceMax = 5000;
const nothing: readonly Delivery[] = [];

export interface ConsumerSocketOptions extends SessionParts {
  subscribe: Omit<SubscribeOptions, 'caller'>;
  /** Messages go out in binary frames. */
  isBinary: boolean;
  isTopicNamed: boolean;
  /** The first frame says where this begins: a client that lost its connection goes on there, also when nothing had come. */
  isStartTold?: boolean | undefined;
  /** Reads what is not a plain acknowledgement. */
  readCommand(frame: Buffer): Command;
}

/**
 * A consumer's WebSocket; a reader's too. States: attached to a subscription; moving (the topic was unloaded: the socket is not read);
 * ended. Flow control is the subscription's: this only turns frames into calls and deliveries into frames.
 */
export class ConsumerSocket implements ConsumerSession, SessionHandler {
  readonly #options: ConsumerSocketOptions;
  readonly #session: ClientSession;
  readonly #writer: DeliveryWriter;
  readonly #chunks = new ChunkJoiner((ids) => this.#chunksLost(ids));
  /** Messages handed over and not sent yet: between those with many properties others get their turn. */
  #unsent: readonly Delivery[] = nothing;
  /** Messages of the first one of these that went out: in pull mode the rest of a batch waits for permits. */
  #sentOfFirst = 0;
  #consumer: TopicConsumer | undefined;
  #consumerName: string | undefined;
  /** Credit flow: permits given and not used, which a new subscription of this session has to get again. */
  #unusedPermits = 0;
  /** Where a subscription that lives in memory goes on after its topic was unloaded. */
  #resumeAt: InitialPosition;
  /** Of the topic, the last message when this began to read. */
  #endAtStart: Position | undefined;

  constructor(options: ConsumerSocketOptions) {
    this.#options = options;
    this.#session = options.session;
    this.#writer = new DeliveryWriter(options.session, options);
    this.#consumerName = options.subscribe.consumerName;
    this.#resumeAt = options.subscribe.initial;
  }

  async attach(topic: Topic): Promise<void> {
    const { subscribe, isStartTold, topic: name } = this.#options;
    // "Latest" of the first moment, not of the moment after a move: what was published in between would be lost.
    if (!subscribe.isDurable && this.#resumeAt === 'latest') this.#resumeAt = { position: topic.lastPosition, isInclusive: false };
    if (isStartTold && this.#endAtStart === undefined) this.#session.send(startAnswer(startText(this.#resumeAt, name)));
    this.#endAtStart = topic.lastPosition;
    const consumer = await topic.subscribe(
      {
        ...subscribe,
        initial: subscribe.isDurable ? subscribe.initial : this.#resumeAt,
        consumerName: this.#consumerName,
        caller: this.#session.caller,
        joinsChunks: true,
      },
      this,
    );
    if (this.#session.isEnded) {
      consumer.close({ isClean: true });
      return;
    }
    this.#consumer = consumer;
    this.#consumerName = consumer.consumerName;
    if (this.#unusedPermits > 0) consumer.permit(this.#unusedPermits);
  }

  /** Where a session in its place goes on; of a durable subscription the broker knows. */
  get resumeAt(): InitialPosition {
    return this.#resumeAt;
  }

  get isReady(): boolean {
    return this.#consumer !== undefined;
  }

  message(data: Buffer): void {
    const consumer = this.#consumer;
    if (consumer === undefined) return;
    if (data.length > smallMessageBytes) {
      this.tooLargeMessage({ bytes: data.length });
      return;
    }
    const acknowledged = scanAcknowledgement(data);
    if (acknowledged !== undefined) consumer.acknowledge(this.#chunks.withChunks([acknowledged]));
    else this.#obey(this.#options.readCommand(data), consumer);
  }

  binaryMessage(): void {
    this.#end(closeCodes.unsupportedData, 'commands must be text frames, not binary frames');
  }

  tooLargeMessage({ bytes }: { readonly bytes: number }): void {
    this.#end(closeCodes.tooBig, `a command of ${bytes} bytes is too large`);
  }

  /** The client says how many messages may come, and of this topic alone. */
  get #isPulling(): boolean {
    const { flow } = this.#options.subscribe;
    return flow.kind === 'credit' && flow.pool === undefined;
  }

  get isWritable(): boolean {
    return this.#unsent.length === 0 && this.#session.isWritable;
  }

  writable(): void {
    this.#consumer?.writable();
  }

  closed(): void {
    this.#consumer?.close({ isClean: !this.#session.wasCut });
    this.#consumer = undefined;
    this.#unsent = nothing;
  }

  deliver(deliveries: readonly Delivery[]): void {
    this.#unsent = this.#chunks.join(deliveries);
    this.#send();
  }

  /** A subscription keeps them unacknowledged. A reader, which may have started in the middle of the message, moves on. */
  #chunksLost(ids: readonly Position[]): void {
    const { topic, logger, subscribe } = this.#options;
    logger.warn({ topic: topic.full, position: ids.at(-1) }, 'a chunked message is incomplete or too large, and is not delivered');
    if (!subscribe.isDurable) this.#consumer?.acknowledge(ids);
    // The client will not use the permit that the last chunk has taken.
    if (subscribe.flow.kind === 'credit' && subscribe.flow.pool !== undefined) subscribe.flow.pool.take(-1);
    else if (this.#isPulling) this.#consumer?.permit(1);
  }

  /** As many as take no longer than others can wait; in pull mode as many as were asked for, also of a batch. */
  #send(): void {
    const deliveries = this.#unsent;
    let propertiesCount = 0;
    let count = 0;
    while (count < deliveries.length && propertiesCount < propertiesAtOnceMax) {
      const delivery = deliveries[count] as Delivery;
      const leftCount = delivery.messagesCount - this.#sentOfFirst;
      const nowCount = this.#isPulling ? Math.min(leftCount, this.#unusedPermits) : leftCount;
      if (nowCount > 0) propertiesCount += this.#sendOne(delivery, this.#sentOfFirst, nowCount);
      this.#unusedPermits = Math.max(0, this.#unusedPermits - nowCount);
      this.#sentOfFirst = nowCount < leftCount ? this.#sentOfFirst + nowCount : 0;
      if (nowCount < leftCount) break;
      count++;
    }
    this.#writer.flush({ isDone: this.#sentOfFirst === 0 });
    this.#unsent = count === deliveries.length ? nothing : deliveries.slice(count);
    const last = deliveries[count - 1];
    if (last !== undefined && !this.#options.subscribe.isDurable) this.#resumeAt = { position: last.entry.position, isInclusive: false };
    const isWaitingForPermits = this.#isPulling && this.#unusedPermits === 0;
    if (this.#unsent.length > 0 && !isWaitingForPermits) this.#options.clock.endOfTurn(() => this.#sendRest());
  }

  #sendRest(): void {
    this.#send();
    if (this.#unsent.length === 0) this.#consumer?.writable();
  }

  /** How many properties it has. */
  #sendOne(delivery: Delivery, from: number, count: number): number {
    const propertiesCount = this.#writer.write(delivery, from, count);
    if (propertiesCount !== undefined) return propertiesCount;
    // It stays unacknowledged: it is neither lost nor does it hold up what follows.
    const { topic, logger } = this.#options;
    logger.error({ topic: topic.full, position: delivery.entry.position }, 'a stored message cannot be read and is not delivered');
    return 0;
  }

  ended(reason: EndReason | 'outrun'): void {
    const { isCompacted, needsDeletions } = this.#options.subscribe;
    const isCutShort = isCompacted === true && needsDeletions !== true && this.#unsent.length > 0;
    this.#consumer = undefined;
    // They count as delivered and unacknowledged, so that they come again.
    this.#unsent = nothing;
    this.#sentOfFirst = 0;
    if (this.#session.isEnded) return;
    const { topic, subscribe } = this.#options;
    switch (reason === 'unloaded' && isCutShort ? 'outrun' : reason) {
      case 'outrun':
        this.#session.close(closeCodes.outrun, `Topic ${topic.full} was compacted during the read: restart from the beginning`);
        break;
      case 'topic-deleted':
        this.#session.close(closeCodes.topicDeleted, `Topic ${topic.full} was deleted`);
        break;
      case 'subscription-deleted':
        this.#session.close(closeCodes.subscriptionDeleted, `Subscription ${subscribe.subscription} was deleted`);
        break;
      case 'unloaded':
        this.#session.hold(holds.topic);
        void moveSession(
          this.#options,
          (found) => this.attach(found),
          () => this.#session.release(holds.topic),
        );
    }
  }

  #obey(command: Command, consumer: TopicConsumer): void {
    switch (command.kind) {
      case 'acknowledge':
        consumer.acknowledge(this.#chunks.withChunks(command.ids));
        break;
      case 'acknowledge-up-to':
        this.#acknowledgeUpTo(command.ids, consumer);
        break;
      case 'negative-acknowledge':
        consumer.negativeAcknowledge(this.#chunks.withChunks(command.ids), command.delayMs);
        break;
      case 'seek':
        this.#seek(command.to, consumer);
        break;
      case 'permit':
        this.#permit(command.count, consumer);
        break;
      case 'is-end-of-topic':
        this.#session.send(endOfTopicAnswer(consumer.isEndOfTopic()));
        break;
      case 'is-caught-up':
        this.#session.send(caughtUpAnswer(this.#isCaughtUp(consumer)));
        break;
      case 'unsubscribe':
        consumer.unsubscribe().then(
          () => this.#end(closeCodes.subscriptionDeleted, `Subscription ${this.#options.subscribe.subscription} was deleted`),
          (error: unknown) => this.#commandFailed('unsubscribe', error),
        );
        break;
      case 'malformed':
        this.#end(command.code, command.reason);
        break;
      case 'nothing':
    }
  }

  #isCaughtUp(consumer: TopicConsumer): boolean {
    return this.#unsent.length === 0 && this.#endAtStart !== undefined && consumer.hasPassed(this.#endAtStart);
  }

  #seek(to: SeekTarget, consumer: TopicConsumer): void {
    // The rest of a batch that waits for permits is from before.
    this.#unsent = nothing;
    this.#sentOfFirst = 0;
    const before = this.#resumeAt;
    consumer.seek(to).then(
      () => {
        // Unless messages have gone out since, a reader whose topic moves resumes at the new position.
        if (this.#resumeAt === before) this.#resumeAt = { position: consumer.markDelete, isInclusive: false };
        this.#session.send(seekAnswer);
      },
      (error: unknown) => this.#commandFailed('seek', error),
    );
  }

  /** In window flow a permit means nothing; 0 asks for nothing. */
  #permit(count: number, consumer: TopicConsumer): void {
    if (this.#options.subscribe.flow.kind !== 'credit' || count === 0) return;
    this.#unusedPermits = Math.min(this.#unusedPermits + count, Number.MAX_SAFE_INTEGER);
    consumer.permit(count);
    if (this.#unsent.length > 0) this.#sendRest();
  }

  #acknowledgeUpTo(ids: readonly MessageIds[], consumer: TopicConsumer): void {
    try {
      consumer.acknowledge(ids, { isCumulative: true });
      this.#chunks.forgetUpTo(consumer.markDelete);
    } catch (error) {
      this.#commandFailed('acknowledgeCumulative', error);
    }
  }

  #commandFailed(command: string, error: unknown): void {
    if (!(error instanceof DaybookError))
      this.#options.logger.error({ error, topic: this.#options.topic.full, command }, 'a command failed unexpectedly');
    this.#end(closeCodes.commandFailed, `${command} failed: ${error instanceof DaybookError ? error.message : 'see the log of the broker'}`);
  }

  #end(code: CloseCode, reason: string): void {
    this.#session.close(code, reason);
  }
}
