import { once } from 'node:events';
import type { Clock, Logger } from '@daybook/runtime';
import { OneAtATime } from '@daybook/runtime/internal';
import type { BrokerApi } from '../../admin/broker-api.ts';
import { isChangingHands, topicErrors } from '../../common/contract/errors.ts';
import type { SubscribeOptions } from '../../common/contract/topic.ts';
import type { Topic } from '../../topics/topic/topic.ts';
import { LocalConsumer, type PresentedOrigin } from './local-consumer.ts';
import { LocalProducer } from './local-producer.ts';
import { isOrigin, TopicOrigin } from './topic-origin.ts';
import type { Attachment, ConsumerListener, ProducerListener, ProducerRequest, TopicOwner } from './topic-owner.ts';

export interface RoutingParts {
  readonly broker: BrokerApi;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** The producers of each topic that share names. */
const nameQueues = new WeakMap<Topic, OneAtATime>();

/** Attaches to the topics of this broker. */
export class LocalOwner implements TopicOwner {
  readonly #parts: RoutingParts;

  constructor(parts: RoutingParts) {
    this.#parts = parts;
  }

  async addProducer<Tag>(
    { topic: name, create, signal }: Attachment<AbortSignal>,
    request: ProducerRequest,
    listener: ProducerListener<Tag>,
  ): Promise<void> {
    const topic = await this.#parts.broker.topics.load(name, { create }, request.caller);
    const join = async (): Promise<void> => (signal.aborted ? undefined : new LocalProducer(this.#parts, topic, request, listener).join(signal));
    const joining = request.sharesName ? joinWhenNameIsFree(topic, request.producerName ?? '', signal, join) : join();
    if (request.accessMode !== 'WaitForExclusive') return joining;
    joining.catch((error: Error) => {
      const reason = error.message;
      listener.ended({ kind: isChangingHands(error) ? 'moved' : topicErrors.PRODUCER_FENCED.is(error) ? 'fenced' : 'serviceRestart', reason });
    });
  }

  async subscribe({ topic: name, create, signal }: Attachment, options: SubscribeOptions, listener: ConsumerListener): Promise<void> {
    const topic = await this.#parts.broker.topics.load(name, { create }, options.caller);
    const presented = name.domain === 'persistent' ? options.origin : undefined;
    let origin: PresentedOrigin | undefined;
    if (presented !== undefined) {
      const origins = TopicOrigin.known(topic) ?? (await TopicOrigin.of(this.#parts, topic));
      const { voucher, initial, isDurable } = options;
      const isForeign =
        presented === ''
          ? isOrigin(voucher) && !isDurable && origins.isBeyondSource(voucher, initial)
          : !(await origins.continues(presented, isDurable ? undefined : initial));
      origin = { origins, text: presented || (isForeign ? voucher : undefined), isForeign };
    }
    if (!signal.aborted) await new LocalConsumer(this.#parts.broker, topic, options, listener, origin).join(options);
  }
}

/** The name stays taken until `left` aborts, or `join` fails. */
function joinWhenNameIsFree(topic: Topic, name: string, left: AbortSignal, join: () => Promise<void>): Promise<void> {
  const queue = nameQueues.getOrInsertComputed(topic, () => new OneAtATime());
  const joined = queue.run(name, join);
  void queue.run(name, () => joined.then(() => (left.aborted ? undefined : once(left, 'abort'))).catch(() => {}));
  return joined;
}
