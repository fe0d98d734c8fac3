import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { keepDescriptorReserve } from '@daybook/runtime/internal';
import { rareWarnings } from '@daybook/runtime/real';
import type { Listener } from '../../common/contract/broker.ts';
import type { Caller } from '../../common/contract/topic.ts';
import { callerOf } from '../shared/access.ts';
import type { ConnectionLimits } from '../shared/connection-limits.ts';
import { parseListeners } from '../shared/listeners.ts';
import { TickedSet } from '../shared/ticked-set.ts';
import type { TlsListener, TlsOptions } from '../shared/tls-listener.ts';
import { listenWithTls } from '../shared/tls-listener.ts';
import { BrokerAddresses } from './broker-addresses.ts';
import type { Arrival } from './connection.ts';
import { Connection, drainMs } from './connection.ts';
import type { BinaryParts } from './peer.ts';
import { RelayPaths } from './relay-paths.ts';

export interface BinaryOptions {
  /** 0: a free port. Undefined: no unencrypted listener. */
  readonly port: number | undefined;
  /** Takes a free port if `port` is in use. */
  readonly mayChangePort?: boolean;
  readonly tls?: TlsOptions | undefined;
  /** Each as `name:pulsar://host:port`. */
  readonly advertisedListeners?: readonly string[];
}

const tickMs = 15_000;

/** Serves Pulsar's binary protocol. */
export class BinaryFrontEnd {
  /** Where this broker listens; empty before {@link listen}. */
  urls: Listener = {};
  readonly #parts: BinaryParts;
  readonly #limits: ConnectionLimits;
  readonly #connections: Set<Connection>;
  readonly server = createServer((socket) => this.#accept(socket));
  #tls: TlsListener | undefined;
  #isClosed = false;

  constructor(parts: Omit<BinaryParts, 'holders' | 'addresses' | 'relayPaths'>, limits: ConnectionLimits) {
    this.#parts = {
      ...parts,
      holders: new Map(),
      addresses: new BrokerAddresses(parts.broker),
      relayPaths: new RelayPaths(parts.forwarder, parts.clock),
    };
    this.#limits = limits;
    this.#connections = new TickedSet<Connection>(parts.clock, tickMs, (connection) => connection.tick());
    keepDescriptorReserve(this.server, rareWarnings(parts));
  }

  async listen(host: string, { port, mayChangePort, tls, advertisedListeners = [] }: BinaryOptions): Promise<void> {
    const { broker, logger } = this.#parts;
    const bind = (at: number): Promise<unknown> => once(this.server.listen({ port: at, host, backlog: 4096 }), 'listening');
    if (port !== undefined) {
      await bind(port).catch((error: NodeJS.ErrnoException) => (mayChangePort && error.code === 'EADDRINUSE' ? bind(0) : Promise.reject(error)));
    }
    this.#tls = tls && (await listenWithTls(this.server, { host, ...tls }, this.#parts));
    const urlOf = (scheme: string, at: number | undefined): string | undefined =>
      at === undefined ? undefined : `${scheme}://${broker.brokerId.replace(/\d+$/, String(at))}`;
    this.urls = {
      brokerServiceUrl: urlOf('pulsar', (this.server.address() as AddressInfo | null)?.port),
      brokerServiceUrlTls: urlOf('pulsar+ssl', this.#tls?.port),
    };
    await broker.brokers.advertise({ own: this.urls, listeners: parseListeners(advertisedListeners) });
    logger.info({ ...this.urls }, 'serving the binary protocol');
  }

  /** Takes a client connection that another broker relays. */
  acceptRelayed(socket: Socket, client: Caller): void {
    // A TLS socket would otherwise end its output with its input.
    socket.allowHalfOpen = true;
    this.#add({ socket, client, isRelayed: true, refusal: undefined });
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    const connections = [...this.#connections];
    this.#connections.clear();
    const closed = Promise.all([new Promise((resolve) => this.server.close(resolve)), this.#tls?.close()]);
    const stop = new AbortController();
    const deadline = this.#parts.clock.sleep(drainMs, stop.signal);
    await Promise.all(connections.map((connection) => connection.shutDown(deadline)));
    stop.abort();
    await closed;
  }

  #accept(socket: Socket): void {
    this.#limits.opened(socket);
    this.#add({
      socket,
      client: { ...callerOf(socket, undefined), protocol: 'binary' },
      isRelayed: false,
      refusal: this.#limits.refusalOfClient(socket),
    });
  }

  #add(arrival: Arrival): void {
    if (this.#isClosed) {
      arrival.socket.destroy();
      return;
    }
    const connection = new Connection(this.#parts, arrival);
    this.#connections.add(connection);
    arrival.socket.once('close', () => this.#connections.delete(connection));
  }
}
