import type { Clock, Timer } from '@daybook/runtime';
import { smallMessageBytes } from '../../common/memory/message-memory.js';

/** A socket whose messages wait for a rate limit, a quota, storage or memory. */
export interface HeldSocket {
  /** Called once per period. It may now buffer up to `bytesMax` of waiting frames, to find the pings among them. */
  readAhead(bytesMax: number): void;
}

const periodMs = 1000;
const socketBytesMax = 4 * 1024 * 1024;
const sharedBytes = 16 * 1024 * 1024;

/** Shares a read-ahead allowance among held sockets. It acts on a timer, so brief back-pressure costs no copying. */
export class ReadAhead {
  readonly #clock: Clock;
  readonly #held = new Set<HeldSocket>();
  #timer: Timer | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  add(socket: HeldSocket): void {
    this.#held.add(socket);
    this.#timer ??= this.#clock.after(periodMs, this.#tick);
  }

  delete(socket: HeldSocket): void {
    this.#held.delete(socket);
  }

  close(): void {
    this.#timer?.cancel();
    this.#held.clear();
  }

  readonly #tick = (): void => {
    this.#timer = this.#held.size === 0 ? undefined : this.#clock.after(periodMs, this.#tick);
    const bytesMax = Math.max(smallMessageBytes, Math.min(socketBytesMax, sharedBytes / this.#held.size));
    for (const socket of this.#held) socket.readAhead(bytesMax);
  };
}
