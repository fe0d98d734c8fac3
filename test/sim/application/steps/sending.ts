import type { Client } from '@daybook/client';
import type { Device } from '../machines/device.js';
import { type Sent, Topics } from '../model/topics.js';
import type { StepKind, Tenant } from '../program.js';
import type { World } from '../world.js';

/** Users have these names too, so that a filter on the key selects a user's messages. */
export const keys: readonly string[] = ['ann', 'bob', 'cy'];

interface Send {
  readonly tenant: Tenant;
  readonly device: string;
  /** One for each message. */
  readonly keys: readonly string[];
  readonly color: string;
}

class Senders {
  readonly #world: World;
  readonly #clients: WeakMap<Device, Client> = new WeakMap();

  constructor(world: World) {
    this.#world = world;
  }

  clientOf(device: Device, tenant: Tenant): Client {
    if (!this.#clients.has(device)) this.#clients.set(device, device.client({ token: this.#world.serviceToken(tenant) }));
    return this.#clients.get(device) as Client;
  }
}

const send: StepKind<Send> = {
  name: 'send',
  role: 'feature',
  weight: 3,
  draw: ({ tenant, pick, integer }) => ({
    tenant,
    device: `${tenant}Server${integer(1, 2)}`,
    keys: Array.from({ length: pick([1, 1, 2, 6]) }, () => pick(keys)),
    color: pick(['red', 'blue']),
  }),
  async run(world, args) {
    const topics = world.part(Topics);
    const [topic, device] = [topics.of(args.tenant), world.device(args.device)];
    const producer = world.part(Senders).clientOf(device, args.tenant).producer(topic.name);
    const sendOne = async (key: string): Promise<void> => {
      const [name, properties] = [topics.nextMessageName(), { color: args.color }];
      const sent: Sent = { name, key, properties, producer: device.address, begunMs: world.nowMs, dueMs: undefined, outcome: 'pending' };
      topic.sent.push(sent);
      const id = await world.whileAlive(device, producer.send(name, { key, properties })).catch(() => undefined);
      Object.assign(sent, { outcome: id === undefined ? 'unknown' : 'confirmed', endedMs: world.nowMs, id });
    };
    await Promise.all(args.keys.map(sendOne));
  },
  print: ({ device, tenant, keys, color }) =>
    `for (const key of ${JSON.stringify(keys)}) ${device}.producer('${tenant}/shop/orders').send(next(), { key, properties: { color: '${color}' } });`,
};

export const sendingKinds: readonly StepKind[] = [send];
