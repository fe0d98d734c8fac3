import type { Clock, Timer } from '@daybook/runtime';
import { TickedSet } from '../shared/ticked-set.ts';
import type { HeldSocket } from './read-ahead.ts';
import { readingAhead } from './read-ahead.ts';

/** A socket as the keep-alive sees it. */
export interface Pinged {
  /** The client's answer tells how far it has read. */
  ping(): void;
  /** Ends the session: nothing has moved for two pings. */
  silent(): void;
  /** True while this side does not read from the socket for reasons of its own: nothing can be heard then. */
  readonly isNotReadByUs: boolean;
  /** The client watches the connection with pings of its own. */
  readonly usesTextPings: boolean;
  /** Grows with each byte that comes from the client, and when it makes room for more of ours. */
  readonly signsOfLife: number;
  /** Of all that was sent, how many bytes went out, and how many are known to have been read. */
  readonly sentBytes: number;
  readonly readBytes: number;
}

export interface SocketWatch {
  /** Pings now, and ends the session unless the client shows a sign of life within a few seconds. */
  probe(): void;
  stop(): void;
}

/** How long a client has to answer a probe, beside the time to read what was sent before. */
const probeMs = 3000;
/** A client that pings is not pinged while it is heard, unless its answer would confirm this much. */
const unconfirmedBytesMin = 64 * 1024;
/** What the buffers of both systems hold at most, unseen from here: a slow client answers a ping only after it has read all that. */
const unseenBytesMax = 16 * 1024 * 1024;
/** A client that has shown no speed yet is taken to have this one at least. */
const slowestBytesPerSecond = 64 * 1024;

/**
 * Pings every socket every `periodMs`. A client of which nothing was heard for two pings is out, unless it is still reading what was sent to it before. One timer for
 * all sockets, none without sockets: an idle socket costs one ping in a period and nothing else.
 */
export class KeepAlive {
  /** The other direction: keeps the pings of clients answered under back-pressure. */
  readonly readAhead: Set<HeldSocket>;
  readonly #clock: Clock;
  readonly #periodMs: number;
  readonly #watched: Set<Watched>;

  constructor(clock: Clock, periodMs: number) {
    this.#clock = clock;
    this.readAhead = readingAhead(clock);
    this.#watched = new TickedSet<Watched>(clock, periodMs, (watched) => this.#tick(watched));
    this.#periodMs = periodMs;
  }

  watch(socket: Pinged): SocketWatch {
    const watched = new Watched(socket, this.#clock, this.#watched);
    this.#watched.add(watched);
    return watched;
  }

  close(): void {
    this.#watched.clear();
    this.readAhead.clear();
  }

  #tick(watched: Watched): void {
    watched.look(this.#clock.monoMs());
    if (watched.silentCount >= 2 + Math.floor(watched.readingMs / this.#periodMs)) {
      watched.giveUp();
      return;
    }
    const { usesTextPings, sentBytes, readBytes } = watched.socket;
    if (watched.silentCount++ > 0 || !usesTextPings || sentBytes - readBytes >= unconfirmedBytesMin) watched.socket.ping();
  }
}

class Watched implements SocketWatch {
  readonly socket: Pinged;
  /** Periods since something was heard. */
  silentCount = 0;
  readonly #clock: Clock;
  readonly #all: Set<Watched>;
  #probe: Timer | undefined;
  #signsOfLife: number;
  #readBytes: number;
  #readAtMs: number;
  #bytesPerSecond = slowestBytesPerSecond;

  constructor(socket: Pinged, clock: Clock, all: Set<Watched>) {
    this.socket = socket;
    this.#clock = clock;
    this.#all = all;
    this.#signsOfLife = socket.signsOfLife;
    this.#readBytes = socket.readBytes;
    this.#readAtMs = clock.monoMs();
  }

  probe(): void {
    if (this.#probe !== undefined || !this.#all.has(this)) return;
    const { signsOfLife } = this.socket;
    this.socket.ping();
    this.#probe = this.#clock.after(probeMs + this.readingMs, () =>
      // The answer may have arrived while the broker was busy.
      this.#clock.endOfTurn(() => {
        this.#probe = undefined;
        if (this.socket.signsOfLife === signsOfLife && !this.socket.isNotReadByUs) this.giveUp();
      }),
    );
  }

  stop(): void {
    this.#probe?.cancel();
    this.#all.delete(this);
  }

  giveUp(): void {
    this.stop();
    this.socket.silent();
  }

  look(nowMs: number): void {
    const { signsOfLife, readBytes, isNotReadByUs } = this.socket;
    if (isNotReadByUs || signsOfLife !== this.#signsOfLife) this.silentCount = 0;
    this.#signsOfLife = signsOfLife;
    if (readBytes === this.#readBytes) return;
    this.#bytesPerSecond = Math.max(slowestBytesPerSecond, ((readBytes - this.#readBytes) * 1000) / (nowMs - this.#readAtMs));
    this.#readBytes = readBytes;
    this.#readAtMs = nowMs;
  }

  /** How long it may take to read what it has. */
  get readingMs(): number {
    return (Math.min(this.socket.sentBytes - this.socket.readBytes, unseenBytesMax) * 1000) / this.#bytesPerSecond;
  }
}
