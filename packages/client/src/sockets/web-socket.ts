import { badArgument, type ClientError, unreachable } from '../base/errors.ts';
import type { Refusal } from '../base/refusal.ts';
import type { WebSocketClass } from '../base/types.ts';
import { Heartbeat, type HeartbeatOwner } from './heartbeat.ts';
import type { nodeOpener, PlainWebSocket } from './node-socket.ts';

/** How a socket or channel has ended: with a close code, or before it was open with a refusal or an error. */
export type Ending = { readonly code: number; readonly reason: string; readonly isSilent?: boolean } | Refusal | ClientError;

export interface WebSocketOptions extends Omit<HeartbeatOwner, 'silent'> {
  /** `http://HOST:PORT/ws/v2/...` */
  readonly url: string;
  readonly token: string | undefined;
  /** For the handshake. */
  readonly timeoutMs: number;
  readonly WebSocket: WebSocketClass | undefined;
  opened(): void;
  message(data: string | Uint8Array): void;
  /** Called once, and nothing after it. */
  ended(ending: Ending): void;
}

/** A socket that opens with it closes at once, and says why: browsers hide why a plain handshake was refused. */
const refusalProtocol = 'daybook.refusal';
/** The close code of a refusal is this and its HTTP status. */
const refusalCodes = 4000;
/** The close code of a connection that just ended. */
export const abnormal = 1006;
const closeMs = 2_000;

type Opener = Awaited<ReturnType<typeof nodeOpener>>;

/** Node.js resolves a module anew for each `import`. */
let opener: Promise<Opener | undefined> | undefined;

/** Undefined if the runtime's own class has to serve: `ws` does not load in an ES module bundle, or in Jest's jsdom. */
async function loadOpener(hasOwnClass: boolean): Promise<Opener | undefined> {
  try {
    return await (await import('./node-socket.ts')).nodeOpener();
  } catch (cause) {
    if (hasOwnClass) return undefined;
    throw new Error(`the package ws does not load (${cause}): keep it out of the bundle, or pass the option WebSocket`, { cause });
  }
}

/** One WebSocket on any platform. It ends by itself if its handshake takes too long, or a ping is left unanswered. */
export class WatchedWebSocket {
  /** Set once it is open. */
  heartbeat: Heartbeat | undefined;
  readonly #options: WebSocketOptions;
  #plain: PlainWebSocket | undefined;
  /** For the handshake, or the close. */
  #timer: ReturnType<typeof setTimeout>;
  #isEnded = false;

  constructor(options: WebSocketOptions) {
    this.#options = options;
    this.#timer = setTimeout(() => this.#fail(`no response within ${options.timeoutMs / 1000} s`), options.timeoutMs);
    // No connection was tried, so the cause lies in the runtime or the options.
    this.#begin().catch((cause: Error) => this.#end(badArgument(`a WebSocket cannot be created: ${cause.message}`, { cause })));
  }

  send(data: string | Uint8Array): void {
    if (!this.#isEnded) this.#plain?.send(data);
  }

  /** Sends what was handed over, then says goodbye. */
  close(): void {
    if (this.#isEnded) return;
    if (this.heartbeat === undefined) {
      this.#fail('closed');
      return;
    }
    this.heartbeat.stop();
    this.#timer = setTimeout(() => this.#end({ code: abnormal, reason: '' }), closeMs);
    this.#plain?.close(1000);
  }

  async #begin(): Promise<void> {
    const { url, token, WebSocket, message } = this.#options;
    const given = WebSocket ?? (globalThis as { WebSocket?: WebSocketClass }).WebSocket;
    const triesPackage = WebSocket === undefined && (isNode || given === undefined);
    if (triesPackage) opener ??= loadOpener(given !== undefined);
    // It waits on every platform, so that nothing is reported before the constructor has returned.
    const open = await (triesPackage ? opener : undefined);
    if (this.#isEnded) return;
    // Pages cannot set headers, and a subprotocol has only these characters.
    if (open === undefined && /[^\w!#-'*+.^`|~-]/.test(token ?? '')) return this.#end({ status: 401, reason: 'the token is not valid' });
    const protocols = ['daybook', refusalProtocol, ...(token === undefined ? [] : [`daybook.token.${token}`])];
    const plain =
      open?.(url, token, { refused: (refusal) => this.#end(refusal), heard: () => this.heartbeat?.heard() }) ??
      new (given as new (url: string, protocols: string[]) => PlainWebSocket)(url.replace(/^http/, 'ws'), protocols);
    if (open === undefined) plain.binaryType = 'arraybuffer';
    this.#plain = plain;
    plain.onopen = () => {
      if (plain.protocol === refusalProtocol || this.#isEnded) return;
      clearTimeout(this.#timer);
      const silent = (): void => this.#end({ code: abnormal, reason: 'the heartbeat timed out', isSilent: true });
      this.heartbeat = new Heartbeat(plain, { ...this.#options, silent });
      this.#options.opened();
    };
    plain.onmessage = ({ data }) => {
      if (open === undefined) this.heartbeat?.heard();
      if (data === 'pong' || this.#isEnded) return;
      message(typeof data === 'string' || data instanceof Uint8Array ? data : new Uint8Array(data as ArrayBuffer));
    };
    plain.onerror = ({ message: why, error }) => {
      if (this.heartbeat === undefined) this.#fail(why || 'no connection', error);
    };
    plain.onclose = ({ code, reason }) => {
      if (plain.protocol === refusalProtocol && code > refusalCodes) this.#end({ status: code - refusalCodes, reason });
      else if (this.heartbeat === undefined) this.#fail('the connection was lost during the handshake');
      else this.#end({ code, reason });
    };
  }

  #fail(why: string, cause?: unknown): void {
    if (!this.#isEnded) this.#end(unreachable(new URL(this.#options.url).origin, why, cause));
  }

  #end(ending: Ending): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    clearTimeout(this.#timer);
    this.heartbeat?.stop();
    // A page's socket may take minutes to end, and nobody waits for that.
    if (this.#plain?.terminate === undefined) this.#plain?.close(abandoned);
    else this.#plain.terminate();
    this.#options.ended(ending);
  }
}

const { process, Bun, Deno } = globalThis as { process?: { versions?: { node?: string } }; Bun?: unknown; Deno?: unknown };
/** Bun and Deno say so too, but have a WebSocket of their own. */
const isNode = process?.versions?.node !== undefined && Bun === undefined && Deno === undefined;

/** Tells a broker that was only slow that this client has not left. */
const abandoned = 4000;
