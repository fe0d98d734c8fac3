import { Bucket } from '../model/bucket.ts';
import { type Topic, Topics } from '../model/topics.ts';
import type { Step, StepKind, Tenant } from '../program.ts';
import type { World } from '../world.ts';
import { binaryWays } from './sending/messages.ts';
import { request } from './sending/policies.ts';

/* An operator changes where a topic's messages go, or where they are stored. Any of these requests may be refused, or lose its response. */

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

/** What a change has to know of a topic, and what it tells the model. */
export type Changed = Pick<Topic, 'name' | 'path' | 'shape' | 'hasGrown'>;

type Request = (world: World, topic: Changed, number: number) => Promise<unknown>;

function change(name: string, shapes: StepKind['shapes'], text: string, apply: Request): StepKind<Change> {
  return {
    name,
    role: 'event',
    ...(shapes && { shapes }),
    draw: ({ tenant, integer }) => ({ tenant, number: integer(0, 3) }),
    run(world, { tenant, number }) {
      const topics = world.part(Topics).allOf(tenant);
      return world.fault(() => Promise.allSettled(topics.map((topic) => apply(world, topic, number))));
    },
    print: ({ tenant }) => `// The operator ${text} each topic in ${tenant}/shop.`,
  };
}

/** In the order of their hash ranges. */
async function activeIds(world: World, { name }: Changed): Promise<number[]> {
  const { segments } = (await world.admin.get(`scalable/${name}`)) as { segments: Record<string, Segment> };
  const active = Object.values(segments).filter(({ state }) => state === 'ACTIVE');
  return active.sort((a, b) => a.hashRange.start - b.hashRange.start).map(({ segmentId }) => segmentId);
}

export const unload: Request = (world, { path }) => world.admin.put(`${path}/unload`);

export const addPartition: Request = async (world, topic) => {
  const { partitions } = (await world.admin.get(`${topic.path}/partitions`)) as { partitions: number };
  topic.hasGrown = true;
  await world.admin.post(`${topic.path}/partitions`, partitions + 1);
};

export const split: Request = async (world, topic, number) => {
  const ids = await activeIds(world, topic);
  await world.admin.post(`scalable/${topic.name}/split/${ids[number % ids.length]}`);
};

export const merge: Request = async (world, topic, number) => {
  const ids = await activeIds(world, topic);
  const at = number % (ids.length - 1);
  if (ids.length > 1) await world.admin.post(`scalable/${topic.name}/merge/${ids[at]}/${ids[at + 1]}`);
};

/** It is repeated through faults, because the model has to know the topic's shape afterwards. */
export const convert: Request = async (world, topic) => {
  const path = `scalable/${topic.name}`;
  await request(world, () => world.admin.post(`${path}/migrate`));
  if (await request(world, () => world.admin.get(path))) topic.shape = 'scalable';
};

export const offload: Request = (world, { path }) => {
  world.part(Bucket);
  return world.admin.put(`${path}/offload?keepBytes=0`, { ledgerId: Number.MAX_SAFE_INTEGER });
};

const convertAndSplit: Request = async (world, topic, number) => {
  await convert(world, topic, number);
  if (number > 1) await split(world, topic, number);
};

/** A loaded topic would serve the offloaded messages from its cache. */
const offloadAndUnload: Request = async (world, topic, number) => {
  await offload(world, topic, number);
  if (number === 0) return;
  await world.clock.sleep(3000);
  await unload(world, topic, number);
};

/** A scalable topic refuses the classic clients of the binary protocol. */
function usesClassicClient({ kind, args }: Step): boolean {
  return kind === 'binary-consumer' || binaryWays.some((way) => way === args.variant);
}

export const layoutKinds: readonly StepKind[] = [
  change('unload', undefined, 'unloads', unload),
  change('add-partition', ['partitioned'], 'adds a partition to', addPartition),
  change('split', ['scalable'], 'splits a segment of', split),
  { ...change('merge', ['scalable'], 'merges two segments of', merge), needs: ['split'] },
  { ...change('convert', ['partitioned'], 'converts', convertAndSplit), share: 0.25, joins: (steps) => !steps.some(usesClassicClient) },
  { ...change('offload', undefined, 'offloads', offloadAndUnload), share: 0.15 },
];
