import { ClientError } from '../base/errors.ts';
import { type Attachment, originNoticeIn } from '../base/origins.ts';
import type { Refusal } from '../base/refusal.ts';
import { encoder } from '../base/text.ts';
import { abnormal, type Ending } from './web-socket.ts';

/** How much a channel, and all channels together, may have sent that the broker has not processed. It stops reading the socket at 32 MiB. */
const windowBytes = 2 * 1024 * 1024;
const sharedWindowBytes = 8 * 1024 * 1024;
const closeMs = 2_000;
/** An open that has no answer is repeated after so long, also on a busy socket. */
const openMsMax = 60_000;

/** An open channel, as a producer, consumer or reader sees it. */
export interface Socket {
  /** When anything last came from the broker, by `performance.now()`. */
  readonly heardAtMs: number;
  /** Makes the broker say something. */
  ping(): void;
  send(data: string | Uint8Array): void;
  /** Sends what was handed over, then closes. */
  close(): void;
}

export interface ChannelUser {
  /** How long the broker may say nothing at all while the channel opens. */
  readonly timeoutMs: number;
  /** Called when the connection has this token. Those that track origins have `commands`, which are sent first. */
  request(token: string | undefined): { readonly path: string; readonly commands: readonly string[] | undefined };
  /** Precedes all messages. Not called if the broker closes the channel before it has told all origins. */
  opened(socket: Socket, attachment: Attachment | undefined): void;
  message(data: string | Uint8Array): void;
  /** Called once. */
  ended(ending: Ending, spreadMs: number): void;
}

/** The shared socket, as its channels see it. */
export interface ChannelHost {
  /** The broker confirms bytes in steps of this, so fewer say nothing about a channel. */
  readonly creditStepBytes: number;
  /** What the channels have unconfirmed beyond that. */
  excessBytes: number;
  readonly heardAtMs: number;
  send(data: string | Uint8Array): void;
  ended(channel: Channel): void;
}

/** A broker's frame about a channel. */
export interface ChannelNotice extends Partial<Refusal> {
  readonly opened?: number;
  readonly origins?: boolean;
  readonly refused?: number;
  readonly close?: number;
  readonly code?: number;
  readonly credit?: number;
  readonly bytes?: number;
}

/** One channel of a shared socket, from the wish for it to its end: docs/reference/multiplexing.md. */
export class Channel implements Socket {
  readonly id: number;
  readonly #host: ChannelHost;
  readonly #user: ChannelUser;
  #state: 'waiting' | 'opening' | 'open' | 'closing' | 'ended' = 'waiting';
  #commands: readonly string[] | undefined;
  /** Set until the broker has told the origins of all topics. Nothing may be acknowledged or delivered before. */
  #attaching: { readonly origins: string[]; readonly early: (string | Uint8Array)[] } | undefined;
  /** What waits for credit. Null stands for the close. */
  readonly #waiting: (string | Uint8Array | null)[] = [];
  #unconfirmedBytes = 0;
  #pieces: Uint8Array[] = [];
  /** For the open, or the close. */
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(host: ChannelHost, id: number, user: ChannelUser) {
    this.#host = host;
    this.id = id;
    this.#user = user;
    this.#watchOpening(performance.now(), user.timeoutMs);
  }

  /** The connection is open, and has this token. */
  begin(token: string | undefined): void {
    if (this.#state !== 'waiting') return;
    const { path, commands } = this.#user.request(token);
    // A listener of the event `reset` may have closed it.
    if (this.#state !== 'waiting') return;
    this.#state = 'opening';
    this.#commands = commands;
    // Of a frame that is far too large, the broker keeps only the end.
    this.#host.send(JSON.stringify({ path, origins: commands !== undefined, open: this.id }));
  }

  get heardAtMs(): number {
    return this.#host.heardAtMs;
  }

  ping(): void {
    this.#host.send('ping');
  }

  send(data: string | Uint8Array): void {
    if (this.#state !== 'open') return;
    this.#waiting.push(data);
    this.#flush();
  }

  close(): void {
    if (this.#state === 'closing' || this.#state === 'ended') return;
    if (this.#state !== 'open' || this.#attaching !== undefined) {
      this.#giveUp('close', { code: 1000, reason: '' });
      return;
    }
    this.#state = 'closing';
    this.#timer = setTimeout(() => this.#giveUp('abort', { code: abnormal, reason: '' }), closeMs);
    this.#waiting.push(null);
    this.#flush();
  }

  notified({ opened, origins, refused, status = 0, close, code = abnormal, reason = '', bytes = 0 }: ChannelNotice): void {
    if (refused !== undefined) this.end({ status, reason });
    else if (close !== undefined) this.end({ code, reason });
    else if (opened === undefined) {
      this.#count(-bytes);
      this.#flush();
    } else {
      this.#state = 'open';
      if (!origins) {
        this.#opened(undefined);
        return;
      }
      this.#attaching = { origins: [], early: [] };
      for (const command of this.#commands ?? []) this.send(command);
    }
  }

  /** A part of a binary frame. */
  receivedPiece(piece: Uint8Array, isLast: boolean): void {
    if (isLast && this.#pieces.length === 0) {
      this.received(piece);
      return;
    }
    this.#pieces.push(piece);
    if (!isLast) return;
    const frame = new Uint8Array(this.#pieces.reduce((sum, { length }) => sum + length, 0));
    let at = 0;
    for (const part of this.#pieces.splice(0)) {
      frame.set(part, at);
      at += part.length;
    }
    this.received(frame);
  }

  received(data: string | Uint8Array): void {
    const attaching = this.#attaching;
    if (attaching === undefined) {
      this.#user.message(data);
      return;
    }
    const notice = originNoticeIn(data);
    if (notice !== undefined) attaching.origins.push(notice.origin);
    else if (typeof data !== 'string' || !/^\{"(attached|refused)"/.test(data)) attaching.early.push(data);
    else {
      const { refused, isReset } = JSON.parse(data) as { refused?: Refusal; isReset: boolean };
      if (refused !== undefined) {
        this.end(refused);
        return;
      }
      this.#attaching = undefined;
      this.#opened({ origins: attaching.origins, isReset });
      for (const early of attaching.early) this.#user.message(early);
    }
  }

  /** `spreadMs`: other clients have probably lost their sockets too, and their reconnects should be spread over so long. */
  end(ending: Ending, spreadMs = 0): void {
    if (this.#state === 'ended') return;
    const wasOpen = this.#state === 'open' || this.#state === 'closing';
    this.#state = 'ended';
    this.#waiting.length = 0;
    this.#count(-this.#unconfirmedBytes);
    clearTimeout(this.#timer);
    this.#host.ended(this);
    if (wasOpen || 'status' in ending) {
      this.#user.ended(ending, spreadMs);
      return;
    }
    const text = `the connection was lost during the handshake (${ending.reason || ending.code})`;
    this.#user.ended(new ClientError(ending.code === abnormal ? 'UNREACHABLE' : 'INTERRUPTED', text), spreadMs);
  }

  #opened(attachment: Attachment | undefined): void {
    clearTimeout(this.#timer);
    this.#user.opened(this, attachment);
  }

  /** While anything arrives, the request or its answer may just be behind other frames on a slow link. */
  #watchOpening(begunMs: number, delayMs: number): void {
    this.#timer = setTimeout(() => {
      const dueMs = Math.min(this.#host.heardAtMs, begunMs + openMsMax) + this.#user.timeoutMs;
      if (dueMs > performance.now()) this.#watchOpening(begunMs, dueMs - performance.now());
      else this.#giveUp('close', new ClientError('TIMEOUT', `no response within ${this.#user.timeoutMs / 1000} s`));
    }, delayMs);
  }

  #giveUp(how: 'close' | 'abort', ending: Ending): void {
    if (this.#state !== 'waiting') this.#host.send(`{"${how}":${this.id}}`);
    this.end(ending);
  }

  /** A channel that the broker keeps up with always has room, however many others are stalled. */
  get #hasRoom(): boolean {
    const { creditStepBytes, excessBytes } = this.#host;
    return this.#unconfirmedBytes < creditStepBytes || (this.#unconfirmedBytes < windowBytes && excessBytes < sharedWindowBytes);
  }

  #count(bytes: number): void {
    const { creditStepBytes } = this.#host;
    const before = Math.max(creditStepBytes, this.#unconfirmedBytes);
    this.#unconfirmedBytes += bytes;
    this.#host.excessBytes += Math.max(creditStepBytes, this.#unconfirmedBytes) - before;
  }

  #flush(): void {
    let count = 0;
    for (const data of this.#waiting) {
      if (data !== null && !this.#hasRoom) break;
      count++;
      this.#host.send(data === null ? `{"close":${this.id}}` : this.#framed(data));
    }
    this.#waiting.splice(0, count);
  }

  #framed(data: string | Uint8Array): string | Uint8Array {
    if (typeof data === 'string') {
      this.#count(/^[ -~]*$/.test(data) ? data.length : encoder.encode(data).length);
      return `${data}#${this.id}`;
    }
    this.#count(data.length);
    const frame = new Uint8Array(data.length + 4);
    frame.set(data);
    new DataView(frame.buffer).setUint32(data.length, this.id);
    return frame;
  }
}
