import type { PlainWebSocket } from './node-socket.js';

const lookMs = 5_000;

/**
 * A network that is gone says nothing, and platforms notice it after minutes or never. Pages cannot send the pings of WebSockets, so this asks the broker in a text where nothing
 * comes by itself. Of a large message on its way here nothing is seen before it is complete: that is why `silentMaxMs` is the caller's to say.
 */
export class Heartbeat {
  readonly #plain: PlainWebSocket;
  readonly #timer: ReturnType<typeof setInterval>;
  #aliveMs = performance.now();
  #isHeard = false;
  #waitingBytes = 0;

  constructor(plain: PlainWebSocket, silentMaxMs: number, silent: () => void) {
    this.#plain = plain;
    // From the first ping on, the broker sends pongs by itself when later ones are stuck behind rate-limited messages.
    plain.send('ping');
    // After what has arrived was read: this page may have been busy, or asleep.
    this.#timer = setInterval(() => setTimeout(() => this.#look(silentMaxMs, silent), 0), lookMs);
  }

  /** Whether the text was only an answer to this. */
  hears(data: unknown): boolean {
    this.#isHeard = true;
    return data === 'pong';
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  #look(silentMaxMs: number, silent: () => void): void {
    const { bufferedAmount, readyState } = this.#plain;
    if (readyState !== open) return;
    const isAlive = this.#isHeard || bufferedAmount < this.#waitingBytes;
    if (isAlive) this.#aliveMs = performance.now();
    else if (performance.now() - this.#aliveMs > silentMaxMs) silent();
    else this.#plain.send('ping');
    this.#isHeard = false;
    // Without the question of this turn, which is sent a moment later also when nobody gets it.
    this.#waitingBytes = bufferedAmount;
  }
}

const open = 1;
