import type { Clock } from '@daybook/runtime';
import { Queue } from '@daybook/runtime/internal';
import type { ClientSession } from './session-socket.ts';

/** A channel, as the downloads see it. */
export interface Downloader {
  readonly id: number;
  /** Nothing of it waits any more. */
  writable(): void;
}

interface Frame {
  /** What is left to send. */
  octets: string;
  readonly isText: boolean;
}

const windowBytes = { min: 32 * 1024, first: 64 * 1024, max: 16 * 1024 * 1024 };
/** The window adapts so that a probe takes this much longer than the quickest one. */
const queueingMs = 500;
const growthMax = 8;
/** Also a large window is probed after so many bytes, which notices when it has become stale. */
const probeStepBytes = 256 * 1024;
/** After so long without a probe, the link may be another one. */
const staleMs = 10_000;
/** A frame of at most this size may exceed the window, so that a live message does not wait for a probe. */
const smallFrameBytes = 4096;
/** Beyond it, only the channels of which nothing waits are writable. */
const waitingBytesMax = 4 * 1024 * 1024;
/** In the trailer of a piece that the channel's next binary frame continues. */
const continued = 0x8000_0000;

/** The id at the end of a binary frame. */
export function binaryTrailerOf(id: number): string {
  return String.fromCharCode(id >>> 24, (id >>> 16) & 0xff, (id >>> 8) & 0xff, id & 0xff);
}

/**
 * Keeps the binary frames of a connection out of the buffers of systems and proxies, where all later frames would wait behind them. It sends a
 * window of bytes ahead of what the client has confirmed. The rest waits here, and the channels take turns piece by piece.
 */
export class Downloads {
  readonly #session: Pick<ClientSession, 'send' | 'sendBinary' | 'memory'>;
  readonly #clock: Clock;
  /** In the order in which they get their turn. */
  #waiting: Map<Downloader, Queue<Frame>> | undefined;
  #waitingBytes = 0;
  #windowBytes = windowBytes.first;
  #unconfirmedBytes = 0;
  /** What the answer to the outstanding probe confirms; 0 without one. */
  #probedBytes = 0;
  #probedAtMs = 0;
  #delayMsMin = Number.POSITIVE_INFINITY;

  constructor(session: Pick<ClientSession, 'send' | 'sendBinary' | 'memory'>, clock: Clock) {
    this.#session = session;
    this.#clock = clock;
  }

  /** If not, {@link Downloader.writable} is called later. */
  hasRoomFor(channel: Downloader): boolean {
    return !this.#waiting?.has(channel) || (this.#waitingBytes < waitingBytesMax && this.#session.memory.available > 0);
  }

  /** False: the caller sends the frame at once. A text frame waits only behind the channel's own frames. */
  defers(channel: Downloader, octets: string, isText: boolean): boolean {
    let frames = this.#waiting?.get(channel);
    if (frames === undefined) {
      if (isText) return false;
      this.#probeIfDue();
      if (this.#unconfirmedBytes + octets.length <= this.#windowBytes * (octets.length <= smallFrameBytes ? 2 : 1)) {
        this.#unconfirmedBytes += octets.length;
        return false;
      }
      frames = new Queue();
      this.#waiting ??= new Map();
      this.#waiting.set(channel, frames);
    }
    frames.push({ octets, isText });
    this.#count(octets.length);
    this.#sendWaiting();
    return true;
  }

  /** The client has received everything before the probe. */
  probed(): void {
    if (this.#probedBytes === 0) return;
    const delayMs = Math.max(1, this.#clock.monoMs() - this.#probedAtMs);
    this.#delayMsMin = Math.min(this.#delayMsMin, delayMs);
    // A window that nothing waits for says nothing about a larger one.
    const factor = Math.min((this.#delayMsMin + queueingMs) / delayMs, this.#waiting === undefined ? 1 : growthMax);
    this.#windowBytes = Math.max(windowBytes.min, Math.min(windowBytes.max, Math.floor(this.#windowBytes * factor)));
    this.#unconfirmedBytes -= this.#probedBytes;
    this.#probedBytes = 0;
    const before = [...(this.#waiting?.keys() ?? [])];
    this.#sendWaiting();
    for (const channel of before) if (this.hasRoomFor(channel)) channel.writable();
  }

  drop(channel: Downloader): void {
    for (const { octets } of this.#waiting?.get(channel)?.takeAll() ?? []) this.#count(-octets.length);
    if (this.#waiting?.delete(channel) && this.#waiting.size === 0) this.#waiting = undefined;
  }

  #sendWaiting(): void {
    this.#probeIfDue();
    for (const [channel, frames] of this.#waiting ?? []) {
      if (this.#unconfirmedBytes >= this.#windowBytes) return;
      this.#sendPiece(channel.id, frames);
      this.#probeIfDue();
      this.#waiting?.delete(channel);
      if (frames.length > 0) this.#waiting?.set(channel, frames);
    }
    this.#waiting = undefined;
  }

  #sendPiece(id: number, frames: Queue<Frame>): void {
    const frame = frames.first as Frame;
    const piece = frame.isText ? frame.octets : frame.octets.slice(0, Math.ceil(this.#windowBytes / 4));
    frame.octets = frame.octets.slice(piece.length);
    if (frame.octets === '') frames.shift();
    this.#count(-piece.length);
    this.#unconfirmedBytes += piece.length;
    if (frame.isText) this.#session.send(`${piece}#${id}`);
    else this.#session.sendBinary(piece + binaryTrailerOf(frame.octets === '' ? id : id + continued));
  }

  #probeIfDue(): void {
    if (this.#probedBytes > 0 || this.#unconfirmedBytes < Math.min(this.#windowBytes / 2, probeStepBytes)) return;
    const nowMs = this.#clock.monoMs();
    if (nowMs - this.#probedAtMs > staleMs && this.#waiting === undefined) this.#windowBytes = Math.min(this.#windowBytes, windowBytes.first);
    this.#probedBytes = this.#unconfirmedBytes;
    this.#probedAtMs = nowMs;
    this.#session.send('{"probe":true}');
  }

  #count(bytes: number): void {
    this.#waitingBytes += bytes;
    if (bytes > 0) this.#session.memory.take(bytes);
    else this.#session.memory.release(-bytes);
  }
}
