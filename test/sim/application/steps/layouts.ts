import { type Topic, Topics } from '../model/topics.ts';
import type { StepKind, Tenant } from '../program.ts';
import type { World } from '../world.ts';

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
  request: (world: World, topic: Topic, number: number) => Promise<unknown>,
): StepKind<Change> {
  return {
    name,
    role: 'event',
    ...(shapes && { shapes }),
    draw: ({ tenant, integer }) => ({ tenant, number: integer(0, 3) }),
    run(world, { tenant, number }) {
      const topics = world.part(Topics).allOf(tenant);
      return world.fault(() => Promise.allSettled(topics.map((topic) => request(world, topic, number))));
    },
    print: ({ tenant }) => `// The operator ${text} each topic in ${tenant}/shop.`,
  };
}

/** In the order of their hash ranges. */
async function activeIds(world: World, { name }: Topic): Promise<number[]> {
  const { segments } = (await world.admin.get(`scalable/${name}`)) as { segments: Record<string, Segment> };
  const active = Object.values(segments).filter(({ state }) => state === 'ACTIVE');
  return active.sort((a, b) => a.hashRange.start - b.hashRange.start).map(({ segmentId }) => segmentId);
}

const unload = change('unload', undefined, 'unloads', (world, { path }) => world.admin.put(`${path}/unload`));

const addPartition = change('add-partition', ['partitioned'], 'adds a partition to', async (world, topic) => {
  const { partitions } = (await world.admin.get(`${topic.path}/partitions`)) as { partitions: number };
  topic.hasGrown = true;
  await world.admin.post(`${topic.path}/partitions`, partitions + 1);
});

const split = change('split', ['scalable'], 'splits a segment of', async (world, topic, number) => {
  const ids = await activeIds(world, topic);
  await world.admin.post(`scalable/${topic.name}/split/${ids[number % ids.length]}`);
});

const merge = change('merge', ['scalable'], 'merges two segments of', async (world, topic, number) => {
  const ids = await activeIds(world, topic);
  const at = number % (ids.length - 1);
  if (ids.length > 1) await world.admin.post(`scalable/${topic.name}/merge/${ids[at]}/${ids[at + 1]}`);
});

export const layoutKinds: readonly StepKind[] = [unload, addPartition, split, { ...merge, needs: ['split'] }];
