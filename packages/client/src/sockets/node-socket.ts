import type { Socket } from 'node:net';
import type { ClientOptions } from 'ws';
import type { ClientError } from '../base/errors.ts';
import { foreignResponse, type Refusal, reasonIn } from '../base/refusal.ts';

/** What is used of a browser's `WebSocket`; the package `ws` has it too. */
export interface PlainWebSocket {
  binaryType: string;
  readonly protocol: string;
  /** Handed over, and not sent yet. */
  readonly bufferedAmount: number;
  send(data: string | Uint8Array): void;
  close(code?: number, reason?: string): void;
  /** Only in `ws`: ends it without waiting for the other side. */
  terminate?(): void;
  onopen: (() => void) | null;
  onmessage: ((event: { data: unknown }) => void) | null;
  onclose: ((event: { code: number; reason: string }) => void) | null;
  onerror: ((event: { message?: string; error?: unknown }) => void) | null;
}

/** What Node.js can tell, and a page cannot. */
export interface NodeListener {
  refused(refusal: Refusal | ClientError): void;
  /** Bytes have arrived, perhaps only a part of a message. */
  heard(): void;
}

const refusalLengthMax = 64 * 1024;
const closeMs = 2_000;

/** Returns a function that opens sockets with the package `ws`, which is quicker than Node's own WebSocket and tells why it was refused. */
export async function nodeOpener(): Promise<(url: string, token: string | undefined, listener: NodeListener) => PlainWebSocket> {
  const { WebSocket } = await import('ws');
  if (WebSocket === undefined) throw new Error('its version for browsers was loaded');
  return (url, token, { refused, heard }) => {
    // The types of ws lack closeTimeout.
    const options: ClientOptions & { closeTimeout: number } = {
      headers: token === undefined ? {} : { authorization: `Bearer ${token}` },
      perMessageDeflate: false,
      maxPayload: 256 * 1024 * 1024,
      closeTimeout: closeMs,
      // Masks keep scripts of web pages from fooling caches on the way. Programs need none, and all zeros cost nothing.
      generateMask: (mask) => void mask.fill(0),
    };
    const socket = new WebSocket(url.replace(/^http/, 'ws'), options);
    socket.on('unexpected-response', (_request, response) => {
      let body = '';
      response.setEncoding('utf8');
      response.on('data', (part: string) => {
        body = (body + part).slice(0, refusalLengthMax);
      });
      response.on('close', () => {
        const { statusCode: status = 0 } = response;
        const reason = status >= 400 ? reasonIn(body) : undefined;
        refused(reason === undefined ? foreignResponse(url, status, body) : { status, reason });
      });
    });
    const plain = socket as unknown as PlainWebSocket;
    socket.once('upgrade', ({ socket: tcp }) => {
      writeOncePerTurn(plain, tcp);
      socket.once('open', () => tcp.on('data', heard));
    });
    return plain;
  };
}

function writeOncePerTurn(plain: PlainWebSocket, tcp: Socket): void {
  const send = plain.send.bind(plain);
  const uncork = (): void => tcp.uncork();
  plain.send = (data) => {
    if (tcp.writableCorked === 0) {
      tcp.cork();
      process.nextTick(uncork);
    }
    send(data);
  };
}
