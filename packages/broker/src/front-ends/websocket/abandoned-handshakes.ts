import type { Clock } from '@daybook/runtime';
import { OneAtATime, within } from '@daybook/runtime/internal';
import { Refused } from '../shared/error-mapping.ts';
import type { Departure } from './session-parts.ts';
import type { SessionRequest } from './session-request.ts';

/** How long an abandoned handshake can delay others. */
const delayMaxMs = 30_000;

export const clientHasLeft = (): Refused => new Refused(400, 'the client closed the connection during the handshake');

/**
 * The handshakes that are still attaching although their client has left, usually after a timeout. Each can hold a producer name or
 * an exclusive subscription for a moment. The client's retry therefore waits for it, instead of being refused as a duplicate.
 */
export class AbandonedHandshakes {
  readonly #attaching = new OneAtATime();
  readonly #clock: Clock;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** `attach` must detach again if the client has left. */
  async run(request: SessionRequest, client: Departure, attach: () => Promise<void>): Promise<void> {
    // Each reader has a subscription of its own.
    if (request.kind === 'reader') return attach();
    const key = JSON.stringify([request.topic.full, request.kind === 'consumer' ? request.subscription : null]);
    await this.#attaching.run(key, async () => {});
    if (client.hasLeft()) throw clientHasLeft();
    const attaching = attach();
    const abandoned = (): void => {
      const finished = within(this.#clock, delayMaxMs, Promise.allSettled([attaching]));
      void this.#attaching.run(key, () => finished);
    };
    const watch = client.onLeft(abandoned);
    try {
      await attaching;
    } finally {
      watch.stop();
    }
  }
}
