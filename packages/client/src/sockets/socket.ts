import { unreachable } from '../base/errors.js';
import type { Attachment } from '../base/origins.js';
import { refusalOf } from '../base/refusal.js';
import type { WebSocketClass } from '../base/types.js';
import { Attaching } from './attaching.js';
import { Heartbeat } from './heartbeat.js';
import type { Attempt, PlainWebSocket } from './node-socket.js';

export interface Socket {
  send(data: string | Uint8Array): void;
  /** A channel of the client's shared socket, which renews the token for all. */
  readonly isShared?: boolean;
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
  /** A channel to use instead of a new WebSocket. */
  begin?: Attempt | undefined;
  /** Set by those that track origins: the commands to send first. */
  resumeCommands: readonly string[] | undefined;
  /** Before any message. Not called if the broker closes the socket before it has told all origins. */
  opened(socket: Socket, attachment: Attachment | undefined): void;
  message(data: string | Uint8Array): void;
}

/** A socket that opens with it closes at once, and says why: browsers hide why a plain handshake was refused. */
const refusalProtocol = 'daybook.refusal';
/** A broker that chooses it tells the origins of message ids. */
const originsProtocol = 'daybook.origins';
/** The close code of a connection that just ended. */
const abnormal = 1006;
/** The close code of a refusal is this and its HTTP status. */
const refusalCodes = 4000;

/** Opens one WebSocket. Rejects with `REFUSED` and the HTTP status, or with `UNREACHABLE`. */
export async function openSocket(options: SocketOptions): Promise<Socket> {
  const { url, timeoutMs, silentMaxMs, message } = options;
  const attempt = options.begin ?? (await begin(options));
  const { plain } = attempt;
  return await new Promise((resolve, reject) => {
    let closed: (end: SocketEnd) => void = () => undefined;
    let heartbeat: Heartbeat | undefined;
    let attaching: Attaching | undefined;
    const socket: Socket = {
      isShared: options.begin !== undefined,
      send: (data) => plain.send(data),
      close: () => plain.close(1000),
      closed: new Promise((done) => {
        closed = done;
      }),
    };
    const end = (how: SocketEnd) => {
      heartbeat?.stop();
      closed(how);
      if (attaching?.refusal !== undefined) reject(attaching.refusal);
      else if (attaching !== undefined) resolve(socket);
    };
    const fail = (why: string, cause?: unknown) => {
      clearTimeout(timer);
      attempt.refusal().then((refused) => reject(refused ?? unreachable(new URL(url).origin, why, cause)), reject);
    };
    const timer = setTimeout(() => {
      fail(`no response within ${timeoutMs / 1000} s`);
      attempt.cut();
    }, timeoutMs);
    const opened = (attachment: Attachment | undefined) => {
      const early = attaching?.early ?? [];
      attaching = undefined;
      options.opened(socket, attachment);
      resolve(socket);
      for (const data of early) message(data);
    };
    plain.onopen = () => {
      if (plain.protocol === refusalProtocol) return;
      clearTimeout(timer);
      if (!attempt.isWatched) heartbeat = watch(plain, silentMaxMs, end);
      if (plain.protocol !== originsProtocol) return opened(undefined);
      attaching = new Attaching(url);
      for (const command of options.resumeCommands ?? []) plain.send(command);
    };
    plain.onmessage = ({ data }) => {
      if (heartbeat?.hears(data)) return;
      const frame = typeof data === 'string' || data instanceof Uint8Array ? data : new Uint8Array(data as ArrayBuffer);
      if (attaching === undefined) return message(frame);
      const attachment = attaching.received(frame);
      if (attachment !== undefined) opened(attachment);
    };
    plain.onerror = ({ message: why, error }) => fail(why || 'no connection', error);
    plain.onclose = ({ code, reason, isSilent = false }) => {
      if (plain.protocol === refusalProtocol) reject(refusalOf(url, code - refusalCodes, reason));
      end({ code, reason, isSilent });
      fail('closed during the handshake');
    };
  });
}

function watch(plain: PlainWebSocket, silentMaxMs: number, end: (how: SocketEnd) => void): Heartbeat {
  return new Heartbeat(plain, silentMaxMs, () => {
    end({ code: abnormal, reason: 'the heartbeat timed out', isSilent: true });
    // Its own end may take minutes, and nobody waits for that.
    plain.onmessage = null;
    plain.close();
  });
}

async function begin(options: SocketOptions): Promise<Attempt> {
  const given = options.WebSocket ?? (isNode ? undefined : (globalThis as { WebSocket?: WebSocketClass }).WebSocket);
  const Given = given as (new (url: string, protocols: string[]) => PlainWebSocket) | undefined;
  const origins = options.resumeCommands === undefined ? [] : [originsProtocol];
  if (Given === undefined) return await (await import('./node-socket.js')).openInNode(options, origins.length === 0 ? [] : ['daybook', ...origins]);
  const { token } = options;
  // Pages cannot set headers.
  const secret = token === undefined ? [] : [`daybook.token.${token}`];
  const plain = new Given(options.url.replace(/^http/, 'ws'), ['daybook', refusalProtocol, ...origins, ...secret]);
  plain.binaryType = 'arraybuffer';
  return { plain, isWatched: false, refusal: async () => undefined, cut: () => plain.close() };
}

const { process, Bun, Deno } = globalThis as { process?: { versions?: { node?: string } }; Bun?: unknown; Deno?: unknown };
/** Bun and Deno say so too, but have a WebSocket of their own. */
const isNode = process?.versions?.node !== undefined && Bun === undefined && Deno === undefined;
