import type { ClientError } from '../base/errors.js';
import { refusalOf } from '../base/refusal.js';
import type { Attempt, PlainWebSocket } from './node-socket.js';
import type { Socket, SocketEnd } from './socket.js';

/** How much a channel may have sent that the broker has not processed. */
const windowBytes = 2 * 1024 * 1024;
const closeMs = 2_000;
const encoder = /* @__PURE__ */ new TextEncoder();

/** A broker's frame about a channel. */
export interface ChannelNotice {
  readonly opened?: number;
  readonly origins?: boolean;
  readonly refused?: number;
  readonly status?: number;
  readonly close?: number;
  readonly code?: number;
  readonly reason?: string;
  readonly credit?: number;
  readonly bytes?: number;
}

/** One channel of a shared socket. It behaves like a WebSocket of its own. */
export class Channel implements PlainWebSocket, Attempt {
  readonly plain = this;
  readonly isWatched = true;
  readonly bufferedAmount = 0;
  readonly readyState = 1;
  binaryType = '';
  protocol = '';
  onopen: PlainWebSocket['onopen'] = null;
  onmessage: PlainWebSocket['onmessage'] = null;
  onclose: PlainWebSocket['onclose'] = null;
  onerror = null;
  readonly #socket: Pick<Socket, 'send'>;
  readonly #id: number;
  readonly #url: string;
  readonly #gone: () => void;
  /** What waits for credit. Null stands for the close. */
  readonly #waiting: (string | Uint8Array | null)[] = [];
  #creditBytes = windowBytes;
  #refusal: ClientError | undefined;
  #closeTimer: ReturnType<typeof setTimeout> | undefined;
  #isEnded = false;

  constructor(socket: Pick<Socket, 'send'>, id: number, url: string, gone: () => void) {
    this.#socket = socket;
    this.#id = id;
    this.#url = url;
    this.#gone = gone;
  }

  send(data: string | Uint8Array): void {
    if (this.#isEnded || this.#closeTimer !== undefined) return;
    this.#waiting.push(data);
    this.#flush();
  }

  close(): void {
    if (this.#isEnded || this.#closeTimer !== undefined) return;
    this.#closeTimer = setTimeout(() => this.cut(), closeMs);
    this.#waiting.push(null);
    this.#flush();
  }

  cut(): void {
    if (!this.#isEnded) this.#socket.send(`{"abort":${this.#id}}`);
    this.end({ code: 1006, reason: '' });
  }

  async refusal(): Promise<ClientError | undefined> {
    return this.#refusal;
  }

  notified({ opened, origins, refused, status = 0, close, code = 1006, reason = '', bytes = 0 }: ChannelNotice): void {
    if (refused !== undefined) this.#refusal = refusalOf(this.#url, status, reason);
    if (opened !== undefined) {
      this.protocol = origins ? 'daybook.origins' : 'daybook';
      this.onopen?.();
    } else if ((refused ?? close) !== undefined) this.end({ code, reason });
    else this.#creditBytes += bytes;
    this.#flush();
  }

  end(how: SocketEnd): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.#waiting.length = 0;
    clearTimeout(this.#closeTimer);
    this.onclose?.(how);
    this.#gone();
  }

  #flush(): void {
    let count = 0;
    for (const data of this.#waiting) {
      if (data !== null && this.#creditBytes <= 0) break;
      count++;
      this.#socket.send(data === null ? `{"close":${this.#id}}` : this.#framed(data));
    }
    this.#waiting.splice(0, count);
  }

  #framed(data: string | Uint8Array): string | Uint8Array {
    if (typeof data === 'string') {
      this.#creditBytes -= /^[ -~]*$/.test(data) ? data.length : encoder.encode(data).length;
      return `${data}#${this.#id}`;
    }
    this.#creditBytes -= data.length;
    const frame = new Uint8Array(data.length + 4);
    frame.set(data);
    new DataView(frame.buffer).setUint32(data.length, this.#id);
    return frame;
  }
}
