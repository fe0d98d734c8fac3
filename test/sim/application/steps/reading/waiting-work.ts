import { defineCheck } from '../../checks.ts';
import { Sessions } from '../../model/reading/sessions.ts';
import { Topics } from '../../model/topics.ts';
import type { StepKind, Tenant } from '../../program.ts';
import type { World } from '../../world.ts';
import type { Setting } from './work.ts';

const costsAlike = defineCheck('work-for-readers', 'reference/filters.md', 'A filter that requires an `=` or `IN` costs only what it delivers.');

/** What may happen to a topic whose readers wait. */
const changes: Record<string, (setting: Setting) => Promise<unknown>> = {
  'a transaction': ({ client, topic }) => client.transaction((transaction) => transaction.send(client.producer(topic.name), 'm', { key: 'nobody' })),
  'an unload': ({ world, topic }) => world.admin.put(`${topic.path}/unload`),
  'a delayed message': ({ client, topic }) => client.producer(topic.name).send('m', { key: 'nobody', deliverAfterMs: 60_000 }),
};

/** New entries come from the cache, so the measure is the number of the simulator's events. */
async function compareWaiting(world: World, tenant: Tenant, change: string): Promise<void> {
  const topic = await world.part(Topics).add(tenant, 'notices');
  const { client } = world.part(Sessions).of({ tenant, device: 'feedServer' });
  const readers = await Promise.all(Array.from({ length: 60 }, (_, index) => client.reader(topic.name, { filter: `key = 'user${index}'` })));
  const measure = async (): Promise<number> => {
    await world.clock.sleep(3000);
    const counts: number[] = [];
    for (const [index, reader] of readers.slice(0, 5).entries()) {
      const before = world.queue.eventsCount;
      await Promise.all([client.producer(topic.name).send('m', { key: `user${index}` }), reader.receive()]);
      counts.push(world.queue.eventsCount - before);
    }
    return Math.min(...counts);
  };
  const before = await measure();
  await changes[change]?.({ world, client, topic });
  const after = await measure();
  const text = `a message for one of ${readers.length} filtered readers takes ${before} events, and ${after} after ${change}`;
  world.note(text);
  world.check(costsAlike, after <= before + readers.length / 2, () => text);
  await Promise.all(readers.map((reader) => reader.close()));
}

export const countWaiting: StepKind<{ readonly tenant: Tenant; readonly change: string }> = {
  name: 'count-waiting-work',
  role: 'feature',
  isExclusive: true,
  needs: ['read'],
  isOpening: true,
  draw: ({ tenant, pick }) => ({ tenant, change: pick(Object.keys(changes)) }),
  run: (world, { tenant, change }) => compareWaiting(world, tenant, change),
  print: ({ change }) => `// The work of a message for one of many filtered readers is counted before and after ${change}.`,
};
