import type { EntryId, Position } from '@daybook/proto';
import { type Clock, DaybookError, invariant, type Logger, type Timer } from '@daybook/runtime';
import { Queue } from '@daybook/runtime/internal';
import { topicErrors } from '../../common/contract/errors.ts';
import type { StoredId } from '../../common/contract/idempotency.ts';
import type { EndReason, MessageFacts, ProducerSession, TopicProducer } from '../../common/contract/topic.ts';
import { isTransactionRefusal } from '../../common/contract/transactions.ts';
import type { Topic } from '../../topics/topic/topic.ts';
import { Refused } from '../shared/error-mapping.ts';
import { ownerLost, type PartitionProducer, type ProducerListener, type ProducerRequest, publishOverheadBytes, topicDeleted } from './topic-owner.ts';

const inFlightBytesMax = 16 * 1024 * 1024;

/** A producer on a topic of this broker. Matches the topic's responses with their tags, and applies the send timeout. */
export class LocalProducer<Tag> implements PartitionProducer<Tag>, ProducerSession {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #topic: Topic;
  readonly #request: ProducerRequest;
  readonly #listener: ProducerListener<Tag>;
  readonly #inFlight = new Queue<{ readonly tag: Tag; readonly bytes: number; readonly sentAtMs: number }>();
  #inFlightBytes = 0;
  #producer!: TopicProducer;
  #timeout: Timer | undefined;
  /** Publishes in flight that have timed out. Their outcome is not reported. */
  #expiredCount = 0;
  #whenAnswered: (() => void) | undefined;
  #isEnded = false;

  constructor({ clock, logger }: { clock: Clock; logger: Logger }, topic: Topic, request: ProducerRequest, listener: ProducerListener<Tag>) {
    this.#clock = clock;
    this.#logger = logger;
    this.#topic = topic;
    this.#request = request;
    this.#listener = listener;
  }

  async join(giveUp?: AbortSignal): Promise<void> {
    this.#producer = await this.#topic.addProducer({ ...this.#request, limitsEachMessage: true, giveUp }, this);
    if (!this.#isEnded) this.#listener.attached(this);
  }

  get producerName(): string {
    return this.#producer.producerName;
  }

  get topicEpoch(): number | undefined {
    return this.#producer.topicEpoch;
  }

  get batchBytesMax(): number {
    return this.#producer.batchBytesMax ?? this.#producer.payloadBytesMax;
  }

  get isFull(): boolean {
    return this.#inFlightBytes >= inFlightBytesMax || this.#producer.isFull;
  }

  onDrain(task: () => void): void {
    if (this.#inFlightBytes >= inFlightBytesMax) this.#whenAnswered = task;
    else this.#producer.onDrain(task);
  }

  nextSequenceId(own?: bigint): bigint {
    return this.#producer.nextSequenceId(own);
  }

  isDuplicate(sequenceId: bigint): boolean {
    return this.#producer.isDuplicate(sequenceId);
  }

  publish(entry: Uint8Array, facts: MessageFacts, tag: Tag, bytes: number): void {
    this.#inFlight.push({ tag, bytes, sentAtMs: this.#clock.monoMs() });
    this.#inFlightBytes += bytes + publishOverheadBytes;
    this.#armTimeout();
    try {
      this.#producer.publish(entry, facts);
    } catch (error) {
      if (!(error instanceof DaybookError)) throw error;
      this.#listener.failed(this.#release(this.#inFlight.pop()), error);
    }
  }

  close(): void {
    this.#disarmTimeout();
    this.#producer.close();
  }

  published({ ledgerId, entryId }: Position, count: number, original?: StoredId): void {
    for (let i = this.#skipExpired(count); i < count && this.#inFlight.length > 0; i++)
      this.#listener.stored(this.#release(this.#inFlight.shift()), ledgerId, entryId < 0 ? entryId : ((entryId + i) as EntryId), original);
    this.#answered();
  }

  publishFailed(count: number, cause: Error): void {
    const error = cause instanceof DaybookError ? cause : new Refused(500, 'the message could not be stored');
    if (error !== cause) this.#logger.error({ error: cause, topic: this.#topic.name.full }, 'publishing failed unexpectedly');
    // A resend would be refused too. The children of a sealed segment take its entries without one.
    const isFinal = isTransactionRefusal(error) || topicErrors.TERMINATED.is(error);
    if (this.#listener.needsOrder && !isFinal) {
      this.close();
      this.#askForResend(error);
      return;
    }
    this.#fail(count - this.#skipExpired(count), error);
    this.#answered();
  }

  ended(reason: EndReason | 'fenced'): void {
    const { name } = this.#topic;
    this.#isEnded = true;
    this.#disarmTimeout();
    const error = new Refused(503, 'the topic was closed before the message was confirmed');
    if (reason === 'unloaded' && this.#listener.needsOrder && this.#inFlight.length > 0) {
      this.#askForResend(error);
      return;
    }
    this.#fail(this.#inFlight.length, error);
    if (reason === 'fenced') this.#listener.ended({ kind: reason, reason: `Another producer has taken exclusive access to topic ${name.full}` });
    else this.#listener.ended(reason === 'unloaded' ? ownerLost : topicDeleted(name));
  }

  #askForResend({ message }: Error): void {
    this.#listener.ended({ kind: 'serviceRestart', reason: `Reconnect and resend unconfirmed messages: ${message}` });
  }

  #release(publish: { tag: Tag; bytes: number } | undefined): Tag {
    invariant(publish !== undefined, 'a publish is in flight');
    this.#inFlightBytes -= publish.bytes + publishOverheadBytes;
    return publish.tag;
  }

  #fail(count: number, error: Error): void {
    for (let i = 0; i < count && this.#inFlight.length > 0; i++) this.#listener.failed(this.#release(this.#inFlight.shift()), error);
  }

  #answered(): void {
    const task = this.#whenAnswered;
    this.#whenAnswered = undefined;
    task?.();
  }

  /** How many of the oldest `count` publishes have timed out. */
  #skipExpired(count: number): number {
    const skipped = Math.min(count, this.#expiredCount);
    this.#expiredCount -= skipped;
    return skipped;
  }

  /** The timer fires by the oldest publish's deadline. It stays armed after a receipt, which avoids a timer per message. */
  #armTimeout(): void {
    const { sendTimeoutMs } = this.#request;
    const oldest = this.#inFlight.first;
    if (this.#timeout !== undefined || sendTimeoutMs === 0 || oldest === undefined) return;
    this.#timeout = this.#clock.after(Math.max(1, oldest.sentAtMs + sendTimeoutMs - this.#clock.monoMs()), () => {
      this.#timeout = undefined;
      this.#expire();
      this.#armTimeout();
      this.#answered();
    });
  }

  #disarmTimeout(): void {
    this.#timeout?.cancel();
    this.#timeout = undefined;
  }

  #expire(): void {
    const { sendTimeoutMs } = this.#request;
    const dueMs = this.#clock.monoMs() - sendTimeoutMs;
    let error: Error | undefined;
    while (this.#inFlight.first !== undefined && this.#inFlight.first.sentAtMs <= dueMs) {
      if (!this.#producer.withdraw(this.#inFlight.length)) this.#expiredCount++;
      error ??= new Refused(504, `The message was not confirmed within the send timeout of ${sendTimeoutMs} ms`);
      this.#fail(1, error);
    }
  }
}
