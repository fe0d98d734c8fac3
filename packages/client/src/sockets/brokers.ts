import { badArgument } from '../base/errors.js';
import { checkOptions } from '../base/options.js';
import { Tracing } from '../base/tracing.js';
import type { ClientOptions } from '../base/types.js';
import { Multiplexer } from './multiplexer.js';
import { openSocket, type Socket, type SocketOptions } from './socket.js';

/** For so long after a failure other brokers are tried first. */
const avoidedMs = 10_000;

interface Closable {
  close(options?: { timeoutMs?: number }): Promise<void>;
}

/** The brokers that a client knows of, how it shows who it is, and its limits: what all its parts share. */
export class Brokers {
  readonly urls: readonly string[];
  readonly timeoutMs: number;
  readonly connectTimeoutMs: number;
  readonly options: ClientOptions;
  readonly tracing: Tracing | undefined;
  /** What is to be closed with the client: first those that receive, as their handlers may still want to send. */
  readonly receiving = new Set<Closable>();
  readonly sending = new Set<Closable>();
  readonly multiplexer: Multiplexer;
  /** The broker for sockets, until it fails. */
  #chosenUrl: string | undefined;
  readonly #failedAtMs = new Map<string, number>();

  constructor(options: ClientOptions) {
    checkOptions('client', options);
    const given = typeof options.url === 'string' ? [options.url] : (options.url ?? []);
    for (const url of given.length === 0 ? [''] : given) {
      if (!/^https?:\/\/[^/]/.test(url)) throw badArgument(`"${url}" is not a broker URL: use http://HOST:PORT`);
    }
    this.options = options;
    this.tracing = options.openTelemetry === undefined ? undefined : new Tracing(options.openTelemetry);
    this.urls = given.map((url) => url.replace(/\/+$/, ''));
    this.multiplexer = new Multiplexer(this.hasNewTokens ? () => this.token() : undefined);
    this.timeoutMs = options.timeoutMs ?? 30_000;
    this.connectTimeoutMs = options.connectTimeoutMs ?? 5_000;
  }

  /** Whether the next call for a token may bring another one. */
  get hasNewTokens(): boolean {
    return typeof this.options.token === 'function';
  }

  async token(): Promise<string | undefined> {
    const { token } = this.options;
    return typeof token === 'function' ? await token() : token;
  }

  /** Any one that did not fail lately, else the one whose failure is the longest ago. */
  next(): string {
    const nowMs = performance.now();
    const failedAtMs = (url: string) => this.#failedAtMs.get(url) ?? Number.NEGATIVE_INFINITY;
    const good = this.urls.filter((url) => nowMs - failedAtMs(url) > avoidedMs);
    if (good.length > 0) return good[Math.floor(Math.random() * good.length)] as string;
    return this.urls.reduce((oldest, url) => (failedAtMs(url) < failedAtMs(oldest) ? url : oldest));
  }

  /** Sockets go to one broker, so that they can share a connection. One that keeps failing there tries the others. */
  nextForSocket(failuresCount: number): string {
    if (this.options.isMultiplexed === false || failuresCount > 1) return this.next();
    this.#chosenUrl = this.multiplexer.brokerUrl ?? this.#chosenUrl ?? this.next();
    return this.#chosenUrl;
  }

  openSocket(brokerUrl: string, options: SocketOptions): Promise<Socket> {
    return this.options.isMultiplexed === false ? openSocket(options) : this.multiplexer.open(brokerUrl, options);
  }

  failed(url: string): void {
    if (url === this.#chosenUrl) this.#chosenUrl = undefined;
    this.#failedAtMs.set(url, performance.now());
  }

  worked(url: string): void {
    this.#failedAtMs.delete(url);
  }
}
