import type { Client } from '@daybook/client';
import type { Device } from '../../machines/device.ts';
import { SideTopics } from '../../model/consuming/side-topics.ts';
import { type Sent, Topics } from '../../model/topics.ts';
import type { StepKind, Tenant } from '../../program.ts';

interface SendJobs {
  readonly tenant: Tenant;
  readonly variant: 'now' | 'delayed' | 'second-topic';
  /** One for each job. */
  readonly keys: readonly string[];
  readonly deliverAfterMs?: number;
}

class Dispatchers {
  readonly clients: WeakMap<Device, Client> = new WeakMap();
}

/** Sends without batching, as the recipe of the work queue does. */
export const sendJobs: StepKind<SendJobs> = {
  name: 'send-jobs',
  role: 'feature',
  variants: ['now', 'delayed', 'second-topic'],
  weight: 2,
  needs: ['consume'],
  draw({ tenant, pick }) {
    const variant = pick(['now', 'now', 'delayed', 'second-topic'] as const);
    const keys = Array.from({ length: pick([1, 2, 4, 8]) }, () => pick(['ann', 'bob', 'cy']));
    return { tenant, variant, keys, ...(variant === 'delayed' && { deliverAfterMs: pick([200, 3000, 20_000, 3_600_000, 28 * 86_400_000]) }) };
  },
  async run(world, { tenant, variant, keys, deliverAfterMs }) {
    const topic = (variant === 'second-topic' ? world.part(SideTopics) : world.part(Topics)).of(tenant);
    const device = world.device(`${tenant}Dispatcher`);
    const { clients } = world.part(Dispatchers);
    const client = clients.getOrInsertComputed(device, () => device.client({ token: world.serviceToken(tenant) }));
    const producer = client.producer(topic.name, { isBatching: false });
    const sendOne = async (key: string): Promise<void> => {
      const name = world.part(Topics).nextMessageName();
      const properties = { color: 'red', job: 'yes' };
      const begunMs = world.nowMs;
      const dueMs = deliverAfterMs && begunMs + deliverAfterMs;
      const sent: Sent = { name, key, properties, producer: `${device.address} at ${begunMs}`, begunMs, dueMs, outcome: 'pending' };
      topic.sent.push(sent);
      const sending = producer.send(name, { key, properties, ...(deliverAfterMs && { deliverAfterMs }) });
      const id = await world.whileAlive(device, sending).catch(() => undefined);
      Object.assign(sent, { outcome: id === undefined ? 'unknown' : 'confirmed', endedMs: world.nowMs, id });
    };
    await Promise.all(keys.map(sendOne));
  },
  print: ({ tenant, variant, keys, deliverAfterMs }) =>
    `for (const key of ${JSON.stringify(keys)}) ${tenant}Dispatcher.producer('${tenant}/shop/${variant === 'second-topic' ? 'refunds' : 'orders'}', ` +
    `{ isBatching: false }).send(next(), { key${deliverAfterMs ? `, deliverAfterMs: ${deliverAfterMs}` : ''} });`,
};
