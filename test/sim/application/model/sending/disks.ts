import type { World } from '../../world.js';

/** The bookies' disks. */
export class Disks {
  /** When space was last short. */
  shortUntilMs: number = -1;
  readonly #world: World;

  constructor(world: World) {
    this.#world = world;
  }

  async fill(isFull: boolean, durationMs: number): Promise<void> {
    const { cluster, clock } = this.#world;
    this.shortUntilMs = this.#world.nowMs + durationMs;
    if (isFull) cluster.setDisksFull(true);
    else for (const bookieId of cluster.bookies.bookies.keys()) cluster.bookies.register(bookieId, { isNearlyFull: true });
    await clock.sleep(durationMs);
    cluster.setDisksFull(false);
  }
}
