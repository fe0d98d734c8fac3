import type { EntryId, Position } from '@daybook/proto';
import { type Clock, DaybookError } from '@daybook/runtime';
import { takeTurn } from '@daybook/runtime/internal';
import { topicErrors } from '../contract/errors.ts';
import type { StoredId } from '../contract/idempotency.ts';
import type { LoadedTopic, MessageFacts, ProducerOptions, ProducerSession, TopicProducer } from '../contract/topic.ts';

/** Where a message is stored, or why it is not known to be. */
export type Published = (Position & { readonly original?: StoredId }) | Error;

export interface EncodedMessage {
  readonly entry: Uint8Array;
  readonly facts: MessageFacts;
}

export interface Publication<M> {
  readonly options: Omit<ProducerOptions, 'initialSequenceId'>;
  /** Called once the topic has admitted the producer. If it throws, nothing is published. */
  messages(producer: TopicProducer): readonly M[] | Promise<readonly M[]>;
  /** Called just before the message is published, so it may return a shared buffer. An error is the message's outcome. */
  encode(message: M, producer: TopicProducer): EncodedMessage | Error;
  /** Publishes nothing after the first error, which then is the outcome of the remaining messages. */
  readonly stopsAtError?: boolean;
  /** Lets other tenants' work run between the messages. */
  readonly clock?: Clock;
}

const messagesPerTurn = 100;
const messageMs = 0.02;

/** Publishes messages in order with a producer of their own, and resolves with the outcome of each. */
export async function publishAll<M>(topic: Pick<LoadedTopic, 'name' | 'addProducer'>, publication: Publication<M>): Promise<Published[]> {
  const { options, encode, stopsAtError, clock } = publication;
  const receipts = new Receipts(topic.name.full);
  const producer = await topic.addProducer({ ...options, initialSequenceId: undefined }, receipts);
  try {
    const messages = await publication.messages(producer);
    for (const [index, message] of messages.entries()) {
      if (clock !== undefined && index % messagesPerTurn === 0)
        await takeTurn(clock, topic.name.tenant, Math.min(messagesPerTurn, messages.length - index) * messageMs);
      while (receipts.failure === undefined && producer.isFull) await receipts.changed((wake) => producer.onDrain(wake));
      if (receipts.failure !== undefined || (stopsAtError && receipts.firstError !== undefined)) break;
      const encoded = encode(message, producer);
      const refusal = encoded instanceof Error ? encoded : tryPublish(producer, encoded);
      if (refusal === undefined) receipts.inFlight.push(index);
      else receipts.settle(index, refusal);
    }
    while (receipts.failure === undefined && receipts.isWaiting) await receipts.changed();
    return messages.map((_, index) => receipts.outcomes[index] ?? receipts.failure ?? (receipts.firstError as Error));
  } finally {
    producer.close();
  }
}

/** Returns the messages if the topic's rules accept every one, and throws the first refusal otherwise. */
export function allAccepted(producer: TopicProducer, messages: readonly EncodedMessage[]): readonly EncodedMessage[] {
  for (const { entry, facts } of messages) {
    const refusal = producer.refusalOf(entry, facts);
    if (refusal !== undefined) throw refusal;
  }
  return messages;
}

function tryPublish(producer: TopicProducer, { entry, facts }: EncodedMessage): Error | undefined {
  try {
    producer.publish(entry, facts);
    return undefined;
  } catch (error) {
    if (error instanceof DaybookError) return error;
    throw error;
  }
}

/** Matches a topic's responses with the indexes of the messages. */
class Receipts implements ProducerSession {
  readonly outcomes: Published[] = [];
  /** The indexes of the published messages, in order. */
  readonly inFlight: number[] = [];
  firstError: Error | undefined;
  /** Set when no more responses are awaited. */
  failure: Error | undefined;
  readonly #topicName: string;
  #answeredCount = 0;
  #wake: () => void = () => {};

  constructor(topicName: string) {
    this.#topicName = topicName;
  }

  get isWaiting(): boolean {
    return this.#answeredCount < this.inFlight.length;
  }

  /** Resolves after the last response or a failure, or when `alsoOn` calls its argument. */
  changed(alsoOn?: (wake: () => void) => void): Promise<void> {
    return new Promise((resolve) => {
      this.#wake = resolve;
      alsoOn?.(resolve);
    });
  }

  settle(index: number, outcome: Published): void {
    this.outcomes[index] = outcome;
    if (outcome instanceof Error) this.firstError ??= outcome;
  }

  published({ ledgerId, entryId }: Position, count: number, original?: StoredId): void {
    if (original !== undefined) this.#answer({ ledgerId, entryId, original });
    else for (let i = 0; i < count; i++) this.#answer({ ledgerId, entryId: entryId < 0 ? entryId : ((entryId + i) as EntryId) });
  }

  publishFailed(count: number, cause: Error): void {
    const error = cause instanceof DaybookError ? cause : topicErrors.UNAVAILABLE(this.#topicName, 'the message could not be stored', { cause });
    for (let i = 0; i < count; i++) this.#answer(error);
  }

  ended(): void {
    this.failure ??= topicErrors.UNAVAILABLE(this.#topicName, 'it was closed during the request');
    this.#wake();
  }

  #answer(outcome: Published): void {
    this.settle(this.inFlight[this.#answeredCount++] as number, outcome);
    if (!this.isWaiting) this.#wake();
  }
}
