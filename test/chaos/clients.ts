import { WebSocket } from 'ws';

/** What a black-box client saw: which messages were acknowledged to it, in order. */
export interface Published {
  number: number;
  messageId: string;
  atMs: number;
}

export interface PublisherOptions {
  unansweredMax?: number;
  /** Between an answer and what is sent next. */
  pauseMs?: number;
  /** A message is its number, followed by blanks up to this size. */
  payloadBytes?: number;
}

const silentMsMax = 60_000;

/**
 * It sends pings, because a client that only waits would never notice that its broker's machine has restarted. After a long
 * outage TCP retransmits them only every two minutes, so a silent socket is given up.
 */
function openSocket(url: string): WebSocket {
  const socket = new WebSocket(url, { perMessageDeflate: false, handshakeTimeout: 5_000 });
  let heardMs = performance.now();
  for (const event of ['pong', 'message']) socket.on(event, () => (heardMs = performance.now()));
  const pings = setInterval(() => {
    if (performance.now() - heardMs > silentMsMax) socket.terminate();
    else if (socket.readyState === WebSocket.OPEN) socket.ping();
  }, 5_000).unref();
  return socket.on('close', () => clearInterval(pings));
}

/** Publishes 0, 1, 2, ... with many unanswered, over any of several brokers; goes on with the next broker after a lost socket. Unanswered messages are not sent again. */
export class Publisher {
  readonly published: Published[] = [];
  readonly errors: string[] = [];
  readonly disconnects: string[] = [];
  readonly #urls: readonly string[];
  readonly #options: Required<PublisherOptions>;
  #next: number;
  #unanswered = 0;
  #isStopped = false;
  #socket: WebSocket | undefined;
  #tries = 0;

  constructor(urls: readonly string[], first: number, options: PublisherOptions = {}) {
    this.#urls = urls;
    this.#next = first;
    this.#options = { unansweredMax: 200, pauseMs: 0, payloadBytes: 0, ...options };
    this.#connect();
  }
  get next(): number {
    return this.#next;
  }
  /** The longest time without an acknowledgement since `sinceMs`, the one that still lasts included. */
  longestGapMs(sinceMs: number): number {
    return this.longestGap(sinceMs).ms;
  }
  /** With when it began, to find it in logs. */
  longestGap(sinceMs: number): { ms: number; begunAt: string } {
    let longest = { ms: 0, fromMs: sinceMs };
    let beforeMs = sinceMs;
    for (const atMs of [...this.published.slice(this.#firstSince(sinceMs)).map(({ atMs }) => atMs), performance.now()]) {
      if (atMs - beforeMs > longest.ms) longest = { ms: atMs - beforeMs, fromMs: beforeMs };
      beforeMs = atMs;
    }
    return { ms: longest.ms, begunAt: new Date(performance.timeOrigin + longest.fromMs).toISOString() };
  }
  /** How many were acknowledged since then. */
  countSince(sinceMs: number): number {
    return this.published.length - this.#firstSince(sinceMs);
  }
  #firstSince(sinceMs: number): number {
    let first = this.published.length;
    while (first > 0 && (this.published[first - 1] as Published).atMs >= sinceMs) first--;
    return first;
  }
  stop(): void {
    this.#isStopped = true;
    this.#socket?.terminate();
  }
  #connect(): void {
    if (this.#isStopped) return;
    const url = this.#urls[this.#tries++ % this.#urls.length] as string;
    const socket = openSocket(url);
    this.#socket = socket;
    this.#unanswered = 0;
    socket.on('open', () => this.#fill(socket));
    socket.on('message', (data: Buffer) => this.#answered(socket, data.toString('utf8')));
    let failure = '';
    socket.on('error', (error) => {
      failure = error.message;
    });
    socket.on('close', (code, reason) => {
      if (this.#isStopped) return;
      this.disconnects.push(`${code} ${failure || reason.toString('utf8')}`);
      setTimeout(() => this.#connect(), 50);
    });
  }
  #fill(socket: WebSocket): void {
    while (!this.#isStopped && socket === this.#socket && this.#unanswered < this.#options.unansweredMax) {
      const number = this.#next++;
      this.#unanswered++;
      const payload = Buffer.from(String(number).padEnd(this.#options.payloadBytes)).toString('base64');
      socket.send(JSON.stringify({ payload, context: String(number) }));
    }
  }
  #answered(socket: WebSocket, text: string): void {
    if (socket !== this.#socket) return;
    const answer = JSON.parse(text) as { result: string; context: string; messageId: string; errorMsg?: string };
    this.#unanswered--;
    if (answer.result === 'ok') this.published.push({ number: Number(answer.context), messageId: answer.messageId, atMs: performance.now() });
    else this.errors.push(`${answer.context}: ${answer.result} ${answer.errorMsg}`);
    if (this.#options.pauseMs === 0) setImmediate(() => this.#fill(socket));
    else setTimeout(() => this.#fill(socket), this.#options.pauseMs);
  }
}

/** Receives and acknowledges on a subscription, over any of several brokers; remembers when each acknowledgement was handed to the socket. */
export class Acknowledger {
  readonly ackedAtMs = new Map<number, number>();
  readonly received: number[] = [];
  readonly #urls: readonly string[];
  #socket: WebSocket | undefined;
  #tries = 0;
  #isStopped = false;

  constructor(urls: readonly string[]) {
    this.#urls = urls;
    this.#connect();
  }
  stop(): void {
    this.#isStopped = true;
    this.#socket?.terminate();
  }
  #connect(): void {
    if (this.#isStopped) return;
    const socket = openSocket(this.#urls[this.#tries++ % this.#urls.length] as string);
    this.#socket = socket;
    socket.on('error', () => {});
    socket.on('close', () => setTimeout(() => this.#connect(), 100));
    socket.on('message', (data: Buffer) => {
      const frame = JSON.parse(data.toString('utf8')) as { messageId: string; payload: string };
      const number = Number(Buffer.from(frame.payload, 'base64').toString('utf8'));
      this.received.push(number);
      socket.send(JSON.stringify({ messageId: frame.messageId }));
      this.ackedAtMs.set(number, performance.now());
    });
  }
}
