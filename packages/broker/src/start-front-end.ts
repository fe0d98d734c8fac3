import type { Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { Clock, Logger, Metrics, Random } from '@daybook/runtime';
import { within } from '@daybook/runtime/internal';
import type { BrokerApi } from './admin/broker-api.ts';
import type { BinaryOptions } from './front-ends/binary/binary-front-end.ts';
import { BinaryFrontEnd } from './front-ends/binary/binary-front-end.ts';
import { relayPath } from './front-ends/binary/relay-paths.ts';
import { EventStreams } from './front-ends/events/event-streams.ts';
import { MessagePublisher } from './front-ends/http/message-publisher.ts';
import { addRoutes } from './front-ends/http/routes/add-routes.ts';
import { clientCalls } from './front-ends/http/routes/cluster/connections.ts';
import { createHttpServer } from './front-ends/http/server.ts';
import { PresenceRooms } from './front-ends/presence/presence-rooms.ts';
import { peerPath } from './front-ends/routing/peers/peer-messages.ts';
import { PeerServer } from './front-ends/routing/peers/peer-server.ts';
import { Peers } from './front-ends/routing/peers/peers.ts';
import { acceptTunnel } from './front-ends/shared/accept-tunnel.ts';
import { Access } from './front-ends/shared/access.ts';
import { httpProbes } from './front-ends/shared/broker-probes.ts';
import { ClientConnections } from './front-ends/shared/client-connections.ts';
import { ConnectionLimits } from './front-ends/shared/connection-limits.ts';
import { EarlierSessions } from './front-ends/shared/earlier-sessions.ts';
import { Forwarder, unlessOwnerDead } from './front-ends/shared/forward.ts';
import { webSocketLimits } from './front-ends/shared/session-limits.ts';
import { listenWithTls, type TlsOptions } from './front-ends/shared/tls-listener.ts';
import { WebSocketFrontEnd } from './front-ends/websocket/websocket-front-end.ts';

export interface FrontEndLimits {
  /** Decoded payload of one message; Pulsar's `maxMessageSize`. */
  messageBytesMax: number;
  /** Body of one REST call. */
  bodyBytesMax: number;
  /** At a time; 0: any number, here and below. */
  connectionsMax: number;
  connectionsPerAddressMax: number;
}

const mebibyte = 1024 * 1024;
export const frontEndLimitsDefault = { messageBytesMax: 5 * mebibyte, bodyBytesMax: mebibyte, connectionsMax: 0, connectionsPerAddressMax: 0 };

export interface FrontEndOptions {
  broker: BrokerApi;
  clock: Clock;
  random: Random;
  logger: Logger;
  metrics?: Metrics | undefined;
  host: string;
  /** 0: a free one. */
  port: number;
  limits?: Partial<FrontEndLimits> | undefined;
  /** Web pages that may use the broker, besides its own (`https://console.example`). */
  allowedOrigins?: readonly string[] | undefined;
  /** Names by which a broker that listens on a loopback address is reached, besides `localhost`. */
  allowedHosts?: readonly string[] | undefined;
  /** The console has nothing that changes something. */
  consoleReadOnly?: boolean | undefined;
  /** Encrypted connections, on a port of their own. */
  tls?: TlsOptions | undefined;
  /** Pulsar's binary protocol; undefined: not served. */
  binary?: BinaryOptions | undefined;
  /** Begins a graceful shutdown, for `POST brokers/shutdown`. Without it, that call is refused. */
  shutDown?: (() => void) | undefined;
}

export interface FrontEnd {
  /** `host:port` as bound. */
  readonly address: string;
  readonly port: number;
  /** Of encrypted connections. */
  readonly tlsPort: number | undefined;
  /** The URLs and the listener of the binary protocol. */
  readonly binary: Pick<BinaryFrontEnd, 'urls' | 'server'>;
  /** Open WebSockets. */
  readonly sessionsCount: number;
  /** What listens, without encryption: for whoever cuts connections in a test. */
  readonly server: Server;
  /** No new connections; sockets get a legal close (1001); resolves when all are gone. Idempotent. */
  close(): Promise<void>;
}

const closeGraceMs = 2000;

/** REST and WebSocket on one port, and the binary protocol on another. */
export async function startFrontEnd(options: FrontEndOptions): Promise<FrontEnd> {
  const { broker, clock, random, logger } = options;
  const { gate, clusterName } = broker;
  const limits = { ...frontEndLimitsDefault, ...options.limits };
  const { allowedOrigins = [], allowedHosts = [] } = options;
  const boundAddress = () => (app.server.address() as AddressInfo).address;
  const access = new Access({ brokerId: broker.brokerId, allowedOrigins, allowedHosts, boundAddress });
  const connections = new ConnectionLimits({ ...limits, clock, gate, clusterName, metrics: options.metrics, cutOff: () => broker.cutOff });
  const forwarder = new Forwarder(broker, clock);
  const clients = new ClientConnections(options);
  const parts = { broker, clock, random, logger, forwarder, access, connections, clients };
  const earlier = new EarlierSessions();
  const peers = new Peers(parts, forwarder);
  const publisher = new MessagePublisher({ ...parts, ownerAt: peers.ownersFor(undefined) });
  const presence = new PresenceRooms({ ...parts, peers });
  const peerServer = new PeerServer(parts, earlier, {
    admin: (request) => broker.cluster.serve(request),
    presence: (update) => presence.received(update),
  });
  broker.usePeers({
    call: (brokerId, request) => peers.call(brokerId, 'admin', request).catch(unlessOwnerDead),
    clientCalls: clientCalls(parts),
    probes: httpProbes(broker),
    disconnectClients(reason) {
      webSockets.disconnectAll(reason);
      connections.destroyAll();
    },
  });
  const webSockets = new WebSocketFrontEnd({ ...parts, peers, earlier, presence, limits: webSocketLimits(limits.messageBytesMax) });
  const events = new EventStreams({ ...parts, peers, limits: webSockets.limits });
  const binary = new BinaryFrontEnd({ ...parts, messageBytesMax: limits.messageBytesMax }, connections);
  const settings = { messageBytesMax: limits.messageBytesMax, isConsoleReadOnly: options.consoleReadOnly, shutDown: options.shutDown };
  const app = createHttpServer({
    addRoutes: (routes) => addRoutes(routes, { ...parts, ...settings, publisher, presence, events }, options.metrics),
    ...parts,
    bodyBytesMax: limits.bodyBytesMax,
    memory: broker.memory,
    gate,
    upgrade(request, socket, head) {
      clients.remove(socket);
      const isRelay = request.url === relayPath && options.binary !== undefined;
      if (isRelay) void acceptTunnel(parts, request, socket, (client) => binary.acceptRelayed(socket, client));
      else if (request.url === peerPath) void acceptTunnel(parts, request, socket, () => peerServer.accept(socket));
      else webSockets.upgrade(request, socket, head);
    },
  });
  await app.listen({ host: options.host, port: options.port });
  const tls = options.tls && (await listenWithTls(app.server, { host: options.host, ...options.tls }, { clock, logger }).catch(closeFirst(app)));
  const { address, port } = app.server.address() as AddressInfo;
  let closing: Promise<void> | undefined;
  const close = async () => {
    presence.close();
    events.close();
    const binaryClosed = binary.close();
    const closed = Promise.all([app.close(), tls?.close(), binaryClosed, peerServer.close(closeGraceMs)]);
    // WebSocket and binary sessions call other brokers while they close.
    await Promise.all([webSockets.close(closeGraceMs), within(clock, closeGraceMs, binaryClosed)]);
    forwarder.close();
    await peers.close();
    const force = clock.after(closeGraceMs, () => app.server.closeAllConnections());
    await closed;
    force.cancel();
  };
  if (options.binary !== undefined) await binary.listen(options.host, options.binary).catch(closeFirst({ close }));
  return {
    address: address.includes(':') ? `[${address}]:${port}` : `${address}:${port}`,
    port,
    tlsPort: tls?.port,
    binary,
    server: app.server,
    get sessionsCount() {
      return webSockets.sessionsCount;
    },
    close: () => {
      closing ??= close();
      return closing;
    },
  };
}

/** What has begun to listen must not outlive a start that fails. */
function closeFirst(app: { close(): Promise<unknown> }): (error: unknown) => Promise<never> {
  return async (error) => {
    await app.close();
    throw error;
  };
}
