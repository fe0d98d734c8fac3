import type { ClientError } from '../base/errors.js';
import { refusalOf } from '../base/refusal.js';
import { SharedSocket } from './shared-socket.js';
import { openSocket, type Socket, type SocketOptions } from './socket.js';

/** Opens the sockets of a client as channels of one connection. */
export class Multiplexer {
  readonly #nextToken: (() => Promise<string | undefined>) | undefined;
  readonly #sockets = new Map<string, SharedSocket>();
  readonly #closing = new Set<Promise<void>>();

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
    const shared = this.#sharedSocket(brokerUrl, options);
    const channel = await shared.channel(brokerUrl, options).catch((error: ClientError) => {
      // The refusal names the caller's path instead of the shared one.
      const { code, status = 0, message } = error;
      throw code === 'REFUSED' ? refusalOf(options.url, status, message.slice(message.indexOf(': ') + 2)) : error;
    });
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
}
