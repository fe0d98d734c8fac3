import { MessageEncoder, type TopicName } from '@daybook/proto';
import { uuid } from '@daybook/runtime';
import { within } from '@daybook/runtime/internal';
import { healthCheckTopic } from '../../cluster/ownership/lookup.ts';
import type { BrokerContext } from '../../common/broker-context.ts';
import { topicErrors } from '../../common/contract/errors.ts';
import type { Caller, ConsumerSession, Delivery, ProducerSession } from '../../common/contract/topic.ts';
import type { Topic } from '../topic/topic.ts';

const itself: Caller = { role: undefined, address: '' };
/** The whole of one check. */
const deadlineMs = 5000;

export interface HealthCheckParts extends Pick<BrokerContext, 'brokerId' | 'clock' | 'random'> {
  topics: { load(name: TopicName, options: { create: true }): Promise<Topic> };
}

/**
 * Writes one message to a topic of this broker's own and reads it back: metadata, bookies, dispatch, all of it. Callers that come while a check runs share
 * its result, so that polling costs one message a check at most. The messages go with their ledgers, as no durable subscription holds them.
 */
export class HealthCheck {
  readonly #parts: HealthCheckParts;
  #running: Promise<void> | undefined;

  constructor(parts: HealthCheckParts) {
    this.#parts = parts;
  }

  /** Rejects with what went wrong. */
  run(): Promise<void> {
    this.#running ??= this.#runOnce().finally(() => {
      this.#running = undefined;
    });
    return this.#running;
  }

  async #runOnce(): Promise<void> {
    const { brokerId, clock, random, topics } = this.#parts;
    const name = healthCheckTopic(brokerId);
    const probe = new Probe(uuid(random));
    const check = async () => {
      const topic = await topics.load(name, { create: true });
      await probe.attach(topic, clock.wallMs());
      await probe.seen;
    };
    const late = () => topicErrors.UNAVAILABLE(name.full, `a message was not stored and read back within ${deadlineMs} ms`);
    try {
      await within(clock, deadlineMs, check(), late);
    } finally {
      probe.close();
    }
  }
}

/** Both ends of one check: the producer and the reader that waits for its message. */
class Probe implements ProducerSession, ConsumerSession {
  readonly isWritable = true;
  readonly #outcome = Promise.withResolvers<void>();
  readonly seen: Promise<void> = this.#outcome.promise;
  readonly #token: string;
  readonly #closers: (() => void)[] = [];
  #isClosed = false;

  constructor(token: string) {
    this.#token = token;
    // Whoever waits hears of it; when nobody waits any more nothing has to.
    this.seen.catch(() => {});
  }

  async attach(topic: Topic, wallMs: number): Promise<void> {
    const consumer = await topic.subscribe(
      {
        subscription: `healthcheck-${this.#token}`,
        type: 'Exclusive',
        isDurable: false,
        initial: 'latest',
        consumerName: undefined,
        priorityLevel: 0,
        negativeAckDelayMs: 0,
        ackTimeoutMs: 0,
        flow: { kind: 'window', size: 10 },
        caller: itself,
      },
      this,
    );
    this.#onClose(() => consumer.close());
    const producer = await topic.addProducer({ producerName: undefined, initialSequenceId: undefined, caller: itself }, this);
    this.#onClose(() => producer.close());
    const message = { sequenceId: producer.nextSequenceId(), publishTimeMs: wallMs, payload: Buffer.from(this.#token) };
    const { producerName } = producer;
    producer.publish(new MessageEncoder(producerName).encode(message), { ...message, producerName });
  }

  published(): void {}

  publishFailed(_count: number, error: Error): void {
    this.#outcome.reject(error);
  }

  deliver(deliveries: readonly Delivery[]): void {
    if (deliveries.some(({ entry }) => entry.payload.includes(this.#token))) this.#outcome.resolve();
  }

  ended(): void {
    this.#outcome.reject(topicErrors.UNAVAILABLE('the health check topic', 'it was unloaded during the check'));
  }

  close(): void {
    this.#isClosed = true;
    for (const close of this.#closers.splice(0)) close();
  }

  /** Also when attaching ends after the deadline. */
  #onClose(close: () => void): void {
    if (this.#isClosed) close();
    else this.#closers.push(close);
  }
}
