import { Topics } from '../../model/topics.ts';
import type { StepKind, Tenant } from '../../program.ts';
import type { Part, World } from '../../world.ts';
import { Keeper, type Operation, operations } from './keeper.ts';
import { keys } from './senders.ts';

/* Retention depends on all subscriptions of a topic, so it has a topic of its own. Events happen between these steps, and not during them. */

const subscriptions = ['billing', 'shipping', 'ann', 'bob'];

class Keepers implements Part {
  readonly #world: World;
  readonly #byTenant: Map<Tenant, Keeper> = new Map();

  constructor(world: World) {
    this.#world = world;
  }

  async perform(tenant: Tenant, list: readonly Operation[]): Promise<void> {
    const world = this.#world;
    await this.#calm();
    const keeper = this.#byTenant.get(tenant) ?? new Keeper(world, await world.part(Topics).add(tenant, 'archive'));
    this.#byTenant.set(tenant, keeper);
    for (const operation of list) await keeper.perform(operation);
    // A broker's failure undoes the latest acknowledgements.
    await world.clock.sleep(3000);
  }

  async finish(): Promise<void> {
    await this.#calm();
    await Promise.all(Array.from(this.#byTenant.values(), (keeper) => keeper.audit()));
  }

  async #calm(): Promise<void> {
    await this.#world.until(() => this.#world.isCalm(this.#world.nowMs - 15_000), Number.POSITIVE_INFINITY);
  }
}

export const keep: StepKind<{ readonly tenant: Tenant; readonly list: readonly Operation[] }> = {
  name: 'keep',
  role: 'feature',
  weight: 2,
  needs: ['days-pass'],
  isExclusive: true,
  draw({ tenant, pick, integer, random }) {
    const drawOne = (): Operation => {
      const operation = pick(random.chance(0.15) ? operations : (['send', 'send', 'subscribe', 'consume', 'consume', 'unsubscribe'] as const));
      return [operation, pick(operation === 'send' || operation === 'exceed quota' ? keys : subscriptions)];
    };
    const ending: Operation[] = random.chance(0.1)
      ? [
          ['drain', ''],
          [pick(['terminate', 'terminate', 'fill disks']), ''],
        ]
      : [];
    return { tenant, list: [...Array.from({ length: integer(1, 5) }, drawOne), ...ending] };
  },
  run: (world, { tenant, list }) => world.part(Keepers).perform(tenant, list),
  print: ({ tenant, list }) => `// On ${tenant}/shop/archive, in turn: ${list.map((operation) => operation.join(' ')).join(', ')}.`,
};
