import { defineCheck } from '../checks.ts';
import { leftoversOfOffloads } from '../machines/bucket.ts';
import type { Part, World } from '../world.ts';

const objectsGo = defineCheck('offload-leftover', 'retention.md', 'an object is removed when its ledger is trimmed.');

const cleanupMinutes = 18;

/** The tiered storage. The other parts check that offloaded messages are read like any others. */
export class Bucket implements Part {
  readonly #world: World;

  constructor(world: World) {
    this.#world = world;
  }

  async finish(): Promise<void> {
    const world = this.#world;
    let leftovers = await leftoversOfOffloads(world.cluster);
    for (let minute = 0; minute < cleanupMinutes && leftovers.length > 0; minute++) {
      await world.clock.sleep(60_000);
      leftovers = await leftoversOfOffloads(world.cluster);
    }
    world.check(objectsGo, leftovers.length === 0, () => leftovers.join(', '));
  }
}
