import { badArgument } from '../base/errors.ts';
import { checkOptions } from '../base/options.ts';
import { Tracing } from '../base/tracing.ts';
import type { ClientOptions, CloseResult } from '../base/types.ts';
import { JointTimer } from './joint-timer.ts';
import { Multiplexer } from './multiplexer.ts';
import type { SharedSocket } from './shared-socket.ts';
import { TokenSource } from './token-source.ts';

/** After these a page's network may be another one, or back, or the browser has put the page aside. */
const pageEvents = ['online', 'visibilitychange', 'resume', 'pagehide', 'pageshow'];
/** For so long after a failure other brokers are tried first. */
const avoidedMs = 10_000;

type PageEvent = { readonly type: string; readonly persisted?: boolean };
type Listen = (name: string, listener: (event: PageEvent) => void, isCapturing: boolean) => void;
const page = globalThis as { addEventListener?: Listen; removeEventListener?: Listen; document?: { hidden: boolean } };

interface Closable {
  close(options?: { timeoutMs?: number }): Promise<unknown>;
}

export interface Worker extends Closable {
  close(options?: { timeoutMs?: number }): Promise<CloseResult>;
  /** The turn of its oldest running handler. */
  oldestTurn(): number;
  /** Ends `run`, and the loops that began before this turn, and waits for their handlers. */
  drain(beforeTurn: number, timeoutMs: number | undefined): Promise<void>;
}

/** The brokers that a client knows of, how it shows who it is, and its limits: what all its parts share. */
export class Brokers {
  readonly urls: readonly string[];
  readonly timeoutMs: number;
  readonly connectTimeoutMs: number;
  readonly options: ClientOptions;
  readonly tracing: Tracing | undefined;
  /** What is closed with the client, in this order, because handlers may still read and send. */
  readonly consumers = new Set<Worker>();
  readonly receiving = new Set<Closable>();
  readonly sending = new Set<Closable>();
  closesCount = 0;
  /** Whom the last token of any connection was for, if it was a user token. */
  tokenUser: string | undefined;
  /** The user has left the page, which the browser keeps for its back button. */
  isPageCached = false;
  /** Counts the messages that consumers have handed out. */
  turnsCount = 0;
  readonly tokens: TokenSource;
  /** All that are not gone yet. */
  readonly sockets = new Set<SharedSocket>();
  readonly retries = new JointTimer();
  /** They also go out with a ping, which costs the broker a read anyway. */
  readonly readerAcks = new JointTimer();
  #multiplexer: Multiplexer | undefined;
  #connectionsCount = 0;
  readonly #failedAtMs = new Map<string, number>();

  constructor(options: ClientOptions) {
    checkOptions('client', options);
    const given = typeof options.url === 'string' ? [options.url] : (options.url ?? []);
    for (const url of given.length === 0 ? [''] : given) {
      if (!/^https?:\/\/[^/]/.test(url) || URL.canParse?.(url) === false) throw badArgument(`"${url}" is not a broker URL: use http://HOST:PORT`);
    }
    this.options = options;
    this.tracing = options.openTelemetry === undefined ? undefined : new Tracing(options.openTelemetry);
    this.urls = given.map((url) => url.trim().replace(/\/+$/, ''));
    this.timeoutMs = options.timeoutMs ?? 30_000;
    this.connectTimeoutMs = options.connectTimeoutMs ?? 5_000;
    this.tokens = new TokenSource(options.token, this.timeoutMs, (user) => this.#userSeen(user));
  }

  /** From this moment on, no handle acts in another user's name. */
  #userSeen(user: string): void {
    if (user !== (this.tokenUser ?? user)) this.tokens.forget();
    this.tokenUser = user;
    for (const socket of this.sockets) socket.closeUnlessOf(user);
  }

  /** For a new connection, which calls {@link leave} at its end. */
  join(): Multiplexer {
    if (this.#connectionsCount++ === 0) for (const name of pageEvents) page.addEventListener?.(name, this.#pageChanged, true);
    if (this.options.isMultiplexed === false) this.#multiplexer = undefined;
    this.#multiplexer ??= new Multiplexer(this);
    return this.#multiplexer;
  }

  leave(): void {
    if (--this.#connectionsCount > 0) return;
    for (const name of pageEvents) page.removeEventListener?.(name, this.#pageChanged, true);
    this.isPageCached = false;
  }

  /** A browser answers the pings of a cached page's sockets, so its user would stay present, and its consumers would keep their messages. */
  readonly #pageChanged = ({ type, persisted }: PageEvent): void => {
    if (persisted) this.isPageCached = type === 'pagehide';
    for (const socket of this.sockets) {
      if (this.isPageCached) socket.close('the page is cached');
      else socket.check();
    }
    if (!this.isPageCached) this.retries.run();
    // Another user may have signed in, in another tab.
    if (type === 'visibilitychange' && this.tokenUser !== undefined && !page.document?.hidden) this.tokens.request().catch(() => {});
  };

  /** Any one that did not fail lately, else the one whose failure is the longest ago. */
  next(): string {
    const nowMs = performance.now();
    const failedAtMs = (url: string) => this.#failedAtMs.get(url) ?? Number.NEGATIVE_INFINITY;
    const good = this.urls.filter((url) => nowMs - failedAtMs(url) > avoidedMs);
    if (good.length > 0) return good[Math.floor(Math.random() * good.length)] as string;
    return this.urls.reduce((oldest, url) => (failedAtMs(url) < failedAtMs(oldest) ? url : oldest));
  }

  failed(url: string): void {
    this.#failedAtMs.set(url, performance.now());
  }

  worked(url: string): void {
    this.#failedAtMs.delete(url);
  }
}
