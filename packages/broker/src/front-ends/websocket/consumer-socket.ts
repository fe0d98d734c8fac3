import type { Position, TopicName } from '@daybook/proto';
import { DaybookError } from '@daybook/runtime';
import type { WorkerNotice } from '../../common/contract/jobs.ts';
import type { Delivery, MessageIds } from '../../common/contract/topic.ts';
import { smallMessageBytes } from '../../common/memory/message-memory.ts';
import type { ConsumerClient } from '../routing/consumer-client.ts';
import { DeliveryQueue, isPacked } from '../routing/delivery/delivery-queue.ts';
import { ReaderPosition, type TopicStart } from '../routing/reader-position.ts';
import { RoutedConsumer, type RoutedConsumerOptions } from '../routing/routed-consumer.ts';
import type { Opening } from '../routing/routes.ts';
import type { Ending, Question } from '../routing/topic-owner.ts';
import type { ClientReport } from '../routing/worker-routes.ts';
import { closeCodes } from '../shared/close-codes.ts';
import { Refused, statusOf } from '../shared/error-mapping.ts';
import { type ClientMessageId, idText } from '../shared/message-id-text.ts';
import { octets } from '../shared/octet-texts.ts';
import { gapNotice, resetNotice } from './answer-frames.ts';
import { type Command, readCommand, readReaderCommand, scanAcknowledgements } from './command-frame.ts';
import { FrameWriter } from './frame-writer.ts';
import { hasWrittenIds, withCompleteIds } from './history/written-ids.ts';
import { holds } from './holds.ts';
import { Responder } from './responder.ts';
import { closeWith, type SessionParts } from './session-parts.ts';
import type { ClientSession, SessionHandler } from './session-socket.ts';
import { workerNoticeText } from './worker-frames.ts';

/** So many messages are written without a slice of their own. */
const directMax = 8;
/** A report in several frames has no more attempts. */
const reportedMax = 200_000;
const foreignId = 'the message id is from another cluster, or from an earlier topic or subscription of this name';
const notHeld = 'the consumer no longer holds the message: it was settled, has timed out, or came on an earlier connection';

/** The frames that a client has asked for. */
export interface Framing {
  /** Messages go out in binary frames. */
  isBinary: boolean;
  /** Messages say which topic they are from. */
  isTopicNamed: boolean;
  /** A frame says where the reader starts, so that it can reconnect there before it has received anything. */
  isStartTold?: boolean | undefined;
  /** The client is told when the subscription is reset. */
  hasResetNotices?: boolean;
  hasRedeliveryNotices?: boolean;
}

export interface ConsumerSocketOptions extends SessionParts, RoutedConsumerOptions {
  readonly framing: Framing;
}

/** A consumer's or reader's WebSocket, on any number of topics. It turns frames into calls, and deliveries into frames. */
export class ConsumerSocket implements ConsumerClient, SessionHandler {
  readonly #options: ConsumerSocketOptions;
  readonly #session: ClientSession;
  readonly #consumer: RoutedConsumer;
  readonly #writer: FrameWriter;
  /** Created when a delivery first needs it. */
  #unsent: DeliveryQueue | undefined;
  readonly #isWindowed: boolean;
  #responder: Responder | undefined;
  /** The client's message ids are from another origin, and it has not confirmed that yet. */
  #hasForeignIds = false;
  #isEndNoticeDue = false;
  /** From the earlier frames of a report. */
  #reported: ClientReport['attempts'][number][] = [];

  constructor(options: ConsumerSocketOptions) {
    this.#options = options;
    this.#session = options.session;
    this.#consumer = new RoutedConsumer(options, this);
    this.#writer = new FrameWriter(options.session, options.clock, options.framing);
    this.#isWindowed = options.subscribe.flow.kind === 'window';
  }

  get #queue(): DeliveryQueue {
    if (this.#unsent !== undefined) return this.#unsent;
    const drained = (): void => {
      this.#consumer.writable();
      if (this.#isEndNoticeDue) this.reachedEnd();
    };
    const failed = (error: unknown): void => this.#commandFailed('delivery', error);
    const parts = { consumer: this.#consumer, session: this.#session, writer: this.#writer, drained, failed };
    this.#unsent = new DeliveryQueue(this.#options, parts, this.#isWindowed ? Number.POSITIVE_INFINITY : 0);
    return this.#unsent;
  }

  async open(how: Opening): Promise<string | undefined> {
    const elsewhere = await this.#consumer.open(how);
    if (elsewhere !== undefined || this.#options.origins === undefined) return elsewhere;
    this.#hasForeignIds = this.#consumer.isOriginReset;
    // This follows the origins of all topics that the client is attached to at first.
    this.#session.send(`{"attached":true,"isReset":${this.#hasForeignIds}}`);
    return undefined;
  }

  get isReady(): boolean {
    if (this.#consumer.isReady) return true;
    this.#session.hold(holds.topic);
    return false;
  }

  resume(): void {
    this.#session.release(holds.topic);
  }

  message(data: Buffer): void {
    if (data.length > smallMessageBytes) {
      this.tooLargeMessage({ bytes: data.length });
      return;
    }
    const read = this.#options.subscribe.isReader ? readReaderCommand : readCommand;
    if (this.#hasForeignIds) {
      this.#obeyWithoutIds(read(data));
      return;
    }
    const acknowledged = scanAcknowledgements(data);
    if (acknowledged !== undefined) this.#consumer.acknowledge(acknowledged);
    else this.#obey(read(data));
  }

  binaryMessage(): void {
    this.#session.close(closeCodes.unsupportedData, 'commands must be text frames, not binary frames');
  }

  tooLargeMessage({ bytes }: { readonly bytes: number }): void {
    this.#session.close(closeCodes.tooBig, `a command of ${bytes} bytes is too large`);
  }

  get isWritable(): boolean {
    return this.#unsent?.hasRoom !== false && this.#session.isWritable;
  }

  writable(): void {
    this.#unsent?.resume();
    this.#consumer.writable();
  }

  closed(): void {
    this.#consumer.close({ isClean: !this.#session.wasCut });
    this.#unsent?.discard();
  }

  ended(ending: Ending): void {
    closeWith(this.#session, ending);
  }

  started(starts: readonly TopicStart[]): void {
    if (this.#options.framing.isStartTold) this.#session.send(`{"start":"${new ReaderPosition(starts, this.#options.spread !== undefined).text}"}`);
  }

  missed(): void {
    this.#session.send(gapNotice);
  }

  passed(topic: TopicName, position: Position): void {
    this.#sendInOrder(`{"passed":"${idText(position, topic.partition ?? -1)}"}`);
  }

  reachedEnd(): void {
    this.#isEndNoticeDue = this.#unsent?.isEmpty === false;
    if (!this.#isEndNoticeDue) this.#session.send('{"endOfTopic":true}');
  }

  originTold(origin: string, isChanged: boolean): void {
    this.#session.send(`{"origin":"${origin}","isReset":${isChanged}}`);
  }

  deliver(topic: TopicName, deliveries: readonly Delivery[]): void {
    const isDirect = deliveries.length <= directMax && this.#isWindowed && this.#unsent?.isIdle !== false && deliveries.every(isShared);
    if (isDirect) this.#writer.writeShared(topic, deliveries);
    else this.#queue.add(topic, deliveries);
  }

  notice(topic: TopicName, notice: WorkerNotice): void {
    this.#sendInOrder(workerNoticeText(topic, notice));
  }

  #sendInOrder(text: string): void {
    if (this.#unsent?.isEmpty === false) this.#unsent.addNotice(text);
    else this.#session.send(text);
  }

  discard(from: TopicName, isReset: boolean): number {
    if (isReset && this.#options.framing.hasResetNotices) this.#options.session.send(resetNotice(from));
    if (!isReset && this.#options.framing.hasRedeliveryNotices && (this.#options.spread ?? this.#options.subscribe.worker))
      this.#options.session.send(resetNotice(from, 'redelivering'));
    return this.#unsent?.discard(from) ?? 0;
  }

  /** Here the same ids belong to other messages. Acknowledgements are ignored, and commands that have a response fail. */
  #obeyWithoutIds(command: Command): void {
    const isSeekToId = command.kind === 'seek' && typeof command.to === 'object' && 'position' in command.to;
    if (isSeekToId || command.kind === 'acknowledge-in-transaction') this.#commandFailed(command.kind, new Refused(409, foreignId));
    else if (command.kind === 'extend' || !('ids' in command || command.kind === 'report')) this.#obey(command);
  }

  /** The session's next command waits, which keeps their order. */
  async #completeAndObey(command: Command): Promise<void> {
    this.#session.hold(holds.ids);
    await withCompleteIds(command, this.#consumer).then(
      (complete) => this.#obey(complete),
      (error: unknown) => this.#commandFailed(command.kind, error),
    );
    this.#session.release(holds.ids);
  }

  #obey(command: Command): void {
    if (hasWrittenIds(command)) {
      void this.#completeAndObey(command);
      return;
    }
    const consumer = this.#consumer;
    switch (command.kind) {
      case 'acknowledge':
        consumer.acknowledge(command.ids);
        break;
      case 'acknowledge-up-to':
        this.#acknowledgeUpTo(command.ids, this.#isPartitionOnly(command));
        break;
      case 'acknowledge-in-transaction':
        this.#responder ??= new Responder(this.#options);
        void this.#responder.run(command.context, () =>
          consumer
            .acknowledgeIn(command.id, command.ids, { ...command, isPartitionOnly: this.#isPartitionOnly(command) })
            .then(() => ({ txnId: command.id })),
        );
        break;
      case 'negative-acknowledge':
        consumer.negativeAcknowledge(command.ids, command.delayMs, command.failure);
        break;
      case 'extend':
      case 'sync':
      case 'refused':
        this.#responder ??= new Responder(this.#options);
        void this.#responder.run(command.context, () => this.#resultOf(command));
        break;
      case 'report':
        this.#report(command.report);
        break;
      case 'seek':
        void this.#seek(command);
        break;
      case 'permit':
        this.#permit(command.count);
        break;
      case 'is-end-of-topic':
        this.#query('isEndOfTopic', (isEnd) => `{"endOfTopic":${isEnd}}`);
        break;
      case 'is-caught-up':
        this.#query('isCaughtUp', (isCaughtUp) => `{"caughtUp":${isCaughtUp && this.#unsent?.isEmpty !== false}}`);
        break;
      case 'unsubscribe':
        consumer.unsubscribe().catch((error: unknown) => this.#unsubscribeFailed(error, command.context));
        break;
      case 'confirm-reset':
        this.#hasForeignIds = false;
        break;
      case 'malformed':
        this.#session.close(command.code, command.reason);
        break;
      case 'nothing':
    }
  }

  async #resultOf(command: Extract<Command, { kind: 'extend' | 'sync' | 'refused' }>): Promise<object> {
    if (command.kind === 'sync') return await this.#consumer.sync().then(() => ({}));
    if (command.kind === 'refused') throw new Refused(400, command.reason);
    const id = command.ids[0] as ClientMessageId;
    if (this.#hasForeignIds || !(await this.#consumer.extend(id, command.timeoutMs, command.attempt))) throw new Refused(409, notHeld);
    return {};
  }

  #report(report: Extract<Command, { kind: 'report' }>['report']): void {
    // A worker that takes no jobs gives no permits, and can release only what it has got.
    if (report.kind === 'release' && report.serial === undefined) this.#unsent?.sendAll();
    if (this.#reported.push(...report.attempts) > reportedMax)
      this.#session.close(closeCodes.tooBig, `a report may have at most ${reportedMax} attempts`);
    else if (!report.hasMore) this.#consumer.report({ ...report, attempts: this.#reported.splice(0) });
  }

  /** The session's next command waits, because each seek writes a cursor and reads the log again. */
  async #seek({ to, topic, staysOpen }: Extract<Command, { kind: 'seek' }>): Promise<void> {
    const session = this.#session;
    session.hold(holds.seek);
    try {
      const hasGap = await this.#consumer.hasGapFrom(to, topic);
      await this.#consumer.seek(to, topic);
      // The client library has a general way to report this notice.
      if (hasGap && this.#options.origins !== undefined) this.missed();
      session.send(hasGap ? '{"seek":"done","gap":true}' : '{"seek":"done"}');
    } catch (error) {
      if (!staysOpen || (statusOf(error) ?? 500) >= 500) this.#commandFailed('seek', error);
      else session.send(octets(JSON.stringify({ seek: 'refused', errorMsg: `seek failed: ${(error as Error).message}` })));
    }
    await this.#options.broker.accounts.of(session.caller, this.#options.topic.tenant).takeTurn(1);
    session.release(holds.seek);
  }

  #query(question: Question, frameOf: (answer: boolean) => string): void {
    const answer = this.#consumer.query(question);
    if (typeof answer === 'boolean') this.#session.send(frameOf(answer));
    else void answer.then((late) => this.#session.send(frameOf(late)));
  }

  /** In window flow a permit means nothing; 0 asks for nothing. */
  #permit(count: number): void {
    if (this.#isWindowed || count === 0) return;
    this.#queue.permit(count);
    this.#consumer.permit(count);
  }

  /** With binary frames, it is the default: docs/reference/websocket-api.md. */
  #isPartitionOnly({ isPartitionOnly = this.#options.framing.isBinary }: { isPartitionOnly?: boolean }): boolean {
    return isPartitionOnly;
  }

  #acknowledgeUpTo(ids: readonly MessageIds[], isPartitionOnly: boolean): void {
    try {
      this.#consumer.acknowledge(ids, { isCumulative: true, isPartitionOnly });
    } catch (error) {
      this.#commandFailed('acknowledgeCumulative', error);
    }
  }

  /** The consumer can go on only if none of its topics has deleted the subscription. */
  #unsubscribeFailed(error: unknown, context: string | undefined): void {
    const status = statusOf(error) ?? 500;
    if (context === undefined || status >= 500 || this.#consumer.isPartlyUnsubscribed) {
      this.#commandFailed('unsubscribe', error);
      return;
    }
    const { code, message } = error as Refused;
    this.#session.send(octets(JSON.stringify({ result: 'error', status, code, errorMsg: `unsubscribe failed: ${message}`, context })));
  }

  #commandFailed(command: string, error: unknown): void {
    const isExpected = error instanceof DaybookError || error instanceof Refused;
    if (!isExpected) this.#options.logger.error({ error, topic: this.#options.topic.full, command }, 'a command failed unexpectedly');
    const code = error instanceof Refused && error.status === 503 ? closeCodes.serviceRestart : closeCodes.commandFailed;
    this.#session.close(code, `${command} failed: ${isExpected ? error.message : 'see the log of the broker'}`);
  }
}

/** The usual case when a topic has many readers: one plain message, which is encoded once for all of them. */
function isShared({ message, messagesCount, encodings }: Delivery): boolean {
  return encodings !== undefined && messagesCount === 1 && message !== undefined && !isPacked(message);
}
