import type { SubscribeOptions } from '../../../common/contract/topic.ts';
import type { Turn } from '../../shared/earlier-sessions.ts';
import type { Attachment, ConsumerListener, ProducerListener, ProducerRequest, TopicOwner } from '../topic-owner.ts';
import { ClientChannel } from './client-channel.ts';
import type { PeerConnection } from './peer-connection.ts';
import { PeerConsumer } from './peer-consumer.ts';
import { PeerProducer } from './peer-producer.ts';

/** Attaches one client to the topics of another broker, with a channel for each. */
export class PeerOwner implements TopicOwner {
  readonly #connection: PeerConnection;
  readonly #turn: Turn | undefined;

  constructor(connection: PeerConnection, turn: Turn | undefined) {
    this.#connection = connection;
    this.#turn = turn;
  }

  addProducer<Tag>(target: Attachment, { initialSequenceId, ...request }: ProducerRequest, listener: ProducerListener<Tag>): Promise<void> {
    const channel = new ClientChannel(this.#connection, target, this.#turn, (ending) => producer.ended(ending));
    const producer: PeerProducer<Tag> = new PeerProducer(channel, initialSequenceId, listener);
    return channel.open('openProducer', { request }, producer.handlers);
  }

  subscribe(target: Attachment, options: SubscribeOptions, listener: ConsumerListener): Promise<void> {
    const channel = new ClientChannel(this.#connection, target, this.#turn, (ending) => listener.ended(ending));
    const { flow } = options;
    const consumer = new PeerConsumer(this.#connection.clock, channel, options, listener);
    const isPrefetching = flow.kind === 'credit' && flow.pool !== undefined;
    return channel.open(
      'openConsumer',
      { options: { ...options, isPrefetching, hasHadTurn: false, flow: flow.kind === 'credit' ? { kind: 'credit' } : flow } },
      consumer.handlers,
      (deliveries) => consumer.delivered(deliveries),
    );
  }
}
