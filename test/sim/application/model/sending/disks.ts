import { tenants } from '../../program.ts';
import type { World } from '../../world.ts';
import { Topics } from '../topics.ts';

/** The bookies' disks. */
export class Disks {
  /** When space was last short. */
  shortUntilMs: number = -1;
  readonly #world: World;
  #last: Promise<void> = Promise.resolve();

  constructor(world: World) {
    this.#world = world;
  }

  /** One period follows another. */
  fill(isFull: boolean, durationMs: number): Promise<void> {
    this.#last = this.#last.then(() => this.#fill(isFull, durationMs));
    return this.#last;
  }

  async #fill(isFull: boolean, durationMs: number): Promise<void> {
    const { storage, clock, nowMs } = this.#world;
    // Brokers take a moment to learn that there is space again.
    this.shortUntilMs = nowMs + durationMs + 1000;
    for (const tenant of tenants) this.#world.part(Topics).of(tenant).trimmedUntilMs = this.shortUntilMs;
    await storage.setSpace(isFull ? 'full' : 'nearly full');
    await clock.sleep(durationMs);
    await storage.setSpace('free');
  }
}
