import type { WebSocket } from 'ws';
import type { ClientError } from '../base/errors.js';
import { foreignResponse, reasonIn, refusalOf } from '../base/refusal.js';

/** What is used of a browser's `WebSocket`; the package `ws` has it too. */
export interface PlainWebSocket {
  binaryType: string;
  readonly protocol: string;
  readonly readyState: number;
  /** Handed over, and not sent yet. */
  readonly bufferedAmount: number;
  send(data: string | Uint8Array): void;
  close(code?: number, reason?: string): void;
  onopen: (() => void) | null;
  onmessage: ((event: { data: unknown }) => void) | null;
  onclose: ((event: { code: number; reason: string; isSilent?: boolean }) => void) | null;
  onerror: ((event: { message?: string; error?: unknown }) => void) | null;
}

/** A socket that is being opened, and how to find out why it was refused. */
export interface Attempt {
  readonly plain: PlainWebSocket;
  refusal(): Promise<ClientError | undefined>;
  /** Notices by itself when the network is gone. */
  readonly isWatched: boolean;
  /** Ends it without waiting for the other side. */
  cut(): void;
}

const refusalLengthMax = 64 * 1024;
const closeMs = 2_000;
const pingMs = 3_000;
const silentMaxMs = 8_000;

/** With the package `ws`, which is quicker than Node's own WebSocket and tells why it was refused. */
export async function openInNode(options: { url: string; token: string | undefined; timeoutMs: number }, protocols: string[]): Promise<Attempt> {
  const { url, token, timeoutMs } = options;
  const { WebSocket } = await import('ws');
  const socket = new WebSocket(url.replace(/^http/, 'ws'), protocols, {
    headers: token === undefined ? {} : { authorization: `Bearer ${token}` },
    ...{ perMessageDeflate: false, handshakeTimeout: timeoutMs, maxPayload: 256 * 1024 * 1024, closeTimeout: closeMs },
    // Masks keep scripts of web pages from fooling caches on the way. Programs need none, and all zeros cost nothing.
    generateMask: (mask) => void mask.fill(0),
  });
  let refused: Promise<ClientError> | undefined;
  socket.on('unexpected-response', (_request, response) => {
    refused = new Promise((resolve) => {
      let body = '';
      response.setEncoding('utf8');
      response.on('data', (part: string) => {
        body = (body + part).slice(0, refusalLengthMax);
      });
      response.on('close', () => {
        const { statusCode: status = 0 } = response;
        const reason = status >= 400 ? reasonIn(body) : undefined;
        resolve(reason === undefined ? foreignResponse(url, status, body) : refusalOf(url, status, reason));
      });
    });
    socket.emit('error', new Error('refused'));
    void refused.then(() => socket.terminate());
  });
  endWhenDead(socket);
  return { plain: socket as unknown as PlainWebSocket, isWatched: true, refusal: async () => await refused, cut: () => socket.terminate() };
}

/** A broker answers pings at once. While a large message is on its way over a slow network, what is left of it shows that something moves. */
function endWhenDead(socket: WebSocket): void {
  let aliveMs = performance.now();
  let before = '';
  socket.once('upgrade', ({ socket: tcp }) => {
    const look = () => {
      // Node's own time-outs go by the same number.
      const { writeQueueSize } = (tcp as { _handle?: { writeQueueSize?: number } })._handle ?? {};
      const now = `${tcp.bytesRead} ${writeQueueSize}`;
      if (now !== before) aliveMs = performance.now();
      before = now;
      if (performance.now() - aliveMs > silentMaxMs) socket.terminate();
      else if (socket.readyState === socket.OPEN) socket.ping();
    };
    // After what has arrived was read: this process may have been busy.
    const timer = setInterval(() => setImmediate(look), pingMs);
    socket.once('close', () => clearInterval(timer));
  });
}
