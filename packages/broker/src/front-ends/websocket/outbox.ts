import type { Clock } from '@daybook/runtime';
import { flushAtEndOfTurn } from '@daybook/runtime/internal';
import type { MemoryAccount } from '../../common/memory/fair-budget.ts';

/** The part of a TCP socket that frames are written to. */
export interface ByteSink {
  readonly writableLength: number;
  readonly destroyed: boolean;
  /** True when the system took all of it; otherwise {@link Outbox.drained} is called once it did. */
  write(text: string, encoding: 'latin1'): boolean;
}

/** What waits for a client is written in pieces, so that one sees it move. */
const pieceBytes = 256 * 1024;
/** This much is written before the turn ends: the client can start on it, and V8 allocates larger strings slowly. */
const earlyWriteBytes = 96 * 1024;

/**
 * Server-to-client frames of one WebSocket. What is added during an event-loop turn goes out as one write, in order: the single largest saving on this
 * path. Texts are octet texts (octet-texts.ts). What the client's connection has no room for waits here, counted in `memory`.
 */
export class Outbox {
  /** Bytes given to the connection so far. */
  sentBytes = 0;
  /** How often a connection that had no room left took more: the client reads. */
  movesCount = 0;
  readonly #sink: ByteSink;
  readonly #clock: Clock;
  readonly #memory: MemoryAccount;
  readonly #sent: () => void;
  /** Frames of this turn. */
  #turn = '';
  /** Frames of former turns, oldest first; of the first one `#firstSent` are gone. */
  #waiting: string[] = [];
  #waitingBytes = 0;
  #firstSent = 0;
  #isScheduled = false;
  #isHeld = true;
  #isFull = false;
  /** The connection kept back a part of what it was given: there was no room even in the system's buffers. */
  #isStuck = false;

  /** `sent` is called whenever less may be waiting than before. */
  constructor(parts: { sink: ByteSink; clock: Clock; memory: MemoryAccount; sent(): void }) {
    this.#sink = parts.sink;
    this.#clock = parts.clock;
    this.#memory = parts.memory;
    this.#sent = parts.sent;
  }

  /** Frames may go out from now on: before that (the handshake is under way) they wait. */
  open(): void {
    this.#isHeld = false;
    this.#schedule();
  }

  /** Bytes that the client has not taken from us yet. */
  get bytesWaiting(): number {
    return this.#turn.length + this.#waitingBytes + (this.#isStuck ? this.#sink.writableLength : 0);
  }

  text(octets: string): void {
    this.#turn += frameHead(0x81, octets.length) + octets;
    this.#schedule();
  }

  binary(octets: string): void {
    this.#turn += frameHead(0x82, octets.length) + octets;
    this.#schedule();
  }

  /** Its data, which the client sends back, are how many bytes were sent before it. */
  ping(): void {
    const data = String(this.sentBytes + this.#waitingBytes + this.#turn.length);
    this.#turn += frameHead(0x89, data.length) + data;
    this.#schedule();
  }

  /** Answers a ping; its data has at most 125 bytes. */
  pong(data: Buffer): void {
    this.#turn += frameHead(0x8a, data.length) + data.toString('latin1');
    this.#schedule();
  }

  /** The connection takes more. */
  drained(): void {
    this.#isFull = false;
    if (this.#isStuck) this.movesCount++;
    this.#sendWaiting();
    this.#sent();
  }

  /** Everything that was not sent yet: it is the caller's now. */
  takeAll(): string {
    const texts = [...this.#waiting, this.#turn].join('').slice(this.#firstSent);
    this.#turn = '';
    this.#waiting = [];
    this.#firstSent = 0;
    this.#memory.release(this.#waitingBytes);
    this.#waitingBytes = 0;
    return texts;
  }

  #flush(): void {
    const frames = this.#turn;
    this.#turn = '';
    if (this.#sink.destroyed) return;
    if (frames === '') {
      this.#sent();
      return;
    }
    if (!this.#isFull && frames.length <= pieceBytes) this.#write(frames);
    else {
      this.#waiting.push(frames);
      this.#waitingBytes += frames.length;
      this.#memory.take(frames.length);
      this.#sendWaiting();
    }
    this.#sent();
  }

  #sendWaiting(): void {
    while (!this.#isFull && this.#waiting.length > 0) {
      const first = this.#waiting[0] as string;
      const piece = first.slice(this.#firstSent, this.#firstSent + pieceBytes);
      this.#firstSent += piece.length;
      if (this.#firstSent === first.length) {
        this.#waiting.shift();
        this.#firstSent = 0;
      }
      this.#waitingBytes -= piece.length;
      this.#memory.release(piece.length);
      this.#write(piece);
    }
  }

  #write(text: string): void {
    this.sentBytes += text.length;
    this.#isFull = !this.#sink.write(text, 'latin1');
    this.#isStuck = this.#sink.writableLength > 0;
  }

  #schedule(): void {
    const frames = this.#turn;
    if (this.#isHeld || frames === '') return;
    if (frames.length >= earlyWriteBytes && frames.length <= pieceBytes && !this.#isFull && !this.#sink.destroyed) {
      this.#turn = '';
      this.#write(frames);
    }
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    flushAtEndOfTurn(this.#clock, () => {
      this.#isScheduled = false;
      this.#flush();
    });
  }
}

/** RFC 6455 section 5.2, never masked: first byte, then the length in 7, 7 + 16 or 7 + 64 bits. */
function frameHead(first: number, length: number): string {
  if (length < 126) return String.fromCharCode(first, length);
  if (length < 65_536) return String.fromCharCode(first, 126, length >> 8, length & 0xff);
  return String.fromCharCode(first, 127, 0, 0, 0, 0, (length >>> 24) & 0xff, (length >>> 16) & 0xff, (length >>> 8) & 0xff, length & 0xff);
}
