import type { Socket } from 'node:net';
import { parseTopicName } from '@daybook/proto';
import { topicErrors } from '../../../common/contract/errors.ts';
import type { EarlierSessions } from '../../shared/earlier-sessions.ts';
import { Refused } from '../../shared/error-mapping.ts';
import type { RoutingParts } from '../local-owner.ts';
import type { RoutesOptions } from '../routes.ts';
import { type Ending, ownerLost } from '../topic-owner.ts';
import { PeerConnection } from './peer-connection.ts';
import { type Handlers, type OpenChannel, serviceChannel } from './peer-messages.ts';
import type { ServedChannel, ServedSession } from './served-channel.ts';
import { ServedConsumer } from './served-consumer.ts';
import { ServedProducer } from './served-producer.ts';

const replaced: Ending = { kind: 'serviceRestart', reason: 'a newer connection of this client has replaced this one' };

/**
 * Serves the connections that other brokers open. The broker that a client is connected to checks and watches the client's
 * credentials and permissions, so they are not checked again here.
 */
export class PeerServer {
  readonly #parts: RoutingParts;
  readonly #earlier: EarlierSessions;
  readonly #services: Handlers;
  readonly #connections = new Set<PeerConnection>();
  #isClosed = false;

  /** `services` handles the requests that need no channel of their own. */
  constructor(parts: RoutingParts, earlier: EarlierSessions, services: Handlers) {
    this.#parts = parts;
    this.#earlier = earlier;
    this.#services = services;
  }

  /** The other side has been authenticated as a broker. */
  accept(socket: Socket): void {
    if (this.#isClosed) {
      socket.destroy();
      return;
    }
    const connection = new PeerConnection(this.#parts, socket);
    const handlers: Handlers = {
      ...this.#services,
      openProducer: (body) =>
        this.#open(connection, body, (routing, channel) => new ServedProducer(routing, { ...body.request, initialSequenceId: undefined }, channel)),
      openConsumer: (body) => this.#open(connection, body, (routing, channel) => new ServedConsumer(routing, body.options, channel)),
    };
    this.#connections.add(connection);
    connection.channels.set(serviceChannel, { handlers, lost: () => this.#connections.delete(connection) });
  }

  /** Ends all producers and consumers. Requests in progress get `graceMs` to finish. */
  async close(graceMs: number): Promise<void> {
    this.#isClosed = true;
    await Promise.all(Array.from(this.#connections, (connection) => connection.close(graceMs)));
  }

  async #open(
    connection: PeerConnection,
    { channelId, topic, create, turn }: OpenChannel,
    sessionOf: (routing: RoutesOptions, channel: ServedChannel) => ServedSession,
  ): Promise<void> {
    if (turn !== undefined && !this.#earlier.end(turn)) throw new Refused(409, replaced.reason);
    const close = (isClean: boolean, ending?: Ending): void => {
      if (!connection.channels.delete(channelId)) return;
      if (turn !== undefined) this.#earlier.remove(turn, place);
      session.close(isClean);
      if (ending !== undefined) connection.send(channelId, 'ended', ending);
    };
    const place = { destroy: () => close(false, replaced) };
    const session = sessionOf(
      { ...this.#parts, topic: parseTopicName(topic) },
      {
        send: (name, body, attachments) => connection.send(channelId, name, body, attachments),
        deliverShared: (deliveries) => connection.shared.add(channelId, deliveries),
        end: (ending) => close(true, ending),
      },
    );
    connection.channels.set(channelId, {
      handlers: { ...session.handlers, close: ({ isClean }) => (isClean && session.drain ? session.drain(() => close(true)) : close(isClean)) },
      lost: (isClean) => {
        session.peerLost?.();
        close(isClean, ownerLost);
      },
    });
    if (turn !== undefined) this.#earlier.add(turn, place);
    try {
      // The other broker retries.
      const elsewhere = await session.open({ create, patienceMs: 0 });
      if (elsewhere !== undefined) throw topicErrors.OWNED_ELSEWHERE(topic, elsewhere);
    } catch (error) {
      close(true);
      throw error;
    }
  }
}
