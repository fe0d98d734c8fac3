import type { ClientOptions } from '../base/types.ts';
import type { Channel, ChannelUser } from './channel.ts';
import type { JointTimer } from './joint-timer.ts';
import { SharedSocket } from './shared-socket.ts';
import type { TokenSource } from './token-source.ts';

/** How long a broker has to answer a ping. */
const answerMsMin = 5_000;
const answerMsMax = 160_000;
/** Each silence doubles that time for this long, because the answer may have been behind a large message on a slow link. */
const silenceRememberedMs = 300_000;

export function randomName(): string {
  return Array.from(crypto.getRandomValues(new Uint8Array(12)), (byte) => byte.toString(16).padStart(2, '0')).join('');
}

/** What the multiplexers of a client share. */
export interface MultiplexerHost {
  readonly urls: readonly string[];
  readonly options: ClientOptions;
  readonly tokens: TokenSource;
  readonly sockets: Set<SharedSocket>;
  readonly readerAcks: JointTimer;
  next(): string;
  failed(url: string): void;
}

/** Opens channels on one socket for each broker, and keeps them with one broker while that works. */
export class Multiplexer {
  readonly #brokers: MultiplexerHost;
  readonly #sockets = new Map<string, SharedSocket>();
  /** By these the broker knows that a socket replaces an earlier one, which it may still take for alive. */
  readonly #key = randomName();
  #number = 0;
  /** The broker for new sockets, until it fails. */
  #chosenUrl: string | undefined;
  #answerMs = answerMsMin;
  #silentAtMs = Number.NEGATIVE_INFINITY;

  constructor(brokers: MultiplexerHost) {
    this.#brokers = brokers;
  }

  /** A channel that keeps failing on the client's socket tries the other brokers. */
  nextUrl(failuresCount: number): string {
    const [connectedUrl] = this.#sockets.keys();
    if (connectedUrl !== undefined && failuresCount <= 1) return connectedUrl;
    this.#chosenUrl ??= this.#brokers.next();
    return this.#chosenUrl;
  }

  failed(url: string): void {
    if (url === this.#chosenUrl) this.#chosenUrl = undefined;
    this.#brokers.failed(url);
  }

  /** `handshakeMs` applies if there is no socket yet. */
  channel(url: string, token: string | undefined, handshakeMs: number, user: ChannelUser): Channel {
    return (this.#sockets.get(url) ?? this.#connect(url, token, handshakeMs)).channel(token, user);
  }

  #connect(url: string, token: string | undefined, timeoutMs: number): SharedSocket {
    const { tokens, options, urls, sockets, readerAcks } = this.#brokers;
    const answerMs = (): number => (performance.now() - this.#silentAtMs < silenceRememberedMs ? this.#answerMs : answerMsMin);
    const socket: SharedSocket = new SharedSocket({
      // Two addresses may lead to the same broker.
      url: `${url}/ws/v2/multiplex?version=2&session=${this.#key}${urls.indexOf(url)}.${this.#number++}`,
      token,
      tokens,
      timeoutMs,
      answerMs,
      WebSocket: options.WebSocket,
      pinging: readerAcks.run,
      retired: () => this.#sockets.delete(url),
      ended: (ending) => {
        sockets.delete(socket);
        if (!('isSilent' in ending)) return;
        this.#answerMs = Math.min(answerMsMax, 2 * answerMs());
        this.#silentAtMs = performance.now();
      },
    });
    sockets.add(socket);
    this.#sockets.set(url, socket);
    return socket;
  }
}
