import { topicUrlPath } from '@daybook/proto';
import { topicErrors } from '../../common/contract/errors.js';
import type { SubscribeOptions } from '../../common/contract/topic.js';
import type { Attachment, ConsumerListener, ProducerListener, ProducerRequest, TopicOwner } from '../routing/topic-owner.js';
import { startText } from '../shared/message-id-text.js';
import { LegacyConsumer } from './legacy-consumer.js';
import { legacyProducer } from './legacy-producer.js';
import { type LegacyClient, type LegacySession, type LegacySocket, openLegacySocket } from './legacy-socket.js';

/** What the client asked for in its URL. */
type SessionRequest = { readonly query: ReadonlyMap<string, string> } & (
  | { kind: 'producer' | 'reader' }
  | { kind: 'consumer'; subscription: string }
);

/** Query parameters that only the client's own broker acts on. */
const ownParameters = ['token', 'topics', 'topicsPattern', 'binary', 'topicNames'];

/** Attaches one client to the topics of an older broker during a rolling upgrade, through its public WebSocket API. */
export class LegacyOwner implements TopicOwner {
  readonly #client: LegacyClient;
  readonly #asked: SessionRequest;
  readonly #brokerId: string;

  constructor(client: LegacyClient, asked: SessionRequest, brokerId: string) {
    this.#client = client;
    this.#asked = asked;
    this.#brokerId = brokerId;
  }

  addProducer<Tag>(target: Attachment, request: ProducerRequest, listener: ProducerListener<Tag>): Promise<void> {
    return this.#open(target, {}, (socket) => legacyProducer(socket, request, listener));
  }

  async subscribe(target: Attachment, options: SubscribeOptions, listener: ConsumerListener): Promise<void> {
    const { flow, consumerName, deadLetters, initial } = options;
    const isReader = this.#asked.kind === 'reader';
    if (!isReader && typeof initial === 'object')
      return listener.ended({ kind: 'serviceRestart', reason: `Topic ${target.topic.full} has moved: connect again` });
    const parameters = {
      receiverQueueSize: flow.kind === 'window' ? String(flow.size) : undefined,
      consumerName,
      deadLetterTopic: deadLetters?.topic.full,
      ...(isReader
        ? { messageId: startText(initial, target.topic), tellStart: 'true' }
        : { subscriptionInitialPosition: initial === 'earliest' ? 'Earliest' : 'Latest' }),
    };
    await this.#open(target, parameters, (socket) => new LegacyConsumer(socket, target.topic, flow, listener));
  }

  async #open(
    { topic, create }: Attachment,
    parameters: Record<string, string | undefined>,
    sessionOf: (socket: LegacySocket) => LegacySession,
  ): Promise<void> {
    // Connecting would create a topic that was just deleted.
    if (!create && !(await this.#client.broker.topics.exists(topic))) throw topicErrors.NOT_FOUND(topic.full);
    const asked = this.#asked;
    const query = Object.entries({ ...Object.fromEntries(asked.query), ...parameters })
      .flatMap(([name, value]) =>
        value === undefined || ownParameters.includes(name) ? [] : `${encodeURIComponent(name)}=${encodeURIComponent(value)}`,
      )
      .join('&');
    const subscription = asked.kind === 'consumer' ? `/${encodeURIComponent(asked.subscription)}` : '';
    await openLegacySocket(this.#client, this.#brokerId, `/ws/v2/${asked.kind}/${topicUrlPath(topic)}${subscription}?${query}`, sessionOf);
  }
}
