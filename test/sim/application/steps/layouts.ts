import { Topics } from '../model/topics.js';
import type { StepKind, Tenant } from '../program.js';
import type { World } from '../world.js';

/* An operator changes where a topic's messages go. Any of these requests may be refused, or lose its response. */

interface Change {
  readonly tenant: Tenant;
  /** Chooses among the active segments. */
  readonly number: number;
}

interface Segment {
  readonly segmentId: number;
  readonly state: string;
  readonly hashRange: { readonly start: number };
}

function change(
  name: string,
  shapes: StepKind['shapes'],
  text: string,
  request: (world: World, change: Change) => Promise<unknown>,
): StepKind<Change> {
  return {
    name,
    role: 'event',
    ...(shapes && { shapes }),
    draw: ({ tenant, integer }) => ({ tenant, number: integer(0, 3) }),
    run: (world, args) => world.fault(() => request(world, args).catch(() => {})),
    print: ({ tenant }) => `// The operator ${text} ${tenant}/shop/orders.`,
  };
}

/** In the order of their hash ranges. */
async function activeIds(world: World, tenant: Tenant): Promise<number[]> {
  const { segments } = (await world.admin.get(`scalable/${tenant}/shop/orders`)) as { segments: Record<string, Segment> };
  const active = Object.values(segments).filter(({ state }) => state === 'ACTIVE');
  return active.sort((a, b) => a.hashRange.start - b.hashRange.start).map(({ segmentId }) => segmentId);
}

const unload = change('unload', undefined, 'unloads', (world, { tenant }) => world.admin.put(`${world.part(Topics).of(tenant).path}/unload`));

const addPartition = change('add-partition', ['partitioned'], 'adds a partition to', async (world, { tenant }) => {
  const topic = world.part(Topics).of(tenant);
  const { partitions } = (await world.admin.get(`${topic.path}/partitions`)) as { partitions: number };
  topic.hasGrown = true;
  await world.admin.post(`${topic.path}/partitions`, partitions + 1);
});

const split = change('split', ['scalable'], 'splits a segment of', async (world, { tenant, number }) => {
  const ids = await activeIds(world, tenant);
  await world.admin.post(`scalable/${tenant}/shop/orders/split/${ids[number % ids.length]}`);
});

const merge = change('merge', ['scalable'], 'merges two segments of', async (world, { tenant, number }) => {
  const ids = await activeIds(world, tenant);
  const at = number % (ids.length - 1);
  if (ids.length > 1) await world.admin.post(`scalable/${tenant}/shop/orders/merge/${ids[at]}/${ids[at + 1]}`);
});

export const layoutKinds: readonly StepKind[] = [unload, addPartition, split, { ...merge, needs: ['split'] }];
