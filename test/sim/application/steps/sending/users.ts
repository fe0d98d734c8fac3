import type { Client } from '@daybook/client';
import { defineCheck } from '../../checks.ts';
import type { Device } from '../../machines/device.ts';
import { aftermathMs, type Outgoing, Sends } from '../../model/sending/sends.ts';
import { Topics } from '../../model/topics.ts';
import type { StepKind, Tenant } from '../../program.ts';
import { request } from './policies.ts';
import { drawMessages, optionsOf, Senders, userToken } from './senders.ts';

/* Users publish from their browsers. */

const keysAreLimited = defineCheck('user-key', 'browser.md', 'The user publishes only with one of these keys. Other messages fail one by one.');
const revocationHolds = defineCheck('user-revoked', 'browser.md', 'all user tokens with that name, whoever signs them and whenever, get 403');
const tenantsAreApart = defineCheck('user-other-tenant', 'browser.md', 'A handle that the token does not allow fails with 403.');

const writers = ['dee', 'eve'];
const publishKeys = ['ann', 'bob'];

interface OfUser {
  readonly tenant: Tenant;
  readonly user: string;
}

interface Writer {
  readonly clients: WeakMap<Device, Client>;
  /** The errors that it may get. */
  readonly ownCodes: string[];
  revokedMs: number;
}

class Writers {
  readonly #byName: Map<string, Writer> = new Map();

  of({ tenant, user }: OfUser): Writer {
    return this.#byName.getOrInsertComputed(tenant + user, () => ({ clients: new WeakMap(), ownCodes: [], revokedMs: Number.POSITIVE_INFINITY }));
  }
}

const userSend: StepKind<OfUser & { readonly variant: string; readonly messages: readonly Outgoing[] }> = {
  name: 'user-send',
  role: 'feature',
  variants: ['plain', 'idempotent', 'with a token of another tenant'],
  weight: 2,
  needs: ['revoke-writer'],
  draw(draft) {
    const { tenant, pick, random } = draft;
    const variant = random.chance(0.05) ? 'with a token of another tenant' : pick(['plain', 'idempotent']);
    const messages = drawMessages(draft).map((message) => ({ ...message, ...(variant === 'idempotent' && { idempotencyKey: pick(['a', 'b']) }) }));
    return { tenant, user: pick(writers), variant, messages };
  },
  async run(world, args) {
    const { tenant, user, variant, messages } = args;
    const senders = world.part(Senders);
    const topic = world.part(Topics).of(tenant);
    const writer = world.part(Writers).of(args);
    const isForeign = variant.startsWith('with');
    const device = world.device(`tab-${tenant}-${user}${isForeign ? '-foreign' : ''}`);
    const token = userToken(user, { topic: isForeign ? 'other/shop/*' : topic.name, actions: ['produce'], publishKeys });
    const client = writer.clients.getOrInsertComputed(device, () => device.client({ token }));
    const producer = client.producer(topic.name);
    const isLockedOut = world.nowMs > writer.revokedMs + 1000 && world.isCalm(writer.revokedMs - aftermathMs);
    const sendOne = (message: Outgoing): Promise<void> => {
      const call = world.part(Sends).begin(topic, { producer: device.address, role: user }, message);
      if (!publishKeys.includes(message.key ?? '')) call.forbiddenBy = keysAreLimited;
      if (isLockedOut) call.forbiddenBy = revocationHolds;
      if (isForeign) call.forbiddenBy = tenantsAreApart;
      return senders.follow(device, call, producer.send(call.text, optionsOf(call)), writer.ownCodes);
    };
    await Promise.all(messages.map(sendOne));
  },
  print: ({ tenant, user, variant, messages }) =>
    `tabOf('${user}').producer('${tenant}/shop/orders').send(${JSON.stringify(messages)}); // ${variant}`,
};

const revoke: StepKind<OfUser> = {
  name: 'revoke-writer',
  needs: ['user-send'],
  role: 'event',
  weight: 0.3,
  draw: ({ pick, earlier }) => {
    const sends = earlier(userSend);
    return sends.length === 0 ? undefined : { tenant: pick(sends).tenant, user: pick(writers) };
  },
  async run(world, args) {
    const writer = world.part(Writers).of(args);
    writer.ownCodes.push('REFUSED', 'CLOSED');
    if (await request(world, () => world.admin.put(`tenants/${args.tenant}/revokedUsers/${args.user}`)))
      writer.revokedMs = Math.min(writer.revokedMs, world.nowMs);
  },
  print: ({ tenant, user }) => `admin.put('tenants/${tenant}/revokedUsers/${user}');`,
};

export const userKinds: readonly StepKind[] = [userSend, revoke];
