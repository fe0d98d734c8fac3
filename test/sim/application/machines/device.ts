import { setMaxListeners } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import type { Client, ClientOptions } from '@daybook/client';
import type { Timer } from '@daybook/runtime';
import { SimClock, type SimRandom } from '@daybook/runtime/sim';
import { WebSocket } from 'ws';
import { loadClient } from './load-client.ts';
import type { Host, Link, Network, SimSocket } from './network.ts';
import { withTopicDomain } from './topic-domain.ts';

/** The library `ws` would otherwise end a socket by a real timer. */
const neverMs = 2 ** 31 - 1;

/** Chrome runs the timers of a hidden tab once a minute. */
const hiddenTickMs = 60_000;

interface PageTask {
  readonly run: () => void;
  readonly isTimer: boolean;
}

/** One run of a program that uses Daybook: a Node.js process or a browser tab, with a client library of its own. */
export class Device implements Host {
  readonly name: string;
  readonly address: string;
  /** It is paused while the device sleeps, and stopped once that has died. */
  readonly clock: SimClock;
  readonly library: ReturnType<typeof loadClient>;
  /** Resolves when the device has been killed. Its pending calls never end. */
  readonly died: Promise<void>;
  /** The topics that its clients name with `topic://`. */
  topicDomainNames: readonly string[] = [];
  link: Link | undefined;
  /** It delays the timers that become due from now on. */
  isHidden: boolean = false;
  /** The arguments of each call of `console.error`. */
  readonly loggedErrors: unknown[][] = [];
  /** A browser's class; undefined in Node.js. */
  readonly WebSocket: (new (url: string, protocols: string[]) => WebSocket) | undefined;
  readonly #network: Network;
  readonly #urls: readonly string[];
  readonly #random: SimRandom;
  readonly #page: EventTarget = new EventTarget();
  readonly #webSockets: WebSocket[] = [];
  /** What waits for a frozen page. */
  #held: PageTask[] | undefined;
  readonly #timers: Set<object> = new Set();
  #listenersCount: number = 0;
  #die: () => void = () => {};
  #sleptMs: number = 0;
  #asleepSinceMs: number | undefined;

  constructor(network: Network, urls: readonly string[], { name, address, isBrowser }: { name: string; address: string; isBrowser: boolean }) {
    this.name = name;
    this.address = address;
    this.clock = new SimClock(network.queue, { name });
    this.#network = network;
    this.#urls = urls;
    setMaxListeners(0, this.#page);
    this.#random = network.queue.random.fork(name);
    this.died = new Promise((resolve) => {
      this.#die = resolve;
    });
    const networkGlobals = this.#networkGlobals(isBrowser);
    this.WebSocket = networkGlobals.WebSocket;
    this.library = loadClient({ ...this.#timeGlobals(), ...this.#randomGlobals(), ...networkGlobals });
  }

  get isAlive(): boolean {
    return this.clock.state !== 'stopped';
  }

  /** What its program still holds. */
  get leftovers(): { timers: number; sockets: number; listeners: number } {
    const sockets = this.#webSockets.filter(({ readyState }) => readyState < WebSocket.CLOSING).length;
    return { timers: this.#timers.size, sockets, listeners: this.#listenersCount };
  }

  /** A client that knows all brokers. */
  client(options: Omit<ClientOptions, 'url'>): Client {
    const all = { url: [...this.#urls], ...options };
    const create = (given: ClientOptions): Client => new this.library.Client(given);
    return this.topicDomainNames.length === 0 ? create(all) : withTopicDomain(this.topicDomainNames, all, create);
  }

  connect(address: string, port: number): SimSocket {
    return this.#network.connect(this, address, port);
  }

  /** A socket without the client library. */
  webSocket(url: string, token: string): WebSocket {
    const options = { createConnection: this.#connectFor, closeTimeout: neverMs, perMessageDeflate: false };
    const socket = new WebSocket(url, { ...options, headers: { authorization: `Bearer ${token}` } });
    this.#webSockets.push(socket);
    return socket;
  }

  /** Resolves with the head of the response. */
  request(url: string, { method = 'GET', headers, body, signal }: RequestInit = {}): Promise<IncomingMessage> {
    const options = { method, headers: Object.fromEntries(new Headers(headers)), signal: signal ?? undefined, createConnection: this.#connectFor };
    return new Promise((resolve, reject) => {
      request(url, options, resolve)
        .on('error', reject)
        .end(body ?? undefined);
    });
  }

  readonly fetch = async (url: string | URL, init: RequestInit = {}): Promise<Response> => {
    try {
      const response = await this.request(String(url), init);
      const { statusCode: status = 500 } = response;
      const headers = response.headers as Record<string, string>;
      const isStream = headers['content-type']?.startsWith('text/event-stream');
      const body = isStream ? (Readable.toWeb(response) as ReadableStream) : await buffer(response);
      return new Response(status === 204 || status === 304 ? null : body, { status, headers });
    } catch (cause) {
      throw init.signal?.aborted ? init.signal.reason : new TypeError('fetch failed', { cause });
    }
  };

  /** Its timers and its `performance.now()` stand still, as those of a suspended laptop do. */
  sleep(): void {
    if (this.clock.state !== 'running') return;
    this.#asleepSinceMs = this.clock.monoMs();
    this.clock.pause();
  }

  wake(): void {
    this.#sleptMs += this.clock.monoMs() - (this.#asleepSinceMs ?? this.clock.monoMs());
    this.#asleepSinceMs = undefined;
    this.clock.resume();
  }

  /** A browser's page gets an event, such as `pagehide`. */
  dispatch(event: Event): void {
    this.#page.dispatchEvent(event);
  }

  /** The browser closes a page's WebSockets, as it does when the user leaves that page. */
  closePageSockets(): void {
    for (const socket of this.#webSockets) socket.close(1001);
  }

  /**
   * A page in the back/forward cache runs no script until the result is called. The browser still answers the pings of its sockets.
   * With `timersFirst`, the page's timers then run before it hears what has arrived.
   */
  freeze({ timersFirst = false }: { timersFirst?: boolean } = {}): () => void {
    this.#held ??= [];
    return () => {
      const held = this.#held ?? [];
      this.#held = undefined;
      if (timersFirst) held.sort((a, b) => Number(b.isTimer) - Number(a.isTimer));
      for (const { run } of held) this.clock.endOfTurn(run);
    };
  }

  kill(): void {
    this.clock.stop();
    this.#network.killed(this);
    // The real timer of a closing handshake would keep this process alive.
    for (const socket of this.#webSockets) clearTimeout(Reflect.get(socket, '_closeTimer'));
    this.#die();
  }

  readonly #connectFor = ({ host, port }: { host?: unknown; port?: unknown }): never => this.connect(String(host), Number(port)) as never;

  readonly #inPage = (run: () => void, isTimer: boolean = false): void => {
    if (this.#held === undefined) run();
    else this.#held.push({ run, isTimer });
  };

  #setTimeout(task: () => void, delayMs: number): Pick<Timer, 'cancel'> {
    const { clock } = this;
    const run = (): void => this.#inPage(() => this.#timers.delete(handle) && task(), true);
    let timer = clock.after(Math.max(1, delayMs), () => {
      if (this.isHidden) timer = clock.after(Math.ceil(clock.monoMs() / hiddenTickMs) * hiddenTickMs - clock.monoMs(), run);
      else run();
    });
    const handle = {
      cancel: (): void => {
        this.#timers.delete(handle);
        timer.cancel();
      },
    };
    this.#timers.add(handle);
    return handle;
  }

  #timeGlobals(): object {
    const { clock } = this;
    class DeviceDate extends Date {
      static override now(): number {
        return clock.wallMs();
      }

      static override [Symbol.hasInstance](value: unknown): boolean {
        return value instanceof Date;
      }
    }
    return {
      setTimeout: (task: () => void, delayMs: number = 0): object => this.#setTimeout(task, delayMs),
      clearTimeout: (timer: Timer | undefined): void => timer?.cancel(),
      setImmediate: (task: () => void): void => clock.endOfTurn(task),
      performance: { now: (): number => (this.#asleepSinceMs ?? clock.monoMs()) - this.#sleptMs },
      Date: DeviceDate,
      console: { error: (...values: unknown[]): number => this.loggedErrors.push(values) },
    };
  }

  #randomGlobals(): object {
    const random = this.#random;
    const getRandomValues = (bytes: Uint8Array): Uint8Array => {
      bytes.set(random.bytes(bytes.length));
      return bytes;
    };
    const randomUUID = (): string => Buffer.from(random.bytes(16)).toString('hex');
    const deviceMath = Object.create(Math, { random: { value: (): number => random.fraction() } });
    return { Math: deviceMath, crypto: { getRandomValues, randomUUID, subtle: crypto.subtle } };
  }

  #networkGlobals(isBrowser: boolean): { readonly WebSocket?: Device['WebSocket']; readonly [name: string]: unknown } {
    const simulated = { createConnection: this.#connectFor, closeTimeout: neverMs, perMessageDeflate: false };
    const webSockets = this.#webSockets;
    const inPage = this.#inPage;
    class NodeWebSocket extends WebSocket {
      constructor(url: string, options: object) {
        super(url, { ...options, ...simulated });
        webSockets.push(this);
      }
    }
    class PageWebSocket extends WebSocket {
      constructor(url: string, protocols: string[]) {
        super(url, protocols, simulated);
        // A page cannot end a socket without the closing handshake.
        Object.assign(this, { terminate: undefined });
        webSockets.push(this);
      }

      override emit(name: string, ...values: unknown[]): boolean {
        inPage(() => super.emit(name, ...values));
        return true;
      }
    }
    if (!isBrowser) return { fetch: this.fetch, NodeWebSocket, process: { versions: { node: '26' } } };
    const page = this.#page;
    return {
      fetch: this.fetch,
      WebSocket: PageWebSocket,
      addEventListener: (...args: Parameters<EventTarget['addEventListener']>): void => {
        this.#listenersCount++;
        page.addEventListener(...args);
      },
      removeEventListener: (...args: Parameters<EventTarget['removeEventListener']>): void => {
        this.#listenersCount--;
        page.removeEventListener(...args);
      },
    };
  }
}
