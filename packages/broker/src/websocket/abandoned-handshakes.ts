import type { Socket } from 'node:net';
import { Refused } from '../front-end/error-mapping.js';

export const clientHasLeft = (): Refused => new Refused(400, 'the client closed the connection during the handshake');

/**
 * The handshakes that are still attaching although their client has left, usually after a timeout. Each can hold a producer name or
 * an exclusive subscription for a moment. The client's retry therefore waits for it, instead of being refused as a duplicate.
 */
export class AbandonedHandshakes {
  readonly #attaching = new Map<string, Promise<unknown>>();

  /** Handshakes that can compete for a place share a `key`. `attach` must release the place if the client has left. */
  async run(key: string, socket: Socket, attach: () => Promise<void>): Promise<void> {
    await this.#attaching.get(key);
    if (!socket.readable) throw clientHasLeft();
    const attaching = attach();
    const abandoned = (): void => this.#add(key, attaching);
    socket.once('end', abandoned).once('close', abandoned);
    try {
      await attaching;
    } finally {
      socket.off('end', abandoned).off('close', abandoned);
    }
  }

  #add(key: string, attaching: Promise<void>): void {
    const all: Promise<unknown> = Promise.allSettled([this.#attaching.get(key), attaching]).then(() => {
      if (this.#attaching.get(key) === all) this.#attaching.delete(key);
    });
    this.#attaching.set(key, all);
  }
}
