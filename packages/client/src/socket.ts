import { unreachable } from './errors.js';
import { Heartbeat } from './heartbeat.js';
import { type Attempt, openInNode, type PlainWebSocket } from './node-socket.js';
import { refusalOf } from './refusal.js';
import type { WebSocketClass } from './types.js';

export interface Socket {
  send(data: string | Uint8Array): void;
  /** Sends what was handed over, then says goodbye. */
  close(): void;
  /** Settles when it is over, however that came. */
  readonly closed: Promise<SocketEnd>;
}

export interface SocketEnd {
  readonly code: number;
  readonly reason: string;
  /** Nothing was heard any more. */
  readonly isSilent?: boolean;
}

export interface SocketOptions {
  /** `http://HOST:PORT/ws/v2/...` */
  url: string;
  token: string | undefined;
  /** For the handshake. */
  timeoutMs: number;
  /** After so long without a word from the broker it is over. */
  silentMaxMs: number;
  WebSocket: WebSocketClass | undefined;
  /** Before any message. */
  opened(socket: Socket): void;
  message(data: string | Uint8Array): void;
}

/** A socket that opens with it closes at once, and says why: browsers hide why a plain handshake was refused. */
const refusalProtocol = 'daybook.refusal';
/** The close code of a connection that just ended. */
const abnormal = 1006;
/** The close code of a refusal is this and its HTTP status. */
const refusalCodes = 4000;

/** Opens one WebSocket. Rejects with `REFUSED` and the HTTP status, or with `UNREACHABLE`. */
export async function openSocket(options: SocketOptions): Promise<Socket> {
  const { url, timeoutMs, silentMaxMs, message } = options;
  const attempt = await begin(options);
  const { plain } = attempt;
  return await new Promise((resolve, reject) => {
    let closed: (end: SocketEnd) => void = () => undefined;
    let heartbeat: Heartbeat | undefined;
    const socket: Socket = {
      send: (data) => plain.send(data),
      close: () => plain.close(1000),
      closed: new Promise((done) => {
        closed = done;
      }),
    };
    const end = (how: SocketEnd) => {
      heartbeat?.stop();
      closed(how);
    };
    const fail = (why: string, cause?: unknown) => {
      clearTimeout(timer);
      attempt.refusal().then((refused) => reject(refused ?? unreachable(new URL(url).origin, why, cause)), reject);
    };
    const timer = setTimeout(() => {
      fail(`no response within ${timeoutMs / 1000} s`);
      attempt.cut();
    }, timeoutMs);
    plain.onopen = () => {
      if (plain.protocol === refusalProtocol) return;
      clearTimeout(timer);
      if (!attempt.isWatched) {
        heartbeat = new Heartbeat(plain, silentMaxMs, () => {
          end({ code: abnormal, reason: 'the heartbeat timed out', isSilent: true });
          // Its own end may take minutes, and nobody waits for that.
          plain.onmessage = null;
          plain.close();
        });
      }
      options.opened(socket);
      resolve(socket);
    };
    plain.onmessage = ({ data }) => {
      if (heartbeat?.hears(data)) return;
      message(typeof data === 'string' || data instanceof Uint8Array ? data : new Uint8Array(data as ArrayBuffer));
    };
    plain.onerror = ({ message: why, error }) => fail(why || 'no connection', error);
    plain.onclose = ({ code, reason }) => {
      if (plain.protocol === refusalProtocol) reject(refusalOf(url, code - refusalCodes, reason));
      fail('closed during the handshake');
      end({ code, reason });
    };
  });
}

async function begin(options: SocketOptions): Promise<Attempt> {
  const given = options.WebSocket ?? (isNode ? undefined : (globalThis as { WebSocket?: WebSocketClass }).WebSocket);
  const Given = given as (new (url: string, protocols: string[]) => PlainWebSocket) | undefined;
  if (Given === undefined) return await openInNode(options);
  const { token } = options;
  // Pages cannot set headers.
  const secret = token === undefined ? [] : [`daybook.token.${token}`];
  const plain = new Given(options.url.replace(/^http/, 'ws'), ['daybook', refusalProtocol, ...secret]);
  plain.binaryType = 'arraybuffer';
  return { plain, isWatched: false, refusal: async () => undefined, cut: () => plain.close() };
}

const { process, Bun, Deno } = globalThis as { process?: { versions?: { node?: string } }; Bun?: unknown; Deno?: unknown };
/** Bun and Deno say so too, but have a WebSocket of their own. */
const isNode = process?.versions?.node !== undefined && Bun === undefined && Deno === undefined;
