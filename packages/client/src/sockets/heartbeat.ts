import type { PlainWebSocket } from './node-socket.ts';

/** A ping is sent after so long without a word from the broker. */
const quietMs = 10_000;
/** The last part of the time for an answer. */
const graceMs = 500;

export interface HeartbeatOwner {
  /** How long the broker has to answer a ping. */
  answerMs(): number;
  /** A ping is being sent. */
  pinging(): void;
  silent(): void;
}

/**
 * Notices a network that is gone, which platforms do after minutes or never. Only an unanswered ping counts, because timers run late in hidden
 * tabs and not at all in frozen ones. The ping is a text, as pages cannot send those of WebSockets.
 */
export class Heartbeat {
  heardAtMs: number = performance.now();
  readonly #plain: PlainWebSocket;
  readonly #owner: HeartbeatOwner;
  #state: 'heard' | 'asked' | 'overdue' = 'heard';
  #timer: ReturnType<typeof setTimeout> | undefined;
  /** What waited to be sent before the ping. */
  #waitingBytes = 0;

  constructor(plain: PlainWebSocket, owner: HeartbeatOwner) {
    this.#plain = plain;
    this.#owner = owner;
    this.#lookAfter(quietMs);
  }

  heard(): void {
    this.heardAtMs = performance.now();
    this.#state = 'heard';
  }

  /** Pings now, unless an answer is outstanding. */
  ask(): void {
    if (this.#state !== 'heard') return;
    this.#state = 'asked';
    this.#waitingBytes = this.#plain.bufferedAmount;
    this.#owner.pinging();
    this.#plain.send('ping');
    this.#lookAfter(this.#owner.answerMs() - graceMs);
  }

  stop(): void {
    clearTimeout(this.#timer);
  }

  #lookAfter(delayMs: number): void {
    this.stop();
    this.#timer = setTimeout(() => this.#look(), delayMs);
  }

  #look(): void {
    const leftMs = this.heardAtMs + quietMs - performance.now();
    if (this.#state === 'heard' && leftMs > 0) this.#lookAfter(leftMs);
    else if (this.#state === 'heard' || this.#plain.bufferedAmount < this.#waitingBytes) {
      this.#state = 'heard';
      this.ask();
    } else if (this.#state === 'overdue') this.#owner.silent();
    else {
      // After a freeze or a busy spell, a timer can run before the answer that has arrived meanwhile is read.
      this.#state = 'overdue';
      this.#lookAfter(graceMs);
    }
  }
}
