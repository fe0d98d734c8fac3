import type { SubscribeOptions } from '../../../common/contract/topic.js';
import type { Turn } from '../../shared/earlier-sessions.js';
import { type PublishTransport, RemoteProducer } from '../remote-producer.js';
import type { Attachment, ConsumerListener, Ending, ProducerListener, ProducerRequest, TopicOwner } from '../topic-owner.js';
import { ClientChannel } from './client-channel.js';
import { FrameBatch } from './frame-batch.js';
import type { PeerConnection } from './peer-connection.js';
import { PeerConsumer } from './peer-consumer.js';
import { fromWireError } from './peer-messages.js';

/** Attaches one client to the topics of another broker, with a channel for each. */
export class PeerOwner implements TopicOwner {
  readonly #connection: PeerConnection;
  readonly #turn: Turn | undefined;

  constructor(connection: PeerConnection, turn: Turn | undefined) {
    this.#connection = connection;
    this.#turn = turn;
  }

  addProducer<Tag>(target: Attachment, { initialSequenceId, ...request }: ProducerRequest, listener: ProducerListener<Tag>): Promise<void> {
    let producer: RemoteProducer<Tag> | undefined;
    const channel = new ClientChannel(this.#connection, target, this.#turn, (ending: Ending) => (producer ?? listener).ended(ending));
    const entries = new FrameBatch<Buffer>((batch) => channel.send('publish', { needsOrder: listener.needsOrder }, batch));
    const transport: PublishTransport = {
      send: (entry) => entries.add(Buffer.from(entry), entry.length),
      close: () => {
        entries.flush();
        channel.close(true);
      },
    };
    return channel.open(
      'openProducer',
      { request },
      {
        producerAttached: ({ lastSequenceId, payloadBytesMax, ...identity }) => {
          channel.confirm();
          producer = new RemoteProducer({ ...identity, lastSequenceId: BigInt(lastSequenceId), initialSequenceId }, transport, listener);
          producer.batchBytesMax = payloadBytesMax;
          listener.attached(producer);
        },
        published: (report) => {
          if (producer === undefined) return;
          producer.batchBytesMax = report.payloadBytesMax;
          for (const outcome of report.outcomes) {
            if (outcome.length === 3) producer.stored(outcome[0], outcome[1], outcome[2], report.originals?.[outcome[0]]);
            else producer.failed(outcome[0], fromWireError(outcome[1]));
          }
          producer.reported(report);
        },
      },
    );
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
