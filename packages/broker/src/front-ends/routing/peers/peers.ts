import type { TopicName } from '@daybook/proto';
import type { Turn } from '../../shared/earlier-sessions.ts';
import { Refused } from '../../shared/error-mapping.ts';
import type { Forwarder } from '../../shared/forward.ts';
import type { RoutingParts } from '../local-owner.ts';
import type { TopicOwner } from '../topic-owner.ts';
import { type CallOptions, PeerConnection } from './peer-connection.ts';
import { type Body, type Handlers, type MessageName, peerPath, type Result, serviceChannel } from './peer-messages.ts';
import { PeerOwner } from './peer-owner.ts';
import { SharedDeliveriesIn } from './shared-deliveries.ts';

const callTimeoutMs = 60_000;

/** One connection to each other broker, opened on first use and shared by all clients. */
export class Peers {
  readonly #parts: RoutingParts;
  readonly #forwarder: Pick<Forwarder, 'tunnel'>;
  readonly #connecting = new Map<string, Promise<PeerConnection>>();
  readonly #connections = new Map<string, PeerConnection>();
  #isClosed = false;

  constructor(parts: RoutingParts, forwarder: Pick<Forwarder, 'tunnel'>) {
    this.#parts = parts;
    this.#forwarder = forwarder;
  }

  /** Rejects with status 503 if the broker cannot be reached, or declines. */
  async connectionTo(brokerId: string): Promise<PeerConnection> {
    const known = this.#connections.get(brokerId) ?? this.#connecting.get(brokerId);
    if (known !== undefined) return known;
    const connecting = this.#connect(brokerId).finally(() => this.#connecting.delete(brokerId));
    this.#connecting.set(brokerId, connecting);
    return connecting;
  }

  /** Reaches the owners of a client's topics. With `turn`, they end that client's earlier sessions. */
  ownersFor(turn: Turn | undefined): (brokerId: string) => Promise<TopicOwner> {
    return async (brokerId) => new PeerOwner(await this.connectionTo(brokerId), turn);
  }

  /** The broker that serves this topic to a client of this one. It has ended those channels if it no longer does, or is about to. */
  brokerServing({ full }: TopicName): string | undefined {
    for (const [brokerId, { channelCounts }] of this.#connections) if (channelCounts.has(full)) return brokerId;
    return undefined;
  }

  /** Calls one of the services of another broker's `PeerServer`. */
  async call<N extends MessageName>(brokerId: string, name: N, body: Body<N>, options?: CallOptions): Promise<Result<N>> {
    const connection = await this.connectionTo(brokerId);
    return connection.call(serviceChannel, name, body, { timeoutMs: callTimeoutMs, ...options });
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.all(Array.from(this.#connections.values(), (connection) => connection.close(0)));
  }

  async #connect(brokerId: string): Promise<PeerConnection> {
    const socket = await this.#forwarder.tunnel(peerPath, brokerId);
    if (this.#isClosed) {
      socket.destroy();
      throw new Refused(503, 'the broker is shutting down');
    }
    const connection = new PeerConnection(this.#parts, socket);
    this.#connections.set(brokerId, connection);
    const shared = new SharedDeliveriesIn();
    const handlers: Handlers = {
      deliverShared: (frame, entries) => shared.received(frame, entries, (id, deliveries) => connection.channels.get(id)?.delivered?.(deliveries)),
    };
    connection.channels.set(serviceChannel, { handlers, lost: () => this.#connections.delete(brokerId) });
    return connection;
  }
}
