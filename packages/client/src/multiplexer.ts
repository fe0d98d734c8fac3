import { ClientError } from './errors.js';
import { refusalOf } from './refusal.js';
import { SharedSocket } from './shared-socket.js';
import { openSocket, type Socket, type SocketOptions } from './socket.js';

/** After this, a broker is asked again whether it can multiplex. */
const olderMs = 60_000;

/** Opens the sockets of a client as channels of one connection, or separately where a broker is too old for that. */
export class Multiplexer {
  readonly #nextToken: (() => Promise<string | undefined>) | undefined;
  readonly #sockets = new Map<string, SharedSocket>();
  readonly #closing = new Set<Promise<void>>();
  readonly #foundOlderMs = new Map<string, number>();

  constructor(nextToken: (() => Promise<string | undefined>) | undefined) {
    this.#nextToken = nextToken;
  }

  /** The broker to which there is a connection, or one is being opened. */
  get brokerUrl(): string | undefined {
    return this.#sockets.keys().next().value;
  }

  /** Resolves when the sockets without channels have closed. */
  closing(): Promise<unknown> {
    return Promise.all(this.#closing);
  }

  /** As {@link openSocket}. */
  async open(brokerUrl: string, options: SocketOptions): Promise<Socket> {
    const isKnownOlder = performance.now() - (this.#foundOlderMs.get(brokerUrl) ?? Number.NEGATIVE_INFINITY) < olderMs;
    if (isKnownOlder && !hasFilter(options)) return openSocket(options);
    const shared = this.#sharedSocket(brokerUrl, options);
    const channel = await shared.channel(brokerUrl, options).catch((error: ClientError) => error);
    if (channel instanceof ClientError) return this.#openOnOlder(brokerUrl, options, channel);
    if (channel !== undefined) return openSocket({ ...options, begin: channel });
    // A token of another role needs a connection of its own.
    return shared.isOver ? this.open(brokerUrl, options) : openSocket(options);
  }

  #sharedSocket(brokerUrl: string, options: SocketOptions): SharedSocket {
    const retired = (): void => {
      this.#sockets.delete(brokerUrl);
      this.#closing.add(shared.closed);
      void shared.closed.then(() => this.#closing.delete(shared.closed));
    };
    const shared: SharedSocket = this.#sockets.get(brokerUrl) ?? new SharedSocket(brokerUrl, options, { nextToken: this.#nextToken, retired });
    this.#sockets.set(brokerUrl, shared);
    return shared;
  }

  /** Browsers do not show why the oldest brokers refuse a handshake. */
  async #openOnOlder(brokerUrl: string, options: SocketOptions, error: ClientError): Promise<Socket> {
    const { status, message, cause } = error;
    const isUnknownPath = status === 404 || status === 400;
    if (!isUnknownPath && (status !== undefined || cause !== undefined || message.includes('no response within'))) {
      throw error.code === 'REFUSED' ? refusalOf(options.url, status as number, message.slice(message.indexOf(': ') + 2)) : error;
    }
    // An older broker would ignore the filter, and send everything.
    if (hasFilter(options)) throw isUnknownPath ? refusalOf(options.url, 412, 'filters need a cluster of release 0.5.0 or later') : error;
    const socket = await openSocket(options);
    if (isUnknownPath) this.#foundOlderMs.set(brokerUrl, performance.now());
    return socket;
  }
}

export function hasFilter({ url }: SocketOptions): boolean {
  return /[?&]filter=/.test(url);
}
