import type { Position } from '@daybook/proto';
import type { Clock, Logger } from '@daybook/runtime';
import { topicErrors } from '../contract/errors.js';
import type { MessageFacts, Topic } from '../contract/topic.js';
import { LocalProducer } from './local-producer.js';
import type { PartitionProducer, ProducerRequest } from './topic-owner.js';

/** Where a message is stored, or why it is not. */
export type Published = Position | Error;

/** An entry, or why the message is refused. */
export type Encoded = { readonly entry: Uint8Array; readonly facts: MessageFacts } | Error;

export interface Publishing<M> {
  readonly request: Omit<ProducerRequest, 'sendTimeoutMs' | 'initialSequenceId'>;
  readonly messages: readonly M[];
  /** For all messages together. */
  readonly timeoutMs: number;
  encode(message: M, producer: PartitionProducer<number>): Encoded;
}

/** Publishes messages in order with a producer of their own, and resolves with the outcome of each. */
export async function publishAll<M>(
  parts: { clock: Clock; logger: Logger },
  topic: Topic,
  { request, messages, timeoutMs, encode }: Publishing<M>,
): Promise<Published[]> {
  const outcomes = new Map<number, Published>();
  let failure: Error | undefined;
  let wake = (): void => {};
  const woken = (): Promise<void> =>
    new Promise((resolve) => {
      wake = resolve;
    });
  const settle = (index: number, outcome: Published): void => {
    if (outcomes.set(index, outcome).size === messages.length) wake();
  };
  const giveUp = (why: string): void => {
    failure ??= topicErrors.UNAVAILABLE(topic.name.full, why);
    wake();
  };
  const producer = new LocalProducer<number>(
    parts,
    topic,
    { ...request, initialSequenceId: undefined, sendTimeoutMs: 0 },
    {
      needsOrder: false,
      attached: () => {},
      stored: (index, ledgerId, entryId) => settle(index, { ledgerId, entryId }),
      failed: settle,
      ended: () => giveUp('it was closed during the request'),
    },
  );
  await producer.join();
  const timer = parts.clock.after(timeoutMs, () => giveUp(`the message was not stored within ${timeoutMs / 1000} s`));
  try {
    for (const [index, message] of messages.entries()) {
      while (failure === undefined && producer.isFull) {
        const drained = woken();
        producer.onDrain(wake);
        await drained;
      }
      if (failure !== undefined) break;
      const encoded = encode(message, producer);
      if (encoded instanceof Error) settle(index, encoded);
      else producer.publish(encoded.entry, encoded.facts, index, encoded.entry.length);
    }
    if (failure === undefined && outcomes.size < messages.length) await woken();
    return messages.map((_, index) => outcomes.get(index) ?? (failure as Error));
  } finally {
    timer.cancel();
    producer.close();
  }
}
