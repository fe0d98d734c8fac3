import { setMaxListeners } from 'node:events';
import { SimRandom } from '@daybook/runtime/sim';

/** What the model's sockets are connected to. */
export interface Endpoint {
  /** Returns the handler of the client's frames, or the status of a refusal. */
  accept(url: URL, token: string | undefined, peer: Peer): ((data: string | Uint8Array) => void) | number;
}

/** The broker's end of a socket. */
export interface Peer {
  send(data: string | Uint8Array): void;
  close(code: number, reason: string): void;
  isClosed: boolean;
}

interface Event {
  atMs: number;
  readonly task: () => void;
  /** A timer or socket event of the page, or something outside it. */
  readonly kind: 'timer' | 'socket' | 'world';
}

/** Chrome runs the timers of a hidden tab once a minute. */
const hiddenTickMs = 60_000;
const startMs = Date.UTC(2027, 0, 1);
const turn = () => new Promise((resolve) => setImmediate(resolve));

/**
 * A page, its clock and its network in simulated time. It replaces the global timers, clocks and random numbers until `restore`, and
 * has a `WebSocket` class for the client.
 */
export class NetworkModel {
  readonly random: SimRandom;
  nowMs = 0;
  /** How far the device's clock is ahead. */
  clockErrorMs = 0;
  latencyMs = 20;
  bytesPerSecond = 1_000_000;
  /** What happens to new connections. */
  reach: 'up' | 'refusing' | 'swallowing' = 'up';
  isHidden = false;
  readonly sockets = new Set<ModelSocket>();
  readonly WebSocket: new (
    url: string,
    protocols: string[],
  ) => ModelSocket;
  readonly #events = new Set<Event>();
  readonly #page = new EventTarget();
  readonly #undo: (() => void)[] = [];
  #frozenUntilMs = 0;
  #listenersCount = 0;

  constructor(seed: number, endpointOf: (model: NetworkModel) => Endpoint) {
    const model = this;
    this.random = new SimRandom(seed);
    setMaxListeners(0, this.#page);
    const endpoint = endpointOf(this);
    this.WebSocket = class extends ModelSocket {
      constructor(url: string, protocols: string[]) {
        super(model, endpoint, url, protocols);
      }
    };
    this.#replace(globalThis, 'setTimeout', (task: () => void, delayMs = 0) => this.after(Math.max(1, delayMs), task, 'timer'));
    this.#replace(globalThis, 'clearTimeout', (event: Event) => this.#events.delete(event));
    this.#replace(performance, 'now', () => this.nowMs);
    this.#replace(Date, 'now', () => Math.floor(this.wallMs + this.clockErrorMs));
    this.#replace(Math, 'random', () => this.random.fraction());
    this.#replace(globalThis, 'addEventListener', (name: string, listener: () => void) => {
      this.#listenersCount++;
      this.#page.addEventListener(name, listener);
    });
    this.#replace(globalThis, 'removeEventListener', (name: string, listener: () => void) => {
      this.#listenersCount--;
      this.#page.removeEventListener(name, listener);
    });
  }

  get wallMs(): number {
    return startMs + this.nowMs;
  }

  /** What the page still holds. */
  get leftovers(): { timers: number; sockets: number; listeners: number } {
    return { timers: [...this.#events].filter(({ kind }) => kind === 'timer').length, sockets: this.sockets.size, listeners: this.#listenersCount };
  }

  restore(): void {
    for (const undo of this.#undo.splice(0)) undo();
  }

  after(delayMs: number, task: () => void, kind: Event['kind'] = 'world'): Event {
    const event = { atMs: this.nowMs + delayMs, task, kind };
    this.#events.add(event);
    return event;
  }

  /** Nothing runs in the page for so long. Afterwards its timers run before it hears what has arrived. */
  freeze(durationMs: number): void {
    this.#frozenUntilMs = Math.max(this.#frozenUntilMs, this.nowMs + durationMs);
  }

  /** Both sides see the open connections end. */
  cut(): void {
    for (const socket of [...this.sockets]) socket.cut();
  }

  /** The open connections carry nothing more, and neither side is told. */
  silence(): void {
    for (const socket of this.sockets) socket.peer.isClosed = socket.isSilent = true;
  }

  tellPage(name: string): void {
    this.after(0, () => this.#page.dispatchEvent(new globalThis.Event(name)), 'socket');
  }

  /** Lets time pass, or only until `isDone`. Returns how much has passed. */
  async run(durationMs: number, isDone = () => false): Promise<number> {
    const begunMs = this.nowMs;
    const endMs = this.nowMs + durationMs;
    for (;;) {
      // The second turn runs what the client has put off to the end of the first.
      await turn().then(turn);
      if (isDone()) return this.nowMs - begunMs;
      let next: Event | undefined;
      for (const event of this.#events) if (next === undefined || this.#dueMs(event) < this.#dueMs(next)) next = event;
      const dueMs = next === undefined ? Number.POSITIVE_INFINITY : this.#dueMs(next);
      this.nowMs = Math.max(this.nowMs, Math.min(endMs, dueMs));
      if (next === undefined || dueMs > endMs) return durationMs;
      this.#events.delete(next);
      next.task();
    }
  }

  #dueMs({ atMs, kind }: Event): number {
    if (kind === 'world') return atMs;
    if (kind === 'timer') return Math.max(this.isHidden ? Math.ceil(atMs / hiddenTickMs) * hiddenTickMs : atMs, this.#frozenUntilMs - 0.001);
    return Math.max(atMs, this.#frozenUntilMs);
  }

  #replace(owner: object, name: string, value: unknown): void {
    const before = Object.getOwnPropertyDescriptor(owner, name);
    Object.defineProperty(owner, name, { value, configurable: true, writable: true });
    this.#undo.push(() => (before === undefined ? Reflect.deleteProperty(owner, name) : Object.defineProperty(owner, name, before)));
  }
}

/** A browser's WebSocket, behind a proxy that buffers everything. */
class ModelSocket {
  readonly bufferedAmount = 0;
  protocol = '';
  isSilent = false;
  onopen?: () => void;
  onmessage?: (event: { data: unknown }) => void;
  onclose?: (event: { code: number; reason: string }) => void;
  readonly peer: Peer;
  readonly #model: NetworkModel;
  /** When each direction has delivered what it has. */
  readonly #freeAtMs = { world: 0, socket: 0 };
  #receive: ((data: string | Uint8Array) => void) | undefined;

  constructor(model: NetworkModel, endpoint: Endpoint, url: string, protocols: string[]) {
    if (protocols.some((name) => !/^[\w.-]+$/.test(name))) throw new SyntaxError('an invalid subprotocol');
    this.#model = model;
    this.peer = {
      isClosed: false,
      send: (data) => this.peer.isClosed || this.#carry('socket', data.length, () => this.onmessage?.({ data })),
      close: (code, reason) => {
        this.peer.isClosed = true;
        this.#carry('socket', 0, () => this.#closed(code, reason));
      },
    };
    model.sockets.add(this);
    this.isSilent = model.reach === 'swallowing';
    const isRefused = model.reach === 'refusing';
    this.#carry('world', 0, () => {
      if (isRefused) return this.peer.close(1006, '');
      const accepted = endpoint.accept(new URL(url), protocols.find((name) => name.startsWith('daybook.token.'))?.slice(14), this.peer);
      this.#carry('socket', 0, () => {
        this.protocol = typeof accepted === 'number' ? 'daybook.refusal' : 'daybook';
        this.onopen?.();
      });
      if (typeof accepted === 'number') this.peer.close(4000 + accepted, 'refused');
      else this.#receive = accepted;
    });
  }

  send(data: string | Uint8Array): void {
    this.#carry('world', data.length, () => this.peer.isClosed || this.#receive?.(data));
  }

  close(): void {
    this.#model.sockets.delete(this);
    this.#carry('world', 0, () => this.peer.close(1000, ''));
  }

  cut(): void {
    this.peer.isClosed = this.isSilent = true;
    this.#model.after(0, () => this.#closed(1006, ''), 'socket');
  }

  #closed(code: number, reason: string): void {
    this.#model.sockets.delete(this);
    this.onclose?.({ code, reason });
  }

  #carry(to: 'world' | 'socket', bytes: number, task: () => void): void {
    const { nowMs, latencyMs, bytesPerSecond } = this.#model;
    this.#freeAtMs[to] = Math.max(this.#freeAtMs[to], nowMs + latencyMs) + 0.01 + (bytes * 1000) / bytesPerSecond;
    this.#model.after(this.#freeAtMs[to] - nowMs, () => this.isSilent || task(), to);
  }
}
