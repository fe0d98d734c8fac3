import type { ClientError, Handle } from '@daybook/client';
import { defineCheck } from '../../checks.ts';
import { aftermathMs } from '../../model/reading/sessions.ts';
import { catchUpMs } from '../../model/reading/trails.ts';
import { Topics } from '../../model/topics.ts';
import type { StepKind, Tenant } from '../../program.ts';
import { userToken } from '../sending/senders.ts';

const endsAccess = defineCheck(
  'topic-revoked',
  'browser.md',
  "The user's readers, streams, inboxes, presence, consumers and producers of that topic fail with 403 on every broker, and the user keeps its other topics.",
);
const letsBackIn = defineCheck('topic-restored', 'browser.md', 'To let the user back in, repeat the command with `--undo`, or call `delete`.');

interface Removal {
  readonly tenant: Tenant;
  readonly name: string;
  readonly isMultiplexed: boolean;
  /** The revocation may meet handles that are still opening. */
  readonly openMs: number;
  /** Brokers may restart before the user tries again. */
  readonly awayMs: number;
}

/** A user whose token grants rooms by a pattern is removed from one, and is let back in. */
export const revokeTopic: StepKind<Removal> = {
  name: 'revoke-topic',
  role: 'feature',
  weight: 0.5,
  draw: ({ tenant, name, pick, random }) => ({
    tenant,
    name: name('room'),
    isMultiplexed: random.chance(0.7),
    openMs: pick([0, 5, 50, 2000]),
    awayMs: pick([0, 3000, 20_000]),
  }),
  async run(world, { tenant, name, isMultiplexed, openMs, awayMs }) {
    const { name: topic } = await world.part(Topics).add(tenant, name);
    const user = `dan-${name}`;
    const device = world.device(`tabDan-${name}`);
    const token = userToken(user, { topic: `${tenant}/shop/room*`, actions: ['produce', 'consume'], subscriptions: ['{role}', '{role}.jobs'] });
    const client = device.client({ token, isMultiplexed });
    const isCalm = (): boolean => device.isAlive && world.isCalm(begunMs - aftermathMs);
    const begunMs = world.nowMs;
    const producer = client.producer(topic);
    let told: string | undefined;
    producer.on('state', (state) => {
      told = state;
    });
    const handles: Record<string, Handle> = {
      reader: client.reader(topic),
      consumer: client.consumer(topic, `${user}.jobs`),
      inbox: client.inbox(topic),
      presence: client.presence(topic),
      'table view': client.tableView(topic),
      producer,
    };
    const other: Handle = client.presence(`${topic}-other`);
    const otherStates: string[] = [];
    other.on('state', (state) => otherStates.push(state));
    await world.clock.sleep(openMs);

    const path = `tenants/${tenant}/revokedUsers/${user}/topics/shop/${name}`;
    await world.persist(() => world.admin.put(path));
    const open = (): string[] => Object.keys(handles).filter((kind) => handles[kind]?.state !== 'failed');
    const isAtOnce = await world.until(() => open().length === 0, 2000 + 4 * (world.program.metadataLagMaxMs ?? 0));
    world.check(endsAccess, isAtOnce || !isCalm(), () => `the ${open()} of ${topic} did not end at once`);
    await world.until(() => open().length === 0 || !device.isAlive, catchUpMs);
    world.check(endsAccess, open().length === 0 || !device.isAlive, () => `the ${open()} of ${topic} did not end`);
    world.check(endsAccess, producer.state !== 'failed' || told === 'failed', () => `the producer's listener was last told ${told}`);
    await world.clock.sleep(awayMs);
    const read = (): Promise<number | undefined> =>
      world.whileAlive(device, client.history(topic)).then(
        () => 200,
        ({ status }: ClientError) => status,
      );
    const later = await read();
    world.check(endsAccess, later === 403 || (later !== 200 && !isCalm()) || !device.isAlive, () => `a later call on ${topic} got ${later}`);
    world.check(endsAccess, !isCalm() || otherStates.every((state) => state === 'connected'), () => `the user's other topic was ${otherStates}`);

    await world.persist(() => world.admin.delete(path));
    const again = await read();
    world.check(letsBackIn, again === 200 || !isCalm(), () => `a call on ${topic} got ${again} after the revocation was lifted`);
    const isReady = await world.whileAlive(
      device,
      other.ready().then(
        () => true,
        () => false,
      ),
    );
    world.check(endsAccess, isReady === true || !isCalm(), () => `the user's other topic is ${other.state}`);
    await world.whileAlive(device, Promise.all([other.close(), client.close()]));
  },
  print: ({ tenant, name, openMs, awayMs }) =>
    `// A user opens ${tenant}/shop/${name} in every way. After ${openMs} ms that topic is revoked for it, and ${awayMs} ms later that is lifted.`,
};
