import { MessageEncoder, messageMetadataBytesMax, type OutgoingMessage, type Position } from '@daybook/proto';
import { type Clock, DaybookError } from '@daybook/runtime';
import { topicErrors } from '../contract/errors.js';
import type { Features } from '../contract/features.js';
import type { Caller, MessageFacts, ProducerSession, Topic, TopicProducer } from '../contract/topic.js';

/** Without what its producer says. */
export type Publishable = Omit<OutgoingMessage, 'sequenceId' | 'publishTimeMs'> & { readonly ownSequenceId: bigint | undefined };

/** Where a message is stored, or why it is not. */
export type Published = Position | Error;

export interface Publishing {
  readonly clock: Clock;
  readonly features: Features;
  readonly caller: Caller;
  /** Undefined: the broker makes one. */
  readonly producerName: string | undefined;
  readonly messages: readonly Publishable[];
}

/** Whoever asked waits no longer. */
const waitMaxMs = 30_000;

/** Publishes some messages in order, as a producer of their own. What becomes of one concerns no other. */
export async function publishMessages(topic: Topic, { clock, features, caller, producerName, messages }: Publishing): Promise<Published[]> {
  const answers = new Answers(messages.length);
  const producer = await topic.addProducer({ producerName, initialSequenceId: undefined, hasSchema: true, caller }, answers);
  const stop = new AbortController();
  const late = clock
    .sleep(waitMaxMs, stop.signal)
    .then(() => answers.end(topicErrors.UNAVAILABLE(topic.name.full, 'the message was not stored within 30 s')));
  try {
    const encoder = new MessageEncoder(producer.producerName);
    for (const message of messages) {
      while (producer.isFull && !answers.isOver) await Promise.race([new Promise<void>((resolve) => producer.onDrain(resolve)), answers.done]);
      if (answers.isOver) break;
      const unsupported = (message.deliverAtMs ?? 0) > clock.wallMs() ? features.refusal('delayedDelivery') : undefined;
      const fault = unsupported ?? publish(producer, encoder, message, clock.wallMs());
      if (fault === undefined) answers.wait();
      else answers.refuse(fault);
    }
    return await answers.done;
  } finally {
    stop.abort();
    await late;
    producer.close();
  }
}

/** Why it was not even begun; undefined when it was. */
function publish(producer: TopicProducer, encoder: MessageEncoder, message: Publishable, publishTimeMs: number): Error | undefined {
  const { payload, key, ownSequenceId } = message;
  if (payload.length > producer.payloadBytesMax) return topicErrors.TOO_LARGE(payload.length, producer.payloadBytesMax);
  if ((message.deliverAtMs ?? 0) - publishTimeMs > producer.delayMaxMs) return topicErrors.DELAY_TOO_LONG(producer.delayMaxMs);
  const sequenceId = producer.nextSequenceId(ownSequenceId);
  const facts: MessageFacts = { ...message, producerName: producer.producerName, sequenceId, publishTimeMs, partitionKey: key };
  const entry = encoder.encodeShared({ ...message, sequenceId, publishTimeMs });
  if (entry.length - payload.length > messageMetadataBytesMax) return topicErrors.METADATA_TOO_LARGE(messageMetadataBytesMax);
  try {
    producer.publish(entry, facts);
    return undefined;
  } catch (error) {
    if (error instanceof DaybookError) return error;
    throw error;
  }
}

/** Collects what becomes of each message: the topic answers in order. */
class Answers implements ProducerSession {
  readonly done: Promise<Published[]>;
  isOver = false;
  readonly #results: (Published | undefined)[] = [];
  readonly #count: number;
  /** Places of those that are under way. */
  readonly #waiting: number[] = [];
  #resolve: (results: Published[]) => void = () => {};

  constructor(count: number) {
    this.#count = count;
    this.done = new Promise((resolve) => {
      this.#resolve = resolve;
    });
    this.#check();
  }

  /** The next message is under way. */
  wait(): void {
    this.#waiting.push(this.#results.push(undefined) - 1);
  }

  refuse(error: Error): void {
    this.#results.push(error);
    this.#check();
  }

  published(first: Position, count: number): void {
    const { ledgerId, entryId } = first;
    // One that was stored before has no place of its own: -1:-1.
    const step = ledgerId < 0 ? 0 : 1;
    for (const [offset, place] of this.#waiting.splice(0, count).entries()) {
      this.#results[place] = { ledgerId, entryId: (entryId + offset * step) as Position['entryId'] };
    }
    this.#check();
  }

  publishFailed(count: number, error: Error): void {
    for (const place of this.#waiting.splice(0, count)) this.#results[place] = error;
    this.#check();
  }

  ended(): void {
    this.end(topicErrors.UNAVAILABLE('the topic', 'it was closed during the request'));
  }

  /** Nothing more will be answered. */
  end(error: Error): void {
    if (this.isOver) return;
    this.isOver = true;
    this.#resolve(Array.from({ length: this.#count }, (_, place) => this.#results[place] ?? error));
  }

  #check(): void {
    if (this.#results.length === this.#count && this.#waiting.length === 0) this.end(topicErrors.UNAVAILABLE('the topic', 'it did not respond'));
  }
}
