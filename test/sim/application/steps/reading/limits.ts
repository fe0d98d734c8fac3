import type { Client, ClientError } from '@daybook/client';
import { defineCheck } from '../../checks.ts';
import { Sessions } from '../../model/reading/sessions.ts';
import type { StepKind, Tenant } from '../../program.ts';
import type { World } from '../../world.ts';

/* Topics beyond the limits of a page. A call on one gives the right result or is refused. */

const isRightOrRefused = defineCheck('beyond-a-limit', 'reference/client.md', 'a page stops at 2 MiB or after 200,000 rejected messages');

const filter = 'properties.urgent EXISTS';

/** Each topic has one urgent message. */
const topics: Record<string, (world: World, client: Client, name: string) => Promise<unknown>> = {
  async '220,000 later messages'(_world, client, name) {
    await client.producer(name).send('m', { properties: { urgent: 'yes' } });
    await client.producer(name).sendAll(Array.from({ length: 220_000 }, () => 'm'));
  },
  async '1,025 partitions'({ admin }, client, name) {
    await admin.put(`persistent/${name}/partitions`, 1025);
    await client.producer(`${name}-partition-7`).send('m', { properties: { urgent: 'yes' } });
  },
};

/** Each counts the urgent messages. */
const calls: Record<string, (client: Client, name: string) => Promise<number>> = {
  async history(client, name) {
    const first = await client.history(name, { filter });
    const second = first.before === undefined ? undefined : await client.history(name, { filter, before: first.before });
    return first.messages.length + (second?.messages.length ?? 0);
  },
  async inbox(client, name) {
    const inbox = client.inbox(name, { filter });
    try {
      await inbox.ready();
      return await inbox.unread();
    } finally {
      await inbox.close();
    }
  },
};

/** It takes seconds, so it is rare. */
export const exceed: StepKind<{ readonly tenant: Tenant; readonly topic: string; readonly call: string }> = {
  name: 'exceed-a-limit',
  role: 'feature',
  isExclusive: true,
  needs: ['read'],
  isOpening: true,
  isCostly: true,
  draw: ({ tenant, random, pick }) => (random.chance(0.2) ? { tenant, topic: pick(Object.keys(topics)), call: pick(Object.keys(calls)) } : undefined),
  async run(world, { tenant, topic, call }) {
    // Late metadata would make a thousand partitions take minutes.
    if (world.program.metadataLagMaxMs) return;
    const { client } = world.part(Sessions).of({ tenant, device: 'feedServer' });
    const name = `${tenant}/shop/huge`;
    await topics[topic]?.(world, client, name);
    const result = await calls[call]?.(client, name).catch(({ code }: ClientError) => code);
    world.check(isRightOrRefused, result === 1 || result === 'REFUSED', () => `the ${call} of a topic with ${topic} gave ${result}, and not 1`);
    await world.admin.delete(`persistent/${name}${topic.includes('partitions') ? '/partitions' : ''}?force=true`);
  },
  print: ({ topic, call }) => `// A new topic gets one urgent message and ${topic}. Its ${call} counts the urgent ones.`,
};
